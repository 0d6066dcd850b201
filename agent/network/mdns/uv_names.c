#include "agent/network/mdns/uv_names.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/network/container/network.h"
#include "agent/network/container/os_range.h"
#include "agent/sys/os_file.h"
#include "proto/base/shorten.h"

struct published {
    char name[NAMES_TEXT];
    char address[ADDR_TEXT];
    enum names_state state;
    char why[NAMES_REASON];
};

/* A missing avahi-daemon is only a notice, since other nodes may still publish. A name that another
 * machine holds is a problem, because it sends users to the wrong host. */
static void report_changes(struct names *names)
{
    char *notice = names->self->notice;
    char before[SELF_NOTICE_MAX], what[VALUE_REASON_MAX] = "";
    const struct published *refused = NULL;

    memcpy(before, notice, sizeof before);
    notice[0] = '\0';
    if (names->missing[0] != '\0')
        shorten_format(notice, sizeof before, "%.40s publishes no names: %s", names->self->name,
                       names->missing);
    if (strcmp(before, notice) != 0 && notice[0] != '\0')
        journal_report(names->journal, EFFECT_WARNING, "names", "%s", notice);
    for (size_t i = 0; i < names->count && refused == NULL; i++)
        if (names->list[i].state == NAMES_REFUSED)
            refused = &names->list[i];
    if (refused != NULL)
        shorten_format(what, sizeof what, "the name %.64s cannot be published: %s", refused->name,
                       refused->why);
    if ((refused != NULL) != names->refused)
        journal_report(names->journal, refused != NULL ? EFFECT_WARNING : EFFECT_INFO, "names",
                       "%s", refused != NULL ? what : "no name is refused any more");
    names->refused = refused != NULL;
    queue_trouble(names->queue, "names", what);
}

static void set_missing(struct names *names, const char *why)
{
    if (strcmp(names->missing, why) == 0)
        return;
    snprintf(names->missing, sizeof names->missing, "%.*s", NAMES_REASON - 1, why);
    report_changes(names);
}

/* ---- the program ---- */

static void on_line(void *context, const char *line)
{
    struct names *names = context;
    const char *name = line[0] != '\0' && line[1] == ' ' ? line + 2 : NULL;
    size_t len = name != NULL ? strcspn(name, " ") : 0;

    if (line[0] == '!') {
        set_missing(names, name != NULL ? name : "");
        return;
    }
    if (name == NULL)
        return;
    set_missing(names, "");
    for (size_t i = 0; i < names->count; i++) {
        struct published *p = &names->list[i];
        if (strlen(p->name) != len || memcmp(p->name, name, len) != 0)
            continue;
        p->state = line[0] == '+'   ? NAMES_PUBLISHED
                   : line[0] == '-' ? NAMES_REFUSED
                                    : NAMES_PENDING;
        snprintf(p->why, sizeof p->why, "%.*s", NAMES_REASON - 1,
                 name[len] != '\0' ? name + len + 1 : "");
        if (line[0] == '=') {
            struct status *status = self_status(names->self);

            p->state = NAMES_REFUSED;
            names_describe_collision(status, p->why);
            status_free(status);
        }
        report_changes(names);
    }
}

/* Sends the whole list to agent-names. */
static void send_names(void *context)
{
    struct names *names = context;
    struct text text = {0};

    for (size_t i = 0; i < names->count; i++)
        text_put(&text, "%s %s\n", names->list[i].name, names->list[i].address);
    text_put(&text, "\n");
    if (text.failed || uv_helper_write(names->helper, text.data, text.size) != ERR_NONE)
        set_missing(names, err_text(ERR_NOMEM));
    text_free(&text);
}

static void on_ended(void *context, const char *why)
{
    struct names *names = context;
    char text[NAMES_REASON];

    for (size_t i = 0; i < names->count; i++) {
        names->list[i].state = NAMES_PENDING;
        names->list[i].why[0] = '\0';
    }
    snprintf(text, sizeof text, "agent-names: %s", why);
    set_missing(names, text);
}

int names_open(struct names *names, struct err *err)
{
    const struct uv_helper_config helper = {
        .started = send_names, .output = on_line, .ended = on_ended, .context = names};

    return uv_helper_create(names->self->loop, &helper, &names->helper, err);
}

