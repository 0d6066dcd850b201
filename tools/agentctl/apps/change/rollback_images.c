#include "tools/agentctl/apps/change/rollback_images.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/reference.h"
#include "agent/desired/results.h"
#include "tools/agentctl/apps/change/regenerate.h"
#include "tools/agentctl/apps/change/releases.h"
#include "tools/agentctl/generate/settings_file.h"
#include "tools/agentctl/generate/yaml_text.h"
#include "tools/agentctl/lib/limited_key.h"

#define KEYS_MAX 6 /* of a field's path, with the NULL at its end */

struct commit_state {
    json_t *document; /* the answer to GET /v1/files */
    struct desired *desired;
    const char *settings; /* the app's */
};

/* .desired stays NULL if @commit cannot be read. */
static struct commit_state read_commit(const struct context *context, const char *commit,
                                       const char *app)
{
    struct commit_state state = {0};
    char path[DESIRED_PATH_MAX];

    snprintf(path, sizeof path, "/v1/files?rev=%.40s", commit);
    state.desired = fetch_desired(context, path, &state.document, NULL);
    settings_path(app, path);
    state.settings = member_string(json_object_get(state.document, "files"), path);
    return state;
}

static void free_commit(const struct commit_state *state)
{
    json_decref(state->document);
    desired_free(state->desired);
}

/* ---- comparing images ---- */

static bool is_sealed(const char *value)
{
    struct reference reference;

    return value != NULL && reference_next(value, 0, &reference, NULL) != 0;
}

/* The sources go back anyway, and a secret may have been replaced for a reason. */
static uint64_t identify_image(const struct desired_workload *w)
{
    const struct desired_result *image = w->image;
    uint64_t hash = 0;

    if (image->dockerfile == NULL)
        return hash64_string(image->files[0].url);
    for (size_t i = 0; i < image->env.count; i++)
        if (!is_sealed(image->env.pairs[i].value))
            hash += hash64_mix(hash64_string(image->env.pairs[i].name),
                               hash64_string(image->env.pairs[i].value));
    for (size_t i = 0; i < text_list_count(image->bases); i++)
        hash = hash64_mix(hash, hash64_string(image->bases[i]));
    hash = hash64_mix(hash, image->target != NULL ? hash64_string(image->target) : 0);
    return hash64_mix(hash,
                      image->cache_revision != NULL ? hash64_string(image->cache_revision) : 0);
}

static bool has_images(const struct desired *desired, const char *app)
{
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++)
        if (desired->workloads[i].image != NULL && strcmp(desired->workloads[i].app, app) == 0)
            return true;
    return false;
}

/* A workload of @app that has another image in @other than in @desired, or NULL. */
static const char *find_other_image(const struct desired *desired, const struct desired *other,
                                    const char *app)
{
    for (const struct desired_workload *w = desired->workloads;
         w < desired->workloads + desired->workload_count; w++) {
        const struct desired_workload *twin = desired_workload(other, w->name);
        bool are_images = w->image != NULL && twin != NULL && twin->image != NULL;

        if (are_images && strcmp(w->app, app) == 0 && identify_image(w) != identify_image(twin))
            return w->name;
    }
    return NULL;
}

/* ---- the settings that may choose an image ---- */

struct difference {
    struct difference *next;
    const char *variable;       /* or NULL for the field at .keys */
    const char *keys[KEYS_MAX]; /* from "spec" on */
    const char *value;          /* in the release, as YAML for a field; NULL: it was not set */
    bool is_kept;               /* the branch's value stays */
};

struct search {
    const struct context *context;
    struct rollback_manifest manifest;
    struct commit_state then, now;
    struct arena arena;
    struct difference *differences;
    bool lacks_memory;
};

static void add_difference(struct search *s, struct difference difference)
{
    struct difference *added = arena_alloc(&s->arena, sizeof *added);

    if (added == NULL) {
        s->lacks_memory = true;
        return;
    }
    *added = difference;
    added->next = s->differences;
    s->differences = added;
}

static const char *find_variable(const struct tree_node *spec, const char *name)
{
    for (const struct tree_node *item = patch_first(tree_get(spec, "env")); item != NULL;
         item = item->next)
        if (strcmp(tree_text(item, "name"), name) == 0 && tree_get(item, PATCH_REMOVE) == NULL)
            return tree_text(item, "value");
    return NULL;
}

