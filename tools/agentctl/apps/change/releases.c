#include "tools/agentctl/apps/change/releases.h"

#include <string.h>

#include "proto/base/text.h"
#include "tools/agentctl/lib/app_revisions.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define PREFIX_MIN 4 /* as in Git */

size_t releases_find_flag(const json_t *releases, const char *flag)
{
    size_t i = 0;

    while (i < json_array_size(releases) && !member_true(json_array_get(releases, i), flag))
        i++;
    return i;
}

static bool has_same_code(const json_t *release, const json_t *other)
{
    return other != NULL && member_is(release, "code", member_string(other, "code"));
}

/* It may have run and served, but nobody has seen the end of its health check. */
static bool lacks_verdict(const json_t *release)
{
    return member_is(release, "result", "replaced") || member_is(release, "result", "undone") ||
           member_is(release, "result", RELEASE_UNKNOWN);
}

const char *releases_find_unbuilt(const json_t *status, const char *app)
{
    const json_t *candidate = json_object_get(app_revisions_find(status, app), "candidate");
    const json_t *nodes = json_object_get(status, "nodes");
    const char *commit = member_string(candidate, "commit");

    if (!member_is(candidate, "state", "building"))
        return NULL;
    /* This node may only be catching up with a release that has been ready on another. */
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);

        if (!member_is(node, "role", "witness") && !member_is(verdict_state(node), "next", commit))
            return NULL;
    }
    return commit;
}

/* Chooses the release that runs, in place of the branch's. */
static struct release_choice choose_withdrawal(const json_t *releases)
{
    size_t at = releases_find_flag(releases, "running");
    const json_t *running = json_array_get(releases, at);
    const json_t *newest = json_array_get(releases, releases_find_flag(releases, "inBranch"));
    struct release_choice choice = {
        .release = running, .withdraws = true, .has_same_code = has_same_code(running, newest)};

    /* The oldest of those changes may be the conversion itself. */
    choice.may_unconvert = true;
    for (size_t i = 0; i + 1 < at; i++)
        if (member_string(json_array_get(releases, i), "sourceCommit")[0] == '\0')
            choice.may_unconvert = false;
    return choice;
}

/* The last ready release, if the one at @wanted has not passed and differs from it only in its
 * settings; else NULL. Other code would not undo that change. */
static const json_t *find_before_setting(const json_t *releases, size_t wanted)
{
    const json_t *newest = json_array_get(releases, wanted);

    for (size_t i = wanted; i < json_array_size(releases); i++) {
        const json_t *release = json_array_get(releases, i);
        bool may_have_passed = member_is(release, "result", RELEASE_UNKNOWN) ||
                               member_is(release, "result", "untried");

        if (may_have_passed || member_is(release, "code", "") || !has_same_code(release, newest))
            return NULL;
        if (member_is(release, "result", "ready"))
            return i > wanted ? release : NULL;
    }
    return NULL;
}

int releases_choose(const json_t *releases, const char *app, struct release_choice *choice,
                    struct err *err)
{
    size_t at = releases_find_flag(releases, "running"),
           wanted = releases_find_flag(releases, "inBranch");
    const json_t *running = json_array_get(releases, at);
    const json_t *newest = json_array_get(releases, wanted), *unknown = NULL, *unjudged = NULL;
    bool is_held_back = wanted < at && !member_is(newest, "result", "ready");

