#include "tools/agentctl/apps/push/os_containers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/image/login.h"
#include "agent/desired/image/word_size.h"
#include "agent/desired/reference.h"
#include "agent/desired/settings/settings.h"
#include "proto/base/unicode.h"
#include "tools/agentctl/apps/change/config_import.h"
#include "tools/agentctl/apps/push/os_page_login.h"
#include "tools/agentctl/apps/push/pins.h"
#include "tools/agentctl/apps/push/registry.h"
#include "tools/agentctl/generate/compose/compose.h"
#include "tools/agentctl/generate/image_config.h"
#include "tools/agentctl/generate/recipes/link_advice.h"
#include "tools/agentctl/generate/secret_value.h"
#include "tools/agentctl/generate/settings_file.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/repository/progress/verdict.h"
#include "tools/agentctl/apps/push/given_env.h"

#define RECOMMENDED_MEMORY (UINT64_C(1) << 30)

struct lookup { /* what compose_input's functions use */
    const struct container_push *push;
    const char *tree;
    json_t *texts, *bytes;             /* the files that were read */
    json_t *release, *asked;           /* for read_history */
    char unreadable[DESIRED_PATH_MAX]; /* one of them that is not text, or "" */
    struct pins pins;
    struct desired *desired; /* of the head; it is loaded when it is needed */
    char refusal[NODE_NAME_MAX + 128];
};

static bool is_push(const struct import *import)
{
    return !import->is_rollback && import->settings == NULL;
}

static enum compose_occasion find_occasion(const struct import *import)
{
    if (import->is_rollback)
        return COMPOSE_ROLLBACK;
    if (!is_push(import))
        return COMPOSE_COMMAND;
    return import->is_stored ? COMPOSE_PROTECT : COMPOSE_PUSH;
}

/* ---- what the generator asks for ---- */

static json_t *decode(const json_t *bytes)
{
    size_t size = json_string_length(bytes);
    struct text plain = {0};
    json_t *decoded = NULL;

    if (json_is_string(bytes) && size <= COMPOSE_FILE_MAX &&
        unicode_make_plain(json_string_value(bytes), size, &plain))
        decoded = json_string_nocheck(plain.data);
    text_free(&plain);
    return decoded;
}

static const json_t *read_bytes(void *context, const char *path)
{
    const struct lookup *lookup = context;
    json_t *wanted = json_pack("{s:n}", path);

    if (json_object_get(lookup->bytes, path) == NULL && path[0] != '\0' &&
        strchr(path, '\n') == NULL &&
        import_read_files(lookup->push->repo, lookup->tree, IMPORT_TOP, wanted, NULL) == ERR_NONE &&
        json_is_string(json_object_get(wanted, path)))
        (void)json_object_update(lookup->bytes, wanted);
    json_decref(wanted);
    return json_object_get(lookup->bytes, path);
}

static const char *read_text(void *context, const char *path)
{
    struct lookup *lookup = context;
    const json_t *bytes = read_bytes(context, path);

    if (bytes != NULL && json_object_get(lookup->texts, path) == NULL &&
        json_object_set_new(lookup->texts, path, decode(bytes)) != 0)
        snprintf(lookup->unreadable, sizeof lookup->unreadable, "%s", path);
    return json_string_value(json_object_get(lookup->texts, path));
}

static int describe(void *context, const struct image_name *name, const json_t **description,
                    struct err *err)
{
    return pins_describe(&((struct lookup *)context)->pins, name, description, err);
}

static int describe_base(void *context, const struct image_name *name, const json_t **description,
                         struct err *err)
{
    return pins_ask(&((struct lookup *)context)->pins, name, description, err);
}

static unsigned choose_word_size(void *context)
{
    return word_size_choose(((struct lookup *)context)->pins.word_sizes);
}

