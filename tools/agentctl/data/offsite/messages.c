#include "tools/agentctl/data/offsite/messages.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/data/answers.h"

#define HEX "0123456789abcdef"
#define UNRESTORED "ignoring error for "
#define SHORT_ID_LEN 10

static const char *const full[] = {"no space left", "quota exceeded", "storage cap exceeded",
                                   "minimum free drive threshold", NULL};

/* The second is the advice of later releases about a lock that they cannot read. */
static const char *const locked[] = {"repository is already locked", "unlock --remove-all", NULL};

/* These mean damage whatever the command was. */
static const char *const damaged[] = {"ciphertext verification failed",
                                      "invalid data returned",
                                      "wrong data returned",
                                      "could be damaged",
                                      "not found in the repository index",
                                      "not found in repository",
                                      "> not found",
                                      "Unknown blob",
                                      "repository contains errors",
                                      "LoadIndex returned errors",
                                      NULL};

/* These mean damage if they are about one file of the repository. */
static const char *const unreadable[] = {
    "does not exist",  "no such file",         "EOF", "too short", "input/output error",
    "not satisfiable", "circuit breaker open", NULL};

static bool has(const char *text, size_t len, const char *words)
{
    return memmem(text, len, words, strlen(words)) != NULL;
}

static bool has_any(const char *text, size_t len, const char *const *list)
{
    while (*list != NULL && !has(text, len, *list))
        list++;
    return *list != NULL;
}

static bool is_damage(const char *text, size_t len)
{
    return has_any(text, len, damaged) || has_any(text, len, unreadable);
}

int messages_classify(const char *messages, bool is_one_read)
{
    size_t len = strlen(messages);

    if (has_any(messages, len, full))
        return ERR_NOSPACE;
    if (has_any(messages, len, locked))
        return ERR_BUSY;
    if (is_one_read && has_any(messages, len, unreadable))
        return ERR_CORRUPT;
    return has_any(messages, len, damaged) ? ERR_CORRUPT : ERR_IO;
}

static void add_key(json_t *set, const char *text, size_t len, bool value)
{
    char key[PATH_MAX];

    snprintf(key, sizeof key, "%.*s", (int)len, text);
    if (value || !map_has(set, key))
        json_object_set_new_nocheck(set, key, json_boolean(value)); /* a path need not be UTF-8 */
}

static void find_ids(const char *at, const char *end, const char *prefix, size_t length,
                     json_t *ids)
{
    while ((at = memmem(at, (size_t)(end - at), prefix, strlen(prefix))) != NULL) {
        at += strlen(prefix);
        if (strspn(at, HEX) == length)
            add_key(ids, at, length, true);
    }
}

void messages_find_ids(const char *messages, const char *prefix, size_t length, json_t *ids)
{
    find_ids(messages, messages + strlen(messages), prefix, length, ids);
}

int messages_find_damaged(const char *messages, json_t *packs, json_t *snapshots, struct err *err)
{
    for (const char *line = messages, *end; *line != '\0'; line = end + (*end != '\0')) {
        size_t len = strcspn(line, "\n");

        end = line + len;
        if (has(line, len, MESSAGE_RETRYING))
            continue;
        if (has(line, len, "download") && !is_damage(line, len))
            return err_set(err, ERR_IO, "restic: %.*s", (int)len, line);
        if (strncmp(line, "pack ", strlen("pack ")) == 0)
            find_ids(line, end, "pack ", RESTIC_ID_LEN, packs);
        if (strncmp(line, "Pack ID ", strlen("Pack ID ")) == 0)
            find_ids(line, end, "want ", RESTIC_ID_LEN, packs);
        if (is_damage(line, len))
            find_ids(line, end, "<snapshot/", SHORT_ID_LEN, snapshots);
    }
    return ERR_NONE;
}

/* The path ends at one of the separators from @first to @last. Returns NULL if none fits. */
static const char *find_known_end(const char *path, const char *first, const char *last,
                                  const json_t *known)
{
    const char *found = NULL;

    for (const char *end = first; end != NULL && end < last;
         end = strstr(end + 1, MESSAGE_SEPARATOR))
        if (json_object_getn(known, path, (size_t)(end - path)) != NULL)
            found = end;
    return found;
}

int messages_find_unrestored(const char *messages, const json_t *known, json_t *paths,
                             struct err *err)
{
    for (const char *at = strstr(messages, UNRESTORED), *next; at != NULL; at = next) {
        const char *path = at + strlen(UNRESTORED), *first = strstr(path, MESSAGE_SEPARATOR), *last,
                   *end;

        next = strstr(path, UNRESTORED);
        last = next != NULL ? next : path + strlen(path);
        if (first == NULL || first > last || !is_damage(first, (size_t)(last - first)))
            return err_set(err, ERR_IO, "restic: %.*s", (int)strcspn(path, "\n"), path);
        end = find_known_end(path, first, last, known);
        if (end != NULL) {
            add_key(paths, path, (size_t)(end - path), true);
            continue;
        }
        for (end = first; end != NULL && end < last; end = strstr(end + 1, MESSAGE_SEPARATOR))
            add_key(paths, path, (size_t)(end - path), end == first);
    }
    return ERR_NONE;
}
