/* What agent/deploy/git reads for the revisions of apps, and the invariants of their verdicts:
 *
 * - No node calls a revision good before each of its workloads has worked somewhere.
 * - No node runs a candidate that it has called failed, unless that is good on another node.
 * - A release that a node has recorded as ready stays so. */
#include <stdlib.h>
#include <string.h>

#include "tests/sim/cluster_internal.h"

/* ---- Git ---- */

static bool has_file(const struct sim_tree *tree, const struct desired_file *file)
{
    for (size_t i = 0; i < tree->count; i++)
        if (strcmp(tree->files[i].path, file->path) == 0)
            return strcmp(tree->files[i].data, file->data) == 0;
    return false;
}

static void add_differences(struct cluster *c, const struct desired *head, int from, int to,
                            struct app_names *apps)
{
    const struct sim_tree *trees[] = {git_tree(c, from), git_tree(c, to)};

    for (size_t t = 0; t < 2; t++)
        for (size_t i = 0; i < trees[t]->count; i++)
            if (!has_file(trees[1 - t], &trees[t]->files[i]))
                changes_add_path(apps, head, trees[t]->files[i].path);
}

static bool is_common(const struct cluster *c, const int parents[2], int commit)
{
    return git_descends(c, parents[0], commit) && git_descends(c, parents[1], commit);
}

/* A commit's number is above those of its parents, so the highest common one is a base. */
static bool has_several_bases(const struct cluster *c, int merge)
{
    const int *parents = c->commits[merge].parents;
    int base = -1;

    for (int i = merge - 1; i >= 0; i--) {
        if (!is_common(c, parents, i))
            continue;
        if (base < 0)
            base = i;
        else if (!git_descends(c, base, i))
            return true;
    }
    return false;
}

static void add_merge(struct cluster *c, const struct desired *head, int merge,
                      struct app_names *apps)
{
    const int *parents = c->commits[merge].parents;
    struct merge_side sides[2] = {0};

    for (size_t s = 0; s < 2; s++) {
        add_differences(c, head, parents[s], merge,
                        has_several_bases(c, merge) ? apps : &sides[s].different);
        for (int i = 0; i < merge; i++)
            if (c->commits[i].parents[1] < 0 && git_descends(c, parents[s], i) &&
                !git_descends(c, parents[1 - s], i))
                add_differences(c, head, c->commits[i].parents[0], i, &sides[s].changed);
    }
    changes_add_merge(apps, sides);
    for (size_t s = 0; s < 2; s++) {
        app_names_free(&sides[s].changed);
        app_names_free(&sides[s].different);
    }
}

uint32_t revisions_place(const struct cluster *c, int commit)
{
    uint32_t place = 0;

    for (int i = 0; i <= commit; i++)
        place += git_descends(c, commit, i);
    return place;
}

struct changes *revisions_list_changes(struct cluster *c, int since, const struct desired *head)
{
    int last = git_find(c, head->commit);
    struct changes *changes = world_must(changes_create((size_t)last + 1));

    changes->since_place = revisions_place(c, since);
    for (int i = 0; i <= last; i++) {
        const struct commit *commit = &c->commits[i];
        struct change *change = &changes->items[changes->count];

        if (!git_descends(c, last, i) || (since >= 0 && git_descends(c, since, i)))
            continue;
        changes->count++;
        memcpy(change->commit, commit->id, COMMIT_TEXT);
        change->place = revisions_place(c, i);
        change->names_canary = commit->canary[0] != '\0';
        if (commit->spec.later != NULL)
            app_names_add(&change->later, commit->spec.later);
        if (commit->parents[1] >= 0)
            add_merge(c, head, i, &change->apps);
        else
            add_differences(c, head, commit->parents[0], i, &change->apps);
        change->is_empty = commit->parents[1] < 0 && change->apps.count == 0;
    }
    return changes;
}

struct desired *revisions_mix(struct cluster *c, const struct recipe *recipe)
{
    struct desired_file files[TREE_FILES_MAX];
    struct desired *desired = NULL;
    int head = git_find(c, recipe->head);
    size_t count = 0;

    for (int i = 0; i < c->commit_count; i++) {
        const struct sim_tree *tree = git_tree(c, i);

        for (size_t k = 0; k < tree->count; k++) {
            if (strcmp(recipe_find_source(recipe, tree->files[k].path), c->commits[i].id) != 0)
                continue;
            if (!git_descends(c, head, i))
                cluster_break(c, "commit %d is mixed into %d, whose history lacks it", i, head);
            files[count++] = tree->files[k];
        }
    }
    (void)desired_parse(recipe->commit, files, count, &desired, NULL, NULL);
    return desired;
}

/* ---- the store, and the invariants ---- */

static void check_good(struct machine *m, const struct app *app, size_t folder)
{
    struct cluster *c = m->cluster;
    int good = git_find(c, app->value.good);

    if (good < 0)
        return;
    c->commits[git_find(c, app_fallback(app))].has_passed[folder] = true;
    c->commits[good].is_good[folder] = true;
    for (size_t i = 0; c->checks_good && i < CLUSTER_APPS; i++) {
        unsigned revision = c->commits[good].spec.apps[i].revision;

        if (cluster_folder_of(i) == folder && !c->has_worked[revision])
            cluster_break(c, "pi%zu calls commit %d of %s good, but version %u has never worked",
                          m->index + 1, good, app->name, revision);
    }
}

