/* The logins that an addition makes on a server: for --for, and for an entry's own "links". */
#include <stdio.h>
#include <string.h>

#include "agent/deploy/git/os_git_changes.h"
#include "tools/agentctl/apps/catalog/addition.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/repository/files/login_secret.h"

static int check_takes_links(const struct addition *a, const struct app_link *link, struct err *err)
{
    const struct desired_workload *server = desired_workload(a->desired, link->server);

    if (server == NULL)
        return ERR_NONE; /* this commit adds it */
    for (size_t i = 0; strcmp(server->app, link->server) == 0 && i < server->file_count; i++)
        if (text_starts_with(server->files[i].path, "links/"))
            return ERR_NONE;
    return err_set(err, ERR_CONFLICT,
                   "%s does not read apps/%s/files/links, so it would make no login for %s. See "
                   "\"A server from an older example\" in docs/reference/upgrading.md",
                   server->file, link->server, link->app);
}

int addition_add_login(struct addition *a, const struct app_link *link, struct err *err)
{
    char password[LOGIN_PASSWORD_SIZE], line[sizeof link->password + 1];
    bool has_password = desired_secret(a->desired, link->secret) != NULL;
    bool renews = option_given(a->context, "--new-password");
    int rc = link->has_own_server ? ERR_NONE : check_takes_links(a, link, err);

    if (renews && !has_password)
        return err_set(err, ERR_NOTFOUND, "%s is not linked to %s", link->app, link->entry);
    if (rc == ERR_NONE && (renews || !has_password)) {
        json_t *values;

        login_make_password(password);
        values = json_pack("{s:s}", "password", password);
        rc = addition_seal(a, link->server, link->secret, values, err);
        json_decref(values);
    }
    if (rc != ERR_NONE || link->has_own_server)
        return rc;
    snprintf(line, sizeof line, "%s\n", link->password);
    return addition_write(a, link->file, line, err);
}

/* A server that the owner maintains may be switched off, or make no logins. */
static bool can_link(struct addition *a, const struct app_link *link)
{
    const struct desired_workload *own = desired_workload(a->desired, link->server);

    if (addition_state_of(a, catalog_find(&a->catalog, link->server)) != ADDITION_OWN)
        return true;
    return own != NULL && own->replicas > 0 && check_takes_links(a, link, NULL) == ERR_NONE;
}

/* Whether the owner has given the link's variable a value, with this command or before. */
static bool has_other_server(const struct addition *a, const struct app_link *link)
{
    const char *variable = tree_text(link->spec, "variable");
    json_t *variables = apps_list_variables(a->before, a->desired, link->app);
    const char *value = member_string(variables, variable);
    bool is_set = value[0] != '\0' && strstr(value, link->password) == NULL;
    bool is_given = json_object_get(a->variables, variable) != NULL ||
                    text_equals(option_value(a->context, "--seal"), variable);

    json_decref(variables);
    return is_set || (is_given && text_equals(a->configured, link->app));
}

static int link_new_app(struct addition *a, const struct app_link *link, struct err *err)
{
    struct text url = {0};
    int rc = addition_add_login(a, link, err);

    app_link_expand(link, tree_text(link->spec, "url"), &url);
    if (rc == ERR_NONE && url.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = addition_set_variable(a, link->app, tree_text(link->spec, "variable"), url.data, err);
    text_free(&url);
    if (!option_given(a->context, "--keys"))
        text_put(&a->trailers, CHANGES_LATER_TRAILER ": %s\n", link->app);
    return rc;
}

/* NOLINTNEXTLINE(misc-no-recursion): as addition_add */
int addition_link(struct addition *a, const char *app, bool is_new, const char *server,
                  struct err *err)
{
    struct app_link link;
    int rc = app_link_describe(catalog_find(&a->catalog, server), app, &link, err);

    if (rc != ERR_NONE || has_other_server(a, &link))
        return rc;
    if (is_new && can_link(a, &link)) {
        rc = addition_add(a, server, err);
        return rc == ERR_NONE ? link_new_app(a, &link, err) : rc;
    }
    if (addition_read(a, link.file) != NULL) /* so a server that has failed is tried again */
        return can_link(a, &link) ? addition_add(a, server, err) : ERR_NONE;
    text_put(&a->notes,
             "warning: %s can lose data with a Pi until it has a database. Run: add %s --for %s\n",
             app, server, app);
    return ERR_NONE;
}
