#include "agent/desired/policy/precautions.h"

#include "agent/desired/kinds.h"

/* Alertmanager also runs without a channel, so that a workload exists proves nothing. */
static bool sends_alerts(const struct desired_workload *w)
{
    static const char *const channels[] = {"NTFY_URL", "WEBHOOK_URL", "TELEGRAM_TOKEN", "MAIL_TO"};

    if (w == NULL || w->replicas == 0)
        return false;
    for (size_t i = 0; i < sizeof channels / sizeof channels[0]; i++) {
        const char *value = desired_map_get(&w->env, channels[i]);

        if (value != NULL && value[0] != '\0')
            return true;
    }
    return false;
}

struct precautions precautions_declined(const struct desired *desired)
{
    const struct precautions *declined = desired->spec != NULL ? desired->spec->declined : NULL;

    return declined != NULL ? *declined : (struct precautions){0};
}

struct precautions precautions_missing(const struct desired *desired)
{
    const struct precautions declined = precautions_declined(desired);
    bool has_alerts = sends_alerts(desired_workload(desired, ALERT_SENDER)) ||
                      sends_alerts(desired_workload(desired, ALERT_MANAGER));

    return (struct precautions){.alerts = !has_alerts && !declined.alerts,
                                .offsite = desired->offsite == NULL && !declined.offsite};
}

const char *precautions_describe(struct precautions missing)
{
    if (missing.alerts && missing.offsite)
        return "No alert reaches you, and no backup leaves the house. Run \"add alerts\" and "
               "\"add offsite\", or \"decline alerts offsite\".";
    if (missing.alerts)
        return "No alert reaches you. Run \"add alerts\", or \"decline alerts\".";
    if (missing.offsite)
        return "No backup leaves the house. Run \"add offsite\", or \"decline offsite\".";
    return NULL;
}
