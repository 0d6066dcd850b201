/* Reads spec.build, spec.buildFrom and spec.downloads into the results of a workload, and links
 * release steps to the workloads that wait for them. */
#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "agent/desired/kinds_build.h"
#include "agent/desired/parse/build.h"
#include "agent/desired/parse/sources.h"
#include "agent/desired/placeholder.h"
#include "agent/desired/reference.h"
#include "agent/desired/results.h"
#include "agent/desired/yaml/formats.h"

#define BUILD_FROM "spec.buildFrom"

static uint64_t mix_text(uint64_t hash, const char *text)
{
    return hash64_mix(hash, hash64_string(text));
}

/* A sum, because the order of packages does not matter. */
static uint64_t mix_packages(uint64_t hash, const char *const *packages)
{
    uint64_t sum = 0;

    for (; packages != NULL && *packages != NULL; packages++)
        sum += hash64_string(*packages);
    return hash64_mix(hash, sum);
}

/* ---- spec.build ---- */

/* An unknown name is no error, because earlier releases accepted it as plain text. */
static int check_downloads(const struct object *object, const struct kind_workload *spec,
                           const char *path, const char *text)
{
    const struct kind_download *downloads = spec->downloads.items;
    struct placeholder found;
    int rc = 0;

    for (size_t from = 0; rc == 0 && placeholder_next(text, from, &found); from = found.end) {
        size_t i = 0;

        if (found.kind != PLACEHOLDER_DOWNLOAD)
            continue;
        while (i < spec->downloads.count && strcmp(downloads[i].name, found.name) != 0)
            i++;
        if (i < spec->downloads.count)
            rc = object_uses(object, path, SCHEMA_0_4);
        else if (spec->apart_from == NULL) /* a backup job repeats its workload's texts */
            rc = note_add(object->build, false, object->file, object->root, path,
                          "%s: \"${download:%s}\" is not expanded: spec.downloads has no entry of "
                          "that name",
                          path, found.name);
    }
    return rc;
}

/* Fills in ${var:NAME}. A secret stays a reference; any other would differ between nodes. */
static int read_text(const struct object *object, const struct kind_workload *spec,
                     const char *path, enum place place, const char *text, const char **out)
{
    struct reference r;
    int rc = workload_fill_variables(object, spec, path, text, DESIRED_ENV_VALUE_MAX - 1, out);

    for (size_t from = 0; rc == 0 && reference_next(*out, from, &r, NULL) == 1; from = r.end)
        if (r.kind != REFERENCE_SECRET)
            rc = object_error(object, path,
                              "\"%.*s\" is not available to a build, which gets only ${var:NAME}, "
                              "${download:NAME} and ${secret:NAME/KEY}",
                              (int)(r.end - r.begin), *out + r.begin);
        else if (place == PLACE_ARGS)
            rc = object_error(object, path,
                              "every user on the node can read arguments: put the secret in "
                              "build.env");
    return rc == 0 ? check_downloads(object, spec, path, *out) : rc;
}

static int read_command(const struct object *object, const struct kind_workload *spec,
                        struct desired_result *result)
{
    const char *const *written = spec->build->command;
    size_t count = text_list_count(written);
    const char **words = arena_array(object->build->arena, count + 1, sizeof *words);
    char path[SCHEMA_PATH_MAX];
    int rc = 0;

    if (words == NULL)
        return report_no_memory(&object->build->report);
    if ((count > 0) == (spec->build->dockerfile != NULL))
        return object_error(object, "spec.build.command", "%s",
                            count > 0
                                ? "expected either command or dockerfile"
                                : "is missing: the program and its arguments, such as [make]");
    if (count > 0 && spec->build->target != NULL)
        return object_error(object, "spec.build.target", "only a dockerfile has a target");
    if (count > 0 && text_list_count(spec->build->bases) > 0)
        return object_error(object, "spec.build.bases", "only a dockerfile has base images");
    if (count > 0 && (written[0][0] == '\0' || strchr(written[0], ' ') != NULL))
        return object_error(object, "spec.build.command[0]",
                            "expected the name of a program; write its arguments as further "
                            "entries, or use [sh, -ec, \"...\"]");
    for (size_t i = 0; i < count && rc == 0; i++) {
        snprintf(path, sizeof path, "spec.build.command[%zu]", i);
        rc = read_text(object, spec, path, PLACE_ARGS, written[i], &words[i]);
    }
    result->command = words;
    return rc;
}

