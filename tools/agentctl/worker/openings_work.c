/* The job that finds the openings of apps, for agent/daemon/opening_watch.h. Its order has the
 * revision of each app. Its result has an object for each app that it could read, with the problem,
 * the advice and the command for each kind of trouble.
 *
 * Everybody at home can read the status page. So what is open is quoted, which that page hides. */
#include <stdio.h>
#include <string.h>

#include "proto/base/quote.h"
#include "proto/base/trouble_subjects.h"
#include "proto/base/unicode.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/openings.h"
#include "tools/agentctl/data/answers.h"
#include "tools/agentctl/generate/yaml_text.h"
#include "tools/agentctl/lib/jobs/work.h"

#define DETAIL_MAX 150 /* bytes; with them, a sentence about any pushed app fits into a problem */

/* @detail is the first of @count. */
static json_t *describe(const char *app, const char *what, const char *detail, size_t count)
{
    char line[JOBS_TEXT_MAX], quote[DETAIL_MAX], more[48] = "";

    snprintf(line, sizeof line, "%.*s", (int)strcspn(detail, "\n"), detail);
    quote_format(quote, sizeof quote, utf8_repair(harmless(line)));
    if (count > 1)
        snprintf(more, sizeof more, " (and %zu more)", count - 1);
    return json_sprintf("%s %s: %s%s", app, what, quote, more);
}

static json_t *describe_lines(const char *app, const struct text *lines)
{
    size_t count = 0;

    if (lines->size == 0)
        return NULL;
    for (const char *line = lines->data; *line != '\0'; line = yaml_next_line(line))
        count++;
    return json_pack("[o, s, o]",
                     describe(app, "has an opening from an earlier Covey", lines->data, count),
                     "The app's next push closes what Covey can close. To do that now, run: {}",
                     json_sprintf("agentctl protect %s", app));
}

static json_t *describe_plain(const char *app, json_t *names)
{
    const char *first = json_object_iter_key(json_object_iter(names));

    if (first == NULL)
        return NULL;
    return json_pack(
        "[o, s, o]",
        describe(app, "has a secret as plain text in Git", first, json_object_size(names)),
        "Git's history keeps it, so choose a new value. To seal that, run: {}",
        json_sprintf("agentctl config %s set NAME=VALUE", app));
}

int openings_work(const struct context *context, const char *id, json_t *order)
{
    json_t *repository = NULL, *revision;
    struct err err;
    int rc = apps_find_readable_repository(context, &repository, &err);
    const struct git_repo repo = {.path = answer_read_repository(repository).path};
    const char *app;

    (void)id;
    json_object_foreach(order, app, revision)
    {
        struct openings openings = {0};

        if (rc == ERR_NONE && json_is_string(revision) &&
            openings_find(context, &repo, json_string_value(revision), app, &openings, &err) ==
                ERR_NONE)
            job_report_result(json_pack("{s:{s:o*, s:o*}}", app, TROUBLE_OPEN,
                                        describe_lines(app, &openings.lines), TROUBLE_PLAIN_SECRET,
                                        describe_plain(app, openings.plain)));
        openings_free(&openings);
    }
    json_decref(repository);
    return job_report_end(rc, &err);
}
