/* What agentctl image generates an app's manifest from. All else is in the app's settings. Pure. */
#ifndef COVEY_AGENTCTL_IMAGE_IMAGE_RELEASE_H
#define COVEY_AGENTCTL_IMAGE_IMAGE_RELEASE_H

#include <jansson.h>

#include "agent/desired/desired.h"
#include "agent/desired/image/fields.h"
#include "agent/desired/image/name.h"
#include "proto/base/text.h"

struct image_release { /* starts as {0} */
    struct image_name name;
    char login_secret[NODE_NAME_MAX + 1]; /* "": the registry needs none */
    struct image_port ports[DESIRED_PORTS_MAX];
    size_t port_count;
    uint16_t web_port;        /* the TCP port behind the app's Route; 0: it has no Route */
    struct text health_check; /* the image's HEALTHCHECK as a probe, in YAML; empty: none */
};

/* Reads the @manifest of @app. False: agentctl image has not generated it. */
bool image_release_read(const char *manifest, const char *app, struct image_release *release);

/* Declares @port, unless the release has it. Errors: ERR_LIMIT. */
int image_release_add_port(struct image_release *release, struct image_port port, struct err *err);
bool image_release_has_port(const struct image_release *release, struct image_port port);

/* The port that @config exposes and that most likely serves HTTP; 0: it has none. @config, here and
 * below, is the member "config" of an image's configuration. */
uint16_t image_choose_web_port(const json_t *config);

bool image_exposes(const json_t *config, uint16_t tcp_port);

/* Takes the health check of @config, and as many of its exposed ports as fit. */
void image_release_take_config(struct image_release *release, const json_t *config);

/* Appends the generated manifest of @app to @out. */
void image_release_write(const struct image_release *release, const char *app, struct text *out);

void image_release_free(struct image_release *release);

#endif