/* A new value of such a secret is no input, and restarts nothing. */
static int add_secrets(const struct object *object, const char *path, const char *text,
                       struct workload_item *item, const char **secrets)
{
    struct desired_result *result = &item->results[0];
    struct reference r;
    int rc = 0;

    for (size_t from = 0; rc == 0 && reference_next(text, from, &r, NULL) == 1; from = r.end) {
        struct need **need = item->needs.end != NULL ? item->needs.end : &item->needs.first;

        if (result->secret_count == RESULT_SECRETS_MAX)
            return object_error(object, path, "a build can name at most %d secrets",
                                RESULT_SECRETS_MAX);
        secrets[result->secret_count++] =
            build_text(object->build, object->build->arena, "${secret:%s/%s}", r.name, r.key);
        rc = needs_add(object, &item->needs, path, "SealedSecret", r.name, r.key, false);
        if (rc == 0) {
            (*need)->reload = true;
            rc = object_uses(object, path, SCHEMA_0_4);
        }
    }
    return rc;
}

/* Whether the build gets the workload's variable @name. Its own variable of that name wins. */
static bool is_inherited(const struct kind_build *build, const char *name)
{
    const struct kind_env *own = build->env.items;

    for (size_t i = 0; i < build->env.count; i++)
        if (strcmp(own[i].name, name) == 0)
            return false;
    for (const char *const *glob = build->inherit_env; glob != NULL && *glob != NULL; glob++)
        if (fnmatch(*glob, name, 0) == 0)
            return true;
    return false;
}

/* Keeps @pairs sorted by name. */
static int insert_variable(const struct object *object, const char *path, struct desired_pair pair,
                           struct desired_pair *pairs, size_t *count)
{
    size_t at = *count;

    if (at == DESIRED_ENV_MAX)
        return object_error(object, path, "a build can have at most %d variables", DESIRED_ENV_MAX);
    for (; at > 0 && strcmp(pairs[at - 1].name, pair.name) > 0; at--)
        pairs[at] = pairs[at - 1];
    pairs[at] = pair;
    ++*count;
    if (at > 0 && strcmp(pairs[at - 1].name, pair.name) == 0)
        return object_error(object, path, "%s is listed twice", pair.name);
    return 0;
}

static int read_env(const struct object *object, const struct kind_workload *spec,
                    struct workload_item *item)
{
    struct desired_result *result = &item->results[0];
    const char **secrets = arena_array(object->build->arena, RESULT_SECRETS_MAX, sizeof *secrets);
    const struct kind_env *own = spec->build->env.items, *outer = spec->env.items;
    size_t own_count = spec->build->env.count, total = own_count + spec->env.count, count = 0;
    struct desired_pair *pairs = arena_array(object->build->arena, total, sizeof *pairs);
    char path[SCHEMA_PATH_MAX];
    int rc = 0;

    if (pairs == NULL || secrets == NULL)
        return report_no_memory(&object->build->report);
    result->secrets = secrets;
    for (size_t i = 0; i < total && rc == 0; i++) {
        bool is_own = i < own_count;
        size_t index = is_own ? i : i - own_count;
        const struct kind_env *entry = is_own ? &own[index] : &outer[index];
        struct desired_pair pair = {.name = entry->name};

        if (!is_own && !is_inherited(spec->build, entry->name))
            continue;
        snprintf(path, sizeof path, "spec.%senv[%zu].value", is_own ? "build." : "", index);
        rc = read_text(object, spec, path, PLACE_ENV, entry->value != NULL ? entry->value : "",
                       &pair.value);
        if (rc == 0)
            rc = add_secrets(object, path, pair.value, item, secrets);
        if (rc == 0)
            rc = insert_variable(object, path, pair, pairs, &count);
    }
    result->env = (struct desired_map){pairs, count};
    return rc;
}

