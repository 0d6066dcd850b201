/* The start of an instance, and its files. */
#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/instance/instance_env.h"
#include "agent/supervisor/instance/instance_secret.h"
#include "agent/supervisor/instance/uv_instances_inside.h"
#include "agent/supervisor/instance/uv_instances_quote.h"
#include "agent/supervisor/process/os_enter.h"
#include "agent/supervisor/process/os_files.h"
#include "proto/wire/one_off.h"

/* An image has its own files, and sees its ports under their own numbers. */
static void set_image_placeholders(const struct run *run, const struct desired_workload *workload,
                                   struct placeholders *p)
{
    snprintf(p->host, sizeof p->host, "0.0.0.0");
    p->home[0] = '\0'; /* all that it writes is kept, so ${self:home}/data is /data */
    snprintf(p->config_dir, sizeof p->config_dir, IMAGE_CONFIG_DIR);
    for (uint8_t i = 0; i < run->known.port_count; i++) {
        const struct desired_port *port = desired_port(workload, run->known.ports[i].name, false);

        p->image_ports[i] = run->known.ports[i];
        if (port != NULL && port->inside != 0)
            p->image_ports[i].port = port->inside;
    }
    p->values.ports = p->image_ports;
}

void uv_instances_placeholders(const struct run *run, const struct desired_workload *workload,
                               struct placeholders *p)
{
    const struct uv_instances_config *config = &run->owner->config;
    char folder[INSTANCE_MAX];

    memset(p, 0, sizeof *p);
    placeholders_format_host(workload, &config->address, p->host);
    effect_base(run->name, p->instance);
    effect_folder_name(workload, run->name, folder);
    snprintf(p->home, sizeof p->home, "%s/instances/%s", config->state_dir, folder);
    (void)os_files_dir(config->run_dir, run->name, p->config_dir, sizeof p->config_dir, NULL);
    placeholders_init(p, run->known.ports, run->known.port_count);
    snprintf(p->results, sizeof p->results, "%s/builds/results", config->state_dir);
    p->values.workload = workload;
    p->values.results = p->results;
    p->values.platform = config->platform;
    if (workload->image != NULL)
        set_image_placeholders(run, workload, p);
}

static void set_hook(struct placeholders *p, const struct desired_hook *from, struct shim_hook *to)
{
    const char *const *command = placeholders_fill_words(p, from->command);

    for (size_t i = 0; command != NULL && command[i] != NULL && i < SHIM_HOOK_ARGS_MAX; i++)
        to->argv[i] = command[i];
    to->timeout_ms = (int64_t)from->timeout_s * 1000;
}

/* Comes before the secrets, so that their values stay as they are. */
static int fill_placeholders(const struct run *run, struct effect_start *effect,
                             struct shim_spec *shim, struct placeholders *p, struct err *err)
{
    uv_instances_placeholders(run, effect->workload, p);
    if (effect->home != NULL)
        snprintf(p->home, sizeof p->home, "%s", effect->home);
    if (effect->workload->result_count > 0)
        shim->working_dir = placeholders_fill_text(p, shim->working_dir);
    if (!shim->is_attached)
        effect->args = placeholders_fill_words(p, effect->args);
    effect->env = placeholders_fill_env(p, effect->env);
    effect->files = placeholders_fill_files(p, effect->files, effect->file_count);
    set_hook(p,
             effect->pair.standby ? &effect->workload->pair->follow : &effect->workload->pre_start,
             &shim->pre_start);
    set_hook(p, &effect->workload->post_stop, &shim->post_stop);
    return p->failed ? err_set(err, ERR_NOMEM, "start %s: %s", run->name, err_text(ERR_NOMEM))
                     : ERR_NONE;
}

static int fill_files(struct run *run, const struct effect_start *effect,
                      const struct instance_spec *spec, struct err *err)
{
    struct uv_instances *instances = run->owner;
    const char *run_dir = instances->config.run_dir;
    struct instance_secret_files opened = {0};
    int rc = instance_secret_files(instances->config.identity, effect->desired, run_dir,
                                   effect->files, effect->file_count, &opened, err);

    run->user = (struct os_files_owner){spec->shim.switch_user, spec->shim.uid, spec->shim.gid};
    if (rc == ERR_NONE)
        rc = os_files_write(run_dir, run->name, opened.files, effect->file_count, true, false,
                            &run->user, NULL, err);
    instance_secret_files_free(&opened);
    return rc;
}

/* What is said to the program, once its ports are known. */
static int fill_words(const struct run *run, const struct effect_start *effect,
                      struct instance_spec *spec, struct instance_env **env, struct err *err)
{
    int rc =
        instance_env_build(&run->owner->config, effect, run->known.ports, run->known.port_count,
                           spec->shim.listen > 0, spec->folder, env, err);

