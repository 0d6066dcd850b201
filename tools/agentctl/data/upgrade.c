/* data move --convert and data move --all: one operation after another, until a node has no data
 * left. Each is whole by itself, so the command goes on where it was when it is typed again. */
#include <stdio.h>
#include <string.h>

#include "proto/wire/debian.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/os_hangup.h"

struct tour {
    struct context context; /* of each operation, which prints no JSON of its own */
    json_t *members;
    const char *wanted; /* the node that gets the data; NULL: that with the newest system */
    bool converts;      /* false: it only moves */
    json_t *done;       /* {name, node} for each instance that has got there */
};

/* ---- systems ---- */

static struct debian system_of_node(const json_t *members, const char *node)
{
    return answer_find_member(members, node).system;
}

static struct debian system_of_data(const json_t *members, const struct listing_item *item)
{
    struct debian system = answer_read_format(item->data_format).system;

    return system.release != 0 ? system : system_of_node(members, item->node);
}

static bool needs_conversion(const json_t *members, const struct listing_item *item,
                             const char *node)
{
    return answer_read_format(item->data_format).converts &&
           debian_differs(system_of_data(members, item), system_of_node(members, node));
}

static struct debian find_newest_system(const json_t *members)
{
    struct debian newest = {0};

    for (struct answer_member m = {0}; answer_next_member(members, &m);)
        if (m.is_alive && !m.is_witness &&
            (newest.release == 0 || debian_is_older(newest, m.system)))
            newest = m.system;
    return newest;
}

/* A node with @system on which @item may run, its own if possible. NULL: there is none. */
static const char *find_node(const json_t *members, const struct listing_item *item,
                             struct debian system)
{
    const char *found = NULL;
    const json_t *name;
    size_t i;

    json_array_foreach(item->nodes, i, name)
    {
        const char *node = json_string_value(name);
        struct debian own = system_of_node(members, node);

        if (own.release != 0 && !debian_differs(own, system) &&
            (found == NULL || strcmp(node, item->node) == 0))
            found = node;
    }
    return found;
}

/* ---- one instance ---- */

static bool is_ready(const struct context *context, const struct listing_item *item)
{
    json_t *apps = client_get(context, "/v1/apps", NULL);
    bool ready = answer_find_workload(apps, item->workload).has_ready;

    json_decref(apps);
    return ready;
}

/* Replaces *@list by the present one, and returns its item @name. */
static const struct listing_item *fetch_item(const struct context *context, const char *name,
                                             struct listing *list, struct err *err)
{
    listing_free(list);
    if (client_get_data(context, "/v1/data?all=1", list, err) != ERR_NONE)
        return NULL;
    return choose_item(list, name, err);
}

/* Its earlier copies are on the card that is about to be replaced. */
static int back_up(const struct context *context, const char *name, struct err *err)
{
    struct listing list = {0};
    const struct listing_item *item = fetch_item(context, name, &list, err);
    json_t *operation = NULL;
    int rc = item != NULL ? ERR_NONE : err->code;

    fflush(stdout);
    if (item != NULL && item->backup == LISTING_BACKUP_DUMP && !item->off)
        rc = data_back_up(context, item, &operation, err);
    if (rc == ERR_NONE && operation != NULL && !context->quiet)
        printf("%s has a new backup.\n", name);
    json_decref(operation);
    listing_free(&list);
    if (rc == ERR_NONE)
        return rc;
    err->code = ERR_DEGRADED;
    return err_wrap(err, "%s is ready, but has no new backup", name);
}

/* A node that was upgraded in place may have lost the server that can export the folder. Then the
 * folder first moves to a node that still has it. */
static int convert(const struct tour *tour, const struct listing_item *item, const char *node,
                   struct err *err)
{
    const struct context *context = &tour->context;
    struct debian old = system_of_data(tour->members, item);
    struct debian new = system_of_node(tour->members, node);
    bool has_lost_server = debian_differs(old, system_of_node(tour->members, item->node)) &&
                           !item->off && !is_ready(context, item);
    const char *opener = has_lost_server ? find_node(tour->members, item, old) : item->node;
    char outcome[ERR_TEXT_MAX], text[DEBIAN_TEXT];
    const struct listing_item *moved = item;
    struct listing list = {0};
    int rc;

    if (opener == NULL)
        return err_set(err, ERR_CONFLICT,
                       "the data of %s is intact, but only %s can open it. Let a card with that "
                       "system join, and run this again",
                       item->workload, debian_describe(old, new, text));
    if (has_lost_server && data_move(context, item, opener, err) != ERR_NONE)
        return err->code;
    if (has_lost_server)
        moved = fetch_item(context, item->name, &list, err);
    snprintf(outcome, sizeof outcome, "was upgraded to %s", debian_describe(new, old, text));
    rc = moved != NULL
             ? data_install_and_wait(context, moved, data_make_request(moved, "upgrade", node),
                                     outcome, err)
             : err->code;
    listing_free(&list);
    return rc;
}

