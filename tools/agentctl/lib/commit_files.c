#include "tools/agentctl/lib/commit_files.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/base/encoding.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

static void add_file(struct commit_files *files, const char *path, const char *data, size_t size)
{
    files->list[files->count++] = (struct desired_file){.path = path, .data = data, .size = size};
}

static int add_binaries(struct commit_files *files, json_t *binaries, struct err *err)
{
    size_t room = 0, used = 0;
    const char *path;
    json_t *text;

    json_object_foreach(binaries, path, text) room += json_string_length(text);
    files->decoded = malloc(room + 1);
    if (files->decoded == NULL)
        return err_set(err, ERR_NOMEM, "read the commit's files: %s", err_text(ERR_NOMEM));
    json_object_foreach(binaries, path, text)
    {
        size_t size = 0;

        if (!json_is_string(text) ||
            !base64_decode(BASE64_STANDARD, json_string_value(text), json_string_length(text),
                           files->decoded + used, room - used, &size))
            return err_set(err, ERR_INVALID, "the agent sent %s in invalid base64", path);
        add_file(files, path, files->decoded + used, size);
        used += size;
    }
    return ERR_NONE;
}

int commit_files_read(json_t *document, struct commit_files *files, struct err *err)
{
    json_t *texts = json_object_get(document, "files");
    json_t *binaries = json_object_get(document, "binaryFiles");
    const char *path;
    json_t *text;

    *files = (struct commit_files){.document = json_incref(document)};
    files->list =
        calloc(json_object_size(texts) + json_object_size(binaries) + 1, sizeof *files->list);
    if (files->list == NULL)
        return err_set(err, ERR_NOMEM, "read the commit's files: %s", err_text(ERR_NOMEM));
    /* A UTF-16 file is in both: converted, and with its exact bytes. */
    json_object_foreach(texts, path, text)
    {
        if (json_is_string(text) && json_object_get(binaries, path) == NULL)
            add_file(files, path, json_string_value(text), json_string_length(text));
    }
    return add_binaries(files, binaries, err);
}

void commit_files_free(struct commit_files *files)
{
    free(files->list);
    free(files->decoded);
    json_decref(files->document);
}

int parse_commit_files(json_t *document, struct desired **desired, struct err *err)
{
    struct commit_files files;
    int rc = commit_files_read(document, &files, err);

    if (rc == ERR_NONE)
        rc = desired_parse(NO_COMMIT, files.list, files.count, desired, NULL, err);
    commit_files_free(&files);
    return rc;
}

struct desired *commit_files_end(struct client_call *call, json_t **document, struct err *err)
{
    json_t *files = client_end_get(call, err);
    struct desired *desired = NULL;

    if (files != NULL)
        (void)parse_commit_files(files, &desired, err);
    if (document != NULL)
        *document = files;
    else
        json_decref(files);
    return desired;
}

struct desired *fetch_desired(const struct context *context, const char *path, json_t **document,
                              struct err *err)
{
    struct client_call call;

    client_begin_get(context, path, &call);
    return commit_files_end(&call, document, err);
}

void commit_files_begin_for_app(const struct context *context, const char *app,
                                struct client_call *call)
{
    char path[sizeof "/v1/files?app=" + NODE_NAME_MAX] = "/v1/files";

    if (name_valid(app))
        text_join(path, sizeof path, "?", "app=%s", app);
    client_begin_get(context, path, call);
}

/* The part is not valid without the other apps if it uses a secret of theirs. */
struct desired *commit_files_end_for_app(const struct context *context, struct client_call *call,
                                         struct err *err)
{
    struct desired *part = commit_files_end(call, NULL, NULL);

    return part != NULL ? part : fetch_desired(context, "/v1/files", NULL, err);
}

struct desired *commit_files_fetch_for_app(const struct context *context, const char *app,
                                           struct err *err)
{
    struct client_call call;

    commit_files_begin_for_app(context, app, &call);
    return commit_files_end_for_app(context, &call, err);
}
