#include "agent/k3s/manifest/support/os_check.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/k3s/manifest/flux.h"
#include "agent/k3s/manifest/os_render.h"
#include "agent/k3s/manifest/plan.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define TIMEOUT_MS 60000
#define OUTPUT_MAX 4096
#define ARGS_MAX 8

struct check {
    const char *folder;
    char top[48], work_tree[PATH_MAX + 16], git_dir[80], run[80];
};

/* Runs git with a temporary repository, so that the check sees what a push would contain and
 * changes no file in the user's folder. */
static int run_git(const struct check *check, const char *const args[], char *output, size_t size,
                   struct err *err)
{
    const char *argv[ARGS_MAX] = {"git", check->git_dir, check->work_tree};
    const struct child_spec spec = {
        .argv = argv, .cwd = check->folder, .output_max = OUTPUT_MAX, .timeout_ms = TIMEOUT_MS};
    struct child_result result;
    int rc;

    for (size_t i = 0; args[i] != NULL && i + 4 < ARGS_MAX; i++)
        argv[i + 3] = args[i];
    rc = child_run(&spec, &result, err);
    if (rc != ERR_NONE)
        return rc;
    if (result.status != 0)
        rc = child_failed(&result, ERR_IO, err, "read the folder");
    snprintf(output, size, "%.*s", (int)strcspn(result.output, "\n"), result.output);
    child_result_free(&result);
    return rc;
}

static void print_messages(const char *what, const json_t *texts)
{
    const json_t *item;
    size_t at;

    json_array_foreach(texts, at, item) printf("%s %s\n", what, json_string_value(item));
}

/* There is no cluster to query, so manifests are read without the variables that come from it. */
static json_t *lookup_offline(struct plan *plan, const char *kind, const char *ns, const char *name)
{
    char key[400];

    if (ns[0] == '\0')
        return NULL;
    snprintf(key, sizeof key, "%s %s/%s", kind, ns, name);
    json_object_set_new(plan->borrowed, key,
                        json_pack("{s:s, s:s, s:s}", "kind", kind, "name", name, "namespace",
                                  strcmp(ns, FLUX_NAMESPACE) == 0 ? FLUX_NEW_NAMESPACE : ns));
    return json_object();
}

/* A source may be read after its first use, or be encrypted. */
static void check_sources(const struct plan *plan)
{
    const char *key;
    json_t *source;

    json_object_foreach(plan->borrowed, key, source)
    {
        const char *kind = object_text(source, "kind"), *name = object_text(source, "name");
        if (json_object_get(json_object_get(plan->sealed, kind), name) == NULL &&
            objects_find(&plan->objects, "v1", kind, object_text(source, "namespace"), name) ==
                NULL)
            printf("note %s is not in the repository: what takes variables or values from it looks "
                   "for it in the cluster\n",
                   key);
    }
}

static void check_namespace(const struct plan *plan, const char *ns, json_t *reported)
{
    if (ns[0] == '\0' || strcmp(ns, "default") == 0 || strncmp(ns, "kube-", 5) == 0 ||
        json_object_get(reported, ns) != NULL ||
        objects_find(&plan->objects, "v1", "Namespace", "", ns) != NULL)
        return;
    printf("note no manifest creates the namespace %s; if k3s does not have it: kubectl create "
           "namespace %s\n",
           ns, ns);
    json_object_set_new(reported, ns, json_true());
}

static void check_namespaces(const struct plan *plan)
{
    json_t *reported = json_object();

    for (size_t i = 0; i < plan->objects.count; i++) {
        check_namespace(plan, plan->objects.list[i].ns, reported);
        check_namespace(plan, plan->objects.list[i].chart.target, reported);
    }
    json_decref(reported);
}

/* Whether @list has @message, at whatever place. */
static bool has_message(const json_t *list, const char *message)
{
    const json_t *item;
    size_t at;

    json_array_foreach(list, at, item)
    {
        if (strcmp(strstr(json_string_value(item), ": "), strstr(message, ": ")) == 0)
            return true;
    }
    return false;
}

/* Reads the files without kustomize, which gives exact places. @rendered (may be NULL) adds what
 * only patches bring about. */
