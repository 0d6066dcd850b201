/* desired_parse: documents of a commit, and what each of them is. */
#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "agent/desired/cron.h"
#include "agent/desired/parse/files.h"
#include "agent/desired/parse/overlays.h"
#include "agent/desired/rank.h"
#include "agent/desired/settings/route_split.h"
#include "agent/desired/settings/settings.h"
#include "proto/base/id.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

static_assert(DESIRED_DEPTH_MAX == TREE_DEPTH_MAX, "one limit of nesting");

/* The result and the memory that it lies in. */
struct owner {
    struct desired desired;
    struct arena arena;
    unsigned shares;        /* further calls of desired_free that it outlives */
    struct desired *source; /* a copy points into it */
};

const char *build_text(struct build *build, struct arena *arena, const char *format, ...)
{
    struct text text = {0};
    const char *copy;
    va_list args;

    va_start(args, format);
    text_vput(&text, format, args);
    va_end(args);
    copy = text.failed ? NULL : arena_text(arena, text.data, text.size);
    text_free(&text);
    if (copy == NULL)
        report_no_memory(&build->report);
    return copy != NULL ? copy : "";
}

int object_error(const struct object *object, const char *path, const char *format, ...)
{
    char text[REPORT_LINE];
    va_list args;

    va_start(args, format);
    if (vsnprintf(text, sizeof text, format, args) < 0)
        text[0] = '\0';
    va_end(args);
    return report_add(&object->build->report, ERR_INVALID, object->file,
                      tree_line(object->root, path), "%s: %s", path, text);
}

int object_check_schedule(const struct object *object, const char *path, const char *text)
{
    struct cron_schedule schedule;
    struct err err;

    return cron_parse(text, &schedule, &err) == 0 ? 0 : object_error(object, path, "%s", err.text);
}

int object_line(const struct object *object)
{
    return tree_line(object->root, "metadata.name");
}

static int add_use(void *context, int line, const char *what, unsigned since)
{
    const struct object *object = context;
    struct build *build = object->build;
    struct desired_use *use = arena_alloc(build->arena, sizeof *use);
    const char *text = build_text(build, build->arena, "%s", what);

    if (use == NULL)
        return report_no_memory(&build->report);
    *use = (struct desired_use){.file = object->file, .line = line, .what = text, .since = since};
    *(build->last_use != NULL ? &build->last_use->next : &build->desired->uses) = use;
    build->last_use = use;
    if (since > build->desired->schema)
        build->desired->schema = since;
    return 0;
}

int object_uses(const struct object *object, const char *path, unsigned since)
{
    struct object context = *object;

    return add_use(&context, tree_line(object->root, path), path, since);
}

static int count_object(struct build *build, const char *file, int line)
{
    if (++build->objects > DESIRED_OBJECTS_MAX)
        return report_add(&build->report, ERR_LIMIT, file, line,
                          "more than %d objects in the repository", DESIRED_OBJECTS_MAX);
    return 0;
}

/* The folder below apps/ that @file lies in; NULL and a report where there is none. */
static const char *app_of(struct build *build, const char *file, int line, const char *kind)
{
    const char *name = file + strlen(APPS), *inside = files_skip_app(file), *app;

    if (inside == NULL) {
        report_add(&build->report, ERR_INVALID, file, line,
                   "a %s belongs in a folder below apps/, such as apps/web/", kind);
        return NULL;
    }
    app = build_text(build, build->arena, "%.*s", (int)(inside - name) - 1, name);
    if (name_valid(app))
        return app;
    report_add(&build->report, ERR_INVALID, file, line,
               "the folder \"%s\" is not a valid app name; expected a-z, 0-9 and -", app);
    return NULL;
}

static int unknown_kind(struct build *build, const char *file, const struct tree_node *root,
                        const char *name)
{
    const char *names[KIND_COUNT + 2] = {[KIND_COUNT] = SETTINGS_KIND};
    const char *close;
    char quoted[REPORT_QUOTED];
    int line = tree_line(root, "kind");

    for (int kind = 0; kind < KIND_COUNT; kind++)
        names[kind] = kinds[kind].name;
    close = report_suggest(name, names);
    report_quote(name, quoted);
    if (close != NULL)
        return report_add(&build->report, ERR_INVALID, file, line,
                          "kind: there is no kind \"%s\"; did you mean \"%s\"?", quoted, close);
    return report_add(&build->report, ERR_INVALID, file, line,
                      "kind: there is no kind \"%s\" in " KIND_API_VERSION "; expected Workload, "
                      "CronWorkload, VirtualIP, Cluster, Route, K3s or SealedSecret",
                      quoted);
}

