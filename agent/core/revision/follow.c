/* What a new commit means for each app: rules 1 to 4, and 11. */
#include <stdlib.h>
#include <string.h>

#include "agent/core/revision/revisions.h"

enum request {
    REQUEST_NONE,
    REQUEST_REVISION, /* the commit is a new revision of the app */
    REQUEST_FAILED,   /* likewise, but it is a merge that has taken files which have failed */
    REQUEST_JOIN,     /* its newest candidate joins the group of the commit */
    REQUEST_REPEAT,   /* its newest candidate keeps its group, and now belongs to the commit */
};

/* The recipe is frozen, because this release and 0.4 store the result. */
uint64_t revisions_hash_settings(const struct desired *head)
{
    uint64_t hash = hash64_mix(head->sync.health_timeout_s, head->sync.rollback);

    for (size_t i = 0; i < head->node_count; i++) {
        const struct desired_node *node = &head->nodes[i];

        for (size_t k = 0; k < node->labels.count; k++)
            hash = hash64_mix(hash64_mix(hash, hash64_string(node->name)),
                              hash64_mix(hash64_string(node->labels.pairs[k].name),
                                         hash64_string(node->labels.pairs[k].value)));
    }
    return hash;
}

uint64_t revisions_hash_inputs(const struct desired *head, uint64_t culprit)
{
    uint64_t hash = revisions_hash_settings(head);

    for (size_t i = 0; i < head->workload_count; i++)
        if (hash64_string(head->workloads[i].app) == culprit)
            hash = hash64_mix(hash, head->workloads[i].digest);
    return hash;
}

static bool changes_group(const struct revisions *all, const struct change *change,
                          const struct candidate *member)
{
    for (size_t i = 0; i < change->apps.count; i++) {
        const struct app *app = revisions_find(all, change->apps.names[i]);
        const struct candidate *c = app != NULL && !app->is_suspended ? app_newest(app) : NULL;

        if (c != NULL && c->group == member->group &&
            candidate_is_open(c->state) == candidate_is_open(member->state))
            return true;
    }
    return false;
}

/* Rule 3. Only the head is parsed, so other inputs count as its change. */
static bool may_repair(const struct revisions *all, const struct change *change,
                       const struct desired *head, const struct app *app)
{
    const struct value_revision *value = &app->value;
    bool is_head = strcmp(change->commit, head->commit) == 0;

    for (size_t i = 0; i < change->apps.count; i++)
        if (hash64_string(change->apps.names[i]) == value->culprit)
            return true;
    if (value->culprit == 0 && changes_group(all, change, app_newest(app)))
        return true;
    return is_head && revisions_hash_inputs(head, value->culprit) != value->inputs;
}

static enum request find_request(const struct revisions *all, const struct change *change,
                                 const struct desired *head, const struct app *app, bool as_whole)
{
    const struct candidate *c = app_newest(app);

    if (app_find(app, change->commit) != NULL) /* the store had it, but not yet the new head */
        return REQUEST_NONE;
    if (!as_whole && app_names_contain(&change->failed, app->name)) /* rule 3 */
        return REQUEST_FAILED;
    if (app_names_contain(&change->apps, app->name)) /* rule 1 */
        return REQUEST_REVISION;
    if (c == NULL || c->state == CANDIDATE_UNTRIED || app->is_suspended)
        return REQUEST_NONE;
    if (as_whole) /* rule 4 */
        return REQUEST_JOIN;
    if (c->proven)
        return REQUEST_NONE;
    if (change->is_empty)
        return REQUEST_REPEAT;
    if (c->state == CANDIDATE_FAILED)
        return may_repair(all, change, head, app) ? REQUEST_JOIN : REQUEST_NONE;
    if (changes_group(all, change, c)) /* rule 2 */
        return REQUEST_JOIN;
    /* The canary of a push is meant for its earlier commits too. */
    return change->names_canary && c->state == CANDIDATE_WAITING ? REQUEST_REPEAT : REQUEST_NONE;
}

/* It is below the number of the commit's own group. By rule 10 the lower number wins, so a node
 * that has not split the commit takes this group over. */
static uint64_t number_later_group(const char *commit, const struct app *app)
{
    uint64_t rest = hash64_string(commit);

    return rest > 0 ? hash64_mix(rest, hash64_string(app->name)) % rest : 0;
}

static bool is_deployed_later(const struct app *app, const struct candidate *c)
{
    return c->group == number_later_group(c->commit, app);
}

/* Rule 11. An app that has failed with the rest of its commit waits for the repair of that. */
static bool comes_later(const struct change *change, const struct app *app, enum request request)
{
    const struct candidate *before = app_newest(app);

    if (request == REQUEST_REVISION)
        return app_names_contain(&change->later, app->name);
    return request == REQUEST_JOIN && is_deployed_later(app, before) &&
           app->value.culprit != hash64_string(app->name);
}

