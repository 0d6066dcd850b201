/* Adds to the status what live nodes report about themselves: problems, uncorrected drift and the
 * installations that commits wait for. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/groups.h"
#include "agent/core/flock/waits.h"
#include "agent/core/status_parts.h"
#include "proto/record/value_finding.h"

#define DRIFT_KEY "drift/"

static void add_drift(struct status *status, const struct peer *peer,
                      const struct record_view *view)
{
    struct status_drift *out = &status->drifts[status->drift_count];

    if (value_drift_decode(view->value, view->value_len, &out->value) != ERR_NONE)
        return;
    snprintf(out->subject, sizeof out->subject, "%s", view->key + strlen(DRIFT_KEY));
    out->node_name = peer->head.name;
    status->drift_count++;
}

static void read_finding(const struct flock *flock, const struct peer *peer,
                         struct status_trouble *trouble)
{
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, VALUE_FINDING_KEY "%.100s", trouble->subject);
    (void)flock_read(flock, peer->id, key, &value_finding_codec, &trouble->details);
}

static void add_trouble(const struct flock *flock, struct status *status, const struct peer *peer,
                        const struct record_view *view)
{
    struct status_trouble *out = &status->troubles[status->trouble_count];

    if (value_trouble_decode(view->value, view->value_len, &out->value) != ERR_NONE)
        return;
    snprintf(out->subject, sizeof out->subject, "%s", strchr(view->key, '/') + 1);
    out->node_name = peer->head.name;
    read_finding(flock, peer, out);
    status->trouble_count++;
}

/* Each node reports the same openings, so the status has each of them once. */
static void add_openings(const struct flock *flock, struct status *status, const struct peer *peer)
{
    struct records_walk walk = records_walk(flock->records, peer->id, VALUE_OPENING_KEY);

    while (records_next(&walk)) {
        const char *subject = walk.record.key + strlen(VALUE_OPENING_KEY);
        bool is_listed = false;

        for (size_t i = 0; i < status->trouble_count; i++)
            is_listed = is_listed || strcmp(status->troubles[i].subject, subject) == 0;
        if (!is_listed)
            add_trouble(flock, status, peer, &walk.record);
    }
}

/* A failed disk often ends its agent, and is still the reason why that node is absent. */
static void add_last_disk_failure(const struct flock *flock, struct status *status,
                                  const struct peer *peer)
{
    struct record_view view;

    if (problem_is_disk_failure(flock_disk_problem(flock, peer)) &&
        records_get(flock->records, peer->id, VALUE_TROUBLE_KEY FLOCK_DISK, &view) == ERR_NONE)
        add_trouble(flock, status, peer, &view);
}

static int add_installs(const struct work *work, const struct peer *peer, struct status *status)
{
    for (const struct group *group = work->commits->groups; group != NULL; group = group->next) {
        struct status_install install = {.commit = group->commit, .node_name = peer->head.name};
        struct status_install *grown;

        if (waits_read(work->flock, peer, group->commit, install.step) != VALUE_WAIT_PACKAGES)
            continue;
        grown = reallocarray(status->installs, status->install_count + 1, sizeof *grown);
        if (grown == NULL)
            return ERR_NOMEM;
        grown[status->install_count++] = install;
        status->installs = grown;
    }
    return ERR_NONE;
}

static int compare_drifts(const void *a, const void *b)
{
    const struct status_drift *x = a;
    const struct status_drift *y = b;
    int order = strcmp(x->subject, y->subject);

    return order != 0 ? order : strcmp(x->node_name, y->node_name);
}

static int compare_troubles(const void *a, const void *b)
{
    const struct status_trouble *x = a;
    const struct status_trouble *y = b;
    int order = strcmp(x->node_name, y->node_name);

    return order != 0 ? order : strcmp(x->subject, y->subject);
}

int status_fill_reports(const struct work *work, struct status *status)
{
    const struct records *records = work->flock->records;
    size_t trouble_count = records_count(records, NODE_NONE, VALUE_TROUBLE_KEY) +
                           records_count(records, NODE_NONE, VALUE_NOTICE_KEY) +
                           records_count(records, NODE_NONE, VALUE_OPENING_KEY);

    status->drifts =
        calloc(records_count(records, NODE_NONE, DRIFT_KEY) + 1, sizeof *status->drifts);
    status->troubles = calloc(trouble_count + 1, sizeof *status->troubles);
    if (status->drifts == NULL || status->troubles == NULL)
        return ERR_NOMEM;
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        struct records_walk drifts = records_walk(records, peer->id, DRIFT_KEY);
        struct records_walk troubles = records_walk(records, peer->id, VALUE_TROUBLE_KEY);
        struct records_walk notices = records_walk(records, peer->id, VALUE_NOTICE_KEY);

        if (!peer->self && !flock_present(peer)) {
            add_last_disk_failure(work->flock, status, peer);
            continue;
        }
        while (records_next(&drifts))
            add_drift(status, peer, &drifts.record);
        while (records_next(&troubles))
            add_trouble(work->flock, status, peer, &troubles.record);
        while (records_next(&notices))
            add_trouble(work->flock, status, peer, &notices.record);
        add_openings(work->flock, status, peer);
        if (add_installs(work, peer, status) != ERR_NONE)
            return ERR_NOMEM;
    }
    qsort(status->drifts, status->drift_count, sizeof *status->drifts, compare_drifts);
    qsort(status->troubles, status->trouble_count, sizeof *status->troubles, compare_troubles);
    return ERR_NONE;
}

const struct status_drift *status_drift_of(const struct status *status, const char *subject,
                                           const char *node)
{
    for (size_t i = 0; i < status->drift_count; i++)
        if (strcmp(status->drifts[i].subject, subject) == 0 &&
            strcmp(status->drifts[i].node_name, node) == 0)
            return &status->drifts[i];
    return NULL;
}
