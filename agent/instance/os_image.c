#include "agent/instance/os_image.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/kinds.h"
#include "agent/desired/results.h"
#include "agent/image/interface.h"
#include "agent/sys/namespaces/id_block.h"
#include "agent/sys/os_file.h"

#define HOSTS_PER_BLOCK 254

uint32_t os_image_find_loopback(uint32_t uid, const char *folder)
{
    const char *dot = strrchr(folder, '.');
    unsigned long replica = dot != NULL ? strtoul(dot + 1, NULL, 10) : 0;

    return id_block_network(uid) + 1 + (uint32_t)(replica % HOSTS_PER_BLOCK);
}

/* All processes of a data folder share one overlay, so its owner says how that is kept. */
static const struct kind_workload *find_owner(const struct effect_start *effect)
{
    const char *name = effect->workload->data_from;
    const struct desired_workload *owner =
        name != NULL ? desired_workload(effect->desired, name) : NULL;

    return (owner != NULL ? owner : effect->workload)->spec;
}

static int list_volumes(const struct kind_workload *owner, struct instance_image *image,
                        struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/" IMAGE_VOLUMES, image->details);

    if (rc == ERR_NONE)
        rc = os_file_read(AT_FDCWD, path, 0, IMAGE_VOLUMES_TEXT_MAX, &image->volumes, err);
    if (rc != ERR_NONE)
        return rc;
    for (size_t i = 0; i < text_list_count(owner->volumes); i++)
        text_put(&image->volumes, "%s\n", owner->volumes[i]);
    return image->volumes.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM)) : ERR_NONE;
}

static void add_option(struct shim_spec *shim, const char *name, const char *value)
{
    size_t count = text_list_count(shim->runner);

    if (value == NULL)
        return;
    shim->runner[count] = name;
    shim->runner[count + 1] = value;
}

static void set_runner(const struct instance_keeper *keeper, const struct effect_start *effect,
                       struct instance_spec *spec)
{
    const struct desired_workload *w = effect->workload;
    struct instance_image *image = &spec->image;
    struct shim_spec *shim = &spec->shim;
    char folder[INSTANCE_MAX];
    struct addr loopback;

    effect_folder_name(w, effect->instance, folder);
    loopback = addr_from_ipv4_number(os_image_find_loopback(shim->uid, folder));
    addr_format_ip(&loopback, image->loopback);
    add_option(shim, keeper->config.image_program, "run");
    add_option(shim, "--root", image->root);
    add_option(shim, "--details", image->details);
    add_option(shim, "--volumes", image->volumes.data);
    add_option(shim, "--hostname", w->data_from != NULL ? w->data_from : w->name);
    add_option(shim, "--address", image->loopback);
    add_option(shim, "--filter", shim->sandbox.seccomp);
    add_option(shim, "--user", w->spec->image_user);
    add_option(shim, "--cwd", w->working_dir);
    add_option(shim, "--files", effect->file_count > 0 ? spec->files : NULL);
    add_option(shim, "--stop-signal", w->stop_signal == 0 ? "image" : NULL);
    shim->runner[text_list_count(shim->runner)] = "--";
    shim->sandbox.seccomp = NULL; /* crun must mount, and loads the filter afterwards */
}

int os_image_complete_spec(const struct instance_keeper *keeper, const struct effect_start *effect,
                           struct instance_spec *spec, struct err *err)
{
    const struct kind_workload *owner = find_owner(effect);
    struct instance_image *image = &spec->image;
    struct shim_spec *shim = &spec->shim;
    char id[RESULT_ID_MAX];
    int rc;

    if (!keeper->root)
        return err_set(err, ERR_DENIED, "an image needs an agentd that runs as root");
    result_format_id(effect->workload->image, keeper->config.platform, id);
    rc = os_path_format(image->details, err, "%s/builds/images/%s", keeper->config.state_dir, id);
    if (rc == ERR_NONE)
        rc = os_path_format(image->root, err, "%s/" OVERLAY_MAIN, spec->folder);
    if (rc == ERR_NONE)
        rc = list_volumes(owner, image, err);
    if (rc == ERR_NONE)
        rc = os_neighbours_show(&spec->neighbours, image->details, shim, err);
    if (rc == ERR_NONE)
        rc = os_neighbours_show_program(&spec->neighbours, keeper->config.image_program, shim, err);
    if (rc == ERR_NONE && shim->sandbox.seccomp != NULL) {
        rc = instance_make_image_filter(keeper, image->filter, err);
        shim->sandbox.seccomp = image->filter;
    }
    if (rc == ERR_NONE && shim->sandbox.seccomp != NULL)
        rc = os_neighbours_show_program(&spec->neighbours, image->filter, shim, err);
    if (rc != ERR_NONE)
        return rc;
    shim->has_id_block = true;
    shim->working_dir = spec->folder;
    shim->sandbox.overlay.volumes = image->volumes.data;
    shim->sandbox.overlay.resets = owner->resets_image_files;
    if (!effect->is_beside_image)
        set_runner(keeper, effect, spec);
    return ERR_NONE;
}
