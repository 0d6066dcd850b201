/* Runs k3s' kubectl on any node, with the administrator's kubeconfig from the server. */
#include <stdio.h>
#include <string.h>

#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "tools/agentctl/worker/k3s/job.h"

#define CALL_MS 60000
#define OUTPUT_MAX ((size_t)32 * 1024 * 1024)

/* The kubeconfig is written to the run directory, which is in memory. */
static int fetch_kubeconfig(struct job *job, struct err *err)
{
    json_t *applier = NULL, *config = NULL;
    int rc = client_request(&job->context, "GET", "/v1/k3s/applier", NULL, &applier, NULL, err);
    struct k3s_access access;

    if (rc == ERR_NONE)
        rc = client_request(&job->context, "GET", "/v1/k3s/kubeconfig", NULL, &config, NULL, err);
    if (rc == ERR_NONE)
        rc = os_path_format(job->kubeconfig, err, "%s/k3s-data.kubeconfig", job->run_dir);
    access = k3s_decode_access(applier, config);
    if (rc == ERR_NONE)
        rc = os_file_replace(AT_FDCWD, job->kubeconfig, access.kubeconfig,
                             strlen(access.kubeconfig), 0600, OS_VOLATILE, err);
    if (rc == ERR_NONE) {
        snprintf(job->k3s, sizeof job->k3s, "%s", access.program);
        snprintf(job->server, sizeof job->server, "%s", access.server);
    }
    json_decref(applier);
    json_decref(config);
    return rc;
}

int kubectl_run(struct job *job, const struct kubectl_call *call, json_t **document,
                struct err *err)
{
    static const char redirect[] =
        "in=$0 out=$1; shift; [ -z \"$out\" ] || exec >\"$out\"; exec \"$@\" <\"$in\"";
    char cache[PATH_MAX];
    const char *argv[13 + sizeof call->words / sizeof call->words[0]] = {
        "sh",
        "-c",
        redirect,
        call->input != NULL ? call->input : "/dev/null",
        call->output != NULL ? call->output : "",
        job->k3s,
        "kubectl",
        "--kubeconfig",
        job->kubeconfig,
        "--server",
        job->server,
        "--cache-dir",
        cache};
    const struct child_spec spec = {.argv = argv,
                                    .output_max = OUTPUT_MAX,
                                    .timeout_ms =
                                        call->timeout_ms > 0 ? call->timeout_ms : CALL_MS};
    struct child_result result;
    int rc = job->server[0] == '\0' ? fetch_kubeconfig(job, err) : ERR_NONE;

    memcpy((void *)&argv[13], (const void *)call->words, sizeof call->words);
    if (rc == ERR_NONE)
        rc = os_path_format(cache, err, "%s/k3s-data.cache", job->run_dir);
    if (rc == ERR_NONE)
        rc = child_run(&spec, &result, err);
    if (rc != ERR_NONE)
        return rc;
    if (result.status != 0) {
        rc = child_failed(&result, ERR_IO, err, "kubectl");
    } else if (document != NULL) {
        *document = json_loadb(result.output, result.output_size, 0, NULL);
        if (*document == NULL)
            rc = err_set(err, ERR_IO, "the output of kubectl %s is not valid JSON", call->words[0]);
    }
    child_result_free(&result);
    return rc;
}
