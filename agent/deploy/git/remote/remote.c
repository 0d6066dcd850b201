#include "agent/deploy/git/remote/remote.h"

#include <assert.h>

enum remote_state remote_compare(const struct remote_facts *facts)
{
    assert(facts->is_contained || !facts->is_equal);
    if (facts->has_lost_shared) /* R2 */
        return REMOTE_REWRITTEN;
    if (facts->is_equal)
        return REMOTE_IN_SYNC;
    if (facts->is_rewritten_elsewhere) /* R3 */
        return REMOTE_HELD;
    return facts->is_contained ? REMOTE_BEHIND : REMOTE_AHEAD; /* R1 */
}
