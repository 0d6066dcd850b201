/* Collects what the agents know of an app's data and releases. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/deploy/git/releases/os_git_releases.h"
#include "agent/desired/points.h"
#include "tools/agentctl/apps/one_off/one_off.h"
#include "tools/agentctl/data/db/db.h"
#include "tools/agentctl/data/offsite/index.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/lib/stored_points.h"

#define QUERY_MAX 192
#define SPAN_TEXT 44
#define LAST_WORDS_MAX 200 /* bytes */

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

static bool is_left_folder(const struct survey *survey, const struct listing_item *item)
{
    return item_has_name(item, survey->app) && item->workload[0] == '\0' &&
           strcmp(item->name, survey->stored_name) != 0 && item->copies != NULL;
}

static bool has_stored_dump(const struct survey *survey, const char *entry)
{
    struct point_label label;

    for (const struct listing_entry *copy = survey->timeline.stored.copies; copy; copy = copy->next)
        if (label_read(copy, &label) && label_find_part(&label, entry)->dumped != 0)
            return true;
    return false;
}

static int add_folders(struct survey *survey, struct err *err)
{
    int rc = ERR_NONE;

    for (size_t i = 0; i < survey->list.count && rc == ERR_NONE; i++) {
        const struct listing_item *item = &survey->list.items[i];
        const struct desired_workload *w = desired_workload(survey->desired, item->workload);

        if (survey->is_removed && is_left_folder(survey, item))
            rc = add_part(survey, &(struct part){.name = item->name, .item = *item}, err);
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
    bool is_linked;

    if (app_link_describe(entry, survey->app, &part.link, NULL) != ERR_NONE ||
        tree_get(part.link.spec, "dump") == NULL)
        return ERR_NONE;
    server = desired_workload(survey->desired, part.link.server);
    is_linked = server != NULL && points_include_server(survey->desired, survey->app, server);
    if (!is_linked && !(survey->is_removed && has_stored_dump(survey, entry->key)))
        return ERR_NONE;
    app_link_find_shared(&part.link, survey->desired);
    for (size_t i = survey->list.count; i-- > 0;)
        if (strcmp(survey->list.items[i].workload, part.link.server) == 0)
            part.item = survey->list.items[i];
    return add_part(survey, &part, err);
}

static void ask_for_releases(const struct context *context, const char *app, const char *running,
                             struct client_call *call)
{
    char path[QUERY_MAX];

    snprintf(path, sizeof path, "/v1/releases?app=%.63s", app);
    if (running != NULL)
        text_join(path, sizeof path, "&", "running=%s", running);
    client_begin_get(context, path, call);
}

static int take_releases(struct client_call *call, const json_t *history,
                         struct answer_releases *releases, struct err *err)
{
    json_t *json = client_end_get(call, err);

    *releases = (struct answer_releases){0};
    if (json == NULL)
        return err->code;
    if (!answer_read_releases(json, history, releases))
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

int survey_read_releases(const struct context *context, const char *app, const char *running,
                         struct answer_releases *releases, struct err *err)
{
    struct client_call call;

    ask_for_releases(context, app, running, &call);
    return take_releases(&call, NULL, releases, err);
}

static int read_history(const struct context *context, struct survey *survey, struct err *err)
{
    struct timeline *timeline = &survey->timeline;
    json_t *history = client_end_get(&survey->history_call, err);
    int rc;

    if (history == NULL) {
        json_decref(client_end_get(&survey->releases_call, NULL));
        return err->code;
    }
    rc = take_releases(&survey->releases_call, history, &timeline->releases, err);
    json_decref(history);
    if (rc != ERR_NONE && rc != ERR_NOTFOUND)
        return rc;
    if (survey->desired->offsite != NULL && !survey->is_removed)
        survey->offsite = offsite_fetch_index(context);
    timeline->snapshots = answer_read_index(survey->offsite).snapshots;
    if (timeline->releases.count < GIT_RELEASES_MAX)
        timeline->began = timeline->releases.first_committed;
    return ERR_NONE;
}

static int read_list(const struct context *context, const struct listing *known,
                     struct survey *survey, struct err *err)
{
    struct listing_item *stored = &survey->timeline.stored;

    if (known == NULL)
        return stored_points_fetch(context, survey->app, &survey->list, stored, err);
    if (!listing_read(known->json, &survey->list))
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    *stored = stored_points_find(&survey->list, survey->app);
    return ERR_NONE;
}

static int read_parts(const struct context *context, const struct listing *known,
                      struct survey *survey, struct err *err)
{
    int rc;

    timeline_free(&survey->timeline);
    rc = read_list(context, known, survey, err);
    if (rc == ERR_NONE)
        rc = add_folders(survey, err);
    for (const struct tree_node *entry = survey->catalog.entries.node.first;
         entry != NULL && rc == ERR_NONE; entry = entry->next)
        rc = add_database(survey, entry, err);
    return rc;
}

static int list_points(struct survey *survey, struct err *err)
{
    if (!timeline_list_points(&survey->timeline))
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

int survey_read_data(const struct context *context, struct survey *survey, struct err *err)
{
    int rc = read_parts(context, NULL, survey, err);

    return rc == ERR_NONE ? list_points(survey, err) : rc;
}

static void begin(const struct context *context, const char *app, struct survey_known known,
                  bool may_be_removed, struct survey *survey)
{
    struct err *err = &survey->parts_err;

    survey_free(survey);
    survey->app = app;
    snprintf(survey->stored_name, sizeof survey->stored_name, "%s" POINTS_SUFFIX, app);
    survey->desired = known.running != NULL ? desired_share(known.running)
                                            : fetch_desired(context, "/v1/files", NULL, err);
    if (survey->desired == NULL)
        return;
    survey->is_removed = may_be_removed;
    for (size_t i = 0; i < survey->desired->workload_count; i++)
        if (strcmp(survey->desired->workloads[i].app, app) == 0)
            survey->is_removed = false;
    ask_for_releases(context, app, NULL, &survey->releases_call);
    client_begin_get(context, "/v1/history?limit=200", &survey->history_call);
    err->code = catalog_load(&survey->catalog, err);
    if (err->code == ERR_NONE)
        err->code = read_parts(context, known.list, survey, err);
}

void survey_begin(const struct context *context, const char *app, struct survey_known known,
                  struct survey *survey)
{
    begin(context, app, known, false, survey);
}

int survey_end(const struct context *context, struct survey *survey, struct err *err)
{
    bool has_asked_for_releases = survey->desired != NULL;

    if (has_asked_for_releases && read_history(context, survey, err) != ERR_NONE) {
        timeline_free(&survey->timeline); /* else its parts would seem to have no point */
        return err->code;
    }
    if (survey->parts_err.code == ERR_NONE)
        return list_points(survey, err);
    *err = survey->parts_err;
    return err->code;
}

int survey_read(const struct context *context, const char *app, struct survey *survey,
                struct err *err)
{
    survey_begin(context, app, (struct survey_known){0}, survey);
    return survey_end(context, survey, err);
}

int survey_read_source(const struct context *context, const char *app, struct survey *survey,
                       struct err *err)
{
    begin(context, app, (struct survey_known){0}, true, survey);
    return survey_end(context, survey, err);
}

void survey_free(struct survey *survey)
{
    timeline_free(&survey->timeline);
    desired_free(survey->desired);
    listing_free(&survey->list);
    catalog_free(&survey->catalog);
    answer_free_releases(&survey->timeline.releases);
    json_decref(survey->offsite);
    *survey = (struct survey){0};
}

/* The last whole lines of @fd that fit, as one line. */
static const char *read_last_words(int fd, char text[LAST_WORDS_MAX + 1])
{
    off_t size = lseek(fd, 0, SEEK_END), from = size > LAST_WORDS_MAX ? size - LAST_WORDS_MAX : 0;
    ssize_t len = pread(fd, text, LAST_WORDS_MAX, from);
    const char *first_end;

    while (len > 0 && (text[len - 1] == '\n' || text[len - 1] == '.'))
        len--;
    text[len > 0 ? len : 0] = '\0';
    first_end = strchr(text, '\n');
    for (char *at = text; (at = strchr(at, '\n')) != NULL;)
        *at = ' ';
    return from > 0 && first_end != NULL ? first_end + 1 : text;
}

int points_run_script(const struct context *context, const struct part *part,
                      const struct db_script *script, int *status, struct err *err)
{
    int messages = memfd_create("messages", MFD_CLOEXEC), rc;
    struct db_script quiet = *script;
    char text[LAST_WORDS_MAX + 1];

    *status = -1;
    if (messages < 0)
        return err_errno(err, ERR_IO, errno, "make a file in memory");
    quiet.errors = &messages;
    quiet.output = script->output >= 0 ? script->output : messages;
    rc = db_try_script(context, &part->link, &quiet, status, err);
    if (rc == ERR_NONE && *status != 0)
        rc = err_set(err, ERR_IO, "%s: %s", part->link.server, read_last_words(messages, text));
    close(messages);
    return rc;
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

int survey_read_import(const struct context *context, struct part *part, struct err *err)
{
    const char *script = part_is_folder(part) ? "" : tree_text(part->link.spec, "importTime");
    char app[NODE_NAME_MAX + 2] = {part->link.shared[0] != '\0' ? POINTS_SHARED_MARK : '\0'};
    const char *const argv[] = {"/bin/sh", "-c", script, "sh", app, NULL};
    struct one_off command = {
        .workload = part->link.server, .argv = argv, .input = -1, .needs_no_reader = true};
    char text[SPAN_TEXT] = "";
    int status = 0, rc;

    if (script[0] == '\0')
        return ERR_NONE;
    text_join(app, sizeof app, "", "%s", part->link.app);
    command.output = memfd_create("time", MFD_CLOEXEC);
    if (command.output < 0)
        return err_errno(err, ERR_IO, errno, "make a file in memory");
    rc = one_off_run(context, &command, &status, err);
    if (rc == ERR_NONE && (status != 0 || pread(command.output, text, sizeof text - 1, 0) < 0))
        rc = err_set(err, ERR_IO, "%s does not answer. See: agentctl status", part->link.server);
    close(command.output);
    part->imported = strtoll(text, NULL, 10);
    return rc == ERR_DENIED ? ERR_NONE : rc;
}
