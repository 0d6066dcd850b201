/* Workload and CronWorkload: from what is written to desired_workload. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/earlier_steps.h"
#include "agent/desired/image/fields.h"
#include "agent/desired/parse/files.h"
#include "agent/desired/yaml/formats.h"
#include "proto/base/array.h"
#include "proto/base/id.h"
#include "proto/base/text.h"
#include "proto/record/value.h"

static_assert(DESIRED_PORTS_MAX == VALUE_PORTS_MAX, "all ports of a workload fit its record");

static int no_memory(const struct object *object)
{
    return report_no_memory(&object->build->report);
}

static int read_command(const struct object *object, const struct kind_workload *spec,
                        struct workload_item *item)
{
    static const char *const entrypoint[] = {IMAGE_ENTRYPOINT, NULL};
    const char *const *command = spec->command != NULL ? spec->command : entrypoint;
    size_t commands = text_list_count(command), args = text_list_count(spec->args);
    const char **all = arena_array(object->build->arena, commands + args + 1, sizeof *all);
    char path[SCHEMA_PATH_MAX];
    int rc = 0;

    if (all == NULL)
        return no_memory(object);
    if (spec->command == NULL && !workload_has_image(spec))
        return object_error(object, "spec.command",
                            "is missing: the program, looked up in PATH, and its first arguments");
    if (command[0][0] == '\0')
        return object_error(object, "spec.command[0]", "the program's name is empty");
    for (size_t i = 0; i < commands + args && rc == 0; i++) {
        bool first = i < commands;
        all[i] = first ? command[i] : spec->args[i - commands];
        snprintf(path, sizeof path, "spec.%s[%zu]", first ? "command" : "args",
                 first ? i : i - commands);
        rc = workload_text(object, spec, item, path, PLACE_ARGS, all[i], &all[i]);
        if (rc == 0)
            rc = workload_check_variables(object, spec, path, all[i], workload_is_script(all, i));
    }
    item->workload.command = all;
    return rc;
}

bool workload_env_reserved(const char *name, bool has_ports, bool has_files)
{
    if (strcmp(name, "HOST") == 0 || (has_files && strcmp(name, "CONFIG_DIR") == 0))
        return true;
    return has_ports && (strcmp(name, "PORT") == 0 || strcmp(name, "METRICS_PORT") == 0 ||
                         strncmp(name, "PORT_", 5) == 0);
}

static int read_env(const struct object *object, const struct kind_workload *spec,
                    struct workload_item *item)
{
    const struct kind_env *env = spec->env.items;
    struct desired_pair *pairs = arena_array(object->build->arena, spec->env.count, sizeof *pairs);
    char path[SCHEMA_PATH_MAX];
    int first_rc = 0;

    if (pairs == NULL)
        return no_memory(object);
    for (size_t i = 0; i < spec->env.count; i++) {
        int rc;
        pairs[i].name = env[i].name;
        pairs[i].value = env[i].value != NULL ? env[i].value : "";
        snprintf(path, sizeof path, "spec.env[%zu].value", i);
        rc = workload_text(object, spec, item, path, PLACE_ENV, pairs[i].value, &pairs[i].value);
        if (rc == 0)
            rc = workload_check_variables(object, spec, path, pairs[i].value, false);
        snprintf(path, sizeof path, "spec.env[%zu].name", i);
        if (rc == 0 && !workload_has_image(spec) && !format_env_name.check(env[i].name))
            rc = object_error(object, path,
                              "only an image can have a variable with . or - in its "
                              "name; expected %s",
                              format_env_name.expected);
        if (rc == 0 && !workload_has_image(spec) && /* images have their own uses for these names */
            workload_env_reserved(env[i].name, spec->ports.count > 0, spec->files.count > 0))
            rc = object_error(object, path, "%s is set by agentd: remove it", env[i].name);
        for (size_t j = 0; rc == 0 && j < i; j++)
            if (strcmp(env[j].name, env[i].name) == 0)
                rc = object_error(object, path, "%s is listed twice", env[i].name);
        first_rc = first_rc != 0 ? first_rc : rc;
    }
    array_sort(pairs, spec->env.count, sizeof *pairs, offsetof(struct desired_pair, name));
    item->workload.env = (struct desired_map){.pairs = pairs, .count = spec->env.count};
    return first_rc;
}

static int read_ports(const struct object *object, const struct kind_workload *spec,
                      struct workload_item *item)
{
    const struct kind_port *written = spec->ports.items;
    size_t count = spec->ports.count;
    struct desired_port *ports = arena_array(object->build->arena, count, sizeof *ports);
    char path[SCHEMA_PATH_MAX];

