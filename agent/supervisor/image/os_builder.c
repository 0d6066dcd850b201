#include "agent/supervisor/image/os_builder.h"

#include <stdio.h>
#include <string.h>

#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_build_files.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

int builder_lack_memory(struct err *err)
{
    return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}

int builder_stage_folder(struct builder *b, struct staged *staged, struct err *err)
{
    int rc;

    snprintf(staged->name, sizeof staged->name, "%u", b->staged_count++);
    rc = os_path_format(staged->path, err, "%s/%s", b->buildah->staged, staged->name);
    return rc == ERR_NONE ? os_folder_make(staged->path, 0755, 0755, err) : rc;
}

int builder_stage_document(const struct staged *staged, const struct dockerfile_document *document,
                           mode_t mode, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/%s", staged->path, document->name);

    if (rc != ERR_NONE)
        return rc;
    return os_file_replace(AT_FDCWD, path, document->content, strlen(document->content), mode,
                           OS_VOLATILE, err);
}

void builder_put_copy(struct translation *t, const struct dockerfile_step *step,
                      struct translated_copy copy, const char *source)
{
    json_t *sources = json_array();

    t->instructions.failed |= json_array_append_new(sources, json_string_nocheck(source)) != 0;
    copy.sources = sources;
    translation_put_copy(t, step, &copy);
    json_decref(sources);
}

int builder_apply_steps(struct builder *b, struct err *err)
{
    struct translation *steps = &b->stage->steps;
    int rc = ERR_NONE;

    if (steps->instructions.size > 0 || steps->instructions.failed)
        rc = buildah_build(b->buildah, steps, IMAGE_CONTEXT, b->stage->id, err);
    translation_clear(steps);
    return rc;
}

int builder_hold_files(struct builder *b, struct translated_copy copy, const char *source,
                       char id[STORE_ID_TEXT], struct err *err)
{
    struct translation steps = {0};
    int rc;

    builder_put_copy(&steps, NULL, copy, source);
    snprintf(id, STORE_ID_TEXT, DOCKERFILE_SCRATCH);
    rc = buildah_build(b->buildah, &steps, copy.is_add ? b->buildah->staged : IMAGE_CONTEXT, id,
                       err);
    translation_clear(&steps);
    return rc;
}

int builder_find_source(int root, bool is_context, const char *source, json_t *paths,
                        struct err *err)
{
    size_t before = json_array_size(paths);
    int rc = build_files_find(root, source, paths, err);

    if (rc != ERR_NONE || json_array_size(paths) > before ||
        strpbrk(source, BUILDER_WILDCARDS) != NULL)
        return rc;
    if (!is_context)
        return err_set(err, ERR_INVALID, "that stage has no %.200s", source);
    return err_set(err, ERR_INVALID,
                   "the build has no %.150s. It must be committed, with the same capitals, inside "
                   "the build's context, and not in .dockerignore",
                   source);
}
