#include "tools/agentctl/image/image_release.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/settings/settings.h"
#include "tools/agentctl/manifest/manifest.h"
#include "tools/agentctl/manifest/yaml_text.h"

#define HEAD "apiVersion: covey.dev/v1\nkind: "
#define WEB_PORT_NAME "http"
#define EXPOSED_MAX 4 /* the rest of DESIRED_PORTS_MAX is left for published ports */
#define NANOSECONDS 1000000000

/* ---- ports ---- */

static bool is_web_port(const struct image_release *release, struct image_port port)
{
    return !port.udp && port.number == release->web_port;
}

bool image_release_has_port(const struct image_release *release, struct image_port port)
{
    for (size_t i = 0; i < release->port_count; i++)
        if (release->ports[i].number == port.number && release->ports[i].udp == port.udp)
            return true;
    return false;
}

int image_release_add_port(struct image_release *release, struct image_port port, struct err *err)
{
    if (image_release_has_port(release, port))
        return ERR_NONE;
    if (release->port_count == DESIRED_PORTS_MAX)
        return err_set(err, ERR_LIMIT, "an app has at most %d ports", DESIRED_PORTS_MAX);
    release->ports[release->port_count++] = port;
    return ERR_NONE;
}

/* Higher is more likely, and 0 is a port of another protocol. */
static int rank_web_port(uint16_t number)
{
    static const uint16_t usual[] = {5000, 8000, 3000, 8080, 80}; /* the most usual one last */
    static const uint16_t others[] = {21,   22,   25,   53,   110,  143,   443,   445,  465,
                                      587,  853,  993,  995,  1883, 2222,  3306,  4222, 5432,
                                      5672, 6379, 8443, 8883, 9443, 11211, 25565, 27017};

    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        if (number == others[i])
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

    json_object_foreach(exposed, text, unused)
    {
        if (image_port_parse(text, &port) && !port.udp && rank_web_port(port.number) > best_rank) {
            best = port.number;
            best_rank = rank_web_port(best);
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
static void take_health_check(struct text *out, const json_t *check)
{
    const json_t *test = json_object_get(check, "Test");
    const char *form = json_string_value(json_array_get(test, 0));
    bool is_script = text_equals(form, "CMD-SHELL");

    text_free(out);
    if ((!is_script && !text_equals(form, "CMD")) || json_array_size(test) < 2 ||
        json_array_size(test) > DESIRED_ARGS_MAX - 2)
        return;
    text_put(out, "{exec: {command: [%s", is_script ? "/bin/sh, -c, " : "");
    for (size_t i = 1; i < json_array_size(test); i++) {
        const char *word = json_string_value(json_array_get(test, i));

        if (word == NULL || has_reference(word)) {
            text_free(out);
            return;
        }
        text_put(out, "%s", i > 1 ? ", " : "");
        manifest_put_string(out, word);
    }
    text_put(out, "]}, periodSeconds: %lld, timeoutSeconds: %lld, failureThreshold: %lld}",
             clamp(read_seconds(check, "Interval"), 30, 3600),
             clamp(read_seconds(check, "Timeout"), 30, 600),
             clamp(json_integer_value(json_object_get(check, "Retries")), 3, 100));
}

void image_release_take_config(struct image_release *release, const json_t *config)
{
    json_t *exposed = json_object_get(config, "ExposedPorts"), *unused;
    struct image_port port;
    const char *text;

    json_object_foreach(exposed, text, unused)
    {
        if (release->port_count < EXPOSED_MAX && image_port_parse(text, &port))
            (void)image_release_add_port(release, port, NULL);
    }
    take_health_check(&release->health_check, json_object_get(config, "Healthcheck"));
}

/* ---- the manifest ---- */

static void put_port_name(const struct image_release *release, struct image_port port,
                          struct text *out)
{
    if (is_web_port(release, port))
        text_put(out, WEB_PORT_NAME);
    else
        text_put(out, "%s-%u", port.udp ? "udp" : "tcp", (unsigned)port.number);
}

static void put_ports(const struct image_release *release, struct text *out)
{
    text_put(out, "%s", release->port_count > 0 ? "  ports:\n" : "");
    for (size_t i = 0; i < release->port_count; i++) {
        struct image_port port = release->ports[i];

        text_put(out, "    - {name: ");
        put_port_name(release, port, out);
        text_put(out, ", port: %u%s", (unsigned)port.number, port.udp ? ", protocol: UDP" : "");
        text_put(out, "}\n");
    }
}

/* An image that exposes several TCP ports need not open them all. NULL: it has none, or several. */
static const struct image_port *find_main_port(const struct image_release *release)
{
    const struct image_port *found = NULL;
    size_t count = 0;

    for (size_t i = 0; i < release->port_count; i++) {
        if (!release->ports[i].udp) {
            found = &release->ports[i];
            count++;
        }
    }
    return count == 1 ? found : NULL;
}

static void put_probes(const struct image_release *release, struct text *out)
{
    const struct image_port *main = find_main_port(release);
    bool has_own = release->health_check.size > 0;

    if (has_own)
        text_put(out, "  readinessProbe: %s\n", release->health_check.data);
    /* The image's check would pass with a wrong web port too. */
    if (has_own && release->web_port != 0) {
        text_put(out,
                 "  startupProbe: {tcpSocket: {port: " WEB_PORT_NAME "}, failureThreshold: 100}\n");
    } else if (release->web_port != 0) {
        text_put(out, "  readinessProbe: {httpGet: {path: /, port: " WEB_PORT_NAME
                      ", acceptClientErrors: true}, timeoutSeconds: 10}\n");
    } else if (!has_own && main != NULL) {
        text_put(out, "  readinessProbe: {tcpSocket: {port: ");
        put_port_name(release, *main, out);
        text_put(out, "}}\n");
    }
}

void image_release_write(const struct image_release *release, const char *app, struct text *out)
{
    char settings[DESIRED_PATH_MAX], name[IMAGE_NAME_MAX];
    struct text body = {.failed = release->health_check.failed};

    settings_path(app, settings);
    text_put(&body,
             "# Do not edit: agentctl image derives this file from the app's image.\n"
             "# Your settings belong in %s.\n" HEAD
             "Workload\nmetadata: {name: %s}\nspec:\n  image: \"%s\"\n",
             settings, app, image_name_format(&release->name, name));
    if (release->login_secret[0] != '\0')
        text_put(&body, "  imagePullSecret: %s\n", release->login_secret);
    put_ports(release, &body);
    put_probes(release, &body);
    text_put(&body, "  terminationGracePeriodSeconds: 10 # as with Docker\n"
                    "  data: onceWritten # what it writes is kept\n"
                    "  backup: {beforeUpdate: true, currentCopy: auto} # and copied to another Pi\n"
                    "  updateStrategy: {order: Recreate} # two versions never share their files\n");
    if (release->web_port != 0)
        text_put(&body,
                 "---\n" HEAD "Route\nmetadata: {name: %s}\nspec:\n  hosts: [%s.local]\n"
                 "  service: {name: %s, port: " WEB_PORT_NAME "}\n  tls: {issuer: cluster}\n",
                 app, app, app);
    if (body.failed)
        out->failed = true;
    else
        generated_write(body.data, out);
    text_free(&body);
}

static uint16_t read_number(const struct tree_node *map, const char *key)
{
    return (uint16_t)strtoul(tree_text(map, key), NULL, 10);
}

static bool read_spec(const struct tree_node *spec, struct image_release *release)
{
    const struct tree_node *probe = tree_get(spec, "readinessProbe");

    if (image_name_parse(tree_text(spec, "image"), &release->name, NULL) != ERR_NONE)
        return false;
    snprintf(release->login_secret, sizeof release->login_secret, "%s",
             tree_text(spec, "imagePullSecret"));
    for (const struct tree_node *item = patch_first(tree_get(spec, "ports"));
         item != NULL && release->port_count < DESIRED_PORTS_MAX; item = item->next) {
        release->ports[release->port_count++] = (struct image_port){
            read_number(item, "port"), .udp = tree_get(item, "protocol") != NULL};
        if (strcmp(tree_text(item, "name"), WEB_PORT_NAME) == 0)
            release->web_port = read_number(item, "port");
    }
    if (tree_get(probe, "exec") != NULL)
        yaml_put_flow(&release->health_check, probe);
    return true;
}

bool image_release_read(const char *manifest, const char *app, struct image_release *release)
{
    const struct tree_document *documents = NULL;
    struct arena arena = {0};
    bool is_read =
        generated_state(manifest, strlen(manifest)) == GENERATED_INTACT &&
        tree_parse(&arena, app, manifest, strlen(manifest), &documents, NULL) == ERR_NONE &&
        read_spec(tree_get(settings_find_target(documents, "workloads", app), "spec"), release);

    arena_free(&arena);
    return is_read;
}

void image_release_free(struct image_release *release)
{
    text_free(&release->health_check);
    *release = (struct image_release){0};
}
