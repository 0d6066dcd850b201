#include "tools/agentctl/generate/image_config.h"

#include <stdlib.h>
#include <string.h>

#include "agent/desired/desired.h"
#include "agent/desired/image/fields.h"
#include "agent/desired/yaml/tree.h"

#define NANOSECONDS 1000000000
#define STARTUP_TRIES 100

/* ---- ports ---- */

int image_rank_web_port(uint16_t number)
{
    static const uint16_t usual[] = {5000, 8000, 3000, 8080, 80}; /* the most usual one last */

    if (image_port_guess(number, false) < IMAGE_PORT_UNKNOWN)
        return 0;
    for (size_t i = 0; i < sizeof usual / sizeof usual[0]; i++)
        if (number == usual[i])
            return UINT16_MAX + 1 + (int)i;
    return UINT16_MAX + 1 - number;
}

uint16_t image_choose_web_port(const json_t *config)
{
    json_t *exposed = json_object_get(config, "ExposedPorts"), *unused;
    struct image_port port;
    const char *text;
    uint16_t best = 0;
    int best_rank = 0;

    /* Its port 9000 is for FastCGI, while others have a web page there. */
    if (text_equals(json_string_value(json_array_get(json_object_get(config, "Cmd"), 0)),
                    "php-fpm"))
        return 0;
    json_object_foreach(exposed, text, unused)
    {
        if (image_port_parse(text, &port) && !port.udp &&
            image_rank_web_port(port.number) > best_rank) {
            best = port.number;
            best_rank = image_rank_web_port(best);
        }
    }
    return best;
}

bool image_exposes(const json_t *config, uint16_t tcp_port)
{
    json_t *exposed = json_object_get(config, "ExposedPorts"), *unused;
    struct image_port port;
    const char *text;

    json_object_foreach(exposed, text, unused)
    {
        if (image_port_parse(text, &port) && !port.udp && port.number == tcp_port)
            return true;
    }
    return false;
}

/* ---- the health check ---- */

static long long clamp(long long value, long long normal, long long high)
{
    if (value <= 0)
        return normal;
    return value < high ? value : high;
}

static long long read_seconds(const json_t *check, const char *name)
{
    long long nanoseconds = json_integer_value(json_object_get(check, name));

    return nanoseconds / NANOSECONDS + (nanoseconds % NANOSECONDS > 0);
}

/* The image's author must not be able to name a secret or a service of the cluster. */
static bool has_reference(const char *word)
{
    for (const char *at = strstr(word, "${"); at != NULL; at = strstr(at + 2, "${")) {
        const char *after = at + 2 + strspn(at + 2, "abcdefghijklmnopqrstuvwxyz");

        if (after > at + 2 && after[0] == ':' && after[1] != '-')
            return true;
    }
    return false;
}

/* Docker's defaults are 30 s, 30 s and three tries. */
json_t *image_make_probe(const json_t *check)
{
    const json_t *test = json_object_get(check, "Test");
    const char *form = json_string_value(json_array_get(test, 0));
    bool is_script = text_equals(form, "CMD-SHELL");
    json_t *command;

    if ((!is_script && !text_equals(form, "CMD")) || json_array_size(test) < 2 ||
        json_array_size(test) > DESIRED_ARGS_MAX - 2)
        return NULL;
    command = is_script ? json_pack("[s, s]", "/bin/sh", "-c") : json_array();
    for (size_t i = 1; i < json_array_size(test); i++) {
        json_t *word = json_array_get(test, i);

        if (!json_is_string(word) || has_reference(json_string_value(word))) {
            json_decref(command);
            return NULL;
        }
        (void)json_array_append(command, word);
    }
    return json_pack("{s:{s:o}, s:I, s:I, s:I}", "exec", "command", command, "periodSeconds",
                     clamp(read_seconds(check, "Interval"), 30, 3600), "timeoutSeconds",
                     clamp(read_seconds(check, "Timeout"), 30, 600), "failureThreshold",
                     clamp(json_integer_value(json_object_get(check, "Retries")), 3, 100));
}

void image_add_probes(json_t *spec, json_t *probe, const char *web, const char *other)
{
    json_t *readiness = json_incref(probe);

    if (probe == NULL && web != NULL)
        readiness = json_pack("{s:{s:s, s:s, s:b}, s:i}", "httpGet", "path", "/", "port", web,
                              "acceptClientErrors", true, "timeoutSeconds", 10);
    else if (probe == NULL && other != NULL)
        readiness = json_pack("{s:{s:s}}", "tcpSocket", "port", other);
    if (readiness != NULL)
        (void)json_object_set_new(spec, "readinessProbe", readiness);
    /* The image's check would pass with a wrong web port too. */
    if (probe != NULL && web != NULL)
        (void)json_object_set_new(spec, "startupProbe",
                                  json_pack("{s:{s:s}, s:i}", "tcpSocket", "port", web,
                                            "failureThreshold", STARTUP_TRIES));
}

/* ---- the manifest ---- */

bool image_read_word_size(const char *manifest, unsigned *bits)
{
    const struct tree_document *documents = NULL;
    struct arena arena = {0};
    bool has_image = false;

    *bits = 0;
    if (tree_parse(&arena, "", manifest, strlen(manifest), &documents, NULL) != ERR_NONE)
        documents = NULL;
    for (const struct tree_document *d = documents; d != NULL && *bits == 0; d = d->next) {
        const struct tree_node *spec = tree_get(d->root, "spec");

        has_image = has_image || tree_get(spec, "image") != NULL ||
                    tree_get(tree_get(spec, "build"), "dockerfile") != NULL;
        *bits = (unsigned)strtoul(tree_text(spec, "imageBits"), NULL, 10);
    }
    arena_free(&arena);
    return has_image;
}

void image_put_word_size(struct text *out, unsigned bits)
{
    if (bits != 0)
        text_put(out, "  imageBits: %u # on every Pi, because a database's files depend on it\n",
                 bits);
}

void image_put_data_fields(struct text *out, bool has_0_7)
{
    text_put(out,
             "  data: onceWritten # what it writes is kept\n"
             "  backup: {beforeUpdate: true%s} # and copied to another Pi\n"
             "  updateStrategy: {order: Recreate} # two versions never share their files\n",
             has_0_7 ? ", currentCopy: auto" : "");
}

void image_put_route(struct text *out, const char *name, const char *workload, const char *port)
{
    text_put(out,
             "---\napiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: %s}\nspec:\n"
             "  hosts: [%s.local]\n  service: {name: %s, port: %s}\n"
             "  tls: {issuer: cluster}\n",
             name, name, workload, port);
}