/* Whether @w has a number of @port, or with @wholly all of them. */
static bool has_port(const struct desired_workload *w, struct image_port port, bool wholly)
{
    for (size_t i = 0; i < w->port_count; i++) {
        uint16_t outside =
            w->listen == DESIRED_LISTEN_ALL ? w->ports[i].port : w->ports[i].published;
        int last = outside + w->ports[i].following, wanted_last = port.published + port.following;
        bool has_it = wholly ? outside <= port.published && wanted_last <= last
                             : outside <= wanted_last && port.published <= last;

        if (has_it && w->ports[i].udp == port.udp)
            return true;
    }
    return false;
}

static const struct desired *load_desired(struct lookup *lookup)
{
    if (lookup->desired == NULL)
        lookup->desired = git_load_desired(lookup->push->repo, lookup->push->head);
    return lookup->desired;
}

/* As instance_memory_limit has it. A head that cannot be read must not lift the limit. */
static uint64_t find_default_memory(struct lookup *lookup)
{
    const struct desired *desired = load_desired(lookup);
    uint64_t half = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE) / 2;
    uint64_t limit = desired != NULL ? desired->default_memory : RECOMMENDED_MEMORY;

    return limit < half ? limit : half;
}

/* Only the owner's push opens a port. A setting must not open what a limited key has pushed. */
static const char *refuse_port(void *context, struct image_port port, bool was_opened)
{
    struct lookup *lookup = context;
    const struct container_push *push = lookup->push;
    const struct desired *desired = load_desired(lookup);
    bool is_owners_push =
        getenv(LIMITED_KEY_VARIABLE) == NULL && is_push(push->import) && !push->import->is_stored;

    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++) {
        bool is_own = strcmp(desired->workloads[i].app, push->import->name) == 0;

        if (!has_port(&desired->workloads[i], port, is_own))
            continue;
        snprintf(lookup->refusal, sizeof lookup->refusal,
                 "the app %.63s has that number. Choose another outside number, or free this one "
                 "and push again",
                 desired->workloads[i].app);
        return is_own ? NULL : lookup->refusal;
    }
    for (size_t i = 0; desired != NULL && i < desired->vip_count; i++)
        if (desired_vip_port(&desired->vips[i], port.published, port.udp) != NULL)
            return "a virtual IP has that number";
    return was_opened || is_owners_push ? NULL : "only a push by the cluster's owner opens a port";
}

static json_t *list_variables(const struct tree_node *settings)
{
    json_t *variables = json_object();

    for (const struct tree_node *item = patch_first(tree_get(tree_get(settings, "spec"), "env"));
         item != NULL; item = item->next)
        if (tree_get(item, PATCH_REMOVE) == NULL)
            (void)json_object_set_new(variables, tree_text(item, "name"),
                                      json_string(tree_text(item, "value")));
    return variables;
}

/* ---- what the app had before ---- */

/* Sets *@asked, which the caller releases, to the protections of the deployed Compose file. */
static int list_deployed_protections(const struct container_push *push,
                                     const struct compose_input *next, const char *source,
                                     json_t **asked, struct err *err)
{
    char name[COMMIT_TEXT + IMPORT_PATH_SIZE], tree[COMMIT_TEXT];
    const struct git_call find = {.args = {"rev-parse", "--verify", name}};
    struct lookup lookup = {push, tree, .texts = json_object(), .bytes = json_object()};
    struct compose_input input = {.app = next->app,
                                  .host = next->host,
                                  .source =
                                      tree_get(tree_get(push->deployed_settings, "spec"), "source"),
                                  .devices = next->devices,
                                  .folders = next->folders,
                                  .listing = json_object(),
                                  .variables = list_variables(push->deployed_settings),
                                  .context = &lookup,
                                  .read = read_text,
                                  .read_bytes = read_bytes};
    int rc = ERR_NONE;

    snprintf(name, sizeof name, "%.40s:%s", push->head, source);
    /* Without those files, nothing has been asked for. */
    if (import_read_id(push->repo, &find, "find the deployed files", tree, NULL) == ERR_NONE)
        rc = import_list_files(push->repo, tree, input.listing, err);
    *asked = rc == ERR_NONE ? compose_list_protections(&input) : NULL;
    if (rc == ERR_NONE && *asked == NULL)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    json_decref(input.listing);
    json_decref(input.variables);
    json_decref(lookup.texts);
    json_decref(lookup.bytes);
    return rc;
}