const struct app *revisions_find_awaited(const struct revisions *all, const struct app *app,
                                         const struct candidate *c)
{
    const struct app *awaited = NULL;

    if (!is_deployed_later(app, c))
        return NULL;
    for (const struct app *other = all->apps; other < all->apps + all->count; other++) {
        const struct candidate *theirs = other->is_suspended ? NULL : app_newest(other);
        bool is_in_rest = theirs != NULL && theirs->group == hash64_string(c->commit);
        bool is_at_fault = other->value.culprit == hash64_string(other->name);

        if (is_in_rest && theirs->state != CANDIDATE_UNTRIED && (awaited == NULL || is_at_fault))
            awaited = other;
    }
    return awaited;
}

const struct app *revisions_find_untried_rest(const struct revisions *all, const struct app *app,
                                              const struct candidate *c)
{
    if (!is_deployed_later(app, c))
        return NULL;
    for (const struct app *other = all->apps; other < all->apps + all->count; other++)
        if (app_untried(other) != NULL && app_untried(other)->group == hash64_string(c->commit))
            return other;
    return NULL;
}

static void grant(struct revisions *all, const struct change *change, struct app *app,
                  enum request request, bool as_whole)
{
    const struct candidate *before = app_newest(app);
    struct candidate c = {.revision_place = change->place,
                          .place = change->place,
                          .group = hash64_string(change->commit),
                          .state = CANDIDATE_WAITING};

    memcpy(c.commit, change->commit, COMMIT_TEXT);
    memcpy(c.revision, change->commit, COMMIT_TEXT);
    if (request == REQUEST_JOIN || request == REQUEST_REPEAT) {
        memcpy(c.revision, before->revision, COMMIT_TEXT);
        c.revision_place = before->revision_place;
        c.is_retry = change->is_empty || before->state == CANDIDATE_FAILED;
    }
    if (request == REQUEST_REPEAT)
        c.group = before->group;
    if (request == REQUEST_FAILED) /* the other apps of the merge do not fail with it */
        c.group = hash64_mix(c.group, hash64_string(app->name));
    if (!as_whole && comes_later(change, app, request))
        c.group = number_later_group(change->commit, app);
    app_push(all, app, c);
}

static void keep_failed(struct revisions *all, const struct change *merge,
                        const struct desired *head, struct app *app)
{
    struct candidate *c = app_find(app, merge->commit);
    uint64_t culprit = hash64_string(app->name);
    const struct fault fault = {culprit, revisions_hash_inputs(head, culprit),
                                "the version that was merged had failed before"};

    if (c != NULL)
        (void)app_fail(all, app, c, fault);
}

void revisions_follow(struct revisions *all, const struct change *change,
                      const struct desired *head, bool as_whole)
{
    enum request *requests;
    struct app *other;
    bool deploys = false;

    as_whole = as_whole || all->summary.passed[0] == '\0';
    for (size_t i = 0; i < change->apps.count; i++)
        (void)revisions_add(all, change->apps.names[i]);
    other = revisions_add(all, PART_OTHER);
    requests = other != NULL ? calloc(all->count, sizeof *requests) : NULL;
    if (requests == NULL) {
        all->no_memory = true;
        return;
    }
    /* All requests are found first, because a new candidate hides the group of the one before. */
    for (size_t i = 0; i < all->count; i++) {
        const struct app *app = &all->apps[i];
        bool is_asked;

        if (app == other)
            continue;
        requests[i] = find_request(all, change, head, app, as_whole);
        is_asked = requests[i] != REQUEST_NONE || app_find(app, change->commit) != NULL;
        deploys = deploys || (is_asked && !app->is_suspended && requests[i] != REQUEST_FAILED);
    }
    /* Every commit gets a verdict, so that one can wait for it. */
    if ((as_whole || !deploys) && app_find(other, change->commit) == NULL)
        requests[other - all->apps] = REQUEST_REVISION;
    for (size_t i = 0; i < all->count; i++) {
        if (requests[i] != REQUEST_NONE)
            grant(all, change, &all->apps[i], requests[i], as_whole);
        if (requests[i] == REQUEST_FAILED)
            keep_failed(all, change, head, &all->apps[i]);
    }
    free(requests);
}

static bool has_folder(const struct desired *head, const char *app)
{
    for (size_t i = 0; i < head->folder_count; i++)
        if (strcmp(head->folders[i].app, app) == 0)
            return true;
    return false;
}

void revisions_forget_removed(struct revisions *all, const struct desired *head)
{
    size_t kept = 0;

    for (size_t i = 0; i < all->count; i++) {
        const struct app *app = &all->apps[i];
        bool is_removed = name_valid(app->name) && !has_folder(head, app->name);

        if (!is_removed || app->value.count > 0)
            all->apps[kept++] = *app;
    }
    all->count = kept;
    all->number++;
}
