/* A pushed Compose file, which is also read as its Dockerfile, its .dockerignore, its file of
 * variables, and the restrictions of a container. */
#include <stdlib.h>
#include <string.h>

#include "agent/desired/image/container.h"
#include "agent/desired/image/dockerfile.h"
#include "agent/desired/image/dockerignore.h"
#include "agent/desired/image/restrictions.h"
#include "proto/base/unicode.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/compose_fixture.h"

/* Only the app's config may name a secret, and it names none here. */
static void plan(json_t *request)
{
    json_t *answer = compose_fixture_plan(request);
    const char *manifest = json_string_value(json_object_get(answer, "manifest"));

    if (manifest != NULL && strstr(manifest, "${secret:") != NULL)
        abort();
    json_decref(answer);
}

/* buildah refuses a whole file in which a pattern ends with a backslash. */
static void read_ignore_file(const char *bytes, size_t size)
{
    struct text plain = {0}, simple = {0};

    (void)dockerignore_is_plain(bytes, size);
    if (unicode_make_plain(bytes, size, &plain))
        (void)dockerignore_simplify(plain.data, &simple);
    if (simple.size > 0 &&
        (strchr(simple.data, '\r') != NULL || strstr(simple.data, "\\\n") != NULL))
        abort();
    text_free(&plain);
    text_free(&simple);
}

static void read_restrictions(const char *text)
{
    struct tmpfs_options options;
    struct ulimit limit;

    if (ulimit_parse(text, &limit) && (limit.resource >= ULIMITS_MAX || limit.hard > INT64_MAX ||
                                       strlen(text) >= ULIMIT_TEXT_MAX))
        abort();
    if (tmpfs_options_parse(text, &options) && options.uid > UINT16_MAX)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup((const char *)data, size), line[CONTAINER_MOUNT_LINE_MAX];
    json_t *request =
        json_pack("{s:{s:s, s:s, s:s}, s:{s:s, s:s}}", "files", "compose.yaml", text, "Dockerfile",
                  text, "app.env", text, "variables", "A", "1", "E", "");
    struct text simple = {0};
    struct kind_mount mount;

    if (request != NULL) { /* it is UTF-8 */
        plan(request);
        json_object_set_new(request, "limited", json_true());
        plan(request);
        json_object_set_new(request, "dockerfile", json_true());
        plan(request);
    }
    read_ignore_file(size > 0 ? (const char *)data : "", size);
    read_restrictions(text != NULL ? text : "");
    dockerfile_simplify(text != NULL ? text : "", &simple);
    for (const char *rest = text; rest != NULL && container_mount_next(&rest, line, &mount);)
        if (mount.source == NULL || mount.path == NULL)
            abort();
    text_free(&simple);
    json_decref(request);
    free(text);
    return 0;
}
