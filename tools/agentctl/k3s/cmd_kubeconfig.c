/* agentctl kubeconfig: prints or merges a kubeconfig for the cluster's k3s. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "proto/base/text.h"
#include "tools/agentctl/k3s/kube_file.h"
#include "tools/agentctl/lib/agentctl.h"

/* Finds the one-line value of @key in @text, the kubeconfig of k3s, and sets *@len; NULL: it is
 * absent. */
static const char *find_value(const char *text, const char *key, size_t *len)
{
    const char *at = strstr(text, key);

    if (at == NULL)
        return NULL;
    at += strlen(key);
    at += strspn(at, ": ");
    *len = strcspn(at, " \r\n");
    return at;
}

/* The server's certificate may lack the virtual address, so it is verified against the name
 * "kubernetes", which k3s always includes. */
static char *format_config(const json_t *document)
{
    static const char *const keys[] = {"certificate-authority-data", "client-certificate-data",
                                       "client-key-data"};
    const char *original = member_string(document, "kubeconfig");
    const char *name = member_string(document, "cluster");
    const char *values[3];
    struct text out = {0};
    size_t lengths[3];

    for (size_t i = 0; i < 3; i++)
        if ((values[i] = find_value(original, keys[i], &lengths[i])) == NULL)
            return NULL;
    text_put(&out,
             "apiVersion: v1\nkind: Config\nclusters:\n- name: %s\n  cluster:\n    server: %s\n"
             "    tls-server-name: kubernetes\n    %s: %.*s\n",
             name, member_string(document, "server"), keys[0], (int)lengths[0], values[0]);
    text_put(&out, "users:\n- name: %s\n  user:\n    %s: %.*s\n    %s: %.*s\n", name, keys[1],
             (int)lengths[1], values[1], keys[2], (int)lengths[2], values[2]);
    text_put(&out,
             "contexts:\n- name: %s\n  context:\n    cluster: %s\n    user: %s\n"
             "current-context: %s\n",
             name, name, name, name);
    return text_take(&out);
}

/* Merges @text into the first file of KUBECONFIG, as kubectl does, or into ~/.kube/config. */
static int merge_config(char *text, const char *name, struct err *err)
{
    const char *variable = getenv("KUBECONFIG");
    const char *home = getenv("HOME");
    char path[4096], folder[4096];
    int rc;

    if (variable != NULL && variable[0] != '\0') {
        snprintf(path, sizeof path, "%.*s", (int)strcspn(variable, ":"), variable);
    } else {
        if (home == NULL)
            return err_set(err, ERR_INVALID,
                           "HOME is not set: set KUBECONFIG to the path of the file");
        snprintf(folder, sizeof folder, "%.4000s/.kube", home);
        snprintf(path, sizeof path, "%.4000s/.kube/config", home);
        if (mkdir(folder, 0700) != 0 && errno != EEXIST)
            return err_errno(err, ERR_IO, errno, "create the folder %s", folder);
    }
    rc = kube_file_merge(path, text, err);
    if (rc == ERR_NONE)
        printf("%s has the context %s now: kubectl get nodes\n", path, name);
    return rc;
}

static int cmd_kubeconfig(const struct context *context, int argc, char **argv)
{
    bool merging = option_given(context, "--merge");
    json_t *document = NULL;
    struct err err;
    char *text;
    int rc;

    (void)argv;
    if (argc > 0)
        return usage("kubeconfig", "takes no argument except --merge");
    rc = client_request(context, "GET", "/v1/k3s/kubeconfig", NULL, &document, NULL, &err);
    if (rc != ERR_NONE)
        return fail(&err);
    text = format_config(document);
    if (text == NULL)
        rc = err_set(&err, ERR_INVALID,
                     "the kubeconfig on the k3s server has an unexpected format: see "
                     "/etc/rancher/k3s/k3s.yaml there");
    else if (merging)
        rc = merge_config(text, member_string(document, "cluster"), &err);
    else if (context->json)
        print_json(context, document);
    else
        fputs(text, stdout);
    free(text);
    json_decref(document);
    return rc == ERR_NONE ? 0 : fail(&err);
}

static const struct command_option kubeconfig_options[] = {
    {"--merge", .help = "write it into your kubeconfig instead of printing it"},
    {0},
};

const struct command kubeconfig_command = {
    .name = "kubeconfig",
    .arguments = "[--merge]",
    .summary = "print a kubeconfig for kubectl and Lens",
    .help = "The kubeconfig uses a virtual IP as the server, so it works from any machine,\n"
            "whichever Pi is up. --merge adds it to ~/.kube/config, or to the first file in\n"
            "KUBECONFIG, and keeps the clusters that are already there. Anyone who has this\n"
            "kubeconfig has full access to k3s.\n",
    .examples = "  agentctl kubeconfig --merge; kubectl get nodes\n"
                "  agentctl --host pi1 kubeconfig --merge\n",
    .options = kubeconfig_options,
    .run = cmd_kubeconfig,
};