static int read_source(const struct object *object, const char *field, const char *written,
                       struct desired_result *result)
{
    struct build *build = object->build;
    char folder[DESIRED_PATH_MAX], marker[DESIRED_PATH_MAX], quoted[REPORT_QUOTED];
    const char *objection = sources_resolve(object->file, written, folder, marker);

    if (objection != NULL)
        return object_error(object, field, "\"%s\" %s", report_quote(written, quoted), objection);
    for (size_t i = 0; i < build->source_count; i++) {
        const struct desired_file *file = build->sources[i];

        if (strcmp(file->path, marker) != 0)
            continue;
        result->source = build_text(build, build->arena, "%s", folder);
        result->tree = build_text(build, build->arena, "%.*s", (int)file->size, file->data);
        return 0;
    }
    return object_error(object, field,
                        "the repository has no folder %s: put the sources there and add them to "
                        "Git, or name their folder here",
                        folder);
}

static bool names_download(const char *text, const char *name)
{
    struct placeholder found;

    for (size_t from = 0; placeholder_next(text, from, &found); from = found.end)
        if (found.kind == PLACEHOLDER_DOWNLOAD && strcmp(found.name, name) == 0)
            return true;
    return false;
}

/* A download that only the program uses is no input of the build. */
static int list_downloads(const struct object *object, const struct desired_workload *w,
                          struct desired_result *result)
{
    struct desired_result *used = arena_array(object->build->arena, w->result_count, sizeof *used);

    if (used == NULL)
        return report_no_memory(&object->build->report);
    for (size_t k = 1; k < w->result_count && w->image == NULL; k++) {
        bool named = false;

        for (const char *const *word = result->command; *word != NULL; word++)
            named |= names_download(*word, w->results[k].name);
        for (size_t i = 0; i < result->env.count; i++)
            named |= names_download(result->env.pairs[i].value, w->results[k].name);
        if (named)
            used[result->download_count++] = w->results[k];
    }
    result->downloads = used;
    return 0;
}

/* The recipe is frozen, because another hash rebuilds and restarts everything on an upgrade. */
static void hash_build(struct desired_result *result, const char *revision)
{
    uint64_t hash = mix_packages(mix_text(1, result->tree), result->packages), urls = 0;

    hash = hash64_mix(hash, result->env.count);
    for (size_t i = 0; i < result->env.count; i++)
        hash = mix_text(mix_text(hash, result->env.pairs[i].name), result->env.pairs[i].value);
    for (const char *const *word = result->command; *word != NULL; word++)
        hash = mix_text(hash, *word);
    for (size_t i = 0; i < result->download_count; i++) {
        hash += result->downloads[i].inputs;
        urls += result->downloads[i].key;
    }
    if (revision != NULL)
        hash = mix_text(hash64_mix(hash, 1), revision);
    if (result->cache_revision != NULL)
        hash = mix_text(hash64_mix(hash, 2), result->cache_revision);
    if (result->dockerfile != NULL)
        hash = mix_text(mix_text(hash, result->dockerfile),
                        result->target != NULL ? result->target : "");
    for (size_t i = 0; i < text_list_count(result->bases); i++)
        hash = mix_text(hash, result->bases[i]);
    /* Only a build that an earlier release could have made is shared between apps. */
    if (result->download_count + result->secret_count > 0 || revision != NULL ||
        result->cache_revision != NULL || result->dockerfile != NULL)
        hash = mix_text(hash, result->app);
    result->inputs = hash;
    hash = mix_packages(hash + urls, result->runtime_packages);
    result->key = hash64_mix(hash64_mix(hash, result->timeout_s), result->memory);
}

