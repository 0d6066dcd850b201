/* Adds the pairs to the status: the state of each, and one sentence that says what to do. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/data/replaced.h"
#include "agent/core/status_disk.h"
#include "agent/core/status_parts.h"
#include "agent/core/work/pairs.h"
#include "proto/base/text.h"

#define PAIR_REPORT_MS 120000 /* a Pi that has returned reports its copy within this time */

struct side {
    const struct peer *peer; /* NULL: there is none */
    bool has_record;         /* set only for the other side */
    struct value_pair value;
};

static bool is_ahead(const struct value_pair *a, const struct value_pair *b)
{
    if (a->origin != b->origin)
        return a->origin > b->origin;
    return a->term != b->term ? a->term > b->term : a->role > b->role;
}

/* The present copy that knows most: the primary, if it is here. */
static struct side find_leading(const struct work *work, const char *workload)
{
    struct side best = {0};

    for (size_t i = 0; i < work->flock->peer_count; i++) {
        struct side side = {.peer = &work->flock->peers[i]};

        if (flock_present(side.peer) && pairs_read(work, side.peer, workload, &side.value) &&
            (best.peer == NULL || is_ahead(&side.value, &best.value)))
            best = side;
    }
    return best;
}

/* Whether an absent node answers the router for a virtual IP or a singleton. */
static bool is_any_defended(const struct status *status)
{
    bool defended = false;

    for (size_t i = 0; i < status->vip_count; i++)
        defended = defended || status->vips[i].defended;
    for (size_t i = 0; i < status->app_count; i++)
        defended = defended || status->apps[i].defended;
    return defended;
}

static bool is_first_start(const struct status *status, const char *workload)
{
    const struct desired_workload *w = desired_workload(status->desired, workload);

    for (size_t i = 0; i < status->node_count; i++)
        if (!status_is_present(&status->nodes[i]))
            return false;
    for (size_t i = 0; i < status->revision_count; i++)
        if (strcmp(status->revisions[i].app, w->app) == 0)
            return status->revisions[i].good[0] == '\0';
    return false;
}

/* Whether the nodes are about to settle by themselves which copy counts, as in each normal start.
 */
static bool is_settling(const struct work *work, const struct status *status,
                        const struct side *own, const struct side *other, const char *workload)
{
    if (other->peer == NULL)
        return is_first_start(status, workload);
    if (!flock_present(other->peer))
        return false;
    if (!other->has_record)
        return mono_diff(work->core->now, other->peer->since) < PAIR_REPORT_MS;
    return pair_role_is_primary(own->value.role);
}

static void describe_settling(struct status_pair *out)
{
    problem_describe(&out->details, "%s waits until its copies have found each other", out->name);
    advice_set(&out->details.next, "Wait. If it stays so, run: {}");
    advice_add_command(&out->details.next, "agentctl logs %s", out->name);
    problem_write(&out->details, out->text, sizeof out->text);
}

/* Whether a workload other than the pair @name has its folder on @node. */
static bool has_other_data(const struct data *data, const struct peer *node, const char *name)
{
    for (size_t i = 0; i < data->claims.count; i++) {
        const struct data_claim *claim = &data->claims.items[i];
        uint32_t replica;
        const struct desired_workload *w = data_workload(data, claim->instance, &replica);
        bool is_wanted = w != NULL && replica < w->replicas && data_binds(data, claim, w);

        if (is_wanted && strcmp(w->name, name) != 0 && node_id_equal(claim->node, node->id))
            return true;
    }
    return false;
}

static void describe_waiting(const struct data *data, const struct side *own,
                             const struct peer *other, bool is_cut_off, struct status_pair *out)
{
    const char *name = own->peer->head.name;
    bool is_off = other != NULL && !flock_present(other);
    bool do_others_wait =
        replaced_stops_other(data, out->name) || (is_off && has_other_data(data, other, out->name));
    struct problem *problem = &out->details;

    if (is_off && is_cut_off) {
        snprintf(out->text, sizeof out->text,
                 "%s is not responding but still reaches the router, so %s waits. Do not promote "
                 "the copy on %s; check the WiFi for client isolation",
                 other->head.name, out->name, name);
        return;
    }
    if (!own->value.filled)
        problem_describe(problem, "%s waits: %s has no complete copy yet", out->name, name);
    else
        problem_describe(problem, "%s waits: the copy on %s may lack what %s has accepted alone",
                         out->name, name, other != NULL ? other->head.name : "the other node");
    if (is_off)
        text_join(problem->what, sizeof problem->what, ". ", "Start %s, or check its network",
                  other->head.name);
    advice_set(&problem->next, "%s: {}", is_off ? "Only if it is off for good, run" : "Run");
    /* The list has the folders that were set aside, which may be newer than any backup. */
    if (own->value.filled && do_others_wait)
        advice_add_command(&problem->next, REPLACED_COMMAND);
    else if (own->value.filled)
        advice_add_command(&problem->next, "agentctl restore %s --accept-loss", out->name);
    else
        advice_add_command(&problem->next, "agentctl data list %s", out->name);
    problem_write(problem, out->text, sizeof out->text);
}