static int read_object(struct build *build, const char *file, const struct tree_node *root,
                       enum kind kind)
{
    struct kind_document document = {0};
    struct object object = {.build = build, .file = file, .root = root, .document = &document};
    struct schema_reader reader = {.arena = build->arena,
                                   .report = &build->report,
                                   .file = file,
                                   .use = add_use,
                                   .context = &object};
    bool in_cluster_file = strcmp(file, CLUSTER_FILE) == 0;
    int line = tree_line(root, "kind");
    int rc;

    if (kind == KIND_CLUSTER && !in_cluster_file)
        return report_add(&build->report, ERR_INVALID, file, line,
                          "a Cluster belongs in " CLUSTER_FILE " at the top of the repository");
    if (kind != KIND_CLUSTER) {
        object.app = app_of(build, file, line, kinds[kind].name);
        if (object.app == NULL)
            return ERR_INVALID;
    }
    rc = count_object(build, file, line);
    if (rc == 0)
        rc = schema_read(&reader, root, kinds[kind].table, &document);
    if (rc != 0)
        return rc;
    if (document.spec == NULL) /* the other kinds require one */
        document.spec =
            schema_new(build->arena, kind == KIND_CLUSTER ? &kind_cluster_table : &kind_vip_table);
    if (document.spec == NULL)
        return report_no_memory(&build->report);
    switch (kind) {
    case KIND_CLUSTER:
        return cluster_read(&object);
    case KIND_VIRTUAL_IP:
        return vip_read(&object);
    case KIND_ROUTE:
        return route_read(&object);
    case KIND_K3S:
        return k3s_read(&object);
    case KIND_SEALED_SECRET:
        return secret_read(&object);
    default:
        return workload_read(&object, kind == KIND_CRON_WORKLOAD);
    }
}

static int read_settings(struct build *build, const char *file, const struct tree_node *root)
{
    struct object object = {.build = build, .file = file, .root = root};
    int line = tree_line(root, "kind");

    object.app = app_of(build, file, line, SETTINGS_KIND " document");
    if (object.app == NULL || report_full(&build->report) || app_settings_check(&object) != 0)
        return ERR_INVALID;
    return add_use(&object, line, "kind: " SETTINGS_KIND, SCHEMA_0_5);
}

static int read_native(struct build *build, const char *file, const struct tree_document *document)
{
    const struct tree_node *root = document->root;
    const char *version = tree_text(root, "apiVersion");
    const char *name = tree_text(root, "kind");
    char quoted[REPORT_QUOTED];

    if (document->problem[0] != '\0')
        return report_add(&build->report, ERR_INVALID, file, document->problem_line, "%s",
                          document->problem);
    if (strcmp(version, KIND_API_VERSION) != 0)
        return report_add(&build->report, ERR_INVALID, file, tree_line(root, "apiVersion"),
                          "apiVersion: \"%s\" is unknown; expected " KIND_API_VERSION,
                          report_quote(version, quoted));
    for (int kind = 0; kind < KIND_COUNT; kind++)
        if (strcmp(name, kinds[kind].name) == 0)
            return read_object(build, file, root, (enum kind)kind);
    if (strcmp(name, SETTINGS_KIND) == 0)
        return read_settings(build, file, root);
    return unknown_kind(build, file, root, name);
}

/* "covey.dev", "Covey.dev/v1", "covy.dev/v1"; "covey/v1" and "v1" with a kind of Covey's: it is no
 * document of another's, and would never run. */
static bool means_covey(const char *version, const char *kind)
{
    static const char *const groups[] = {"covey.dev", NULL};
    char group[REPORT_QUOTED];
    size_t len = strcspn(version, "/");
    bool ours = strcmp(kind, SETTINGS_KIND) == 0;

    snprintf(group, sizeof group, "%.*s", (int)(len < sizeof group ? len : 0), version);
    for (int i = 0; i < KIND_COUNT; i++)
        ours = ours || strcmp(kind, kinds[i].name) == 0;
    return strncasecmp(group, "covey", 5) == 0 ||
           (ours && (strchr(group, '.') == NULL || report_suggest(group, groups) != NULL));
}

