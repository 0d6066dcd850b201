#include "agent/supervisor/image/os_store.h"

#include <stdio.h>
#include <string.h>

#include "agent/supervisor/image/distribution.h"
#include "agent/supervisor/overlay/spec.h"
#include "agent/sys/os_file.h"
#include "proto/base/encoding.h"

#define IMAGES "overlay-images/images.json"
#define LAYERS "overlay-layers/layers.json"
#define SHORT_ID 11 /* digits of an id that buildah prints */

static json_t *load(const char *store, const char *name)
{
    char path[PATH_MAX];

    return os_path_format(path, NULL, "%s/%s", store, name) == ERR_NONE
               ? json_load_file(path, 0, NULL)
               : NULL;
}

static const json_t *find_entry(const json_t *list, const char *id)
{
    const json_t *entry;
    size_t i;

    json_array_foreach(list, i, entry)
    {
        if (strcmp(distribution_text(entry, "id"), id) == 0)
            return entry;
    }
    return NULL;
}

/* ---- an image ---- */

/* Fills the empty list @names with the layers up to @top_layer, the lowest first. */
static int list_layers(const char *store, const char *top_layer, json_t *names, struct err *err)
{
    json_t *layers = load(store, LAYERS);
    int rc = ERR_NONE;

    for (const char *id = top_layer; id[0] != '\0' && rc == ERR_NONE;) {
        const json_t *layer = find_entry(layers, id);

        if (layer == NULL)
            rc = err_set(err, ERR_IO, "buildah's store lacks the layer %.12s", id);
        else if (json_array_size(names) == STACK_LAYERS_MAX)
            rc = err_set(err, ERR_LIMIT, "the image has more than %d layers", STACK_LAYERS_MAX);
        else if (json_array_insert_new(names, 0, json_string(id)) != 0)
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        id = distribution_text(layer, "parent");
    }
    json_decref(layers);
    return rc;
}

/* An image's id is the digest of its configuration, and that file is named after the digest. */
json_t *store_load_config(const char *store, const char *id)
{
    char digest[sizeof "sha256:" + STORE_ID_TEXT], encoded[BASE64_TEXT(sizeof digest)];
    char name[PATH_MAX];

    snprintf(digest, sizeof digest, "sha256:%s", id);
    (void)base64_encode(BASE64_STANDARD, digest, strlen(digest), encoded);
    snprintf(name, sizeof name, "overlay-images/%s/=%s", id, encoded);
    return load(store, name);
}

int store_describe(const char *store, const char *id, json_t **config, json_t *layers,
                   struct err *err)
{
    json_t *images = load(store, IMAGES);
    const json_t *image = find_entry(images, id);
    int rc;

    *config = image != NULL ? store_load_config(store, id) : NULL;
    rc = *config != NULL ? list_layers(store, distribution_text(image, "layer"), layers, err)
                         : err_set(err, ERR_IO, "buildah's store lacks the image %.12s", id);
    json_decref(images);
    return rc;
}

/* ---- earlier steps ---- */

json_t *store_list_unused(const char *store, const char *used)
{
    json_t *images = load(store, IMAGES), *unused = json_array();

    for (size_t i = json_array_size(images); i-- > 0;) {
        const json_t *image = json_array_get(images, i);
        char start[SHORT_ID + 1];

        snprintf(start, sizeof start, "%.*s", SHORT_ID, distribution_text(image, "id"));
        if (json_array_size(json_object_get(image, "names")) == 0 && strstr(used, start) == NULL)
            (void)json_array_append(unused, json_object_get(image, "id"));
    }
    json_decref(images);
    return unused;
}
