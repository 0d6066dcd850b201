#include "agent/supervisor/image/os_build_copy.h"

#include <string.h>
#include <unistd.h>

#include "agent/desired/image/name.h"
#include "agent/supervisor/image/dockerfile/patterns.h"
#include "agent/supervisor/image/os_build_files.h"
#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/os_file.h"

static struct translated_copy describe_copy(const struct builder *b, bool is_add)
{
    const struct dockerfile_copy *copy = &b->step->copy;

    return (struct translated_copy){.from = copy->from != NULL ? b->stages[copy->from->number].id
                                                               : NULL,
                                    .destination = copy->destination,
                                    .owner = copy->owner,
                                    .mode = dockerfile_is_octal(copy->mode) ? copy->mode : NULL,
                                    .is_add = is_add};
}

/* buildah gives what it unpacks the archive's owners, so that is done in an image of its own. Sets
 * *@is_archive, and does nothing for another file. */
static int copy_unpacked(struct builder *b, const char *source, const char *name, bool *is_archive,
                         struct err *err)
{
    struct translated_copy copy = describe_copy(b, false);
    char id[STORE_ID_TEXT], path[PATH_MAX];
    struct stat info;
    int root = -1, rc = os_path_format(path, err, "." BUILDER_HELD "/%s", name);

    if (rc == ERR_NONE)
        rc = builder_hold_files(
            b, (struct translated_copy){.destination = BUILDER_HELD "/", .is_add = true}, source,
            id, err);
    if (rc == ERR_NONE)
        rc = buildah_open_root(b->buildah, id, &root, err);
    if (rc != ERR_NONE)
        return rc;
    *is_archive = os_fstatat(root, path, &info, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(info.st_mode);
    close(root);
    copy.from = id;
    copy.mode = NULL;
    if (*is_archive)
        builder_put_copy(&b->stage->steps, b->step, copy, BUILDER_HELD);
    return ERR_NONE;
}

/* Copies the file @name of the folder @staged, or for "" all that it has. */
static int copy_staged(struct builder *b, const struct staged *staged, const char *name,
                       bool unpacks, struct err *err)
{
    struct translated_copy copy = describe_copy(b, false);
    struct text source = {0};
    bool is_archive = false;
    int rc = ERR_NONE;

    text_put(&source, "%s/", staged->name);
    translation_quote_path(name, &source);
    if (source.failed)
        rc = builder_lack_memory(err);
    if (rc == ERR_NONE && unpacks && strpbrk(name, BUILDER_WILDCARDS) == NULL)
        rc = copy_unpacked(b, source.data, name, &is_archive, err);
    if (rc == ERR_NONE && copy.mode == NULL)
        rc = build_files_change_mode(staged->path, b->step->copy.mode, err);
    copy.from = BUILDAH_STAGED;
    if (rc == ERR_NONE && !is_archive)
        builder_put_copy(&b->stage->steps, b->step, copy,
                         text_ends_with(copy.destination, "/") ? staged->name : source.data);
    text_free(&source);
    return rc;
}

static int copy_document(struct builder *b, const struct dockerfile_document *document,
                         struct err *err)
{
    struct staged staged;
    int rc = builder_stage_folder(b, &staged, err);

    if (rc == ERR_NONE)
        rc = builder_stage_document(&staged, document, 0644, err);
    return rc == ERR_NONE ? copy_staged(b, &staged, document->name, false, err) : rc;
}

static bool is_folder(int root, const char *path)
{
    int folder = os_root_open(root, path, O_PATH | O_DIRECTORY);

    if (folder >= 0)
        close(folder);
    return folder >= 0;
}

static int check_download(const struct staged *staged, const char *name, const char *checksum,
                          struct err *err)
{
    char path[PATH_MAX], digits[STORE_ID_TEXT];
    int rc = os_path_format(path, err, "%s/%s", staged->path, name);

    if (rc == ERR_NONE)
        rc = build_files_hash(path, digits, err);
    if (rc == ERR_NONE && strcmp(digits, checksum + strlen(IMAGE_DIGEST_PREFIX)) != 0)
        rc = err_set(err, ERR_INVALID, "the download has another checksum: sha256:%s", digits);
    return rc;
}

/* Copies the file or folder @path of @root by way of a staged copy. */
static int copy_chosen(struct builder *b, int root, const char *path,
                       const struct file_choice *choice, bool unpacks, struct err *err)
{
    const char *name = is_folder(root, path) ? "" : strrchr(path, '/') + 1;
    struct staged staged;
    int rc = builder_stage_folder(b, &staged, err);

    if (rc == ERR_NONE)
        rc = build_files_copy(root, path, choice, staged.path, err);
    if (rc != ERR_NONE || (name[0] != '\0' && patterns_match(choice->excluded, name)))
        return rc;
    if (b->step->copy.checksum[0] != '\0')
        rc = check_download(&staged, name, b->step->copy.checksum, err);
    return rc == ERR_NONE ? copy_staged(b, &staged, name, unpacks && name[0] != '\0', err) : rc;
}

/* With --parents, a @source keeps its path from the top, or from its "/./". */
static int copy_source_in_parts(struct builder *b, int root, const char *source, bool unpacks,
                                struct err *err)
{
    const struct dockerfile_copy *copy = &b->step->copy;
    const char *pivot = strstr(source, "/./");
    struct text included = {0}, excluded = {0}, top = {0};
    struct file_choice choice = {copy->keeps_parents ? &included : NULL, &excluded};
    json_t *paths = json_array();
    int rc = builder_find_source(root, copy->from == NULL, source, paths, err);

