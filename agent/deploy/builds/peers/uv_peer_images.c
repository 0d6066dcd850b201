/* The request is "image ID KEY CACHE HAS-STEPS IS-PATIENT". KEY is for this connection alone, and
 * CACHE is "-" for an image that is pulled. */
#include "agent/deploy/builds/peers/uv_peer_images.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/core/node.h"
#include "agent/deploy/builds/helper/os_results.h"
#include "agent/deploy/builds/peers/maker.h"
#include "agent/sys/os_clock.h"
#include "proto/base/list.h"

#define KEY_BYTES 32
#define KEY_TEXT (2 * KEY_BYTES + 1)
#define PAUSE_MIN_MS 100
#define PAUSE_MAX_MS 3000
#define PAUSE_PART 20 /* of the time that it has waited */

struct image_process {
    struct peer_images *images;
    struct image_process *next;
    struct uv_job *job;
    node_id peer;
    bool is_sender;
};

struct image_search {
    struct peer_images *images; /* NULL: it has ended */
    struct image_search *next;
    uv_timer_t timer;
    char id[RESULT_ID_MAX], cache[PLAN_CACHE_MAX], key[KEY_TEXT];
    int local;      /* the socket to agent-build */
    int connection; /* to the Pi that sends the image, or -1 */
    mono_t began;
    node_id *round; /* the Pis to ask */
    size_t count, asked;
    bool is_connecting;
    bool needs_another_round;
};

/* ---- processes ---- */

static void ignore_line(void *context, const char *line)
{
    (void)context;
    (void)line; /* the receiver's log says what has gone wrong */
}

static void on_exit_of_process(void *context, const struct uv_job_result *result)
{
    struct image_process *process = context;

    (void)result;
    list_unlink((void *)&process->images->processes, process, offsetof(struct image_process, next));
    free(process);
}

/* NULL: it has not started. Its partners then find their sockets closed. */
static struct image_process *start_process(struct peer_images *images, node_id peer,
                                           struct uv_job_spec spec)
{
    struct image_process *process = malloc(sizeof *process);
    struct err err;

    if (process == NULL)
        return NULL;
    *process = (struct image_process){images, images->processes, .peer = peer};
    spec.line = ignore_line;
    spec.done = on_exit_of_process;
    spec.context = process;
    if (uv_job_start(images->builder->self->loop, &spec, &process->job, &err) != ERR_NONE) {
        free(process);
        return NULL;
    }
    images->processes = process;
    return process;
}

/* @sockets are the connection and the local one. */
static void start_carrier(struct peer_images *images, node_id peer, const char *verb,
                          const char *key, const int sockets[2])
{
    const struct config *config = images->builder->self->config;
    const char *const args[] = {images->carrier, verb, config->state_dir, config->run_dir, NULL};
    const struct image_process *process = start_process(
        images, peer, (struct uv_job_spec){.args = args, .files = sockets, .file_count = 2});

    if (process != NULL && (uv_job_write(process->job, key, strlen(key)) != ERR_NONE ||
                            uv_job_write(process->job, "\n", 1) != ERR_NONE))
        uv_job_kill(process->job, SIGKILL);
}

static bool has_steps(const struct peer_images *images, const char *cache)
{
    char path[PATH_MAX];

    return results_id_is_valid(cache) &&
           results_path(images->builder->self->config->state_dir, RESULTS_LAYERS, cache, path) &&
           access(path, F_OK) == 0;
}

/* ---- asking ---- */

static void free_search(uv_handle_t *timer)
{
    struct image_search *search = timer->data;

    if (search->connection >= 0)
        close(search->connection);
    keys_wipe(search->key, sizeof search->key);
    free(search->round);
    free(search);
}

/* Unless a carrier has its socket by now, agent-build then makes the image itself. */
static void end_search(struct image_search *search)
{
    list_unlink((void *)&search->images->searches, search, offsetof(struct image_search, next));
    close(search->local);
    search->images = NULL;
    if (!search->is_connecting)
        uv_close((uv_handle_t *)&search->timer, free_search);
}

