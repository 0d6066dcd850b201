#include "agent/deploy/git/branch/turns.h"

#include <stdio.h>
#include <string.h>

static void remove_turn(struct turns *turns, size_t at)
{
    turns->count--;
    memmove(&turns->items[at], &turns->items[at + 1], (turns->count - at) * sizeof *turns->items);
}

static const struct turn *find_newest(const struct turns *turns, const char *parent)
{
    for (size_t i = turns->count; i-- > 0;)
        if (strcmp(turns->items[i].parent, parent) == 0)
            return &turns->items[i];
    return NULL;
}

void turns_take(struct turns *turns, const char *parent, mono_t now)
{
    struct turn *turn;

    if (turns->count == TURNS_MAX)
        remove_turn(turns, 0);
    turn = &turns->items[turns->count++];
    snprintf(turn->parent, sizeof turn->parent, "%s", parent);
    turn->until = mono_add(now, TURN_MS);
}

void turns_give_back(struct turns *turns, const char *parent)
{
    const struct turn *turn = find_newest(turns, parent);

    if (turn != NULL)
        remove_turn(turns, (size_t)(turn - turns->items));
}

bool turns_is_taken(const struct turns *turns, const char *parent, mono_t now, bool is_git_busy)
{
    const struct turn *turn = find_newest(turns, parent);

    return turn != NULL && (is_git_busy || !mono_reached(now, turn->until));
}
