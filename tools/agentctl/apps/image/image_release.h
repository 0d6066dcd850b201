/* What agentctl image generates an app's manifest from. All else is in the app's settings. Pure. */
#ifndef COVEY_AGENTCTL_IMAGE_IMAGE_RELEASE_H
#define COVEY_AGENTCTL_IMAGE_IMAGE_RELEASE_H

#include <jansson.h>

#include "agent/desired/desired.h"
#include "agent/desired/image/fields.h"
#include "agent/desired/image/name.h"
#include "tools/agentctl/generate/image_config.h"

struct image_release { /* starts as {0} */
    struct image_name name;
    char login_secret[NODE_NAME_MAX + 1]; /* "": the registry needs none */
    struct image_port ports[DESIRED_PORTS_MAX];
    size_t port_count;
    uint16_t web_port;    /* the TCP port behind the app's Route; 0: it has no Route */
    json_t *health_check; /* the image's HEALTHCHECK as a probe, or NULL */
    unsigned bits;        /* its imageBits */
    bool has_0_7;         /* as in struct recipe_platform */
};

/* Reads the @manifest of @app. False: agentctl image has not generated it. */
bool image_release_read(const char *manifest, const char *app, struct image_release *release);

/* Declares @port, unless the release has it. Errors: ERR_LIMIT. */
int image_release_add_port(struct image_release *release, struct image_port port, struct err *err);
bool image_release_has_port(const struct image_release *release, struct image_port port);

/* Takes the health check of @config, and as many of its exposed ports as fit. */
void image_release_take_config(struct image_release *release, const json_t *config);

/* Appends the generated manifest of @app to @out. */
void image_release_write(const struct image_release *release, const char *app, struct text *out);

void image_release_free(struct image_release *release);

#endif
