/* agentctl disk: lists the disks of cluster.yaml, and adds or removes one as a commit. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/hardware/storage.h"
#include "agent/desired/yaml/formats.h"
#include "proto/base/encoding.h"
#include "proto/base/trouble_subjects.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/apps/change/cluster_edit.h"
#include "tools/agentctl/data/disks/disk_view.h"
#include "tools/agentctl/data/disks/os_plugged.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define POLL_MS 300
#define MOUNT_WAIT_S 600 /* a check of its file system comes first */

struct call {
    const struct context *context;
    json_t *before; /* the answer to GET /v1/files */
    struct desired *desired;
    json_t *status;
    const char *node; /* this one */
    struct plugged_disks plugged;
};

static const char *find_name(const struct call *call, const char *uuid)
{
    const struct desired_map disks = storage_list_disks(call->desired);

    for (size_t i = 0; i < disks.count; i++)
        if (strcmp(disks.pairs[i].value, uuid) == 0)
            return disks.pairs[i].name;
    return NULL;
}

static const char *find_uuid(const struct call *call, const char *name)
{
    const struct desired_map disks = storage_list_disks(call->desired);

    return desired_map_get(&disks, name);
}

/* ---- list ---- */

static bool is_new(const struct call *call, const struct plugged_disk *disk)
{
    return !disk->is_of_system && find_name(call, disk->uuid) == NULL;
}

static json_t *list_new_disks(const struct call *call)
{
    json_t *items = json_array();

    for (size_t i = 0; i < call->plugged.count; i++) {
        const struct plugged_disk *disk = &call->plugged.items[i];

        if (is_new(call, disk))
            json_array_append_new(items, json_pack("{s:s, s:s, s:I}", "uuid", disk->uuid, "label",
                                                   disk->label, "sizeMiB",
                                                   (json_int_t)(disk->bytes >> 20)));
    }
    return items;
}

static void print_new_disks(const struct call *call, FILE *out)
{
    char size[SIZE_TEXT];
    size_t count = 0;

    for (size_t i = 0; i < call->plugged.count; i++) {
        const struct plugged_disk *disk = &call->plugged.items[i];

        if (!is_new(call, disk))
            continue;
        if (count++ == 0)
            fprintf(out, "These are plugged into %s. To add one: disk add LABEL, or its UUID\n",
                    call->node);
        fprintf(out, "  %-36s  %9s  %s\n", disk->uuid, size_format(disk->bytes, size), disk->label);
    }
    if (count == 0)
        fprintf(out, "No other disk with a file system is plugged into %s.\n", call->node);
}

static int list_disks(const struct call *call)
{
    json_t *disks = json_array();

    for (struct answer_disk disk = {0}; answer_next_disk(call->status, &disk);)
        json_array_append_new(disks, json_deep_copy(disk.json));
    if (call->context->json) {
        print_document(call->context, "DiskList",
                       json_pack("{s:O, s:o}", "items", disks, "notAdded", list_new_disks(call)));
    } else {
        disk_view_print_table(call->context, call->status);
        if (json_array_size(disks) > 0)
            printf("\n");
        print_new_disks(call, stdout);
    }
    json_decref(disks);
    return 0;
}

/* ---- add ---- */

static const struct plugged_disk *choose_disk(const struct call *call, const char *word,
                                              struct err *err)
{
    const struct plugged_disk *found = NULL;

    for (size_t i = 0; i < call->plugged.count; i++) {
        const struct plugged_disk *disk = &call->plugged.items[i];

        if (strcasecmp(disk->uuid, word) == 0 || strcmp(disk->label, word) == 0)
            found = disk;
    }
    if (found == NULL) {
        print_new_disks(call, stderr);
        err_set(err, ERR_NOTFOUND,
                "%s has no disk with the label or UUID %.60s. Plug it in, or run this command on "
                "the Pi that has it. A new disk needs a file system first: docs/guides/disks.md",
                call->node, word);
    } else if (found->is_of_system) {
        err_set(err, ERR_CONFLICT, "%.60s has the system of %s, so it cannot be added", word,
                call->node);
        found = NULL;
    }
    return found;
}