    if (rc != ERR_NONE)
        return rc;
    instance_note_write(&run->known, spec->note, sizeof spec->note);
    spec->shim.note = spec->note;
    for (size_t n = 0; effect->args[n] != NULL && n < SHIM_ARGS_MAX; n++)
        spec->shim.argv[n] = effect->args[n];
    instance_env_copy(*env, spec->shim.env, SHIM_ENV_MAX);
    return ERR_NONE;
}

/* What the end is explained by. */
static void note_limits(struct run *run, const struct effect_start *effect)
{
    os_cgroup_refused(run->owner->keeper.cgroup, run->name, &run->before);
    run->memory_limit = instance_memory_limit(effect);
    run->open_files = effect->workload->open_files_limit;
}

static int watch_new_shim(struct run *run, struct err *err)
{
    int rc = uv_instances_watch(run, err);

    if (rc != ERR_NONE) /* nobody would hear how it ends */
        (void)os_shim_stop(run->shim, 0, 0, NULL);
    return rc;
}

static int start_shim(struct run *run, const struct effect_start *effect, const int *streams,
                      struct err *err)
{
    struct uv_instances *instances = run->owner;
    struct instance_spec *spec = calloc(1, sizeof *spec);
    struct effect_start filled = *effect;
    struct placeholders placeholders = {0};
    struct instance_env *env = NULL;
    int rc;

    if (spec == NULL)
        return err_set(err, ERR_NOMEM, "start %s: %s", run->name, err_text(ERR_NOMEM));
    rc = instance_spec_make(&instances->keeper, effect, spec, err);
    spec->shim.is_attached = streams != NULL;
    spec->shim.sandbox.overlay.is_job = effect->workload->cron || spec->shim.is_attached;
    if (streams != NULL)
        memcpy(spec->shim.streams, streams, sizeof spec->shim.streams);
    if (rc == ERR_NONE)
        rc = instance_limit(&instances->keeper, effect, run->name, err);
    if (rc == ERR_NONE)
        rc = uv_instances_ports(run, effect->workload, &spec->shim, err);
    if (rc == ERR_NONE && effect->workload->image != NULL)
        rc = uv_instances_connect_image(run, effect, spec, err);
    if (rc == ERR_NONE)
        rc = uv_instances_redirect_ports(run, effect->workload, err);
    if (rc == ERR_NONE)
        rc = uv_instances_admit(run, effect->desired, effect->workload, err);
    if (rc == ERR_NONE)
        rc = fill_placeholders(run, &filled, &spec->shim, &placeholders, err);
    if (rc == ERR_NONE)
        rc = fill_files(run, &filled, spec, err);
    if (rc == ERR_NONE)
        rc = fill_words(run, &filled, spec, &env, err);
    /* A damaged value that it does not use must not fail the start. */
    if (rc == ERR_NONE && effect->quotes_error)
        (void)instance_open_secrets(instances, effect->desired, effect->workload, &run->secrets,
                                    err);
    if (rc == ERR_NONE) {
        note_limits(run, effect);
        rc = os_shim_start(&instances->where, &spec->shim, &run->shim, err);
    }
    if (spec->shim.listen > 0) /* the one that it alone listens on; the others are kept */
        close(spec->shim.sockets[spec->shim.listen - 1]);
    if (rc == ERR_NONE)
        rc = watch_new_shim(run, err);
    instance_env_free(env);
    placeholders_free(&placeholders);
    instance_spec_free(spec);
    free(spec);
    return rc;
}

/* The shim has no sandbox and no control group of its own: agent-image takes the container's. */
static int start_visitor(struct run *run, const struct run *container,
                         const struct effect_start *effect, const int *streams, struct err *err)
{
    struct uv_instances *instances = run->owner;
    struct shim_spec spec = {.instance = run->name,
                             .generation = effect->generation,
                             .network_note = INSTANCE_NO_NETWORK,
                             .is_attached = true,
                             .streams = {streams[0], streams[1], streams[2]},
                             .stop_signal = SIGTERM};
    char terminal[sizeof "TERM=" + ONE_OFF_TERMINAL_MAX];
    struct os_cgroup_place place;
    struct os_enter enter;
    size_t count;
    int rc;

    os_cgroup_places(instances->keeper.cgroup, container->name, &place);
    count = os_enter_begin_image(container->pid, instances->config.image_program, place.cgroups,
                                 &enter);
    memcpy((void *)spec.runner, (const void *)enter.argv, count * sizeof enter.argv[0]);
    spec.runner[count++] = "--kind";
    spec.runner[count++] = "one-off";
    if (effect->image_user != NULL) {
        spec.runner[count++] = "--user";
        spec.runner[count++] = effect->image_user;
    }
    spec.runner[count] = "--";
    for (size_t i = 0; i < SHIM_ARGS_MAX && effect->args[i] != NULL; i++)
        spec.argv[i] = effect->args[i];
    if (effect->terminal != NULL) {
        snprintf(terminal, sizeof terminal, "TERM=%s", effect->terminal);
        spec.env[0] = terminal;
    }
    rc = os_shim_start(&instances->where, &spec, &run->shim, err);
    return rc == ERR_NONE ? watch_new_shim(run, err) : rc;
}

