/* agentctl password: puts all Routes of an app behind one user and password. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/bypass.h"
#include "agent/desired/kinds.h"
#include "proto/wire/keys.h"
#include "tools/agentctl/apps/route_edit.h"
#include "tools/agentctl/repository/files/login_secret.h"
#include "tools/agentctl/repository/files/secret_file.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define USER_MAX 63
#define PASSWORD_MAX 128 /* bytes; openssl passwd cuts one of more than 256 */

static void print_other_protocols(const struct desired_workload *w)
{
    for (const struct desired_port *port = w->ports; port < w->ports + w->port_count; port++)
        if (port->published != 0 && !bypass_may_serve_pages(w, port))
            printf("port %u%s asks for no password, because it seems to serve no pages\n",
                   (unsigned)port->published, port->udp ? "/udp" : "");
}

static void print_protection(const struct route_edit *edit)
{
    const struct desired *desired = edit->desired;
    const struct desired_route *guard = bypass_find_guard(desired, edit->app);
    struct text ways = {0};

    for (const struct desired_route *r = desired->routes;
         r < desired->routes + desired->route_count; r++) {
        const char *need = r->users != NULL ? "a password" : "no password";

        if (strcmp(r->app, edit->app) == 0)
            printf("%s%s asks for %s\n", r->hosts[0], r->path,
                   r->forward != NULL ? "a sign-in" : need);
    }
    if (guard == NULL)
        return;
    for (size_t i = 0; i < text_list_count(guard->spec->exempt_ports); i++)
        printf("port %s asks for no password, because exemptPorts lists it\n",
               guard->spec->exempt_ports[i]);
    for (size_t i = 0; i < desired->workload_count; i++)
        if (strcmp(desired->workloads[i].app, edit->app) == 0)
            print_other_protocols(&desired->workloads[i]);
    bypass_list(desired, edit->app, true, &ways);
    fputs(ways.size > 0 ? ways.data : "", stdout);
    text_free(&ways);
}

static int check_no_sign_in(const struct route_edit *edit, struct err *err)
{
    for (const struct desired_route *r = edit->first; r != NULL; r = route_edit_next(edit, r))
        if (r->forward != NULL)
            return err_set(
                err, ERR_CONFLICT,
                "%s asks for a sign-in in place of a password: see docs/reference/access.md",
                edit->app);
    return ERR_NONE;
}

static int read_password(char password[PASSWORD_MAX + 1], struct err *err)
{
    const char *oddity = NULL;
    char *text = NULL;
    size_t len = 0, line;
    int rc = isatty(STDIN_FILENO)
                 ? secret_prompt("the password", &text, &len, err)
                 : secret_file_read_text("-", (size_t)4 * PASSWORD_MAX, &text, &len, &oddity, err);

    if (rc != ERR_NONE)
        return rc;
    secret_warn_of_lost_letters(text, oddity);
    line = strcspn(text, "\r\n");
    secret_warn_of_blanks("password", text, line);
    if (line == 0 || line > PASSWORD_MAX || line + 1 < len)
        rc = err_set(err, ERR_INVALID, "the password must be one line of 1 to %d bytes",
                     PASSWORD_MAX);
    else
        snprintf(password, PASSWORD_MAX + 1, "%.*s", (int)line, text);
    secret_free(text, len);
    return rc;
}

static int seal_login(const struct context *context, struct route_edit *edit, const char *user,
                      const char *password, struct err *err)
{
    struct login_secret secret;
    int rc = login_secret_make(context, edit->app, user, password, &secret, err);

    if (rc == ERR_NONE &&
        json_object_set_new(edit->files, secret.path, json_string(secret.document)) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = route_edit_set(edit, "auth", "secret", secret.name, err);
    free(secret.document);
    return rc;
}

/* For a checked app, the commit is refused if it brings a way with it. That leaves the ways that an
 * app with a password has already. */
static int check_no_bypass(const struct route_edit *edit, struct err *err)
{
    struct text ways = {0};
    int rc = ERR_NONE;

    if (!bypass_is_checked(edit->desired, edit->app) ||
        bypass_find_guard(edit->desired, edit->app) != NULL)
        bypass_list(edit->desired, edit->app, false, &ways);
    print_prefixed(VERDICT_PREFIX, ways.data);
    if (ways.size > 0 || ways.failed)
        rc = err_set(err, ERR_CONFLICT,
                     "nothing has changed, because the password would not cover all of %s: see "
                     "the lines above",
                     edit->app);
    text_free(&ways);
    return rc;
}

static bool is_user_name(const char *user)
{
    size_t len = strspn(user, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-@");

    return len > 0 && len <= USER_MAX && user[len] == '\0';
}

static int set_password(const struct context *context, struct route_edit *edit, const char *user)
{
    bool is_given = option_given(context, "--stdin");
    char password[PASSWORD_MAX + 1] = "";
    struct err err;
    int status, rc = keys_start(&err);

    if (!is_user_name(user))
        return usage("password", "needs a user name of up to %d letters, digits and ._-@",
                     USER_MAX);
    if (rc == ERR_NONE)
        rc = check_no_bypass(edit, &err);
    if (rc == ERR_NONE && is_given)
        rc = read_password(password, &err);
    else if (rc == ERR_NONE)
        login_make_password(password);
    if (rc == ERR_NONE)
        rc = seal_login(context, edit, user, password, &err);
    status = rc == ERR_NONE ? route_edit_commit(context, edit, "set its password") : fail(&err);
    if (edit->is_committed && !is_given)
        printf("Log in to %s as %s with the password %s\nIt cannot be shown again.\n", edit->app,
               user, password);
    if (status == 0 && edit->first->users != NULL)
        printf("This replaces the app's earlier users and passwords.\n");
    keys_wipe(password, sizeof password);
    return status;
}

/* The secret stays, because another Route may name it. */
static int remove_password(const struct context *context, struct route_edit *edit)
{
    struct err err;

    if (route_edit_set(edit, "auth", NULL, "null", &err) != ERR_NONE)
        return fail(&err);
    return route_edit_commit(context, edit, "remove its password");
}

static int cmd_password(const struct context *context, int argc, char **argv)
{
    bool sets = argc == 3 && strcmp(argv[1], "set") == 0;
    bool removes = argc == 2 && strcmp(argv[1], "remove") == 0;
    struct route_edit edit;
    struct err err;
    int status = 0;

    if ((argc != 1 && !sets && !removes) || !name_valid(argv[0]))
        return usage("password", "needs an app, and then nothing, set USER, or remove. Pass a "
                                 "password of your own with --stdin");
    if (route_edit_open(context, argv[0], &edit, &err) != ERR_NONE ||
        (argc > 1 && check_no_sign_in(&edit, &err) != ERR_NONE))
        status = fail(&err);
    else if (sets)
        status = set_password(context, &edit, argv[2]);
    else if (removes)
        status = remove_password(context, &edit);
    else
        print_protection(&edit);
    route_edit_close(&edit);
    return status;
}

static const struct command_option password_options[] = {
    {"--stdin", .help = "read the password from standard input, instead of generating one"},
    {"--no-wait", .help = "do not wait for the health check"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command password_command = {
    .name = "password",
    .arguments = "APP [set USER | remove]",
    .summary = "put an app behind a password",
    .help = "set generates a password and prints it once. USER becomes the app's only user.\n"
            "It covers all pages of the app, or refuses and names the others.\n"
            "Each change is a commit to the app's settings, with the password's sealed hash.\n",
    .examples = "  agentctl password shop set ann\n",
    .options = password_options,
    .run = cmd_password,
};
