#include "agent/network/policy/firewall.h"

static const char *const sentences[POLICY_WAYS] = {
    [POLICY_TO_PI] = "a firewall drops what containers send to this Pi, so their links fail",
    [POLICY_OUTWARD] = "a firewall drops what containers send to each other and to the network",
    [POLICY_INWARD] = "a firewall drops what other machines send to containers"};

const char *firewall_judge(struct firewall *firewall, mono_t now,
                           const struct firewall_count counts[POLICY_WAYS])
{
    const char *sentence = NULL;

    for (size_t way = 0; way < POLICY_WAYS; way++) {
        const struct firewall_count before = firewall->counts[way];
        /* The counts begin anew when the table has been deleted. */
        bool is_comparable = firewall->has_counts && counts[way].entered >= before.entered &&
                             counts[way].passed >= before.passed;

        if (is_comparable && counts[way].passed > before.passed)
            firewall->blocked_until[way] = now;
        else if (is_comparable && counts[way].entered > before.entered)
            firewall->blocked_until[way] = mono_add(now, FIREWALL_MEMORY_MS);
        firewall->counts[way] = counts[way];
        if (sentence == NULL && mono_before(now, firewall->blocked_until[way]))
            sentence = sentences[way];
    }
    firewall->has_counts = true;
    return sentence;
}