/* ---- effects ---- */

/* NULL: memory has run out, and the node knows that. */
static struct run *add_run(struct uv_instances *instances, const char *name)
{
    struct run *run = uv_instances_add(instances, name);
    struct node_event event = {.type = NODE_EXITED};

    if (run != NULL)
        return run;
    event.instance.instance = name;
    event.instance.exit = (struct supervise_exit){SUPERVISE_EXIT_FAILED, ENOMEM};
    event.instance.reason = err_text(ERR_NOMEM);
    instances->post.event(instances->post.context, &event);
    return NULL;
}

bool uv_instances_can_enter(struct uv_instances *instances, const char *name)
{
    const struct run *run = uv_instances_run(instances, name);

    return run != NULL && run->is_image && run->pid > 0 && mono_is_zero(run->stopped_at);
}

void uv_instances_enter(struct uv_instances *instances, const char *container,
                        const struct effect_start *effect, const int *streams)
{
    const struct run *entered = uv_instances_run(instances, container);
    struct run *run = add_run(instances, effect->instance);
    struct err err = {0};

    assert(entered != NULL);
    if (run != NULL && start_visitor(run, entered, effect, streams, &err) != ERR_NONE)
        uv_instances_failed(run, 0, err.text);
}

void uv_instances_start(struct uv_instances *instances, const struct effect_start *effect)
{
    uv_instances_start_attached(instances, effect, NULL);
}

void uv_instances_start_attached(struct uv_instances *instances, const struct effect_start *effect,
                                 const int *streams)
{
    struct run *run = uv_instances_run(instances, effect->instance);
    struct err err = {0};

    if (run != NULL && run->found && !run->started) { /* under way since an earlier life */
        run->wanted = true;
        return;
    }
    run = add_run(instances, effect->instance);
    if (run == NULL)
        return;
    effect_folder_name(effect->workload, effect->instance, run->folder);
    run->known.endpoints = effect->endpoints;
    run->is_image = effect->workload->image != NULL;
    run->is_pushed_image = run->is_image && (effect->workload->container != NULL ||
                                             effect->workload->image->dockerfile != NULL);
    run->follows = effect->pair.standby;
    run->shows_error = effect->quotes_error || effect->workload->apart_from != NULL ||
                       effect->home != NULL || effect->pair.copy != 0;
    if (start_shim(run, effect, streams, &err) != ERR_NONE)
        uv_instances_failed(run, 0, err.text);
}

void uv_instances_files(struct uv_instances *instances, const struct effect_files *effect)
{
    struct run *run = uv_instances_run(instances, effect->instance);
    const char *run_dir = instances->config.run_dir;
    struct instance_secret_files opened = {0};
    struct os_files_owner owner;
    const struct desired_content *files;
    struct placeholders placeholders;
    struct os_files_found found;
    struct err err;
    int rc;

    if (run == NULL || run->pid <= 0)
        return;
    owner = run->user; /* the document may already name the user of its next process */
    if (!owner.set && instance_user(&instances->keeper, effect->workload, &owner, &err) != ERR_NONE)
        return;
    if (effect->ticket != 0) {
        instance_check_files(run, effect, &owner);
        return;
    }
    uv_instances_placeholders(run, effect->workload, &placeholders);
    files = placeholders_fill_files(&placeholders, effect->files, effect->count);
    rc = placeholders.failed ? ERR_NOMEM
                             : instance_secret_files(instances->config.identity, effect->desired,
                                                     run_dir, files, effect->count, &opened, &err);
    if (rc == ERR_NONE)
        rc = os_files_write(run_dir, effect->instance, opened.files, effect->count, effect->all,
                            effect->leave, &owner, &found, &err);
    instance_secret_files_free(&opened);
    placeholders_free(&placeholders);
    if (rc != ERR_NONE)
        return;
    if (found.signal)
        os_child_signal(run->pid, run->shim_pid, effect->workload->reload_signal);
    if (effect->check && (effect->leave ? found.differs != effect->differ : found.differs)) {
        struct node_event event = {.type = NODE_DRIFT};
        event.drift = (struct node_event_drift){
            .instance = run->name, .differs = found.differs, .left = effect->leave};
        instances->post.event(instances->post.context, &event);
    }
}
