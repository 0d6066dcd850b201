/* compose_plan: chooses the services that run, and takes each through the steps. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/agentctl/generate/compose/inside.h"

/* ---- which services run ---- */

bool plan_has_active_profile(struct compose *c, const struct entry *service)
{
    const struct entry *profile = entry_first(entry_get(service, "profiles"));
    const char *active = compose_read_setting(c->input, "profiles");

    if (profile == NULL)
        return true;
    if (active == NULL)
        active = interpolate_read_option(c, "COMPOSE_PROFILES");
    for (; profile != NULL; profile = profile->next)
        if (profile->text != NULL &&
            (compose_list_has(active, profile->text) || compose_list_has(active, "*")))
            return true;
    return false;
}

static bool has_no_replica(const struct entry *service)
{
    const struct entry *count = entry_get(entry_get(service, "deploy"), "replicas");

    if (count == NULL)
        count = entry_get(service, "scale");
    return count != NULL && text_equals(count->text, "0");
}

static void add_service(struct compose *c, const struct entry *entry)
{
    if (entry->kind != TREE_MAP)
        compose_refuse(c, entry, "a service needs an image or a build");
    else if (!format_container_name.check(entry->key))
        compose_refuse(c, entry, "expected a name of %s", format_container_name.expected);
    else if (c->service_count == CONTAINERS_MAX)
        compose_refuse(c, entry, "an app has at most %d services", CONTAINERS_MAX);
    else
        c->services[c->service_count++] = (struct service){
            .name = entry->key,
            .entry = entry,
            .spec = json_pack("{s:{s:s, s:s}}", "container", "name", entry->key, "source", "src")};
}

static void choose_services(struct compose *c)
{
    const struct entry *services = entry_get(c->top, "services");
    const char *skipped = compose_read_setting(c->input, "skip");
    struct text inactive = {0};

    for (const struct entry *entry = entry_first(services); entry != NULL && entry->key != NULL;
         entry = entry->next) {
        if (compose_list_has(skipped, entry->key))
            c->has_skipped = true;
        else if (!plan_has_active_profile(c, entry))
            text_put(&inactive, "%s%.63s", inactive.size > 0 ? ", " : "", entry->key);
        else if (!has_no_replica(entry))
            add_service(c, entry);
    }
    skip_check(c);
    if (inactive.size > 0)
        compose_note(c, NULL, "these services wait for a profile: %s. To choose one, run: %s",
                     inactive.data, compose_suggest(c, "source.profiles=NAME"));
    if (c->service_count == 0 && c->fault_count == 0)
        compose_refuse(c, NULL, "%s has no service that runs", c->file);
    text_free(&inactive);
}

/* ---- their workloads ---- */

/* APP-SERVICE, in the letters that a workload's name may have. */
static const char *name_workload(struct compose *c, const struct service *s)
{
    char name[NODE_NAME_MAX + 1] = "";
    size_t length;

    text_join(name, sizeof name, "", "%s-%s", c->input->app, s->name);
    for (char *at = name; *at != '\0'; at++)
        *at = isalnum((unsigned char)*at) ? (char)tolower((unsigned char)*at) : '-';
    for (length = strlen(name); name[length - 1] == '-'; length--)
        continue;
    return compose_format(c, "%.*s", (int)length, name);
}

/* Without a web page, commands for the app mean a service that stands in front of the others. */
static void name_workloads(struct compose *c)
{
    for (struct service *s = c->services; s < c->services + c->service_count; s++)
        if (c->main == NULL && !s->is_needed)
            c->main = s;
    if (c->main == NULL)
        c->main = c->services;
    for (struct service *s = c->services; s < c->services + c->service_count; s++)
        s->workload = s == c->main ? c->input->app : name_workload(c, s);
}

static void for_each_service(struct compose *c, void (*step)(struct compose *))
{
    for (size_t i = 0; i < c->service_count; i++) {
        c->current = &c->services[i];
        step(c);
    }
    c->current = NULL;
}

