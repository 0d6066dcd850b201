/* When a service is started again: restart, deploy.restart_policy, and a change of another one. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "tools/agentctl/generate/compose/inside.h"

#define ON_FAILURE "OnFailure"
#define NEVER "Never"

/* ---- after its end ---- */

static bool is_named_as_worker(const struct service *s)
{
    static const char *const words[] = {"worker", "scheduler", "consumer"};

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        if (strstr(s->name, words[i]) != NULL)
            return true;
    return false;
}

/* Where the file says nothing, a service that fails is started again, and so is a server. A worker
 * that gives up often exits with 0 too. NULL: always. */
static const char *choose_usual_policy(const struct service *s)
{
    bool is_server = s->port_count > 0 || json_object_get(s->spec, "readinessProbe") != NULL ||
                     is_named_as_worker(s);

    return is_server ? NULL : ON_FAILURE;
}

/* What @entry asks for, or else @usual. */
static const char *read_policy(struct compose *c, const struct entry *entry, const char *usual)
{
    static const char *const always[] = {"always", "unless-stopped", "any", NULL};
    static const char *const never[] = {"no", "none", "false", NULL};
    const char *text = entry_clear_text(c, entry), *asked;
    const char *deployed = tree_text(compare_find_deployed(c, c->current), "restartPolicy");

    if (text == NULL || text[0] == '\0')
        return usual;
    if (text_list_has(always, text))
        return NULL;
    if (!text_list_has(never, text) && !text_starts_with(text, "on-failure")) {
        compose_refuse(c, entry, "expected \"no\", always, on-failure or unless-stopped");
        return usual;
    }
    if (strchr(text, ':') != NULL && strtol(strchr(text, ':') + 1, NULL, 10) > 0)
        (void)without_ask(c, entry, "deploy.restart_policy.max_attempts",
                          "Covey does not count the restarts of a service",
                          "a service that fails is started again without end, with growing pauses");
    asked = text_list_has(never, text) ? NEVER : ON_FAILURE;
    return text_equals(asked, usual) || protections_may_add(c, entry, strcmp(deployed, asked) == 0)
               ? asked
               : usual;
}

void restart_read(struct compose *c)
{
    const struct service *s = c->current;
    const struct entry *of_deploy =
        entry_get(entry_get(entry_get(s->entry, "deploy"), "restart_policy"), "condition");
    const struct entry *own = entry_get(s->entry, "restart");
    const char *policy =
        read_policy(c, of_deploy != NULL && own == NULL ? of_deploy : own, choose_usual_policy(s));

    if (s->runs_once && policy == NULL)
        policy = ON_FAILURE;
    if (policy != NULL)
        (void)json_object_set_new(s->spec, "restartPolicy", json_string(policy));
    if (s->runs_once)
        runtime_set(c, "runsOnce", json_true());
}

/* ---- with another service ---- */

static uint64_t hash_version(struct compose *c, const struct service *s)
{
    const char *source =
        json_string_value(json_object_get(json_object_get(s->spec, "build"), "source"));
    char *spec = json_dumps(s->spec, JSON_SORT_KEYS);
    uint64_t hash = hash64_string(spec != NULL ? spec : "");

    c->lacks_memory |= spec == NULL;
    free(spec);
    if (source != NULL)
        hash += path_hash(c, strchr(source, '/') != NULL ? strchr(source, '/') + 1 : "");
    return hash;
}

/* Whether the file says that c->current restarts with @other. */
static bool follows(struct compose *c, const struct service *other)
{
    const struct entry *flag =
        entry_get(entry_get(entry_get(c->current->entry, "depends_on"), other->name), "restart");

    return protections_read_flag(c, flag) && runtime_may_set(c, flag, "revision");
}

/* A service without a health check counts as ready once it runs. So the web service starts anew
 * with each change of one: its own check then covers that, and visitors wait instead of getting
 * errors. */
static bool covers(const struct compose *c, const struct service *other)
{
    return c->current == c->main && c->main->web_port != 0 && !other->runs_once &&
           json_object_get(other->spec, "readinessProbe") == NULL;
}

void restart_tie_services(struct compose *c)
{
    uint64_t hashes[CONTAINERS_MAX] = {0};

    for (size_t i = 0; i < c->service_count; i++) {
        c->current = &c->services[i];
        for (const struct service *s = c->services; s < c->services + c->service_count; s++)
            if (s != c->current && (covers(c, s) || follows(c, s)))
                hashes[i] += hash_version(c, s);
    }
    for (size_t i = 0; i < c->service_count; i++) {
        c->current = &c->services[i];
        if (hashes[i] != 0)
            runtime_set(c, "revision", json_sprintf("%016" PRIx64, hashes[i]));
    }
    c->current = NULL;
}
