#include "agent/network/policy/uv_enforcer.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/core/node.h"
#include "agent/network/policy/os_forwarding.h"
#include "agent/network/policy/os_peer_names.h"
#include "agent/supervisor/process/os_users.h"
#include "agent/sys/os_clock.h"

#define SUBJECT "unenforced/network"
#define COALESCE_MS 5     /* less than the reverse proxy waits, so that the rules come first */
#define RETRY_MS 5000     /* after a failure, and where the kernel reports no changes */
#define LEARNING_MS 30000 /* for a restarted agent to get the records of its peers */

/* Whether @workload must not run without the rules. An image has no network without them. */
static bool depends_on_rules(const struct desired_workload *workload)
{
    return policy_limits_egress(workload) || workload->image != NULL;
}

static bool is_needed(const struct enforcer *enforcer)
{
    const struct desired *state;

    for (size_t i = 0; (state = node_state_at(enforcer->self->node, i)) != NULL; i++)
        if (policy_rules_are_needed(state))
            return true;
    return false;
}

/* The last protected workload may be gone from the repository and still run. */
static bool has_unknown_processes(const struct policy_view *view)
{
    for (size_t i = 0; i < view->endpoint_count; i++)
        if (view->endpoints[i].claim >= POLICY_CURRENT && view->endpoints[i].workload == NULL)
            return true;
    return view->has_orphans || view->container_count > 0;
}

