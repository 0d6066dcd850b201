#include "agent/supervisor/image/os_dockerfile.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "agent/supervisor/image/dockerfile/patterns.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_build_files.h"
#include "agent/supervisor/image/os_build_steps.h"
#include "agent/supervisor/image/os_details.h"
#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/unicode.h"

/* ---- the context ---- */

/* Sets the empty @plain to the file @path of @context, in UTF-8 and with LF. */
static int read_plain(int context, const char *path, struct text *plain, struct err *err)
{
    int fd = os_root_open(context, path, O_RDONLY), rc;
    struct text written = {0};

    if (fd < 0)
        return err_errno(err, ERR_INVALID, errno, "open %s", path);
    rc = os_fd_read(fd, path, DOCKERFILE_MAX, &written, err);
    if (rc == ERR_NONE && !unicode_make_plain(written.data, written.size, plain))
        rc = plain->failed
                 ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                 : err_set(err, ERR_INVALID, "%s cannot be read as text. Save it as UTF-8", path);
    text_free(&written);
    close(fd);
    return rc;
}

/* Changes @path to the spelling that the context has, as Windows finds it. False: it has none. A
 * link that leads nowhere counts, so that reading it fails. */
static bool find_spelling(int context, char *path)
{
    char *name = strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
    char folder[PATH_MAX], found[NAME_MAX + 1] = "";
    const struct dirent *entry;
    DIR *listing;
    int fd;

    snprintf(folder, sizeof folder, "./%.*s", (int)(name - path), path);
    fd = os_root_open(context, folder, O_RDONLY | O_DIRECTORY);
    listing = fd >= 0 ? fdopendir(fd) : NULL;
    if (listing == NULL) {
        if (fd >= 0)
            close(fd);
        return true;
    }
    while (strcmp(found, name) != 0 && (entry = readdir(listing)) != NULL)
        if (strcasecmp(entry->d_name, name) == 0)
            snprintf(found, sizeof found, "%s", entry->d_name);
    closedir(listing);
    memcpy(name, found, strlen(found));
    return found[0] != '\0';
}

static bool find_ignore_file(int context, const char *dockerfile, char path[PATH_MAX])
{
    const char *const names[][2] = {
        {dockerfile, ".dockerignore"}, {"", ".containerignore"}, {"", ".dockerignore"}};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (os_path_format(path, NULL, "%s%s", names[i][0], names[i][1]) == ERR_NONE &&
            find_spelling(context, path))
            return true;
    return false;
}

/* The context is the build's own copy, so the ignored files are removed from it. */
static int remove_ignored_files(int context, const char *dockerfile, struct err *err)
{
    struct text plain = {0}, patterns = {0};
    char path[PATH_MAX];
    size_t line = 0;
    int rc = ERR_NONE;

    if (find_ignore_file(context, dockerfile, path))
        rc = read_plain(context, path, &plain, err);
    if (rc == ERR_NONE && plain.size > 0)
        line = patterns_read_ignore_file(plain.data, &patterns);
    if (line > 0)
        rc = err_set(err, ERR_INVALID, "line %zu of %.200s is not UTF-8. Save it as UTF-8", line,
                     path);
    if (patterns.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE && patterns.size > 0)
        rc = build_files_remove(context, &patterns, err);
    if (rc != ERR_NONE)
        err_wrap(err, "the build would get the files that it is to ignore");
    text_free(&plain);
    text_free(&patterns);
    return rc;
}

/* ---- the plan ---- */

/* NULL: memory has run out. */
static json_t *list_arguments(void)
{
    json_t *values = json_object();

    for (char **variable = environ; *variable != NULL; variable++) {
        const char *own = *variable + strlen(IMAGE_VARIABLE_PREFIX);

        if (text_starts_with(*variable, IMAGE_VARIABLE_PREFIX) &&
            json_object_setn_new_nocheck(values, own, strcspn(own, "="),
                                         json_string_nocheck(strchr(own, '=') + 1)) != 0) {
            json_decref(values);
            return NULL;
        }
    }
    return values;
}

/* The push has decided whether a step may have a network that it does not ask for. */
static int check_plan(const struct dockerfile_plan *plan, const char *dockerfile, struct err *err)
{
    for (const struct dockerfile_fault *f = plan->faults; f != NULL; f = f->next) {
        if (f->line == 0)
            return err_set(err, ERR_INVALID, "%.100s: %s", dockerfile, f->text);
        if (!f->is_open_network)
            return err_set(err, ERR_INVALID, "%.100s:%d: %s", dockerfile, f->line, f->text);
    }
    return ERR_NONE;
}

/* ---- the build ---- */

/* buildah's own configuration and history have the build's arguments, which may be secrets. */
static int export_image(const char *store, const char *id, json_t *config, struct err *err)
{
    json_t *built = NULL, *image = NULL, *layers = json_array();
    int rc = os_folder_remove(IMAGE_ROOTFS, err);

    if (rc == ERR_NONE)
        rc = store_describe(store, id, &built, layers, err);
    if (rc == ERR_NONE) {
        image = json_pack("{s:O?, s:s, s:O}", "architecture",
                          json_object_get(built, "architecture"), "os", "linux", "config", config);
        rc = image != NULL
                 ? details_write(image, layers, IMAGE_BUILT_BEFORE, IMAGE_BUILT_AFTER, err)
                 : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    json_decref(image);
    json_decref(layers);
    json_decref(built);
    return rc;
}

static int build_text(struct dockerfile_input *input, const struct dockerfile_order *order,
                      int context, int *status, struct err *err)
{
    const char *variable = getenv("HOME"), *home = variable != NULL ? variable : "";
    struct dockerfile_plan plan = {0};
    bool builds = order->logins == NULL;
    struct buildah buildah;
    char id[STORE_ID_TEXT];
    int rc = buildah_open(&buildah, home, err);

    input->context = &buildah;
    input->find_image = buildah_find_image;
    if (rc == ERR_NONE && order->logins != NULL)
        rc = buildah_log_in(order->logins, err);
    if (rc == ERR_NONE)
        rc = dockerfile_plan(input, &plan, err);
    if (rc == ERR_NONE)
        rc = check_plan(&plan, order->path, err);
    if (rc == ERR_NONE && builds)
        rc = build_steps_run(&buildah, &plan, context, id, err);
    if (rc == ERR_NONE && builds)
        rc = chdir(home) == 0 ? export_image(buildah.store, id, plan.result->config, err)
                              : err_errno(err, ERR_IO, errno, "open the build's cache");
    *status = buildah.status;
    buildah_close(&buildah, rc == ERR_NONE && builds);
    dockerfile_plan_free(&plan);
    input->context = NULL;
    return rc;
}

int dockerfile_build(const struct dockerfile_order *order, int *status, struct err *err)
{
    int context = open(IMAGE_CONTEXT, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc;
    struct dockerfile_input input = {.target = order->target[0] != '\0' ? order->target : NULL,
                                     .architecture = order->architecture,
                                     .bases = order->bases};
    struct text plain = {0};
    json_t *arguments;

    *status = 0;
    if (context < 0)
        return err_errno(err, ERR_IO, errno, "open the build's context");
    arguments = list_arguments();
    rc = arguments != NULL ? read_plain(context, order->path, &plain, err)
                           : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE && order->logins == NULL)
        rc = remove_ignored_files(context, order->path, err);
    input.text = plain.data;
    input.arguments = arguments;
    if (rc == ERR_NONE)
        rc = build_text(&input, order, context, status, err);
    json_decref(arguments);
    text_free(&plain);
    close(context);
    return rc;
}
