/* Probes of instances. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "agent/supervisor/instance/uv_instances_inside.h"
#include "agent/supervisor/instance/uv_probe.h"
#include "agent/supervisor/process/os_enter.h"
#include "agent/supervisor/process/os_port.h"
#include "agent/sys/namespaces/id_block.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"

#define SEARCH_MS 1000         /* between two looks at a program that fails its probe */
#define IDLE_US_PER_MS 30      /* a program that uses less than 3 % of a core is not starting, */
#define COMPUTES_US_PER_MS 200 /* and one that uses 20 % does more than answer its probes */

static void post_probe(const struct probe_ticket *ticket, bool success, const char *reason,
                       struct probe_details details)
{
    struct node_event event = {.type = NODE_PROBE};

    struct run *run = uv_instances_run(ticket->instances, ticket->name);

    if (run != NULL) {
        run->probe_ms[ticket->which] =
            (int64_t)(uv_now(ticket->instances->loop) - ticket->began_ms);
        event.probe.other_port = run->search.other_port;
        event.probe.is_other_local = run->search.is_other_local;
        event.probe.is_idle = run->search.is_idle;
        event.probe.is_computing = run->search.is_computing;
    }
    event.probe.instance = ticket->name;
    event.probe.which = ticket->which;
    event.probe.ticket = ticket->ticket;
    event.probe.success = success;
    event.probe.reason = reason;
    event.probe.contact = details.contact;
    event.probe.refusal = details.refusal;
    event.probe.is_redirected = details.is_redirected;
    if (ticket->instances->closed == NULL)
        ticket->instances->post.event(ticket->instances->post.context, &event);
}

static void probe_done(void *context, bool success, const char *reason,
                       struct probe_details details)
{
    struct probe_ticket *ticket = context;

    for (struct probe_ticket **at = &ticket->instances->probes; *at != NULL; at = &(*at)->next)
        if (*at == ticket) {
            *at = ticket->next;
            break;
        }
    post_probe(ticket, success, reason, details);
    free(ticket);
}

/* Looks at how much the program of @run computes. If the probe is for its only port or for an
 * image's web port, this also looks for a port that it has opened instead. */
static void examine_program(struct run *run, bool seeks_port, mono_t now)
{
    uint16_t given = instance_find_inside_port(run, run->known.ports[0].port);
    struct os_listener found = os_port_find_listener(run->pid, run->is_image, given);
    const struct port_search before = run->search;
    bool has_span = !mono_is_zero(before.at) && found.cpu_us >= before.cpu_us;
    uint64_t used_us = found.cpu_us - before.cpu_us, span_ms = (uint64_t)mono_diff(now, before.at);
    bool is_quiet = !found.is_busy && has_span && used_us < span_ms * IDLE_US_PER_MS;

    run->search =
        (struct port_search){.cpu_us = found.cpu_us, .was_busy = found.is_busy, .at = now};
    /* A program that waits for a slow card, or for its turn on a core, uses little time itself. */
    run->search.is_computing =
        has_span && (used_us >= span_ms * COMPUTES_US_PER_MS || (found.is_busy && before.was_busy));
    /* A program with several ports opens them one by one, so it must have finished its start. */
    if (!seeks_port || (run->known.port_count > 1 && !is_quiet) || found.port == given ||
        os_port_served(run->pid, given))
        return;
    run->search.other_port = found.port;
    run->search.is_other_local = found.is_loopback;
    run->search.is_idle = found.port == 0 && is_quiet;
}

static void explain_other_port(const struct run *run, char advice[PROBE_REASON_MAX])
{
    unsigned port = run->search.other_port;

    if (run->is_pushed_image)
        snprintf(advice, PROBE_REASON_MAX,
                 "it listens on port %u instead. Set source.web to its page's port, or none", port);
    else if (run->is_image)
        snprintf(advice, PROBE_REASON_MAX,
                 "it listens on port %u instead. Run: agentctl image set %.*s --port %u", port,
                 (int)strcspn(run->name, "."), run->name, port);
    else if (run->search.is_other_local)
        snprintf(advice, PROBE_REASON_MAX,
                 "it opened localhost:%u. Give it $HOST and $PORT in its command, Procfile or "
                 "variables",
                 port);
    else
        snprintf(advice, PROBE_REASON_MAX,
                 "it opened port %u. Use $PORT, or the setting ports: [{name: %.20s, port: %u}]",
                 port, run->known.ports[0].name, port);
}

/* A look reads all of /proc, and a program that starts fails many probes in quick succession. */
static void examining_probe_done(void *context, bool success, const char *reason,
                                 struct probe_details details)
{
    const struct probe_ticket *ticket = context;
    struct run *run = uv_instances_run(ticket->instances, ticket->name);
    char advice[PROBE_REASON_MAX];
    mono_t now = os_clock_now();

