#include "agent/supervisor/image/os_build_steps.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/supervisor/image/os_build_copy.h"
#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

/* ---- WORKDIR ---- */

/* buildah's own WORKDIR leaves the folder to the next step, and so to that step's user. */
static int make_folder(struct builder *b, const char *folder, const char *user, struct err *err)
{
    char destination[PATH_MAX];
    struct staged empty;
    int rc = builder_stage_folder(b, &empty, err);

    if (rc == ERR_NONE)
        rc = os_path_format(destination, err, "%s/", folder);
    if (rc == ERR_NONE)
        builder_put_copy(
            &b->stage->steps, b->step,
            (struct translated_copy){BUILDAH_STAGED, .destination = destination, .owner = user},
            empty.name);
    return rc;
}

/* ---- RUN ---- */

/* buildah would reuse a step on Debian 12 although the files of its mount have changed, and repeat
 * it on Debian 13 because they have new times. So it mounts an image, whose id is in the step. */
static int add_mount(struct builder *b, struct dockerfile_mount mount, struct translation *mounts,
                     struct err *err)
{
    struct text source = {0};
    char id[STORE_ID_TEXT] = "";
    json_t *paths = json_array();
    int rc = ERR_NONE;

    if (mount.type == DOCKERFILE_BIND && mount.from == NULL) {
        translation_quote_path(mount.source, &source);
        rc = source.failed ? builder_lack_memory(err)
                           : builder_find_source(b->context, true, source.data, paths, err);
        if (rc == ERR_NONE)
            rc = builder_hold_files(b, (struct translated_copy){.destination = BUILDER_HELD},
                                    source.data, id, err);
        mount.source = BUILDER_HELD;
    }
    translation_add_mount(mounts, &mount,
                          mount.from != NULL ? b->stages[mount.from->number].id : id);
    json_decref(paths);
    text_free(&source);
    return rc;
}

/* After a RUN, Debian 12's buildah deletes each mount's target from the image, with all in it. So a
 * target that the image has is named by a link in another mount, which is gone by then. Sets @link
 * to that path, or to "". Mounts are made in the order of their paths, so an outer one comes first.
 */
static int link_to_target(int root, const char *target, const struct staged *staged,
                          char link[PATH_MAX], struct err *err)
{
    char name[sizeof "mount-4294967295-4294967295"], path[PATH_MAX];
    int present = os_root_open(root, target, O_PATH), rc = ERR_NONE;
    unsigned number = 0;

    link[0] = '\0';
    if (present < 0)
        return ERR_NONE;
    close(present);
    do {
        snprintf(name, sizeof name, "mount-%04u-%u", (unsigned)strlen(target), number++);
        rc = os_path_format(path, err, "%s/%s", staged->path, name);
    } while (rc == ERR_NONE && faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) == 0);
    if (rc == ERR_NONE && symlink(target, path) != 0)
        rc = err_errno(err, ERR_IO, errno, "create %s", path);
    return rc == ERR_NONE ? os_path_format(link, err, DOCKERFILE_SCRIPTS "/%s", name) : rc;
}

static int add_mounts(struct builder *b, const struct staged *staged, struct err *err)
{
    int root = -1, rc = builder_apply_steps(b, err);

    if (rc == ERR_NONE)
        rc = buildah_open_root(b->buildah, b->stage->id, &root, err);
    for (const struct dockerfile_mount *m = b->step->run.mounts; m != NULL && rc == ERR_NONE;
         m = m->next) {
        struct dockerfile_mount mount = *m;
        char link[PATH_MAX];

        rc = link_to_target(root, m->target, staged, link, err);
        if (link[0] != '\0')
            mount.target = link;
        if (rc == ERR_NONE)
            rc = add_mount(b, mount, &b->stage->steps, err);
    }
    if (root >= 0)
        close(root);
    return rc;
}

static int build_run(struct builder *b, struct err *err)
{
    const struct dockerfile_run *run = &b->step->run;
    const struct dockerfile_mount own = {.source = BUILDER_HELD, .target = DOCKERFILE_SCRIPTS};
    const struct translated_copy copy = {BUILDAH_STAGED, .destination = BUILDER_HELD};
    char id[STORE_ID_TEXT];
    struct staged staged;
    int rc = builder_stage_folder(b, &staged, err);

    if (rc == ERR_NONE && run->script != NULL)
        rc = builder_stage_document(&staged, run->script, 0755, err);
    if (rc == ERR_NONE && run->mounts != NULL)
        rc = add_mounts(b, &staged, err);
    if (rc == ERR_NONE && os_folder_check_empty_path(staged.path) != ERR_NONE &&
        (rc = builder_hold_files(b, copy, staged.name, id, err)) == ERR_NONE)
        translation_add_mount(&b->stage->steps, &own, id);
    if (rc == ERR_NONE)
        translation_put_run(&b->stage->steps, b->step);
    return rc;
}

/* ---- stages ---- */

static int build_step(struct builder *b, struct err *err)
{
    const struct dockerfile_step *step = b->step;
    int rc;

    if (step->kind == DOCKERFILE_WORKDIR) {
        /* An empty copy looks the same for each owner, so buildah must see the USER. */
        translation_put_user(&b->stage->steps, step);
        rc = make_folder(b, step->folder, step->user, err);
    } else {
        rc = step->kind == DOCKERFILE_RUN ? build_run(b, err) : build_copy_add(b, err);
    }
    /* A step that buildah has failed in may be an earlier one, and is named already. */
    if (rc != ERR_NONE && !text_starts_with(err->text, "line "))
        err_wrap(err, "line %d: %.60s", step->line, step->text);
    return rc;
}

static int build_stage(struct builder *b, const struct dockerfile_stage *stage, struct err *err)
{
    int rc = ERR_NONE;

    b->stage = &b->stages[stage->number];
    if (stage->parent != NULL) {
        *b->stage = b->stages[stage->parent->number];
    } else {
        snprintf(b->stage->id, sizeof b->stage->id, "%s", stage->image);
        b->stage->steps = (struct translation){.user = stage->user, .folder = stage->folder};
    }
    for (b->step = stage->steps; b->step != NULL && rc == ERR_NONE; b->step = b->step->next)
        rc = build_step(b, err);
    if (rc == ERR_NONE)
        rc = builder_apply_steps(b, err);
    if (rc == ERR_NONE && strcmp(b->stage->id, DOCKERFILE_SCRATCH) == 0 &&
        (rc = make_folder(b, "", "", err)) == ERR_NONE) /* so that it is an image */
        rc = builder_apply_steps(b, err);
    translation_clear(&b->stage->steps);
    return rc;
}

int build_steps_run(struct buildah *buildah, const struct dockerfile_plan *plan, int context,
                    char id[STORE_ID_TEXT], struct err *err)
{
    struct builder b = {buildah, context, .stages = calloc(plan->stage_count, sizeof *b.stages)};
    int rc = ERR_NONE;

    if (b.stages == NULL)
        return builder_lack_memory(err);
    for (const struct dockerfile_stage *s = plan->stages; s != NULL && rc == ERR_NONE; s = s->next)
        rc = build_stage(&b, s, err);
    memcpy(id, b.stages[plan->result->number].id, STORE_ID_TEXT);
    free(b.stages);
    return rc == ERR_NONE ? buildah_close_roots(buildah, err) : rc;
}
