/* The checks of the members: dead, cloned, deaf or too old. */
#include <stdio.h>
#include <string.h>

#include "agent/core/health/conditions_inside.h"
#include "agent/desired/versions.h"
#include "proto/base/shorten.h"

#define CHECK_POWER "Check the power and the WiFi of %s"
#define SILENCE_TEXT (64 + NODE_NAME_MAX)

bool check_node_cloned(const struct status *status, size_t i, struct finding *out)
{
    const struct status_node *n = &status->nodes[i];

    if (n->state != STATUS_QUARANTINED)
        return false;
    out->health = STATUS_FAILED;
    snprintf(out->summary, sizeof out->summary, "Two machines use the identity of %s", n->name);
    return describe_finding(out, n->name,
                            "Two machines use the identity of %s: an SD card was cloned. Stop one "
                            "of them, rename its state directory and join it again",
                            n->name);
}

/* The unit is a minute at least, so that the page does not change every second. */
static void describe_silence(const struct status *status, const struct status_node *dead,
                             char text[SILENCE_TEXT])
{
    long long minutes = dead->heard_ms / 60000, hours = minutes / 60;

    if (dead->heard_ms < 0)
        snprintf(text, SILENCE_TEXT, "has not been heard since %s started", status->self_name);
    else if (minutes < 2)
        snprintf(text, SILENCE_TEXT, "was last heard less than 2 minutes ago");
    else if (hours < 2)
        snprintf(text, SILENCE_TEXT, "was last heard %lld minutes ago", minutes);
    else if (hours < 48)
        snprintf(text, SILENCE_TEXT, "was last heard %lld hours ago", hours);
    else
        snprintf(text, SILENCE_TEXT, "was last heard %lld days ago", hours / 24);
}

static bool does_data_wait(const struct status *status)
{
    for (size_t i = 0; i < status->data_count; i++)
        if (status->data[i].problem == STATUS_DATA_WAITS)
            return true;
    for (size_t i = 0; i < status->pair_count; i++)
        if (status->pairs[i].state == PAIR_WAITING)
            return true;
    return false;
}

/* The others have given this card up, so it would start a second cluster. */
static bool is_own_card_replaced(const struct status *status)
{
    for (size_t i = 0; i < status->trouble_count; i++)
        if (strcmp(status->troubles[i].subject, TROUBLE_REPLACED) == 0)
            return true;
    return false;
}

/* One step at a time: the apps come back first, and their findings have the command for that. The
 * new card needs the system of the living Pis, because a pair cannot span two. */
static void advise_on_dead_node(const struct status *status, const struct status_node *dead,
                                struct advice *next)
{
    const struct status_node *living = find_newest_system(status);
    char system[DEBIAN_TEXT];

    if (living == NULL || dead->role == VALUE_ROLE_WITNESS || is_own_card_replaced(status)) {
        advice_set(next, CHECK_POWER ".", dead->name);
    } else if (does_data_wait(status)) {
        advice_set(next, CHECK_POWER "; for a dead card, see docs/guides/replace-card.md.",
                   dead->name);
    } else {
        advice_set(next, CHECK_POWER ". Or give it a new card with %s, and run on %s: {}",
                   dead->name, debian_describe(living->system, dead->system, system), living->name);
        advice_add_command(next, "sudo agentctl node replace %s", dead->name);
    }
}

bool check_node_dead(const struct status *status, size_t i, struct finding *out)
{
    const struct status_node *n = &status->nodes[i];
    char silence[SILENCE_TEXT];

    if (n->state != STATUS_DEAD)
        return false;
    out->since = n->heard_ms > 0 ? status->now - n->heard_ms / 1000 : 0;
    if (n->machine_answers) {
        snprintf(out->statement, sizeof out->statement,
                 "%s is not responding, but it is on the network: its agentd may have stopped",
                 n->name);
        advice_set(
            &out->next,
            "Log in to %s with your own user, and run systemctl status agentd. If you cannot "
            "log in, switch it off and on.",
            n->name);
    } else {
        describe_silence(status, n, silence);
        snprintf(out->statement, sizeof out->statement, "%s is not responding, and %s", n->name,
                 silence);
        advise_on_dead_node(status, n, &out->next);
    }
    return describe_finding(out, n->name, "%s is not responding", n->name);
}

bool check_node_too_old(const struct status *status, size_t i, struct finding *out)
{
    const struct status_node *n = &status->nodes[i];
    struct problem problem = {0};

    if (n->version == NULL || !versions_is_too_old(n->version))
        return false;
    versions_describe_too_old(n->name, n->version, &problem);
    out->next = problem.next;
    shorten_format(out->statement, sizeof out->statement, "%s", problem.what);
    shorten_format(out->summary, sizeof out->summary, "%s", problem.what);
    snprintf(out->effect, sizeof out->effect, "Pushes, upgrades and new Pis are refused.");
    describe_finding(out, n->name, "%s", problem.what);
    advice_append(&out->next, NULL, ". ", out->headline, sizeof out->headline);
    return true;
}

bool check_node_deaf(const struct status *status, size_t i, struct finding *out)
{
    const struct status_node *n = &status->nodes[i];

    return n->deaf &&
           describe_finding(out, n->name, "%s does not hear %s, so this status may be out of date",
                            n->name, status->self_name);
}
