/* Services: which endpoints are ready, and the environment that refers to them. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/work/pairs.h"
#include "agent/desired/reference.h"
#include "proto/base/text.h"

#define ENDPOINTS_MAX 64 /* ready endpoints of one workload that are considered */
#define CHOICES_MAX 64   /* ways to render an environment that recall tries */

static uint16_t port_named(const struct value_port *ports, uint8_t count, const char *name)
{
    for (uint8_t i = 0; i < count; i++)
        if (strcmp(ports[i].name, name) == 0)
            return ports[i].port;
    return 0;
}

struct ready {
    struct addr list[ENDPOINTS_MAX];
    unsigned count;
};

/* Adds the ready replicas on @peer; @port NULL: whatever their ports. */
static void add_ready(const struct work *work, const struct peer *peer,
                      const struct desired_workload *workload, const char *port,
                      struct ready *found)
{
    for (uint32_t r = 0; r < workload->replicas && found->count < ENDPOINTS_MAX; r++) {
        struct value_instance value;
        uint16_t number = 0;
        struct addr *endpoint = &found->list[found->count];
        if (!instance_read_replica(work, peer->id, workload, r, &value) ||
            value.state != VALUE_READY)
            continue;
        if (port != NULL && (number = port_named(value.ports, value.port_count, port)) == 0)
            continue;
        *endpoint = peer->head.addr;
        if (workload->listen == DESIRED_LISTEN_LOCAL)
            *endpoint = (struct addr){.family = 4, .ip = {127, 0, 0, 1}};
        endpoint->port = number;
        if (workload->pair != NULL && port != NULL &&
            !pairs_endpoint(work, workload, port, endpoint))
            continue;
        found->count++;
    }
}

/* Lists the ready endpoints in order of preference: those of this node, then by node id. */
static void find_ready(const struct work *work, const char *name, const char *port,
                       struct ready *found)
{
    const struct desired_workload *w = desired_workload(work->core->desired, name);
    bool local_only = w != NULL && w->listen == DESIRED_LISTEN_LOCAL && port != NULL;

    found->count = 0;
    for (int others = 0; w != NULL && others <= 1; others++)
        for (size_t i = 0; i < work->flock->peer_count; i++) {
            const struct peer *peer = &work->flock->peers[i];
            if (peer->self == (others == 0) && flock_present(peer) && !(local_only && others) &&
                (w->pair == NULL || pairs_serves(work, peer, w)))
                add_ready(work, peer, w, port, found);
        }
}

bool work_ready(const struct work *work, const char *workload)
{
    struct ready found;

    find_ready(work, workload, NULL, &found);
    return found.count > 0;
}

/* Which of several endpoints a reference leads to. */
struct choice {
    const struct endpoints *kept; /* one of these, else the preferred one; NULL: left decides */
    unsigned left; /* one digit for each reference, in the order in which they are rendered, to the
                    * base of how many endpoints it has; not 0 after the last: no such choice */
};

/* The rendered texts, and what they refer to. */
struct buffer {
    struct text text;
    uint64_t sealed; /* of the sealed values that its texts name */
    struct endpoints endpoints;
};

static bool is_kept(const struct choice *choice, const struct reference *r,
                    const struct addr *endpoint)
{
    return endpoints_has(choice->kept, endpoints_tag(r->name, r->key, endpoint));
}

/* NULL: the port has none. @r must have a ready endpoint. */
static const struct addr *find_stable_address(const struct work *work, const struct reference *r)
{
    const struct desired_port *port =
        desired_port(desired_workload(work->core->desired, r->name), r->key, false);

    if (!work->core->config.has_proxy || port == NULL || port->stable.family == 0)
        return NULL;
    return &port->stable;
}

static bool has_proxy_failed(const struct work *work)
{
    bool open;

    return proxy_state(work->flock, flock_self(work->flock), &open) && !open;
}

/* A cron run would be missed. A release step runs before the proxy knows its commit. A one-off
 * command, which has no process either, is not queued. */
