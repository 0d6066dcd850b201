#include "agent/cluster/persist/os_old_card.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/persist/os_keystore.h"
#include "agent/core/machine/claims.h"
#include "agent/core/revision/revisions.h"
#include "agent/sys/os_file.h"
#include "store/store.h"

static int visit_revision(const struct store_meta *meta, const struct old_card_visitor *visitor,
                          struct err *err)
{
    const struct candidate *running;
    struct app app = {0};

    if (fields_decode(value_revision_codec.fields, NULL, meta->value, meta->size, &app.value,
                      sizeof app.value) != ERR_NONE)
        return err_set(err, ERR_CORRUPT, "its record %s is damaged", meta->key);
    running = app_running(&app);
    if (running != app_newest(&app))
        visitor->revision(visitor->context, meta->key + strlen(VALUE_REVISION_KEY),
                          running != NULL ? running->revision : app.value.good);
    return ERR_NONE;
}

static int visit_revisions(const char *dir, const struct old_card_visitor *visitor, struct err *err)
{
    struct store_meta *list = NULL;
    struct store_opened opened;
    struct store_commit applied;
    struct store *store = NULL;
    size_t count = 0;
    int rc = store_open(dir, &store, &opened, err);

    if (rc == ERR_NONE && opened.created)
        rc = err_set(err, ERR_CORRUPT, "its store is missing or damaged");
    if (rc == ERR_NONE)
        rc = store_meta_list(store, VALUE_REVISION_KEY, &list, &count, err);
    for (size_t i = 0; rc == ERR_NONE && i < count; i++)
        rc = visit_revision(&list[i], visitor, err);
    if (rc == ERR_NONE && count == 0 && store_applied(store, &applied, NULL) == ERR_NONE)
        visitor->revision(visitor->context, NULL, applied.commit);
    free(list);
    store_close(store);
    return rc;
}

static int visit_claims(const char *dir, const struct old_card_visitor *visitor, struct err *err)
{
    char path[PATH_MAX], node[NODE_ID_TEXT], folder[DATA_FOLDER_TEXT];
    struct claims claims = {0};
    struct text file = {0};
    bool is_synced;
    int rc = os_path_format(path, err, "%s/data/claims", dir);

    if (rc == ERR_NONE)
        rc = os_file_read(AT_FDCWD, path, 0, CLAIMS_FILE_MAX, &file, err);
    if (rc != ERR_NONE)
        return rc == ERR_NOTFOUND ? ERR_NONE : rc;
    if (claims_decode(file.data, file.size, &claims, &is_synced) != ERR_NONE)
        rc = err_set(err, ERR_CORRUPT, "its list of data folders cannot be read");
    for (size_t i = 0; rc == ERR_NONE && i < claims.count; i++) {
        const struct data_claim *claim = &claims.items[i];

        node_id_format(claim->node, node);
        data_folder_format(claim->folder, folder);
        if (claim->state > DATA_NOTED)
            visitor->claim(visitor->context, claim->instance, claim->node_name, node, folder);
    }
    claims_free(&claims);
    text_free(&file);
    return rc;
}

int old_card_visit(const char *dir, const struct old_card_visitor *visitor, struct err *err)
{
    int rc = visit_revisions(dir, visitor, err);

    return rc == ERR_NONE ? visit_claims(dir, visitor, err) : rc;
}

/* A node that has joined after a secret was sealed has its key in a file (trust/reseal.c). */
static bool open_key(const char *dir, const struct keys_identity *identity,
                     const struct desired_secret *secret, uint8_t key[SEAL_KEY])
{
    char path[PATH_MAX], text[SEAL_KEY_TEXT + 1];

    for (size_t i = 0; i < secret->recipient_count; i++)
        if (seal_open_key(identity, secret->recipients[i].key, key) == ERR_NONE)
            return true;
    return os_path_format(path, NULL, "%s/resealed/%s", dir, secret->name) == ERR_NONE &&
           os_file_read_into(AT_FDCWD, path, 0, text, sizeof text) >= 0 &&
           seal_open_key(identity, text, key) == ERR_NONE;
}

int old_card_open_secret(const char *dir, const struct desired_secret *secret,
                         uint8_t key[SEAL_KEY], struct err *err)
{
    struct keys_identity identity;
    struct keystore *keys = NULL;
    int rc = keystore_open(dir, &keys, err);

    if (rc == ERR_NONE)
        rc = keystore_identity(keys, &identity, NULL, err);
    if (rc == ERR_NONE && !open_key(dir, &identity, secret, key))
        rc = err_set(err, ERR_DENIED, "the secret %s was not sealed to the Pi that made the backup",
                     secret->name);
    keys_wipe(&identity, sizeof identity);
    keystore_close(keys);
    return rc;
}
