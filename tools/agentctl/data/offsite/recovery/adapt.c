/* Rewrites the manifests of a lost cluster for the new one: the Pis' names, the keys of the
 * secrets, the pool, the disks, and the destination of the backups. */
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/persist/os_old_card.h"
#include "agent/desired/hardware/storage.h"
#include "agent/desired/kinds.h"
#include "agent/desired/offsite.h"
#include "proto/base/disk_paths.h"
#include "tools/agentctl/data/offsite/recovery/recovery.h"
#include "tools/agentctl/data/offsite/sheet.h"
#include "tools/agentctl/generate/settings_file.h"
#include "tools/agentctl/generate/yaml_replace.h"
#include "tools/agentctl/repository/files/pool_text.h"
#include "tools/agentctl/repository/files/secret_file.h"

struct adaptation {
    const struct recovery *recovery;
    const struct desired *lost, *current;
    const char *self;
    const json_t *keys; /* of the new Pis: GET /v1/secrets/keys */
    json_t *successors; /* the new name by each old one; null if there are too few Pis */
    struct pool_move move;
    bool moves_pool;
};

/* ---- names ---- */

static void add_old_name(struct adaptation *a, const char *name)
{
    bool is_kept = false;

    for (struct answer_key key = {0}; answer_next_key(a->keys, &key);)
        is_kept = is_kept || strcmp(key.node, name) == 0;
    json_object_set_new(a->successors, name, is_kept ? json_string(name) : json_null());
}

/* A Pi with a new name succeeds the first old one that has no successor. */
static void add_new_name(struct adaptation *a, const char *name)
{
    const char *old;
    json_t *successor;

    if (map_has(a->successors, name))
        return;
    json_object_foreach(a->successors, old, successor)
    {
        if (json_is_null(successor)) {
            offsite_say(a->recovery->offsite, "%s takes the place of %s", name, old);
            json_object_set_new(a->successors, old, json_string(name));
            return;
        }
    }
}

/* What was bound to a Pi without a successor comes to this one. */
static const char *find_successor(const struct adaptation *a, const char *old)
{
    const char *name = map_get_text(a->successors, old);

    return name[0] != '\0' ? name : a->self;
}

static void match_names(struct adaptation *a)
{
    const json_t *folders = recovery_decode_plan(a->recovery->plan).folders;
    const struct desired *lost = a->lost;
    size_t i;

    for (i = 0; i < lost->node_count; i++)
        add_old_name(a, lost->nodes[i].name);
    for (struct recovery_folder folder = {0}; recovery_next_folder(folders, &folder);)
        add_old_name(a, folder.node);
    for (i = 0; i < lost->workload_count; i++) {
        const char *pinned = desired_map_get(&lost->workloads[i].node_selector, "covey.dev/node");

        if (pinned != NULL)
            add_old_name(a, pinned);
    }
    for (i = 0; i < lost->secret_count; i++)
        for (size_t k = 0; k < lost->secrets[i].recipient_count; k++)
            add_old_name(a, lost->secrets[i].recipients[k].node);
    add_new_name(a, a->self);
    for (struct answer_key key = {0}; answer_next_key(a->keys, &key);)
        if (strcmp(key.node, a->self) != 0)
            add_new_name(a, key.node);
    for (struct recovery_folder folder = {0}; recovery_next_folder(folders, &folder);)
        json_object_set_new(folder.json, "newNode", json_string(find_successor(a, folder.node)));
}

static int rename_nodes(const struct adaptation *a, const char *path, struct text *file,
                        struct err *err)
{
    static const struct {
        const char *parent, *key;
        bool is_unique; /* no two Pis may get the same name there */
    } places[] = {
        {NULL, "covey.dev/node", false}, {"sync", "canary", false}, {"nodes", "name", true}};
    const char *old;
    json_t *successor;

    json_object_foreach(a->successors, old, successor)
    {
        for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
            const struct yaml_replacement replacement = {places[i].parent, places[i].key, old,
                                                         find_successor(a, old)};
            bool is_skipped = (places[i].is_unique && json_is_null(successor)) ||
                              (places[i].parent != NULL && !text_equals(path, "cluster.yaml"));

            if (!is_skipped && !yaml_replace_values(file, &replacement))
                return err_set(err, ERR_INVALID,
                               "Covey cannot rename %s in %s. Give a new Pi that name", old, path);
        }
    }
    return ERR_NONE;
}

