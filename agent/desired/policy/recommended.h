/* What agentctl bootstrap writes into cluster.yaml, and an older cluster may lack. Pure. */
#ifndef COVEY_DESIRED_POLICY_RECOMMENDED_H
#define COVEY_DESIRED_POLICY_RECOMMENDED_H

#include "agent/desired/desired.h"

struct recommended_setting {
    const char *section, *key, *value; /* spec.SECTION.KEY: VALUE */
    const char *effect;
};

const struct recommended_setting *recommended_at(size_t index); /* NULL after the last one */

/* Whether cluster.yaml leaves @setting out. Any value is its owner's choice, even false or null. */
bool recommended_is_missing(const struct desired *desired,
                            const struct recommended_setting *setting);

#endif
