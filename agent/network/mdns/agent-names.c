/* agent-names INTERFACE: publishes names by mDNS through the running avahi-daemon.
 *
 * agentd runs this separate program when there are names, so that agentd does not load D-Bus. It
 * exits when its standard input closes, and avahi-daemon then withdraws its names.
 *
 * Input: lines "NAME ADDRESS". An empty line ends the set, which replaces the previous set.
 * Output: "+ NAME" (published), "? NAME" (pending), "- NAME WHY" (failed, will be retried),
 * "= NAME" (another machine has it; repeated at each retry), "! WHY" (nothing can be published),
 * "!" (that problem is over). */
#include <avahi-client/client.h>
#include <avahi-client/publish.h>
#include <avahi-common/error.h>
#include <avahi-common/simple-watch.h>
#include <errno.h>
#include <net/if.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/network/mdns/names.h"
#include "agent/supervisor/seccomp/os_seccomp.h"
#include "agent/sys/os_clock.h"
#include "proto/base/backoff.h"

#define LINE_MAX_BYTES (NAMES_TEXT + AVAHI_ADDRESS_STR_MAX)
#define GRACE_MS 5000      /* a shorter outage of avahi-daemon is not reported */
#define RECONNECT_MS 2000  /* retry interval while there is no system bus */
#define INTERFACE_MS 10000 /* poll interval: a replugged interface gets a new index */
/* While a name moves to another address, updated nodes conflict with those not yet updated. So a
 * collision is retried with exponential backoff before it is reported. */
#define COLLISION_FIRST_MS 500
#define COLLISION_LAST_MS 60000
#define COLLISIONS_TO_REPORT 4

/* Times are milliseconds of os_clock_now; 0 means never. Avahi's own timers are not used: on 32-bit
 * systems, Debian 12's library has a different struct timeval from this program. */
struct publisher;

struct name {
    char text[LINE_MAX_BYTES];
    AvahiAddress address;
    struct publisher *publisher;
    AvahiEntryGroup *group; /* NULL: not registered with avahi-daemon */
    int64_t retry;
    unsigned collisions; /* in a row */
    bool wanted;
    struct name *next;
};

struct publisher {
    AvahiSimplePoll *loop;
    AvahiClient *client; /* NULL: no system bus */
    int64_t connect_at, report_at, poll_at;
    bool missing;  /* nothing can be published */
    bool reported; /* that problem has been reported */
    const char *interface;
    int index; /* of the interface; 0: it does not exist */
    struct name *names;
    bool filling; /* a set of names has been partly read */
    char line[LINE_MAX_BYTES];
    size_t used;
};

static void print_status(char mark, const char *name, const char *why)
{
    printf("%c%s%s%s%s\n", mark, name[0] != '\0' ? " " : "", name, why[0] != '\0' ? " " : "", why);
    fflush(stdout); /* if this fails, agentd is gone and standard input closes too */
}

static int64_t time_after(int64_t ms)
{
    return os_clock_now().ms + ms;
}

/* ---- one name ---- */

static void withdraw_name(struct name *name)
{
    if (name->group != NULL)
        avahi_entry_group_free(name->group);
    name->group = NULL;
    name->retry = 0;
}

/* Schedules a retry after a name collision or an error from avahi-daemon. */
static void handle_refusal(struct name *name, int error)
{
    int64_t wait = COLLISION_LAST_MS;

    if (error == AVAHI_ERR_COLLISION) {
        wait = backoff_after(COLLISION_FIRST_MS, name->collisions++, COLLISION_LAST_MS);
        if (name->collisions >= COLLISIONS_TO_REPORT)
            print_status('=', name->text, "");
    } else {
        print_status('-', name->text, avahi_strerror(error));
    }
    name->retry = time_after(wait);
}

