/* Merges of diverged histories, as agent/deploy/git/os_git_merge.c makes them by the real
 * merge_choose. The parts are the apps a, b and c, and everything else. */
#include <string.h>

#include "agent/deploy/git/merge.h"
#include "tests/sim/cluster_internal.h"

#define REST CLUSTER_FOLDERS /* the part that is no app */
#define CLOCK_SPREAD 4       /* clocks are wrong, and often equal */

/* Scenarios that push to both sides change the rest only by these two members. */
static bool is_same(const struct cluster *c, int one, int other, size_t part)
{
    const struct cluster_spec *a = &c->commits[one].spec, *b = &c->commits[other].spec;

    if (part == REST)
        return a->revision == b->revision && a->sources == b->sources;
    for (size_t i = 0; i < CLUSTER_APPS; i++)
        if (cluster_folder_of(i) == part && a->apps[i].revision != b->apps[i].revision)
            return false;
    return true;
}

/* As Git simplifies a history: it follows the first parent that has the same content. */
static int find_version(const struct cluster *c, int commit, size_t part)
{
    for (;;) {
        const int *parents = c->commits[commit].parents;

        if (parents[0] >= 0 && is_same(c, commit, parents[0], part))
            commit = parents[0];
        else if (parents[1] >= 0 && is_same(c, commit, parents[1], part))
            commit = parents[1];
        else
            return commit;
    }
}

static bool changes(const struct cluster *c, int commit, size_t part)
{
    return find_version(c, commit, part) == commit;
}

static struct merge_version read_version(const struct cluster *c, int head, int other, size_t part)
{
    int commit = find_version(c, head, part);
    struct merge_version version = {
        .time = (int64_t)(hash64_string(c->commits[commit].id) % CLOCK_SPREAD),
        .exists = true,
        .is_unseen = !git_descends(c, other, commit)};

    memcpy(version.commit, c->commits[commit].id, sizeof version.commit);
    for (int i = 0; i <= head; i++)
        if (changes(c, i, part) && git_descends(c, head, i) && !git_descends(c, other, i))
            version.has_unseen_changes = true;
    return version;
}

static void take_part(struct cluster_spec *spec, const struct cluster_spec *from, size_t part)
{
    for (size_t i = 0; i < CLUSTER_APPS; i++)
        if (cluster_folder_of(i) == part)
            spec->apps[i] = from->apps[i];
    if (part == REST) {
        spec->revision = from->revision;
        spec->sources = from->sources;
    }
}

bool merge_plan(const struct cluster *c, int ours, int theirs, struct commit *merge)
{
    const int heads[] = {ours < theirs ? ours : theirs, ours < theirs ? theirs : ours};

    *merge = (struct commit){.parents = {heads[0], heads[1]}, .spec = c->commits[heads[0]].spec};
    for (size_t part = 0; part <= REST; part++) {
        struct merge_part facts = {.is_app = part != REST};
        struct merge_choice choice;

        if (is_same(c, ours, theirs, part))
            continue;
        for (size_t side = 0; side < MERGE_SIDES; side++)
            facts.sides[side] = read_version(c, heads[side], heads[1 - side], part);
        choice = merge_choose(&facts);
        if (choice.verdict == MERGE_REFUSED)
            return false;
        take_part(&merge->spec, &c->commits[heads[choice.side]].spec, part);
        if (choice.verdict == MERGE_SETS_ASIDE && facts.is_app)
            merge->set_aside[part] = find_version(c, heads[1 - choice.side], part);
    }
    return true;
}

/* ---- invariants ---- */

const struct cluster_spec *cluster_head_spec(const struct cluster *c, size_t node)
{
    return &c->commits[c->machines[node].head].spec;
}

bool cluster_has_one_head(const struct cluster *c)
{
    for (size_t i = 1; i < c->options.nodes; i++)
        if (c->machines[i].head != c->machines[0].head)
            return false;
    return true;
}

static bool is_replaced(const struct cluster *c, int version, size_t folder)
{
    for (int i = version + 1; i < c->commit_count; i++)
        if (changes(c, i, folder) && git_descends(c, i, version))
            return true;
    return false;
}

static bool is_set_aside(const struct cluster *c, int version, size_t folder)
{
    for (int i = version + 1; version > 0 && i < c->commit_count; i++)
        if (c->commits[i].set_aside[folder] == version)
            return true;
    return false;
}

unsigned cluster_check_merged(struct cluster *c, size_t folder)
{
    int head = c->machines[0].head, taken = find_version(c, head, folder);
    unsigned conflicts = 0;

    if (c->commits[taken].parents[1] >= 0)
        cluster_break(c, "merge %d has a version of app %zu that nobody pushed", taken, folder);
    for (int i = 0; i < c->commit_count; i++) {
        if (!git_descends(c, head, i))
            cluster_break(c, "commit %d is not in the history of the head %d", i, head);
        if (i == taken || !changes(c, i, folder) || is_replaced(c, i, folder))
            continue;
        conflicts++;
        if (!is_set_aside(c, i, folder))
            cluster_break(c, "version %d of app %zu was dropped without a report", i, folder);
    }
    if (is_replaced(c, taken, folder))
        cluster_break(c, "app %zu has the version %d, which a push has replaced", folder, taken);
    return conflicts;
}