/* The texts of @input are borrowed from @lookup. */
static int read_history(struct lookup *lookup, const struct import_changes *changes,
                        struct compose_input *input, struct err *err)
{
    const struct container_push *push = lookup->push;
    int rc = ERR_NONE;

    if (push->import->release != NULL) {
        lookup->release = json_pack("{s:n}", changes->manifest_path);
        rc = import_read_files(push->repo, push->import->release, IMPORT_TOP, lookup->release, err);
        input->release = member_string(lookup->release, changes->manifest_path);
    }
    if (rc == ERR_NONE && way_of_manifest(push->manifest) == WAY_BY_COMPOSE)
        rc = list_deployed_protections(push, input, changes->source, &lookup->asked, err);
    input->asked_before = lookup->asked;
    return rc;
}

/* ---- the way ---- */

static void print_way(const struct compose_input *input, const struct way_facts *facts,
                      struct way_choice choice)
{
    const bool has[] = {[WAY_BY_LANGUAGE] = facts->has_language,
                        [WAY_BY_DOCKERFILE] = facts->has_dockerfile,
                        [WAY_BY_COMPOSE] = facts->has_compose_file};
    char what[DESIRED_PATH_MAX] = "the recipe for its language", others[64] = "";

    if (choice.way == WAY_BY_COMPOSE && !compose_find_file(input, what))
        snprintf(what, sizeof what, "a Compose file");
    if (choice.way == WAY_BY_DOCKERFILE && !compose_find_dockerfile(input, what))
        snprintf(what, sizeof what, "a Dockerfile");
    for (size_t way = 0; way < sizeof has / sizeof has[0]; way++)
        if (has[way] && way != choice.way)
            text_join(others, sizeof others, ", or ", "%s", way_names[way]);
    if (choice.way == WAY_BY_LANGUAGE && others[0] == '\0')
        return;
    fprintf(stderr, VERDICT_PREFIX "%s runs by %s, because %s", input->app, what, choice.why);
    if (others[0] != '\0')
        fprintf(stderr, ". For another way%s: ssh covey@%s settings %s set source.way=%s",
                choice.way == WAY_BY_COMPOSE ? ", without that file's services and protections"
                                             : "",
                input->host, input->app, others);
    fputc('\n', stderr);
}

static void choose_way(struct container_push *push, const struct compose_input *input)
{
    const struct import *import = push->import;
    char path[DESIRED_PATH_MAX];
    struct way_facts facts = {.setting = recipe_read_setting(push->platform, "way"),
                              .manifest = push->manifest,
                              .has_compose_file = compose_find_file(input, path),
                              .has_dockerfile = compose_find_dockerfile(input, path),
                              .has_language = push->recipe != NULL};
    struct way_choice choice;

    facts.names_processes = patch_first(push->platform->processes) != NULL ||
                            json_object_get(input->listing, "Procfile") != NULL;
    if (push->manifest[0] == '\0' && (facts.has_compose_file || facts.has_dockerfile)) {
        facts.can_run_images = import->context != NULL;
        facts.has_only_servers = facts.has_compose_file && compose_has_only_servers(input);
    }
    choice = way_choose(&facts);
    push->way = choice.way;
    push->has_dockerfile = facts.has_dockerfile;
    if (is_push(import) && !import->is_repeated)
        print_way(input, &facts, choice);
    if (push->manifest[0] != '\0' && way_of_manifest(push->manifest) != choice.way &&
        !import->is_repeated)
        fprintf(stderr,
                VERDICT_PREFIX
                "warning: %s changes its way, and may not find the files that it has "
                "written. They stay in its data folder: files %s get ~\n",
                import->name, import->name);
}

/* ---- a pushed .env ---- */

static int set_variables(json_t *values, struct compose_input *input,
                         struct import_changes *changes, struct err *err)
{
    const char *name;
    json_t *value;
    int rc = ERR_NONE;

