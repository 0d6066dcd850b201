#include "agent/daemon/executor.h"

#include "agent/network/net/os_wifi.h"

#define MEMBER_ADDRESSES_MAX 256

/* Passes the members' addresses to the VIP code. Their ARP announcements are not address conflicts,
 * and they are notified of a moved address like any neighbour. */
static void update_members(struct executor *executor)
{
    struct addr addresses[MEMBER_ADDRESSES_MAX];
    struct value_client own[MEMBER_ADDRESSES_MAX];
    struct status *status = self_status(executor->self);
    size_t count = 0;

    if (status == NULL)
        return;
    for (size_t i = 0; i < status->node_count && count < MEMBER_ADDRESSES_MAX; i++)
        if (!status->nodes[i].self && status->nodes[i].addr.family == 4)
            addresses[count++] = status->nodes[i].addr;
    status_free(status);
    uv_vip_members(executor->vip, addresses, count, own,
                   node_own(executor->self->node, own, MEMBER_ADDRESSES_MAX));
}

static void update_clients(struct executor *executor)
{
    struct value_client clients[VALUE_CLIENTS_MAX];
    size_t count = node_clients(executor->self->node, clients, VALUE_CLIENTS_MAX);

    uv_vip_clients(executor->vip, clients, count);
}

static void watch_addresses(struct executor *executor)
{
    struct addr addresses[DESIRED_VIPS_MAX];

    uv_vip_watch(executor->vip, addresses,
                 node_addresses(executor->self->node, addresses, DESIRED_VIPS_MAX));
}

static void follow_desired(struct executor *executor)
{
    watch_addresses(executor);
    names_sync(executor->names);
    ship_sync(executor->ship);
    k3s_sync(executor->k3s);
}