/* The label in lower case, with a hyphen for whatever a name cannot have. */
static void suggest_name(const struct plugged_disk *disk, char name[NODE_NAME_MAX + 1])
{
    size_t length = 0;

    for (const char *c = disk->label; *c != '\0' && length < NODE_NAME_MAX; c++) {
        char lower = *c >= 'A' && *c <= 'Z' ? (char)(*c - 'A' + 'a') : *c;

        if ((lower >= 'a' && lower <= 'z') || (lower >= '0' && lower <= '9'))
            name[length++] = lower;
        else if (length > 0 && name[length - 1] != '-')
            name[length++] = '-';
    }
    name[length > 0 && name[length - 1] == '-' ? length - 1 : length] = '\0';
    if (!name_valid(name))
        snprintf(name, NODE_NAME_MAX + 1, "usb");
}

static int check_new_name(const struct call *call, const char *name, struct err *err)
{
    size_t count = 0;

    for (struct answer_disk disk = {0}; answer_next_disk(call->status, &disk);)
        count += strcmp(disk.node, call->node) == 0;
    if (!name_valid(name))
        return err_set(err, ERR_USAGE, "--name: expected %s", format_name.expected);
    if (find_uuid(call, name) != NULL)
        return err_set(err, ERR_EXISTS,
                       "another disk is called %s. Choose a name with --name, or if this one "
                       "replaces it, first run: disk remove %s",
                       name, name);
    if (count >= NODE_DISKS_MAX)
        return err_set(err, ERR_LIMIT, "a Pi has at most %d disks. Remove one first",
                       NODE_DISKS_MAX);
    return ERR_NONE;
}

static enum wait_state check_mounted(struct wait *wait, struct err *err)
{
    const char *name = wait->subject;
    json_t *status = client_get(wait->context, "/v1/status", err);
    const struct answer_disk disk = answer_find_disk(status, name);
    enum wait_state state = status != NULL ? WAIT_DONE : WAIT_SILENT;
    const char *trouble = disk_view_find_trouble(status, TROUBLE_DISK, name);

    if (disk.is_ready) {
        disk_view_print_added(&disk);
    } else if (trouble != NULL) {
        err_set(err, ERR_DEGRADED, "%s", trouble);
        state = WAIT_FAILED;
    } else if (status != NULL) {
        state = wait_pending(err, "the disk %s is not mounted yet: see agentctl disk", name);
    }
    json_decref(status);
    return state;
}

static int commit_disk(const struct call *call, const char *name, const char *uuid)
{
    const char *const keys[] = {"spec", "disks", name, NULL};
    char subject[NODE_NAME_MAX + 32], quoted[DISK_UUID_MAX + 2];
    const struct cluster_edit edit = {subject, keys, .yaml = uuid != NULL ? quoted : NULL};

    snprintf(subject, sizeof subject, "%s the disk %s", uuid != NULL ? "Add" : "Remove", name);
    snprintf(quoted, sizeof quoted, "'%s'", uuid != NULL ? uuid : "");
    return cluster_edit_commit(call->context, call->before, &edit);
}

static int add_disk(const struct call *call, const char *word)
{
    const char *chosen = option_value(call->context, "--name"), *known;
    char name[NODE_NAME_MAX + 2];
    struct wait wait = {call->context, name, wait_deadline(MOUNT_WAIT_S * 1000),
                        .interval_ms = POLL_MS, .silence_ms = DISK_VIEW_SILENCE_MS};
    struct err err;
    const struct plugged_disk *disk = choose_disk(call, word, &err);
    int status = 0;

    if (disk == NULL)
        return fail(&err);
    known = find_name(call, disk->uuid);
    if (known != NULL && chosen != NULL && strcmp(known, chosen) != 0)
        return fail_with(ERR_EXISTS, "that disk is called %s. To rename it, remove it first",
                         known);
    suggest_name(disk, name);
    if (known != NULL || chosen != NULL)
        snprintf(name, sizeof name, "%s", known != NULL ? known : chosen);
    if (known == NULL && check_new_name(call, name, &err) != ERR_NONE)
        return fail(&err);
    if (known == NULL)
        status = commit_disk(call, name, disk->uuid);
    if (status != 0 || option_given(call->context, "--no-wait"))
        return status;
    return wait_until(&wait, check_mounted, &err) == ERR_NONE ? 0 : fail(&err);
}

/* ---- remove ---- */