static void on_group(AvahiEntryGroup *group, AvahiEntryGroupState state, void *userdata)
{
    struct name *name = userdata;

    if (state == AVAHI_ENTRY_GROUP_ESTABLISHED) {
        name->collisions = 0;
        print_status('+', name->text, "");
    } else if (state == AVAHI_ENTRY_GROUP_COLLISION) {
        handle_refusal(name, AVAHI_ERR_COLLISION);
    } else if (state == AVAHI_ENTRY_GROUP_FAILURE) {
        handle_refusal(name, avahi_client_errno(avahi_entry_group_get_client(group)));
    }
}

static void publish_name(struct name *name)
{
    struct publisher *p = name->publisher;
    int rc;

    if (name->group != NULL || p->index == 0 || p->client == NULL ||
        avahi_client_get_state(p->client) != AVAHI_CLIENT_S_RUNNING)
        return;
    name->group = avahi_entry_group_new(p->client, on_group, name);
    if (name->group == NULL) {
        handle_refusal(name, avahi_client_errno(p->client));
        return;
    }
    rc = avahi_entry_group_add_address(name->group, p->index, AVAHI_PROTO_UNSPEC,
                                       AVAHI_PUBLISH_NO_REVERSE, name->text, &name->address);
    if (rc >= 0)
        rc = avahi_entry_group_commit(name->group);
    if (rc < 0)
        handle_refusal(name, rc);
}

static void publish_all(const struct publisher *p)
{
    for (struct name *name = p->names; name != NULL; name = name->next)
        publish_name(name);
}

/* ---- the daemon ---- */

static void report_outage(struct publisher *p)
{
    p->reported = true;
    if (p->index == 0)
        print_status('!', "", "their network interface is not there");
    else
        print_status('!', "", "avahi-daemon is not running (apt install avahi-daemon)");
}

/* Checks whether names can be published, and schedules or clears the problem report. */
static void check_availability(struct publisher *p)
{
    bool good = p->index != 0 && p->client != NULL &&
                avahi_client_get_state(p->client) != AVAHI_CLIENT_CONNECTING &&
                avahi_client_get_state(p->client) != AVAHI_CLIENT_FAILURE;

    if (!good && !p->missing)
        p->report_at = time_after(GRACE_MS);
    p->missing = !good;
    if (!good)
        return;
    p->report_at = 0;
    if (p->reported)
        print_status('!', "", "");
    p->reported = false;
}

static void on_client(AvahiClient *client, AvahiClientState state, void *userdata)
{
    struct publisher *p = userdata;

    p->client = client; /* the first call comes before avahi_client_new returns */
    if (state == AVAHI_CLIENT_S_RUNNING)
        publish_all(p);
    if (state == AVAHI_CLIENT_FAILURE)
        p->connect_at = time_after(0);
    check_availability(p);
}

static void reconnect_client(struct publisher *p)
{
    for (struct name *name = p->names; name != NULL; name = name->next) {
        if (name->group != NULL)
            print_status('?', name->text, "");
        withdraw_name(name);
        name->collisions = 0;
    }
    if (p->client != NULL)
        avahi_client_free(p->client);
    p->client = NULL;
    if (avahi_client_new(avahi_simple_poll_get(p->loop), AVAHI_CLIENT_NO_FAIL, on_client, p,
                         NULL) != NULL)
        return;
    p->client = NULL;
    check_availability(p);
    p->connect_at = time_after(RECONNECT_MS);
}

static void poll_interface(struct publisher *p)
{
    int index = (int)if_nametoindex(p->interface);

    if (index == p->index)
        return;
    p->index = index;
    for (struct name *name = p->names; name != NULL; name = name->next)
        withdraw_name(name);
    publish_all(p);
    check_availability(p);
}

/* ---- the requested names ---- */

static void set_name(struct publisher *p, const char *text, const AvahiAddress *address)
{
    struct name *name = p->names;

    while (name != NULL && strcmp(name->text, text) != 0)
        name = name->next;
    if (name == NULL) {
        name = calloc(1, sizeof *name);
        if (name == NULL)
            exit(1);
        snprintf(name->text, sizeof name->text, "%s", text);
        name->publisher = p;
        name->next = p->names;
        p->names = name;
    } else if (avahi_address_cmp(&name->address, address) != 0) {
        withdraw_name(name);
        name->collisions = 0;
        print_status('?', text, "");
    }
    name->address = *address;
    name->wanted = true;
}