static void list_variables(struct search *s, const struct tree_node *then,
                           const struct tree_node *now)
{
    const struct tree_node *const specs[] = {then, now};

    for (size_t i = 0; i < sizeof specs / sizeof specs[0]; i++) {
        for (const struct tree_node *item = patch_first(tree_get(specs[i], "env")); item != NULL;
             item = item->next) {
            const char *name = tree_text(item, "name");
            const char *old = find_variable(then, name), *present = find_variable(now, name);
            /* One that both have is listed with the first of them. */
            bool differs =
                i == 0 ? old != NULL && !text_equals(present, old) : old == NULL && present != NULL;

            if (differs && !is_sealed(old) && !is_sealed(present))
                add_difference(s, (struct difference){.variable = name, .value = old});
        }
    }
}

static void list_field(struct search *s, const struct tree_node *then, const struct tree_node *now,
                       struct difference field)
{
    struct text yaml = {0};

    for (const char *const *key = field.keys + 1; *key != NULL; key++) {
        then = tree_get(then, *key);
        now = tree_get(now, *key);
    }
    if (tree_hash(then) == tree_hash(now))
        return;
    if (then != NULL) {
        yaml_put_flow(&yaml, then);
        field.value = yaml.failed ? NULL : arena_text(&s->arena, yaml.data, yaml.size);
        s->lacks_memory |= field.value == NULL;
    }
    add_difference(s, field);
    text_free(&yaml);
}

/* A limited key may set variables, but the fields are the owner's. */
static int list_differences(struct search *s, struct err *err)
{
    const char *const texts[] = {s->then.settings, s->now.settings};
    const struct tree_node *specs[2] = {NULL};
    const struct desired *desired = s->then.desired;

    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        const struct tree_document *documents = NULL;

        if (tree_parse(&s->arena, "", texts[i], strlen(texts[i]), &documents, NULL) == ERR_NONE)
            specs[i] = tree_get(settings_find(documents), "spec");
    }
    list_variables(s, specs[0], specs[1]);
    for (size_t i = 0; getenv(LIMITED_KEY_VARIABLE) == NULL && i < desired->workload_count; i++) {
        const char *name = desired->workloads[i].name;

        list_field(s, specs[0], specs[1],
                   (struct difference){.keys = {"spec", "workloads", name, "image"}});
        list_field(s, specs[0], specs[1],
                   (struct difference){.keys = {"spec", "workloads", name, "build"}});
    }
    return s->lacks_memory ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM)) : ERR_NONE;
}

/* Leaves @file empty if all differences are kept. */
static int write_settings(const struct search *s, struct text *file, struct err *err)
{
    char path[DESIRED_PATH_MAX];
    int rc = ERR_NONE;

    settings_path(s->manifest.app, path);
    for (const struct difference *d = s->differences; d != NULL && rc == ERR_NONE; d = d->next) {
        if (d->is_kept)
            continue;
        if (file->size == 0)
            text_put(file, "%s", s->now.settings[0] != '\0' ? s->now.settings : s->then.settings);
        if (d->variable != NULL) {
            rc = settings_file_set_variable(file, path, "", d->variable, d->value, err);
            continue;
        }
        rc = settings_file_unset(file, path, d->keys, err);
        if (rc == ERR_NOTFOUND)
            rc = ERR_NONE;
        if (rc == ERR_NONE && d->value != NULL)
            rc = settings_file_set(file, path, d->keys, d->value, err);
    }
    return rc;
}

/* ---- the proposal ---- */

static int check_images(const struct search *s, const json_t *proposal, struct err *err)
{
    const char *app = s->manifest.app;
    const struct commit_state next =
        read_commit(s->context, member_string(proposal, "commit"), app);
    const char *other =
        next.desired != NULL ? find_other_image(s->then.desired, next.desired, app) : app;

    free_commit(&next);
    if (other == NULL)
        return ERR_NONE;
    return err_set(err, ERR_CONFLICT,
                   "with its present settings, %s would not get the image of that release, so "
                   "nothing was changed. To take all settings back too: rollback %s %.10s "
                   "--settings",
                   other, app, s->manifest.to);
}

/* Proposes the rollback with the differences that are not kept, if that gives the right images. */
static int propose(const struct search *s, bool is_trial, json_t **proposal, struct err *err)
{
    struct rollback_manifest manifest = s->manifest;
    struct text settings = {0};
    int rc = write_settings(s, &settings, err);

    manifest.settings = settings.size > 0 ? settings.data : NULL;
    manifest.is_trial = is_trial;
    if (rc == ERR_NONE)
        rc = rollback_manifest_compare(s->context, &manifest, err);
    if (rc == ERR_NONE)
        rc = rollback_manifest_propose(s->context, &manifest, false, proposal, err);
    if (rc == ERR_NONE)
        rc = check_images(s, *proposal, err);
    if (rc != ERR_NONE) {
        json_decref(*proposal);
        *proposal = NULL;
    }
    text_free(&settings);
    return rc;
}

static bool gives_images(const struct search *s)
{
    json_t *proposal = NULL;
    struct err err;
    bool gives = propose(s, true, &proposal, &err) == ERR_NONE;

    json_decref(proposal);
    return gives;
}

