/* agentctl page: signs devices in to the page, lists them and signs them out. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_child.h"
#include "tools/agentctl/apps/change/cluster_edit.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/lib/suggest.h"
#include "tools/agentctl/login/os_own_keys.h"
#include "tools/agentctl/login/os_reader.h"
#include "tools/agentctl/repository/branch/branch.h"

#define URL_VARIABLE "COVEY_PAGE_URL"
#define DEFAULT_HOST "covey.local"
#define DEVICES_PATH "/v1/page/devices"
#define KEYS_MAX 16 /* that a link can depend on */
#define QR_MAX 65536
#define QR_MS 10000

/* ---- the devices ---- */

static void put_rights(struct table *table, const json_t *device)
{
    const char *app = member_string(device, "app");
    struct text rights = {0};

    if (app[0] != '\0')
        text_put(&rights, "only %s: ", app);
    access_put_rights(&rights, (unsigned)member_integer(device, "granted"));
    table_cell(table, TABLE_PLAIN, "%s", rights.size > 0 ? rights.data : "as a key without limits");
    text_free(&rights);
}

static int list_devices(const struct context *context)
{
    static const char *const columns[] = {"ID", "NAME", "AGE", "RIGHTS", NULL};
    struct err err;
    json_t *list = client_get(context, DEVICES_PATH, &err);
    const json_t *items = json_object_get(list, "items");

    if (list == NULL)
        return fail(&err);
    if (context->json) {
        print_json(context, list);
    } else if (json_array_size(items) == 0) {
        puts("No device is signed in.");
    } else {
        struct table *table = table_new(context, columns);

        for (size_t i = 0; i < json_array_size(items); i++) {
            const json_t *device = json_array_get(items, i);

            table_cell(table, TABLE_PLAIN, "%s", member_string(device, "id"));
            table_cell(table, TABLE_PLAIN, "%s",
                       member_true(device, "signedIn") ? member_string(device, "name")
                                                       : "(an unused link)");
            table_age(table, json_object_get(device, "created"));
            put_rights(table, device);
        }
        table_print(table);
    }
    json_decref(list);
    return 0;
}

/* ---- a link ---- */

static int commit_host(const struct context *context)
{
    static const char *const keys[] = {"spec", "pageHost", NULL};
    static const struct cluster_edit edit = {"Serve the page at " DEFAULT_HOST, keys, DEFAULT_HOST};
    struct context quiet = *context;
    struct desired *desired;
    json_t *before = NULL;
    struct err err;
    int status = 0;

    if (getenv(LIMITED_KEY_VARIABLE) != NULL)
        return fail_with(ERR_DENIED, "the page has no name yet, and a limited key cannot give it "
                                     "one. The cluster's owner must run this command once");
    quiet.quiet = true;
    quiet.json = false;
    desired = branch_read_for_change(context, &before, &err);
    if (desired == NULL) {
        status = fail(&err);
    } else if (desired->page == NULL) {
        if (!context->quiet)
            fputs("Giving the page the name " DEFAULT_HOST ", by a commit to cluster.yaml.\n",
                  stderr);
        status = cluster_edit_commit(&quiet, before, &edit);
    }
    desired_free(desired);
    json_decref(before);
    return status;
}

/* Returns the exit status. */
static int ensure_host(const struct context *context)
{
    struct err err;
    json_t *list = client_get(context, DEVICES_PATH, &err);
    bool has_host = member_string(list, "host")[0] != '\0';

    if (list == NULL)
        return fail(&err);
    json_decref(list);
    return has_host ? 0 : commit_host(context);
}