/* A pair's primary goes to its standby's node, which need not be @node. */
static int move(const struct tour *tour, const struct listing_item *item, const char *node,
                struct err *err)
{
    bool is_pair = item->standby != NULL;
    bool has_other_system = debian_differs(system_of_node(tour->members, item->node),
                                           system_of_node(tour->members, node));
    int rc = is_pair ? data_switch_over(&tour->context, item->workload, err)
                     : data_move(&tour->context, item, node, err);

    if (rc != ERR_NONE && has_other_system && item->data_format == NULL)
        fprintf(stderr,
                "If %s is a server that Covey 0.5 has added, first run: agentctl add %s --update\n",
                item->workload, item->workload);
    return rc;
}

/* Sets *@node to where @item is to go, or to NULL if it is there. */
static int choose_target(const struct tour *tour, const struct listing_item *item,
                         const char **node, struct err *err)
{
    struct debian newest = find_newest_system(tour->members);
    struct debian own = system_of_data(tour->members, item);
    char text[DEBIAN_TEXT];

    *node = NULL;
    if (tour->wanted != NULL) {
        bool is_there = strcmp(item->node, tour->wanted) == 0 &&
                        !(tour->converts && needs_conversion(tour->members, item, tour->wanted));

        *node = is_there ? NULL : choose_node(item, tour->wanted, NULL, err);
        return is_there || *node != NULL ? ERR_NONE : err->code;
    }
    if (!debian_is_older(own, newest))
        return ERR_NONE;
    *node = find_node(tour->members, item, newest);
    if (*node != NULL)
        return ERR_NONE;
    return err_set(err, ERR_CONFLICT,
                   "%s may run on no node with %s. Its nodeSelector or its secrets exclude them: "
                   "see agentctl members",
                   item->name, debian_describe(newest, own, text));
}

static int take_along(const struct tour *tour, const struct listing_item *item, struct err *err)
{
    const char *node;
    int rc = choose_target(tour, item, &node, err);

    if (rc != ERR_NONE || node == NULL)
        return rc;
    if (item->state != LISTING_IN_USE)
        return err_set(err, ERR_CONFLICT, "the folder of %s on %s is not available: %s", item->name,
                       item->node, item->note);
    rc = tour->converts && needs_conversion(tour->members, item, node)
             ? convert(tour, item, node, err)
             : move(tour, item, node, err);
    if (rc != ERR_NONE)
        return rc;
    json_array_append_new(tour->done, json_pack("{s:s, s:s}", "name", item->name, "node", node));
    return tour->converts ? back_up(&tour->context, item->name, err) : ERR_NONE;
}

/* ---- all instances ---- */

static void print_result(const struct context *context, const struct tour *tour, int status)
{
    char text[DEBIAN_TEXT];
    struct debian newest = find_newest_system(tour->members);

    if (context->json) {
        json_t *document = json_pack("{s:s, s:s, s:O}", "apiVersion", "covey.dev/v1", "kind",
                                     "DataMoveList", "items", tour->done);

        print_json(context, document);
        json_decref(document);
    } else if (status != 0 || context->quiet) {
        return;
    } else if (json_array_size(tour->done) > 0) {
        puts("For the next step, run: agentctl status");
    } else if (tour->wanted != NULL) {
        printf("Nothing was changed: the data is on %s already.\n", tour->wanted);
    } else {
        printf("Nothing was changed: no node that answers has a newer system than its data%s%s.\n",
               newest.release != 0 ? ", which is on " : "",
               newest.release != 0 ? debian_describe(newest, newest, text) : "");
    }
}

/* One that fails does not keep the others from their turn. Returns the exit status. */
static int visit_all(const struct tour *tour, const struct listing *list, const char *only)
{
    int status = 0;

    for (const struct listing_item *item = list->items; item < list->items + list->count; item++) {
        bool is_kept = item->claim.exists && item->workload[0] != '\0';
        struct err err;

        if (!is_kept || (only != NULL && !item_has_name(item, only)))
            continue;
        if (take_along(tour, item, &err) != ERR_NONE)
            status = fail(&err);
        fflush(stdout);
    }
    return status;
}