static void execute_effect(struct executor *executor, const struct effect *effect)
{
    switch (effect->type) {
    case EFFECT_SEND:
        wire_send(executor->wire, effect->send);
        break;
    case EFFECT_LEASE_PERSIST:
        break; /* done by persist_leases */
    case EFFECT_VOTERS:
        persist_voters(executor->persist, &effect->voters);
        break;
    case EFFECT_GATEWAY:
        uv_vip_gateway(executor->vip);
        break;
    case EFFECT_ASK_HOST:
        uv_vip_ask_host(executor->vip, &effect->fence.address);
        break;
    case EFFECT_GATEWAY_WRITE:
        uv_vip_write(executor->vip, &effect->gateway);
        break;
    case EFFECT_GATEWAY_READ:
        uv_vip_read(executor->vip, &effect->gateway);
        break;
    case EFFECT_GATEWAY_TEST:
        if (effect->gateway.unheld)
            uv_vip_test_unheld(executor->vip, &effect->gateway);
        else
            uv_vip_test(executor->vip, &effect->gateway.address);
        break;
    case EFFECT_ROUTER:
        persist_fact(executor->persist, FACT_ROUTER, effect->gateway.mac, 1);
        break;
    case EFFECT_GATEWAY_KEEP:
        persist_fact(executor->persist, FACT_REGISTER, &effect->gateway.kept, 1);
        break;
    case EFFECT_FENCE_OPEN:
        proxy_cancel_drain(executor->proxy, &effect->fence);
        uv_vip_open(executor->vip, &effect->fence);
        break;
    case EFFECT_FENCE_CLOSE:
        if (!proxy_drain_address(executor->proxy, &effect->fence))
            uv_vip_shut(executor->vip, &effect->fence);
        break;
    case EFFECT_ANNOUNCE:
        update_clients(executor);
        uv_vip_announce(executor->vip, &effect->fence);
        break;
    case EFFECT_MEMBERS:
        update_members(executor);
        break;
    case EFFECT_CHECK:
        uv_vip_check(executor->vip, &effect->fence.address);
        break;
    case EFFECT_OWNER:
        hooks_owner(executor->hooks, effect->owner);
        k3s_address_moved(executor->k3s);
        break;
    case EFFECT_START:
        data_machine_note_start(executor->data, effect->start.instance);
        copier_note_start(executor->copier);
        point_runner_note_start(&executor->points, effect->start.instance);
        if (folders_allow_start(executor->folders, &effect->start))
            uv_instances_start(executor->instances, &effect->start);
        break;
    case EFFECT_CLAIMS:
        folders_store_claims(executor->folders, &effect->claims);
        break;
    case EFFECT_FOLDER:
        folders_identify(executor->folders, &effect->folder);
        break;
    case EFFECT_PAIR_MARK:
        folders_store_mark(executor->folders, &effect->pair_mark);
        break;
    case EFFECT_HOOK:
        uv_instances_hook(executor->instances, &effect->hook);
        break;
    case EFFECT_FILES:
        uv_instances_files(executor->instances, &effect->files);
        break;
    case EFFECT_PORT:
        break; /* those of a step are answered together */
    case EFFECT_PREREQUISITES:
        provider_set(&executor->provider, &effect->prerequisites);
        break;
    case EFFECT_BUILDS:
        builder_set(&executor->builder, &effect->builds);
        break;
    case EFFECT_STOP:
        uv_instances_stop(executor->instances, &effect->stop);
        break;
    case EFFECT_EXTEND:
        uv_instances_extend(executor->instances, &effect->stop);
        break;
    case EFFECT_VERDICT:
        uv_instances_keep_verdict(executor->instances, effect->probe.instance,
                                  effect->probe.verdict);
        break;
    case EFFECT_FORGET:
        uv_instances_forget(executor->instances, &effect->stop);
        break;
    case EFFECT_PROBE:
        uv_instances_probe(executor->instances, &effect->probe);
        break;
    case EFFECT_LOAD:
        uv_sync_load(executor->repository->sync, &effect->load);
        break;
    case EFFECT_STORE:
        uv_sync_store(executor->repository->sync, &effect->store);
        break;
    case EFFECT_FOLLOW:
        uv_sync_follow(executor->repository->sync, &effect->follow);
        break;
    case EFFECT_MIX:
        uv_sync_mix(executor->repository->sync, effect->recipe);
        break;
    case EFFECT_REVISIONS:
        persist_revisions(executor->persist, effect->revisions);
        break;
    case EFFECT_APP_RELEASE:
        persist_fact(executor->persist, FACT_APP_RELEASE, effect->app_release, 1);
        break;
    case EFFECT_MARKS:
        persist_marks(executor->persist, effect->marks);
        break;
    case EFFECT_SUSPENDED:
        persist_fact(executor->persist, FACT_SUSPEND, effect->suspensions->items,
                     effect->suspensions->count);
        break;
    case EFFECT_POOL:
        persist_fact(executor->persist, FACT_POOL, effect->pool->entries, effect->pool->count);
        follow_desired(executor);
        point_runner_wake(&executor->points);
        break;
    case EFFECT_APPLIER:
        k3s_set_lease(executor->k3s, effect->until);
        break;
    case EFFECT_SERVICES:
        persist_services(executor->persist, effect->services);
        watch_addresses(executor);
        names_sync(executor->names);
        break;
    case EFFECT_CRON:
        persist_fact(executor->persist, FACT_CRON, effect->cron, 1);
        break;
    case EFFECT_BACKUP:
        data_machine_wake(executor->data);
        point_runner_wake(&executor->points);
        break;
    case EFFECT_RELEASE:
        persist_fact(executor->persist, FACT_RELEASE, effect->release, 1);
        break;
    case EFFECT_COPY_BEFORE:
        persist_fact(executor->persist, FACT_COPY_BEFORE, effect->copy_before, 1);
        break;
    case EFFECT_KEEP_PEER:
        trust_save_peer(executor->trust, &effect->peer);
        update_members(executor);
        break;
    case EFFECT_RAISE_BOOT:
        persist_boot(executor->persist, effect->boot);
        break;
    case EFFECT_EVENT:
        journal_note(executor->journal, effect->event->severity, effect->event->subject,
                     effect->event->text);
        break;
    }
}

void executor_close_fence(void *executor, const struct effect_fence *effect)
{
    uv_vip_shut(((struct executor *)executor)->vip, effect);
}

void executor_step(struct executor *executor, const struct node_out *out)
{
    bool promised = persist_leases(executor->persist, out);
    bool asks_ports = false;

    for (size_t i = 0; i < out->count; i++) {
        struct node_event refusal;

        asks_ports = asks_ports || out->effects[i].type == EFFECT_PORT;
        if (promised || !node_rests_on_leases(&out->effects[i]))
            execute_effect(executor, &out->effects[i]);
        else if (node_refuse(&out->effects[i], &refusal))
            queue_submit(executor->queue, &refusal);
    }
    if (asks_ports)
        uv_instances_answer_ports(executor->instances, out->effects, out->count);
    if (executor->followed == node_desired(executor->self->node))
        return;
    executor->followed = node_desired(executor->self->node);
    follow_desired(executor);
}

