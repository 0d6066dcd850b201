#include "tools/agentctl/apps/push/pins.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/agentctl/apps/push/registry.h"
#include "tools/agentctl/generate/compose/compose.h"
#include "tools/agentctl/repository/progress/verdict.h"

int pins_open(struct pins *pins, const struct git_repo *repo, const char *head,
              const struct import *import, const char *node, struct err *err)
{
    bool has_own = import->is_rollback || import->settings != NULL;
    json_t *files = json_pack("{s:n}", COMPOSE_PINS);
    char source[IMPORT_PATH_SIZE];
    int rc;

    snprintf(source, sizeof source, "apps/%s/src", import->name);
    rc = has_own ? import_read_files(repo, import->tree, IMPORT_TOP, files, err)
                 : import_read_files(repo, head, source, files, err);
    *pins = (struct pins){import, node[0] != '\0' ? node : NULL, .used = json_object(),
                          .answers = json_object()};
    pins->before = json_loads(member_string(files, COMPOSE_PINS), 0, NULL);
    json_decref(files);
    return rc;
}

static int ask_registry(struct pins *pins, const struct image_name *name, json_t **pin,
                        struct err *err)
{
    char advice[2 * NODE_NAME_MAX + 128];
    const struct image_query query = {name, .node = pins->node, .to_choose_node = advice,
                                      .choices = &pins->word_sizes};
    json_t *description = NULL, *config, *volumes;
    int rc;

    if (pins->import->context == NULL || pins->import->asks_no_registry)
        return err_set(err, ERR_DENIED, "only a Pi can look up an image: push the app to one");
    snprintf(advice, sizeof advice,
             "To run the app only on a Pi that fits, run: settings %s set "
             "\"nodeSelector='{covey.dev/node: PI}'\"",
             pins->import->name);
    rc = image_describe(pins->import->context, &query, &description, err);
    config = json_object_get(description, "config");
    volumes = json_object_get(config, "Volumes");
    /* A pin without the key for volumes is by Covey 0.7, and says nothing about them. */
    if (rc == ERR_NONE)
        *pin = json_pack(
            "{s:O, s:{s:O*, s:O*, s:O*, s:o}}", "image", json_object_get(description, "image"),
            "config", "ExposedPorts", json_object_get(config, "ExposedPorts"), "Healthcheck",
            json_object_get(config, "Healthcheck"), "Cmd", json_object_get(config, "Cmd"),
            "Volumes", json_is_object(volumes) ? json_incref(volumes) : json_object());
    json_decref(description);
    return rc;
}

int pins_ask(struct pins *pins, const struct image_name *name, const json_t **description,
             struct err *err)
{
    char key[IMAGE_NAME_MAX];
    json_t *pin = NULL;
    int rc = ERR_NONE;

    if (json_object_get(pins->answers, image_name_format(name, key)) == NULL) {
        pins->has_asked = true;
        rc = ask_registry(pins, name, &pin, err);
        if (rc == ERR_NONE && json_object_set_new(pins->answers, key, pin) != 0)
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    *description = json_object_get(pins->answers, key);
    return rc;
}

static void print_if_newer(const struct pins *pins, const char *key, const json_t *pin)
{
    const char *old = member_string(json_object_get(pins->before, key), "image");
    const char *digest = strchr(member_string(pin, "image"), '@');

    if (old[0] != '\0' && digest != NULL && !member_is(pin, "image", old))
        fprintf(stderr, VERDICT_PREFIX "%s has a newer image: %.19s\n", key, digest + 1);
}

static bool is_renewed(const struct import *import, const struct image_name *name)
{
    struct image_name only;

    if (!import->renews_images || import->renews_only == NULL)
        return import->renews_images;
    return image_name_parse(import->renews_only, &only, NULL) == ERR_NONE &&
           image_name_has_same_tag(&only, name);
}

int pins_describe(struct pins *pins, const struct image_name *name, const json_t **description,
                  struct err *err)
{
    char key[IMAGE_NAME_MAX];
    json_t *pin = json_incref(json_object_get(pins->used, image_name_format(name, key)));
    int rc = ERR_NONE;

    if (pin == NULL && !is_renewed(pins->import, name))
        pin = json_incref(json_object_get(pins->before, key));
    if (pin == NULL) {
        rc = pins_ask(pins, name, description, err);
        pin = json_incref(json_object_get(pins->answers, key));
        print_if_newer(pins, key, pin);
    }
    if (rc == ERR_NONE && json_object_set_new(pins->used, key, pin) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    *description = json_object_get(pins->used, key);
    return rc;
}

void pins_write(const struct pins *pins, struct text *file)
{
    char *text;

    if (json_object_size(pins->used) == 0)
        return;
    text = json_dumps(pins->used, JSON_INDENT(1) | JSON_SORT_KEYS);
    text_put(file, "%s\n", text != NULL ? text : "");
    file->failed |= text == NULL;
    free(text);
}

void pins_close(struct pins *pins)
{
    json_decref(pins->before);
    json_decref(pins->used);
    json_decref(pins->answers);
    *pins = (struct pins){0};
}
