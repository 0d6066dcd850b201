#include "agent/supervisor/process/os_users.h"

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/namespaces/id_block.h"
#include "proto/base/array.h"
#include "proto/base/text.h"

#define PATH_BYTES 4096
#define BUILDER "covey.build" /* no workload can have this name */

/* The numbers that one kind of name gets: @count of them, @step apart. */
struct range {
    uint32_t first, count, step;
};

static struct range find_range(const char *name)
{
    if (text_starts_with(name, OS_USERS_PULLER))
        return (struct range){ID_BLOCK_FIRST, ID_BLOCK_COUNT, ID_BLOCK_SIZE};
    return (struct range){OS_USERS_FIRST, OS_USERS_COUNT, 1};
}

/* Where @number is in @range. Not below .count: it is outside. */
static unsigned long find_place(struct range range, unsigned long number)
{
    return number >= range.first ? (number - range.first) / range.step : range.count;
}

void os_users_name_workload(const struct desired_workload *workload, char name[OS_USERS_NAME_MAX])
{
    snprintf(name, OS_USERS_NAME_MAX, "%s%s", workload->image != NULL ? OS_USERS_PULLER "." : "",
             workload->data_from != NULL ? workload->data_from : workload->name);
}

void os_users_name_builder(const char *app, bool builds_image, char name[OS_USERS_NAME_MAX])
{
    snprintf(name, OS_USERS_NAME_MAX, "%s%s%s", builds_image ? OS_USERS_PULLER "-build" : BUILDER,
             app != NULL ? "." : "", app != NULL ? app : "");
}

/* The file has lines of the form "<workload> <uid>". */
int os_users_read(const char *state_dir, struct os_users *users, struct err *err)
{
    char path[PATH_BYTES];
    struct os_user user;
    char digits[24];
    size_t capacity = 0;
    FILE *file;

    *users = (struct os_users){0};
    if (snprintf(path, sizeof path, "%s/users", state_dir) >= (int)sizeof path)
        return err_set(err, ERR_LIMIT, "state_dir is too long");
    file = fopen(path, "re");
    if (file == NULL)
        return errno == ENOENT ? ERR_NONE : err_errno(err, ERR_IO, errno, "open %s", path);
    while (fscanf(file, "%127s %23[0-9]", user.name, digits) == 2) {
        unsigned long number = strtoul(digits, NULL, 10);
        struct range range = find_range(user.name);
        struct os_user *items;

        if (find_place(range, number) >= range.count)
            continue;
        items = array_grow(users->items, users->count, &capacity, sizeof user);
        if (items == NULL) {
            fclose(file);
            return err_errno(err, ERR_NOMEM, ENOMEM, "read %s", path);
        }
        user.uid = (uid_t)number;
        users->items = items;
        items[users->count++] = user;
    }
    fclose(file);
    return ERR_NONE;
}

uid_t os_users_find(const struct os_users *users, const char *name)
{
    for (size_t i = users->count; i-- > 0;)
        if (strcmp(users->items[i].name, name) == 0)
            return users->items[i].uid;
    return 0;
}

static int append(const char *path, const char *workload, uid_t uid, bool syncs, struct err *err)
{
    FILE *file = fopen(path, "ae");
    bool failed;

    if (file == NULL)
        return err_errno(err, ERR_IO, errno, "open %s", path);
    failed = fprintf(file, "%s %lu\n", workload, (unsigned long)uid) < 0 || fflush(file) != 0 ||
             (syncs && fsync(fileno(file)) != 0);
    if (fclose(file) != 0 || failed)
        return err_errno(err, ERR_IO, errno, "write %s", path);
    return ERR_NONE;
}

int os_users_get(const char *state_dir, const char *workload, uid_t *uid, struct err *err)
{
    uint8_t taken[OS_USERS_COUNT / 8] = {0};
    const struct range range = find_range(workload);
    uint32_t first = (uint32_t)(hash64_string(workload) % range.count);
    char path[PATH_BYTES];
    struct os_users users;
    int rc = os_users_read(state_dir, &users, err);
    uid_t known = os_users_find(&users, workload);

    for (size_t i = 0; i < users.count; i++) {
        unsigned long n = find_place(range, users.items[i].uid);

        if (n < range.count)
            taken[n / 8] |= (uint8_t)(1u << n % 8);
    }
    free(users.items);
    if (known != 0)
        *uid = known;
    if (rc != ERR_NONE || known != 0)
        return rc;
    snprintf(path, sizeof path, "%s/users", state_dir);
    for (uint32_t i = 0; i < range.count; i++) {
        uint32_t n = (first + i) % range.count;
        if ((taken[n / 8] & 1u << n % 8) != 0)
            continue;
        *uid = (uid_t)(range.first + n * range.step);
        /* A sync stops the event loop for as long as the card takes. A lost line needs none if the
         * name alone gives that number again. */
        return append(path, workload, *uid, n != first, err);
    }
    return err_set(err, ERR_FULL, "%s has no user left for %s", path, workload);
}
