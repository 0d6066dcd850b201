/* A pushed Compose file, which is also read as its Dockerfile and its file of variables. */
#include <stdlib.h>
#include <string.h>

#include "agent/desired/image/container.h"
#include "agent/desired/image/dockerfile.h"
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
        json_object_set_new(request, "dockerfile", json_true());
        plan(request);
    }
    dockerfile_simplify(text != NULL ? text : "", &simple);
    for (const char *rest = text; rest != NULL && container_mount_next(&rest, line, &mount);)
        if (mount.source == NULL || mount.path == NULL)
            abort();
    text_free(&simple);
    json_decref(request);
    free(text);
    return 0;
}