    json_object_foreach(values, name, value)
    {
        if (rc == ERR_NONE)
            rc = settings_file_set_variable(&changes->settings, changes->settings_path, "", name,
                                            json_string_value(value), err);
    }
    (void)json_object_update(input->variables, values);
    return rc;
}

/* The config is the owner's, and so may have references. What a push adds to it must have none. */
static int check_clear_values(json_t *values, const char *path, struct err *err)
{
    struct reference reference;
    const char *name;
    json_t *value;

    json_object_foreach(values, name, value)
    {
        if (reference_next(json_string_value(value), 0, &reference, NULL) != 0)
            return err_set(err, ERR_INVALID, "%s: the value of %.60s has a reference of Covey's",
                           path, name);
        if (secret_value_check_clear(name, json_string_value(value), err) != ERR_NONE)
            return err_wrap(err, "%s", path);
    }
    return ERR_NONE;
}

/* Adds the variables that the config lacks to it, in the commit of the push. */
static int import_env_file(const struct container_push *push, struct compose_input *input,
                           const struct compose_output *first, struct import_changes *changes,
                           struct err *err)
{
    json_t *values = json_copy(first->clear), *secrets = json_object();
    int rc = check_clear_values(values, first->env_file, err);
    bool is_told = !push->import->is_repeated && !push->import->has_made_env;
    void *secret;

    if (rc == ERR_NONE)
        rc = config_import_seal(push->import->context, input->app, first->private, values, secrets,
                                err);
    secret = json_object_iter(secrets);
    if (secret != NULL) {
        snprintf(changes->secret_path, sizeof changes->secret_path, "%s",
                 json_object_iter_key(secret));
        text_put(&changes->secret, "%s", json_string_value(json_object_iter_value(secret)));
    }
    if (rc == ERR_NONE && json_object_size(values) > 0) {
        text_put(&changes->settings, "%s", push->settings_text);
        if (push->settings == NULL)
            settings_file_write(&changes->settings, input->app, "", NULL);
        rc = set_variables(values, input, changes, err);
    }
    if (rc == ERR_NONE && is_told && json_object_size(values) > 0)
        fprintf(stderr,
                VERDICT_PREFIX "%s stays out of the cluster's repository. The app's config %s "
                               "%zu of its variables\n",
                first->env_file, push->import->given_env != NULL ? "takes" : "gains",
                json_object_size(values));
    if (rc == ERR_NONE && is_told && push->import->given_env == NULL)
        fprintf(stderr,
                VERDICT_PREFIX "a push changes no variable that the config has. To change them, "
                               "run: cat %s | ssh covey@%s config %s import\n",
                first->env_file, input->host, input->app);
    json_decref(values);
    json_decref(secrets);
    return rc;
}

/* ---- the plan ---- */

static int plan_compose(const struct container_push *push, struct compose_input *input,
                        struct compose_output *output, char env_file[DESIRED_PATH_MAX],
                        struct import_changes *changes, struct err *err)
{
    json_t *changed = json_object(), *value;
    const char *name;
    int rc;

    input->reads_env_file =
        is_push(push->import) && !push->import->is_stored && push->import->context != NULL;
    if (input->reads_env_file && push->import->given_env != NULL)
        given_env_take_changed(push->import, input->variables, changed);
    rc = compose_plan(input, output, err);
    /* The plan skips those that no service uses now, whose old values would come back later. */
    json_object_foreach(changed, name, value)
    {
        if (rc == ERR_NONE && json_object_get(output->clear, name) == NULL)
            (void)json_object_set(output->private, name, value);
    }
    json_decref(changed);
    if (rc != ERR_NONE || output->env_file[0] == '\0')
        return rc;
    memcpy(env_file, output->env_file, DESIRED_PATH_MAX);
    rc = import_env_file(push, input, output, changes, err);
    if (!push->import->is_repeated)
        print_prefixed(VERDICT_PREFIX, output->env_file_notes.data);
    text_append(&changes->notes, output->env_file_notes.data, output->env_file_notes.size);
    compose_output_free(output);
    input->reads_env_file = false;
    return rc == ERR_NONE ? compose_plan(input, output, err) : rc;
}

