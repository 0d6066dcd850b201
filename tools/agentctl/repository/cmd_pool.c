/* agentctl pool: moves the pool, and the addresses that manifests take from it, in one commit. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/yaml/formats.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/repository/branch/branch.h"
#include "tools/agentctl/repository/files/pool_text.h"

static bool is_manifest(const char *path)
{
    const char *dot = strrchr(path, '.');

    return dot != NULL && (strcmp(dot, ".yaml") == 0 || strcmp(dot, ".yml") == 0);
}

/* Changes @files, and adds those that differ to @changed. A file that SOPS has encrypted has a
 * checksum over its values, so it stays as it is. */
static int rewrite_files(const struct pool_move *move, json_t *files, json_t *changed,
                         struct text *notes, struct err *err)
{
    const char *path;
    json_t *old;
    int rc = ERR_NONE;

    json_object_foreach(files, path, old)
    {
        const char *text = json_string_value(old);
        struct text next = {0};

        if (text == NULL || rc != ERR_NONE)
            continue;
        if (pool_text_rewrite(move, path, text,
                              is_manifest(path) && strstr(text, "\nsops:") == NULL ? &next : NULL,
                              notes) &&
            (next.failed || json_object_set_new(changed, path, json_string(next.data)) != 0))
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        text_free(&next);
    }
    json_object_update(files, changed);
    return rc;
}

/* The pool skips a node's address by itself, but a manifest that names one would get no holder. */
static int check_nodes(const struct context *context, const struct desired *next, struct err *err)
{
    json_t *status = NULL;
    const json_t *node;
    size_t i;
    int rc = client_request(context, "GET", "/v1/status", NULL, &status, NULL, err);

    json_array_foreach(json_object_get(status, "nodes"), i, node)
    {
        char text[ADDR_TEXT];
        struct addr address;

        if (addr_parse(member_string(node, "address"), 1, &address, NULL) != ERR_NONE)
            continue;
        address.port = 0;
        addr_format_ip(&address, text);
        for (size_t k = 0; k < next->vip_count; k++)
            if (addr_equal(&next->vips[k].address, &address))
                rc = err_set(err, ERR_INVALID,
                             "that range gives %s the address of %s, %s. Choose addresses that no "
                             "host uses",
                             next->vips[k].name, member_string(node, "name"), text);
    }
    json_decref(status);
    return rc;
}

/* Parses the changed files, and checks them against this node's network as a push would. */
static int check_result(const struct context *context, json_t *document,
                        const struct pool_move *move, struct err *err)
{
    struct desired *next = NULL;
    json_t *network = NULL;
    struct addr own = {0}, router = {0};
    uint32_t first = addr_ipv4_number(&move->first);
    uint32_t span = addr_ipv4_number(&move->last) - first;
    int rc = client_request(context, "GET", "/v1/network", NULL, &network, NULL, err);
    unsigned prefix = (unsigned)member_integer(network, "prefix");

    if (rc == ERR_NONE && format_read_ipv4(member_string(network, "address"), &own) &&
        !pool_text_fits(move, &own, prefix))
        rc = err_set(err, ERR_INVALID,
                     "that range is not among the host addresses of this Pi's network, %s/%u. "
                     "agentctl status suggests one",
                     member_string(network, "address"), prefix);
    if (rc == ERR_NONE && format_read_ipv4(member_string(network, "router"), &router) &&
        addr_ipv4_number(&router) - first <= span)
        rc = err_set(err, ERR_INVALID,
                     "that range contains the router, %s. Choose addresses that no host uses",
                     member_string(network, "router"));
    if (rc == ERR_NONE)
        rc = parse_commit_files(document, &next, err);
    if (rc == ERR_NONE)
        rc = check_nodes(context, next, err);
    if (rc == ERR_NONE && next->vip_count > (uint64_t)span + 1)
        rc = err_set(err, ERR_INVALID,
                     "that range is too small for the %zu virtual IPs. Give its first and its last "
                     "address, as FIRST-LAST",
                     next->vip_count);
    if (rc == ERR_NONE && (!addr_equal(&next->pool_first, &move->first) ||
                           !addr_equal(&next->pool_last, &move->last)))
        rc = err_set(err, ERR_INVALID,
                     "the pool is not written as FIRST-LAST in the repository. Set spec.pool in "
                     "cluster.yaml, and git push");
    desired_free(next);
    json_decref(network);
    return rc;
}

static int read_pool(const struct context *context, json_t **document, struct pool_move *move,
                     struct err *err)
{
    struct desired *now = branch_read_for_change(context, document, err);

    if (now == NULL)
        return err->code;
    move->old_first = now->pool_first;
    move->old_last = now->pool_last;
    desired_free(now);
    return move->old_first.family != 0
               ? ERR_NONE
               : err_set(err, ERR_NOTFOUND,
                         "there is no pool to move. Set spec.pool in cluster.yaml, and git push");
}

static int cmd_pool(const struct context *context, int argc, char **argv)
{
    json_t *document = NULL, *changed, *done = NULL;
    char subject[128];
    struct file_change change = {.subject = subject, .app = ""};
    struct pool_move move = {0};
    struct text notes = {0};
    struct err err;
    int rc;

    if (argc != 1 || !format_read_pool(argv[0], &move.first, &move.last))
        return usage("pool", "needs a range of addresses, such as 192.168.1.210-192.168.1.230");
    changed = json_object();
    rc = read_pool(context, &document, &move, &err);
    snprintf(subject, sizeof subject, "Move the pool to %s", argv[0]);
    change.before = json_deep_copy(document); /* which is rewritten in place */
    change.files = changed;
    if (rc == ERR_NONE)
        rc = rewrite_files(&move, json_object_get(document, "files"), changed, &notes, &err);
    if (rc == ERR_NONE)
        rc = check_result(context, document, &move, &err);
    if (rc == ERR_NONE && json_object_size(changed) > 0)
        rc = change_commit(context, &change, &done, &err);
    if (rc == ERR_NONE && done != NULL && context->json)
        print_json(context, done);
    else if (rc == ERR_NONE && done != NULL && !context->quiet)
        printf("%sCommitted as %.10s; git pull brings it to your working copy.\n"
               "Keep %s out of the router's DHCP range. agentctl vip lists the new addresses.\n",
               notes.data != NULL ? notes.data : "", member_string(done, "commit"), argv[0]);
    else if (rc == ERR_NONE && !context->json && !context->quiet)
        printf("The pool is %s already.\n", argv[0]);
    text_free(&notes);
    json_decref(done);
    json_decref(changed);
    json_decref(change.before);
    json_decref(document);
    return rc == ERR_NONE ? 0 : fail(&err);
}

static const struct command_option pool_options[] = {
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command pool_command = {
    .name = "pool",
    .arguments = "FIRST-LAST",
    .summary = "move the pool of virtual IPs, as after a new router",
    .help = "Commits the new range as spec.pool. Each address of the old pool that a manifest\n"
            "names gets the same position in the new one. Other lines that name the old\n"
            "network are listed, and not changed.\n",
    .examples = "  agentctl pool 192.168.178.210-192.168.178.230\n",
    .options = pool_options,
    .run = cmd_pool,
};