static int note_wrong_version(struct build *build, const char *file, const struct tree_node *root)
{
    char quoted[2][REPORT_QUOTED];

    return note_add(
        build, true, file, root, "apiVersion",
        "apiVersion: \"%s\" is not Covey's, so this %s would not run; expected " KIND_API_VERSION,
        report_quote(tree_text(root, "apiVersion"), quoted[0]),
        report_quote(tree_text(root, "kind"), quoted[1]));
}

static int read_foreign(struct build *build, const char *file, const struct tree_node *root)
{
    const char *version = tree_text(root, "apiVersion"), *kind = tree_text(root, "kind");
    const struct desired_foreign foreign = {
        .file = file,
        .line = root->line,
        .api_version = build_text(build, build->arena, "%s", version),
        .kind = build_text(build, build->arena, "%s", kind),
        .name =
            build_text(build, build->arena, "%s", tree_text(tree_get(root, "metadata"), "name")),
        .digest = tree_hash(root),
        .rank = desired_kind_rank(kind),
    };

    if (means_covey(version, kind) && note_wrong_version(build, file, root) != 0)
        return ERR_NOMEM;
    return count_object(build, file, root->line) == 0 ? foreign_add(build, &foreign, root)
                                                      : ERR_LIMIT;
}

/* In a folder of kustomize only Covey's own documents are read: what was meant as one would vanish.
 */
static int check_swallowed(struct build *build, const char *file,
                           const struct tree_document *document)
{
    const struct tree_node *root = document->root;
    const char *version = tree_text(root, "apiVersion");

    if (version[0] != '\0')
        return means_covey(version, tree_text(root, "kind")) ? note_wrong_version(build, file, root)
                                                             : 0;
    for (const struct tree_node *field = root->kind == TREE_MAP ? root->first : NULL; field != NULL;
         field = field->next)
        if (field->kind == TREE_SCALAR && text_starts_with(field->text, KIND_API_GROUP))
            return note_add(
                build, true, file, root, field->key,
                "%s: no such field, so this is not a Covey manifest; expected apiVersion",
                field->key);
    return 0;
}

static int read_document(struct build *build, const char *file,
                         const struct tree_document *document, bool native_only)
{
    const struct tree_node *root = document->root;
    const char *version = tree_text(root, "apiVersion");

    if (root == NULL || tree_is_null(root))
        return 0;
    if (strncmp(version, KIND_API_GROUP, strlen(KIND_API_GROUP)) == 0)
        return read_native(build, file, document);
    if (native_only)
        return check_swallowed(build, file, document);
    if (version[0] == '\0' || tree_text(root, "kind")[0] == '\0')
        return report_add(&build->report, ERR_INVALID, file, root->line,
                          "not a manifest: apiVersion and kind are missing (Covey's own have "
                          "apiVersion: " KIND_API_VERSION ")");
    if (strcmp(file, CLUSTER_FILE) == 0)
        return report_add(&build->report, ERR_INVALID, file, root->line,
                          CLUSTER_FILE " is for the kind Cluster of " KIND_API_VERSION
                                       ": move other documents below apps/");
    return read_foreign(build, file, root);
}

/* @root is a document with the @settings applied. The app's first workload brings its jobs. */
static void read_jobs(struct build *build, const struct tree_node *root,
                      const struct app_settings *settings, struct patcher *patcher)
{
    const struct tree_node *jobs = tree_get(tree_get(settings->root, "spec"), "jobs");
    char app[NODE_NAME_MAX + 1];

    /* app_settings_check reports such jobs. */
    if (jobs == NULL || jobs->kind != TREE_MAP || jobs->count > SETTINGS_JOBS_MAX)
        return;
    if (!desired_app_of_path(settings->file, app) || strcmp(settings_name_of(root), app) != 0 ||
        strcmp(tree_text(root, "kind"), "Workload") != 0)
        return;
    for (const struct tree_node *job = jobs->first; job != NULL; job = job->next) {
        const struct tree_node *derived =
            job->kind == TREE_MAP ? settings_derive_job(patcher, settings->root, root, job) : NULL;

        if (patcher->failed)
            report_no_memory(&build->report);
        else if (derived != NULL)
            read_object(build, settings->file, derived, KIND_CRON_WORKLOAD);
    }
}