    if (run != NULL && (success || run->pid <= 0)) {
        run->search = (struct port_search){0};
    } else if (run != NULL && !mono_before(now, run->search_at)) {
        if (!mono_is_zero(run->search_at))
            examine_program(run, ticket->seeks_port, now);
        run->search_at = mono_add(now, SEARCH_MS);
    }
    if (run != NULL && run->search.other_port != 0) {
        explain_other_port(run, advice);
        reason = advice;
    }
    probe_done(context, success, reason, details);
}

/* An image's web port is its first, and Covey has only guessed it. */
static bool seeks_other_port(const struct run *run, const struct effect_probe *effect)
{
    if (effect->probe->kind == DESIRED_PROBE_EXEC || run == NULL || run->known.port_count == 0 ||
        run->known.ports[0].port != effect->target.port)
        return false;
    return run->known.port_count == 1 ||
           (run->is_image && strcmp(run->known.ports[0].name, "http") == 0);
}

bool instance_find_owner(const struct uv_instances *instances, const char *process,
                         struct stat *info)
{
    char path[PATH_SIZE], name[INSTANCE_MAX];
    int n;

    effect_base(process, name);
    n = snprintf(path, sizeof path, "%s/instances/%s", instances->config.state_dir, name);
    return n > 0 && (size_t)n < sizeof path && os_lstat(path, info) == 0;
}

int instance_enter(struct uv_instances *instances, const char *name, const char *const *command,
                   struct os_cgroup_place *place, struct os_enter *enter, struct err *err)
{
    const struct run *run = uv_instances_run(instances, name);
    struct stat info;

    if (run == NULL || run->pid == 0 || !instance_find_owner(instances, name, &info))
        return err_set(err, ERR_NOTFOUND, "the instance is gone");
    os_cgroup_places(instances->keeper.cgroup, run->name, place);
    if (id_block_has(info.st_uid))
        return os_enter_image(run->pid, instances->config.image_program, place->cgroups, command,
                              enter, err);
    return os_enter(run->pid, info.st_uid, info.st_gid, place->cgroups, command, enter, err);
}

/* An exec probe sees what its workload sees, and counts and ends with it. */
static int start_exec(struct uv_instances *instances, struct probe_ticket *ticket,
                      struct uv_probe_spec *spec)
{
    struct os_cgroup_place place;
    struct os_enter enter = {0};
    struct err err = {0};
    int rc = instance_enter(instances, ticket->name, spec->argv, &place, &enter, &err);

    if (rc == ERR_NONE) {
        spec->argv = enter.argv;
        spec->env = enter.env;
        rc = uv_probe_start(instances->loop, spec, &ticket->probe);
    } else {
        post_probe(ticket, false, err.text, (struct probe_details){0});
    }
    os_enter_free(&enter);
    return rc;
}

static uint16_t find_inside_port(const struct effect_probe *effect)
{
    const char *name = effect->port;
    const struct desired_port *port = effect->workload != NULL && name != NULL
                                          ? desired_port(effect->workload, name, false)
                                          : NULL;

    return port != NULL ? port->inside : 0;
}

void uv_instances_probe(struct uv_instances *instances, const struct effect_probe *effect)
{
    char path[PATH_SIZE];
    const char *env[] = {path, NULL};
    struct uv_probe_spec spec = {.probe = effect->probe,
                                 .target = effect->target,
                                 .inside = find_inside_port(effect),
                                 .timeout_ms = effect->timeout_ms,
                                 .only_connects = effect->only_connects,
                                 .follows_redirect = effect->is_on_trial,
                                 .explains = effect->which == HEALTH_WRITE,
                                 .env = env,
                                 .done = probe_done};
    struct probe_ticket *ticket = calloc(1, sizeof *ticket);
    const struct run *run = uv_instances_run(instances, effect->instance);
    struct placeholders placeholders = {0};
    int rc;

    if (ticket == NULL)
        return; /* counts as failed when its time is over (core/health.h) */
    snprintf(path, sizeof path, "PATH=%s" INSTANCE_PATH_END, instances->config.path);
    ticket->instances = instances;
    ticket->which = effect->which;
    ticket->ticket = effect->ticket;
    ticket->began_ms = uv_now(instances->loop);
    snprintf(ticket->name, sizeof ticket->name, "%s", effect->instance);
    spec.context = ticket;
    ticket->seeks_port = seeks_other_port(run, effect);
    if (ticket->seeks_port || (effect->is_on_trial && effect->which <= HEALTH_READINESS))
        spec.done = examining_probe_done;
    if (run != NULL && effect->probe->kind == DESIRED_PROBE_EXEC) {
        uv_instances_placeholders(run, effect->workload, &placeholders);
        spec.argv = placeholders_fill_words(&placeholders, effect->probe->command);
    }
    if (effect->probe->kind == DESIRED_PROBE_EXEC && instances->keeper.root)
        rc = start_exec(instances, ticket, &spec);
    else
        rc = uv_probe_start(instances->loop, &spec, &ticket->probe);
    placeholders_free(&placeholders);
    if (rc != ERR_NONE) {
        free(ticket);
        return;
    }
    ticket->next = instances->probes;
    instances->probes = ticket;
}