static void keep_all(const struct search *s, bool is_kept)
{
    for (struct difference *d = s->differences; d != NULL; d = d->next)
        d->is_kept = is_kept;
}

/* A Compose file can use a variable in many ways, also through other variables and files. So each
 * one is tried, and stays unless that changes an image. */
static void keep_unneeded(const struct search *s)
{
    keep_all(s, true);
    if (s->differences == NULL || gives_images(s))
        return;
    keep_all(s, false);
    if (!gives_images(s)) { /* none of them is the cause */
        keep_all(s, true);
        return;
    }
    for (struct difference *d = s->differences; d != NULL; d = d->next) {
        d->is_kept = true;
        d->is_kept = gives_images(s);
    }
}

static void describe_restored(const struct search *s, struct text *lines)
{
    for (const struct difference *d = s->differences; d != NULL; d = d->next) {
        if (d->is_kept)
            continue;
        if (d->variable != NULL)
            text_put(lines, "the variable %s", d->variable);
        else
            text_put(lines, "the setting %s of %s", d->keys[3], d->keys[2]);
        text_put(lines, " goes back too, because it chooses an image\n");
    }
}

int rollback_images_propose(const struct context *context, const struct rollback_manifest *manifest,
                            json_t **proposal, struct text *restored, struct err *err)
{
    struct search s = {context, *manifest,
                       .then = read_commit(context, manifest->to, manifest->app)};
    int rc;

    if (!has_images(s.then.desired, manifest->app)) {
        free_commit(&s.then);
        return rollback_manifest_propose(context, manifest, false, proposal, err);
    }
    s.now = read_commit(context, "branch", manifest->app);
    rc = list_differences(&s, err);
    if (rc == ERR_NONE) {
        keep_unneeded(&s);
        rc = propose(&s, false, proposal, err);
    }
    if (rc == ERR_NONE)
        describe_restored(&s, restored);
    arena_free(&s.arena);
    free_commit(&s.then);
    free_commit(&s.now);
    return rc;
}

/* ---- the choice of a release ---- */

/* A rollback repeats the source of the push that it goes back to, and a setting has none. */
static bool keeps_source(const json_t *releases, size_t at)
{
    const char *source = member_string(json_array_get(releases, at), "sourceCommit");

    if (source[0] == '\0')
        return true;
    while (++at < json_array_size(releases))
        if (!member_is(json_array_get(releases, at), "sourceCommit", ""))
            return member_is(json_array_get(releases, at), "sourceCommit", source);
    return false;
}

/* A variable in a tag changes the file of pins, which is part of the app's code. */
static void mark_pins(const struct context *context, const char *app, json_t *release,
                      const json_t *before)
{
    const struct commit_state own = read_commit(context, member_string(release, "commit"), app);
    const struct commit_state earlier = read_commit(context, member_string(before, "commit"), app);

    if (earlier.desired != NULL && regenerate_is_compose(own.document, app) &&
        !regenerate_has_same_inputs(app, own.settings, earlier.settings))
        json_object_set_new(release, RELEASE_PINS_BY_SETTING, json_true());
    free_commit(&earlier);
    free_commit(&own);
}

void rollback_images_mark_pins(const struct context *context, const char *app,
                               const json_t *releases)
{
    size_t at = releases_find_flag(releases, "inBranch");

    for (; at + 1 < json_array_size(releases) && keeps_source(releases, at); at++) {
        const json_t *before = json_array_get(releases, at + 1);

        mark_pins(context, app, json_array_get(releases, at), before);
        if (member_is(before, "result", "ready"))
            return;
    }
}

void rollback_images_mark_releases(const struct context *context, const char *app,
                                   const json_t *releases)
{
    size_t at = releases_find_flag(releases, "running"), count = json_array_size(releases);
    struct commit_state running;
    const char *code;
    bool is_found;

    if (at == count)
        return;
    code = member_string(json_array_get(releases, at), "code");
    running = read_commit(context, member_string(json_array_get(releases, at), "commit"), app);
    is_found = !has_images(running.desired, app);
    for (size_t i = at + 1; i < count && !is_found; i++) {
        json_t *release = json_array_get(releases, i);
        bool differs = !member_is(release, "code", code);

        if (!differs) {
            const struct commit_state own =
                read_commit(context, member_string(release, "commit"), app);

            differs =
                own.desired != NULL && find_other_image(running.desired, own.desired, app) != NULL;
            json_object_set_new(release, RELEASE_OTHER_IMAGES, json_boolean(differs));
            free_commit(&own);
        }
        is_found = differs && member_is(release, "result", "ready");
    }
    free_commit(&running);
}