static int read_build(const struct object *object, const struct kind_workload *spec,
                      struct workload_item *item)
{
    const struct desired_workload *w = &item->workload;
    struct desired_result *result = &item->results[0];
    const struct kind_build *written = spec->build;
    int rc = read_source(object, "spec.build.source",
                         written->source != NULL ? written->source : SOURCES_DEFAULT, result);

    if (rc == 0)
        rc = read_command(object, spec, result);
    if (rc == 0)
        rc = read_env(object, spec, item);
    if (rc == 0)
        rc = list_downloads(object, w, result);
    if (rc != 0)
        return rc;
    if (written->packages != NULL && written->packages[0] != NULL)
        result->packages = written->packages;
    result->runtime_packages = w->packages;
    result->timeout_s = written->timeout_s;
    result->memory = schema_value(&format_memory, written->memory);
    result->app = w->app;
    result->owner = w->name;
    result->cache_revision = written->cache_revision;
    if (written->writable != NULL)
        result->writable = written->writable;
    result->dockerfile = written->dockerfile;
    result->target = written->target;
    result->bases = written->bases;
    hash_build(result, written->revision);
    return 0;
}

int workload_read_copy(const struct object *object, const char *field, const char *source,
                       struct desired_result *result)
{
    static const char *const nothing[] = {"true", NULL};
    int rc = read_source(object, field, source, result);

    result->command = nothing;
    result->timeout_s = RESULT_TIMEOUT_S;
    result->app = object->app;
    result->owner = object->document->metadata->name;
    if (rc == 0)
        hash_build(result, "pushed files");
    return rc;
}

/* ---- spec.downloads ---- */

static const char *guess_format(const char *url)
{
    static const char *const endings[] = {".zip",    ".tar",    ".tgz",     ".txz",    ".tbz2",
                                          ".tar.gz", ".tar.xz", ".tar.bz2", ".tar.zst"};
    size_t len = strcspn(url, "?#");

    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        size_t ending = strlen(endings[i]);

        if (len > ending && strncasecmp(url + len - ending, endings[i], ending) == 0)
            return i == 0 ? "zip" : "tar";
    }
    return RESULT_FORMAT_PROGRAM;
}

static bool add_file(struct arena *arena, const char *architecture,
                     const struct kind_download_file *written, struct result_file *files,
                     size_t *count)
{
    char *sha256;

    if (written == NULL || written->url == NULL)
        return true;
    sha256 = arena_text(arena, written->sha256, strlen(written->sha256));
    for (char *digit = sha256; digit != NULL && *digit != '\0'; digit++)
        *digit = (char)tolower((unsigned char)*digit); /* PowerShell prints capitals */
    files[(*count)++] = (struct result_file){architecture, written->url, sha256};
    return sha256 != NULL;
}

static int read_download(const struct object *object, const char *path,
                         const struct kind_download *written, struct desired_result *result)
{
    struct arena *arena = object->build->arena;
    struct result_file *files = arena_array(arena, KIND_ARCHITECTURES, sizeof *files);
    bool by_architecture =
        written->armhf != NULL || written->arm64 != NULL || written->amd64 != NULL;
    size_t count = 0;

    if ((written->any.url != NULL) == by_architecture ||
        (written->any.sha256 != NULL) == by_architecture)
        return object_error(object, path,
                            "expected either url and sha256, or both of them below armhf, arm64 "
                            "or amd64");
    if (files == NULL || !add_file(arena, NULL, &written->any, files, &count) ||
        !add_file(arena, "armhf", written->armhf, files, &count) ||
        !add_file(arena, "arm64", written->arm64, files, &count) ||
        !add_file(arena, "amd64", written->amd64, files, &count))
        return report_no_memory(&object->build->report);
    *result = (struct desired_result){
        .name = written->name, .files = files, .file_count = count, .timeout_s = RESULT_TIMEOUT_S};
    for (size_t i = 0; i < count; i++) {
        const char *format = written->format != 0 ? kind_download_formats[written->format - 1]
                                                  : guess_format(files[i].url);

        if (i > 0 && strcmp(format, result->format) != 0)
            return object_error(object, path, "its URLs end differently: set format");
        result->format = format;
        result->inputs = mix_text(result->inputs, by_architecture ? files[i].architecture : "");
        result->inputs = mix_text(result->inputs, files[i].sha256);
        result->key = mix_text(result->key, files[i].url);
    }
    result->inputs = mix_text(mix_text(result->inputs, result->name), result->format);
    result->key = hash64_mix(result->key, result->inputs);
    return 0;
}