    if (ports == NULL)
        return no_memory(object);
    for (size_t i = 0; i < count; i++) {
        ports[i].name = written[i].name != NULL ? written[i].name : "http";
        ports[i].port = (uint16_t)written[i].port;
        ports[i].proxy = written[i].proxy;
        ports[i].udp = written[i].protocol == DESIRED_UDP;
        ports[i].app_protocol = (enum desired_app_protocol)written[i].app_protocol;
        snprintf(path, sizeof path, "spec.ports[%zu]", i);
        if (ports[i].udp && (ports[i].proxy || ports[i].app_protocol != DESIRED_APP_AUTO))
            return object_error(object, path, "proxyProtocol and appProtocol need a TCP port");
        if (written[i].name == NULL && count > 1)
            return object_error(object, path,
                                "a name is missing: with several ports each needs "
                                "one");
        for (size_t j = 0; j < i; j++) {
            if (strcmp(ports[j].name, ports[i].name) == 0)
                return object_error(object, path, "the name \"%s\" is used by two ports",
                                    ports[i].name);
            if (ports[j].port == ports[i].port && ports[j].udp == ports[i].udp &&
                ports[i].port != 0)
                return object_error(object, path, "the number %u is used by two ports",
                                    (unsigned)ports[i].port);
        }
    }
    item->workload.ports = item->ports = ports;
    item->workload.port_count = count;
    return 0;
}

void workload_port_names(const struct desired_workload *workload, const char *none, char *text,
                         size_t size)
{
    size_t used = 0;

    snprintf(text, size, "%s", none);
    for (size_t i = 0; i < workload->port_count; i++) {
        snprintf(text + used, size - used, i > 0 ? ", %s" : "%s", workload->ports[i].name);
        used = strlen(text);
    }
}

/* The name of the port that a probe asks: by name, by number, or the only one. */
static int read_probe_port(const struct object *object, const char *path, const char *wanted,
                           const struct desired_workload *workload, const char **name)
{
    const struct desired_port *port = desired_port(workload, wanted != NULL ? wanted : "", false);
    char names[160];

    workload_port_names(workload, "none", names, sizeof names);
    if (wanted == NULL && workload->port_count != 1)
        return object_error(object, path, "specify a port of the workload (it has %s)", names);
    if (port == NULL)
        return object_error(object, path, "the workload has no port \"%s\"; it has %s", wanted,
                            names);
    if (port->udp)
        return object_error(object, path, "%s is a UDP port: probe a TCP port, or use exec",
                            port->name);
    *name = port->name;
    return 0;
}

static int read_probe(const struct object *object, const char *field,
                      const struct kind_probe *written, const struct desired_workload *workload,
                      struct desired_probe *probe)
{
    char path[SCHEMA_PATH_MAX];

    if (written == NULL)
        return 0;
    snprintf(path, sizeof path, "spec.%s", field);
    if ((written->http != NULL) + (written->tcp != NULL) + (written->exec != NULL) != 1)
        return object_error(object, path, "expected exactly one of httpGet, tcpSocket and exec");
    if (written->probe.success_threshold != 1 && probe != &workload->readiness) {
        snprintf(path, sizeof path, "spec.%s.successThreshold", field);
        return object_error(object, path, "must be 1, except in a readinessProbe");
    }
    *probe = written->probe;
    if (written->exec != NULL) {
        probe->kind = DESIRED_PROBE_EXEC;
        probe->command = written->exec->command;
        return 0;
    }
    if (written->http != NULL) {
        probe->kind = DESIRED_PROBE_HTTP;
        probe->client_errors = written->http->client_errors;
        probe->path = written->http->path != NULL ? written->http->path : "/";
        snprintf(path, sizeof path, "spec.%s.httpGet.port", field);
        return read_probe_port(object, path, written->http->port, workload, &probe->port);
    }
    probe->kind = DESIRED_PROBE_TCP;
    snprintf(path, sizeof path, "spec.%s.tcpSocket.port", field);
    return read_probe_port(object, path, written->tcp->port, workload, &probe->port);
}

/* Names of workloads and "Kind/name" of others, each in a list of its own. */
static int read_depends(const struct object *object, const struct kind_workload *spec,
                        struct workload_item *item)
{
    const char *const *written = spec->depends_on;
    size_t count = text_list_count(written), names = 0, others = 0;
    const char **workloads = arena_array(object->build->arena, count + 1, sizeof *workloads);
    const char **objects = arena_array(object->build->arena, count + 1, sizeof *objects);
    char path[SCHEMA_PATH_MAX];