/* A disk that does not work can always be removed, because its apps wait for that. */
static int check_unused(const struct call *call, const char *name, struct err *err)
{
    struct answer_folder folder = {0};

    while (answer_next_folder(call->status, &folder) && strcmp(folder.disk, name) != 0)
        continue;
    for (size_t i = 0; call->desired != NULL && i < call->desired->workload_count; i++) {
        const struct desired_workload *w = &call->desired->workloads[i];
        const struct desired_storage storage = storage_of(w);

        if (text_starts_with(folder.instance, w->name) && folder.instance[strlen(w->name)] == '.')
            return err_set(err, ERR_CONFLICT,
                           "the disk %s has the data of %s. First run \"settings %s unset disk\", "
                           "or set another disk",
                           name, w->name, w->app);
        for (size_t k = 0; k < storage.granted_count; k++)
            if (strcmp(storage.granted[k].disk, name) == 0)
                return err_set(err, ERR_CONFLICT,
                               "%s uses %s. First run: settings %s unset folders", w->name,
                               storage.granted[k].path, w->app);
    }
    return ERR_NONE;
}

static int remove_disk(const struct call *call, const char *name)
{
    bool is_ready = answer_find_disk(call->status, name).is_ready;
    struct err err;
    int status;

    if (find_uuid(call, name) == NULL)
        return fail_with(ERR_NOTFOUND, "there is no disk %.63s: see agentctl disk", name);
    if (is_ready && check_unused(call, name, &err) != ERR_NONE)
        return fail(&err);
    status = commit_disk(call, name, NULL);
    if (status != 0)
        return status;
    fprintf(stderr, VERDICT_PREFIX "the disk %s is being unmounted. Its files stay on it\n", name);
    for (struct answer_folder folder = {0}; answer_next_folder(call->status, &folder);)
        if (strcmp(folder.disk, name) == 0)
            fprintf(stderr,
                    VERDICT_PREFIX "it had the data of %s. The status names the next step\n",
                    folder.instance);
    return 0;
}

/* ---- the command ---- */

static int open_call(struct call *call, struct err *err)
{
    call->status = client_get(call->context, "/v1/status", err);
    if (call->status == NULL)
        return err->code;
    call->node = answer_read_self(call->status).name;
    call->desired = branch_read_for_change(call->context, &call->before, err);
    if (call->desired == NULL)
        return err->code;
    os_plugged_list(answer_read_self(call->status).state_dir, &call->plugged);
    return ERR_NONE;
}

static int cmd_disk(const struct context *context, int argc, char **argv)
{
    bool lists = argc == 0 || (argc == 1 && strcmp(argv[0], "list") == 0);
    bool adds = argc == 2 && strcmp(argv[0], "add") == 0 && argv[1][0] != '\0';
    bool removes = argc == 2 && strcmp(argv[0], "remove") == 0;
    struct call call = {.context = context};
    struct err err;
    int status;

    if (!lists && !adds && !removes)
        return usage("disk",
                     "takes nothing, add LABEL or remove NAME. For a label with a space, use the "
                     "UUID, which \"disk\" lists");
    if (open_call(&call, &err) != ERR_NONE)
        status = fail(&err);
    else if (lists)
        status = list_disks(&call);
    else
        status = adds ? add_disk(&call, argv[1]) : remove_disk(&call, argv[1]);
    desired_free(call.desired);
    json_decref(call.before);
    json_decref(call.status);
    return status;
}

static const struct command_option disk_options[] = {
    {"--name", "NAME", .help = "call it so (default: its label)", .verb = "add"},
    {"--no-wait", .help = "do not wait until it is mounted"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command disk_command = {
    .name = "disk",
    .arguments = "[add LABEL|UUID | remove NAME]",
    .summary = "list the USB disks, add one, or remove one",
    .help = "Run add on the Pi into which the disk is plugged. Whichever Pi has it from then\n"
            "on mounts it at " DISKS_FOLDER "/NAME. Covey never formats or erases a disk.\n\n"
            "The setting disk puts an app's data on it, and the setting folders gives an app\n"
            "files that are there already.\n",
    .examples = "  agentctl disk add photos\n"
                "  agentctl settings gallery set disk=photos\n"
                "  agentctl settings player set folders=" DISKS_FOLDER "/photos/music\n",
    .options = disk_options,
    .place = PLACE_PI,
    .run = cmd_disk,
};
