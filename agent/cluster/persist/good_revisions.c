/* The key "good/APP" holds the ids of the commits as text, each with a zero byte after it. */
#include "agent/cluster/persist/good_revisions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PREFIX "good/"

_Static_assert(STORE_VALUE_MAX / COMMIT_TEXT == GOOD_REVISIONS_MAX, "the ids fill one value");

int good_revisions_read(struct store *store, const char *app, struct good_revisions *good,
                        struct err *err)
{
    char key[STORE_KEY_MAX];
    struct store_meta meta;
    int rc;

    *good = (struct good_revisions){0};
    snprintf(key, sizeof key, PREFIX "%s", app);
    rc = store_meta_get(store, key, &meta, err);
    if (rc != ERR_NONE)
        return rc == ERR_NOTFOUND ? ERR_NONE : rc;
    good->count = meta.size / COMMIT_TEXT;
    for (size_t i = 0; i < good->count; i++)
        memcpy(good->commits[i], meta.value + i * COMMIT_TEXT, COMMIT_TEXT - 1);
    return ERR_NONE;
}

static int add_revision(struct store *store, const struct app *app, struct err *err)
{
    struct good_revisions good;
    char key[STORE_KEY_MAX];
    int rc = good_revisions_read(store, app->name, &good, err);

    if (rc != ERR_NONE)
        return rc;
    memmove(good.commits + 1, good.commits, sizeof good.commits - COMMIT_TEXT);
    memcpy(good.commits[0], app->value.good, COMMIT_TEXT);
    if (good.count < GOOD_REVISIONS_MAX)
        good.count++;
    snprintf(key, sizeof key, PREFIX "%s", app->name);
    return store_meta_set(store, key, good.commits, good.count * COMMIT_TEXT, err);
}

static bool is_newest(const struct store_meta *list, size_t stored, const struct app *app)
{
    char key[STORE_KEY_MAX];
    const struct store_meta *meta;

    snprintf(key, sizeof key, PREFIX "%s", app->name);
    meta = store_meta_find(list, stored, key);
    return meta != NULL && meta->size >= COMMIT_TEXT &&
           memcmp(meta->value, app->value.good, COMMIT_TEXT - 1) == 0;
}

static bool has_app(const struct app *apps, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(apps[i].name, name) == 0)
            return true;
    return false;
}

int good_revisions_update(struct store *store, const struct app *apps, size_t count,
                          struct err *err)
{
    struct store_meta *list = NULL;
    size_t stored = 0;
    int rc = store_meta_list(store, PREFIX, &list, &stored, err);

    for (size_t i = 0; i < stored && rc == ERR_NONE; i++)
        if (!has_app(apps, count, list[i].key + strlen(PREFIX)))
            rc = store_meta_set(store, list[i].key, NULL, 0, err);
    for (size_t i = 0; i < count && rc == ERR_NONE; i++) {
        bool is_app = name_valid(apps[i].name); /* not a part such as cluster.yaml */

        if (is_app && apps[i].value.good[0] != '\0' && !is_newest(list, stored, &apps[i]))
            rc = add_revision(store, &apps[i], err);
    }
    free(list);
    return rc;
}