    if (workloads == NULL || objects == NULL)
        return no_memory(object);
    for (size_t i = 0; i < count; i++) {
        char kind[64];
        const char *name = needs_split(written[i], kind, sizeof kind);
        int rc;
        snprintf(path, sizeof path, "spec.dependsOn[%zu]", i);
        for (size_t j = 0; j < i; j++)
            if (strcmp(written[j], written[i]) == 0)
                return object_error(object, path, "%s is listed twice", written[i]);
        if (strcmp(kind, "Workload") == 0)
            workloads[names++] = name;
        else
            objects[others++] = written[i];
        rc = needs_add(object, &item->needs, path, kind, name, NULL, true);
        if (rc != 0)
            return rc;
    }
    item->workload.depends_on = workloads;
    item->workload.depends_objects = objects;
    return 0;
}

static int check_identity(const struct object *object, const struct desired_workload *workload)
{
    if (strlen(workload->app) + strlen(workload->name) + sizeof "/.255" > INSTANCE_MAX)
        return object_error(object, "metadata.name",
                            "\"%s/%s\" is too long; expected at most %zu "
                            "bytes",
                            workload->app, workload->name, (size_t)INSTANCE_MAX - sizeof ".255");
    if (workload->singleton && workload->replicas > 1)
        return object_error(object, "spec.replicas", "a singleton has at most one instance");
    return 0;
}

/* After its ports are read. */
static int check_hand_over(const struct object *object, const struct desired_workload *w)
{
    if (!w->hand_over)
        return 0;
    if (w->singleton)
        return object_error(
            object, "spec.updateStrategy.handOver",
            "a handover briefly runs two processes, which a singleton does not allow");
    for (size_t i = 0; i < w->port_count; i++)
        if (w->ports[i].udp)
            return object_error(object, "spec.updateStrategy.handOver",
                                "only TCP sockets are handed over, and %s is a UDP port",
                                w->ports[i].name);
    if (w->port_count == 0 || w->port_count >= DESIRED_PORTS_MAX)
        return object_error(object, "spec.updateStrategy.handOver",
                            "expected 1 to %d ports, whose sockets are handed over",
                            DESIRED_PORTS_MAX - 1);
    return 0;
}

/* A pushed app has this value without its owner's choice, so more replicas must not follow it. */
static int check_replicas(const struct object *object, const struct kind_workload *spec)
{
    if (spec->data != DESIRED_DATA_ONCE_WRITTEN || spec->replicas <= 1)
        return 0;
    return object_error(
        object, "spec.replicas",
        "each replica would have its own $HOME, with different data. Set "
        "\"data: scratch\" if it keeps nothing there, or \"data: keep\" for separate folders");
}

/* After its ports and its pair are read. */
static int check_order(const struct object *object, const struct desired_workload *w)
{
    const char *path = "spec.updateStrategy.order";

    if (w->order == DESIRED_ORDER_RECREATE && w->pair != NULL)
        return object_error(object, path, "a pair has its own order of updates: remove this line");
    if ((w->order == DESIRED_ORDER_STOP_FIRST || w->order == DESIRED_ORDER_RECREATE) &&
        w->hand_over)
        return object_error(object, path, "handOver starts the new version first: remove one");
    if (w->order == DESIRED_ORDER_START_FIRST && (w->singleton || w->pair != NULL))
        return object_error(object, path,
                            "StartFirst briefly runs two processes, which a %s does not allow",
                            w->singleton ? "singleton" : "pair");
    return 0;
}

static int read_probes(const struct object *object, const struct kind_workload *spec,
                       struct desired_workload *w)
{
    int startup = read_probe(object, "startupProbe", spec->startup, w, &w->startup);
    int readiness = read_probe(object, "readinessProbe", spec->readiness, w, &w->readiness);
    int liveness = read_probe(object, "livenessProbe", spec->liveness, w, &w->liveness);
    int write = read_probe(object, "writeProbe", spec->write, w, &w->write);
    const char *name;

    if (spec->page != NULL) /* pages_finish reads the rest, once the Routes are known */
        (void)read_probe_port(object, "spec.page.port", spec->page->port, w, &name);
    return startup != 0 ? startup : readiness != 0 ? readiness : liveness != 0 ? liveness : write;
}

/* Every part is read, so that every error is reported. */
static void read_parts(const struct object *object, const struct kind_workload *spec,
                       struct workload_item *item)
{
    struct desired_workload *w = &item->workload;

