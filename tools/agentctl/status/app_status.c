#include "tools/agentctl/status/app_status.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"
#include "proto/base/trouble_subjects.h"
#include "tools/agentctl/lib/app_revisions.h"

#define SEPARATORS " ,:;()"
#define SHORT_COMMIT 10 /* digits of a commit in an event */

/* An app whose first push has failed has a revision, but no workload. */
static const char *find_app(const json_t *status, const char *name)
{
    const json_t *workloads = json_object_get(status, "apps");
    const json_t *namesake = member_find(workloads, "name", name);

    if (member_find(workloads, "app", name) != NULL || app_revisions_find(status, name) != NULL)
        return name;
    return namesake != NULL ? member_string(namesake, "app") : NULL;
}

/* An instance is "shop.0" or "app/shop.0", and its release step "shop.0.release". */
static bool is_part_of(const char *subject, const char *name)
{
    if (text_starts_with(subject, "app/"))
        subject += strlen("app/");
    return text_starts_with(subject, name) && strcspn(subject, ".") == strlen(name);
}

static bool has_subject(const json_t *app_status, const char *subject)
{
    static const char *const prefixes[] = {
        TROUBLE_CRASHES,       TROUBLE_READ_ONLY,         TROUBLE_WRITES,
        TROUBLE_NEWER_IMAGE,   TROUBLE_RELOCATION,        TROUBLE_OPEN,
        TROUBLE_BYPASS,        TROUBLE_PLAIN_SECRET,      TROUBLE_NEWER_VERSION,
        TROUBLE_IMAGE_UPDATED, TROUBLE_IMAGE_NOT_UPDATED, NULL};
    const json_t *workloads = json_object_get(app_status, "apps");

    for (const char *const *prefix = prefixes; *prefix != NULL; prefix++)
        if (text_starts_with(subject, *prefix))
            subject += strlen(*prefix);
    for (size_t i = 0; i < json_array_size(workloads); i++)
        if (is_part_of(subject, member_string(json_array_get(workloads, i), "name")))
            return true;
    return is_part_of(subject, member_string(app_status, "app"));
}

/* Whether a word of @text is the app, a part of it, or the short id of one of its @releases. */
static bool is_mentioned(const json_t *app_status, const json_t *releases, const char *text)
{
    char word[INSTANCE_MAX];

    for (size_t len; *text != '\0'; text += len + strspn(text + len, SEPARATORS)) {
        len = strcspn(text, SEPARATORS);
        snprintf(word, sizeof word, "%.*s", (int)len, text);
        if (has_subject(app_status, word))
            return true;
        for (size_t i = 0; len == SHORT_COMMIT && i < json_array_size(releases); i++)
            if (text_starts_with(member_string(json_array_get(releases, i), "commit"), word))
                return true;
    }
    return false;
}

bool app_status_has_event(const json_t *app_status, const json_t *releases, const json_t *event)
{
    /* All apps share these subjects, so only a search of the text finds an app's events. */
    static const char *const shared[] = {"commit", "builds", "https", "data", NULL};
    const char *subject = member_string(event, "subject");

    return has_subject(app_status, subject) ||
           (text_list_has(shared, subject) &&
            is_mentioned(app_status, releases, member_string(event, "text")));
}

/* Copies the items of the list @name in @status whose member @key names the app or a part of it. */
static void select_items(const json_t *status, const char *name, const char *key, json_t *selected)
{
    json_t *items = json_array(), *item;
    size_t i;

    json_array_foreach(json_object_get(status, name), i, item)
    {
        if (strcmp(key, "app") == 0 ? member_is(item, key, member_string(selected, "app"))
                                    : has_subject(selected, member_string(item, key)))
            json_array_append(items, item);
    }
    json_object_set_new(selected, name, items);
}