/* The body of the request for a link. NULL: see @err. */
static json_t *describe_key(const char *app, struct err *err)
{
    struct reader reader = {0};
    json_t *lines = NULL;

    if (os_reader_import(&reader)) {
        lines = os_own_keys_find(&reader.key, err);
        if (lines == NULL)
            return NULL;
    } else { /* on a Pi, whoever may use the socket may read every log */
        reader.key.granted = RIGHT_VIEW | RIGHT_LOGS;
    }
    if (json_array_size(lines) > KEYS_MAX) {
        err_set(err, ERR_LIMIT,
                "more than %d keys have these rights, and sshd does not say which one is yours. "
                "Add ExposeAuthInfo yes to /etc/ssh/sshd_config",
                KEYS_MAX);
        json_decref(lines);
        return NULL;
    }
    err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return json_pack("{s:s*, s:s, s:i, s:o*}", "app", app, "onlyApp", reader.key.app, "granted",
                     (int)reader.key.granted, "keys", lines);
}

/* The link is no argument, because every user can read those. */
static void print_qr_code(const char *url)
{
    static const char *const argv[] = {"qrencode", "--type=UTF8", "--margin=2", NULL};
    const struct child_spec spec = {.argv = argv,
                                    .input = url,
                                    .input_size = strlen(url),
                                    .output_max = QR_MAX,
                                    .timeout_ms = QR_MS};
    struct child_result result;
    struct err err;

    if (child_run(&spec, &result, &err) != ERR_NONE) {
        fprintf(stderr, "There is no QR code: %s\n", err.text);
        return;
    }
    fputs(result.output, stderr);
    child_result_free(&result);
}

static void print_link(const struct context *context, json_t *link)
{
    const char *base = getenv(URL_VARIABLE), *url = member_string(link, "url");
    const char *path = strstr(url, "/sign-in");

    if (base != NULL && path != NULL)
        json_object_set_new(link, "url", json_sprintf("%s%s", base, path));
    url = member_string(link, "url");
    if (context->json) {
        print_json(context, link);
        return;
    }
    if (!context->quiet)
        print_qr_code(url);
    puts(url);
    fflush(stdout);
    if (!context->quiet)
        fprintf(stderr,
                "%s It gets your rights.\nIf its browser warns about the certificate, first "
                "install %s there.\n",
                member_string(link, "message"), member_string(link, "ca"));
}

static int make_link(const struct context *context, const char *app)
{
    json_t *body, *link = NULL;
    struct err err;
    int status;

    /* The new device would outlast the end of this one. */
    if (getenv(DEVICE_VARIABLE) != NULL)
        return fail_with(ERR_DENIED, "only an ssh key can sign a device in");
    status = ensure_host(context);
    if (status != 0)
        return status;
    body = describe_key(app, &err);
    if (body == NULL || client_post(context, "/v1/page/links", body, &link, &err) != ERR_NONE)
        return fail(&err);
    print_link(context, link);
    json_decref(link);
    return 0;
}

static int cmd_page(const struct context *context, int argc, char **argv)
{
    const char *id = option_value(context, "--end");
    bool lists = option_given(context, "--devices"), locks = option_given(context, "--lock");

    if (argc + lists + locks + (id != NULL) > 1 || (argc == 1 && !name_valid(argv[0])))
        return usage("page", "takes the name of one app, or one of --devices, --end and --lock");
    /* A request without an id would end all devices. */
    if (id != NULL && !name_valid(id))
        return usage("page", "--end takes an ID that --devices lists");
    if (lists)
        return list_devices(context);
    if (locks || id != NULL)
        return post(context, "/v1/page/lock", json_pack("{s:s*}", "id", id), "message");
    return make_link(context, argv[0]);
}

static const struct command_option page_options[] = {
    {"--devices", .help = "list the devices that are signed in"},
    {"--end", "ID", .help = "sign this device out"},
    {"--lock", .help = "sign all devices out, and end all links"},
    {0},
};

const struct command page_command = {
    .name = "page",
    .arguments = "[APP] | --devices | --end ID | --lock",
    .summary = "print a link and a QR code that sign a device in to the page",
    .help = "The link works once, within 10 minutes. The device then has the rights of your\n"
            "ssh key on every Pi, for a year or until that key is removed.\n\n"
            "The first link commits spec.pageHost: " DEFAULT_HOST " to cluster.yaml.\n",
    .examples = "  agentctl page\n"
                "  agentctl page shop\n"
                "  agentctl page --end 1a2b3c4d\n",
    .options = page_options,
    .run = cmd_page,
};
