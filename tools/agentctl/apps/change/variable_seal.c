#include "tools/agentctl/apps/change/variable_seal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/agentctl/apps/change/config_import.h"
#include "tools/agentctl/apps/change/regenerate.h"
#include "tools/agentctl/generate/secret_value.h"
#include "tools/agentctl/generate/settings_variables.h"
#include "tools/agentctl/repository/files/secret_file.h"
#include "tools/agentctl/repository/progress/verdict.h"

struct batch {
    const struct variable_seal *seal;
    char secret[NODE_NAME_MAX + 1], path[DESIRED_PATH_MAX];
    json_t *parts;     /* what is sealed, by its key in the secret */
    struct text names; /* of the variables that have such parts */
    struct err *err;
};

/* ---- a value that is sealed already ---- */

struct search {
    const struct variable_seal *seal;
    const char *name, *value;
    struct text *found;
};

/* The agent compares with the secret that it has applied. That is the branch's too, because such a
 * secret is never written twice. Without an answer, the value is sealed anew. */
static int compare_with_stored(void *context, const char *const *keys, const char *name,
                               const char *stored)
{
    const struct search *search = context;
    bool is_candidate = search->found->size == 0 && strcmp(name, search->name) == 0 &&
                        config_import_is_named_in(stored, search->seal->app) &&
                        !secret_value_is_plain(name, stored);
    json_t *answer = NULL;
    struct err err;

    (void)keys;
    if (is_candidate &&
        client_post(search->seal->context, "/v1/secrets/compare",
                    json_pack("{s:s, s:s}", "text", stored, "value", search->value), &answer,
                    &err) == ERR_NONE &&
        member_true(answer, "equal"))
        text_put(search->found, "%s", stored);
    json_decref(answer);
    return ERR_NONE;
}

static void find_stored(const struct variable_seal *seal, const char *name, const char *value,
                        struct text *found)
{
    struct search search = {seal, name, value, found};
    const struct tree_document *documents = NULL;
    const struct desired *desired = seal->desired;
    char path[DESIRED_PATH_MAX];
    struct arena arena = {0};
    const char *settings;

    if (option_given(seal->context, "--keys")) /* there is no agent */
        return;
    settings_path(seal->app, path);
    settings = member_string(json_object_get(seal->before, "files"), path);
    if (tree_parse(&arena, path, settings, strlen(settings), &documents, NULL) == ERR_NONE)
        (void)settings_variables_visit(settings_find(documents), compare_with_stored, &search);
    arena_free(&arena);
    for (size_t i = 0; settings[0] == '\0' && i < desired->workload_count; i++) {
        const char *stored = desired_map_get(&desired->workloads[i].env, name);

        if (stored != NULL && strcmp(desired->workloads[i].app, seal->app) == 0)
            (void)compare_with_stored(&search, NULL, name, stored);
    }
}

/* ---- one secret ---- */

static struct batch begin_batch(const struct variable_seal *seal, struct err *err)
{
    struct batch batch = {.seal = seal, .parts = json_object(), .err = err};

    config_import_name_secret(seal->app, batch.secret, batch.path);
    return batch;
}

/* A settings_variable_editor. */
static int add_to_batch(void *context, const char *name, const char *value, struct text *stored)
{
    struct batch *batch = context;

    if (!secret_value_is_plain(name, value))
        return ERR_NONE;
    find_stored(batch->seal, name, value, stored);
    if (stored->size == 0)
        secret_value_split(name, value, batch->secret, batch->parts, stored);
    text_put(&batch->names, "%s%s", batch->names.size > 0 ? ", " : "", name);
    if (stored->failed || batch->names.failed)
        return err_set(batch->err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

/* Frees @batch, and writes its secret unless @rc is an error. */
static int end_batch(struct batch *batch, int rc, json_t *files)
{
    char *document = NULL;

    if (rc == ERR_NONE && json_object_size(batch->parts) > 0)
        rc = secret_seal_values(batch->seal->context, batch->secret, batch->parts, &document,
                                batch->err);
    if (document != NULL && json_object_set_new(files, batch->path, json_string(document)) != 0)
        rc = err_set(batch->err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE && batch->names.size > 0)
        fprintf(stderr,
                VERDICT_PREFIX "sealed %s: Git gets what looks like a secret only encrypted\n",
                batch->names.data);
    free(document);
    json_decref(batch->parts);
    text_free(&batch->names);
    return rc;
}

static bool has_secret(json_t *variables)
{
    const char *name;
    json_t *value;

    json_object_foreach(variables, name, value)
    {
        if (json_is_string(value) && secret_value_is_plain(name, json_string_value(value)))
            return true;
    }
    return false;
}

int variable_seal_values(const struct variable_seal *seal, json_t *variables, json_t *files,
                         struct err *err)
{
    struct batch batch;
    json_t *clear, *value;
    const char *name;
    int rc = ERR_NONE;

    if (!has_secret(variables))
        return ERR_NONE;
    batch = begin_batch(seal, err);
    clear = regenerate_list_clear_variables(seal->context, seal->before, seal->app);
    json_object_foreach(variables, name, value)
    {
        const char *text = json_string_value(value);
        struct text stored = {0};

        if (rc != ERR_NONE || text == NULL || !secret_value_is_plain(name, text))
            continue;
        if (json_object_get(clear, name) != NULL)
            rc = config_import_keep_clear(name, text, err);
        else
            rc = add_to_batch(&batch, name, text, &stored);
        if (rc == ERR_NONE && stored.size > 0 && json_string_set_nocheck(value, stored.data) != 0)
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        text_free(&stored);
    }
    json_decref(clear);
    return end_batch(&batch, rc, files);
}

int variable_seal_setting(const struct variable_seal *seal, const char *key, struct text *yaml,
                          json_t *files, struct err *err)
{
    struct batch batch = begin_batch(seal, err);

    return end_batch(&batch, settings_variables_edit(key, yaml, add_to_batch, &batch, err), files);
}