static void begin_round(struct image_search *search)
{
    struct status *status = self_status(search->images->builder->self);

    free(search->round);
    search->round = status != NULL ? calloc(status->node_count + 1, sizeof *search->round) : NULL;
    search->count = search->asked = 0;
    search->needs_another_round = false;
    for (size_t i = 0; search->round != NULL && i < status->node_count; i++)
        if (!status->nodes[i].self && status_is_present(&status->nodes[i]))
            search->round[search->count++] = status->nodes[i].id;
    status_free(status);
}

static void ask_next(uv_timer_t *timer);

static void continue_search(struct image_search *search, bool pauses)
{
    int64_t pause = mono_diff(os_clock_now(), search->began) / PAUSE_PART;

    pause = pause < PAUSE_MIN_MS ? PAUSE_MIN_MS : pause > PAUSE_MAX_MS ? PAUSE_MAX_MS : pause;
    uv_timer_start(&search->timer, ask_next, pauses ? (uint64_t)pause : 0, 0);
}

/* ERR_BUSY: that Pi is to have the image. ERR_LIMIT: it has it, and is sending to others. Any other
 * error, such as that of Covey 0.7, means that nothing comes from there. */
static void on_answer(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    struct image_search *search = context;

    (void)size;
    (void)reason;
    free(data);
    search->is_connecting = false;
    if (search->images == NULL) {
        uv_close((uv_handle_t *)&search->timer, free_search);
    } else if (code == ERR_NONE && search->connection >= 0) {
        start_carrier(search->images, search->round[search->asked], "carry-connect", search->key,
                      (int[]){search->connection, search->local});
        end_search(search);
    } else {
        search->needs_another_round |= code == ERR_BUSY || code == ERR_LIMIT;
        search->asked += code != ERR_BUSY;
        continue_search(search, code == ERR_BUSY);
    }
}

static bool is_wanted(const struct image_search *search)
{
    struct pollfd job = {.fd = search->local, .events = POLLIN};

    return !search->images->builder->self->stopping && search->images->wire->link != NULL &&
           poll(&job, 1, 0) == 0;
}

static void ask_next(uv_timer_t *timer)
{
    struct image_search *search = timer->data;
    char request[sizeof "image" + RESULT_ID_MAX + KEY_TEXT + PLAN_CACHE_MAX + sizeof "0 0"];
    bool is_round_over = search->asked == search->count;
    uint8_t key[KEY_BYTES];

    if (!is_wanted(search) || (is_round_over && !search->needs_another_round)) {
        end_search(search);
        return;
    }
    if (is_round_over) {
        begin_round(search);
        continue_search(search, true);
        return;
    }
    keys_random(key, sizeof key);
    for (size_t i = 0; i < sizeof key; i++)
        snprintf(search->key + 2 * i, sizeof "ff", "%02x", key[i]);
    snprintf(request, sizeof request, "image %s %s %s %d %d", search->id, search->key,
             search->cache[0] != '\0' ? search->cache : "-",
             has_steps(search->images, search->cache),
             mono_diff(os_clock_now(), search->began) < MAKER_PATIENCE_MS);
    search->is_connecting = true;
    wire_connect(search->images->wire, search->round[search->asked], request, &search->connection,
                 on_answer, search);
}

int peer_images_ask(void *context, const struct plan_item *item)
{
    struct peer_images *images = context;
    struct image_search *search = malloc(sizeof *search);
    int sockets[2];

    if (search == NULL || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, sockets) != 0) {
        free(search);
        return -1;
    }
    *search = (struct image_search){images, images->searches, .local = sockets[0], .connection = -1,
                                    .began = os_clock_now()};
    memcpy(search->id, item->id, sizeof search->id);
    memcpy(search->cache, item->cache, sizeof search->cache);
    images->searches = search;
    uv_timer_init(images->builder->self->loop, &search->timer);
    search->timer.data = search;
    begin_round(search);
    continue_search(search, false);
    return sockets[1];
}

/* ---- answering ---- */

