/* agentctl domain: the host names of an app. They stay in one entry of its settings, so that its
 * password and its other rules hold for all of them. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/certificates.h"
#include "tools/agentctl/apps/route_edit.h"
#include "tools/agentctl/generate/settings_file.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define CLUSTER_FILE "cluster.yaml"

/* @routes are the items of GET /v1/objects. */
static bool has_host(const json_t *routes, const char *app, const char *host)
{
    const json_t *route, *name;
    size_t i, k;

    json_array_foreach(routes, i, route)
    {
        json_array_foreach(json_object_get(route, "hosts"), k, name)
        {
            const char *hosts[] = {json_string_value(name), NULL};

            if (member_is(route, "app", app) &&
                desired_route_has_host(&(struct desired_route){.hosts = hosts}, host))
                return true;
        }
    }
    return false;
}

static void print_hosts(const struct context *context, const struct route_edit *edit)
{
    json_t *running = client_get(context, "/v1/objects?kind=Route", NULL);

    for (const struct desired_route *r = edit->first; r != NULL; r = route_edit_next(edit, r))
        for (const char *const *host = r->hosts; *host != NULL; host++) {
            printf("http%s://%s%s\n", desired_host_has_tls(edit->desired, *host) ? "s" : "", *host,
                   r->path);
            if (running != NULL && !has_host(json_object_get(running, "items"), edit->app, *host))
                fprintf(stderr,
                        VERDICT_PREFIX "the release with %s does not run. See: releases %s\n",
                        *host, edit->app);
        }
    json_decref(running);
}

/* Returns an object whose keys are the hosts that the settings give to @route. */
static json_t *list_hosts(const struct route_edit *edit, const struct desired_route *route)
{
    json_t *hosts = json_object();

    for (const struct desired_route *r = edit->first; r != NULL; r = route_edit_next(edit, r)) {
        if (route_edit_origin(edit, r) != route_edit_origin(edit, route))
            continue;
        for (const char *const *host = r->hosts; *host != NULL; host++)
            json_object_set_new(hosts, *host, json_true());
    }
    return hosts;
}

static int check_same_hosts(const struct route_edit *edit, const json_t *old, struct err *err)
{
    for (const struct desired_route *r = edit->first; r != NULL; r = route_edit_next(edit, r)) {
        json_t *hosts = list_hosts(edit, r);
        bool is_same = json_equal(hosts, old);

        json_decref(hosts);
        if (!is_same)
            return err_set(err, ERR_CONFLICT,
                           "the Routes %s and %s have different hosts. Change them in a clone of "
                           "the cluster's repository",
                           edit->first->name, r->name);
    }
    return ERR_NONE;
}

static int normalize_host(char *host, struct err *err)
{
    for (char *at = host; *at != '\0'; at++)
        *at = (char)tolower((unsigned char)*at);
    if (strchr(host, '.') == NULL ||
        host[strspn(host, "abcdefghijklmnopqrstuvwxyz0123456789-.*")] != '\0')
        return err_set(err, ERR_INVALID,
                       "\"%.100s\" is no host name; expected one like store.local or "
                       "shop.example.org, without https://",
                       host);
    return ERR_NONE;
}

/* Changes the keys of @hosts from the old hosts to the new ones. @names ends with NULL. */
static int choose_hosts(const struct route_edit *edit, const char *verb, char **names,
                        json_t *hosts, struct err *err)
{
    if (strcmp(verb, "set") == 0)
        json_object_clear(hosts);
    for (; *names != NULL; names++) {
        if (normalize_host(*names, err) != ERR_NONE)
            return ERR_INVALID;
        if (strcmp(verb, "remove") != 0)
            json_object_set_new(hosts, *names, json_true());
        else if (json_object_del(hosts, *names) != 0)
            return err_set(err, ERR_NOTFOUND, "%s has no host %.100s. See agentctl domain %s",
                           edit->app, *names, edit->app);
    }
    if (json_object_size(hosts) == 0)
        return err_set(err, ERR_INVALID, "%s needs one host at least: add another one first",
                       edit->app);
    return ERR_NONE;
}

static int set_account(struct route_edit *edit, const char *email, struct err *err)
{
    static const char *const keys[] = {"spec", "certificates", "acme", "email", NULL};
    json_t *string = json_string(email);
    char *quoted = json_dumps(string, JSON_ENCODE_ANY);
    struct text text = {0};
    int rc;

    text_put(&text, "%s", member_string(json_object_get(edit->before, "files"), CLUSTER_FILE));
    if (quoted == NULL || text.size == 0)
        rc = err_set(err, ERR_INVALID, "--email needs an address, and a " CLUSTER_FILE " for it");
    else
        rc = settings_file_set_cluster(&text, CLUSTER_FILE, keys, quoted, err);
    if (rc == ERR_NONE)
        json_object_set_new(edit->files, CLUSTER_FILE, json_string(text.data));
    text_free(&text);
    free(quoted);
    json_decref(string);
    return rc;
}

/* Beside a public host, the private ones keep the cluster's CA (route_split.h). If a Route has no
 * issuer, that is the owner's choice. */
