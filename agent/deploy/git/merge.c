#include "agent/deploy/git/merge.h"

#include <assert.h>
#include <string.h>

/* M3. A wrong clock can only choose the other version; both are reported either way. */
static bool is_preferred(const struct merge_version *version, const struct merge_version *other)
{
    if (version->exists != other->exists)
        return version->exists;
    if (version->protects_more != other->protects_more)
        return version->protects_more;
    if (version->has_failed != other->has_failed)
        return other->has_failed;
    if (version->time != other->time)
        return version->time > other->time;
    return strcmp(version->commit, other->commit) > 0;
}

/* M2. After a change that was undone, Git may name the commit before it as the version. Both
 * versions then look replaced, and the side that has undone the change is the newer one. */
static bool replaces(const struct merge_version *version, const struct merge_version *other)
{
    if (other->is_unseen)
        return false;
    return version->is_unseen || (version->has_unseen_changes && !other->has_unseen_changes);
}

struct merge_choice merge_choose(const struct merge_part *part)
{
    const struct merge_version *first = &part->sides[0], *second = &part->sides[1];
    bool each_loses_protection = first->protects_more && second->protects_more;

    assert(first->exists || second->exists);
    assert(!(replaces(first, second) && replaces(second, first))); /* M5 */
    if (replaces(first, second))
        return (struct merge_choice){MERGE_CLEAN, 0};
    if (replaces(second, first))
        return (struct merge_choice){MERGE_CLEAN, 1};
    if (first->is_as_base != second->is_as_base) /* M6 */
        return (struct merge_choice){MERGE_CLEAN, first->is_as_base ? 1 : 0};
    if (!part->is_app || each_loses_protection) /* M4 */
        return (struct merge_choice){MERGE_REFUSED, 0};
    return (struct merge_choice){MERGE_SETS_ASIDE, is_preferred(first, second) ? 0 : 1};
}

bool merge_may_combine(const struct merge_part *part)
{
    const struct merge_version *first = &part->sides[0], *second = &part->sides[1];
    bool are_two_pushes = first->has_pushed_code && second->has_pushed_code;

    assert(merge_choose(part).verdict == MERGE_SETS_ASIDE);
    if (!first->exists || !second->exists || first->has_failed || second->has_failed)
        return false;
    return !are_two_pushes && !part->differs_in_steps;
}
