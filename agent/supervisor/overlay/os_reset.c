#include "agent/supervisor/overlay/os_reset.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/supervisor/overlay/os_entry.h"
#include "agent/supervisor/overlay/os_volumes.h"
#include "proto/base/id.h"
#include "proto/base/path.h"

#define FIRST_LABEL "reset-0" /* of a layer that has had no reset */

struct reset {
    int home;
    const char *label;
    struct text volumes; /* their paths in the layer, each with a terminating zero */
};

const char *os_reset_format_label(const struct overlay_spec *spec, char label[RESET_LABEL_MAX])
{
    uint64_t hash = spec->reset_revision != NULL ? hash64_string(spec->reset_revision) : 0;

    snprintf(label, RESET_LABEL_MAX, "reset-%" PRIx64, hash);
    return label;
}

static const char *read_label(int layer, char label[RESET_LABEL_MAX])
{
    os_layer_read(layer, LAYER_RESET, label, RESET_LABEL_MAX);
    return label[0] != '\0' ? label : FIRST_LABEL;
}

bool os_reset_is_done(const struct overlay_spec *spec, int layer)
{
    char wanted[RESET_LABEL_MAX], found[RESET_LABEL_MAX];

    return strcmp(os_reset_format_label(spec, wanted), read_label(layer, found)) == 0;
}

/* A volume that the image lacks gets its mark only at the second start. */
static void list_declared_volumes(const struct overlay_spec *spec, struct text *volumes)
{
    const char *rest = spec->volumes;
    char path[PATH_MAX];

    while (text_next_line(&rest, path, sizeof path)) {
        const char *inside = path + strspn(path, "/");
        size_t length = strlen(inside);

        while (length > 0 && inside[length - 1] == '/')
            length--;
        (void)text_append(volumes, inside, length);
        (void)text_append(volumes, "", 1);
    }
}

/* The mark also finds a volume whose path has a link, or that only an earlier image declares. */
static int list_marked_volume(void *volumes, const struct tree_entry *entry, struct err *err)
{
    (void)err;
    if (!os_volumes_is_filled(entry))
        return ERR_NONE;
    (void)text_append(volumes, entry->path, strlen(entry->path) + 1);
    return WALK_SKIP;
}

static int set_aside_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct reset *reset = context;
    bool has_volume = false;

    for (size_t at = 0; at < reset->volumes.size; at += strlen(reset->volumes.data + at) + 1) {
        const char *volume = reset->volumes.data + at;

        if (strcmp(volume, entry->path) == 0)
            return WALK_SKIP;
        has_volume = has_volume || path_is_at_or_below(volume, entry->path);
    }
    if (has_volume)
        return ERR_NONE;
    if (os_entry_is_companion(entry)) /* it moves with its database */
        return WALK_SKIP;
    return os_entry_set_aside(entry, reset->home, reset->label, err) == ERR_NONE ? WALK_SKIP
                                                                                 : err->code;
}

static int set_aside_layer(const struct overlay_spec *spec, int home, int layer, struct err *err)
{
    char label[RESET_LABEL_MAX];
    struct reset reset = {home, .label = read_label(layer, label)};
    int rc;

    list_declared_volumes(spec, &reset.volumes);
    rc = os_folder_walk(layer, WALK_LENIENT | WALK_ONE_DEVICE, list_marked_volume, &reset.volumes,
                        err);
    if (rc == ERR_NONE && reset.volumes.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = os_folder_walk(layer, WALK_LENIENT | WALK_ONE_DEVICE, set_aside_entry, &reset, err);
    if (rc == ERR_NONE && syncfs(layer) != 0)
        rc = err_errno(err, ERR_IO, errno, "sync its files");
    text_free(&reset.volumes);
    return rc;
}

/* The label is recorded last, so the next start completes what a power cut has interrupted. */
int os_reset_layer(const struct overlay_spec *spec, int home, int layer, struct err *err)
{
    char label[RESET_LABEL_MAX], stamp[LAYER_STAMP_MAX];

    if (!overlay_is_of_image(spec) || os_reset_is_done(spec, layer))
        return ERR_NONE;
    os_layer_read(layer, LAYER_STAMP, stamp, sizeof stamp);
    if (stamp[0] != '\0' && set_aside_layer(spec, home, layer, err) != ERR_NONE)
        return err_wrap(err, "set aside its files outside the volumes");
    if (!os_layer_write(layer, LAYER_RESET, os_reset_format_label(spec, label)))
        return err_errno(err, ERR_IO, errno, "record its reset");
    return ERR_NONE;
}
