/* Reports a tag that has moved to another image. Only the node with a workload's first replica
 * asks, once a day, so a cluster of any size makes one request for each image. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/node.h"
#include "agent/deploy/builds/uv_registry.h"
#include "agent/desired/image/name.h"
#include "agent/desired/kinds.h"
#include "agent/sys/os_clock.h"
#include "proto/base/trouble_subjects.h"

#define TICK_MS 15000
#define SOON_MS 1000
#define CHECK_MS (INT64_C(24) * 3600 * 1000)
#define RETRY_MS (INT64_C(3600) * 1000)

struct tag_watch {
    struct registry_client *client;
    struct tag_watch *next;
    char workload[NODE_NAME_MAX + 1];
    uint64_t image; /* a hash of its name, with the digest */
    mono_t due;     /* MONO_NEVER: the registry is being asked */
    bool is_wanted;
};

/* The workload of @watch, if it still has the same image. */
static const struct desired_workload *find_workload(const struct tag_watch *watch)
{
    const struct desired_workload *w =
        desired_workload(node_desired(watch->client->self->node), watch->workload);

    if (w == NULL || w->spec->image == NULL)
        return NULL;
    return hash64_string(w->spec->image) == watch->image ? w : NULL;
}

static void report(const struct tag_watch *watch, const struct problem *problem)
{
    char subject[sizeof TROUBLE_NEWER_IMAGE + NODE_NAME_MAX];

    snprintf(subject, sizeof subject, TROUBLE_NEWER_IMAGE "%s", watch->workload);
    queue_problem(watch->client->queue, subject, problem);
}

/* A registry that does not answer is no news, and the app runs without it. */
static void on_answer(void *context, const char *digest, const struct err *err)
{
    struct tag_watch *watch = context;
    const struct desired_workload *w = digest != NULL ? find_workload(watch) : NULL;
    struct problem problem = {0};
    struct image_name name;

    (void)err;
    watch->due = mono_add(os_clock_now(), digest != NULL ? CHECK_MS : RETRY_MS);
    if (w == NULL || image_name_parse(w->spec->image, &name, NULL) != ERR_NONE)
        return;
    if (strcmp(digest, name.digest) != 0) {
        problem_describe(&problem, "%s has a newer image under its tag %s", w->name, name.tag);
        advice_set(&problem.next, "To take it, run {}.");
        advice_add_command(&problem.next, "agentctl image update %s", w->name);
    }
    report(watch, &problem);
}

static void want(struct registry_client *client, const struct desired_workload *w)
{
    uint64_t image = hash64_string(w->spec->image);
    struct tag_watch *watch = client->tags;
    struct image_name name;

    while (watch != NULL && (watch->image != image || strcmp(watch->workload, w->name) != 0))
        watch = watch->next;
    if (watch != NULL) {
        watch->is_wanted = true;
        return;
    }
    if (image_name_parse(w->spec->image, &name, NULL) != ERR_NONE || name.tag[0] == '\0')
        return;
    watch = malloc(sizeof *watch);
    if (watch == NULL)
        return;
    *watch = (struct tag_watch){client, client->tags, .image = image, .is_wanted = true};
    snprintf(watch->workload, sizeof watch->workload, "%s", w->name);
    client->tags = watch;
}

static void follow_replicas(struct registry_client *client)
{
    struct replica *replicas;
    size_t count;

    if (node_replicas(client->self->node, &replicas, &count) != ERR_NONE)
        return;
    for (struct tag_watch *watch = client->tags; watch != NULL; watch = watch->next)
        watch->is_wanted = false;
    for (const struct replica *r = replicas; r < replicas + count; r++)
        if (r->here && r->number == 0 && r->workload != NULL && r->workload->spec->image != NULL &&
            !r->workload->cron && r->workload->data_from == NULL)
            want(client, r->workload);
    free(replicas);
    for (struct tag_watch **at = &client->tags, *watch; (watch = *at) != NULL;) {
        if (watch->is_wanted || mono_is_never(watch->due)) {
            at = &watch->next;
            continue;
        }
        report(watch, &(struct problem){0});
        *at = watch->next;
        free(watch);
    }
}

static void ask_next(struct registry_client *client)
{
    mono_t now = os_clock_now();

    for (struct tag_watch *watch = client->tags; watch != NULL && client->questions == NULL;
         watch = watch->next) {
        const struct desired_workload *w = find_workload(watch);
        struct registry_order order = {"check", .done = on_answer, .context = watch};
        struct err err;

        if (w == NULL || !mono_reached(now, watch->due))
            continue;
        order.image = w->spec->image;
        order.workload = w->name;
        watch->due = registry_client_ask(client, &order, &err) == ERR_NONE
                         ? MONO_NEVER
                         : mono_add(now, RETRY_MS);
    }
}

static bool has_images(const struct desired *desired)
{
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++)
        if (desired->workloads[i].image != NULL)
            return true;
    return false;
}

static void on_tick(uv_timer_t *timer)
{
    struct registry_client *client = timer->data;

    if (client->self->stopping || client->self->node == NULL)
        return;
    follow_replicas(client);
    ask_next(client);
    if (client->tags == NULL && !has_images(node_desired(client->self->node)))
        uv_timer_stop(timer);
}

void registry_client_watch_tags(struct registry_client *client)
{
    if (client->self->stopping ||
        (!client->has_timer && !has_images(node_desired(client->self->node))))
        return;
    if (!client->has_timer) {
        uv_timer_init(client->self->loop, &client->timer);
        client->timer.data = client;
        client->has_timer = true;
    }
    uv_timer_start(&client->timer, on_tick, SOON_MS, TICK_MS);
}

void registry_client_end_watch(struct registry_client *client)
{
    if (client->has_timer)
        uv_close((uv_handle_t *)&client->timer, NULL);
    client->has_timer = false;
    while (client->tags != NULL) {
        struct tag_watch *watch = client->tags;

        client->tags = watch->next;
        free(watch);
    }
}