/* An object that the @settings mention counts as written in their file. */
static void read_with_settings(struct build *build, const char *file,
                               const struct tree_document *document,
                               const struct app_settings *settings, bool native_only)
{
    struct tree_document merged = *document, second = *document;
    struct patcher patcher = {0};

    if (document->problem[0] == '\0')
        merged.root = settings_apply(&patcher, settings->root, document->root);
    second.root = merged.root != document->root ? route_split(&patcher, &merged.root) : NULL;
    if (merged.root != document->root)
        file = settings->file;
    if (patcher.failed)
        report_no_memory(&build->report);
    else if (read_document(build, file, &merged, native_only) == 0 &&
             read_document(build, file, &second, native_only) == 0)
        read_jobs(build, merged.root, settings, &patcher);
    arena_free(&patcher.arena);
}

static bool is_too_large(const struct build *build)
{
    return build->arena->total + build->scratch.total + build->shared_bytes > DESIRED_MEMORY_MAX;
}

/* Too many values are a note, so that a commit that an older release accepted still loads. */
static int check_size(struct build *build, const char *file, const struct tree_document *document)
{
    bool was_within = build->values <= DESIRED_VALUES_MAX;

    build->values += document->value_count;
    if (is_too_large(build))
        return report_add(&build->report, ERR_LIMIT, file, tree_line(document->root, ""),
                          "with variables and files expanded, the documents need more than %zu MiB "
                          "of memory: use fewer or smaller files",
                          DESIRED_MEMORY_MAX >> 20);
    if (was_within && build->values > DESIRED_VALUES_MAX)
        return note_add(build, true, file, document->root, "",
                        "more than %d values in all documents together, which would exhaust the "
                        "memory of a Pi: remove large documents",
                        DESIRED_VALUES_MAX);
    return 0;
}

static int add_encoding_use(struct build *build, const struct desired_file *file, const char *path)
{
    struct object object = {.build = build, .file = path};
    struct unicode_text text;
    int rc = ERR_NONE;

    (void)unicode_decode(file->data, file->size, &text);
    if (text.is_converted)
        rc = add_use(&object, 1, text.encoding, text.has_mark ? SCHEMA_0_2 : SCHEMA_0_8);
    unicode_text_free(&text);
    return rc;
}

static int read_documents(struct build *build, const struct desired_file *file, bool native_only)
{
    struct arena trees = {0};
    const struct tree_document *document;
    const char *path = build_text(build, build->arena, "%s", file->path);
    const struct app_settings settings = app_settings_load(build, file, &trees);
    struct err err;
    int rc = tree_parse(&trees, file->path, file->data, file->size, &document, &err);

    if (rc != 0)
        report_err(&build->report, &err);
    else
        rc = add_encoding_use(build, file, path);
    for (; rc == 0 && document != NULL; document = document->next) {
        read_with_settings(build, path, document, &settings, native_only);
        rc = check_size(build, path, document);
    }
    arena_free(&trees);
    return rc;
}

/* All that the folder of the kustomization @file holds, as far as it is read at all. */
static uint64_t folder_digest(const struct files *files, const char *folder)
{
    size_t len = strlen(folder);
    uint64_t digest = 1;

    for (size_t i = 0; i < files->count; i++) {
        const struct desired_file *file = files->sorted[i];
        if (strncmp(file->path, folder, len) != 0 || file->path[len] != '/')
            continue;
        digest = hash64_mix(digest, hash64_string(file->path));
        digest = hash64_mix(digest, hash64(file->data, file->size));
    }
    return digest;
}

/* Whether a folder brings what others need: it is applied as a whole, and then before them. */
static const char *first_kind(const struct files *files, const char *folder)
{
    static const char *const kinds_first[] = {"CustomResourceDefinition", "Namespace"};
    size_t len = strlen(folder);
    char line[48], crlf[48];

    for (size_t k = 0; k < 2; k++)
        for (size_t i = 0; i < files->count; i++) {
            const struct desired_file *file = files->sorted[i];
            snprintf(line, sizeof line, "kind: %s\n", kinds_first[k]);
            snprintf(crlf, sizeof crlf, "kind: %s\r\n", kinds_first[k]);
            if (strncmp(file->path, folder, len) == 0 && file->path[len] == '/' &&
                (files_has_line(file->data, file->size, line) ||
                 files_has_line(file->data, file->size, crlf)))
                return kinds_first[k];
        }
    return "Kustomization";
}