static bool can_await_proxy(const struct process *process)
{
    bool is_release_step = process->instance->process == NULL;

    return !process->instance->workload->cron && !is_release_step;
}

/* A process keeps the address that it has. A new one gets the stable address, and waits (NULL)
 * until that works. It gets a replica's own if the proxy has failed, or if it cannot wait. */
static const struct addr *choose_endpoint(const struct work *work, const struct process *process,
                                          struct choice *choice, const struct reference *r,
                                          const struct ready *found)
{
    const struct addr *stable = find_stable_address(work, r);

    if (choice->kept == NULL) {
        unsigned at = choice->left % found->count;

        choice->left /= found->count;
        return &found->list[at];
    }
    if (stable != NULL && is_kept(choice, r, stable))
        return stable;
    for (unsigned i = 0; i < found->count; i++)
        if (is_kept(choice, r, &found->list[i]))
            return &found->list[i];
    if (stable == NULL || has_proxy_failed(work))
        return &found->list[0];
    if (draining_proxy_serves(work, stable))
        return stable;
    return can_await_proxy(process) ? NULL : &found->list[0];
}

static int put_service(struct work *work, struct process *process, struct choice *choice,
                       const struct reference *r, struct buffer *out)
{
    struct ready found;
    char text[ADDR_TEXT];
    const struct addr *endpoint = NULL;

    process->instance->services |= revisions_workload_bit(r->name);
    find_ready(work, r->name, r->key, &found);
    if (found.count > 0)
        endpoint = choose_endpoint(work, process, choice, r, &found);
    if (endpoint == NULL) {
        if (!supervise_alive(&process->machine)) /* one that runs waits for nothing */
            process_set_reason(process, REASON_WAITS, "waits for a ready endpoint of %.64s/%.60s",
                               r->name, r->key);
        return ERR_NOTFOUND;
    }
    endpoints_add(&out->endpoints, endpoints_tag(r->name, r->key, endpoint));
    addr_format(endpoint, text);
    text_append(&out->text, text, strlen(text));
    return ERR_NONE;
}

/* A secret stays a reference; the code that starts the process decrypts it. */
static void put_secret(const struct work *work, const struct reference *r, struct buffer *out)
{
    const struct desired_secret *secret = desired_secret(work->core->desired, r->name);
    const char *value = secret != NULL ? desired_map_get(&secret->data, r->key) : NULL;

    text_put(&out->text, "${secret:%s/%s}", r->name, r->key);
    out->sealed = hash64_mix(out->sealed, value != NULL ? hash64_string(value) : 1);
}

/* ERR_NOTFOUND: no ready endpoint. */
static int put_reference(struct work *work, struct process *process, struct choice *choice,
                         const struct reference *r, struct buffer *out)
{
    char address[ADDR_TEXT];
    const char *folder =
        work->core->config.files_dir != NULL ? work->core->config.files_dir : "files";

    switch (r->kind) {
    case REFERENCE_SERVICE:
        return put_service(work, process, choice, r, out);
    case REFERENCE_NODE_NAME:
        text_append(&out->text, work->core->config.head.name, strlen(work->core->config.head.name));
        break;
    case REFERENCE_NODE_ADDRESS:
        addr_format_ip(&flock_self(work->flock)->head.addr, address);
        text_append(&out->text, address, strlen(address));
        break;
    case REFERENCE_FILE:
        text_put(&out->text, "%s/%s/%s", folder, process->name, r->key);
        break;
    default:
        put_secret(work, r, out);
        break;
    }
    return ERR_NONE;
}

/* Appends @text with its references filled in, and a zero; *at is where it begins. */
static int put_text(struct work *work, struct process *process, struct choice *choice,
                    const char *text, size_t max, struct buffer *out, size_t *at)
{
    struct reference r;
    size_t from = 0;
    int rc = ERR_NONE;

    *at = out->text.size;
    while (rc == ERR_NONE && reference_next(text, from, &r, NULL) == 1) {
        text_append(&out->text, text + from, r.begin - from);
        rc = put_reference(work, process, choice, &r, out);
        from = r.end;
    }
    if (rc == ERR_NONE)
        text_append(&out->text, text + from, strlen(text + from) + 1);
    if (rc == ERR_NONE && out->text.size - *at > max)
        rc = ERR_LIMIT;
    return out->text.failed ? ERR_NOMEM : rc;
}

