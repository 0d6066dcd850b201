/* What a generated manifest takes from an image's configuration, whether agentctl image or a push
 * writes it. @config is the member "config" of that configuration. Pure. */
#ifndef COVEY_AGENTCTL_MANIFEST_IMAGE_CONFIG_H
#define COVEY_AGENTCTL_MANIFEST_IMAGE_CONFIG_H

#include <jansson.h>
#include <stdint.h>

#include "proto/base/text.h"

#define IMAGE_WEB_PORT "http" /* its name */
#define IMAGE_RANK_LIMIT 100000

/* How likely the TCP port serves HTTP, below IMAGE_RANK_LIMIT. 0: it is another protocol's. */
int image_rank_web_port(uint16_t number);

/* The port that @config exposes and that most likely serves HTTP; 0: it has none. */
uint16_t image_choose_web_port(const json_t *config);

bool image_exposes(const json_t *config, uint16_t tcp_port);

/* A new probe for the Healthcheck @check; NULL: it has no command that Covey can run. */
json_t *image_make_probe(const json_t *check);

/* Adds the probes to @spec. @probe, the name of the @web port and that of the only @other one may
 * each be NULL. */
void image_add_probes(json_t *spec, json_t *probe, const char *web, const char *other);

/* Each appends lines of the manifest of @app. */
/* Sets *@bits to the imageBits of the generated @manifest, or to 0. False: it runs no image. */
bool image_read_word_size(const char *manifest, unsigned *bits);
void image_put_word_size(struct text *out, unsigned bits); /* nothing for 0 */

void image_put_data_fields(struct text *out, bool has_0_7); /* as in struct recipe_platform */
void image_put_route(struct text *out, const char *name, const char *workload, const char *port);

#endif
