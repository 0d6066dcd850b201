/* Collects what the agents know of an app's data and releases. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/deploy/git/releases/os_git_releases.h"
#include "agent/desired/points.h"
#include "proto/base/rfc3339.h"
#include "tools/agentctl/data/db/db.h"
#include "tools/agentctl/data/offsite/index.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/lib/stored_points.h"

#define QUERY_MAX 128
#define SPAN_TEXT 44

static int add_part(struct survey *survey, const struct part *part, struct err *err)
{
    struct timeline *timeline = &survey->timeline;

    if (timeline->part_count == PARTS_MAX)
        return err_set(err, ERR_LIMIT,
                       "%s has more than %d data folders and databases. Use agentctl data and "
                       "agentctl db for each",
                       survey->app, PARTS_MAX);
    timeline->parts[timeline->part_count++] = *part;
    return ERR_NONE;
}

static int add_folders(struct survey *survey, struct err *err)
{
    int rc = ERR_NONE;

    for (size_t i = 0; i < survey->list.count && rc == ERR_NONE; i++) {
        const struct listing_item *item = &survey->list.items[i];
        const struct desired_workload *w = desired_workload(survey->desired, item->workload);

        if (w == NULL || strcmp(w->app, survey->app) != 0)
            continue;
        survey->timeline.has_step |= w->release.hook.command != NULL;
        if (item->data == LISTING_KEEP && w->data_from == NULL && w->pair == NULL)
            rc = add_part(survey, &(struct part){.name = item->name, .item = *item}, err);
    }
    return rc;
}

static int add_database(struct survey *survey, const struct tree_node *entry, struct err *err)
{
    struct part part = {.name = entry->key, .item = listing_new_item("")};
    const struct desired_workload *server;

    if (app_link_describe(entry, survey->app, &part.link, NULL) != ERR_NONE ||
        tree_get(part.link.spec, "dump") == NULL)
        return ERR_NONE;
    server = desired_workload(survey->desired, part.link.server);
    if (server == NULL || !points_include_server(survey->desired, survey->app, server))
        return ERR_NONE;
    app_link_find_shared(&part.link, survey->desired);
    for (size_t i = survey->list.count; i-- > 0;)
        if (strcmp(survey->list.items[i].workload, server->name) == 0)
            part.item = survey->list.items[i];
    return add_part(survey, &part, err);
}

static int read_history(const struct context *context, struct survey *survey, struct err *err)
{
    struct timeline *timeline = &survey->timeline;
    char path[QUERY_MAX];
    size_t count;

    snprintf(path, sizeof path, "/v1/releases?app=%s", survey->app);
    survey->releases = client_get(context, path, err);
    if (survey->releases == NULL && err->code != ERR_NOTFOUND)
        return err->code;
    survey->deployments = client_get(context, "/v1/history?limit=200", err);
    if (survey->deployments == NULL)
        return err->code;
    if (survey->desired->offsite != NULL)
        survey->offsite = offsite_fetch_index(context);
    timeline->snapshots = json_object_get(survey->offsite, "items");
    timeline->deployments = json_object_get(survey->deployments, "items");
    timeline->releases = json_object_get(survey->releases, "items");
    count = json_array_size(timeline->releases);
    if (count > 0 && count < GIT_RELEASES_MAX)
        timeline->began =
            member_time(json_array_get(timeline->releases, count - 1), "time") / RFC3339_SECOND;
    return ERR_NONE;
}

int survey_read_data(const struct context *context, struct survey *survey, struct err *err)
{
    int rc;

    timeline_free(&survey->timeline);
    rc = stored_points_fetch(context, survey->app, &survey->list, &survey->timeline.stored, err);
    if (rc == ERR_NONE)
        rc = add_folders(survey, err);
    for (const struct tree_node *entry = survey->catalog.entries.node.first;
         entry != NULL && rc == ERR_NONE; entry = entry->next)
        rc = add_database(survey, entry, err);
    if (rc == ERR_NONE && !timeline_list_points(&survey->timeline))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return rc;
}

int survey_read(const struct context *context, const char *app, struct survey *survey,
                struct err *err)
{
    int rc;

    survey_free(survey);
    survey->app = app;
    snprintf(survey->stored_name, sizeof survey->stored_name, "%s" POINTS_SUFFIX, app);
    survey->desired = fetch_desired(context, "/v1/files", NULL, err);
    if (survey->desired == NULL)
        return err->code;
    rc = catalog_load(&survey->catalog, err);
    if (rc == ERR_NONE)
        rc = read_history(context, survey, err);
    return rc == ERR_NONE ? survey_read_data(context, survey, err) : rc;
}

void survey_free(struct survey *survey)
{
    timeline_free(&survey->timeline);
    desired_free(survey->desired);
    listing_free(&survey->list);
    catalog_free(&survey->catalog);
    json_decref(survey->releases);
    json_decref(survey->deployments);
    json_decref(survey->offsite);
    *survey = (struct survey){0};
}

const struct part *survey_find_part(const struct survey *survey, const char *name)
{
    for (size_t i = 0; i < survey->timeline.part_count; i++)
        if (strcmp(survey->timeline.parts[i].name, name) == 0)
            return &survey->timeline.parts[i];
    return NULL;
}

int survey_read_spans(const struct context *context, struct part *part, struct err *err)
{
    struct db_script script = {.verb = "history", .input = -1};
    char text[SPANS_MAX * SPAN_TEXT] = "", *at = text;
    int status, rc;

    if (part_is_folder(part) || part->link.has_own_server)
        return ERR_NONE;
    script.output = memfd_create("spans", MFD_CLOEXEC);
    if (script.output < 0)
        return err_errno(err, ERR_IO, errno, "make a file in memory");
    rc = points_run_script(context, part, &script, &status, err);
    if (rc == ERR_NONE && pread(script.output, text, sizeof text - 1, 0) < 0)
        rc = err_errno(err, ERR_IO, errno, "read what %s has printed", part->link.server);
    close(script.output);
    for (part->span_count = 0; part->span_count < SPANS_MAX; part->span_count++) {
        part->spans[part->span_count].from = strtoll(at, &at, 10);
        part->spans[part->span_count].to = strtoll(at, &at, 10);
        if (part->spans[part->span_count].to <= 0)
            break;
    }
    return status == SCRIPT_LACKS_VERB ? ERR_NONE : rc;
}
