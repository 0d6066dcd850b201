#include "tools/agentctl/data/points/releases.h"

#include <stdlib.h>

#include "proto/base/text.h"
#include "tools/agentctl/apps/change/releases.h"
#include "tools/agentctl/data/answers.h"
#include "tools/agentctl/lib/agentctl.h"

static struct answer_release read_release(const json_t *items, size_t index, const json_t *history)
{
    static const char *const outcomes[] = {"",         "ready",   "replaced",      "failed",
                                           "building", "waiting", RELEASE_UNKNOWN, NULL};
    const json_t *json = json_array_get(items, index), *push = releases_find_push(items, json);
    const json_t *deployment =
        member_find(json_object_get(history, "items"), "commit", member_string(json, "commit"));

    return (struct answer_release){.json = json,
                                   .commit = member_string(json, "commit"),
                                   .reason = member_string(json, "reason"),
                                   .code = member_string(json, "code"),
                                   .subject = member_string(push != NULL ? push : json, "subject"),
                                   .source = member_string(push, "sourceCommit"),
                                   .outcome = answer_read_choice(json, "result", outcomes),
                                   .time = answer_read_time(deployment != NULL ? deployment : json),
                                   .ready_s = member_integer(deployment, "seconds"),
                                   .is_running = member_true(json, "running"),
                                   .is_in_branch = member_true(json, "inBranch")};
}

bool answer_read_releases(json_t *json, const json_t *history, struct answer_releases *releases)
{
    const json_t *items = json_object_get(json, "items");
    size_t count = json_array_size(items);

    *releases = (struct answer_releases){json, .items = calloc(count + 1, sizeof *releases->items)};
    if (releases->items == NULL)
        return false;
    for (; releases->count < count; releases->count++)
        releases->items[releases->count] = read_release(items, releases->count, history);
    if (count > 0)
        releases->first_committed = answer_read_time(json_array_get(items, count - 1));
    return true;
}

void answer_free_releases(struct answer_releases *releases)
{
    json_decref(releases->json);
    free(releases->items);
    *releases = (struct answer_releases){0};
}

const struct answer_release *answer_find_release(const struct answer_releases *releases,
                                                 const char *commit)
{
    for (size_t i = 0; i < releases->count; i++)
        if (text_equals(commit, releases->items[i].commit))
            return &releases->items[i];
    return NULL;
}

const struct answer_release *answer_find_running(const struct answer_releases *releases)
{
    for (size_t i = 0; i < releases->count; i++)
        if (releases->items[i].is_running)
            return &releases->items[i];
    return NULL;
}

const struct answer_release *answer_find_head(const struct answer_releases *releases)
{
    for (size_t i = 0; i < releases->count; i++)
        if (releases->items[i].is_in_branch)
            return &releases->items[i];
    return NULL;
}

bool answer_has_open_push(const struct answer_releases *releases)
{
    return releases->count > 0 && (releases->items[0].outcome == ANSWER_RELEASE_BUILDING ||
                                   releases->items[0].outcome == ANSWER_RELEASE_WAITING);
}

void answer_copy_summary(const struct answer_release *release, json_t *to)
{
    static const char *const members[] = {"commit", "time",    "subject", "result",
                                          "reason", "running", NULL};

    for (const char *const *name = members; *name != NULL; name++)
        json_object_set(to, *name, json_object_get(release->json, *name));
}