/* The first workload whose problem has @state, or NULL. */
static const json_t *find_problem(const json_t *workloads, const char *state)
{
    for (size_t i = 0; i < json_array_size(workloads); i++)
        if (member_is(json_object_get(json_array_get(workloads, i), "problem"), "state", state))
            return json_array_get(workloads, i);
    return NULL;
}

/* Whether the app's first workload runs, which has its name. It does not need a worker for that. */
static bool still_serves(const json_t *selected)
{
    const json_t *first =
        member_find(json_object_get(selected, "apps"), "name", member_string(selected, "app"));

    return first != NULL && !member_true(first, "off") &&
           !member_is(json_object_get(first, "problem"), "state", "down");
}

static const char *find_crashing(const json_t *selected)
{
    const json_t *troubles = json_object_get(selected, "troubles");

    for (size_t i = 0; i < json_array_size(troubles); i++) {
        const char *subject = member_string(json_array_get(troubles, i), "subject");

        if (text_starts_with(subject, TROUBLE_CRASHES))
            return subject + strlen(TROUBLE_CRASHES);
    }
    return NULL;
}

/* Returns the state of the app, and sets *@detail to a new string that follows its name. */
static const char *judge(const json_t *selected, json_t **detail)
{
    static const char *const states[] = {"down", "degraded", "deploying", NULL};
    const json_t *workloads = json_object_get(selected, "apps"), *workload;
    const char *crashing = find_crashing(selected);
    bool runs = false;
    size_t i;

    for (const char *const *state = states; *state != NULL; state++) {
        bool is_partial = strcmp(*state, "down") == 0 && still_serves(selected);
        const char *own = is_partial ? "degraded" : *state, *reason;

        workload = find_problem(workloads, *state);
        if (workload == NULL)
            continue;
        reason = member_string(
            member_find(json_object_get(workload, "instances"), "state", "waiting"), "reason");
        *detail =
            json_sprintf("is %s: its workload %s has %s%s%s", own, member_string(workload, "name"),
                         member_string(json_object_get(workload, "problem"), "message"),
                         reason[0] != '\0' ? "; " : "", reason);
        return own;
    }
    if (crashing != NULL) {
        *detail = json_sprintf("is degraded: %s keeps crashing", crashing);
        return "degraded";
    }
    json_array_foreach(workloads, i, workload) runs = runs || !member_true(workload, "off");
    if (app_revisions_find_state(selected, "failed") != NULL) {
        *detail = json_string(runs ? "runs, but its last change has failed"
                                   : "does not run, and its last change has failed");
        return runs ? "degraded" : "down";
    }
    if (app_revisions_are_open(selected)) {
        *detail = json_string("is deploying");
        return "deploying";
    }
    *detail = json_string(runs                             ? "is healthy"
                          : json_array_size(workloads) > 0 ? "is stopped"
                                                           : "has no workload");
    return runs ? "healthy" : "off";
}

json_t *app_status_select(const json_t *status, const char *name, struct err *err)
{
    static const struct {
        const char *name, *key;
    } lists[] = {{"apps", "app"},      {"revisions", "app"}, {"drift", "app"},
                 {"data", "instance"}, {"pairs", "name"},    {"troubles", "subject"}};
    const char *app = find_app(status, name);
    json_t *selected, *detail;

    if (app == NULL) {
        err_set(err, ERR_NOTFOUND, "there is no app %.63s. See agentctl apps", name);
        return NULL;
    }
    selected = json_pack("{s:s, s:n, s:n}", "app", app, "state", "headline");
    if (selected == NULL) {
        err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        return NULL;
    }
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        select_items(status, lists[i].name, lists[i].key, selected);
    json_object_set_new(selected, "state", json_string(judge(selected, &detail)));
    json_object_set_new(
        selected, "headline",
        json_sprintf("%s %s", app, detail != NULL ? json_string_value(detail) : ""));
    json_object_set(selected, "summary", json_object_get(status, "summary"));
    json_decref(detail);
    return selected;
}