    *choice = (struct release_choice){0};
    if (is_held_back && member_is(running, "result", "ready")) {
        *choice = choose_withdrawal(releases);
        choice->with_settings = choice->has_same_code;
        return ERR_NONE;
    }
    choice->release = find_before_setting(releases, wanted);
    choice->with_settings = choice->release != NULL;
    if (choice->with_settings)
        return ERR_NONE;
    for (size_t i = running != NULL ? at + 1 : 0; i < json_array_size(releases); i++) {
        const json_t *release = json_array_get(releases, i);
        bool is_same =
            has_same_code(release, running) && !member_true(release, RELEASE_OTHER_IMAGES);

        if (is_same || member_is(release, "code", ""))
            continue;
        if (unknown == NULL && member_is(release, "result", RELEASE_UNKNOWN))
            unknown = release;
        if (unjudged == NULL && lacks_verdict(release))
            unjudged = release;
        if (!member_is(release, "result", "ready"))
            continue;
        /* The unknown one may have failed, or may be the one that the owner means. */
        if (unknown != NULL)
            return err_set(err, ERR_CONFLICT,
                           "this Pi has not tried the previous release, %.10s, so name one. For "
                           "the last that it has seen ready: rollback %s %.10s",
                           member_string(unknown, "commit"), app, member_string(release, "commit"));
        choice->release = release;
        return ERR_NONE;
    }
    if (unjudged != NULL)
        return err_set(err, ERR_CONFLICT,
                       "this Pi does not know whether the previous release worked. To take it "
                       "anyway: rollback %s %.10s",
                       app, member_string(unjudged, "commit"));
    return err_set(err, ERR_NOTFOUND,
                   "%s has no earlier release that was ready and has other code. See: releases %s",
                   app, app);
}

int releases_choose_settings(const json_t *releases, const char *app, struct release_choice *choice,
                             struct err *err)
{
    for (size_t at = releases_find_flag(releases, "inBranch"); at + 1 < json_array_size(releases);
         at++) {
        const json_t *release = json_array_get(releases, at),
                     *before = json_array_get(releases, at + 1);

        if (!has_same_code(release, before) && !member_true(release, RELEASE_PINS_BY_SETTING))
            break;
        *choice = (struct release_choice){.release = before};
        if (member_is(choice->release, "result", "ready"))
            return ERR_NONE;
    }
    return err_set(err, ERR_NOTFOUND,
                   "this code of %s was not ready with any earlier settings. To go back to the "
                   "code and the settings of a release, name it. See: releases %s",
                   app, app);
}

bool releases_have_push(const json_t *releases)
{
    for (size_t i = 0; i < json_array_size(releases); i++)
        if (member_string(json_array_get(releases, i), "sourceCommit")[0] != '\0')
            return true;
    return false;
}

bool releases_choose_for_setting(const json_t *releases, struct release_choice *choice)
{
    const json_t *running = json_array_get(releases, releases_find_flag(releases, "running"));
    const json_t *newest = json_array_get(releases, releases_find_flag(releases, "inBranch"));

    *choice = choose_withdrawal(releases);
    choice->is_for_setting = true;
    return releases_have_push(releases) && member_string(running, "code")[0] != '\0' &&
           newest != NULL && newest != running;
}

const json_t *releases_find_push(const json_t *releases, const json_t *release)
{
    const json_t *older, *push = NULL;
    bool is_reached = false;
    size_t i;

    json_array_foreach(releases, i, older)
    {
        const char *source = member_string(older, "sourceCommit");

        is_reached |= older == release;
        if (!is_reached || source[0] == '\0' || !has_same_code(older, release))
            continue;
        /* A rollback repeats the source of the push that it goes back to. */
        if (push == NULL || member_is(push, "sourceCommit", source))
            push = older;
    }
    return push;
}

int releases_find(const json_t *releases, const char *app, const char *prefix,
                  struct release_choice *choice, struct err *err)
{
    const json_t *release;
    size_t i;

    *choice = (struct release_choice){0};
    if (strlen(prefix) < PREFIX_MIN)
        return err_set(err, ERR_INVALID,
                       "name a release by at least %d digits of its commit. See: releases %s",
                       PREFIX_MIN, app);
    json_array_foreach(releases, i, release)
    {
        if (!text_starts_with(member_string(release, "commit"), prefix) &&
            !text_starts_with(member_string(release, "sourceCommit"), prefix))
            continue;
        if (choice->release == NULL)
            choice->release = release;
        else if (!has_same_code(release, choice->release))
            return err_set(err, ERR_INVALID, "%.40s fits several releases: give more digits",
                           prefix);
    }
    if (choice->release == NULL)
        return err_set(err, ERR_NOTFOUND, "%s has no release %.40s. See: releases %s", app, prefix,
                       app);
    return ERR_NONE;
}
