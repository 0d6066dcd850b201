#include "agent/data/machine/hold.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/list.h"

struct data_hold *hold_find(const struct data_machine *machine, const char *name, bool is_stored)
{
    struct data_hold *hold = machine->holds;

    while (hold != NULL && (hold->is_stored != is_stored || strcmp(hold->name, name) != 0))
        hold = hold->next;
    return hold;
}

struct data_hold *hold_next_stored(const struct data_machine *machine, const struct data_hold *hold)
{
    struct data_hold *next = hold != NULL ? hold->next : machine->holds;

    while (next != NULL && !next->is_stored)
        next = next->next;
    return next;
}

static void tell_node(const struct data_hold *hold, bool on)
{
    struct node_event event = {.type = NODE_HOLD, .hold = {.on = on, .is_stored = hold->is_stored}};

    memcpy(event.hold.instance, hold->name, sizeof event.hold.instance);
    hold->machine->io->submit(hold->machine->context, &event);
}

struct data_hold *hold_add(struct data_machine *machine, const struct data_hold *wanted,
                           struct err *err)
{
    struct data_hold *hold = NULL;
    size_t stored = 0;

    assert(hold_find(machine, wanted->name, wanted->is_stored) == NULL);
    while ((hold = hold_next_stored(machine, hold)) != NULL)
        stored++;
    if (wanted->is_stored && stored == NODE_HELD_APPS_MAX) {
        err_set(err, ERR_LIMIT, "%d apps are being restored already", NODE_HELD_APPS_MAX);
        return NULL;
    }
    hold = malloc(sizeof *hold);
    if (hold == NULL) {
        err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        return NULL;
    }
    *hold = *wanted;
    hold->machine = machine;
    hold->next = machine->holds;
    machine->holds = hold;
    tell_node(hold, true);
    return hold;
}

void hold_remove(struct data_hold *hold)
{
    list_unlink((void *)&hold->machine->holds, hold, offsetof(struct data_hold, next));
    tell_node(hold, false);
    free(hold);
}

void holds_free(struct data_machine *machine)
{
    list_free((void *)&machine->holds, offsetof(struct data_hold, next));
}
