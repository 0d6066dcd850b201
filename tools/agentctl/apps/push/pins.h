/* What each image's name stood for when the app first had it. The file COMPOSE_PINS keeps that
 * among the app's files, so a push or a setting needs no registry, and a rollback takes the images
 * back. It is a stored format: a JSON object with {"image", "config"} for each name. */
#ifndef COVEY_AGENTCTL_APPS_CONTAINERS_PINS_H
#define COVEY_AGENTCTL_APPS_CONTAINERS_PINS_H

#include "agent/desired/image/name.h"
#include "tools/agentctl/apps/push/os_import.h"

struct pins { /* starts as {0} */
    const struct import *import;
    const char *node; /* the only Pi that runs the app, or NULL */
    json_t *before, *used, *answers;
    bool has_asked;      /* a registry about a name that was not pinned */
    unsigned word_sizes; /* that the app may have with the images so far; the caller sets it */
};

/* @node may be "". Errors: those of Git. */
int pins_open(struct pins *pins, const struct git_repo *repo, const char *head,
              const struct import *import, const char *node, struct err *err);

/* As compose_input.describe. Errors: those of image_describe. */
int pins_describe(struct pins *pins, const struct image_name *name, const json_t **description,
                  struct err *err);

/* The same as the registry has it now, which the file does not keep. */
int pins_ask(struct pins *pins, const struct image_name *name, const json_t **description,
             struct err *err);

/* Appends the file with the names that were described; nothing if there are none. */
void pins_write(const struct pins *pins, struct text *file);

void pins_close(struct pins *pins);

#endif