    check_identity(object, w);
    if (w->cron)
        object_check_schedule(object, "spec.schedule", w->schedule.expression);
    read_command(object, spec, item);
    if (read_env(object, spec, item) == 0)
        workload_read_env_from(object, spec, item);
    workload_files(object, spec, item);
    check_replicas(object, spec);
    workload_read_backup(object, spec, item);
    workload_read_data_format(object, spec, item);
    if (read_ports(object, spec, item) == 0 && check_hand_over(object, w) == 0 &&
        workload_read_pair(object, spec, w) == 0 && check_order(object, w) == 0 &&
        read_probes(object, spec, w) == 0) /* probes name ports */
        workload_read_commands(object, spec, w);
    workload_read_sharing(object, spec, item);
    if (workload_read_image(object, spec, item) == 0)
        workload_read_results(object, spec, item);
    read_depends(object, spec, item);
}

static enum desired_data read_data(const struct kind_workload *spec)
{
    return spec->data == KIND_DATA_AUTO ? DESIRED_DATA_ONCE_WRITTEN : spec->data;
}

int workload_read(const struct object *object, bool cron)
{
    const struct kind_workload *spec = object->document->spec;
    struct workload_item *item = arena_alloc(&object->build->scratch, sizeof *item);
    unsigned errors = object->build->report.count;

    if (item == NULL)
        return no_memory(object);
    item->workload = (struct desired_workload){
        .app = object->app,
        .name = object->document->metadata->name,
        .file = object->file,
        .line = object_line(object),
        .spec = spec,
        .labels = object->document->metadata->labels,
        .replicas = cron ? 1 : spec->replicas,
        .singleton = spec->singleton,
        .cron = cron,
        .data = cron ? DESIRED_DATA_SCRATCH : read_data(spec),
        .schedule = spec->schedule,
        .working_dir = spec->working_dir,
        .user = spec->user,
        .listen = spec->listen,
        .restart = spec->restart,
        .stop_grace_s = spec->stop_grace_s,
        .node_selector = spec->node_selector,
        .spread = spec->spread.items,
        .spread_count = spec->spread.count,
        .apart_from = spec->apart_from,
        .packages = text_list_count(spec->packages) > 0 ? spec->packages : NULL,
        .mounts = spec->mounts,
        .devices = spec->devices,
    };
    workload_read_process(spec, &item->workload);
    workload_check_process(object, &item->workload);
    read_parts(object, spec, item);
    if (report_failed(&object->build->report, errors))
        return ERR_INVALID;
    item->workload.generation = workload_generation(&item->workload);
    item->next = object->build->workload_items;
    object->build->workload_items = item;
    if (spec->backup == NULL || spec->backup->exec == NULL || item->workload.backup.suspend)
        return 0;
    return workload_backup(object, &item->workload.backup);
}

static void apply_default_data(const struct desired *desired, struct desired_workload *w)
{
    if (w->data != DESIRED_DATA_UNSET)
        return;
    if (desired->default_data == DESIRED_DATA_SCRATCH)
        w->data = DESIRED_DATA_SCRATCH;
    else if ((desired->default_data == DESIRED_DATA_KEEP || w->image != NULL) && w->replicas <= 1)
        w->data = DESIRED_DATA_ONCE_WRITTEN;
}

static int read_earlier_steps(struct build *build, struct desired_workload *w)
{
    const struct desired_file *file;
    struct earlier_steps *steps;
    char path[DESIRED_PATH_MAX];

    earlier_steps_path(w->app, path);
    file = files_find(build, path);
    if (file == NULL)
        return 0;
    steps = arena_array(build->arena, 1, sizeof *steps);
    if (steps == NULL)
        return report_no_memory(&build->report);
    earlier_steps_read(file, build->desired, w, steps);
    w->release.earlier = steps;
    return 0;
}

int workloads_finish(struct build *build)
{
    struct desired_workload *workloads;
    size_t count = 0;

    if (images_finish(build) == 0 && sharing_finish(build) == 0 && containers_finish(build) == 0)
        results_finish(build);
    for (const struct workload_item *item = build->workload_items; item != NULL; item = item->next)
        count++;
    workloads = arena_array(build->arena, count, sizeof *workloads);
    if (workloads == NULL)
        return report_no_memory(&build->report);
    count = 0;
    for (struct workload_item *item = build->workload_items; item != NULL; item = item->next) {
        workload_read_storage(build, &item->workload);
        workload_read_grants(build, item);
        if (workload_secrets(build, item) == 0 && item->workload.release.hook.command != NULL)
            read_earlier_steps(build, &item->workload);
        apply_default_data(build->desired, &item->workload);
        workload_add_default_copies(&item->workload);
        workload_check_failover(build, &item->workload);
        workload_check_devices(build, &item->workload);
        workloads[count++] = item->workload;
    }
    array_sort(workloads, count, sizeof *workloads, offsetof(struct desired_workload, name));
    workloads_choose_order(build->desired->default_order, workloads, count);
    build->workloads = workloads;
    build->desired->workloads = workloads;
    build->desired->workload_count = count;
    return 0;
}
