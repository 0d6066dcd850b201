/* agentctl validate: checks the desired state in a folder, without an agent. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/desired.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/lib/commit_files.h"
#include "tools/agentctl/repository/files/kube_check.h"
#include "tools/agentctl/repository/files/os_tree.h"

#define K3S_TIMEOUT_MS 600000 /* each folder with a kustomization.yaml is rendered */

/* Every error is "file:line: message". */
static json_t *error_json(const char *line, size_t len)
{
    const char *colon = memchr(line, ':', len);
    char *end = NULL;
    long number = colon != NULL ? strtol(colon + 1, &end, 10) : 0;

    if (colon == NULL || end == colon + 1 || *end != ':')
        return json_pack("{s:s, s:i, s:s%}", "file", "", "line", 0, "message", line, len);
    return json_pack("{s:s%, s:i, s:s%}", "file", line, (size_t)(colon - line), "line", (int)number,
                     "message", end + 2, len - (size_t)(end + 2 - line));
}

static void add_lines(json_t *list, const char *text)
{
    while (text != NULL && *text != '\0') {
        size_t len = strcspn(text, "\n");
        json_array_append_new(list, error_json(text, len));
        text += len + (text[len] == '\n');
    }
}

/* Finds the program that renders kustomize folders: k3s as on the Pis, or else kubectl. */
static void find_renderer(char path[PATH_MAX])
{
    static const char *const names[] = {"k3s", "kubectl"};
    const char *folders = getenv("PATH");

    for (size_t i = 0; i < 2 && folders != NULL; i++)
        for (const char *at = folders; *at != '\0'; at += *at == ':') {
            int len = (int)strcspn(at, ":");
            if (at[0] == '/' && snprintf(path, PATH_MAX, "%.*s/%s", len, at, names[i]) < PATH_MAX &&
                access(path, X_OK) == 0)
                return;
            at += len;
        }
    snprintf(path, PATH_MAX, "k3s");
}

static json_t *check_manifests(const char *folder, const struct desired *desired)
{
    char renderer[PATH_MAX];

    if (desired->sync.applier == DESIRED_APPLIER_FLUX)
        return json_pack("{s:i, s:[s]}", "objects", 0, "note", KUBE_CHECK_BY_FLUX);
    find_renderer(renderer);
    return kube_check((const char *const[]){"check", folder, desired->cluster_name, renderer,
                                            desired_secret(desired, DESIRED_AGE_SECRET) != NULL
                                                ? "sealed"
                                                : NULL},
                      K3S_TIMEOUT_MS);
}

/* @first: the first error, NULL if it is valid. */
static void show_json(const struct context *context, const struct desired *desired,
                      const char *first, const char *report, const char *warnings,
                      const json_t *k3s)
{
    json_t *errors = json_array();
    json_t *warned = json_array();
    json_t *document;
    const json_t *item;
    size_t at;

    if (first != NULL)
        json_array_append_new(errors, error_json(first, strlen(first)));
    add_lines(errors, report);
    add_lines(warned, warnings);
    json_array_foreach(json_object_get(k3s, "warning"), at, item)
    {
        add_lines(warned, json_string_value(item));
    }
    json_array_foreach(json_object_get(k3s, "unsupported"), at, item)
    {
        add_lines(warned, json_string_value(item));
    }
    document = json_pack("{s:b, s:o}", "valid", (int)(first == NULL), "errors", errors);
    if (json_array_size(warned) > 0)
        json_object_set(document, "warnings", warned);
    json_decref(warned);
    if (kube_check_count(k3s) > 0) {
        json_object_set_new(document, "unsupported",
                            json_integer((json_int_t)kube_check_count(k3s)));
        json_object_set_new(document, "unsupportedFix", json_string(KUBE_CHECK_FIX));
    }
    if (first == NULL)
        json_object_set_new(document, "objects",
                            json_pack("{s:I, s:I, s:I, s:I, s:I}", "workloads",
                                      (json_int_t)desired->workload_count, "virtualIPs",
                                      (json_int_t)desired->vip_count, "routes",
                                      (json_int_t)desired->route_count, "sealedSecrets",
                                      (json_int_t)desired->secret_count, "waitingForK3s",
                                      (json_int_t)desired->foreign_count));
    if (k3s != NULL)
        json_object_set(json_object_get(document, "objects"), "k3s",
                        json_object_get(k3s, "objects"));
    print_document(context, "Validation", document);
}

