/* Says what a rollback has taken away. */
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/commits.h"
#include "proto/base/text.h"

#define NAMES_BYTES 70 /* further workloads are only counted */

static void put_removed(struct text *out, const struct desired *old, const struct desired *now)
{
    const char *lead = out->size > 0 ? " and removed " : "The rollback removed ";
    size_t start = out->size, more = 0;

    for (size_t i = 0; i < old->workload_count; i++) {
        const char *name = old->workloads[i].name;

        if (desired_workload(now, name) != NULL)
            continue;
        if (out->size > start && out->size - start + strlen(name) > NAMES_BYTES)
            more++;
        else
            text_put(out, "%s%s", out->size > start ? ", " : lead, name);
    }
    if (more > 0)
        text_put(out, " and %zu more", more);
}

/* It comes first, because a long text loses its end. */
static void put_lost_https(struct text *out, const struct desired *old, const struct desired *now)
{
    size_t count = 0;

    for (size_t i = 0; i < old->route_count; i++)
        for (const char *const *host = old->routes[i].hosts; *host != NULL; host++)
            if (desired_route_has_tls(&old->routes[i]) && !desired_host_has_tls(now, *host) &&
                count++ == 0)
                text_put(out, "The rollback took HTTPS off %.50s", *host);
    if (count > 1)
        text_put(out, " and %zu more", count - 1);
}

void commits_report_rollback(struct commits *commits, const struct desired *old,
                             const struct desired *now)
{
    struct text text = {0};

    put_lost_https(&text, old, now);
    put_removed(&text, old, now);
    if (text.size > 0 && !text.failed) {
        snprintf(commits->undone, sizeof commits->undone, "%s", text.data);
        outbox_event(commits->outbox, EFFECT_WARNING, "commit", "commit %.10s is applied again. %s",
                     commits->own.commit, commits->undone);
    }
    text_free(&text);
}