/* ---- a rendering ---- */

void rendering_free(struct rendering *r)
{
    free(r->text);
    free(r->offsets);
    free(r->env);
    free(r->args);
    free(r->files);
    *r = (struct rendering){.text = NULL};
}

/* Effects of this step may still point to its memory. */
void rendering_free_later(struct work *work, struct rendering *r)
{
    outbox_defer_free(work->outbox, r->text);
    outbox_defer_free(work->outbox, r->env);
    outbox_defer_free(work->outbox, r->args);
    outbox_defer_free(work->outbox, r->files);
    free(r->offsets);
}

static int too_long(struct process *process, const char *what)
{
    process_set_reason(process, REASON_OTHER, "%.64s is too long when it is rendered", what);
    return ERR_LIMIT;
}

/* What differs from the document is part of the generation. */
static void mix_rendered(struct rendering *r, const char *written, const char *rendered)
{
    if (strcmp(written, rendered) != 0)
        r->generation = hash64_mix(r->generation, hash64_string(rendered));
}

static int put_env(struct work *work, struct process *process, struct choice *choice,
                   struct buffer *out, struct rendering *r, size_t *n)
{
    const struct desired_map *env = &process->instance->workload->env;
    int rc = ERR_NONE;

    for (size_t i = 0; i < env->count && rc == ERR_NONE; i++) {
        r->offsets[*n] = out->text.size;
        text_append(&out->text, env->pairs[i].name, strlen(env->pairs[i].name) + 1);
        rc = put_text(work, process, choice, env->pairs[i].value, DESIRED_ENV_VALUE_MAX, out,
                      &r->offsets[*n + 1]);
        if (rc == ERR_NONE)
            mix_rendered(r, env->pairs[i].value, out->text.data + r->offsets[*n + 1]);
        *n += 2;
    }
    return rc == ERR_LIMIT ? too_long(process, "the environment") : rc;
}

static int put_args(struct work *work, struct process *process, struct choice *choice,
                    struct buffer *out, struct rendering *r, size_t *n)
{
    const char *const *command = process->instance->workload->command;
    int rc = ERR_NONE;

    for (size_t i = 0; command[i] != NULL && rc == ERR_NONE; i++, (*n)++) {
        rc = put_text(work, process, choice, command[i], DESIRED_CONTENT_MAX, out, &r->offsets[*n]);
        if (rc == ERR_NONE)
            mix_rendered(r, command[i], out->text.data + r->offsets[*n]);
    }
    return rc == ERR_LIMIT ? too_long(process, "an argument") : rc;
}

/* Files whose change needs a restart belong to the generation; the others to r->contents. */
static int put_files(struct work *work, struct process *process, struct choice *choice,
                     bool restart, struct buffer *out, struct rendering *r)
{
    const struct desired_workload *w = process->instance->workload;
    size_t base = 2 * w->env.count + text_list_count(w->command);
    int rc = ERR_NONE;

    for (size_t i = 0; i < w->file_count && rc == ERR_NONE; i++) {
        const struct desired_content *file = &w->files[i];
        const char *text = file->text;
        if ((file->change == DESIRED_CHANGE_RESTART) != restart)
            continue;
        if (file->references) {
            rc = put_text(work, process, choice, text, DESIRED_CONTENT_MAX, out,
                          &r->offsets[base + i]);
            if (rc != ERR_NONE)
                break;
            text = out->text.data + r->offsets[base + i];
            if (restart)
                mix_rendered(r, file->text, text);
        }
        if (!restart)
            r->contents = hash64_mix(
                hash64_mix(hash64_mix(r->contents, hash64_string(file->path)), out->sealed),
                hash64_mix(hash64_string(text), file->mode));
    }
    return rc == ERR_LIMIT ? too_long(process, "a file") : rc;
}