/* ---- secrets ---- */

/* This Pi makes the backups, so it must open each secret, as the lost one did. */
static bool is_recipient(const struct adaptation *a, const struct desired_secret *secret,
                         const char *node)
{
    for (size_t i = 0; i < secret->recipient_count; i++)
        if (text_equals(find_successor(a, secret->recipients[i].node), node))
            return true;
    return secret->spec->scope == SECRET_SCOPE_CLUSTER || text_equals(node, a->self);
}

static bool seal_to_new_pis(const struct adaptation *a, const struct desired_secret *secret,
                            const uint8_t key[SEAL_KEY], json_t *recipients)
{
    json_array_clear(recipients);
    for (struct answer_key entry = {0}; answer_next_key(a->keys, &entry);) {
        const char *node = entry.node;
        uint8_t public_key[KEYS_PUBLIC];
        char text[SEAL_KEY_TEXT];

        if (!is_recipient(a, secret, node))
            continue;
        if (seal_public_parse(entry.key, public_key) != ERR_NONE ||
            seal_key(public_key, key, text) != ERR_NONE ||
            json_array_append_new(recipients, json_pack("{s:s, s:s}", "node", node, "key", text)))
            return false;
    }
    return true;
}

/* The credentials that have opened the repository may be newer than those in the snapshot. */
static bool seal_credentials(const struct adaptation *a, const char *name,
                             const uint8_t key[SEAL_KEY], json_t *data)
{
    json_t *given = offsite_decode_request(a->recovery->request).secret, *value;
    char text[SEAL_VALUE_TEXT_MAX];
    const char *part;

    if (a->lost->offsite == NULL || !text_equals(a->lost->offsite->secret, name))
        return true;
    sheet_drop_replaced(data, given);
    json_object_foreach(given, part, value)
    {
        const char *plain = map_get_text(given, part);

        if (seal_value(key, name, part, plain, strlen(plain), text) != ERR_NONE ||
            json_object_set_new(data, part, json_string(text)) != 0)
            return false;
    }
    return true;
}

static int reseal(const struct adaptation *a, const struct desired_secret *secret,
                  struct text *file, struct err *err)
{
    uint8_t key[SEAL_KEY];
    char *document = NULL;
    json_t *sealed, *recipients, *data;
    int rc = old_card_open_secret(a->recovery->card, secret, key, err);

    if (rc == ERR_DENIED) { /* the other apps need not wait for it */
        offsite_note(a->recovery->offsite, "%s. Seal its values again", err->text);
        return ERR_NONE;
    }
    if (rc != ERR_NONE)
        return rc;
    sealed = secret_json(secret);
    if (json_unpack(sealed, "{s:o, s:o}", "recipients", &recipients, "encryptedData", &data) == 0 &&
        seal_to_new_pis(a, secret, key, recipients) && seal_credentials(a, secret->name, key, data))
        document = secret_document(sealed);
    if (document == NULL || !yaml_replace_document(file, "SealedSecret", secret->name, document))
        rc = err_set(err, ERR_INVALID, "the secret %s in %s cannot be sealed to the new Pis",
                     secret->name, secret->file);
    keys_wipe(key, sizeof key);
    free(document);
    json_decref(sealed);
    return rc;
}

/* ---- addresses ---- */

/* How many addresses a pool must have for each virtual IP of @lost to keep its position. */
static uint64_t count_needed_addresses(const struct desired *lost)
{
    uint32_t first = addr_ipv4_number(&lost->pool_first);
    uint64_t count = 0, end = 0;

    for (size_t i = 0; i < lost->vip_count; i++) {
        const struct addr *address = &lost->vips[i].address;
        uint32_t position = address->family != 0 ? addr_ipv4_number(address) - first : 0;

        if (position > addr_ipv4_number(&lost->pool_last) - first)
            continue;
        count++;
        end = position >= end ? (uint64_t)position + 1 : end;
    }
    return count > end ? count : end;
}

