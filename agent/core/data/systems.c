#include "agent/core/data/systems.h"

#include <stdio.h>

#include "agent/desired/results.h"

#define UPGRADE_KEY "upgrade"

static void format_key(const char *kind, const char *instance, char key[RECORD_KEY_MAX])
{
    snprintf(key, RECORD_KEY_MAX, "%s/%.*s", kind, DATA_INSTANCE_MAX, instance);
}

static struct debian read_record(const struct flock *flock, node_id author, const char *key)
{
    struct record_view view;

    if (records_get(flock->records, author, key, &view) != ERR_NONE)
        return (struct debian){0};
    return debian_parse((const char *)view.value, view.value_len);
}

void systems_publish_folder(struct data *data, const struct data_folder *folder)
{
    char key[RECORD_KEY_MAX], text[DEBIAN_TEXT];

    format_key(DEBIAN_KEY, folder->instance, key);
    if (debian_differs(folder->system, data->core->config.system))
        flock_publish(data->flock, key, (const uint8_t *)text, debian_format(folder->system, text));
    else if (flock_has_record(data->flock, data->core->config.self, key))
        flock_unpublish(data->flock, key);
}

void systems_publish_upgrade(struct flock *flock, const char *instance, bool is_running)
{
    static const uint8_t yes[] = {0xc3}; /* msgpack's true */
    char key[RECORD_KEY_MAX];

    format_key(UPGRADE_KEY, instance, key);
    if (is_running)
        flock_publish(flock, key, yes, sizeof yes);
    else
        flock_unpublish(flock, key);
}

const struct peer *systems_find_upgrade(const struct flock *flock, const char *instance)
{
    char key[RECORD_KEY_MAX];

    format_key(UPGRADE_KEY, instance, key);
    for (const struct peer *peer = flock->peers; peer < flock->peers + flock->peer_count; peer++)
        if (flock_present(peer) && flock_has_record(flock, peer->id, key))
            return peer;
    return NULL;
}

struct debian systems_of_node(const struct flock *flock, node_id node)
{
    return read_record(flock, node, DEBIAN_KEY);
}

struct debian systems_of_folder(const struct data *data, const struct data_claim *claim)
{
    char key[RECORD_KEY_MAX];
    struct debian said;

    format_key(DEBIAN_KEY, claim->instance, key);
    said = read_record(data->flock, claim->node, key);
    return said.release != 0 ? said : systems_of_node(data->flock, claim->node);
}

/* An image without imageBits, as Covey 0.7 has added it, has the word size of each node's system.
 * The files of a database in it would not open with the other one. */
static bool changes_word_size(const struct data *data, const struct desired_workload *w,
                              const struct data_claim *claim, node_id node)
{
    bool takes_size_of_system = w->image != NULL && w->image->bits == 0;
    unsigned before, after;

    if (!takes_size_of_system || claim == NULL || node_id_equal(claim->node, node))
        return false;
    before = systems_of_folder(data, claim).bits;
    after = systems_of_node(data->flock, node).bits;
    return before != 0 && after != 0 && before != after;
}

bool systems_match(const struct data *data, const struct desired_workload *w,
                   const struct data_claim *claim, node_id node)
{
    if (changes_word_size(data, w, claim, node))
        return false;
    /* After an upgrade in place, the folder's own node still runs the earlier release's server. */
    if (w->data_format == NULL || claim == NULL || node_id_equal(claim->node, node))
        return true;
    return !debian_differs(systems_of_folder(data, claim), systems_of_node(data->flock, node));
}

bool systems_can_open(const struct data *data, const struct desired_workload *w,
                      const struct data_claim *claim, node_id node)
{
    if (systems_match(data, w, claim, node))
        return true;
    return w->data_format != NULL && w->data_format->export.command == NULL &&
           systems_of_node(data->flock, node).release >= systems_of_folder(data, claim).release;
}
