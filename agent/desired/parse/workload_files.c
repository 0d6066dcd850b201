/* Reads spec.files: texts, files of the repository, and whole folders of it. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/parse/build.h"
#include "agent/desired/yaml/formats.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

/* One entry of spec.files while it is read. */
struct entry {
    const struct object *object;
    const struct kind_workload *spec;
    struct workload_item *item;
    const struct kind_file *written;
    char path[SCHEMA_PATH_MAX]; /* of its field content or source */
};

static const struct kind_file *entry_at(const struct kind_workload *spec, size_t index)
{
    return (const struct kind_file *)spec->files.items + index;
}

static struct source_folder find_folder(const struct object *object,
                                        const struct kind_file *written)
{
    if (written->source == NULL)
        return (struct source_folder){0};
    return build_source_folder(object->build, object->app, written->source);
}

bool workload_has_file(const struct object *object, const struct kind_workload *spec,
                       const char *path)
{
    for (size_t i = 0; i < spec->files.count; i++) {
        const struct kind_file *written = entry_at(spec, i);
        size_t len = strlen(written->path);
        char source[2 * DESIRED_PATH_MAX];

        if (strcmp(written->path, path) == 0)
            return true;
        if (written->source == NULL || strncmp(written->path, path, len) != 0 || path[len] != '/')
            continue;
        snprintf(source, sizeof source, "%s%s", written->source, path + len);
        if (build_source(object->build, object->app, source) != NULL ||
            build_source_folder(object->build, object->app, source).count > 0)
            return true;
    }
    return false;
}

/* Whether the file is source code, in which $PORT means something to its interpreter. */
static bool is_script(const struct desired_content *content)
{
    static const char *const endings[] = {".sh", ".bash", ".py", ".js", ".mjs", ".php", ".pl"};

    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++)
        if (text_ends_with(content->path, endings[i]))
            return true;
    return strncmp(content->text, "#!", 2) == 0;
}

static int read_template(const struct entry *entry, struct desired_content *content)
{
    struct workload_item *item = entry->item;
    bool references = item->workload.references;
    struct need *const *known = item->needs.end;
    int rc;

    item->workload.references = false;
    rc = workload_text(entry->object, entry->spec, item, entry->path, PLACE_FILE, content->text,
                       &content->text);
    for (struct need *need = known != NULL ? *known : item->needs.first; need != NULL;
         need = need->next)
        need->reload = content->change != DESIRED_CHANGE_RESTART;
    content->references = item->workload.references;
    item->workload.references = references || content->references;
    if (rc == 0)
        rc = workload_check_placeholders(entry->object, entry->spec, entry->path, content->text,
                                         &content->placeholders);
    if (rc == 0)
        rc = workload_check_variables(entry->object, entry->spec, entry->path, content->text,
                                      is_script(content));
    return rc;
}

/* Reports a file that was saved in a way that its program is unlikely to read. */
static int check_source(const struct entry *entry, const struct desired_file *file,
                        const struct desired_content *content)
{
    const struct object *object = entry->object;
    const char *source = file->path + strlen("apps//files/") + strlen(object->app);
    bool is_named = strcmp(source, entry->written->source) == 0; /* and not just in a folder */
    struct unicode_text text;
    int rc = 0;

    if (content->bytes == NULL)
        return line_ends_check(object, entry->path, source, content);
    (void)unicode_decode(file->data, file->size, &text);
    if (text.is_converted && text.has_mark) /* without one, it may be a table of numbers */
        rc = note_add(object->build, is_named, object->file, object->root, entry->path,
                      "%s: %s is %s: save it as UTF-8", entry->path, file->path, text.encoding);
    unicode_text_free(&text);
    return rc;
}

/* Fills @content from @file, or from the entry's own text if that is NULL. */
static int read_content(const struct entry *entry, const char *path,
                        const struct desired_file *file, struct desired_content *content)
{
    struct arena *arena = entry->object->build->arena;
    const struct kind_file *written = entry->written;
    char digest[sizeof "binary 0123456789abcdef"];
    int rc;

    *content = (struct desired_content){.path = path,
                                        .text = written->content,
                                        .mode = 0440,
                                        .quotes_secrets = written->quotes_secrets,
                                        .change = (enum desired_change)written->change};
    if (written->mode != NULL)
        content->mode = (uint32_t)schema_value(&format_mode, written->mode);
    if (file != NULL)
        content->text = build_source_text(entry->object->build, file);
    if (content->text != NULL && file != NULL && strlen(content->text) != file->size) {
        content->bytes = content->text;
        content->size = file->size;
        snprintf(digest, sizeof digest, "binary %016" PRIx64, hash64(file->data, file->size));
        content->text = arena_text(arena, digest, strlen(digest));
    }
    if (content->text == NULL)
        return report_no_memory(&entry->object->build->report);
    rc = file != NULL ? check_source(entry, file, content) : 0;
    if (rc != 0)
        return rc;
    if (content->bytes != NULL)
        return object_uses(entry->object, entry->path, SCHEMA_0_2);
    return written->template ? read_template(entry, content) : 0;
}