static void print_notes(const struct import *import, const struct compose_output *output, int rc,
                        struct text *kept)
{
    size_t start = kept->size;

    if (import->is_repeated)
        return;
    if (is_push(import) || rc != ERR_NONE)
        text_append(kept, output->notes.data, output->notes.size);
    if (rc == ERR_NONE)
        text_append(kept, output->warnings.data, output->warnings.size);
    if (rc == ERR_NONE && output->unused.size > 0)
        text_put(kept,
                 "note: no service gets %.300s. The Compose file must pass a variable on, as in "
                 "\"NAME: ${NAME}\"\n",
                 output->unused.data);
    if (kept->size > start)
        print_prefixed(VERDICT_PREFIX, kept->data + start);
}

/* A push stores the pins among the app's files, and takes the .env out of them. */
static int change_tree(const struct container_push *push, const char *env_file,
                       struct import_changes *changes, struct err *err)
{
    const struct git_change list[] = {{.path = COMPOSE_PINS, .content = changes->pins.data},
                                      {.path = env_file}};
    char before[COMMIT_TEXT];

    memcpy(before, changes->tree, sizeof before);
    return git_change_tree(push->repo, before, list, env_file[0] != '\0' ? 2 : 1, changes->tree,
                           err);
}

/* The owner's setting comes first. An app that comes back may find the data that it had. */
static unsigned list_word_sizes(const struct container_push *push, const struct tree_node *own,
                                const char *node)
{
    unsigned chosen = (unsigned)strtoul(tree_text(own, "imageBits"), NULL, 10);
    const char *manifest = push->manifest[0] != '\0' ? push->manifest : push->removed_manifest;

    if (chosen == WORD_SIZE_32 || chosen == WORD_SIZE_64)
        return chosen;
    if (push->import->context != NULL)
        return image_list_word_sizes(push->import->context, &(struct image_query){.node = node},
                                     manifest);
    (void)image_read_word_size(manifest, &chosen);
    return chosen;
}

static bool may_have_logins(const struct desired *desired)
{
    for (size_t i = 0; desired != NULL && i < desired->secret_count; i++)
        if (strcmp(desired->secrets[i].app, LOGIN_APP) == 0)
            return true;
    return desired == NULL;
}

/* The cluster's logins would give a limited key every private image of the owner. Any base image
 * counts, because its ONBUILD can name another. */
static int check_logins(struct lookup *lookup, const struct compose_input *input, bool has_base,
                        struct err *err)
{
    bool needs_registry = has_base || lookup->pins.has_asked;
    bool is_allowed = strcmp(tree_text(input->source, "logins"), "true") == 0;

    if (!input->is_limited || !needs_registry || lookup->push->import->is_rollback || is_allowed ||
        !may_have_logins(load_desired(lookup)))
        return ERR_NONE;
    return err_set(err, ERR_DENIED,
                   "with a new image or a Dockerfile, this key could read the cluster's private "
                   "images. To allow that, the owner runs: settings %s set source.logins=true",
                   input->app);
}

static int plan_container(struct container_push *push, struct compose_input *input,
                          struct lookup *lookup, struct import_changes *changes, struct err *err)
{
    const struct import *import = push->import;
    const struct tree_node *own =
        tree_get(tree_get(tree_get(push->settings, "spec"), "workloads"), import->name);
    struct compose_output output = {0};
    char env_file[DESIRED_PATH_MAX] = "";
    int rc = pins_open(&lookup->pins, push->repo, push->head, import,
                       tree_text(tree_get(own, "nodeSelector"), "covey.dev/node"), err);