/* ---- opening ---- */

static const struct desired *find_desired(void *context)
{
    const struct executor *executor = context;

    return executor->self->node != NULL ? node_desired(executor->self->node) : NULL;
}

static void report_conflict(void *context, const char *folder, const char *text)
{
    struct executor *executor = context;

    journal_note(executor->journal, EFFECT_WARNING, folder, text);
}

static void post_event(void *context, const struct node_event *event)
{
    struct executor *executor = context;

    if (event->type == NODE_EXITED && executor->queue->node != NULL) {
        folders_note_exit(executor->folders, event->instance.instance);
        data_machine_note_exit(executor->data, &event->instance);
    }
    one_offs_note_event(&executor->one_offs, event);
    if (!copier_take_event(executor->copier, event))
        queue_submit(executor->queue, event);
}

static void open_one_offs(struct executor *executor)
{
    executor->one_offs = (struct one_offs){.self = executor->self,
                                           .journal = executor->journal,
                                           .queue = executor->queue,
                                           .folders = executor->folders,
                                           .instances = executor->instances,
                                           .platform = &executor->builder.platform,
                                           .repo = &executor->repository->repo,
                                           .git = &executor->repository->git};
}

int executor_open(struct executor *executor, const struct node_saved *saved, struct err *err)
{
    const struct config *config = executor->self->config;
    const struct uv_instances_config instances = {.shim = executor->shim,
                                                  .run_dir = config->run_dir,
                                                  .state_dir = config->state_dir,
                                                  .path = config->workload_path,
                                                  .node_name = executor->self->name,
                                                  .identity = &executor->self->identity,
                                                  .address = executor->self->address,
                                                  .user = config->workload_user,
                                                  .platform = &executor->builder.platform,
                                                  .seccomp = executor->seccomp,
                                                  .image_program = executor->image_program,
                                                  .report_context = executor,
                                                  .report_conflict = report_conflict,
                                                  .find_desired = find_desired,
                                                  .admit = enforcer_admit_process,
                                                  .admit_context = &executor->enforcer,
                                                  .guard = proxy_guard_ports,
                                                  .guard_context = executor->proxy};
    struct post post = {.event = post_event, .context = executor};
    struct addr resumed[NODE_SAVED_ADDRESSES_MAX];
    size_t count = 0;
    int rc;

    builder_open(&executor->builder);
    for (uint32_t i = 0; saved != NULL && i < saved->address_count; i++)
        resumed[count++] = saved->addresses[i].address;
    rc = uv_vip_create(executor->self->loop, config->interface, executor->fence, resumed, count,
                       post, &executor->vip, err);
    executor->fence = NULL;
    if (rc == ERR_NONE)
        /* WiFi firmware that answers ARP itself knows only eight addresses and ignores the
         * fence. */
        uv_vip_promiscuous(executor->vip, config->promiscuous == CONFIG_PROMISCUOUS_ON ||
                                              (config->promiscuous == CONFIG_PROMISCUOUS_AUTO &&
                                               os_wifi_answers_arp("/sys", config->interface)));
    if (rc == ERR_NONE)
        rc = uv_instances_create(executor->self->loop, &instances, post, &executor->instances, err);
    if (rc == ERR_NONE)
        copier_open(executor->copier, executor->instances);
    if (rc == ERR_NONE)
        open_one_offs(executor);
    if (rc == ERR_NONE)
        rc = names_open(executor->names, err);
    if (rc == ERR_NONE)
        rc = ship_open(executor->ship, err);
    if (rc == ERR_NONE)
        rc = k3s_open(executor->k3s, err);
    return rc;
}

void executor_close(struct executor *executor, bool keep)
{
    uv_vip_close(executor->vip, keep, self_closed, NULL);
    copier_close(executor->copier);
    one_offs_close(&executor->one_offs);
    point_runner_close(&executor->points);
    uv_instances_close(executor->instances, self_closed, NULL);
    provider_close(&executor->provider);
    builder_close(&executor->builder);
    names_close(executor->names);
    ship_close(executor->ship);
    k3s_close(executor->k3s);
    executor->vip = NULL;
    executor->instances = NULL;
}