/* An interface never forwards without the rule that restricts it. */
static int apply(struct enforcer *enforcer, struct policy_view *view, bool needed, struct err *err)
{
    const char *run_dir = enforcer->self->config->run_dir;
    struct text interfaces = {0};
    int rc = ERR_NONE;

    enforcer_watch_firewall(enforcer, view->has_containers);
    if (view->has_containers)
        rc = os_forwarding_prepare(run_dir, &interfaces, err);
    else
        os_forwarding_switch_off(run_dir);
    if (interfaces.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    view->closed_interfaces = interfaces.data != NULL ? interfaces.data : "";
    if (rc == ERR_NONE)
        rc = needed || has_unknown_processes(view) ? os_table_apply(&enforcer->table, view, err)
                                                   : os_table_remove(&enforcer->table, err);
    if (rc == ERR_NONE && view->has_containers)
        rc = os_forwarding_switch_on(run_dir, err);
    if (rc == ERR_NONE)
        rc = os_peer_names_write(run_dir, view, err);
    view->closed_interfaces = "";
    text_free(&interfaces);
    return rc;
}

static int try_update(struct enforcer *enforcer, const struct policy_caller *starting,
                      struct err *err)
{
    bool needed = is_needed(enforcer) || (starting != NULL && depends_on_rules(starting->workload));
    struct policy_view view;
    int rc = os_table_load(&enforcer->table, err);

    if (!needed && (enforcer->table.rule_count == 0 || node_desired(enforcer->self->node) == NULL))
        return ERR_NONE;
    if (geteuid() != 0)
        return err_set(err, ERR_DENIED, "agentd is not root, so all workloads have one user");
    if (rc != ERR_NONE)
        return rc;
    rc = enforcer_make_view(enforcer, starting, &view, err);
    if (rc == ERR_NONE)
        rc = apply(enforcer, &view, needed, err);
    policy_view_free(&view);
    if (rc == ERR_NONE && needed && enforcer->self->config->workload_user != NULL)
        return err_set(err, ERR_DENIED, "workload_user in agent.yaml gives all apps one user");
    return rc;
}

static int update(struct enforcer *enforcer, const struct policy_caller *starting, struct err *err)
{
    int rc = try_update(enforcer, starting, err);

    /* Another program may have changed nftables a moment ago. */
    if (rc != ERR_NONE && !enforcer->table.is_known)
        rc = try_update(enforcer, starting, err);
    if (rc != ERR_NONE)
        err_wrap(err, "network policies are not enforced");
    return rc;
}

/* ---- following the node and the kernel ---- */

static void on_timer(uv_timer_t *timer);

static void schedule_update(struct enforcer *enforcer)
{
    if (enforcer->is_open && !enforcer->is_outdated)
        uv_timer_start(&enforcer->timer, on_timer, COALESCE_MS, 0);
    enforcer->is_outdated = enforcer->is_open;
}

static void on_kernel_changed(void *context)
{
    struct enforcer *enforcer = context;

    enforcer->table.is_known = false;
    schedule_update(enforcer);
}

static void on_turn(void *context)
{
    struct enforcer *enforcer = context;
    uv_timer_t *timer = &enforcer->timer;
    mono_t now = os_clock_now(), next = MONO_NEVER;
    struct err err;
    bool must_poll = false;

    enforcer->is_outdated = false;
    /* Until its state is loaded, a restarted agent leaves the rules as they are. */
    if (enforcer->self->stopping || node_desired(enforcer->self->node) == NULL)
        return;
    if (enforcer->changes.count < OS_CHANGES_SOURCES && is_needed(enforcer)) {
        enforcer->table.is_known = false;
        must_poll = !uv_changes_open(&enforcer->changes, timer->loop, on_kernel_changed, enforcer);
    }
    enforcer->memory_deadline = MONO_NEVER;
    if (update(enforcer, NULL, &err) == ERR_NONE)
        err = (struct err){0};
    if (must_poll || err.code != ERR_NONE)
        next = mono_add(now, RETRY_MS);
    else if (mono_before(now, enforcer->learning_until))
        next = enforcer->learning_until;
    next = mono_min(next, enforcer->memory_deadline);
    if (!mono_is_never(next))
        uv_timer_start(timer, on_timer, (uint64_t)mono_diff(next, now) + 1, 0);
    if (strcmp(err.text, enforcer->problem.text) != 0) {
        enforcer->problem = err;
        queue_trouble(enforcer->queue, SUBJECT, err.text);
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct enforcer *enforcer = timer->data;

    queue_defer(enforcer->queue, &enforcer->updating, on_turn, enforcer);
}

void enforcer_sync(struct enforcer *enforcer)
{
    const struct node *node = enforcer->self->node;

    if (node == NULL || enforcer->self->stopping || node_policy_number(node) == enforcer->number)
        return;
    enforcer->number = node_policy_number(node);
    if (!enforcer->is_open) {
        uv_timer_init(enforcer->self->loop, &enforcer->timer);
        uv_timer_init(enforcer->self->loop, &enforcer->test_timer);
        enforcer->timer.data = enforcer->test_timer.data = enforcer;
        enforcer->is_open = true;
        enforcer->learning_until = mono_add(os_clock_now(), LEARNING_MS);
    }
    /* Where nft always fails, running it for each change would stall the loop. */
    if (enforcer->problem.code == ERR_NONE || enforcer->table.is_known)
        schedule_update(enforcer);
}

void enforcer_refresh(struct enforcer *enforcer)
{
    if (enforcer->is_open && !enforcer->self->stopping)
        schedule_update(enforcer);
}

/* ---- starts ----
 *
 * A node that cannot enforce the rules says so and runs its workloads, except those that ask for a
 * restriction themselves. */

int enforcer_admit_process(void *context, const struct desired *desired,
                           const struct desired_workload *workload, struct err *err)
{
    struct enforcer *enforcer = context;
    const struct policy_caller starting = {.desired = desired, .workload = workload};
    const struct kind_ingress *ingress = policy_ingress(workload);
    bool is_closed = ingress != NULL && !text_list_has(ingress->from, POLICY_EVERY_APP);
    bool is_running_state = desired == NULL || desired == node_desired(enforcer->self->node);
    int rc = update(enforcer, is_running_state ? NULL : &starting, err);

    return is_closed || depends_on_rules(workload) ? rc : ERR_NONE;
}

int enforcer_admit_build(void *context, const char *app, bool builds_image, struct err *err)
{
    struct enforcer *enforcer = context;
    const struct desired *desired = node_newest_state(enforcer->self->node, app);
    char name[OS_USERS_NAME_MAX];
    uid_t uid;
    int rc;

    if (desired == NULL || !is_needed(enforcer))
        return ERR_NONE;
    os_users_name_builder(app, builds_image, name);
    rc = os_users_get(enforcer->self->config->state_dir, name, &uid, err);
    if (rc == ERR_NONE)
        rc = update(enforcer, NULL, err);
    for (size_t i = 0; i < desired->workload_count; i++)
        if (strcmp(desired->workloads[i].app, app) == 0 &&
            policy_limits_egress(&desired->workloads[i]))
            return rc;
    return ERR_NONE;
}

void enforcer_close(struct enforcer *enforcer)
{
    if (enforcer->is_open) {
        uv_close((uv_handle_t *)&enforcer->timer, NULL);
        uv_close((uv_handle_t *)&enforcer->test_timer, NULL);
    }
    enforcer->is_open = false;
    uv_changes_close(&enforcer->changes);
    os_table_close(&enforcer->table);
    free(enforcer->memory.items);
    enforcer->memory = (struct policy_memory){0};
}
