#include "tests/lib/compose_fixture.h"

#include <stdlib.h>
#include <string.h>

#include "agent/desired/desired.h"
#include "agent/desired/parse/sources.h"
#include "tools/agentctl/generate/compose/compose.h"

#define DIGEST "sha256:0000000000000000000000000000000000000000000000000000000000000000"
#define ID "0000000000000000000000000000000000000000"
#define MANIFEST "apps/app/app.yaml"
#define CLUSTER "apiVersion: covey.dev/v1\nkind: Cluster\nmetadata: {name: home}\n"
#define FILES_MAX 64

struct fixture {
    const json_t *request;
    json_t *descriptions;
};

static const json_t *read_bytes(void *context, const char *path)
{
    const struct fixture *fixture = context;

    return json_object_get(json_object_get(fixture->request, "files"), path);
}

static const char *read_file(void *context, const char *path)
{
    return json_string_value(read_bytes(context, path));
}

static int describe(void *context, const struct image_name *name, const json_t **description,
                    struct err *err)
{
    const struct fixture *fixture = context;
    struct image_name pinned = *name;
    char text[IMAGE_NAME_MAX];
    json_t *config =
        json_object_get(json_object_get(fixture->request, "images"), image_name_format(name, text));
    json_t *made;

    strcpy(pinned.digest, DIGEST);
    made = json_pack("{s:s, s:O*}", "image", image_name_format(&pinned, text), "config", config);
    *description = made;
    return json_array_append_new(fixture->descriptions, made) == 0
               ? ERR_NONE
               : err_set(err, ERR_NOMEM, "no memory");
}

static const char *refuse_port(void *context, struct image_port port, bool was_opened)
{
    const json_t *request = ((const struct fixture *)context)->request;

    if (!was_opened && json_is_true(json_object_get(request, "opensNoPort")))
        return "only a push opens a port";
    return port.published == 9999 ? "another app has that number" : NULL;
}

/* Adds "invalid" to @answer unless the parser of commits takes the manifest, with the text of
 * @settings if that is not NULL. */
static void check_manifest(const struct text *manifest, const char *settings, json_t *answer)
{
    struct desired_file files[FILES_MAX] = {{MANIFEST, manifest->data, manifest->size},
                                            {"cluster.yaml", CLUSTER, strlen(CLUSTER)}};
    struct sources sources = {0};
    struct desired *desired = NULL;
    size_t count = 2;
    struct err err;

    if (settings != NULL)
        files[count++] =
            (struct desired_file){"apps/app/settings.yaml", settings, strlen(settings)};
    (void)sources_scan(&sources, &files[0], &err);
    for (size_t i = 0; i < sources.count && count < FILES_MAX; i++)
        files[count++] = (struct desired_file){sources.items[i].marker, ID, strlen(ID)};
    if (desired_parse(ID, files, count, &desired, NULL, &err) != ERR_NONE)
        json_object_set_new(answer, "invalid", json_string_nocheck(err.text));
    desired_free(desired);
    sources_free(&sources);
}

static json_t *list_files(json_t *files)
{
    json_t *listing = json_object(), *content;
    const char *path;

    json_object_foreach(files, path, content) json_object_set_new(
        listing, path,
        json_sprintf("100644 blob %llx",
                     (unsigned long long)hash64_string(json_string_value(content))));
    return listing;
}

static enum compose_occasion read_occasion(const json_t *request)
{
    if (json_object_get(request, "release") != NULL)
        return COMPOSE_ROLLBACK;
    if (json_is_true(json_object_get(request, "protect")))
        return COMPOSE_PROTECT;
    return json_is_true(json_object_get(request, "command")) ? COMPOSE_COMMAND : COMPOSE_PUSH;
}

static json_t *list_asked_before(const struct compose_input *next, const json_t *before)
{
    struct fixture fixture = {before, NULL};
    struct compose_input input = *next;
    json_t *asked;

    if (before == NULL)
        return NULL;
    input.context = &fixture;
    input.listing = list_files(json_object_get(before, "files"));
    asked = compose_list_protections(&input);
    json_decref(input.listing);
    return asked;
}

json_t *compose_fixture_plan(const json_t *request)
{
    const char *source = json_string_value(json_object_get(request, "source"));
    struct fixture fixture = {request, json_array()};
    struct compose_input input = {
        .app = "app",
        .host = "pi1.local",
        .listing = list_files(json_object_get(request, "files")),
        .variables = json_object(),
        .previous = json_string_value(json_object_get(request, "previous")),
        .reads_env_file = true,
        .occasion = read_occasion(request),
        .release = json_string_value(json_object_get(request, "release")),
        .is_limited = json_is_true(json_object_get(request, "limited")),
        .has_limited_key = json_is_true(json_object_get(request, "hasKey")),
        .is_stopped = json_is_true(json_object_get(request, "stopped")),
        .default_memory = UINT64_C(1) << 30,
        .context = &fixture,
        .read = read_file,
        .read_bytes = read_bytes,
        .describe = describe,
        .describe_base = describe,
        .renews_bases_of = json_string_value(json_object_get(request, "renewsBasesOf")),
        .refuse_port = refuse_port};
    const struct tree_document *settings = NULL;
    struct compose_output output;
    struct arena arena = {0};
    json_t *answer = json_object(), *asked;
    struct err err;
    int rc;

    json_object_update(input.variables, json_object_get(request, "variables"));
    if (source != NULL &&
        tree_parse(&arena, "", source, strlen(source), &settings, NULL) == ERR_NONE)
        input.source = settings != NULL ? settings->root : NULL;
    input.devices = tree_get(input.source, "devices");
    input.folders = tree_get(input.source, "folders");
    input.grants = tree_get(input.source, "grants");
    input.workloads = tree_get(input.source, "workloads");
    input.route = tree_get(input.source, "route");
    input.deployed_route = tree_get(input.source, "deployedRoute");
    input.asked_before = asked = list_asked_before(&input, json_object_get(request, "before"));
    rc = json_is_true(json_object_get(request, "dockerfile"))
             ? compose_plan_dockerfile(&input, &output, &err)
             : compose_plan(&input, &output, &err);
    text_put(&output.notes, "%s", output.warnings.size > 0 ? output.warnings.data : "");
    text_append(&output.notes, output.env_file_notes.data, output.env_file_notes.size);
    json_object_set_new(answer, "unused",
                        json_string(output.unused.size > 0 ? output.unused.data : ""));
    json_object_set_new(answer, "openings",
                        json_string_nocheck(output.openings.size > 0 ? output.openings.data : ""));
    json_object_set_new(
        answer, "password",
        json_stringn_nocheck(output.password_reason.data, output.password_reason.size));
    json_object_set_new(answer, "notes",
                        json_string_nocheck(output.notes.size > 0 ? output.notes.data : ""));
    if (rc == ERR_NONE) {
        json_object_update_new(answer,
                               json_pack("{s:s, s:O, s:O}", "manifest", output.manifest.data,
                                         "clear", output.clear, "private", output.private));
        check_manifest(&output.manifest, json_string_value(json_object_get(request, "settings")),
                       answer);
    } else {
        json_object_set_new(answer, "error", json_string_nocheck(err.text));
    }
    compose_output_free(&output);
    arena_free(&arena);
    json_decref(asked);
    json_decref(input.listing);
    json_decref(input.variables);
    json_decref(fixture.descriptions);
    return answer;
}
