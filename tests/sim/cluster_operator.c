/* The operator's commands about data folders, as the requests that agentctl data sends. */
#include <inttypes.h>

#include "tests/sim/cluster_internal.h"

static const struct data_claim *find_claim(const struct machine *m, size_t i)
{
    return m->node != NULL ? node_claim(m->node, card_instance(i)) : NULL;
}

/* The running node that has the instance's own folder and knows that it is kept there. */
static struct machine *find_holder(struct cluster *c, size_t i)
{
    for (size_t k = 0; c->contents[i] != 0 && k < c->options.nodes; k++) {
        struct machine *m = &c->machines[k];
        const struct data_claim *claim = find_claim(m, i);

        if (claim != NULL && claim->state == DATA_KEPT && node_id_equal(claim->node, m->id) &&
            m->card.folders[i].content == c->contents[i])
            return m;
    }
    return NULL;
}

struct machine *operator_find_copy(const struct cluster *c, const struct data_claim *claim)
{
    size_t i = card_find(claim->instance);
    struct machine *found = NULL;

    for (struct machine *m = c->machines; m < c->machines + c->options.nodes; m++)
        if (m->node != NULL && m->card.backups[i].folder == claim->folder &&
            (found == NULL || m->card.backups[i].time > found->card.backups[i].time))
            found = m;
    return found;
}

static json_t *make_request(const char *type, const struct data_claim *claim)
{
    json_t *request =
        json_pack("{s:s, s:s, s:s}", "verb", "start", "type", type, "name", claim->instance);

    if (claim->state == DATA_KEPT || claim->state == DATA_RENAMED)
        json_object_set_new(request, "epoch", json_integer(claim->epoch));
    return world_must(request);
}

void cluster_move_data(struct cluster *c, size_t node)
{
    size_t i = rng_index(c->rng, SIM_KEPT);
    const struct machine *from = find_holder(c, i);

    if (from != NULL && i == SIM_EXPORTED && world_chance(c, 0.6))
        (void)data_request(&c->machines[node], make_request("upgrade", find_claim(from, i)));
    else if (from != NULL && from->index != node)
        (void)data_request(&c->machines[node], make_request("move", find_claim(from, i)));
}

void cluster_back_up(struct cluster *c)
{
    size_t i = rng_index(c->rng, SIM_KEPT);
    struct machine *holder = find_holder(c, i);

    if (holder != NULL)
        (void)data_request(holder, make_request("backup", find_claim(holder, i)));
}

/* Restores the newest copy on @to. Without one, the operator has imported an export there. */
static void restore(struct machine *to, const struct data_claim *claim)
{
    struct cluster *c = to->cluster;
    size_t i = card_find(claim->instance);
    const struct machine *found = operator_find_copy(c, claim);
    const struct machine *from = found != NULL ? found : to;
    uint64_t imported = ++c->serials;
    struct sim_backup copy = found != NULL
                                 ? found->card.backups[i]
                                 : (struct sim_backup){.folder = imported, .content = imported};
    json_t *request = make_request("restore", claim);
    char folder[DATA_FOLDER_TEXT];

    data_folder_format(copy.folder, folder);
    json_object_set_new(request, "folder", json_string(folder));
    json_object_set_new(request, "sourceNode", json_string(from->data.machine.name));
    json_object_set_new(
        request, "source",
        json_sprintf("data/copies/%s/%s/%" PRIu64, claim->instance, folder, copy.content));
    if (data_request(to, request))
        c->restored[i] = copy.content;
}

void cluster_undo_data(struct cluster *c, size_t node)
{
    size_t i = rng_index(c->rng, SIM_KEPT);
    const struct machine *holder = find_holder(c, i);
    struct machine *to = &c->machines[node];
    node_id id;

    /* A node that is taken for dead is not asked to stop, and docs/design/data.md says so. */
    if (holder != NULL && to->node != NULL && c->restored[i] == 0 &&
        operator_find_copy(c, find_claim(holder, i)) != NULL &&
        data_find_node(&to->data.machine, holder->data.machine.name, &id, NULL) == ERR_NONE)
        restore(to, find_claim(holder, i));
}

void cluster_restore_data(struct cluster *c)
{
    for (size_t i = 0; i < SIM_KEPT; i++) {
        struct machine *to = &c->machines[rng_index(c->rng, c->options.nodes)];
        const struct data_claim *claim;
        char text[STATUS_DATA_TEXT_MAX];

        to = to->member ? to : c->machines;
        claim = find_claim(to, i);
        if (claim == NULL || !data_describe_wait(&to->node->data, claim, text, sizeof text) ||
            strstr(text, "while its data is copied") != NULL)
            continue;
        world_trace(c, "%s %s", claim->instance, text);
        if (find_holder(c, i) != NULL && claim->state == DATA_KEPT) {
            cluster_break(c, "%s has its folder, and yet it %s", claim->instance, text);
            return;
        }
        restore(to, claim);
    }
}

static bool is_operating(const struct cluster *c)
{
    size_t count = 0;

    for (const struct machine *m = c->machines; m < c->machines + c->options.nodes; m++) {
        json_t *operations = data_machine_operations(&m->data.machine);

        count += json_array_size(operations);
        json_decref(operations);
    }
    return count > 0 || cluster_holds_data(c);
}

void cluster_remove_old_folders(struct cluster *c)
{
    for (size_t i = 0; i < SIM_KEPT; i++) {
        const struct machine *holder = find_holder(c, i);

        for (struct machine *m = c->machines; m < c->machines + c->options.nodes; m++) {
            json_t *request;

            if (holder == NULL || m == holder || !m->card.folders[i].exists ||
                !card_is_known_everywhere(holder, i))
                continue;
            request = make_request("remove", find_claim(holder, i));
            json_object_set_new(request, "source", json_sprintf("instances/%s", card_instance(i)));
            (void)data_request(m, request);
        }
    }
}

bool cluster_holds_data(const struct cluster *c)
{
    for (const struct machine *m = c->machines; m < c->machines + c->options.nodes; m++)
        if (m->data.machine.holds != NULL)
            return true;
    return false;
}

static bool has_copy_elsewhere(const struct machine *holder, size_t i)
{
    const struct cluster *c = holder->cluster;

    for (const struct machine *m = c->machines; m < c->machines + c->options.nodes; m++)
        if (m != holder && m->card.backups[i].folder == holder->card.folders[i].id)
            return true;
    return false;
}

bool cluster_data_at_rest(struct cluster *c)
{
    for (size_t i = 0; i < SIM_KEPT; i++) {
        const struct machine *holder = find_holder(c, i);
        const struct desired_workload *w =
            holder != NULL ? node_workload_of(holder->node, card_instance(i)) : NULL;

        if (w != NULL && w->backup.folder && !has_copy_elsewhere(holder, i))
            return false;
    }
    return !is_operating(c);
}