/* Whether an entry of its own, for this file or a folder closer to it, provides @path. */
static bool is_overridden(const struct entry *entry, const char *path)
{
    for (size_t i = 0; i < entry->spec->files.count; i++) {
        const char *other = entry_at(entry->spec, i)->path;
        size_t len = strlen(other);

        if (len > strlen(entry->written->path) && strncmp(other, path, len) == 0 &&
            (path[len] == '\0' || path[len] == '/'))
            return true;
    }
    return false;
}

static int read_folder(const struct entry *entry, const struct source_folder *folder,
                       struct desired_content *files, size_t *count)
{
    const struct object *object = entry->object;
    int rc = object_uses(object, entry->path, SCHEMA_0_2);

    for (size_t i = 0; i < folder->count && rc == 0; i++) {
        const char *name = folder->files[i]->path + folder->prefix_len;
        const char *path =
            build_text(object->build, object->build->arena, "%s/%s", entry->written->path, name);

        if (!format_has_plain_parts(name)) /* Git makes no other names, but can store them */
            return object_error(object, entry->path, "the folder has a file with .. in its path");
        if (!is_overridden(entry, path))
            rc = read_content(entry, path, folder->files[i], &files[(*count)++]);
    }
    return rc;
}

static int read_entry(struct entry *entry, size_t index, struct desired_content *files,
                      size_t *count)
{
    const struct object *object = entry->object;
    const struct kind_file *written = entry_at(entry->spec, index);
    struct source_folder folder = find_folder(object, written);
    const struct desired_file *file = NULL;

    entry->written = written;
    snprintf(entry->path, sizeof entry->path, "spec.files[%zu]", index);
    if ((written->content != NULL) == (written->source != NULL))
        return object_error(object, entry->path, "expected exactly one of content and source");
    if (written->change == DESIRED_CHANGE_HOOK && !entry->item->workload.cron &&
        entry->item->workload.pre_reload.command == NULL)
        return object_error(object, entry->path, "onChange: Hook needs spec.lifecycle.preReload");
    for (size_t j = 0; j < index; j++)
        if (strcmp(entry_at(entry->spec, j)->path, written->path) == 0)
            return object_error(object, entry->path, "the path %s is listed twice", written->path);
    snprintf(entry->path, sizeof entry->path, "spec.files[%zu].%s", index,
             written->content != NULL ? "content" : "source");
    if (folder.count > 0)
        return read_folder(entry, &folder, files, count);
    if (written->source != NULL) {
        file = build_source(object->build, object->app, written->source);
        if (file == NULL)
            return object_error(object, entry->path,
                                "there is no file apps/%s/files/%s in the repository", object->app,
                                written->source);
    }
    return read_content(entry, written->path, file, &files[(*count)++]);
}

int workload_files(const struct object *object, const struct kind_workload *spec,
                   struct workload_item *item)
{
    struct entry entry = {.object = object, .spec = spec, .item = item};
    struct desired_content *files;
    size_t room = 0, count = 0;

    for (size_t i = 0; i < spec->files.count; i++) {
        size_t in_folder = find_folder(object, entry_at(spec, i)).count;

        room += in_folder > 0 ? in_folder : 1;
    }
    if (room > DESIRED_WRITTEN_MAX)
        return object_error(object, "spec.files",
                            "its folders have %zu files; expected at most %d, because they are "
                            "kept in memory",
                            room, DESIRED_WRITTEN_MAX);
    files = arena_array(object->build->arena, room, sizeof *files);
    if (files == NULL)
        return report_no_memory(&object->build->report);
    for (size_t i = 0; i < spec->files.count; i++)
        read_entry(&entry, i, files, &count);
    item->workload.files = files;
    item->workload.file_count = count;
    item->workload.reload_signal = kind_signals[spec->reload_signal];
    return 0;
}