static int set_issuer(const struct context *context, struct route_edit *edit, json_t *hosts,
                      struct err *err)
{
    const struct desired_acme *account = desired_certificates(edit->desired).acme;
    const char *host, *public_host = NULL;
    enum desired_issuer issuer = edit->first->issuer;
    json_t *unused;

    json_object_foreach(hosts, host, unused)
    {
        if (!desired_is_private_host(host))
            public_host = host;
    }
    if (issuer == DESIRED_ISSUER_NONE)
        return ERR_NONE;
    if (public_host != NULL && account == NULL && !option_given(context, "--email"))
        return err_set(err, ERR_USAGE,
                       "a certificate for %.100s needs an account at Let's Encrypt. Add --email "
                       "ADDRESS, which accepts its terms of service",
                       public_host);
    if ((public_host != NULL) == (issuer == DESIRED_ISSUER_ACME))
        return ERR_NONE;
    return route_edit_set(edit, "tls", "issuer", public_host != NULL ? "acme" : "cluster", err);
}

static int set_hosts(struct route_edit *edit, json_t *hosts, struct err *err)
{
    struct text list = {0};
    const char *host;
    json_t *unused;
    int rc;

    json_object_foreach(hosts, host, unused)
        text_put(&list, "%s\"%s\"", list.size > 0 ? ", " : "[", host);
    text_put(&list, "]");
    rc = list.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                     : route_edit_set(edit, "hosts", NULL, list.data, err);
    text_free(&list);
    return rc;
}

/* Covey announces only the names that end in .local. */
static void print_next_steps(const struct route_edit *edit, json_t *old, json_t *hosts)
{
    const char *host;
    json_t *unused;

    json_object_foreach(old, host, unused)
    {
        if (json_object_get(hosts, host) == NULL)
            fprintf(stderr,
                    VERDICT_PREFIX "%s is no longer at %s. To have that too: domain %s add %s\n",
                    edit->app, host, edit->app, host);
    }
    json_object_foreach(hosts, host, unused)
    {
        if (json_object_get(old, host) != NULL)
            continue;
        if (text_ends_with(host, ".local")) {
            if (json_object_size(hosts) > 1) /* the verdict has named only one */
                fprintf(stderr, VERDICT_PREFIX "%s has the new name %s\n", edit->app, host);
            continue;
        }
        fprintf(stderr, VERDICT_PREFIX "%s works once DNS leads it to %s. See agentctl status\n",
                host,
                desired_is_private_host(host)
                    ? "the virtual IP"
                    : "your router, and that forwards ports 80 and 443 to the virtual IP");
    }
}

static int change_hosts(const struct context *context, struct route_edit *edit, const char *verb,
                        char **names)
{
    json_t *old = list_hosts(edit, edit->first), *hosts = json_copy(old);
    struct err err;
    int status, rc = check_same_hosts(edit, old, &err);

    if (rc == ERR_NONE)
        rc = choose_hosts(edit, verb, names, hosts, &err);
    if (rc == ERR_NONE)
        rc = set_issuer(context, edit, hosts, &err);
    if (rc == ERR_NONE)
        rc = set_hosts(edit, hosts, &err);
    if (rc == ERR_NONE && option_given(context, "--email"))
        rc = set_account(edit, option_value(context, "--email"), &err);
    status = rc == ERR_NONE ? route_edit_commit(context, edit, "change its hosts") : fail(&err);
    if (status == 0)
        print_next_steps(edit, old, hosts);
    json_decref(old);
    json_decref(hosts);
    return status;
}

static int cmd_domain(const struct context *context, int argc, char **argv)
{
    static const char *const verbs[] = {"add", "remove", "set", NULL};
    bool changes = argc >= 3 && text_list_has(verbs, argv[1]);
    struct route_edit edit;
    struct err err;
    int status = 0;

    if ((argc != 1 && !changes) || !name_valid(argv[0]))
        return usage("domain", "needs an app, and then nothing, or add, remove or set with hosts");
    if (route_edit_open(context, argv[0], &edit, &err) != ERR_NONE)
        status = fail(&err);
    else if (changes)
        status = change_hosts(context, &edit, argv[1], argv + 2);
    else
        print_hosts(context, &edit);
    route_edit_close(&edit);
    return status;
}

static const struct command_option domain_options[] = {
    {"--email", "ADDRESS",
     .help = "the account at Let's Encrypt; this accepts its terms of service"},
    {"--no-wait", .help = "do not wait for the health check"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command domain_command = {
    .name = "domain",
    .arguments = "APP [add HOST... | remove HOST... | set HOST...]",
    .summary = "show or change the host names of an app",
    .help = "Each change is a commit to the app's settings. Private hosts, such as\n"
            "shop.local, get certificates of the cluster's CA, and public ones get\n"
            "certificates of Let's Encrypt. set replaces all hosts.\n",
    .examples = "  agentctl domain shop add store.local\n"
                "  agentctl domain shop add shop.example.org --email ann@example.org\n",
    .options = domain_options,
    .run = cmd_domain,
};
