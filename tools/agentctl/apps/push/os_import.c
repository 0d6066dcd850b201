#include "tools/agentctl/apps/push/os_import.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/objects/os_git_reader.h"
#include "proto/base/encoding.h"
#include "proto/base/unicode.h"

int import_run_git(const struct git_repo *repo, const struct git_call *call, const char *what,
                   struct child_result *result, struct err *err)
{
    int rc;

    memset(result, 0, sizeof *result);
    rc = git_run(repo, call, result, err);
    return rc == ERR_NONE && result->status != 0 ? git_failed(result, ERR_IO, err, what) : rc;
}

int import_read_id(const struct git_repo *repo, const struct git_call *call, const char *what,
                   char id[COMMIT_TEXT], struct err *err)
{
    struct child_result result;
    int rc = import_run_git(repo, call, what, &result, err);

    if (rc == ERR_NONE && result.output_size != COMMIT_TEXT)
        rc = err_set(err, ERR_INVALID, "cannot %s: Git printed no SHA-1 id", what);
    if (rc == ERR_NONE)
        snprintf(id, COMMIT_TEXT, "%.*s", COMMIT_TEXT - 1, result.output);
    child_result_free(&result);
    return rc;
}

static bool is_submodule(const void *context, const char *record)
{
    (void)context;
    return strncmp(record, "160000 ", strlen("160000 ")) == 0;
}

int import_list_submodules(const struct git_repo *repo, const char *tree,
                           struct child_result *result, struct err *err)
{
    const struct git_call call = {.args = {"ls-tree", "-r", "-z", "--full-tree", tree},
                                  .keep = is_submodule,
                                  .output_max = IMPORT_LISTING_MAX};

    return import_run_git(repo, &call, "list the app's files", result, err);
}

static json_t *copy_with_lf(char *text, size_t size, bool keeps_cr)
{
    bool needs_decoding = memchr(text, '\0', size) != NULL;

    if (needs_decoding || (keeps_cr && newline_is_cr(text, size)))
        return json_stringn_nocheck(text, size);
    return json_stringn_nocheck(text, newline_convert(text, size, NEWLINE_ANY_CR));
}

int import_read_files(const struct git_repo *repo, const char *tree, const char *folder,
                      json_t *files, struct err *err)
{
    return import_read_texts(repo, tree, folder, false, files, err);
}

int import_read_texts(const struct git_repo *repo, const char *tree, const char *folder,
                      bool keeps_cr, json_t *files, struct err *err)
{
    struct git_reader reader = {.repo = repo, .what = "read the app's files"};
    struct git_objects objects = {0};
    const char *path;
    json_t *unused;
    size_t next = 0;
    int rc;

    json_object_foreach(files, path, unused)
        git_objects_add(&objects, "%s:%s%s%s", tree, folder, folder[0] && path[0] ? "/" : "", path);
    rc = files != NULL ? git_reader_read(&reader, &objects, GIT_PUSH_MAX, err)
                       : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    git_reader_close(&reader);
    json_object_foreach(files, path, unused)
    {
        const struct git_object *object;

        if (rc != ERR_NONE || objects.items == NULL)
            break;
        object = &objects.items[next++];
        if (object->type == GIT_BLOB) /* its data lies in objects.output, which may be changed */
            json_object_set_new(files, path,
                                copy_with_lf((char *)object->data, object->size, keeps_cr));
        else if (object->type != GIT_MISSING && path[0] == '\0')
            json_object_set_new(files, path, json_string(object->id));
    }
    git_objects_free(&objects);
    return rc;
}

int import_list_files(const struct git_repo *repo, const char *tree, json_t *listing,
                      struct err *err)
{
    const struct git_call call = {.args = {"ls-tree", "-r", "-z", "--full-tree", tree},
                                  .output_max = IMPORT_LISTING_MAX};
    struct child_result result;
    int rc = import_run_git(repo, &call, "list the app's files", &result, err);

    for (size_t at = 0; rc == ERR_NONE && at < result.output_size;) {
        const char *record = result.output + at; /* "MODE blob ID\tPATH" */
        size_t length = strcspn(record, "\t");

        if (json_object_set_new_nocheck(listing, record + length + 1,
                                        json_stringn(record, length)) != 0)
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        at += strlen(record) + 1;
    }
    child_result_free(&result);
    return rc;
}

static bool put_file(json_t *document, const struct desired_file *file)
{
    json_t *text = json_stringn(file->data, file->size);
    char *encoded;

    if (text != NULL)
        return json_object_set_new(json_object_get(document, "files"), file->path, text) == 0;
    encoded = malloc(BASE64_TEXT(file->size));
    if (encoded == NULL)
        return false;
    base64_encode(BASE64_STANDARD, file->data, file->size, encoded);
    text = json_string(encoded);
    free(encoded);
    return json_object_set_new(json_object_get(document, "binaryFiles"), file->path, text) == 0;
}

int import_read_commit(const struct git_repo *repo, const char *commit, json_t **document,
                       struct err *err)
{
    struct git_tree *files = NULL;
    const struct desired_file *list;
    size_t count;
    int rc = git_read_tree(repo, commit, &files, err);

    if (rc != ERR_NONE)
        return rc;
    list = git_tree_files(files, &count);
    *document = json_pack("{s:s, s:{}, s:{}}", "commit", commit, "files", "binaryFiles");
    for (size_t i = 0; i < count && rc == ERR_NONE; i++)
        if (desired_wants(list[i].path) && !put_file(*document, &list[i]))
            rc = err_set(err, ERR_NOMEM, "read %s: %s", list[i].path, err_text(ERR_NOMEM));
    git_tree_free(files);
    return rc;
}

void import_changes_add(struct import_changes *changes, const char *path, const char *content)
{
    struct git_change *at = changes->list;

    while (at < changes->list + changes->count && strcmp(at->path, path) != 0)
        at++;
    assert(at < changes->list + sizeof changes->list / sizeof changes->list[0]);
    if (at == changes->list + changes->count)
        changes->count++;
    *at = (struct git_change){.path = path, .content = content};
    changes->is_unchanged = false;
}

int import_changes_add_texts(const struct import_changes *changes, json_t *files, struct err *err)
{
    for (const struct git_change *at = changes->list; at < changes->list + changes->count; at++)
        if (at->content != NULL &&
            json_object_set_new(files, at->path, json_string(at->content)) != 0)
            return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

void import_changes_free(struct import_changes *changes)
{
    text_free(&changes->manifest);
    text_free(&changes->settings);
    text_free(&changes->steps);
    text_free(&changes->pins);
    text_free(&changes->secret);
    text_free(&changes->openings);
    text_free(&changes->notes);
    text_free(&changes->notice);
    free(changes->login.document);
    json_decref(changes->clear_variables);
    json_decref(changes->earlier_secrets);
}
