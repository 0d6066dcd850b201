/* A pushed Compose file, which is also read as its Dockerfile, its .dockerignore, its file of
 * variables, and the restrictions of a container. */
#include <stdlib.h>
#include <string.h>

#include "agent/desired/image/container.h"
#include "agent/desired/image/restrictions.h"
#include "agent/supervisor/image/dockerfile/patterns.h"
#include "agent/supervisor/image/dockerfile/translation.h"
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

static void read_ignore_file(const char *bytes, size_t size)
{
    struct text plain = {0}, patterns = {0};

    (void)patterns_are_plain(bytes, size);
    if (unicode_make_plain(bytes, size, &plain)) {
        (void)patterns_read_ignore_file(plain.data, &patterns);
        (void)patterns_match(&patterns, "a/b.c/ä");
        (void)patterns_may_match_inside(&patterns, "a");
    }
    text_free(&plain);
    text_free(&patterns);
}

static int find_image(void *context, const char *name, const char *platform, json_t **image,
                      struct err *err)
{
    (void)context, (void)platform, (void)err;
    *image = json_pack("{s:s, s:{s:[s]}}", "id", name, "config", "Env", "A=1\n2");
    return ERR_NONE;
}

static size_t count_ends(const struct text *text)
{
    size_t count = 0;

    for (size_t i = 1; i < text->size; i++)
        count += text->data[i] == '\n' && text->data[i - 1] != '\\';
    return count;
}

/* No text of a RUN may become an instruction of its own. It brings up to four others. */
static void translate_dockerfile(const char *text)
{
    const struct dockerfile_input input = {text, .find_image = find_image};
    struct dockerfile_plan plan;
    int rc = dockerfile_plan(&input, &plan, NULL);

    for (const struct dockerfile_step *step = rc == ERR_NONE && plan.result ? plan.result->steps
                                                                            : NULL;
         step != NULL; step = step->next) {
        struct translation t = {.user = "", .folder = "/"};

        for (const struct dockerfile_mount *m = step->run.mounts; m != NULL; m = m->next)
            translation_add_mount(&t, m, "image");
        if (step->kind == DOCKERFILE_RUN)
            translation_put_run(&t, step);
        if (count_ends(&t.instructions) > 5)
            abort();
        translation_clear(&t);
    }
    dockerfile_plan_free(&plan);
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
    translate_dockerfile(text != NULL ? text : "");
    for (const char *rest = text; rest != NULL && container_mount_next(&rest, line, &mount);)
        if (mount.source == NULL || mount.path == NULL)
            abort();
    json_decref(request);
    free(text);
    return 0;
}
