/* Suspended apps: merges suspensions from users, the store and peers, and passes them on. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/commits.h"

#define KEY "suspend/"
#define EXPIRY_CHECK_MS 60000 /* longest time between expiry checks; the wall clock may be set */

static int merge_suspension(struct commits *commits, const char *app,
                            const struct value_suspend *value)
{
    int rc = suspend_merge(&commits->suspensions, app, value);
    char key[RECORD_KEY_MAX];

    if (rc == ERR_NOMEM)
        commits->outbox->no_memory = true;
    if (rc != ERR_NONE)
        return rc;
    snprintf(key, sizeof key, KEY "%.63s", app);
    flock_publish_value(commits->flock, key, &value_suspend_codec, value);
    commits->suspend_dirty = true;
    return rc;
}

void commits_suspend_create(struct commits *commits)
{
    const struct suspension *stored = commits->core->config.suspended;

    for (size_t i = 0; i < commits->core->config.suspended_count; i++) {
        struct suspension *item;
        if (!name_valid(stored[i].app) ||
            merge_suspension(commits, stored[i].app, &stored[i].value) != ERR_NONE)
            continue;
        item = suspend_find(&commits->suspensions, stored[i].app);
        item->active = suspend_on(item, commits->core->wall); /* was already reported */
    }
    commits->suspend_dirty = false;
}

void commits_suspend_seen(struct commits *commits, const struct record_view *record)
{
    const char *app = record->key + strlen(KEY);
    struct value_suspend value;

    assert(strncmp(record->key, KEY, strlen(KEY)) == 0);
    if (name_valid(app) &&
        value_suspend_decode(record->value, record->value_len, &value) == ERR_NONE)
        (void)merge_suspension(commits, app, &value);
}

/* The objects of k3s have one revision for all apps, so a suspension names the commit to keep. */
static const char *find_kept_commit(const struct commits *commits, const char *app)
{
    const struct suspension *earlier = commits_suspended(commits, app);
    const struct desired *desired = commits->core->desired;

    if (earlier != NULL)
        return earlier->value.commit;
    return desired != NULL ? desired->k3s_commit : "";
}

void commits_suspend(struct commits *commits, const struct node_event_suspend *event)
{
    struct value_suspend value = {.on = event->on, .until = event->on ? event->until : 0};

    value.stamp = suspend_stamp(&commits->suspensions, event->app, commits->core->wall * 1000);
    snprintf(value.by, sizeof value.by, "%s", commits->core->config.head.name);
    if (event->on)
        snprintf(value.commit, sizeof value.commit, "%s", find_kept_commit(commits, event->app));
    snprintf(value.reason, sizeof value.reason, "%s", event->on ? event->reason : "");
    if (merge_suspension(commits, event->app, &value) == ERR_FULL)
        outbox_event(
            commits->outbox, EFFECT_ERROR, "commit",
            "%.63s is not suspended: the limit of %d apps that were ever suspended is reached",
            event->app, SUSPEND_MAX);
}

static void report_suspension(struct commits *commits, const struct suspension *item)
{
    if (item->active)
        outbox_app_event(commits->outbox, EFFECT_INFO, item->app,
                         "%s is suspended by %s: %.140s. It keeps running, but new commits are not "
                         "applied to it",
                         item->app, item->value.by, item->value.reason);
    else if (item->value.on)
        outbox_app_event(commits->outbox, EFFECT_INFO, item->app,
                         "%s is resumed: its suspension expired", item->app);
    else
        outbox_app_event(commits->outbox, EFFECT_INFO, item->app, "%s is resumed by %s", item->app,
                         item->value.by);
}

void commits_suspend_update(struct commits *commits)
{
    int64_t end;

    for (size_t i = 0; i < commits->suspensions.count; i++) {
        struct suspension *item = &commits->suspensions.items[i];
        bool on = suspend_on(item, commits->core->wall);
        if (on == item->active)
            continue;
        item->active = on;
        commits->suspend_dirty = true;
        report_suspension(commits, item);
    }
    end = suspend_end(&commits->suspensions, commits->core->wall);
    assert(end > commits->core->wall); /* an expired suspension is no longer on */
    commits->suspend_at = MONO_NEVER;
    if (end != INT64_MAX)
        commits->suspend_at =
            mono_add(commits->core->now, end - commits->core->wall < EXPIRY_CHECK_MS / 1000
                                             ? (end - commits->core->wall) * 1000
                                             : EXPIRY_CHECK_MS);
}

const struct suspension *commits_suspended(const struct commits *commits, const char *app)
{
    const struct suspension *item = suspend_find(&commits->suspensions, app);

    return item != NULL && item->active ? item : NULL;
}