static void mention_own_database(struct compose *c)
{
    for (const struct service *s = c->services; s < c->services + c->service_count; s++) {
        const char *image = json_string_value(json_object_get(s->spec, "image"));

        if (image != NULL && strstr(image, "/postgres:") != NULL && !s->runs_once)
            compose_note(c, NULL,
                         "if its Pi dies, %s can lose its last minute of writes. Covey's own "
                         "PostgreSQL fails over without loss: see docs/guides/compose.md",
                         s->name);
    }
}

/* Registries are asked only for a file that is free of other faults. */
static void read_services(struct compose *c)
{
    keys_check_top(c);
    for_each_service(c, keys_check_service);
    for_each_service(c, networks_read);
    for_each_service(c, grants_read);
    for_each_service(c, sandbox_read);
    for_each_service(c, order_read);
    for_each_service(c, source_read_build);
    for_each_service(c, environment_read);
    for_each_service(c, process_read);
    places_read_settings(c);
    for_each_service(c, mounts_read);
    for_each_service(c, devices_read);
    for_each_service(c, ports_read);
    c->asks_registries = c->fault_count == 0 && json_object_size(c->needed_in_clear) == 0;
    if (c->asks_registries)
        for_each_service(c, bases_pin);
    for_each_service(c, source_read_image);
    ports_choose_web(c);
    name_workloads(c);
    for_each_service(c, order_imply); /* it must not change which service has the app's name */
    for_each_service(c, runtime_read);
    for_each_service(c, process_read_health);
    for_each_service(c, page_probe_write);
    pages_find_password(c);
    for_each_service(c, publish_ports);
    for_each_service(c, external_read);
    for_each_service(c, order_write);
    for_each_service(c, aliases_check);
    allowance_apply(c);
    restart_tie_services(c);
    runtime_report_memory(c);
    mention_own_database(c);
    compare_with_previous(c);
    if (c->asks_registries) /* else the images and some mounts are unknown */
        cut_off_check(c);
    grants_report(c);
    devices_report(c);
    host_folders_report(c);
    environment_report(c);
}

static struct compose *open_project(const struct compose_input *input,
                                    struct compose_output *output)
{
    struct compose *c = malloc(sizeof *c);

    *output = (struct compose_output){0};
    if (c == NULL)
        return NULL;
    compose_begin(c, input, output);
    load_project(c);
    if (c->fault_count == 0 && !c->lacks_memory)
        choose_services(c);
    return c;
}

int compose_plan(const struct compose_input *input, struct compose_output *output, struct err *err)
{
    struct compose *c = open_project(input, output);
    int rc;

    if (c == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (c->service_count > 0)
        read_services(c);
    rc = write_result(c, WAY_COMPOSE, err);
    compose_end(c);
    free(c);
    return rc;
}

json_t *compose_list_protections(const struct compose_input *input)
{
    struct compose_output output;
    struct compose *c = open_project(input, &output);
    json_t *asked;

    if (c == NULL)
        return NULL;
    keys_check_top(c);
    for_each_service(c, keys_check_service);
    for_each_service(c, networks_read);
    for_each_service(c, grants_read);
    for_each_service(c, order_read);
    for_each_service(c, sandbox_read);
    for_each_service(c, source_read_build);
    for_each_service(c, process_read);
    for_each_service(c, mounts_read);
    for_each_service(c, devices_read);
    if (c->service_count > 0)
        name_workloads(c);
    for_each_service(c, order_write);
    for_each_service(c, aliases_check);
    asked = c->lacks_memory ? NULL : json_incref(c->asked);
    compose_end(c);
    free(c);
    compose_output_free(&output);
    return asked;
}

bool compose_has_only_servers(const struct compose_input *input)
{
    struct compose_output output;
    struct compose *c = open_project(input, &output);
    bool has_only_servers = c != NULL && c->service_count > 0;

    if (c == NULL)
        return false;
    for_each_service(c, ports_read);
    for (size_t i = 0; i < c->service_count; i++)
        has_only_servers &= entry_get(c->services[i].entry, "build") == NULL;
    has_only_servers &= !ports_serve_pages(c);
    compose_end(c);
    free(c);
    compose_output_free(&output);
    return has_only_servers;
}