static void check_final(struct machine *m, const struct app *app, size_t folder)
{
    struct cluster *c = m->cluster;

    for (size_t i = 0; i < app->value.count; i++) {
        const struct candidate *candidate = &app->value.candidates[i];
        int commit = git_find(c, candidate->commit), revision = git_find(c, candidate->revision);

        if (commit < 0 || c->commits[revision].is_good[folder])
            continue;
        if (candidate->state == CANDIDATE_FAILED)
            m->has_failed[commit][folder] = true;
        else if (m->has_failed[commit][folder] && candidate_runs(candidate->state))
            cluster_break(c, "pi%zu runs commit %d of %s, which it has called failed", m->index + 1,
                          commit, app->name);
    }
}

static void trace_app(struct machine *m, const struct app *app)
{
    struct cluster *c = m->cluster;

    world_trace(c, "pi%zu: %s is good at %d", m->index + 1, app->name,
                git_find(c, app->value.good));
    for (size_t i = 0; i < app->value.count; i++) {
        const struct candidate *one = &app->value.candidates[i];

        world_trace(c, "pi%zu: %s has the candidate %d with %d, state %u%s", m->index + 1,
                    app->name, git_find(c, one->revision), git_find(c, one->commit), one->state,
                    one->proven ? ", proven" : "");
    }
}

void revisions_store(struct machine *m, const struct revisions *all)
{
    struct revisions before = m->revisions;

    apps_note_working(m->cluster);
    m->revisions = (struct revisions){.summary = all->summary};
    for (const struct app *app = all->apps; app < all->apps + all->count; app++) {
        struct app *stored = world_must(revisions_add(&m->revisions, app->name));
        const struct app *old = revisions_find(&before, app->name);
        bool is_news = old == NULL || old->value.count > 0 || app->value.count > 0;

        stored->value = app->value;
        /* Its commit has passed, and stays applied without this app if that fails later. */
        if (app_untried(app) != NULL)
            m->good[git_find(m->cluster, app_untried(app)->commit)] = true;
        if (m->cluster->options.trace && is_news)
            trace_app(m, app);
        if (strlen(app->name) == 1) {
            check_good(m, app, (size_t)(app->name[0] - 'a'));
            check_final(m, app, (size_t)(app->name[0] - 'a'));
        }
    }
    revisions_free(&before);
}

void revisions_store_release(struct machine *m, const struct value_app_release *value)
{
    struct app_release *stored = world_must(release_log_add(&m->app_releases, value));

    stored->is_current = true; /* only the node deletes a record */
    stored->is_withdrawn = value->result == APP_RELEASE_OPEN;
    if (stored->value.result == APP_RELEASE_READY && value->result != APP_RELEASE_READY &&
        !stored->is_withdrawn)
        cluster_break(m->cluster, "pi%zu takes back that commit %d of %s was ready", m->index + 1,
                      git_find(m->cluster, value->commit), value->app);
    stored->value = *value;
    free(release_log_take_excess(&m->app_releases));
}

static bool has_same_releases(struct cluster *c, const struct machine *a, const struct machine *b)
{
    if (a->node == NULL)
        return true;
    for (size_t i = 0; i < a->app_releases.count; i++) {
        const struct value_app_release *own = &a->app_releases.items[i]->value;
        const struct app_release *other = release_log_find(&b->app_releases, own->app, own->commit);

        if (other == NULL || own->result < APP_RELEASE_FAILED)
            continue;
        if (other->value.result != own->result || other->value.cause.code != own->cause.code) {
            world_trace(c, "commit %d of %s has the result %u/%u on pi%zu, and %u/%u on pi%zu",
                        git_find(c, own->commit), own->app, own->result, own->cause.code,
                        a->index + 1, other->value.result, other->value.cause.code, b->index + 1);
            return false;
        }
    }
    return true;
}

bool cluster_agrees_on_releases(struct cluster *c)
{
    for (const struct machine *a = c->machines; a < c->machines + c->options.nodes; a++)
        for (const struct machine *b = c->machines; b < c->machines + c->options.nodes; b++)
            if (!has_same_releases(c, a, b))
                return false;
    return true;
}

void cluster_check_good_revisions(struct cluster *c)
{
    c->checks_good = true;
}

bool cluster_app_has_passed(const struct cluster *c, size_t app, unsigned revision)
{
    for (const struct commit *commit = c->commits; commit < c->commits + c->commit_count; commit++)
        if (commit->spec.apps[app].revision == revision &&
            commit->has_passed[cluster_folder_of(app)])
            return true;
    return false;
}

int cluster_common_revision(const struct cluster *c, const char *name)
{
    int common = -1;

    for (const struct machine *m = c->machines; m < c->machines + c->options.nodes; m++) {
        const struct app *app;
        int own;

        if (m->node == NULL)
            continue;
        app = revisions_find(&m->node->commits.revisions, name);
        own = app != NULL ? git_find(c, app_choose(app)) : -1;
        if (own < 0 || (common >= 0 && own != common))
            return -1;
        common = own;
    }
    return common;
}

bool cluster_runs_as_expected(const struct cluster *c, size_t node)
{
    const struct commits *commits = &c->machines[node].node->commits;
    const struct app *web = revisions_find(&commits->revisions, "web");
    const struct candidate *failed = web != NULL ? app_failed(web) : NULL;
    const struct desired *running = commits->core->desired;

    /* A commit stays applied if its app fails later, having been untried. */
    if (failed == NULL || running == NULL || failed->place > commits->place)
        return strcmp(commits->own.commit, c->commits[c->tip].id) == 0;
    for (size_t i = 0; i < c->desired->workload_count; i++)
        if (commits_differs(running, &c->desired->workloads[i]))
            return false;
    return true;
}