static void add_folder(struct build *build, const struct files *files, const char *file)
{
    const char *folder = files_folder_of(build, file);
    const struct desired_foreign foreign = {
        .file = build_text(build, build->arena, "%s", file),
        .line = 1,
        .api_version = "",
        .kind = "Kustomization",
        .name = build_text(build, build->arena, "%s", folder),
        .digest = folder_digest(files, folder),
        .rank = desired_kind_rank(first_kind(files, folder)),
    };

    if (count_object(build, file, 1) == 0)
        foreign_add(build, &foreign, NULL);
}

/* What lies in a folder of kustomize is its business (patches, values, templates that are no YAML),
 * but for documents of Covey: losing one because of its neighbours would go unnoticed. */
static void read_file(struct build *build, const struct files *files,
                      const struct desired_file *file)
{
    bool foreign = files_in_folder(files, file->path, true);

    if (!files_document(file) || is_too_large(build))
        return;
    if (files_kustomization(file->path)) {
        if (!files_in_folder(files, file->path, false))
            add_folder(build, files, file->path);
        return;
    }
    if (foreign && !files_mentions(file, "covey"))
        return;
    read_documents(build, file, foreign);
}

static void read_all(struct build *build, const struct desired_file *all, size_t count)
{
    struct files files = {0};

    if (files_sort(build, all, count, &files) != 0 || files_folders(build, &files) != 0)
        return;
    build->desired->file_count = files.count;
    build->sources = files.sorted;
    build->source_count = files.count;
    /* The cluster's variables are known before the workloads that they stand in. */
    for (int others = 0; others <= 1; others++)
        for (size_t i = 0; i < files.count && !report_full(&build->report); i++)
            if ((strcmp(files.sorted[i]->path, CLUSTER_FILE) != 0) == (others == 1))
                read_file(build, &files, files.sorted[i]);
    /* An object with an error is missing below, and would cause errors elsewhere. */
    if (report_failed(&build->report, 0))
        return;
    graph_finish(build);
    overlays_finish(build, all, count);
    vips_finish(build);
    if (report_failed(&build->report, 0))
        return;
    secrets_finish(build);
    offsite_finish(build);
    workloads_finish(build);
    if (routes_finish(build) == 0 && ports_finish(build) == 0) {
        access_finish(build);
        probe_origins_finish(build);
        stable_addresses_finish(build);
    }
    pairs_finish(build);
    links_finish(build);
    pages_finish(build);
    foreign_finish(build);
    folders_finish(build);
    notes_finish(build);
}

int desired_parse(const char *commit, const struct desired_file *files, size_t count,
                  struct desired **desired, char **report, struct err *err)
{
    struct owner *owner = calloc(1, sizeof *owner);
    struct build build = {0};
    int rc;

    *desired = NULL;
    if (report != NULL)
        *report = NULL;
    if (owner == NULL)
        return err_set(err, ERR_NOMEM, "reading the desired state: out of memory");
    build.desired = &owner->desired;
    build.arena = &owner->arena;
    snprintf(owner->desired.commit, sizeof owner->desired.commit, "%s", commit);
    owner->desired.cluster_name = "flock";
    owner->desired.hold_down_s = DESIRED_HOLD_DOWN_S;
    owner->desired.sync =
        (struct desired_sync){.health_timeout_s = DESIRED_HEALTH_TIMEOUT_S, .rollback = true};
    owner->desired.spec = schema_new(build.arena, &kind_cluster_table);
    if (owner->desired.spec != NULL)
        read_all(&build, files, count);
    else
        report_no_memory(&build.report);
    arena_free(&build.scratch);
    rc = report_finish(&build.report, report, err);
    if (rc != 0)
        desired_free(&owner->desired);
    else
        *desired = &owner->desired;
    return rc;
}

struct desired *desired_share(struct desired *desired)
{
    if (desired != NULL)
        ((struct owner *)desired)->shares++;
    return desired;
}

struct desired *desired_copy(struct desired *desired)
{
    struct owner *owner = calloc(1, sizeof *owner);

    if (owner == NULL)
        return NULL;
    assert(desired->failed == NULL);
    owner->desired = *desired;
    owner->source = desired_share(desired);
    return &owner->desired;
}

/* NOLINTNEXTLINE(misc-no-recursion): a copy is not copied again. */
void desired_free(struct desired *desired)
{
    struct owner *owner = (struct owner *)desired; /* its first member */

    if (desired == NULL || owner->shares-- > 0)
        return;
    desired_free(owner->source);
    if (desired->failed != NULL)
        free((void *)desired->routes);
    desired_free(desired->failed);
    arena_free(&owner->arena);
    free(owner);
}
