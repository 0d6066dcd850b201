#include "tools/agentctl/apps/catalog/catalog.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/yaml/report.h"
#include "proto/base/unicode.h"
#include "tools/agentctl/generate/yaml_text.h"

#define ENTRIES "catalog/"
#define ENTRY_FILE "/entry.yaml"
#define APP_FOLDER "appFolder" /* the key that loading adds to an entry with files of an app */
#define NOTE_SIZE (DESIRED_PATH_MAX + 32)

static int parse_file(struct catalog *catalog, const struct embedded_file *file,
                      const struct tree_document **documents, struct err *err)
{
    return tree_parse(&catalog->patcher.arena, file->name, file->text, strlen(file->text),
                      documents, err);
}

void catalog_substitute(const char *text, const char *const *words, struct text *out)
{
    while (*text != '\0') {
        const char *const *word = words;

        while (*word != NULL && !text_starts_with(text, *word))
            word += 2;
        if (*word != NULL) {
            text_put(out, "%s", word[1]);
            text += strlen(word[0]);
        } else {
            text_append(out, text++, 1);
        }
    }
}

static bool is_entry_file(const struct embedded_file *file)
{
    return strcmp(strchr(file->name + strlen(ENTRIES), '/'), ENTRY_FILE) == 0;
}

/* The folder of the entry @file, if that has other files too; otherwise NULL. */
static const char *find_app_folder(struct catalog *catalog, const struct embedded_file *file)
{
    size_t length = (size_t)(strrchr(file->name, '/') - file->name) + 1; /* with that slash */

    for (int i = 0; i < catalog_file_count; i++) {
        const char *folder;

        if (&catalog_files[i] == file || strncmp(catalog_files[i].name, file->name, length) != 0)
            continue;
        folder = arena_text(&catalog->patcher.arena, file->name, length);
        catalog->patcher.failed |= folder == NULL;
        return folder;
    }
    return NULL;
}

/* A copy of an entry has another name than its folder, so each entry records its folder. */
static void append_entry(struct catalog *catalog, const char *name, const struct tree_node *root,
                         const char *app_folder)
{
    const struct tree_node folder = {.kind = TREE_SCALAR, .text = app_folder};
    struct patch_parent entry = {.node.kind = TREE_MAP};

    for (const struct tree_node *field = root->first; field != NULL; field = field->next)
        patch_append(&catalog->patcher, &entry, field->key, field);
    if (app_folder != NULL)
        patch_append(&catalog->patcher, &entry, APP_FOLDER, &folder);
    patch_append(&catalog->patcher, &catalog->entries, name, &entry.node);
}

/* The entry's name is @base up to its first slash. */
static int load_entry(struct catalog *catalog, const struct embedded_file *file, const char *base,
                      struct err *err)
{
    const char *name = arena_text(&catalog->patcher.arena, base, strcspn(base, "/"));
    const char *const words[] = {"@NAME@", name, NULL};
    const struct tree_document *documents = NULL;
    struct text text = {0};
    int rc;

