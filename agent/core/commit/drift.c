/* Reports drift, that is, changes made outside the repository. The code that detects drift also
 * corrects it. Drift that is left alone has a record "drift/SUBJECT" for as long as it lasts. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/commits.h"

enum desired_drift commits_drift(const struct commits *commits, const char *app)
{
    if (commits->core->desired == NULL || commits_suspended(commits, app) != NULL)
        return DESIRED_DRIFT_CORRECT;
    return desired_drift(commits->core->desired, app);
}

void commits_show_drift(struct commits *commits, const char *subject, const char *app,
                        enum drift_kind kind, uint8_t *shown)
{
    static const char *const texts[] = {
        [DRIFT_KILLED] = "was killed outside Covey",
        [DRIFT_FILES] = "has files that were edited by hand",
        [DRIFT_EXTRA] = "was started by hand and is not in the repository",
        [DRIFT_MISSING] = DRIFT_MISSING_TEXT,
    };
    const char *name = strchr(subject, '/') + 1;
    struct value_drift value = {.since = commits->core->wall > 0 ? commits->core->wall : 0};
    char key[RECORD_KEY_MAX];

    assert((size_t)kind < sizeof texts / sizeof texts[0]);
    if (*shown == kind)
        return;
    *shown = (uint8_t)kind;
    snprintf(key, sizeof key, "drift/%.137s", subject);
    if (kind == DRIFT_NONE) {
        outbox_event(commits->outbox, EFFECT_INFO, subject, "%s matches the repository again",
                     name);
        flock_unpublish(commits->flock, key);
        return;
    }
    outbox_event(commits->outbox, EFFECT_WARNING, subject, "%s %s; left as it is (drift: warn)",
                 name, texts[kind]);
    snprintf(value.app, sizeof value.app, "%s", app);
    snprintf(value.what, sizeof value.what, "%s", texts[kind]);
    flock_publish_value(commits->flock, key, &value_drift_codec, &value);
}
