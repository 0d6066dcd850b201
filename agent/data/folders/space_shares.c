#include "agent/data/folders/space_shares.h"

#include <string.h>

#include "proto/base/encoding.h"
#include "proto/base/text.h"

#define SHARE_LEAST (UINT64_C(1) << 20) /* bytes; a smaller share is not listed */
#define CHANGE_PART 10                  /* of a share, by which it must change */

void space_shares_offer(struct space_shares *shares, const struct space_share *share)
{
    size_t at = 0;

    while (at < SPACE_SHARES_SHOWN && shares->list[at].bytes >= share->bytes)
        at++;
    if (at == SPACE_SHARES_SHOWN || share->bytes < SHARE_LEAST)
        return;
    for (size_t i = SPACE_SHARES_SHOWN - 1; i > at; i--)
        shares->list[i] = shares->list[i - 1];
    shares->list[at] = *share;
}

bool space_shares_differ(const struct space_shares *a, const struct space_shares *b)
{
    for (size_t i = 0; i < SPACE_SHARES_SHOWN; i++) {
        const struct space_share *x = &a->list[i], *y = &b->list[i];
        uint64_t change = x->bytes > y->bytes ? x->bytes - y->bytes : y->bytes - x->bytes;
        bool is_same = x->kind == y->kind && strcmp(x->workload, y->workload) == 0;

        if (!is_same || change > x->bytes / CHANGE_PART)
            return true;
    }
    return false;
}

void space_shares_describe(const struct space_shares *shares, const char *lead, const char *node,
                           struct problem *problem)
{
    static const struct {
        const char *name, *command;
    } kinds[] = {
        [SHARE_OTHER] = {"other files", "sudo du -xht 100M /"},
        [SHARE_BACKUPS] = {"backups", "agentctl data"},
        [SHARE_ASIDE] = {"unused folders", "agentctl data"},
        [SHARE_BUILDS] = {"builds", "agentctl builds"},
        [SHARE_LOGS] = {"logs", "sudo du -xht 100M /"},
        [SHARE_DATA] = {"data of ", "agentctl data"},
    };
    const char *command = kinds[shares->list[0].kind].command;
    char list[PROBLEM_WHAT_MAX] = "", size[SIZE_TEXT];

    for (size_t i = 0; i < SPACE_SHARES_SHOWN && shares->list[i].bytes > 0; i++)
        text_join(list, sizeof list, ", ", "%s%s (%s)", kinds[shares->list[i].kind].name,
                  shares->list[i].workload, size_format(shares->list[i].bytes, size));
    problem_describe(problem, "%s %s", lead, list);
    if (advice_find_login(command) == LOGIN_COVEY)
        advice_set(&problem->next, "For details, run: {}");
    else
        advice_set(&problem->next, "For details, run {} on %s.", node);
    advice_add_command(&problem->next, "%s", command);
}