    if (name == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    catalog_substitute(file->text, words, &text);
    if (text.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    else
        rc = tree_parse(&catalog->patcher.arena, file->name, text.data, text.size, &documents, err);
    text_free(&text);
    if (rc != ERR_NONE)
        return rc;
    if (documents == NULL || tree_text(documents->root, "summary")[0] == '\0')
        return err_set(err, ERR_INVALID, "%s has no summary", file->name);
    append_entry(catalog, name, documents->root, find_app_folder(catalog, file));
    if (catalog->patcher.failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

int catalog_load(struct catalog *catalog, struct err *err)
{
    int rc = ERR_NONE;

    catalog->entries.node.kind = TREE_MAP;
    for (int i = 0; i < catalog_file_count && rc == ERR_NONE; i++)
        if (is_entry_file(&catalog_files[i]))
            rc = load_entry(catalog, &catalog_files[i], catalog_files[i].name + strlen(ENTRIES),
                            err);
    return rc;
}

int catalog_load_copy(struct catalog *catalog, const char *entry, const char *name, struct err *err)
{
    char path[DESIRED_PATH_MAX];

    snprintf(path, sizeof path, ENTRIES "%.63s" ENTRY_FILE, entry);
    for (int i = 0; i < catalog_file_count; i++)
        if (strcmp(catalog_files[i].name, path) == 0)
            return load_entry(catalog, &catalog_files[i], name, err);
    return catalog_refuse_name(catalog, entry, err);
}

void catalog_free(struct catalog *catalog)
{
    arena_free(&catalog->patcher.arena);
}

const struct tree_node *catalog_find(const struct catalog *catalog, const char *name)
{
    return tree_get(&catalog->entries.node, name);
}

int catalog_refuse_name(struct catalog *catalog, const char *name, struct err *err)
{
    const struct tree_node *entries = &catalog->entries.node;
    const char **names = arena_array(&catalog->patcher.arena, entries->count + 1, sizeof *names);
    const char *similar;
    size_t count = 0;

    if (names == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    for (const struct tree_node *entry = entries->first; entry != NULL; entry = entry->next)
        names[count++] = entry->key;
    similar = report_suggest(name, names);
    if (similar != NULL)
        return err_set(err, ERR_NOTFOUND, "the catalogue has no \"%.63s\". Did you mean %s?", name,
                       similar);
    return err_set(err, ERR_NOTFOUND,
                   "the catalogue has no \"%.63s\". Run add without a name to list it", name);
}

bool catalog_is_app(const struct tree_node *entry)
{
    return tree_get(entry, APP_FOLDER) != NULL;
}

const char *catalog_path_of(const struct tree_node *entry, const struct embedded_file *file)
{
    const char *folder = tree_text(entry, APP_FOLDER);
    bool is_inside = folder[0] != '\0' && text_starts_with(file->name, folder);

    return is_inside && !is_entry_file(file) ? file->name + strlen(folder) : NULL;
}

/* ---- what a manifest was made of ---- */

static uint64_t hash_text(const char *text)
{
    size_t size = strlen(text), bom = utf8_bom_length(text, size);

    return generated_hash(text + bom, size - bom);
}

bool catalog_is_same_text(const char *a, const char *b)
{
    return hash_text(a) == hash_text(b);
}

static void describe_file(const char *path, const char *text, char note[NOTE_SIZE])
{
    snprintf(note, NOTE_SIZE, "%016" PRIx64 " %s", hash_text(text), path);
}

static bool has_note(const char *manifest, const char *label, const char *value)
{
    for (const char *line = manifest; *line != '\0'; line = yaml_next_line(line))
        if (strcspn(line, "\r\n") == strlen(label) + strlen(value) &&
            text_starts_with(line, label) && text_starts_with(line + strlen(label), value))
            return true;
    return false;
}

bool catalog_has_written(const char *manifest, const char *name)
{
    return manifest != NULL && generated_state(manifest, strlen(manifest)) == GENERATED_INTACT &&
           has_note(manifest, "# entry: ", name);
}

bool catalog_has_variant(const char *manifest, const char *when)
{
    return has_note(manifest, "# variant: ", when);
}

bool catalog_has_file(const char *manifest, const char *path, const char *text)
{
    char note[NOTE_SIZE];

    describe_file(path, text, note);
    return has_note(manifest, "# file: ", note);
}

/* @note has today's checksum, so a later change of the file ends the exception. */
static const char *find_former_note(const struct tree_node *entry, const char *note)
{
    for (const struct tree_node *file = patch_first(tree_get(entry, "reworded")); file != NULL;
         file = file->next)
        if (strcmp(tree_text(file, "is"), note) == 0)
            return tree_text(file, "was");
    return note;
}

static void put_notes(const struct catalog_parts *parts, struct text *out)
{
    text_put(out, "# Written by agentctl add. Your changes go into settings.yaml: see "
                  "docs/catalog.md.\n");
    text_put(out, "# entry: %s\n", parts->list[0]->key);
    for (size_t i = 1; i < parts->count; i++)
        text_put(out, "# variant: %s\n", tree_text(parts->list[i], "when"));
    for (int i = 0; i < catalog_file_count; i++) {
        const char *path = catalog_path_of(parts->list[0], &catalog_files[i]);
        char note[NOTE_SIZE];

        if (path == NULL || !text_starts_with(path, "files/"))
            continue;
        describe_file(path, catalog_files[i].text, note);
        text_put(out, "# file: %s\n",
                 parts->has_former_wording ? find_former_note(parts->list[0], note) : note);
    }
}

/* ---- its documents ---- */

static void put_document(struct catalog *catalog, const struct catalog_parts *parts,
                         const struct tree_node *root, struct text *out)
{
    /* Only workloads and Routes are taken. */
    if (settings_section(root)[0] == '\0')
        return;
    for (size_t i = 0; i < parts->count && root != NULL; i++)
        root = settings_apply(&catalog->patcher, parts->list[i], root);
    if (root == NULL)
        return;
    text_put(out, "---\n");
    for (const struct tree_node *field = root->first; field != NULL; field = field->next)
        yaml_put_entry(out, 0, field->key, field);
}

int catalog_write_manifest(struct catalog *catalog, const struct catalog_parts *parts,
                           struct text *out, struct err *err)
{
    struct text body = {0};
    int rc = ERR_NONE;

    put_notes(parts, &body);
    for (int i = 0; i < catalog_file_count && rc == ERR_NONE; i++) {
        const char *path = catalog_path_of(parts->list[0], &catalog_files[i]);
        const struct tree_document *documents = NULL;

        if (path == NULL || strchr(path, '/') != NULL || !text_ends_with(path, ".yaml"))
            continue;
        rc = parse_file(catalog, &catalog_files[i], &documents, err);
        for (; rc == ERR_NONE && documents != NULL; documents = documents->next)
            put_document(catalog, parts, documents->root, &body);
    }
    if (rc == ERR_NONE && !body.failed)
        generated_write(body.data, out);
    if (body.failed || out->failed || catalog->patcher.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    text_free(&body);
    return rc;
}
