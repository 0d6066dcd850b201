/* agentctl diff: what another state would change. Both sides are parsed here, by the parser that
 * agentd has. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "agent/desired/desired.h"
#include "agent/desired/diff.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_terminal.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/lib/app_revisions.h"
#include "tools/agentctl/lib/commit_files.h"
#include "tools/agentctl/repository/files/diff_folders.h"
#include "tools/agentctl/repository/files/diff_lines.h"
#include "tools/agentctl/repository/files/os_tree.h"

#define DIFF_TROUBLE 2 /* as flux and diff: 0 the same, 1 differs, more is an error */

struct side {
    char commit[64]; /* "" for a folder, or where nothing is applied */
    struct commit_files of_commit;
    struct os_tree *of_folder;
    const struct desired_file *files; /* borrowed from one of these two */
    size_t count;
    struct desired *desired;
    json_t *references; /* of folders of kustomize */
    json_t *blobs;      /* of all files; NULL: there are none of kustomize, or nobody knows */
};

static int trouble(const struct err *err)
{
    int status = err_exit_status(err->code);

    fprintf(stderr, "agentctl diff: %s\n", err->text);
    return status > 1 ? status : DIFF_TROUBLE;
}

/* The state at @path of the API: the documents of a commit. */
static int read_commit(const struct context *context, const char *path, struct side *side,
                       struct err *err)
{
    json_t *document = NULL;
    int rc = client_request(context, "GET", path, NULL, &document, NULL, err);

    if (rc != ERR_NONE)
        return rc;
    snprintf(side->commit, sizeof side->commit, "%s", member_string(document, "commit"));
    rc = commit_files_read(document, &side->of_commit, err);
    side->files = side->of_commit.list;
    side->count = side->of_commit.count;
    if (rc == ERR_NONE)
        rc = desired_parse(side->commit[0] != '\0' ? side->commit : NO_COMMIT, side->files,
                           side->count, &side->desired, NULL, err);
    side->references = folders_references(side->files, side->count);
    side->blobs = json_incref(json_object_get(document, "blobs"));
    json_decref(document);
    return rc;
}

static int read_folder(const char *folder, struct side *side, char **report, struct err *err)
{
    int rc = os_tree_read(folder, &side->of_folder, err);

    if (rc == ERR_NONE)
        rc = os_tree_identify(side->of_folder, folder, err);
    if (rc != ERR_NONE)
        return rc;
    side->files = os_tree_files(side->of_folder, &side->count);
    rc = desired_parse(NO_COMMIT, side->files, side->count, &side->desired, report, err);
    side->references = folders_references(side->files, side->count);
    side->blobs = folders_any(side->files, side->count) ? folders_blobs(folder) : NULL;
    return rc;
}

/* "~ Workload web (env, ports)" */
static json_t *change_json(char *line)
{
    char *open = strchr(line, '(');
    char *kind = line + 2;
    char *name = strchr(kind, ' ');
    json_t *fields = json_array();
    const char *word = line[0] == '+' ? "add" : line[0] == '-' ? "remove" : "change";

    if (name != NULL)
        *name++ = '\0';
    if (open != NULL && open > line) {
        char *rest = open + 1;
        char *field;
        open[-1] = '\0';
        rest[strcspn(rest, ")")] = '\0';
        while (line[0] == '~' && (field = strsep(&rest, ",")) != NULL)
            json_array_append_new(fields, json_string(field + strspn(field, " ")));
    }
    return json_pack("{s:s, s:s, s:s, s:o}", "change", word, "kind", kind, "name",
                     name != NULL ? name : "", "fields", fields);
}

static void show_json(const struct context *context, const struct side *from, const struct side *to,
                      char *diff)
{
    json_t *changes = json_array();
    char *line;

    while ((line = strsep(&diff, "\n")) != NULL)
        if (line[0] != '\0')
            json_array_append_new(changes, change_json(line));
    print_document(
        context, "Diff",
        json_pack("{s:s, s:s, s:o}", "from", from->commit, "to", to->commit, "changes", changes));
}

static void show_text(const struct context *context, char *diff)
{
    char *line;

    while ((line = strsep(&diff, "\n")) != NULL) {
        const char *color = line[0] == '+'   ? TERMINAL_GREEN
                            : line[0] == '-' ? TERMINAL_RED
                                             : TERMINAL_YELLOW;
        if (line[0] != '\0')
            printf("%s%s%s\n", context->color ? color : "", harmless(line),
                   context->color ? TERMINAL_RESET : "");
    }
}

/* Keeps the tabs, and lets no other control character reach the terminal. */
static void print_line(char *line)
{
    for (char *part; (part = strsep(&line, "\t")) != NULL;)
        printf("%s%s", harmless(part), line != NULL ? "\t" : "");
}

static int show_lines(const struct context *context, const struct side *from, const struct side *to,
                      struct err *err)
{
    const struct diff_tree old = {from->files, from->count, from->desired};
    const struct diff_tree new = {to->files, to->count, to->desired};
    struct text lines = {0};
    int rc = diff_lines(&old, &new, &lines, err);

