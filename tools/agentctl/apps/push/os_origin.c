#include "tools/agentctl/apps/push/os_origin.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/settings/settings.h"
#include "tools/agentctl/generate/yaml_text.h"
#include "tools/agentctl/lib/agentctl.h"

/* One architecture for each set of 0.4's toolchains: all, all but Node.js 24, and none. */
static const struct {
    int debian;
    const char *architecture;
} platforms[] = {{12, "arm64"}, {12, "armhf"}, {12, "i386"},
                 {13, "arm64"}, {13, "armhf"}, {13, "i386"}};

struct match {
    struct text manifest, release;
    size_t distance; /* 0: the same, apart from the variables; SIZE_MAX: no recipe fits */
    bool is_exact;   /* it is from the history, and has a checksum */
};

static size_t measure_distance(const char *candidate, const char *manifest)
{
    struct text expected = {0}, lines = {0};
    size_t distance = 0;

    text_put(&expected, "%s", candidate);
    if (expected.failed || manifest_copy_variables(&expected, candidate, manifest, NULL) != 0 ||
        strcmp(expected.data, manifest) != 0) {
        yaml_list_missing(&lines, "", candidate, manifest);
        yaml_list_missing(&lines, "", manifest, candidate);
        distance = 1 + lines.size;
    }
    text_free(&expected);
    text_free(&lines);
    return distance;
}

static void copy_text(struct text *to, const struct text *from)
{
    text_truncate(to, 0);
    text_put(to, "%s", from->size > 0 ? from->data : "");
}

/* Finds what is closest to @manifest of all that 0.4 makes of the app's files in @commit. */
static int find_closest(const struct git_repo *repo, const char *commit, const char *app,
                        const char *manifest, struct match *best, struct err *err)
{
    json_t *files = recipe_list_files(EDITION_0_4);
    char source[IMPORT_PATH_SIZE];
    int rc;

    snprintf(source, sizeof source, "apps/%s/src", app);
    rc = import_read_files(repo, commit, source, files, err);
    for (size_t i = 0; i < sizeof platforms / sizeof platforms[0] && rc == ERR_NONE; i++) {
        json_t *architectures = json_pack("[s]", platforms[i].architecture);
        const struct recipe_platform platform = {platforms[i].debian, architectures,
                                                 .edition = EDITION_0_4};
        struct text candidate = {0};
        struct recipe_plan plan;
        size_t distance;

        if (recipe_plan(files, &platform, &plan, NULL) == ERR_NONE)
            manifest_write(app, &plan, &candidate);
        distance = candidate.size > 0 ? measure_distance(candidate.data, manifest) : SIZE_MAX;
        if (distance < best->distance) {
            best->distance = distance;
            copy_text(&best->manifest, &candidate);
            copy_text(&best->release, &plan.release);
        }
        if (candidate.failed || best->manifest.failed || best->release.failed)
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        text_free(&candidate);
        recipe_plan_free(&plan);
        json_decref(architectures);
    }
    json_decref(files);
    return rc;
}

/* The same for the last push that wrote the manifest, if the history has one. Later pushes may have
 * changed the app's files. */
static int find_written(const struct git_repo *repo, const char *head, const char *app,
                        const char *manifest, struct match *best, struct err *err)
{
    char path[DESIRED_PATH_MAX], commit[COMMIT_TEXT];
    const struct git_call call = {
        .args = {"rev-list", "-1", ("--grep=^" IMPORT_TRAILER ": "), head, "--", path}};
    const char *written;
    json_t *files;
    int rc;

    generated_path(app, path);
    rc = import_read_id(repo, &call, "search the history", commit, err);
    if (rc != ERR_NONE)
        return rc == ERR_INVALID ? ERR_NONE : rc;
    files = json_pack("{s:n}", path);
    rc = find_closest(repo, commit, app, manifest, best, err);
    if (rc == ERR_NONE)
        rc = import_read_files(repo, commit, IMPORT_TOP, files, err);
    written = member_string(files, path);
    if (best->distance > 0 && generated_state(written, strlen(written)) == GENERATED_INTACT) {
        /* The owner has taken a later release's manifest over by deleting its first line. */
        text_truncate(&best->manifest, 0);
        text_put(&best->manifest, "%s", written);
        best->is_exact = true;
    }
    json_decref(files);
    return rc;
}

int origin_find(const struct git_repo *repo, const char *head, const char *app,
                const char *manifest, struct origin *origin, struct err *err)
{
    struct match now = {.distance = SIZE_MAX}, then = now;
    const struct match *original;
    int rc = find_closest(repo, head, app, manifest, &now, err);

    if (rc == ERR_NONE && now.distance > 0)
        rc = find_written(repo, head, app, manifest, &then, err);
    original = then.manifest.size > 0 ? &then : &now;
    *origin = (struct origin){.is_unedited = original->distance == 0};
    copy_text(&origin->original, &original->manifest);
    copy_text(&origin->release, &original->release);
    copy_text(&origin->advised,
              then.is_exact || now.manifest.size == 0 ? &then.manifest : &now.manifest);
    if (then.manifest.failed || origin->original.failed || origin->advised.failed ||
        origin->release.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    text_free(&now.manifest);
    text_free(&now.release);
    text_free(&then.manifest);
    text_free(&then.release);
    return rc;
}

void origin_free(struct origin *origin)
{
    text_free(&origin->original);
    text_free(&origin->advised);
    text_free(&origin->release);
}
