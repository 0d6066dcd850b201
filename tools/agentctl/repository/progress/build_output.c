#include "tools/agentctl/repository/progress/build_output.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/desired.h"
#include "agent/sys/os_clock.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define POLL_MS 500
#define PATH_SIZE 320

struct build_output {
    const struct context *context;
    struct desired *desired; /* of the commit; loaded when a new workload is built */
    bool is_loaded;
    json_t *followed;             /* by the build's id: the offset in its log, until it has ended */
    char node[NODE_NAME_MAX + 1]; /* whose logs are shown; "": none so far */
    char last[PATH_SIZE];         /* the id of the build that printed last */
    bool has_last_failed;
    bool seeks_maker; /* a node has left the build of an image to another */
    mono_t due;
};

struct build_output *build_output_new(const struct context *context)
{
    struct build_output *output = malloc(sizeof *output);

    if (output != NULL)
        *output = (struct build_output){.context = context, .followed = json_object()};
    return output;
}

void build_output_free(struct build_output *output)
{
    if (output == NULL)
        return;
    desired_free(output->desired);
    json_decref(output->followed);
    free(output);
}

/* The agent names the app only of a workload that is applied already. NULL: it has none. */
static const char *find_app(struct build_output *output, const json_t *record, const json_t *build)
{
    const struct desired_workload *w;
    char path[PATH_SIZE];
    struct err err;

    if (!member_is(build, "app", ""))
        return member_string(build, "app");
    if (!output->is_loaded) {
        snprintf(path, sizeof path, "/v1/files?rev=%.40s", member_string(record, "commit"));
        output->desired = fetch_desired(output->context, path, NULL, &err);
        output->is_loaded = true;
    }
    w = desired_workload(output->desired, member_string(build, "workload"));
    return w != NULL ? w->app : NULL;
}

static bool is_of_commit(struct build_output *output, const json_t *record, const json_t *build)
{
    const char *only = getenv(LIMITED_KEY_VARIABLE), *app = find_app(output, record, build);

    if (app == NULL || (only != NULL && strcmp(app, only) != 0))
        return false;
    return verdict_has_app(record, app);
}

/* A progress bar draws its line again after each carriage return: only the last version counts. */
static void put_lines(const char *log, struct text *out)
{
    while (*log != '\0') {
        size_t len = strcspn(log, "\n"), end = len, start;

        while (end > 0 && log[end - 1] == '\r')
            end--;
        for (start = end; start > 0 && log[start - 1] != '\r';)
            start--;
        verdict_put_log_line(VERDICT_PREFIX, log + start, log + end, out);
        log += len + (log[len] == '\n');
    }
}

/* Appends the part of the log at *@offset, and moves that. False: there is no more now. */
static bool put_part(struct build_output *output, const json_t *build, json_int_t *offset,
                     struct text *out)
{
    const char *id = member_string(build, "id"), *node = member_string(build, "node");
    char path[PATH_SIZE];
    json_t *part;
    bool is_new;

    snprintf(path, sizeof path, "/v1/builds/log?node=%.64s&id=%.128s&from=%lld", node, id,
             (long long)*offset);
    part = client_get(output->context, path, NULL);
    is_new = part != NULL && member_integer(part, "next") != *offset;
    if (is_new) {
        if (strcmp(output->last, id) != 0)
            text_put(out, VERDICT_PREFIX "  the build of %s on %s:\n",
                     member_string(build, "workload"), node);
        snprintf(output->last, sizeof output->last, "%s", id);
        snprintf(output->node, sizeof output->node, "%s", node);
        put_lines(member_string(part, "log"), out);
        *offset = member_integer(part, "next");
    }
    json_decref(part);
    return is_new;
}

static void follow_build(struct build_output *output, const json_t *build, struct text *out)
{
    const char *id = member_string(build, "id");
    json_int_t offset = member_integer(output->followed, id);

    while (put_part(output, build, &offset, out))
        ;
    if (strcmp(output->last, id) == 0)
        output->has_last_failed = member_is(build, "state", "failed");
    if (member_is(build, "state", "building"))
        json_object_set_new(output->followed, id, json_integer(offset));
    else
        json_object_del(output->followed, id);
}

/* The log of a build that was never seen running may be that of an earlier push. */
static bool has_news(const struct build_output *output, const json_t *build)
{
    return member_is(build, "state", "building") ||
           json_object_get(output->followed, member_string(build, "id")) != NULL;
}

/* Leaves out the finished builds, but for those that are followed. */
static json_t *fetch_builds(const struct build_output *output, const char *node)
{
    struct text path = {0};
    json_t *list, *offset;
    const char *id;

    text_put(&path, "/v1/builds?node=%.64s&unfinishedOr=", node);
    json_object_foreach(output->followed, id, offset) text_put(&path, "%s,", id);
    list = path.failed ? NULL : client_get(output->context, path.data, NULL);
    text_free(&path);
    return list;
}

/* Returns whether @node has a build of the commit that is shown, or will be. */
static bool poll_node(struct build_output *output, const json_t *record, const char *node,
                      struct text *out)
{
    json_t *list = fetch_builds(output, node);
    const json_t *build;
    bool has_build = false;
    size_t i;

    json_array_foreach(json_object_get(list, "items"), i, build)
    {
        bool is_shown = has_news(output, build);

        if (member_true(build, "fromPeer")) {
            output->seeks_maker |= is_shown && is_of_commit(output, record, build);
            continue;
        }
        if ((!is_shown && !member_is(build, "state", "queued")) ||
            !is_of_commit(output, record, build))
            continue;
        has_build = true;
        if (is_shown)
            follow_build(output, build, out);
    }
    json_decref(list);
    return has_build;
}

void build_output_poll(struct build_output *output, const json_t *status, const json_t *record,
                       struct text *out)
{
    const char *self = member_string(json_object_get(status, "self"), "name");
    bool is_last = verdict_read(record) != VERDICT_PENDING;
    char first[NODE_NAME_MAX + 1];
    const json_t *node;
    bool has_build;
    size_t i;

    if (output == NULL || (!is_last && !mono_reached(os_clock_now(), output->due)))
        return;
    output->due = mono_add(os_clock_now(), POLL_MS);
    output->seeks_maker = false;
    snprintf(first, sizeof first, "%s", output->node[0] != '\0' ? output->node : self);
    has_build = poll_node(output, record, first, out);
    if ((has_build || output->node[0] != '\0') && !output->seeks_maker)
        return;
    json_array_foreach(json_object_get(status, "nodes"), i, node)
    {
        bool is_at_gate =
            verdict_names(verdict_state(node), "next", member_string(record, "commit"));

        if (is_at_gate && !member_is(node, "name", first) &&
            poll_node(output, record, member_string(node, "name"), out))
            return;
    }
}

const char *build_output_shown_failure(const struct build_output *output)
{
    return output != NULL && output->has_last_failed ? output->last : "";
}
