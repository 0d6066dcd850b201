/* Has agent-layers ask registries for agentctl. Loop thread only. */
#ifndef COVEY_BUILDS_UV_REGISTRY_H
#define COVEY_BUILDS_UV_REGISTRY_H

#include <uv.h>

#include "agent/runtime/self.h"

#define REGISTRY_ARCHITECTURES_MAX 4
#define REGISTRY_QUESTIONS_MAX 8 /* at a time */

struct registry_client { /* starts as {0}, but for the first three members */
    struct self *self;
    const char *helper;  /* agent-build */
    const char *program; /* agent-layers */

    struct registry_question *questions;
};

/* Gets the output of agent-layers, or NULL and @err. */
typedef void registry_answered(void *context, const char *output, const struct err *err);

struct registry_order {
    const char *verb; /* "describe", "check" or "newer-tag" */
    const char *image;
    const char *login; /* USER:PASSWORD, or NULL */
    /* Without a .login, it has this workload's if that is for the same registry, or else the
     * cluster's. May be NULL. */
    const char *workload;
    const char *architectures[REGISTRY_ARCHITECTURES_MAX + 1];
    registry_answered *done; /* it is called once, unless the start fails */
    void *context;
};

/* Errors: ERR_INVALID, ERR_BUSY, ERR_IO, ERR_NOMEM, and those of instance_secret_text. */
int registry_client_ask(struct registry_client *client, const struct registry_order *order,
                        struct err *err);

/* Answers the open questions with an error. */
void registry_client_close(struct registry_client *client);

#endif
