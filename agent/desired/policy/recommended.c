#include "agent/desired/policy/recommended.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/yaml/schema.h"

/* unit.protections compares this with provisioning/first-commit/cluster.yaml. */
static const struct recommended_setting settings[] = {
    {"defaults", "data", "keep", "a workload with one replica stays with the files that it writes"},
    {"defaults", "updateOrder", "StartFirst",
     "the old version of a workload without data serves until the new one is ready"},
    {"defaults", "singletonFailover", "true", "a singleton runs while either of two Pis is off"},
    {"defaults", "serviceAddress", "Stable",
     "a service keeps its address when it moves. That address works only on the Pis"},
    {"defaults", "networkPolicy", "Isolated",
     "an app connects to another only if it is linked to it. Covey cannot see an address in an "
     "app's code or sealed values, so link such apps first"},
    {"defaults", "memoryLimit", "1Gi",
     "a workload without a limit of its own gets 1 GiB, or half of a smaller Pi's memory"},
    {"defaults", "diskReserve", "1Gi", "an app that fills the card is stopped before it is full"},
    {"sync", "compareRequests", "true",
     "a new version that fails clearly more requests than the old one is rolled back"},
};

const struct recommended_setting *recommended_at(size_t index)
{
    return index < sizeof settings / sizeof settings[0] ? &settings[index] : NULL;
}

bool recommended_is_missing(const struct desired *desired,
                            const struct recommended_setting *setting)
{
    char path[SCHEMA_PATH_MAX];

    /* The parser lists each use of a field that is newer than its section, which this one is not.
     */
    if (strcmp(setting->key, "data") == 0)
        return desired->default_data == DESIRED_DATA_UNSET;
    snprintf(path, sizeof path, "spec.%s.%s", setting->section, setting->key);
    for (const struct desired_use *use = desired->uses; use != NULL; use = use->next)
        if (strcmp(use->what, path) == 0)
            return false;
    return true;
}