/* The new cluster's pool is known to be free in this network. The old one is not. */
static int choose_pool(struct adaptation *a, const struct desired *current, struct err *err)
{
    const struct desired *lost = a->lost;
    uint64_t needed;

    a->move = (struct pool_move){lost->pool_first, lost->pool_last, current->pool_first,
                                 current->pool_last};
    a->moves_pool = lost->pool_first.family != 0 && current->pool_first.family != 0;
    if (!a->moves_pool)
        return ERR_NONE;
    needed = count_needed_addresses(lost);
    if (needed <= (uint64_t)addr_ipv4_number(&a->move.last) - addr_ipv4_number(&a->move.first) + 1)
        return ERR_NONE;
    return err_set(err, ERR_LIMIT,
                   "the apps need a pool of %llu addresses. On a Pi, run: agentctl pool FIRST-LAST",
                   (unsigned long long)needed);
}

static void move_pool(const struct adaptation *a, const char *path, struct text *file)
{
    struct text moved = {0}, notes = {0};

    if (a->moves_pool && pool_text_rewrite(&a->move, path, file->data, &moved, &notes)) {
        text_free(file);
        *file = moved;
    } else {
        text_free(&moved);
    }
    print_prefixed("", notes.data);
    text_free(&notes);
}

/* ---- disks ---- */

static bool has_uuid(const struct desired_map *disks, const char *uuid)
{
    for (size_t i = 0; i < disks->count; i++)
        if (text_equals(disks->pairs[i].value, uuid))
            return true;
    return false;
}

/* A disk that the owner has added to the new cluster takes the place of the one with its name. */
static int keep_new_disks(const struct adaptation *a, struct text *file, struct err *err)
{
    const struct desired_map old = storage_list_disks(a->lost);
    const struct desired_map added = storage_list_disks(a->current);
    int rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < added.count; i++) {
        const char *const keys[] = {"spec", "disks", added.pairs[i].name, NULL};
        char quoted[DISK_UUID_MAX + 2];

        snprintf(quoted, sizeof quoted, "'%s'", added.pairs[i].value);
        if (!has_uuid(&old, added.pairs[i].value))
            rc = settings_file_set_cluster(file, "cluster.yaml", keys, quoted, err);
    }
    return rc;
}

/* ---- all of it ---- */

static int adapt_file(const struct adaptation *a, const char *path, struct text *file,
                      struct err *err)
{
    const struct desired_offsite *old = text_equals(path, "cluster.yaml") ? a->lost->offsite : NULL;
    int rc = rename_nodes(a, path, file, err);

    if (rc == ERR_NONE && old != NULL)
        rc = offsite_replace_setting(file, "repository", old->repository,
                                     a->recovery->offsite->repository, err);
    if (rc == ERR_NONE && old != NULL && old->node != NULL)
        rc = offsite_replace_setting(file, "node", old->node, a->self, err);
    if (rc == ERR_NONE && text_equals(path, "cluster.yaml"))
        rc = keep_new_disks(a, file, err);
    for (size_t i = 0; rc == ERR_NONE && i < a->lost->secret_count; i++)
        if (text_equals(a->lost->secrets[i].file, path))
            rc = reseal(a, &a->lost->secrets[i], file, err);
    if (rc == ERR_NONE && file->size > 0)
        move_pool(a, path, file);
    return rc;
}

int recovery_adapt(const struct recovery *recovery, const struct desired *lost,
                   const struct desired *current, json_t *files, struct err *err)
{
    json_t *keys = client_get(recovery->context, "/v1/secrets/keys", err), *text;
    struct adaptation a = {.recovery = recovery,
                           .lost = lost,
                           .current = current,
                           .self = recovery->offsite->settings.node,
                           .keys = keys,
                           .successors = json_object()};
    const char *path;
    int rc = keys != NULL ? choose_pool(&a, current, err) : err->code;

    if (rc == ERR_NONE)
        match_names(&a);
    json_object_foreach(files, path, text)
    {
        struct text file = {0};

        text_put(&file, "%s", json_string_value(text));
        if (rc == ERR_NONE)
            rc = adapt_file(&a, path, &file, err);
        if (rc == ERR_NONE &&
            (file.failed || json_object_set_new(files, path, json_string(file.data)) != 0))
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        text_free(&file);
    }
    json_decref(a.successors);
    json_decref(keys);
    return rc;
}