static const char *find_failed_disk(const struct status *status)
{
    for (size_t i = 0; i < status->node_count; i++)
        if (problem_is_disk_failure(status->nodes[i].disk_problem))
            return status->nodes[i].name;
    return NULL;
}

static bool is_only_pi(const struct status *status)
{
    size_t count = 0;

    for (size_t i = 0; i < status->node_count; i++)
        count += status->nodes[i].role != VALUE_ROLE_WITNESS;
    return count == 1;
}

static void describe_alone(const struct status *status, const struct side *other,
                           struct status_pair *out)
{
    int used = snprintf(out->text, sizeof out->text, "%s runs alone on %s, which has its only copy",
                        out->name, out->primary);
    char *rest = out->text + used;
    size_t size = sizeof out->text - (size_t)used;
    const char *failed = find_failed_disk(status);

    if (other->peer != NULL && !flock_present(other->peer)) {
        /* The absent Pi is a finding of its own, so the details leave it out. */
        problem_describe(&out->details, "%s", out->text);
        snprintf(out->text, sizeof out->text, "%s is not responding, and %s",
                 other->peer->head.name, out->details.what);
        return;
    }
    if (is_only_pi(status)) { /* as in the middle of a card's replacement */
        problem_describe(&out->details, "%s: the cluster has no other Pi", out->text);
        advice_set(&out->details.next,
                   "Let a second Pi or a new card join. To get its token, run on %s: {}",
                   out->primary);
        advice_add_command(&out->details.next, "sudo agentctl token create");
        problem_write(&out->details, out->text, sizeof out->text);
        return;
    }
    if (other->peer == NULL && failed != NULL && strcmp(failed, out->primary) != 0)
        snprintf(rest, size, ", until %s has a working SD card", failed);
    else if (other->peer == NULL)
        snprintf(rest, size,
                 ": no other node can be its standby. Check labels, secrets and drained nodes");
    else if (other->value.detail[0] != '\0')
        snprintf(rest, size, ". The standby on %s %s", other->peer->head.name, other->value.detail);
    else
        snprintf(rest, size, ", until %s has become its standby", other->peer->head.name);
}

static void describe_pair(const struct data *data, const struct status *status,
                          const struct side *own, const struct side *other, struct status_pair *out)
{
    const char *detail = own->value.detail;
    const char *colon = detail[0] != '\0' ? ": " : "";

    switch (out->state) {
    case PAIR_PAIRED:
        if (out->automatic)
            break;
        problem_describe(&out->details,
                         "%s does not fail over by itself: two Pis need a router that works as "
                         "tie-breaker, or a witness",
                         out->name);
        advice_set(&out->details.next, "Run {}");
        advice_add_command(&out->details.next, "agentctl doctor");
        problem_write(&out->details, out->text, sizeof out->text);
        break;
    case PAIR_ALONE:
        describe_alone(status, other, out);
        break;
    case PAIR_COPYING:
        snprintf(out->text, sizeof out->text, "%s runs alone on %s while it is copied to %s%s%s",
                 out->name, out->primary, out->standby, colon, detail);
        break;
    case PAIR_WAITING:
        describe_waiting(data, own, other->peer, is_any_defended(status), out);
        break;
    case PAIR_SPLIT:
        problem_describe(&out->details, "%s is stopped: two of its copies have run alone",
                         out->name);
        advice_set(&out->details.next, "Choose one; the other is set aside: {}");
        advice_add_command(&out->details.next, "agentctl restore %s --accept-loss --node NODE",
                           out->name);
        problem_write(&out->details, out->text, sizeof out->text);
        break;
    default:
        if (problem_is_disk_failure(status_disk_problem(status, own->peer->id))) {
            snprintf(out->text, sizeof out->text, "%s cannot run on the failed card of %s",
                     out->name, own->peer->head.name);
            break;
        }
        snprintf(out->text, sizeof out->text, "%s %s on %s%s%s", out->name,
                 own->value.serves ? "waits for its standby, and has its primary"
                                   : "is starting or changing roles",
                 own->peer->head.name, colon, detail);
        break;
    }
}

/* The percentage at the end of a line such as "12 MB of 30 MB, 40%"; -1: there is none. */
static int read_percent(const char *line)
{
    const char *word = strrchr(line, ' ');
    char *end;
    long percent;

    word = word != NULL ? word + 1 : line;
    percent = strtol(word, &end, 10);
    return end != word && strcmp(end, "%") == 0 && percent >= 0 && percent <= 100 ? (int)percent
                                                                                  : -1;
}