static struct image_search *find_search(const struct peer_images *images, const char *id)
{
    struct image_search *search = images->searches;

    while (search != NULL && strcmp(search->id, id) != 0)
        search = search->next;
    return search;
}

static enum maker_state find_state(const struct peer_images *images, const char *id)
{
    const struct plan *plan = &images->builder->plan;

    if (results_read(images->builder->self->config->state_dir, id, NULL))
        return MAKER_HAS_IMAGE;
    if (find_search(images, id) != NULL)
        return MAKER_ASKING;
    return plan_is_running(plan, id) ? MAKER_WORKING : MAKER_IDLE;
}

static size_t count_senders(const struct peer_images *images)
{
    size_t count = 0;

    for (const struct image_process *p = images->processes; p != NULL; p = p->next)
        count += p->is_sender;
    return count;
}

static void send_image(struct peer_images *images, node_id peer, const char *id, const char *key,
                       struct link_request *ticket)
{
    const struct builder *builder = images->builder;
    const char *const args[] = {builder->program,        "send", builder->self->config->state_dir,
                                builder->layers_program, id,     NULL};
    struct image_process *sender;
    int sockets[2], connection;

    if (count_senders(images) == PEER_IMAGES_SENDS_MAX ||
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, sockets) != 0) {
        uv_link_answer(ticket, ERR_LIMIT, NULL, 0, "it is sending other images");
        return;
    }
    connection = uv_link_detach(ticket);
    if (connection >= 0) {
        sender = start_process(
            images, peer, (struct uv_job_spec){.args = args, .files = sockets, .file_count = 1});
        if (sender != NULL)
            sender->is_sender = true;
        start_carrier(images, peer, "carry-accept", key, (int[]){connection, sockets[1]});
        close(connection);
    }
    close(sockets[0]);
    close(sockets[1]);
}

void peer_images_serve(void *context, node_id peer, const char *request,
                       struct link_request *ticket)
{
    struct peer_images *images = context;
    const struct self *self = images->builder->self;
    char id[128], key[KEY_TEXT], cache[128], steps, patient;
    struct image_search *own;
    enum maker_answer answer;

    if (self->stopping ||
        sscanf(request, "image %127s %64s %127s %c %c", id, key, cache, &steps, &patient) != 5 ||
        !results_id_is_valid(id)) {
        uv_link_answer(ticket, ERR_INVALID, NULL, 0, "the request cannot be served");
        return;
    }
    answer = maker_answer(&(struct maker_question){find_state(images, id), has_steps(images, cache),
                                                   self->identity.id.v < peer.v, steps == '1',
                                                   patient == '1'});
    own = find_search(images, id);
    if (answer == MAKER_LACKS && own != NULL)
        own->needs_another_round = true;
    if (answer == MAKER_SENDS)
        send_image(images, peer, id, key, ticket);
    else if (answer == MAKER_WAIT)
        uv_link_answer(ticket, ERR_BUSY, NULL, 0, "it is to have that image");
    else
        uv_link_answer(ticket, ERR_NOTFOUND, NULL, 0, "it lacks that image");
}

/* ---- the daemon ---- */

static bool is_present(const struct status *status, node_id peer)
{
    for (size_t i = 0; i < status->node_count; i++)
        if (node_id_equal(status->nodes[i].id, peer))
            return status_is_present(&status->nodes[i]);
    return false;
}

void peer_images_check(struct peer_images *images)
{
    struct status *status = images->processes != NULL ? self_status(images->builder->self) : NULL;

    for (struct image_process *p = images->processes; status != NULL && p != NULL; p = p->next)
        if (!is_present(status, p->peer))
            uv_job_kill(p->job, SIGKILL);
    status_free(status);
}

void peer_images_close(struct peer_images *images)
{
    for (struct image_search *search = images->searches, *next; search != NULL; search = next) {
        next = search->next;
        end_search(search);
    }
    while (images->processes != NULL) {
        struct image_process *process = images->processes;

        images->processes = process->next;
        uv_job_close(process->job, SIGKILL);
        free(process);
    }
}
