/* Builds a tree that changes some files, without a working tree. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/objects/os_git_reader.h"
#include "agent/deploy/git/os_git_run.h"

#define TREE_MAX ((size_t)1024 * 1024) /* bytes of one tree */
#define ENTRY_MAX (DESIRED_PATH_MAX + 64)
#define WHAT "write a folder"

/* One git reads all folders, and another one writes them. */
struct editor {
    struct git_reader reader;
    struct child_dialogue *writer;
};

/* Appends the entries of the folder @path ("" for the root) of @base, but for @left_out, as git
 * mktree reads them. There are none if the folder does not exist. */
static int list_folder(struct editor *editor, const char *base, const char *path,
                       const char *left_out, struct text *list, struct err *err)
{
    struct git_objects folder = {0};
    struct git_entries entries = {0};
    struct git_entry entry;
    int rc;

    if (base[0] == '\0')
        return ERR_NONE;
    git_objects_add(&folder, "%s:%s", base, path);
    rc = git_reader_read(&editor->reader, &folder, TREE_MAX, err);
    if (rc == ERR_NONE && folder.items[0].type == GIT_TREE)
        entries = git_entries_begin(&folder.items[0]);
    while (git_entries_next(&entries, &entry)) {
        const char *type = entry.kind == GIT_ENTRY_FOLDER      ? "tree"
                           : entry.kind == GIT_ENTRY_SUBMODULE ? "commit"
                                                               : "blob";

        if (strcmp(entry.name, left_out) != 0)
            text_put(list, "%o %s %s\t%s%c", entry.mode, type, entry.id, entry.name, '\0');
    }
    if (entries.is_malformed)
        rc = err_set(err, ERR_INVALID, "the folder \"%s\" of %.10s is malformed", path, base);
    git_objects_free(&folder);
    return rc;
}

static bool has_line(void *context, const char *output, size_t size)
{
    (void)context;
    return memchr(output, '\n', size) != NULL;
}

/* An empty record ends the @list. mktree does not look for new packs, so it would miss the objects
 * that git gc has packed since its start. */
static int write_folder(struct editor *editor, const struct text *list, char tree[COMMIT_TEXT],
                        struct err *err)
{
    const struct git_call call = {.args = {"mktree", "-z", "--batch", "--missing"}};
    const struct child_question question = {.input = list->data,
                                            .input_size = list->size,
                                            .output_max = COMMIT_TEXT,
                                            .is_answered = has_line};
    struct child_result answer;
    int rc;

    if (list->failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    rc = git_ask(editor->reader.repo, &call, &editor->writer, &question, &answer, err, WHAT);
    if (rc != ERR_NONE)
        return rc;
    (void)git_take_line(answer.output, tree, COMMIT_TEXT);
    child_result_free(&answer);
    return ERR_NONE;
}

/* Writes the tree of the folder @path with @entry, "MODE TYPE ID\tNAME", which replaces any entry
 * of that name, or else only @removes that. */
static int put_entry(struct editor *editor, const char *base, const char *path, const char *entry,
                     bool removes, char tree[COMMIT_TEXT], struct err *err)
{
    struct text list = {0};
    int rc = list_folder(editor, base, path, strchr(entry, '\t') + 1, &list, err);

    if (!removes)
        (void)text_append(&list, entry, strlen(entry) + 1);
    (void)text_append(&list, "", 1);
    if (rc == ERR_NONE)
        rc = write_folder(editor, &list, tree, err);
    text_free(&list);
    return rc;
}

/* All other entries are from the base, or have just been written. */
static int check_given_object(struct editor *editor, const struct git_change *change,
                              struct err *err)
{
    bool is_submodule = change->kind != NULL && text_ends_with(change->kind, " commit");
    struct git_objects given = {0};
    int rc;

    if (change->tree == NULL || change->tree[0] == '\0' || is_submodule)
        return ERR_NONE;
    git_objects_add(&given, "%s", change->tree);
    rc = git_reader_identify(&editor->reader, &given, err);
    if (rc == ERR_NONE && given.items[0].type == GIT_MISSING)
        rc = err_set(err, ERR_IO, "cannot write %s: the repository lacks its object %.10s",
                     change->path, change->tree);
    git_objects_free(&given);
    return rc;
}

static int apply_change(struct editor *editor, const char *base, const struct git_change *change,
                        char id[COMMIT_TEXT], struct err *err)
{
    struct git_call call = {.args = {"hash-object", "-w", "--stdin"}, .input = change->content};
    char path[DESIRED_PATH_MAX], entry[ENTRY_MAX];
    const char *mode = change->content != NULL ? "100644 blob" : "040000 tree";
    char *slash = path;
    int n = snprintf(path, sizeof path, "%s", change->path);
    int rc = n > 0 && (size_t)n < sizeof path ? ERR_NONE
                                              : err_set(err, ERR_LIMIT, "the path is too long");

    if (rc == ERR_NONE)
        rc = check_given_object(editor, change, err);
    if (change->kind != NULL)
        mode = change->kind;
    snprintf(id, COMMIT_TEXT, "%s", change->tree != NULL ? change->tree : "");
    if (rc == ERR_NONE && change->content != NULL) {
        call.input_size = strlen(change->content);
        rc = git_do_for_id(editor->reader.repo, &call, id, ERR_IO, err, "write the file");
    }
    while (rc == ERR_NONE && slash != NULL) { /* from the file's folder up to the top */
        bool removes = id[0] == '\0';

        slash = strrchr(path, '/');
        snprintf(entry, sizeof entry, "%s %s\t%s", mode, id, slash != NULL ? slash + 1 : path);
        *(slash != NULL ? slash : path) = '\0';
        rc = put_entry(editor, base, path, entry, removes, id, err);
        mode = "040000 tree";
    }
    return rc;
}

int git_change_tree(const struct git_repo *repo, const char *base, const struct git_change *changes,
                    size_t count, char tree[COMMIT_TEXT], struct err *err)
{
    char before[COMMIT_TEXT], name[COMMIT_TEXT + sizeof "^{tree}"];
    const struct git_call find = {.args = {"rev-parse", "--verify", name}};
    struct editor editor = {.reader = {.repo = repo, .what = "read a folder"}};
    int rc = ERR_NONE;

    snprintf(name, sizeof name, "%s^{tree}", base);
    if (count == 0)
        return git_do_for_id(repo, &find, tree, ERR_IO, err, "look up a tree");
    snprintf(tree, COMMIT_TEXT, "%s", base);
    for (size_t i = 0; i < count && rc == ERR_NONE; i++) {
        memcpy(before, tree, COMMIT_TEXT);
        rc = apply_change(&editor, before, &changes[i], tree, err);
    }
    git_reader_close(&editor.reader);
    child_dialogue_end(editor.writer);
    return rc;
}
