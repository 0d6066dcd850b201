#include "agent/supervisor/image/os_pull.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_build_files.h"
#include "agent/supervisor/image/os_details.h"
#include "agent/supervisor/image/os_layers.h"
#include "agent/supervisor/image/os_unpack.h"
#include "agent/sys/os_file.h"
#include "proto/base/encoding.h"

struct pull {
    struct registry *registry;
    const json_t *layers; /* of the manifest, which has been checked */
};

static const char *name_layer(const json_t *layer)
{
    return distribution_text(layer, "digest") + strlen(IMAGE_DIGEST_PREFIX);
}

static uint64_t measure_layer(const json_t *layer)
{
    return (uint64_t)json_integer_value(json_object_get(layer, "size"));
}

/* A registry need not say how much it will send, so the kernel stops a layer that has no end. */
static void limit_files(uint64_t bytes)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_FSIZE, &limit) != 0)
        return;
    limit.rlim_cur = bytes < limit.rlim_max ? (rlim_t)bytes : limit.rlim_max;
    (void)setrlimit(RLIMIT_FSIZE, &limit);
}

static int download_layer(const struct pull *pull, size_t index, const char *file, struct err *err)
{
    const json_t *layer = json_array_get(pull->layers, index);
    uint64_t stated = measure_layer(layer), most = stated + IMAGE_CONFIG_MAX, sent;
    struct stat info;
    int rc;

    limit_files(most); /* the refusal that asks for a token is written there too */
    rc = registry_fetch_blob(pull->registry, distribution_text(layer, "digest"), file, err);
    limit_files(UINT64_MAX);
    sent = os_lstat(file, &info) == 0 ? (uint64_t)info.st_size : 0;
    if (sent == most || (rc == ERR_NONE && sent > stated))
        return err_set(err, ERR_INVALID,
                       "its layer %zu has more than the %" PRIu64 " bytes that the image states",
                       index + 1, stated);
    if (rc == ERR_NOTFOUND)
        return err_set(err, ERR_INVALID, "the registry lacks its layer %zu", index + 1);
    return rc;
}

static int fetch_layer(void *context, size_t index, const char *file, struct err *err)
{
    const struct pull *pull = context;
    const json_t *layer = json_array_get(pull->layers, index);
    char size[SIZE_TEXT], digits[IMAGE_DIGEST_DIGITS + 1];
    int rc;

    printf("downloading the layer %.12s, %s\n", name_layer(layer),
           size_format(measure_layer(layer), size));
    fflush(stdout);
    rc = download_layer(pull, index, file, err);
    if (rc == ERR_NONE)
        rc = build_files_hash(file, digits, err);
    if (rc == ERR_NONE && strcmp(digits, name_layer(layer)) != 0)
        rc = err_set(err, ERR_UNREACHABLE, "its layer %zu has arrived damaged", index + 1);
    return rc;
}

/* The files take at least as much as their archives, of which one at a time lies beside them. */
static int check_room(const json_t *layers, struct err *err)
{
    uint64_t present = 0, missing = 0, largest = 0;

    for (size_t i = 0; i < json_array_size(layers); i++) {
        uint64_t size = measure_layer(json_array_get(layers, i));
        bool is_missing = !layers_has(name_layer(json_array_get(layers, i)));

        *(is_missing ? &missing : &present) += size;
        if (is_missing && size > largest)
            largest = size;
    }
    return unpack_check_room(present, missing + largest, err);
}

static int make_image(struct registry *registry, const struct registry_image *image,
                      const char *folder, struct err *err)
{
    struct pull pull = {registry, json_object_get(image->manifest, "layers")};
    json_t *names = json_array();
    int rc = check_room(pull.layers, err);

    for (size_t i = 0; rc == ERR_NONE && i < json_array_size(pull.layers); i++)
        if (json_array_append_new(names, json_string(name_layer(json_array_get(pull.layers, i)))))
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = layers_fetch_missing(&(struct layers_source){names, fetch_layer, &pull}, err);
    if (rc == ERR_NONE)
        rc = chdir(folder) == 0 ? details_write(image->config, names, "../", "", err)
                                : err_errno(err, ERR_IO, errno, "open its folder");
    json_decref(names);
    return rc;
}

int pull_image(struct registry *registry, const char *architecture, const char *folder,
               struct err *err)
{
    struct registry_image image = {0};
    json_t *top = NULL;
    int rc = registry_fetch_top(registry, &top, err);

    if (rc == ERR_NONE)
        rc = registry_fetch_image(registry, top, architecture, &image, err);
    if (rc == ERR_VERSION) {
        err->code = ERR_INVALID;
        rc = err_wrap(err, "it has no variant for %s, which this Pi needs. It has", architecture);
    }
    if (rc == ERR_NONE)
        rc = make_image(registry, &image, folder, err);
    registry_image_free(&image);
    json_decref(top);
    return rc;
}