static int print_unsupported(struct render render, const char *tree, const char *cluster,
                             const json_t *rendered, struct err *err)
{
    struct plan plan = {.lookup = lookup_offline};
    const json_t *item;
    size_t at;
    int rc = render_open(&render, tree, err);

    render.k3s = NULL;
    if (rc == ERR_NONE)
        rc = plan_make(&plan, &render, cluster, err);
    json_array_foreach(plan.unsupported, at, item)
    {
        printf("unsupported %s\n", json_string_value(item));
    }
    json_array_foreach(rendered, at, item)
    {
        if (!has_message(plan.unsupported, json_string_value(item)))
            printf("unsupported %s\n", json_string_value(item));
    }
    plan_free(&plan);
    return rc;
}

static void print_plan(const struct plan *plan)
{
    bool unrendered = plan->lacks_renderer;

    check_sources(plan);
    print_messages("warning", plan->faults);
    print_messages("note", plan->notes);
    if (json_array_size(plan->faults) == 0 && !unrendered)
        check_namespaces(plan);
    if (unrendered)
        puts("note folders with a kustomization.yaml are left out: k3s is not installed here, "
             "nor kubectl, which render them");
    printf("objects %zu%s\n", plan->objects.count + plan->encrypted, unrendered ? "+" : "");
}

/* @words: FOLDER CLUSTER K3S [sealed] */
static int check_folder(struct check *check, char **words, struct err *err)
{
    static const char *const init[] = {"init", "-q", NULL}, *const add[] = {"add", "-A", NULL},
                             *const write[] = {"write-tree", NULL};
    struct render render = {
        .repository = check->git_dir + strlen("--git-dir="), .folder = check->run, .k3s = words[2]};
    struct plan plan = {
        .lookup = lookup_offline, .expects_age_key = words[3] != NULL, .may_lack_renderer = true};
    char tree[128];
    int rc = run_git(check, init, tree, sizeof tree, err);

    if (rc == ERR_NONE)
        rc = run_git(check, add, tree, sizeof tree, err);
    if (rc == ERR_NONE)
        rc = run_git(check, write, tree, sizeof tree, err);
    if (rc == ERR_NONE)
        rc = render_open(&render, tree, err);
    if (rc == ERR_NONE)
        rc = plan_make(&plan, &render, words[1], err);
    if (rc == ERR_NONE) {
        print_plan(&plan);
        rc = print_unsupported(render, tree, words[1], plan.unsupported, err);
    }
    plan_free(&plan);
    return rc;
}

/* @words: REPOSITORY CLUSTER COMMIT OBJECTS. The temporary repository borrows the objects. */
static int check_commit(const struct check *check, char **words, struct err *err)
{
    static const char *const init[] = {"init", "-q", "--template=", NULL};
    const struct render render = {.repository = check->git_dir + strlen("--git-dir="),
                                  .folder = check->run};
    char path[PATH_MAX], text[2 * PATH_MAX + 16];
    int rc = run_git(check, init, text, sizeof text, err);

    snprintf(path, sizeof path, "%s/objects/info/alternates", render.repository);
    snprintf(text, sizeof text, "%s/objects\n%s\n", check->folder, words[3]);
    if (rc == ERR_NONE)
        rc = os_file_replace(AT_FDCWD, path, text, strlen(text), 0600, OS_VOLATILE, err);
    return rc == ERR_NONE ? print_unsupported(render, words[2], words[1], NULL, err) : rc;
}

int check_main(int argc, char **argv)
{
    struct check check = {0};
    bool pushed = strcmp(argv[0], "check-commit") == 0;
    struct err err;
    char folder[PATH_MAX];
    int rc;

    if ((argc != 5 && (argc != 4 || pushed)) || realpath(argv[1], folder) == NULL) {
        fprintf(stderr, "usage: agent-kube check FOLDER CLUSTER K3S [sealed]\n"
                        "       agent-kube check-commit REPOSITORY CLUSTER COMMIT OBJECTS\n");
        return 2;
    }
    check.folder = folder;
    /* A push is checked on a Pi, whose /tmp may be on the card. */
    snprintf(check.top, sizeof check.top, "%s/covey-check-XXXXXX",
             pushed && access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
    if (mkdtemp(check.top) == NULL) {
        perror("agent-kube: create a temporary folder");
        return 1;
    }
    snprintf(check.git_dir, sizeof check.git_dir, "--git-dir=%s/git", check.top);
    snprintf(check.run, sizeof check.run, "%s/run", check.top);
    snprintf(check.work_tree, sizeof check.work_tree, "--work-tree=%s", folder);
    rc = pushed ? check_commit(&check, argv + 1, &err) : check_folder(&check, argv + 1, &err);
    if (rc != ERR_NONE)
        printf("warning %s\n", err.text);
    (void)os_folder_remove(check.top, NULL);
    return 0;
}