    if (rc == ERR_NONE && lines.failed)
        rc = err_set(err, ERR_NOMEM, "compare: %s", err_text(ERR_NOMEM));
    if (lines.size > 0)
        putchar('\n');
    for (char *rest = lines.data, *line; (line = strsep(&rest, "\n")) != NULL && rest != NULL;) {
        bool color = context->color && (line[0] == '+' || line[0] == '-');

        if (color)
            fputs(line[0] == '+' ? TERMINAL_GREEN : TERMINAL_RED, stdout);
        print_line(line);
        puts(color ? TERMINAL_RESET : "");
    }
    text_free(&lines);
    return rc;
}

static int compare(const struct context *context, const struct side *from, const struct side *to)
{
    struct err err;
    char *diff;
    bool same;

    if (from->blobs != NULL && to->blobs != NULL) {
        folders_mix(from->desired, from->references, from->blobs);
        folders_mix(to->desired, to->references, to->blobs);
    }
    diff = desired_diff(from->desired, to->desired);
    same = diff != NULL && diff[0] == '\0';
    if (diff == NULL) {
        err_set(&err, ERR_NOMEM, "compare: %s", err_text(ERR_NOMEM));
        return trouble(&err);
    }
    if (context->json)
        show_json(context, from, to, diff);
    else if (!same && !context->quiet)
        show_text(context, diff);
    free(diff);
    if (!same && !context->json && !context->quiet &&
        show_lines(context, from, to, &err) != ERR_NONE)
        return trouble(&err);
    return same ? 0 : 1;
}

static void free_side(struct side *side)
{
    desired_free(side->desired);
    commit_files_free(&side->of_commit);
    os_tree_free(side->of_folder);
    json_decref(side->references);
    json_decref(side->blobs);
}

/* An app that is held back has had its turn, so its failed change counts as applied. If only that
 * sets what runs apart from the applied commit, @from becomes that commit. *@held, which the caller
 * frees, then has their differences. */
static int skip_held_back(const struct context *context, struct side *from, char **held,
                          struct err *err)
{
    json_t *status = client_get(context, "/v1/status", NULL);
    bool is_held =
        app_revisions_find_state(status, "failed") != NULL && !app_revisions_are_open(status);
    struct side applied = {.commit = ""};
    char path[sizeof from->commit + 16];
    int rc;

    json_decref(status);
    if (!is_held || from->commit[0] == '\0')
        return ERR_NONE;
    snprintf(path, sizeof path, "/v1/files?rev=%s", from->commit);
    rc = read_commit(context, path, &applied, err);
    if (rc == ERR_NONE)
        *held = desired_diff(from->desired, applied.desired);
    free_side(from);
    *from = applied;
    return rc;
}

static void show_held_back(const struct context *context, char *held)
{
    if (held == NULL || held[0] == '\0' || context->json || context->quiet)
        return;
    printf("Held back, which does not count as a difference (see agentctl status):\n");
    show_text(context, held);
}

static int cmd_diff(const struct context *context, int argc, char **argv)
{
    struct side from = {.commit = ""}, to = {.commit = ""};
    char path[256] = "/v1/files?rev=branch";
    char *report = NULL, *held = NULL;
    struct stat st;
    struct err err;
    int status;
    int rc;

    if (argc > 1)
        return usage("diff", "takes one folder or revision at most");
    rc = read_commit(context, "/v1/files", &from, &err);
    if (rc == ERR_NONE)
        rc = skip_held_back(context, &from, &held, &err);
    if (rc == ERR_NONE && argc == 1 && os_stat(argv[0], &st) == 0 && S_ISDIR(st.st_mode)) {
        rc = read_folder(argv[0], &to, &report, &err);
    } else if (rc == ERR_NONE) {
        if (argc == 1 && (strlen(argv[0]) > 100 || strcspn(argv[0], " ?#%&+") != strlen(argv[0])))
            return usage("diff", "\"%s\" is neither a folder nor a revision", argv[0]);
        if (argc == 1)
            snprintf(path, sizeof path, "/v1/files?rev=%s", argv[0]);
        rc = read_commit(context, path, &to, &err);
    }
    status = rc == ERR_NONE ? compare(context, &from, &to) : trouble(&err);
    if (rc == ERR_NONE)
        show_held_back(context, held);
    free(held);
    if (report != NULL)
        fputs(report, stderr);
    free(report);
    free_side(&from);
    free_side(&to);
    return status;
}

const struct command diff_command = {
    .name = "diff",
    .arguments = "[DIR | REV]",
    .summary = "show what a folder, a commit or the branch would change",
    .help = "Without an argument, shows the changes on the branch that are not applied yet.\n"
            "The changed objects come first, then the changed lines of workloads' files.\n"
            "Exit status: 0 no differences, 1 differences, more than 1 an error. The failed\n"
            "change of an app that is held back is listed, but is no difference.\n",
    .examples = "  agentctl diff .            # a working copy, before it is committed\n"
                "  agentctl diff main~1       # what a rollback would change\n",
    .run = cmd_diff,
};
