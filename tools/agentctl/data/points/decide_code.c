#include "tools/agentctl/data/points/decide_code.h"

#include <assert.h>
#include <string.h>

static enum code_kind find_kind(const struct code_facts *facts)
{
    if (facts->then == NULL)
        return facts->is_snapshot ? CODE_NOT_FETCHED : CODE_UNKNOWN;
    if (facts->then->code[0] == '\0')
        return CODE_UNKNOWN;
    if (facts->fills_other) /* whose source may be removed, and then runs nothing now */
        return CODE_OF_OTHER_APP;
    if (facts->now == NULL)
        return CODE_UNKNOWN;
    if (strcmp(facts->now->code, facts->then->code) == 0)
        return CODE_SAME;
    if (facts->keeps_code)
        return CODE_STAYS;
    if (!facts->is_left_out)
        return CODE_GOES_BACK;
    return facts->has_step && !facts->is_one_file ? CODE_REFUSED : CODE_STAYS;
}

struct code_choice code_decide(const struct code_facts *facts)
{
    bool has_failed = facts->head != NULL && facts->head->outcome == ANSWER_RELEASE_FAILED;
    bool may_commit = !facts->is_left_out && !facts->keeps_code && !facts->fills_other;
    struct code_choice choice = {.kind = find_kind(facts)};

    if (choice.kind == CODE_SAME) {
        /* A push may have failed after its release step. */
        choice.forgets_steps = !facts->is_one_file;
        choice.withdraws =
            may_commit && has_failed && strcmp(facts->head->code, facts->now->code) != 0;
    } else if (choice.kind == CODE_GOES_BACK) {
        choice.forgets_steps = true;
        choice.retries = has_failed;
    }
    assert(may_commit || (choice.kind != CODE_GOES_BACK && !choice.withdraws));
    return choice;
}
