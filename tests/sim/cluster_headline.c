/* The invariant: a node does not say "All good" for long while that is untrue. The check looks at
 * the machines, and trusts no record. */
#include <stdio.h>
#include <string.h>

#include "tests/sim/cluster_internal.h"

#define LOOK_MS 1000
#define PROMISE_MS 60000 /* by which a current copy may be behind */
#define REST_MS 3000     /* after a true first line, because computing one is slow */
#define OVERDUE_S                                                                                  \
    (BACKUP_SKEW_S + 60 + BACKUP_GRACE_MIN_S) /* of a backup that is due each minute */

/* Nobody can know that a process is sick unless it has a probe. */
static unsigned count_working(const struct cluster *c, const struct desired_workload *w)
{
    size_t len = strlen(w->name);
    unsigned count = 0;

    for (const struct machine *m = c->machines; m < c->machines + c->options.nodes; m++)
        for (const struct program *p = m->processes; p < m->processes + PROCESSES_MAX; p++)
            count += p->state == PROCESS_RUNNING && strncmp(p->name, w->name, len) == 0 &&
                     p->name[len] == '.' && house_reaches(m, p) &&
                     (w->readiness.kind == DESIRED_PROBE_NONE || process_healthy(m, p));
    return count;
}

static bool has_current_standby(const struct cluster *c)
{
    unsigned copies = 0;

    for (size_t i = 0; i < c->options.nodes; i++)
        copies += c->machines[i].powered && cluster_shop_has_all(c, i);
    return copies > 1;
}

static bool is_backup_overdue(const struct machine *m, const char *instance)
{
    const struct data_claim *claim = node_claim(m->node, instance);
    const struct desired_workload *w = node_workload_of(m->node, instance);
    const struct machine *holder;

    if (claim == NULL || w == NULL || !w->backup.folder ||
        strcmp(w->backup.schedule, CLUSTER_EACH_MINUTE) != 0)
        return false;
    holder = operator_find_copy(m->cluster, claim);
    return world_wall(m->cluster) - OVERDUE_S >
           (holder != NULL ? holder->card.backups[card_find(instance)].time : claim->since);
}

static bool is_current_copy_behind(const struct machine *m)
{
    const struct cluster *c = m->cluster;
    const struct desired_workload *w = node_workload_of(m->node, card_instance(0));
    bool has_copy = false;

    for (const struct machine *o = c->machines; o < c->machines + c->options.nodes; o++) {
        const struct sim_current *current = &o->card.currents[0];

        if (current->copy.folder == 0 || current->copy.is_used)
            continue;
        if (current->content == c->contents[0] || world_now(c) - current->read_at <= PROMISE_MS)
            return false;
        has_copy = true;
    }
    return has_copy && w != NULL && w->backup.current && !c->is_idle;
}

/* Writes what contradicts "All good" on @m into @text. False: nothing does. */
static bool find_untruth(const struct machine *m, char text[CLUSTER_TEXT_MAX])
{
    const struct cluster *c = m->cluster;
    const struct desired *desired = m->node->desired;

    text[0] = '\0';
    for (const struct machine *o = c->machines; o < c->machines + c->options.nodes; o++)
        if (m->known[o->index] && o->member &&
            (o->node == NULL ||
             strcmp(o->node->commits.own.commit, m->node->commits.own.commit) != 0))
            snprintf(text, CLUSTER_TEXT_MAX, "pi%zu does not run its commit", o->index + 1);
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (!w->cron && count_working(c, w) < w->replicas)
            snprintf(text, CLUSTER_TEXT_MAX, "%.100s lacks a replica", w->name);
        else if (w->pair != NULL && !has_current_standby(c))
            snprintf(text, CLUSTER_TEXT_MAX, "%.100s has no current standby", w->name);
    }
    for (size_t i = 0; desired != NULL && i < desired->vip_count; i++) {
        const struct addr *address = node_vip_address(m->node, &desired->vips[i]);

        if (address->family == 0 || cluster_vip_owner(c, machine_vip(address)) < 0)
            snprintf(text, CLUSTER_TEXT_MAX, "nobody holds %.100s", desired->vips[i].name);
        else if (c->has_routers && address->ip[2] != c->routers[m->uplink].subnet)
            snprintf(text, CLUSTER_TEXT_MAX, "%.100s is outside the network",
                     desired->vips[i].name);
    }
    for (size_t i = 0; i < SIM_KEPT; i++)
        if (is_backup_overdue(m, card_instance(i)))
            snprintf(text, CLUSTER_TEXT_MAX, "%s has no recent backup", card_instance(i));
    if (is_current_copy_behind(m))
        snprintf(text, CLUSTER_TEXT_MAX, "the current copy of %s is behind", card_instance(0));
    return text[0] != '\0';
}

void cluster_headline(const struct cluster *c, size_t node, char *text, size_t size)
{
    const struct machine *m = &c->machines[node];
    struct status *status;

    text[0] = '\0';
    if (m->node == NULL || node_status(m->node, world_local(m), world_wall(c), &status) != ERR_NONE)
        return;
    snprintf(text, size, "%s", status->headline);
    status_free(status);
}

bool cluster_says_all_good(const struct cluster *c, size_t node)
{
    char begin[sizeof "All good"];

    cluster_headline(c, node, begin, sizeof begin);
    return strcmp(begin, "All good") == 0;
}

void headline_task(struct cluster *c)
{
    for (struct machine *m = c->machines; m < c->machines + c->options.nodes; m++) {
        char untruth[CLUSTER_TEXT_MAX];

        if (world_now(c) - m->truthful_at < REST_MS)
            continue;
        if (m->node == NULL || world_now(c) < m->paused_until || !find_untruth(m, untruth) ||
            !cluster_says_all_good(c, m->index))
            m->truthful_at = world_now(c);
        else if (world_now(c) - m->truthful_at > CLUSTER_UNTRUE_MS)
            cluster_break(c, "pi%zu has said \"All good\" for %d s, although %s", m->index + 1,
                          CLUSTER_UNTRUE_MS / 1000, untruth);
    }
    cluster_watch_headlines(c);
}

void cluster_watch_headlines(struct cluster *c)
{
    (void)world_task(&c->machines[0], TASK_HEADLINE, LOOK_MS, 0);
}
