#include "agent/data/folders/space.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/array.h"

#define MEASURE_PART 16 /* of the free space, whose loss calls for a measurement */
#define LEAST_PART 128  /* of the reserve; a smaller change means nothing */
#define BLAME_PART 4    /* of the lost space, which the folders must account for */

static uint64_t excess(uint64_t value, uint64_t over)
{
    return value > over ? value - over : 0;
}

/* A measurement reads every inode, so it is repeated only as often as the free space shrinks. */
bool space_needs_measuring(struct space *space, uint64_t available)
{
    uint64_t lost = excess(space->most_free, available);
    bool is_needed = !space->has_base ||
                     (lost > space->most_free / MEASURE_PART && lost > space->reserve / LEAST_PART);
    /* Deleted files must lower the bases, or they would hide the next growth. */
    bool has_recovered = excess(available, space->base_free) >
                         available / MEASURE_PART + space->reserve / LEAST_PART;

    if (is_needed || has_recovered || available > space->most_free)
        space->most_free = available;
    return is_needed || has_recovered;
}

void space_begin(struct space *space)
{
    for (size_t i = space->count; i-- > 0;) {
        if (space->users[i].bytes == 0) /* it had no folder the last time */
            space->users[i] = space->users[--space->count];
        else
            space->users[i].bytes = 0;
    }
}

static struct space_user *find_user(const struct space *space, const char *name)
{
    for (size_t i = 0; i < space->count; i++)
        if (strcmp(space->users[i].name, name) == 0)
            return &space->users[i];
    return NULL;
}

bool space_is_exempt(const struct space *space, const char *name)
{
    const struct space_user *user = find_user(space, name);

    return user != NULL && user->is_exempt;
}

bool space_add(struct space *space, const char *name, uint64_t bytes)
{
    struct space_user *user = find_user(space, name);

    if (user != NULL) {
        user->bytes += bytes;
        return true;
    }
    user = array_grow(space->users, space->count, &space->capacity, sizeof *user);
    if (user == NULL)
        return false;
    space->users = user;
    user = &space->users[space->count++];
    *user = (struct space_user){.is_new = true, .bytes = bytes};
    snprintf(user->name, sizeof user->name, "%s", name);
    return true;
}

static void take_bases(struct space *space, uint64_t available)
{
    for (size_t i = 0; i < space->count; i++)
        space->users[i].base = space->users[i].bytes;
    space->base_free = available;
    space->has_base = true;
}

/* A database may be old and large when its server first lists it, as on a new standby. */
static void take_bases_of_new_databases(struct space *space)
{
    for (size_t i = 0; i < space->count; i++) {
        struct space_user *user = &space->users[i];

        if (user->is_new && filler_find_app(user->name) != NULL)
            user->base = user->bytes;
        user->is_new = false;
    }
}

/* On a disk that is almost used up, no workload could grow by the whole allowance. */
static uint64_t find_allowance(const struct space *space, uint64_t available)
{
    uint64_t most = space->reserve / SPACE_ALLOWANCE_PART, least = space->reserve / LEAST_PART;

    if (available > most)
        return most;
    return available > least ? available : least;
}

const struct space_user *space_judge(struct space *space, uint64_t available)
{
    const struct space_user *fastest = NULL;
    uint64_t most = 0, total = 0, of_servers = 0, lost = excess(space->base_free, available);
    bool has_other_cause;

    take_bases_of_new_databases(space);
    for (size_t i = 0; i < space->count; i++) {
        const struct space_user *user = &space->users[i];
        uint64_t growth = excess(user->bytes, user->base);

        if (user->is_exempt) {
            of_servers += growth;
            continue;
        }
        total += growth;
        if (growth > most) {
            most = growth;
            fastest = user;
        }
    }
    /* A database also makes its server's log grow, and often by more. */
    if (fastest != NULL && filler_find_app(fastest->name) != NULL && of_servers > total)
        total = of_servers;
    has_other_cause = total < lost / BLAME_PART;
    if (!space->has_base || available >= space->reserve || lost == 0 || has_other_cause)
        fastest = NULL;
    else if (most < find_allowance(space, available))
        return NULL; /* its growth goes on adding up */
    take_bases(space, available);
    return fastest;
}

void space_free(struct space *space)
{
    free(space->users);
    *space = (struct space){0};
}