/* ---- the list ---- */

static const struct published *find_name(const struct names *names, const char *name)
{
    for (size_t i = 0; i < names->count; i++)
        if (strcmp(names->list[i].name, name) == 0)
            return &names->list[i];
    return NULL;
}

static bool same_list(const struct names *names, const struct published *list, size_t count)
{
    if (names->count != count)
        return false;
    for (size_t i = 0; i < count; i++)
        if (strcmp(names->list[i].name, list[i].name) != 0 ||
            strcmp(names->list[i].address, list[i].address) != 0)
            return false;
    return true;
}

/* Containers hear no multicast, so their name servers read the names from a file. */
static void write_for_containers(const struct names *names)
{
    char folder[PATH_MAX], path[PATH_MAX];
    struct text hosts = {0};
    struct err err;
    int rc = os_range_make_folder(names->self->config->run_dir, folder, &err);

    text_put(&hosts, "%s", "");
    for (size_t i = 0; i < names->count; i++)
        text_put(&hosts, "%s %s\n", names->list[i].address, names->list[i].name);
    if (rc == ERR_NONE)
        rc = os_path_format(path, &err, "%s/" CONTAINER_CLUSTER_NAMES, folder);
    if (rc == ERR_NONE)
        rc = hosts.failed
                 ? err_set(&err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                 : os_file_replace(AT_FDCWD, path, hosts.data, hosts.size, 0644, OS_VOLATILE, &err);
    if (rc != ERR_NONE)
        journal_report(names->journal, EFFECT_WARNING, "names",
                       "containers cannot look up .local names: %s", err.text);
    text_free(&hosts);
}

/* Replaces the published names with a copy of those in @list that have an address. */
static void publish(struct names *names, const struct names_entry *list, size_t count)
{
    const char *const args[] = {names->program, names->self->config->interface, NULL};
    struct published *made = calloc(count + 1, sizeof *made);
    size_t used = 0;
    struct err err;

    if (made == NULL) {
        set_missing(names, err_text(ERR_NOMEM));
        return;
    }
    for (size_t i = 0; i < count; i++) {
        struct published *to = &made[used];
        const struct published *before = find_name(names, list[i].name);
        if (list[i].address.family == 0)
            continue;
        snprintf(to->name, sizeof to->name, "%s", list[i].name);
        addr_format_ip(&list[i].address, to->address);
        if (before != NULL && strcmp(before->address, to->address) == 0)
            *to = *before;
        used++;
    }
    if (same_list(names, made, used)) {
        free(made);
        return;
    }
    free(names->list);
    names->list = made;
    names->count = used;
    write_for_containers(names);
    if (used == 0)
        set_missing(names, "");
    else
        send_names(names); /* if agent-names is not running, it gets the list when it starts */
    if (uv_helper_run(names->helper, used > 0 ? args : NULL, &err) != ERR_NONE)
        set_missing(names, err.text);
    report_changes(names); /* a refused name may be gone */
}

enum names_state names_state(const struct names *names, const char *name, const char **why)
{
    const struct published *published = find_name(names, name);

    *why = published != NULL ? published->why : "";
    return published != NULL ? published->state : NAMES_PENDING;
}

static const struct addr *address_of(const void *context, const struct desired_vip *vip)
{
    return node_vip_address(context, vip);
}

struct names_entry *names_list_current(const struct names *names, size_t *count, size_t *left_out)
{
    const struct node *node = names->self->node;

    return names_list(node_desired(node), node_ingress_hosts(node), address_of, node, count,
                      left_out);
}

void names_sync(struct names *names)
{
    size_t count, left_out;
    struct names_entry *list = names_list_current(names, &count, &left_out);

    if (list == NULL) /* retried at the next change */
        return;
    if (left_out > 0)
        journal_report(names->journal, EFFECT_WARNING, "names",
                       "%zu names are not published: avahi-daemon takes %d at most", left_out,
                       NAMES_MAX);
    publish(names, list, count);
    free(list);
}

/* avahi-daemon withdraws a client's names when it leaves the bus, even after a crash. */
void names_close(struct names *names)
{
    uv_helper_close(names->helper);
    free(names->list);
    names->helper = NULL;
    names->list = NULL;
    names->count = 0;
    names->missing[0] = '\0';
}