static void end_set(struct publisher *p)
{
    for (struct name **at = &p->names; *at != NULL;) {
        struct name *name = *at;
        if (name->wanted) {
            at = &name->next;
            continue;
        }
        *at = name->next;
        withdraw_name(name);
        free(name);
    }
    publish_all(p);
    p->filling = false;
}

static void read_line(struct publisher *p)
{
    char *space = strchr(p->line, ' ');
    AvahiAddress address;

    for (struct name *name = p->names; !p->filling && name != NULL; name = name->next)
        name->wanted = false;
    p->filling = true;
    if (p->line[0] == '\0') {
        end_set(p);
        return;
    }
    if (space == NULL || avahi_address_parse(space + 1, AVAHI_PROTO_UNSPEC, &address) == NULL) {
        fprintf(stderr, "agent-names: \"%s\": expected NAME ADDRESS\n", p->line);
        exit(2);
    }
    *space = '\0';
    set_name(p, p->line, &address);
}

static void on_input(AvahiWatch *watch, int fd, AvahiWatchEvent event, void *userdata)
{
    struct publisher *p = userdata;
    char bytes[4096];
    ssize_t n = read(fd, bytes, sizeof bytes);

    (void)watch;
    (void)event;
    if (n < 0 && (errno == EINTR || errno == EAGAIN))
        return;
    if (n <= 0) {
        avahi_simple_poll_quit(p->loop);
        return;
    }
    for (ssize_t i = 0; i < n; i++) {
        if (bytes[i] != '\n' && p->used < sizeof p->line - 1) {
            p->line[p->used++] = bytes[i];
            continue;
        }
        p->line[p->used] = '\0';
        p->used = 0;
        read_line(p);
    }
}

/* ---- the loop ---- */

static bool is_due(int64_t *at, int64_t now)
{
    bool due = *at != 0 && *at <= now;

    if (due)
        *at = 0;
    return due;
}

/* Runs the timers that are due. Returns the milliseconds until the next one. */
static int run_timers(struct publisher *p)
{
    int64_t now = time_after(0), next;

    if (is_due(&p->poll_at, now)) {
        poll_interface(p);
        p->poll_at = now + INTERFACE_MS;
    }
    if (is_due(&p->connect_at, now))
        reconnect_client(p);
    if (is_due(&p->report_at, now))
        report_outage(p);
    next = p->poll_at;
    if (p->connect_at != 0 && p->connect_at < next)
        next = p->connect_at;
    if (p->report_at != 0 && p->report_at < next)
        next = p->report_at;
    for (struct name *name = p->names; name != NULL; name = name->next) {
        if (is_due(&name->retry, now)) {
            withdraw_name(name);
            publish_name(name);
        }
        if (name->retry != 0 && name->retry < next)
            next = name->retry;
    }
    return next > now ? (int)(next - now) : 0;
}

int main(int argc, char **argv)
{
    struct publisher p = {.interface = argc == 2 ? argv[1] : ""};
    const AvahiPoll *poll;
    int rc = 0;

    if (argc != 2) {
        fputs("usage: agent-names INTERFACE   (agentd runs it)\n", stderr);
        return 2;
    }
    if (!os_drop_privileges(false)) {
        fprintf(stderr, "agent-names: give up privileges: %s\n", strerror(errno));
        return 1;
    }
    p.loop = avahi_simple_poll_new();
    poll = p.loop != NULL ? avahi_simple_poll_get(p.loop) : NULL;
    if (poll == NULL || poll->watch_new(poll, STDIN_FILENO, AVAHI_WATCH_IN, on_input, &p) == NULL) {
        fputs("agent-names: out of memory\n", stderr);
        return 1;
    }
    p.index = (int)if_nametoindex(p.interface);
    p.poll_at = p.connect_at = time_after(0);
    while (rc == 0)
        rc = avahi_simple_poll_iterate(p.loop, run_timers(&p));
    return rc < 0 ? 1 : 0;
}
