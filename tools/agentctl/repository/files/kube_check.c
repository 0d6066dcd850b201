#include "tools/agentctl/repository/files/kube_check.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/desired.h"
#include "agent/sys/os_child.h"
#include "tools/agentctl/lib/agentctl.h"

#define OUTPUT_MAX ((size_t)1 << 20)

json_t *kube_check(const char *const words[KUBE_CHECK_WORDS], int timeout_ms)
{
    char path[PATH_MAX], *rest, *line;
    const char *const argv[] = {path, words[0], words[1], words[2], words[3], words[4], NULL};
    const struct child_spec spec = {
        .argv = argv, .output_max = OUTPUT_MAX, .timeout_ms = timeout_ms};
    struct child_result result;
    struct err ignored;
    json_t *summary;

    find_helper_program("agent-kube", path);
    if (child_run(&spec, &result, &ignored) != ERR_NONE)
        return NULL;
    summary = json_pack("{s:i, s:[], s:[], s:[]}", "objects", 0, "warning", "note", "unsupported");
    rest = result.output;
    while ((line = strsep(&rest, "\n")) != NULL) {
        const char *what = strsep(&line, " ");
        if (line == NULL)
            continue;
        if (strcmp(what, "objects") == 0) {
            json_object_set_new(summary, what, json_integer(strtol(line, NULL, 10)));
            json_object_set_new(summary, "more", json_boolean(strchr(line, '+') != NULL));
        } else {
            json_array_append_new(json_object_get(summary, what), json_string(line));
        }
    }
    child_result_free(&result);
    return summary;
}

size_t kube_check_count(const json_t *result)
{
    return json_array_size(json_object_get(result, "unsupported"));
}

void kube_check_print_unsupported(const json_t *result, const char *prefix)
{
    const json_t *item;
    size_t at;

    json_array_foreach(json_object_get(result, "unsupported"), at, item)
    {
        fprintf(stderr, "%swarning: %s\n", prefix, json_string_value(item));
    }
    if (kube_check_count(result) > 0)
        fprintf(stderr, "%snote: " KUBE_CHECK_FIX "\n", prefix);
}

void kube_check_format_count(size_t count, char text[KUBE_CHECK_COUNT_TEXT])
{
    text[0] = '\0';
    if (count > 0)
        snprintf(text, KUBE_CHECK_COUNT_TEXT, "%zu %s of Flux %s not supported", count,
                 count == 1 ? "feature" : "features", count == 1 ? "is" : "are");
}

void kube_check_list_waiting(const json_t *status, struct text *names)
{
    json_t *seen = json_object();
    const json_t *item;
    size_t at;

    json_array_foreach(json_object_get(status, "waitingForK3s"), at, item)
    {
        char app[NODE_NAME_MAX + 1];

        if (!desired_app_of_path(member_string(item, "file"), app) || json_object_get(seen, app))
            continue;
        json_object_set_new(seen, app, json_true());
        text_put(names, "%s%s", names->size > 0 ? ", " : "", app);
    }
    json_decref(seen);
}

void kube_check_print_waiting(const json_t *status, const char *prefix)
{
    struct text names = {0};

    kube_check_list_waiting(status, &names);
    if (names.size > 0)
        fprintf(stderr,
                "%swarning: the Kubernetes manifests of these apps do not run, because no Pi runs "
                "k3s: %s\n"
                "%snote: docs/reference/k3s/running.md says how to install k3s. The command add "
                "lists the servers that run without it\n",
                prefix, names.data, prefix);
    text_free(&names);
}
