/* Connects k3s.h to the two parts of k3s in the daemon. */
#include "agent/k3s/uv_k3s.h"

#include <stdlib.h>
#include <string.h>

#include "agent/k3s/storage/os_storage.h"

#define PARTS 8

struct k3s *k3s_create(const struct k3s_setup *setup)
{
    struct k3s *k3s = malloc(sizeof *k3s);
    struct self *self = setup->self;
    struct journal *journal = setup->journal;
    struct queue *queue = setup->queue;

    if (k3s == NULL)
        return NULL;
    k3s->runner =
        (struct k3s_runner){self, journal, queue, setup->wire, .program = setup->agent_k3s};
    k3s->runner.jobs = (struct k3s_jobs){self, journal, queue, setup->jobs, .table = setup->table};
    k3s->kube = (struct kube_runner){self, journal, queue, .program = setup->agent_kube};
    k3s->kube.services = (struct kube_services){.self = self, .journal = journal, .queue = queue};
    return k3s;
}

void k3s_free(struct k3s *k3s)
{
    free(k3s);
}

int k3s_open(struct k3s *k3s, struct err *err)
{
    int rc = k3s_runner_open(&k3s->runner, err);

    return rc == ERR_NONE ? kube_runner_open(&k3s->kube, err) : rc;
}

void k3s_close(struct k3s *k3s)
{
    k3s_runner_close(&k3s->runner);
    kube_runner_close(&k3s->kube);
}

void k3s_sync(struct k3s *k3s)
{
    k3s_runner_sync(&k3s->runner);
    kube_runner_sync(&k3s->kube);
}

void k3s_poll(struct k3s *k3s)
{
    kube_runner_poll(&k3s->kube);
}

void k3s_address_moved(struct k3s *k3s)
{
    kube_runner_address_moved(&k3s->kube);
}

void k3s_set_lease(struct k3s *k3s, mono_t until)
{
    kube_runner_set_lease(&k3s->kube, until);
}

bool k3s_runs_on(const struct desired *desired, const char *name)
{
    return k3s_role(desired, name) != K3S_NONE;
}

const struct status_node *k3s_live_server(const struct desired *desired,
                                          const struct status *status)
{
    return k3s_server(desired, status, true);
}

struct addr k3s_api_address(const struct desired *desired, const struct status *status)
{
    const struct status_node *server = NULL;
    struct addr api = {0};

    if (status != NULL)
        server = k3s_live_server(desired, status);
    if (status != NULL && server == NULL)
        server = k3s_server(desired, status, false);
    if (server != NULL)
        api = server->addr;
    api.port = K3S_PORT;
    return api;
}

/* "web\tweb-7d9f8b6c5-x2x4q\tpi2\tDeployment/web\tready\t0\t2026-…Z\t" */
static json_t *pod_json(const char *line)
{
    char *copy = strdup(line), *rest = copy, *parts[PARTS];
    json_t *pod = NULL;
    size_t count = 0;

    while (copy != NULL && count < PARTS && (parts[count] = strsep(&rest, "\t")) != NULL)
        count++;
    if (count == PARTS)
        pod = json_pack("{s:s, s:s, s:s, s:s, s:s, s:I, s:s, s:s}", "namespace", parts[0], "name",
                        parts[1], "node", parts[2], "owner", parts[3], "state", parts[4],
                        "restarts", (json_int_t)strtol(parts[5], NULL, 10), "since", parts[6],
                        "reason", parts[7]);
    free(copy);
    return pod;
}

json_t *k3s_list_pods(const struct k3s *k3s)
{
    json_t *pods = json_array();

    for (size_t i = 0; i < KUBE_PODS_MAX; i++)
        if (k3s->kube.pods[i] != NULL)
            json_array_append_new(pods, pod_json(k3s->kube.pods[i]));
    return pods;
}

void k3s_list_data(const char *state_dir, json_t *entries)
{
    os_storage_list(state_dir, entries);
}
