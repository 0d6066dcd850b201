/* The list of commands, in the order of agentctl help. To add a command, define its struct command
 * in its own file and add it here. */
#include <string.h>

#include "tools/agentctl/lib/agentctl.h"

extern const struct command status_command, members_command, net_command, apps_command,
    describe_command, top_command, cron_command, vip_command, routes_command, names_command,
    kubeconfig_command, k3s_command, doctor_command, bugreport_command, alerts_command,
    events_command, logs_command, sync_command, wait_command, init_command, token_command,
    node_command, backup_command, restore_command, keys_command, join_command, drain_command,
    undrain_command, run_command, exec_command, restart_command, diff_command, get_command,
    history_command, push_command, ssh_key_command, releases_command, rollback_command,
    secret_command, suspend_command, resume_command, trust_command, explain_command,
    software_command, upgrade_command, validate_command, completion_command, version_command,
    hook_command, data_command, builds_command, offsite_command, renew_command;
extern const struct command system_command, remote_command;
extern const struct command rebuild_command, pool_command, db_command, add_command, protect_command;

extern const struct command job_work_command, page_command, timeout_command, dismiss_command;
extern const struct command bootstrap_command, import_command, config_command, shell_command,
    app_hook_command;

extern const struct command one_off_command, domain_command, password_command, destroy_command;
extern const struct command settings_command, stop_command, start_command, files_command,
    files_work_command, image_command, disk_command, decline_command;
extern const struct command compose_command, store_command;

#define GROUP_MAX 24

/* clang-format off */
static const struct {
    const char *title;
    const struct command *commands[GROUP_MAX];
} groups[] = {
    {"Every day", {
        &status_command, &apps_command, &logs_command, &page_command, &restart_command,
        &one_off_command,
        &config_command, &settings_command, &stop_command, &start_command, &files_command,
        &releases_command, &rollback_command, &restore_command, &data_command, &add_command,
        &store_command, &compose_command,
        &image_command, &db_command, &domain_command, &password_command, &destroy_command}},
    {"Inspect the cluster", {
        &describe_command, &events_command, &top_command, &cron_command, &alerts_command,
        &members_command, &net_command, &vip_command, &routes_command, &names_command,
        &wait_command}},
    {"Deploy", {
        &run_command, &validate_command, &diff_command, &push_command, &sync_command,
        &builds_command, &history_command, &get_command, &explain_command, &secret_command,
        &bootstrap_command, &import_command, &rebuild_command, &pool_command, &remote_command,
        &timeout_command, &dismiss_command}},
    {"Operate workloads and data", {
        &exec_command, &suspend_command, &resume_command, &offsite_command,
        &disk_command, &decline_command}},
    {"Manage nodes", {
        &init_command, &token_command, &join_command, &node_command, &drain_command,
        &undrain_command, &upgrade_command, &system_command, &protect_command, &software_command,
        &backup_command}},
    {"Control access", {
        &ssh_key_command, &trust_command, &keys_command, &renew_command}},
    {"k3s", {
        &kubeconfig_command, &k3s_command}},
    {"Troubleshoot", {
        &doctor_command, &bugreport_command, &version_command}},
    {"Shell", {
        &completion_command, &hook_command, &shell_command, &app_hook_command,
        &job_work_command, &files_work_command}},
};
/* clang-format on */

#define SLOTS (sizeof groups / sizeof groups[0] * GROUP_MAX)

static const struct command *get_slot(size_t slot)
{
    return groups[slot / GROUP_MAX].commands[slot % GROUP_MAX];
}

const struct command *command_at(size_t index)
{
    for (size_t i = 0; i < SLOTS; i++)
        if (get_slot(i) != NULL && !get_slot(i)->hidden && index-- == 0)
            return get_slot(i);
    return NULL;
}

const struct command *command_named(const char *name)
{
    for (size_t i = 0; i < SLOTS; i++)
        if (get_slot(i) != NULL && strcmp(get_slot(i)->name, name) == 0)
            return get_slot(i);
    return NULL;
}

const char *command_heading(const struct command *command)
{
    for (size_t i = 0; i < sizeof groups / sizeof groups[0]; i++)
        if (groups[i].commands[0] == command)
            return groups[i].title;
    return NULL;
}