/* Turns offsets into pointers, once the text is complete. */
static int point(const struct desired_workload *w, struct rendering *r)
{
    size_t args = text_list_count(w->command), n = 0;

    r->env = calloc(w->env.count + 1, sizeof *r->env);
    r->args = calloc(args + 1, sizeof *r->args);
    r->files = calloc(w->file_count + 1, sizeof *r->files);
    if (r->env == NULL || r->args == NULL || r->files == NULL)
        return ERR_NOMEM;
    for (size_t i = 0; i < w->env.count; i++, n += 2)
        r->env[i] = (struct desired_pair){r->text + r->offsets[n], r->text + r->offsets[n + 1]};
    for (size_t i = 0; i < args; i++)
        r->args[i] = r->text + r->offsets[n++];
    for (size_t i = 0; i < w->file_count; i++, n++) {
        r->files[i] = w->files[i];
        if (w->files[i].references)
            r->files[i].text = r->text + r->offsets[n];
    }
    assert(n == 2 * w->env.count + args + w->file_count);
    r->env_count = w->env.count;
    r->file_count = w->file_count;
    return ERR_NONE;
}

/* ERR_NOTFOUND too where there is no such @choice. */
static int render(struct work *work, struct process *process, struct choice choice,
                  struct rendering *r)
{
    const struct desired_workload *w = process->instance->workload;
    static const struct endpoints none;
    struct choice welcome = {.kept = &none};
    struct buffer out = {0};
    size_t n = 0;
    int rc;

    *r = (struct rendering){.generation = w->generation, .contents = 1};
    r->offsets = calloc(2 * w->env.count + text_list_count(w->command) + w->file_count + 1,
                        sizeof *r->offsets);
    rc = r->offsets != NULL ? ERR_NONE : ERR_NOMEM;
    if (rc == ERR_NONE)
        rc = put_env(work, process, &choice, &out, r, &n);
    if (rc == ERR_NONE)
        rc = put_args(work, process, &choice, &out, r, &n);
    if (rc == ERR_NONE)
        rc = put_files(work, process, &choice, true, &out, r);
    if (rc == ERR_NONE && choice.left != 0)
        rc = ERR_NOTFOUND;
    r->endpoints = out.endpoints;
    r->endpoints.known = true;
    if (rc == ERR_NONE)
        rc = put_files(work, process, &welcome, false, &out, r);
    r->text = out.text.data;
    if (rc == ERR_NONE)
        rc = point(w, r);
    if (rc != ERR_NONE)
        rendering_free(r);
    return rc;
}

/* A process that an agent of release b555b41 has started, which kept no endpoints: looks for a way
 * to render that leads to what it was started with. */
static int recall(struct work *work, struct process *process, struct rendering *best)
{
    uint64_t running = process->machine.run_generation;

    for (unsigned number = 0; number < CHOICES_MAX && best->generation != running; number++) {
        struct rendering other;
        int rc = render(work, process, (struct choice){.left = number}, &other);
        if (rc == ERR_NOMEM)
            return rc;
        if (rc != ERR_NONE)
            break;
        if (other.generation != running) {
            rendering_free(&other);
            continue;
        }
        rendering_free(best);
        *best = other;
        break;
    }
    best->endpoints.host = process->endpoints.host;
    best->endpoints.primary = process->endpoints.primary;
    if (best->generation == running)
        process->endpoints = best->endpoints;
    return ERR_NONE;
}

int environment_render(struct work *work, struct process *process, uint64_t *generation)
{
    static const struct endpoints none;
    bool alive = supervise_alive(&process->machine);
    struct rendering *now = &process->rendering;
    struct rendering best;
    int rc;

    if (!process->instance->workload->references && process->rendered == work->core->desired) {
        now->generation = pair_tag_generation(work, process->instance->workload, now->generation);
        *generation = now->generation;
        return ERR_NONE;
    }
    rc = render(work, process, (struct choice){.kept = alive ? &process->endpoints : &none}, &best);
    if (rc == ERR_NONE && alive && !process->endpoints.known)
        rc = recall(work, process, &best);
    if (rc != ERR_NONE)
        return rc;
    rendering_free_later(work, now);
    best.generation = pair_tag_generation(work, process->instance->workload, best.generation);
    *now = best;
    process->rendered = work->core->desired;
    *generation = best.generation;
    return ERR_NONE;
}

