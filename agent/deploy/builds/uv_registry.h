/* Has agent-image ask registries: for agentctl, and daily for the tags of the images that run.
 * Loop thread only. */
#ifndef COVEY_BUILDS_UV_REGISTRY_H
#define COVEY_BUILDS_UV_REGISTRY_H

#include <uv.h>

#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"

#define REGISTRY_ARCHITECTURES_MAX 4
#define REGISTRY_QUESTIONS_MAX 8 /* at a time */

struct registry_client { /* starts as {0}, but for the first four members */
    struct self *self;
    struct queue *queue;
    const char *helper;  /* agent-build */
    const char *program; /* agent-image */

    struct registry_question *questions;
    struct tag_watch *tags;
    uv_timer_t timer;
    bool has_timer;
};

/* Gets the output of agent-image, or NULL and @err. */
typedef void registry_answered(void *context, const char *output, const struct err *err);

struct registry_order {
    const char *verb; /* "describe" or "check" */
    const char *image;
    const char *login; /* USER:PASSWORD, or NULL */
    /* Without a .login, it has this workload's if that is for the same registry. May be NULL. */
    const char *workload;
    const char *architectures[REGISTRY_ARCHITECTURES_MAX + 1];
    registry_answered *done; /* it is called once, unless the start fails */
    void *context;
};

/* Errors: ERR_INVALID, ERR_BUSY, ERR_IO, ERR_NOMEM, and those of instance_secret_text. */
int registry_client_ask(struct registry_client *client, const struct registry_order *order,
                        struct err *err);

/* uv_builder_tags.c: call it when the applied state may have changed. */
void registry_client_watch_tags(struct registry_client *client);
void registry_client_end_watch(struct registry_client *client);

/* Ends the watch, and answers the open questions with an error. */
void registry_client_close(struct registry_client *client);

#endif