static void fill_pair(const struct work *work, const struct status *status, struct status_pair *out)
{
    struct side own = find_leading(work, out->name), other = {0};

    if (own.peer == NULL) /* the claim explains why */
        return;
    other.peer = flock_find(work->flock, own.value.partner);
    if (other.peer != NULL)
        other.has_record = pairs_read(work, other.peer, out->name, &other.value);
    out->state = own.value.state;
    out->term = own.value.term;
    out->serves = own.value.serves;
    out->leading = own.peer->head.name;
    if (!pair_role_is_primary(own.value.role)) {
        out->standby = own.peer->head.name;
    } else {
        out->primary = own.peer->head.name;
        if (other.peer != NULL && other.value.role == PAIR_ROLE_STANDBY &&
            flock_present(other.peer))
            out->standby = other.peer->head.name;
    }
    if (out->state == PAIR_COPYING && (other.value.detail[0] != '\0' || out->standby[0] == '\0'))
        out->state = PAIR_ALONE;
    if (out->state == PAIR_COPYING)
        out->copied_percent = read_percent(own.value.detail);
    if (out->state == PAIR_WAITING && is_settling(work, status, &own, &other, out->name))
        describe_settling(out);
    else
        describe_pair(work->data, status, &own, &other, out);
    if (out->state == PAIR_STARTING && out->serves && other.peer != NULL &&
        out->standby[0] != '\0' &&
        pairs_has_other_address(work, own.peer->id, out->name) !=
            pairs_has_other_address(work, other.peer->id, out->name))
        snprintf(out->text, sizeof out->text,
                 "%s does not fail over until %s and %s run the same commit, because its address "
                 "is changing",
                 out->name, out->primary, out->standby);
}

static bool is_stuck(const struct status_pair *pair)
{
    return pair->state == PAIR_WAITING || pair->state == PAIR_SPLIT;
}

/* A pair's own state replaces what the claim says about its folders. */
static void update_others(struct status *status, const struct status_pair *pair,
                          struct status_app *app)
{
    bool may_move = pair->state == PAIR_PAIRED || pair->state == PAIR_STARTING;

    app->is_pair = pair->leading[0] != '\0';
    if (!app->is_pair)
        return;
    for (size_t i = app->first; i < app->first + app->count; i++)
        status->instances[i].kept = status->instances[i].kept && !may_move;
    for (size_t i = 0; i < status->data_count; i++) {
        struct status_data *data = &status->data[i];
        size_t len = strlen(pair->name);

        if (strncmp(data->claim->instance, pair->name, len) == 0 &&
            strcmp(data->claim->instance + len, ".0") == 0 &&
            (data->problem == STATUS_DATA_UNUSED || data->problem == STATUS_DATA_SAME_CARD ||
             (data->problem == STATUS_DATA_WAITS &&
              (is_stuck(pair) || pair->primary[0] == '\0')))) {
            data->problem = STATUS_DATA_OK;
            data->text[0] = '\0';
        }
    }
    if (is_stuck(pair))
        app->pending = pair->text;
}

int status_fill_pairs(const struct work *work, struct status *status)
{
    const struct desired *desired = work->core->desired;

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        struct status_pair *grown, pair;

        if (w->replicas == 0 || (w->pair == NULL && kept_binding(work, w, 0) == NULL))
            continue;
        pair = (struct status_pair){.name = w->name,
                                    .state = PAIR_STARTING,
                                    .primary = "",
                                    .standby = "",
                                    .leading = "",
                                    .copied_percent = -1,
                                    .automatic = pair_lease_fails_over(work->addresses)};
        for (size_t k = 0; k < status->vip_count; k++)
            if (status->vips[k].is_pair && strcmp(status->vips[k].name, w->name) == 0)
                pair.address = status->vips[k].address;
        fill_pair(work, status, &pair);
        if (w->pair == NULL && !is_stuck(&pair)) /* a former pair shows only if it cannot end */
            continue;
        grown = realloc(status->pairs, (status->pair_count + 1) * sizeof *grown);
        if (grown == NULL)
            return ERR_NOMEM;
        status->pairs = grown;
        grown[status->pair_count++] = pair;
    }
    for (size_t k = 0, i = 0; k < status->pair_count; k++) {
        while (status->apps[i].name != status->pairs[k].name) /* both are in the workloads' order */
            i++;
        if (desired->workloads[i].pair != NULL)
            status->apps[i].desired = 2;
        update_others(status, &status->pairs[k], &status->apps[i]);
    }
    return ERR_NONE;
}
