/* agentctl db restore: chooses a backup. The server's agent imports the app's file from it. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "proto/base/encoding.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/db/db.h"
#include "tools/agentctl/lib/stored_points.h"

#define SPOOL "/var/tmp" /* /tmp may be in memory */

/* ---- with an agent of release 0.5, the file passes through this program ---- */

/* Appends the data of @part to @fd. *@size is 0 after the last part. */
static int write_part(const json_t *part, int fd, size_t *size, struct err *err)
{
    const char *text = member_string(part, "data");
    size_t len = strlen(text);
    char *bytes = malloc(len + 1);
    int rc = ERR_NONE;

    if (bytes == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (!base64_decode(BASE64_STANDARD, text, len, bytes, len, size))
        rc = err_set(err, ERR_INVALID, "the agent's answer is not base64");
    else if (!os_write_all(fd, bytes, *size))
        rc = err_errno(err, ERR_IO, errno, "write the dump to " SPOOL);
    free(bytes);
    return rc;
}

/* The export *@operation ends unless it is asked for. */
static int read_offered(const struct context *context, json_t **operation, int fd, struct err *err)
{
    size_t size = 1;
    int rc = ERR_NONE;

    for (long number = 0; rc == ERR_NONE && size > 0; number++) {
        json_t *part = NULL;
        char path[128];

        snprintf(path, sizeof path, "/v1/data/dump?id=%.64s&part=%ld",
                 member_string(*operation, "id"), number);
        rc = client_request(context, "GET", path, NULL, &part, NULL, err);
        if (rc == ERR_NONE)
            rc = write_part(part, fd, &size, err);
        if (rc == ERR_NONE)
            rc = data_refresh(context, operation, err);
        json_decref(part);
    }
    return rc;
}

static int fetch_dump(const struct context *context, const struct app_link *link,
                      const struct listing_entry *copy, int fd, struct err *err)
{
    json_t *operation = NULL;
    struct text path = {0};
    int rc;

    db_name_dump(link, copy, &path);
    rc = data_perform(context,
                      json_pack("{s:s, s:s, s:s, s:s, s:s}", "type", "export", "name", copy->name,
                                "sourceNode", copy->node, "source", copy->path, "only", path.data),
                      &operation, err);
    if (rc == ERR_NONE) {
        rc = read_offered(context, &operation, fd, err);
        data_cancel(context, operation, NULL);
    }
    json_decref(operation);
    text_free(&path);
    return rc;
}

static int import_through_spool(const struct context *context, const struct app_link *link,
                                struct db_script script, int *status, struct err *err)
{
    char spool[] = SPOOL "/covey-dump.XXXXXX";
    int rc;

    script.input = mkostemp(spool, O_CLOEXEC);
    if (script.input < 0)
        return err_errno(err, ERR_IO, errno, "create a file in " SPOOL);
    (void)unlink(spool);
    if (fetch_dump(context, link, script.backup, script.input, err) == ERR_NONE) {
        (void)lseek(script.input, 0, SEEK_SET);
        script.backup = NULL;
        rc = db_try_script(context, link, &script, status, err);
    } else {
        rc = err_wrap(err, "nothing was restored");
    }
    close(script.input);
    return rc;
}

/* ---- the command ---- */

static bool choose_dump(const struct listing *list, const struct app_link *link, const char *id,
                        struct restore_choice *choice, struct err *err)
{
    char command[SOURCE_COMMAND_TEXT];
    const struct source_query query = {list, choose_item(list, link->server, err), id,
                                       SOURCE_TO_LOAD, .command = command};

    snprintf(command, sizeof command, "db restore %s --in %s", link->app, link->entry);
    if (id == NULL)
        data_warn_incomplete(list);
    return query.item != NULL && source_choose_own(&query, choice, err) == ERR_NONE;
}

/* For a server that has had no nightly dump yet. It replaces @list. False: no point has a dump. */
static bool choose_point(const struct context *context, const struct app_link *link,
                         struct listing *list, struct restore_choice *choice)
{
    struct restore_sources sources = {0};
    const struct restore_request request = {&sources, .part_count = 1};
    struct listing_item stored;
    struct restore_plan plan;

    (void)stored_points_fetch(context, link->app, list, &stored, NULL);
    for (const struct listing_entry *copy = stored.copies; copy != NULL; copy = copy->next) {
        json_t *label = stored_point_label(copy);
        /* A first point may be of an empty database, and that of a restore of a damaged one. */
        bool is_backup = member_is(label, "reason", "create") ||
                         (member_is(label, "reason", "push") && !member_is(label, "release", ""));

        if (is_backup && member_integer(json_object_get(label, "dumps"), link->entry) != 0)
            restore_sources_add(&sources, source_describe(copy));
        json_decref(label);
    }
    restore_plan_make(&request, &plan);
    restore_sources_free(&sources);
    *choice = plan.choices[0];
    return plan.refusal == RESTORE_ACCEPTED;
}

static int import_copy(const struct context *context, const struct app_link *link,
                       const struct restore_choice *choice)
{
    const struct listing_entry *copy = choice->source.origin;
    const struct db_script script = {.verb = "import",
                                     .operation = "restore",
                                     .backup = copy,
                                     .input = -1,
                                     .output = STDOUT_FILENO};
    char age_text[32];
    struct err err;
    int status = 0, rc;

    fprintf(stderr, "Restoring %s from the backup %s, which is %s old\n", link->app, copy->id,
            age_of(copy->time, age_text, sizeof age_text));
    source_warn(choice);
    rc = db_try_script(context, link, &script, &status, &err);
    if (rc == ERR_VERSION)
        rc = import_through_spool(context, link, script, &status, &err);
    if (rc == ERR_NOTFOUND)
        return fail_with(rc,
                         "nothing was restored: that backup has nothing of %s. For the others, "
                         "see: data list %s",
                         link->app, link->server);
    return rc == ERR_NONE ? status : fail(&err);
}

int db_restore(const struct context *context, const struct app_link *link, const char *copy)
{
    struct restore_choice choice = {0};
    struct listing list = {0};
    struct err err;
    int status;
    bool is_chosen = data_fetch_settled(context, link->server, &list, &err) == ERR_NONE &&
                     choose_dump(&list, link, copy, &choice, &err);
    bool has_no_dump = choice.refusal == RESTORE_NO_SOURCE || choice.refusal == RESTORE_DAMAGED;

    if (has_no_dump && copy == NULL && list.problems == NULL)
        is_chosen = choose_point(context, link, &list, &choice);
    if (!context->quiet)
        fprintf(stderr,
                "This leaves out the app's files, code and other databases. For all of them, or "
                "another time: agentctl restore %s --list\n",
                link->app);
    if (is_chosen)
        status = import_copy(context, link, &choice);
    else
        status = fail_with(err.code, "nothing was restored: %s", err.text);
    listing_free(&list);
    return status;
}
