#include "tools/agentctl/apps/image/image_release.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/settings/settings.h"
#include "tools/agentctl/generate/compose/way.h"
#include "tools/agentctl/generate/yaml_json.h"

#define HEAD "apiVersion: covey.dev/v1\nkind: "
#define EXPOSED_MAX 4 /* the rest of DESIRED_PORTS_MAX is left for published ports */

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
    json_decref(release->health_check);
    release->health_check = image_make_probe(json_object_get(config, "Healthcheck"));
}

/* ---- the manifest ---- */

static void put_port_name(const struct image_release *release, struct image_port port,
                          struct text *out)
{
    if (is_web_port(release, port))
        text_put(out, IMAGE_WEB_PORT);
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
    json_t *spec = json_object();
    struct text name = {0};

    if (main != NULL)
        put_port_name(release, *main, &name);
    image_add_probes(spec, release->health_check, release->web_port != 0 ? IMAGE_WEB_PORT : NULL,
                     name.data);
    yaml_put_members(out, 2, spec);
    out->failed |= spec == NULL || name.failed;
    text_free(&name);
    json_decref(spec);
}

void image_release_write(const struct image_release *release, const char *app, struct text *out)
{
    char settings[DESIRED_PATH_MAX], name[IMAGE_NAME_MAX];
    struct text body = {0};

    settings_path(app, settings);
    text_put(&body,
             "# Do not edit: agentctl image derives this file from the app's image.\n"
             "# Your settings belong in %s.\n" HEAD
             "Workload\nmetadata: {name: %s}\nspec:\n  image: \"%s\"\n",
             settings, app, image_name_format(&release->name, name));
    if (release->login_secret[0] != '\0')
        text_put(&body, "  imagePullSecret: %s\n", release->login_secret);
    image_put_word_size(&body, release->bits);
    put_ports(release, &body);
    put_probes(release, &body);
    text_put(&body, "  terminationGracePeriodSeconds: 10 # as with Docker\n");
    image_put_data_fields(&body, release->has_0_7);
    if (release->web_port != 0)
        image_put_route(&body, app, app, IMAGE_WEB_PORT);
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

static json_t *read_probe(const struct tree_node *probe)
{
    static const char *const numbers[] = {"periodSeconds", "timeoutSeconds", "failureThreshold"};
    json_t *command = json_array(), *read = json_pack("{s:{s:O}}", "exec", "command", command);

    for (const struct tree_node *word = patch_first(tree_get(tree_get(probe, "exec"), "command"));
         word != NULL; word = word->next)
        (void)json_array_append_new(command, json_string(word->text));
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        (void)json_object_set_new(read, numbers[i], json_integer(read_number(probe, numbers[i])));
    json_decref(command);
    return read;
}

static bool read_spec(const struct tree_node *spec, struct image_release *release)
{
    const struct tree_node *probe = tree_get(spec, "readinessProbe");

    if (image_name_parse(tree_text(spec, "image"), &release->name, NULL) != ERR_NONE)
        return false;
    snprintf(release->login_secret, sizeof release->login_secret, "%s",
             tree_text(spec, "imagePullSecret"));
    release->bits = read_number(spec, "imageBits");
    for (const struct tree_node *item = patch_first(tree_get(spec, "ports"));
         item != NULL && release->port_count < DESIRED_PORTS_MAX; item = item->next) {
        release->ports[release->port_count++] = (struct image_port){
            read_number(item, "port"), .udp = tree_get(item, "protocol") != NULL};
        if (strcmp(tree_text(item, "name"), IMAGE_WEB_PORT) == 0)
            release->web_port = read_number(item, "port");
    }
    if (tree_get(probe, "exec") != NULL)
        release->health_check = read_probe(probe);
    return true;
}

bool image_release_read(const char *manifest, const char *app, struct image_release *release)
{
    const struct tree_document *documents = NULL;
    struct arena arena = {0};
    /* The web service of a Compose file has an image too, but keeps its data elsewhere. */
    bool is_read =
        way_of_manifest(manifest) == WAY_BY_LANGUAGE &&
        generated_state(manifest, strlen(manifest)) == GENERATED_INTACT &&
        tree_parse(&arena, app, manifest, strlen(manifest), &documents, NULL) == ERR_NONE &&
        read_spec(tree_get(settings_find_target(documents, "workloads", app), "spec"), release);

    arena_free(&arena);
    return is_read;
}

void image_release_free(struct image_release *release)
{
    json_decref(release->health_check);
    *release = (struct image_release){0};
}
