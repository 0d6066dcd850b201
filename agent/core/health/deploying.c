#include "agent/core/health/deploying.h"

#include "agent/core/health/cause.h"

const struct status_revision *deploying_find(const struct status *status, const char *app)
{
    for (size_t i = 0; i < status->revision_count; i++) {
        const struct status_revision *revision = &status->revisions[i];
        bool is_open = revision->count > 0 && revision->candidates[0].is_open;

        if (is_open && (app == NULL || strcmp(revision->app, app) == 0))
            return revision;
    }
    return NULL;
}

bool deploying_replaces_failures(const struct status *status)
{
    for (size_t i = 0; i < status->revision_count; i++)
        if (status->revisions[i].count > 0 && status->revisions[i].candidates[0].has_failed)
            return false;
    return deploying_find(status, NULL) != NULL;
}

static bool is_stuck(const struct status *status)
{
    const struct status_push *push = status_find_push(status, PUSH_WAITING);

    return push != NULL && status->now - push->since > COMMIT_HELD_S;
}

/* Until its new version is applied, a workload that is down is down for another reason. */
bool deploying_is_starting(const struct status *status, const struct status_app *workload)
{
    const struct status_revision *revision = deploying_find(status, workload->app);

    return revision != NULL && strcmp(revision->revision, revision->good) != 0 &&
           cause_crash_reason(status, cause_find(status, workload)) == NULL;
}

/* @name is a workload's, or that of one of its instances. */
static bool is_named_starting(const struct status *status, const char *name)
{
    size_t length = strcspn(name, ".");

    for (size_t i = 0; i < status->app_count; i++) {
        const struct status_app *workload = &status->apps[i];

        if (strlen(workload->name) == length && strncmp(workload->name, name, length) == 0)
            return deploying_is_starting(status, workload);
    }
    return false;
}

static bool is_address_new(const struct status *status, const struct status_vip *vip)
{
    bool is_unusable = vip->foreign || vip->own || vip->address.family == 0;

    return !is_unusable && vip->since == 0 && deploying_find(status, vip->app) != NULL;
}

bool deploying_explains(const struct status *status, const struct condition *condition, size_t i)
{
    if (!condition->may_be_deploying)
        return false;
    switch (condition->scope) {
    case CONDITION_APP:
        return deploying_is_starting(status, &status->apps[i]);
    case CONDITION_PAIR:
        return status->pairs[i].state != PAIR_SPLIT &&
               is_named_starting(status, status->pairs[i].name);
    case CONDITION_DATA:
        return status->data[i].claim->state == DATA_PROPOSED_EMPTY &&
               is_named_starting(status, status->data[i].claim->instance);
    case CONDITION_VIP:
        return is_address_new(status, &status->vips[i]);
    default:
        return deploying_find(status, NULL) != NULL && !is_stuck(status);
    }
}