    lookup->pins.word_sizes = list_word_sizes(push, own, lookup->pins.node);
    input->default_memory = find_default_memory(lookup);
    if (rc == ERR_NONE)
        rc = read_history(lookup, changes, input, err);
    if (rc == ERR_NONE)
        rc = push->way == WAY_BY_COMPOSE
                 ? plan_compose(push, input, &output, env_file, changes, err)
                 : compose_plan_dockerfile(input, &output, err);
    if (rc == ERR_NONE)
        rc = check_logins(lookup, input, output.has_base, err);
    print_notes(import, &output, rc, &changes->notes);
    if (lookup->unreadable[0] != '\0' && (is_push(import) || rc != ERR_NONE))
        rc = err_set(err, ERR_INVALID, "%.200s is not text, or is above 1 MiB. Save it as UTF-8",
                     lookup->unreadable);
    if (rc == ERR_NONE && output.password_reason.size > 0)
        rc = page_login_add(push, input->host, output.password_reason.data, changes, err);
    text_append(&changes->openings, output.openings.data, output.openings.size);
    if (rc == ERR_NONE) {
        pins_write(&lookup->pins, &changes->pins);
        changes->has_new_pins =
            changes->pins.size > 0 && !json_equal(lookup->pins.used, lookup->pins.before);
        text_put(&push->generated, "%s", output.manifest.data);
        changes->clear_variables = json_incref(output.in_manifest);
    }
    if (rc == ERR_NONE && (changes->pins.failed || push->generated.failed))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE && is_push(import) && !import->is_stored &&
        (changes->pins.size > 0 || env_file[0] != '\0'))
        rc = change_tree(push, env_file, changes, err);
    compose_output_free(&output);
    pins_close(&lookup->pins);
    return rc;
}

int containers_plan(struct container_push *push, struct import_changes *changes, struct err *err)
{
    const struct recipe_plan *recipe = push->recipe;
    struct lookup lookup = {push, changes->tree, .texts = json_object(), .bytes = json_object()};
    struct compose_input input = {
        .app = push->import->name,
        .host = push->platform->host[0] != '\0' ? push->platform->host : EXAMPLE_HOST,
        .source = push->platform->source,
        .devices = settings_file_find_field(push->settings, push->import->name, "devices"),
        .folders = settings_file_find_field(push->settings, push->import->name, "folders"),
        .grants = settings_file_find_field(push->settings, push->import->name, "grants"),
        .previous = push->manifest,
        .listing = json_object(),
        .variables = list_variables(push->settings),
        .is_worker = recipe != NULL && recipe->web.size == 0,
        .is_stopped = strcmp(tree_text(tree_get(push->settings, "spec"), "stopped"), "true") == 0,
        .has_0_7 = push->platform->has_0_7,
        .occasion = find_occasion(push->import),
        .renews_bases_of = push->import->renews_bases_of,
        .is_limited = getenv(LIMITED_KEY_VARIABLE) != NULL,
        .has_limited_key = limited_key_exists(push->import->name),
        .workloads = tree_get(tree_get(push->settings, "spec"), "workloads"),
        .route = settings_file_find_route(push->settings, push->import->name),
        .deployed_route = settings_file_find_route(push->deployed_settings, push->import->name),
        .context = &lookup,
        .read = read_text,
        .read_bytes = read_bytes,
        .describe = describe,
        .describe_base = describe_base,
        .choose_word_size = choose_word_size,
        .refuse_port = refuse_port};
    int rc = import_list_files(push->repo, changes->tree, input.listing, err);

    if (rc == ERR_NONE)
        choose_way(push, &input);
    if (rc == ERR_NONE && push->way != WAY_BY_LANGUAGE)
        rc = plan_container(push, &input, &lookup, changes, err);
    json_decref(input.listing);
    json_decref(input.variables);
    json_decref(lookup.texts);
    json_decref(lookup.bytes);
    json_decref(lookup.release);
    json_decref(lookup.asked);
    desired_free(lookup.desired);
    return rc;
}

void containers_add_files(struct import_changes *changes)
{
    if (changes->settings.size > 0)
        import_changes_add(changes, changes->settings_path, changes->settings.data);
    if (changes->secret.size > 0)
        import_changes_add(changes, changes->secret_path, changes->secret.data);
    if (changes->login.document != NULL)
        import_changes_add(changes, changes->login.path, changes->login.document);
}