/* ---- spec.lifecycle.preUpdate ---- */

static bool names_workload(const struct workload_item *item, const char *name)
{
    for (const struct need *need = item->needs.first; need != NULL; need = need->next)
        if (strcmp(need->kind, "Workload") == 0 && strcmp(need->name, name) == 0)
            return true;
    return false;
}

/* Marks @owner and all that it needs, also through other workloads. */
static void mark_needed(struct build *build, const struct workload_item *owner)
{
    bool grown = true;

    for (struct workload_item *item = build->workload_items; item != NULL; item = item->next)
        item->is_needed = item == owner;
    while (grown) {
        grown = false;
        for (const struct workload_item *by = build->workload_items; by != NULL; by = by->next)
            for (struct workload_item *item = build->workload_items; by->is_needed && item != NULL;
                 item = item->next)
                if (!item->is_needed && names_workload(by, item->workload.name))
                    grown = item->is_needed = true;
    }
}

/* The workloads of one build are one program, such as a web server and its worker. */
static bool has_same_build(const struct desired_workload *a, const struct desired_workload *b)
{
    const struct desired_result *first = result_find(a, NULL), *second = result_find(b, NULL);

    return first != NULL && second != NULL && first->inputs == second->inputs &&
           strcmp(a->app, b->app) == 0;
}

static int link_needs(struct build *build, struct workload_item *owner)
{
    const char **needs = arena_array(build->arena, owner->needs.count + 1, sizeof *needs);

    if (needs == NULL)
        return report_no_memory(&build->report);
    owner->workload.needs = needs;
    for (struct workload_item *item = build->workload_items; item != NULL; item = item->next)
        if (item != owner && names_workload(owner, item->workload.name))
            *needs++ = item->workload.name;
    return 0;
}

static void link_release(struct build *build, struct workload_item *owner)
{
    struct desired_workload *w = &owner->workload;

    w->release.owner = w->name;
    mark_needed(build, owner);
    for (struct workload_item *item = build->workload_items; item != NULL; item = item->next) {
        if (!item->is_needed && item->workload.release.owner == NULL &&
            item->workload.apart_from == NULL && has_same_build(w, &item->workload))
            item->workload.release.owner = w->name;
    }
}

/* ---- interface ---- */

int workload_read_results(const struct object *object, const struct kind_workload *spec,
                          struct workload_item *item)
{
    const struct kind_download *downloads = spec->downloads.items;
    struct desired_workload *w = &item->workload;
    size_t first = spec->build != NULL || spec->build_from != NULL;
    char path[SCHEMA_PATH_MAX];
    int rc = 0;