    for (size_t i = 0; i < json_array_size(copy->excluded); i++)
        patterns_add(json_string_value(json_array_get(copy->excluded, i)), &excluded);
    if (rc == ERR_NONE && copy->keeps_parents) {
        patterns_add(pivot != NULL ? pivot : source, &included);
        if (included.size == strlen("/\n")) /* the top itself */
            choice.included = NULL;
        text_put(&top, "%.*s", pivot != NULL ? (int)(pivot - source) : 0, source);
        (void)json_array_clear(paths);
        rc = top.failed ? builder_lack_memory(err) : build_files_find(root, top.data, paths, err);
    }
    if (included.failed || excluded.failed)
        rc = builder_lack_memory(err);
    for (size_t i = 0; rc == ERR_NONE && i < json_array_size(paths); i++)
        rc = copy_chosen(b, root, json_string_value(json_array_get(paths, i)), &choice, unpacks,
                         err);
    json_decref(paths);
    text_free(&included);
    text_free(&excluded);
    text_free(&top);
    return rc;
}

static int copy_download(struct builder *b, const char *url, struct err *err)
{
    const struct dockerfile_copy *copy = &b->step->copy;
    char id[STORE_ID_TEXT];
    int root = -1, rc;

    if (copy->checksum[0] == '\0' && !copy->unpacks_downloads && dockerfile_is_octal(copy->mode)) {
        builder_put_copy(&b->stage->steps, b->step, describe_copy(b, true), url);
        return ERR_NONE;
    }
    rc = builder_hold_files(
        b, (struct translated_copy){.destination = BUILDER_HELD "/", .is_add = true}, url, id, err);
    if (rc == ERR_NONE)
        rc = buildah_open_root(b->buildah, id, &root, err);
    if (rc != ERR_NONE)
        return rc;
    rc = copy_source_in_parts(b, root, BUILDER_HELD "/*", copy->unpacks_downloads, err);
    close(root);
    return rc;
}

static bool has_wildcard(const json_t *paths)
{
    for (size_t i = 0; i < json_array_size(paths); i++)
        if (strpbrk(json_string_value(json_array_get(paths, i)), BUILDER_WILDCARDS) != NULL)
            return true;
    return false;
}

static bool may_unpack_for_owner(const struct builder *b, int root, const json_t *paths)
{
    if (!b->step->copy.unpacks_files || b->step->copy.owner[0] == '\0')
        return false;
    for (size_t i = 0; i < json_array_size(paths); i++)
        if (!is_folder(root, json_string_value(json_array_get(paths, i))))
            return true;
    return false;
}

static void copy_listed(struct builder *b, json_t *list)
{
    struct translated_copy copy = describe_copy(b, b->step->copy.unpacks_files);

    copy.sources = list;
    if (json_array_size(list) > 0)
        translation_put_copy(&b->stage->steps, b->step, &copy);
    (void)json_array_clear(list);
}

/* buildah fails for a pattern that matches nothing, and takes each match as a pattern again, so it
 * finds no "[id].js". Adds @source to the @list if it can copy that. @root is -1 if the stage is
 * not open. */
static int copy_source(struct builder *b, int root, const char *source, json_t *list,
                       struct err *err)
{
    json_t *paths = json_array();
    struct text clean = {0};
    int rc =
        root >= 0 ? builder_find_source(root, root == b->context, source, paths, err) : ERR_NONE;
    bool is_found = root < 0 || json_array_size(paths) > 0;

    text_put(&clean, "/");
    patterns_clean_path(source, &clean);
    if (rc == ERR_NONE && (has_wildcard(paths) || may_unpack_for_owner(b, root, paths))) {
        copy_listed(b, list);
        rc = copy_source_in_parts(b, root, source, b->step->copy.unpacks_files, err);
    } else if (rc == ERR_NONE && is_found &&
               (clean.failed ||
                json_array_append_new(list, json_string_nocheck(clean.data)) != 0)) {
        rc = builder_lack_memory(err);
    }
    text_free(&clean);
    json_decref(paths);
    return rc;
}

static bool needs_parts(const struct dockerfile_copy *copy)
{
    return copy->keeps_parents || json_array_size(copy->excluded) > 0 ||
           !dockerfile_is_octal(copy->mode);
}

int build_copy_add(struct builder *b, struct err *err)
{
    const struct dockerfile_copy *copy = &b->step->copy;
    int root = copy->from == NULL ? b->context : -1, rc = ERR_NONE;
    json_t *list = json_array(); /* of the sources that buildah can copy itself */

    if (copy->from != NULL && (has_wildcard(copy->sources) || needs_parts(copy)))
        rc = buildah_open_root(b->buildah, b->stages[copy->from->number].id, &root, err);
    for (size_t i = 0; rc == ERR_NONE && i < json_array_size(copy->sources); i++) {
        const char *source = json_string_value(json_array_get(copy->sources, i));

        if (dockerfile_is_url(source)) {
            copy_listed(b, list);
            rc = copy_download(b, source, err);
        } else if (needs_parts(copy)) {
            rc = copy_source_in_parts(b, root, source, copy->unpacks_files, err);
        } else {
            rc = copy_source(b, root, source, list, err);
        }
    }
    copy_listed(b, list);
    for (const struct dockerfile_document *d = copy->documents; d != NULL && rc == ERR_NONE;
         d = d->next)
        rc = copy_document(b, d, err);
    if (root >= 0 && root != b->context)
        close(root);
    json_decref(list);
    return rc;
}
