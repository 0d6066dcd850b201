/* Collects the users, processes and addresses from which the network rules follow. */
#include <pwd.h>
#include <stdlib.h>

#include "agent/core/node.h"
#include "agent/network/policy/uv_enforcer.h"
#include "agent/supervisor/process/os_port.h"
#include "agent/supervisor/process/os_users.h"
#include "agent/sys/namespaces/id_block.h"
#include "agent/sys/os_clock.h"

struct survey {
    const struct self *self;
    struct policy_lister lister;
    struct os_users users;
};

/* A user that does not exist on this node runs nothing here. */
static void add_process_user(struct survey *survey, const struct desired *desired,
                             const struct desired_workload *w)
{
    const char *name = w->user != NULL ? w->user : survey->self->config->workload_user;
    char own[OS_USERS_NAME_MAX];
    uid_t uid = 0;

    if (name == NULL || w->image != NULL) {
        os_users_name_workload(w, own);
        uid = os_users_find(&survey->users, own);
    } else if (!policy_exempts(name)) {
        const struct passwd *entry = getpwnam(name);

        uid = entry != NULL ? entry->pw_uid : 0;
    }
    if (uid != 0)
        policy_list_caller(&survey->lister, (struct policy_caller){uid, false, desired, w});
}

static void add_build_user(struct survey *survey, const struct desired *desired,
                           const struct desired_workload *w)
{
    char name[OS_USERS_NAME_MAX];
    uid_t uid;

    os_users_name_builder(w->app, w->image != NULL, name);
    uid = os_users_find(&survey->users, name);
    if (uid != 0)
        policy_list_caller(&survey->lister, (struct policy_caller){uid, true, desired, w});
}

/* A build and a release step run before their push is applied. The build has only the policy of
 * that push. The step shares its user with the old version, and so has both. */
static void add_users(struct survey *survey, const struct desired *desired)
{
    const struct node *node = survey->self->node;

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        bool is_newest = node_newest_state(node, w->app) == desired;

        if (is_newest || desired == node_desired(node))
            add_process_user(survey, desired, w);
        if (is_newest && w->spec->build != NULL)
            add_build_user(survey, desired, w);
    }
}

static int add_callers(struct survey *survey, const struct policy_caller *starting, struct err *err)
{
    const struct desired *state;
    int rc = os_users_read(survey->self->config->state_dir, &survey->users, err);

    for (size_t i = 0; i < survey->users.count; i++)
        survey->lister.view->has_images |= id_block_has(survey->users.items[i].uid);
    for (size_t i = 0; rc == ERR_NONE && (state = node_state_at(survey->self->node, i)) != NULL;
         i++)
        add_users(survey, state);
    /* A one-off command may come from a push that has failed. */
    if (rc == ERR_NONE && starting != NULL)
        add_process_user(survey, starting->desired, starting->workload);
    free(survey->users.items);
    return rc;
}

static void add_local_process(void *context, const char *name, struct replica *process)
{
    struct survey *survey = context;

    process->workload = node_workload_of(survey->self->node, name);
    policy_list_process(&survey->lister, process);
}

static void add_other_nodes(struct survey *survey)
{
    struct addr machines[PROXY_MACHINES_MAX];
    struct replica *processes = NULL;
    size_t count = node_machines(survey->self->node, machines, PROXY_MACHINES_MAX);

    for (size_t i = 0; i < count; i++)
        policy_list_machine(&survey->lister, &machines[i]);
    if (node_remote_processes(survey->self->node, &processes, &count) != ERR_NONE) {
        survey->lister.failed = true;
        return;
    }
    for (size_t i = 0; i < count; i++)
        policy_list_process(&survey->lister, &processes[i]);
    free(processes);
}

/* The rules for containers stay while one restarts, or between the runs of a job. */
static void add_containers(struct survey *survey, const struct uv_instances *instances)
{
    struct policy_view *view = survey->lister.view;

    view->containers = uv_instances_list_networks(instances, &view->container_count);
    survey->lister.failed |= view->containers == NULL;
    view->has_containers = view->container_count > 0;
    for (size_t i = 0; i < view->caller_count; i++)
        view->has_containers |= !view->callers[i].is_build && id_block_has(view->callers[i].uid);
}

int enforcer_make_view(struct enforcer *enforcer, const struct policy_caller *starting,
                       struct policy_view *view, struct err *err)
{
    static const struct kind_cluster defaults;
    static const struct desired nothing = {.spec = &defaults};
    const struct desired *running = node_desired(enforcer->self->node);
    struct survey survey = {enforcer->self, .lister.view = view};
    mono_t now = os_clock_now();
    struct replica *replicas;
    struct proxy_plan plan;
    int rc;

    *view = (struct policy_view){.desired = running != NULL ? running : &nothing,
                                 .home = self_home(enforcer->self),
                                 .first_uid = OS_USERS_FIRST,
                                 .last_uid = OS_USERS_FIRST + OS_USERS_COUNT - 1,
                                 .first_port = OS_PORT_FIRST,
                                 .last_port = OS_PORT_LAST,
                                 .is_learning = mono_before(now, enforcer->learning_until)};
    rc = add_callers(&survey, starting, err);
    if (rc != ERR_NONE)
        return rc;
    uv_instances_visit_ports(*enforcer->instances, add_local_process, &survey);
    add_containers(&survey, *enforcer->instances);
    add_other_nodes(&survey);
    enforcer->memory_deadline = policy_list_remembered(&survey.lister, &enforcer->memory, now);
    rc = proxy_current_plan(enforcer->proxy, &replicas, &plan);
    if (rc == ERR_NONE)
        policy_list_declared(&survey.lister, &plan);
    proxy_plan_free(&plan);
    free(replicas);
    if (rc != ERR_NONE || survey.lister.failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}