/* Moving only the rest would be half an upgrade, of which a part cannot be taken back. */
static int check_all_can_move(const struct tour *tour, const struct listing *list, struct err *err)
{
    for (const struct listing_item *item = list->items; item < list->items + list->count; item++)
        if (item->claim.exists && strcmp(item->node, tour->wanted) != 0 &&
            needs_conversion(tour->members, item, tour->wanted))
            return err_set(err, ERR_CONFLICT,
                           "nothing was moved, because %s has another system, which cannot open "
                           "the data of %s. To take all data to the newer system, run: agentctl "
                           "data move --all --convert",
                           tour->wanted, item->workload);
    return ERR_NONE;
}

static int run_tour(const struct context *context, const char *only, const char *node,
                    bool converts)
{
    struct tour tour = {.context = *context, .wanted = node, .converts = converts};
    struct listing list = {0};
    struct err err;
    int rc = data_await_first_commit(context, &err), status;

    tour.context.quiet = context->quiet || context->json;
    tour.context.json = false;
    if (rc == ERR_NONE)
        rc = data_fetch_settled(context, NULL, &list, &err);
    if (rc == ERR_NONE && only != NULL && choose_item(&list, only, &err) == NULL)
        rc = err.code;
    if (rc == ERR_NONE)
        rc = client_request(context, "GET", "/v1/members", NULL, &tour.members, NULL, &err);
    if (rc == ERR_NONE && node != NULL && answer_find_member(tour.members, node).json == NULL)
        rc = err_set(&err, ERR_NOTFOUND, "there is no node %.64s. See agentctl members", node);
    if (rc == ERR_NONE && node != NULL && !converts)
        rc = check_all_can_move(&tour, &list, &err);
    if (rc == ERR_NONE) {
        os_hangup_ignore();
        tour.done = json_array();
        status = visit_all(&tour, &list, only);
        print_result(context, &tour, status);
    } else {
        status = fail(&err);
    }
    json_decref(tour.done);
    json_decref(tour.members);
    listing_free(&list);
    return status;
}

int data_upgrade(const struct context *context, const char *name, const char *node)
{
    return run_tour(context, name, node, true);
}

int data_move_all(const struct context *context, const char *node)
{
    return run_tour(context, NULL, node, false);
}

/* ---- what other commands say ---- */

bool data_refuse_as_upgrade(const struct context *context, const struct listing_item *item,
                            const char *node, struct err *err)
{
    bool may_refuse =
        item->data_format != NULL && item->state == LISTING_IN_USE && strcmp(item->node, node) != 0;
    json_t *members = may_refuse ? client_get(context, "/v1/members", NULL) : NULL;
    bool refuses = may_refuse &&
                   debian_is_older(system_of_data(members, item), system_of_node(members, node)) &&
                   is_ready(context, item);

    json_decref(members);
    if (refuses)
        err_set(err, ERR_CONFLICT,
                "nothing was changed. %s still takes writes on %s, which its copy lacks. To take "
                "all of them to %s, run: agentctl data move %s --convert. To go back to a copy, "
                "name it",
                item->workload, item->node, node, item->workload);
    return refuses;
}

bool data_refuse_other_system(const struct context *context, const struct listing_item *item,
                              const struct listing_entry *source, const char *node, struct err *err)
{
    bool may_refuse =
        answer_read_format(item->data_format).converts && source->kind == LISTING_ASIDE;
    json_t *members = may_refuse ? client_get(context, "/v1/members", NULL) : NULL;
    struct debian written = system_of_node(members, source->node);
    struct debian own = system_of_node(members, node);
    bool refuses = debian_differs(written, own);
    char written_text[DEBIAN_TEXT], own_text[DEBIAN_TEXT];

    json_decref(members);
    if (refuses)
        err_set(err, ERR_CONFLICT,
                "nothing was changed. That folder is from %s, and %s has %s. To go back to it, "
                "without the later writes, run: agentctl restore %s %s --node %s",
                debian_describe(written, own, written_text), node,
                debian_describe(own, written, own_text), item->workload, source->id, source->node);
    return refuses;
}

void data_warn_of_system(const struct context *context)
{
    json_t *members = client_get(context, "/v1/members", NULL);
    struct answer_member self = {0}, other = {0};
    char own_text[DEBIAN_TEXT], other_text[DEBIAN_TEXT];

    for (struct answer_member m = {0}; answer_next_member(members, &m);)
        if (m.is_self && !m.is_witness)
            self = m;
    for (struct answer_member m = {0}; other.json == NULL && answer_next_member(members, &m);)
        if (!m.is_witness && debian_differs(self.system, m.system))
            other = m;
    if (other.json != NULL) {
        fprintf(stderr,
                "Note: %s has %s, and %s has %s. Apps run on both, and backups go on. But a "
                "database may not open its files on the other system, and a pair then has no "
                "standby. For the next step, run: agentctl status\n",
                self.name, debian_describe(self.system, other.system, own_text), other.name,
                debian_describe(other.system, self.system, other_text));
    }
    json_decref(members);
}