/* Prints the counts that are not zero: "1 workload, 2 routes". */
static void show_counts(const struct desired *d)
{
    const struct {
        size_t count;
        const char *one, *many;
    } kinds[] = {{d->workload_count, "workload", "workloads"},
                 {d->vip_count, "virtual IP", "virtual IPs"},
                 {d->route_count, "route", "routes"},
                 {d->secret_count, "sealed secret", "sealed secrets"},
                 {d->foreign_count, "document for k3s", "documents for k3s"}};

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (kinds[i].count == 0 && i > 0) /* "0 workloads" is printed too */
            continue;
        printf("%s%zu %s", i == 0 ? "" : ", ", kinds[i].count,
               kinds[i].count == 1 ? kinds[i].one : kinds[i].many);
    }
    putchar('\n');
    if (d->pool_place != NULL) {
        char from[ADDR_TEXT], to[ADDR_TEXT];
        addr_format_ip(&d->pool_first, from);
        addr_format_ip(&d->pool_last, to);
        printf("virtual IPs come from MetalLB's pool, %s-%s (%s)\n", from, to, d->pool_place);
    }
}

static void show_k3s(const json_t *k3s, bool quiet)
{
    json_int_t objects = member_integer(k3s, "objects");
    static const char *const kinds[] = {"warning", "note"};
    size_t unsupported = kube_check_count(k3s), at;
    char count[KUBE_CHECK_COUNT_TEXT];
    const json_t *item;

    kube_check_format_count(unsupported, count);
    if ((objects > 0 || unsupported > 0) && !quiet)
        printf("k3s gets %s%lld object%s%s%s\n", member_true(k3s, "more") ? "at least " : "",
               (long long)objects, objects == 1 ? "" : "s", unsupported > 0 ? "; " : "", count);
    fflush(stdout);
    for (size_t i = 0; i < 2; i++)
        json_array_foreach(json_object_get(k3s, kinds[i]), at, item)
        {
            fprintf(stderr, "%s: %s\n", kinds[i], json_string_value(item));
        }
    kube_check_print_unsupported(k3s, "");
    if (unsupported > 0)
        fprintf(stderr, "warning: %s (listed above)\n", count);
}

static int cmd_validate(const struct context *context, int argc, char **argv)
{
    struct desired *desired = NULL;
    const struct desired_file *files;
    struct os_tree *tree;
    json_t *k3s = NULL;
    char *report = NULL, *warnings = NULL;
    struct err err;
    size_t count;
    int rc;

    if (argc != 1)
        return usage("validate", "needs a folder");
    if (os_tree_read(argv[0], &tree, &err) != ERR_NONE)
        return fail(&err);
    files = os_tree_files(tree, &count);
    rc = desired_parse(NO_COMMIT, files, count, &desired, &report, &err);
    if (rc == ERR_NONE) /* check it like a push to an empty repository */
        rc = desired_admit(NULL, desired, false, NULL, &warnings, &report, &err);
    if (rc == ERR_NONE)
        k3s = check_manifests(argv[0], desired);
    if (context->json)
        show_json(context, desired, rc != ERR_NONE ? err.text : NULL, report, warnings, k3s);
    else if (rc != ERR_NONE)
        fprintf(stderr, "%s\n%s", err.text, report != NULL ? report : "");
    else if (!context->quiet) {
        printf("%s is valid: ", argv[0]);
        show_counts(desired);
    }
    if (!context->json) {
        print_prefixed("warning: ", warnings);
        show_k3s(k3s, context->quiet);
    }
    json_decref(k3s);
    free(warnings);
    free(report);
    desired_free(desired);
    os_tree_free(tree);
    return rc == ERR_NONE ? 0 : err_exit_status(rc);
}

const struct command validate_command = {
    .name = "validate",
    .arguments = "DIR",
    .summary = "check the manifests in a folder, without an agent",
    .help = "Prints every error as file:line. Exits with code 1 if there is an error, so you\n"
            "can use it in a CI job.\n",
    .examples = "  agentctl validate .\n",
    .place = PLACE_HERE,
    .run = cmd_validate,
};