    if (w->release.hook.command != NULL && (w->cron || spec->pair != NULL))
        return object_error(object, "spec.lifecycle.preUpdate",
                            "a %s has no release step: give it to a Workload that uses this one's "
                            "%s",
                            w->cron ? "CronWorkload" : "pair", w->cron ? "build" : "service");
    if (w->image != NULL) /* workload_read_image has made room for it */
        return spec->build != NULL ? read_build(object, spec, item) : 0;
    if (first + spec->downloads.count == 0)
        return 0;
    if (spec->build != NULL && spec->build_from != NULL)
        return object_error(object, BUILD_FROM, "expected either build or buildFrom");
    item->results =
        arena_array(object->build->arena, first + spec->downloads.count, sizeof *item->results);
    if (item->results == NULL)
        return report_no_memory(&object->build->report);
    w->results = item->results;
    w->result_count = first + spec->downloads.count;
    item->build_from_line = tree_line(object->root, BUILD_FROM);
    for (size_t i = 0; i < spec->downloads.count && rc == 0; i++) {
        snprintf(path, sizeof path, "spec.downloads[%zu]", i);
        rc = result_find(w, downloads[i].name) != NULL
                 ? object_error(object, path, "the name %s is used twice", downloads[i].name)
                 : read_download(object, path, &downloads[i], &item->results[first + i]);
    }
    return rc == 0 && spec->build != NULL ? read_build(object, spec, item) : rc;
}

/* A result may need the downloads of its build to run, as a venv needs its interpreter. */
static int share_downloads(struct build *build, struct workload_item *item)
{
    struct desired_workload *w = &item->workload;
    const struct desired_result *shared = &item->results[0];
    struct desired_result *all =
        arena_array(build->arena, w->result_count + shared->download_count, sizeof *all);

    if (all == NULL)
        return report_no_memory(&build->report);
    w->results = item->results = memcpy(all, w->results, w->result_count * sizeof *all);
    for (size_t i = 0; i < shared->download_count; i++) {
        const struct desired_result *own = result_find(w, shared->downloads[i].name);

        if (own == NULL)
            all[w->result_count++] = shared->downloads[i];
        else if (own->key != shared->downloads[i].key)
            return report_add(&build->report, ERR_INVALID, w->file, item->build_from_line,
                              BUILD_FROM ": the build of %s uses another download named %s; "
                                         "remove or rename this workload's",
                              w->spec->build_from, own->name);
    }
    return 0;
}

static int share_build(struct build *build, struct workload_item *item)
{
    const struct workload_item *owner = build->workload_items;
    const char *name = item->workload.spec->build_from;

    while (owner != NULL && strcmp(owner->workload.name, name) != 0)
        owner = owner->next;
    if (owner == NULL || owner->workload.spec->build == NULL || owner->workload.image != NULL)
        return report_add(&build->report, ERR_INVALID, item->workload.file, item->build_from_line,
                          BUILD_FROM ": there is no workload %s with a spec.build", name);
    item->results[0] = owner->results[0];
    return share_downloads(build, item);
}

/* The caches are recorded at a start. The list of code only matters with the next build. */
static void mix_writable(struct desired_workload *w)
{
    const struct desired_result *build = result_find_writable(w);

    if (build == NULL)
        return;
    w->generation = hash64_mix(w->generation, hash64_string("writable"));
    for (size_t i = 0; i < text_list_count(build->writable->caches); i++)
        w->generation = hash64_mix(w->generation, hash64_string(build->writable->caches[i]));
}

int results_finish(struct build *build)
{
    int first_rc = 0;

    for (struct workload_item *item = build->workload_items; item != NULL; item = item->next) {
        struct desired_workload *w = &item->workload;
        int rc = w->spec->build_from != NULL ? share_build(build, item) : 0;
        uint64_t sum = 0;

        /* The revision of a mount says whether its part of the pushed files has changed. */
        for (size_t i = 0; i < w->result_count; i++)
            sum += &w->results[i] != result_find_pushed(w) ? w->results[i].inputs : 0;
        if (w->result_count > 0)
            w->generation = hash64_mix(w->generation, sum);
        if (rc == 0)
            mix_writable(w);
        first_rc = first_rc != 0 ? first_rc : rc;
    }
    for (struct workload_item *item = build->workload_items; item != NULL; item = item->next) {
        if (first_rc == 0)
            first_rc = link_needs(build, item);
        if (first_rc == 0 && item->workload.release.hook.command != NULL)
            link_release(build, item);
    }
    return first_rc;
}