struct effect_start environment_describe_start(const struct work *work,
                                               const struct process *process)
{
    const struct rendering *r = &process->rendering;

    return (struct effect_start){.instance = process->name,
                                 .desired = work->core->desired,
                                 .workload = process->instance->workload,
                                 .generation = r->generation,
                                 .env = {r->env, r->env_count},
                                 .args = r->args,
                                 .files = r->files,
                                 .file_count = r->file_count,
                                 .lease_until = MONO_NEVER};
}

int environment_render_once(struct work *work, const struct desired_workload *workload,
                            const char *name,
                            void (*start)(void *context, const struct effect_start *effect),
                            void *context, struct err *err)
{
    static const struct endpoints none;
    struct instance instance = {.workload = workload};
    struct process process = {.instance = &instance};
    struct effect_start effect;
    int rc;

    snprintf(process.name, sizeof process.name, "%s", name);
    rc = render(work, &process, (struct choice){.kept = &none}, &process.rendering);
    if (rc != ERR_NONE)
        return err_set(err, rc, "%s: %s", name, rc == ERR_NOMEM ? err_text(rc) : process.reason);
    effect = environment_describe_start(work, &process);
    effect.instance = name;
    start(context, &effect);
    rendering_free(&process.rendering);
    return ERR_NONE;
}

/* The files of a large folder are checked less often, so that the cost stays the same. */
static mono_t next_check(const struct work *work, const struct process *process)
{
    int64_t rounds = 1 + (int64_t)(process->rendering.file_count / (DESIRED_FILES_OF_MAX + 1));

    return mono_add(work->core->now, rounds * WORK_DRIFT_MS);
}

static struct effect_files *files_effect(struct work *work, struct process *process)
{
    const struct rendering *r = &process->rendering;
    struct effect *effect = outbox_add(work->outbox, EFFECT_FILES);

    assert(process->rendered != NULL);
    effect->files = (struct effect_files){.instance = process->name,
                                          .desired = work->core->desired,
                                          .workload = process->instance->workload,
                                          .files = r->files,
                                          .count = r->file_count,
                                          .all = r->generation == process->machine.run_generation};
    process->check_at = next_check(work, process);
    return &effect->files;
}

void environment_deliver(struct work *work, struct process *process)
{
    const struct rendering *r = &process->rendering;

    if (!supervise_alive(&process->machine) || r->file_count == 0) {
        process->delivered = r->contents;
        process->check_at = MONO_NEVER;
        return;
    }
    if (mono_is_never(process->check_at))
        process->check_at = next_check(work, process);
    if (r->contents == process->delivered)
        return;
    process->delivered = r->contents;
    files_effect(work, process);
}

void environment_try(struct work *work, struct process *process, uint32_t ticket)
{
    files_effect(work, process)->ticket = ticket;
}

void environment_check(struct work *work, struct process *process)
{
    enum desired_drift drift;
    struct effect_files *files;

    process->check_at = MONO_NEVER;
    if (process->instance->workload == NULL || !placement_is_here(process->instance->placement) ||
        process->rendering.file_count == 0 || !supervise_alive(&process->machine))
        return;
    drift = commits_suspended(work->commits, process->instance->workload->app) != NULL
                ? DESIRED_DRIFT_OFF
                : commits_drift(work->commits, process->instance->workload->app);
    process->check_at = next_check(work, process);
    /* The rendered files of a spare, or of a process that waits for them, are not its own. */
    if (drift == DESIRED_DRIFT_OFF || process->spare || process->dismissed ||
        process->delivered != process->rendering.contents)
        return;
    files = files_effect(work, process);
    files->check = true;
    files->leave = drift == DESIRED_DRIFT_WARN;
    files->differ = process->differ;
}
