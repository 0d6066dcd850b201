#include "agent/k3s/uv_kube_runner.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/k3s/install/plan.h"
#include "agent/k3s/uv_k3s_keys.h"
#include "proto/base/shorten.h"

#define PARTS_MAX 9

/* ---- output of agent-kube ---- */

/* Returns the slot of @name, or else a free slot, or NULL if the table is full. */
static char *find_slot(struct kube_runner *kube, const char *name)
{
    char *slot = NULL;

    for (size_t i = 0; i < DESIRED_REPORTED_MAX; i++) {
        if (strcmp(kube->names[i], name) == 0)
            return kube->names[i];
        if (slot == NULL && kube->names[i][0] == '\0')
            slot = kube->names[i];
    }
    return slot;
}

static void forget_object(struct kube_runner *kube, char *name)
{
    struct node_event event = {.type = NODE_OBJECT, .object.gone = true};

    snprintf(event.object.name, sizeof event.object.name, "%s", name);
    name[0] = '\0';
    queue_submit(kube->queue, &event);
}

static void forget_objects(struct kube_runner *kube)
{
    for (size_t i = 0; i < DESIRED_REPORTED_MAX; i++)
        if (kube->names[i][0] != '\0')
            forget_object(kube, kube->names[i]);
}

static void format_name(char *const parts[], char name[RECORD_KEY_MAX])
{
    snprintf(name, RECORD_KEY_MAX, "%s/%s/%s", parts[1], parts[2], parts[3]);
}

static void handle_object(struct kube_runner *kube, char *const parts[])
{
    static const struct {
        const char *name;
        uint8_t state;
    } states[] = {{"waiting", VALUE_WAITING}, {"starting", VALUE_STARTING},
                  {"ready", VALUE_READY},     {"backoff", VALUE_BACKOFF},
                  {"refused", VALUE_FAILED},  {"failed", VALUE_FAILED}};
    struct node_event event = {.type = NODE_OBJECT};
    struct value_object *value = &event.object.value;
    long ready = strtol(parts[6], NULL, 10), wanted = strtol(parts[7], NULL, 10);
    char *slot;

    format_name(parts, event.object.name);
    slot = find_slot(kube, event.object.name);
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++)
        if (strcmp(parts[5], states[i].name) == 0)
            value->state = states[i].state;
    if (slot == NULL || value->state == 0)
        return;
    snprintf(slot, RECORD_KEY_MAX, "%s", event.object.name);
    /* An object without pods counts as one replica. */
    value->wanted = wanted >= 0 ? (uint32_t)wanted : 1;
    value->ready = wanted >= 0 && ready >= 0 ? (uint32_t)ready : value->state == VALUE_READY;
    snprintf(value->app, sizeof value->app, "%s", parts[4]);
    snprintf(value->why, sizeof value->why, "%s", parts[8]);
    queue_submit(kube->queue, &event);
}

static void handle_commit(struct kube_runner *kube, char *const parts[])
{
    static const char *const states[] = {[VALUE_K3S_AWAY] = "away",
                                         [VALUE_K3S_STARTING] = "starting",
                                         [VALUE_K3S_READY] = "ready",
                                         [VALUE_K3S_FAILED] = "failed"};
    struct node_event event = {.type = NODE_K3S};

    snprintf(event.k3s.commit, sizeof event.k3s.commit, "%s", parts[1]);
    for (unsigned i = VALUE_K3S_AWAY; i <= VALUE_K3S_FAILED; i++)
        if (strcmp(parts[2], states[i]) == 0)
            event.k3s.state = (uint8_t)i;
    event.k3s.ready = (uint32_t)strtoul(parts[3], NULL, 10);
    event.k3s.objects = (uint32_t)strtoul(parts[4], NULL, 10);
    snprintf(event.k3s.why, sizeof event.k3s.why, "%s", parts[5]);
    queue_submit(kube->queue, &event);
}

/* Reports @what as a problem in the cluster's status. "" clears it. */
static void set_trouble(struct kube_runner *kube, const char *what)
{
    queue_trouble(kube->queue, "k3s-objects", what);
}

static void set_node_trouble(struct kube_runner *kube, const char *name, const char *what)
{
    char subject[RECORD_KEY_MAX];

    snprintf(subject, sizeof subject, K3S_NODE_TROUBLE "%.63s", name);
    queue_trouble(kube->queue, subject, what);
}

static void forget_node_troubles(struct kube_runner *kube)
{
    struct status *status = self_status(kube->self);
    size_t len = strlen(K3S_NODE_TROUBLE);

    for (size_t i = 0; status != NULL && i < status->trouble_count; i++)
        if (strncmp(status->troubles[i].subject, K3S_NODE_TROUBLE, len) == 0)
            set_node_trouble(kube, status->troubles[i].subject + len, "");
    status_free(status);
}

static void log_event(struct kube_runner *kube, const char *severity, const char *text)
{
    journal_report(kube->journal,
                   strcmp(severity, "error") == 0     ? EFFECT_ERROR
                   : strcmp(severity, "warning") == 0 ? EFFECT_WARNING
                                                      : EFFECT_INFO,
                   "k3s", "%s", text);
}

/* Stores @pod ("NAMESPACE\tNAME\t…") in the pod table, or removes it if it is @gone. */
static void handle_pod(struct kube_runner *kube, const char *pod, bool gone)
{
    size_t len = strcspn(pod, "\t"), slot = KUBE_PODS_MAX;

    len += pod[len] == '\t';
    len += strcspn(pod + len, "\t");
    for (size_t i = KUBE_PODS_MAX; i-- > 0;)
        if (kube->pods[i] == NULL) {
            slot = i;
        } else if (strncmp(kube->pods[i], pod, len) == 0 && kube->pods[i][len] == '\t') {
            slot = i;
            break;
        }
    if (slot == KUBE_PODS_MAX)
        return;
    free(kube->pods[slot]);
    kube->pods[slot] = gone ? NULL : strdup(pod);
}

static void forget_pods(struct kube_runner *kube)
{
    for (size_t i = 0; i < KUBE_PODS_MAX; i++) {
        free(kube->pods[i]);
        kube->pods[i] = NULL;
    }
}

static void on_line(void *context, const char *line)
{
    struct kube_runner *kube = context;
    char copy[HELPER_LINE_MAX], name[RECORD_KEY_MAX], *rest = copy, *parts[PARTS_MAX];
    size_t count = 0;

    snprintf(copy, sizeof copy, "%s", line);
    while (count < PARTS_MAX && (parts[count] = strsep(&rest, "\t")) != NULL)
        count++;
    if (!kube->runs)
        return;
    if (count == 9 && strcmp(parts[0], "object") == 0) {
        handle_object(kube, parts);
    } else if (count == 4 && strcmp(parts[0], "gone") == 0) {
        format_name(parts, name);
        for (size_t i = 0; i < DESIRED_REPORTED_MAX; i++)
            if (strcmp(kube->names[i], name) == 0)
                forget_object(kube, kube->names[i]);
    } else if (count == 6 && strcmp(parts[0], "commit") == 0) {
        handle_commit(kube, parts);
    } else if (count == 3 && strcmp(parts[0], "event") == 0) {
        log_event(kube, parts[1], parts[2]);
    } else if (count == 2 && strcmp(parts[0], "trouble") == 0) {
        set_trouble(kube, parts[1]);
    } else if (count == 3 && strcmp(parts[0], "node") == 0) {
        set_node_trouble(kube, parts[1], parts[2]);
    } else if (count == 9 && strcmp(parts[0], "pod") == 0) {
        handle_pod(kube, line + strlen("pod\t"), false);
    } else if (count == 3 && strcmp(parts[0], "unpod") == 0) {
        handle_pod(kube, line + strlen("unpod\t"), true);
    } else {
        kube_services_handle_line(&kube->services, parts, count);
    }
}

/* ---- input to agent-kube ---- */

/* Returns whether @line has been sent. It includes both newlines: "\nnode pi1 alive\n". */
static bool was_sent(const struct kube_runner *kube, const char *line, size_t len)
{
    for (const char *at = kube->sent; at != NULL; at = strstr(at + 1, "\n"))
        if (strncmp(at, line, len) == 0)
            return true;
    return false;
}

/* Extracts the app's name: "web" from "apps/web/api.yaml". */
static bool get_app_name(const char *file, char app[NODE_NAME_MAX + 1])
{
    size_t len = strncmp(file, "apps/", 5) == 0 ? strcspn(file + 5, "/") : 0;

    snprintf(app, NODE_NAME_MAX + 1, "%.*s", (int)len, file + 5);
    return len > 0 && len <= NODE_NAME_MAX;
}

/* Writes the default drift mode and a line for each app that is suspended or has another mode. All
 * lines carry the same hash, which changes when any of them does. */
static void write_policy(const struct kube_runner *kube, const struct desired *desired,
                         struct text *lines)
{
    static const char *const modes[] = {[DESIRED_DRIFT_CORRECT] = "correct",
                                        [DESIRED_DRIFT_WARN] = "warn",
                                        [DESIRED_DRIFT_OFF] = "off"};
    char app[NODE_NAME_MAX + 1], begin[NODE_NAME_MAX + 3];
    struct text all = {0};
    uint64_t number;

    text_put(&all, "\n* - %s", modes[desired->sync.drift]);
    for (size_t i = 0; i < desired->foreign_count && !all.failed; i++) {
        const struct suspension *suspended;
        enum desired_drift drift;
        if (!get_app_name(desired->foreign[i].file, app))
            continue;
        suspended = node_suspended(kube->self->node, app);
        drift = suspended != NULL ? DESIRED_DRIFT_CORRECT : desired_drift(desired, app);
        snprintf(begin, sizeof begin, "\n%s ", app);
        if ((suspended != NULL || drift != desired->sync.drift) && strstr(all.data, begin) == NULL)
            text_put(&all, "%s%s %s", begin,
                     suspended != NULL && suspended->value.commit[0] != '\0'
                         ? suspended->value.commit
                         : "-",
                     modes[drift]);
    }
    if (all.failed) {
        lines->failed = true;
        return;
    }
    number = hash64_string(all.data);
    for (const char *line = all.data + 1; line != NULL; line = strchr(line, '\n')) {
        line += *line == '\n';
        text_put(lines, "policy %016" PRIx64 " %.*s\n", number, (int)strcspn(line, "\n"), line);
    }
    text_free(&all);
}

/* Sends agent-kube the lines that have changed. */
static void send_changes(struct kube_runner *kube)
{
    const struct desired *desired = node_desired(kube->self->node);
    struct text now = {0}, changes = {0};

    kube->number = node_number(kube->self->node);
    if (desired == NULL || !kube->runs)
        return;
    kube_send_age_keys(kube->helper, &kube->self->identity, desired, kube->journal,
                       &kube->keys_sent);
    text_put(&now, "\n");
    write_policy(kube, desired, &now);
    text_put(&now, "commit %s %s%s\n", desired->k3s_commit, desired->cluster_name,
             desired->sync.applier == DESIRED_APPLIER_FLUX ? " flux" : "");
    kube_services_write_lines(&kube->services, &now);
    for (const char *line = now.data, *end; !now.failed && line[1] != '\0'; line = end) {
        end = strchr(line + 1, '\n');
        if (!was_sent(kube, line, (size_t)(end - line) + 1))
            text_put(&changes, "%.*s", (int)(end - line), line + 1);
    }
    if (now.failed || changes.failed ||
        (changes.size > 0 &&
         uv_helper_write(kube->helper, changes.data, changes.size) != ERR_NONE)) {
        text_free(&now); /* out of memory: the next step or restart sends the lines */
    } else {
        free(kube->sent);
        kube->sent = now.data;
    }
    text_free(&changes);
}

static bool is_leased(const struct kube_runner *kube)
{
    return !mono_is_zero(kube->until) && !mono_is_never(kube->until);
}

/* If sending fails, agent-kube is killed when its previous lease term expires. */
static void send_lease(const struct kube_runner *kube)
{
    char line[32];
    int len = snprintf(line, sizeof line, "until %" PRId64 "\n", kube->until.ms);

    if (is_leased(kube))
        (void)uv_helper_write(kube->helper, line, (size_t)len);
}

static void on_started(void *context)
{
    struct kube_runner *kube = context;

    forget_pods(kube);
    forget_objects(kube);
    forget_node_troubles(kube);
    free(kube->sent);
    kube->sent = NULL;
    kube->keys_sent = 0;
    kube_services_begin(&kube->services);
    send_lease(kube);
    send_changes(kube);
}

/* While agent-kube is down, commits do not wait for their Kubernetes objects. */
static void on_ended(void *context, const char *why)
{
    const struct node_event away = {.type = NODE_K3S, .k3s.state = VALUE_K3S_AWAY};
    struct kube_runner *kube = context;
    char what[VALUE_REASON_MAX];

    shorten_format(what, sizeof what, "k3s manifests are not applied: agent-kube: %s", why);
    set_trouble(kube, what);
    queue_submit(kube->queue, &away);
}

int kube_runner_open(struct kube_runner *kube, struct err *err)
{
    const struct uv_helper_config config = {
        .started = on_started, .output = on_line, .ended = on_ended, .context = kube};

    return uv_helper_create(kube->self->loop, &config, &kube->helper, err);
}

/* ---- starting and stopping ---- */

/* With a K3s document, agent-kube runs on the lease holder. Without one, it runs wherever a k3s
 * that predates Covey has written a kubeconfig. */
static bool is_wanted(const struct kube_runner *kube)
{
    const struct desired *desired = node_desired(kube->self->node);

    if (desired == NULL)
        return false;
    return desired->k3s_count > 0 ? !mono_is_zero(kube->until)
                                  : access(kube->self->config->kubeconfig, F_OK) == 0;
}

void kube_find_k3s(const struct config *config, char path[4096])
{
    const char *from = config->workload_path;

    for (size_t len; *from != '\0'; from += len + (from[len] == ':')) {
        len = strcspn(from, ":");
        snprintf(path, 4096, "%.*s/k3s", (int)len, from);
        if (access(path, X_OK) == 0)
            return;
    }
    snprintf(path, 4096, "k3s");
}

/* Stops agent-kube. @successor is true if another node takes over. */
static void stop_helper(struct kube_runner *kube, bool successor)
{
    const struct node_event none = {.type = NODE_K3S};

    (void)uv_helper_run(kube->helper, NULL, NULL);
    if (!kube->runs)
        return;
    kube->runs = false;
    forget_pods(kube);
    kube_services_end(&kube->services, successor);
    forget_objects(kube);
    forget_node_troubles(kube);
    queue_submit(kube->queue, &none);
    set_trouble(kube, "");
}

void kube_runner_sync(struct kube_runner *kube)
{
    const struct config *config = kube->self->config;
    char folder[4096], k3s[4096], agent[4096];
    const char *leased = is_leased(kube) ? "leased" : NULL;
    const char *const args[] = {
        kube->program, config->repository.path, folder, config->kubeconfig, k3s, agent, leased,
        NULL};
    const struct node_event begins = {.type = NODE_K3S, .k3s.state = VALUE_K3S_STARTING};
    struct err err;

    if (kube->helper == NULL || kube->self->node == NULL || kube->self->stopping)
        return;
    if (!is_wanted(kube)) {
        stop_helper(kube, node_desired(kube->self->node) != NULL &&
                              node_desired(kube->self->node)->k3s_count > 0);
        return;
    }
    snprintf(folder, sizeof folder, "%.4000s/k3s-objects", config->run_dir);
    snprintf(agent, sizeof agent, "%.4000s/agent.sock", config->run_dir);
    kube_find_k3s(config, k3s);
    if (!kube->runs) /* a commit must not count as healthy before agent-kube has checked it */
        queue_submit(kube->queue, &begins);
    kube->runs = true;
    if (uv_helper_run(kube->helper, args, &err) != ERR_NONE)
        journal_report(kube->journal, EFFECT_ERROR, "k3s", "%s", err.text);
    send_changes(kube);
}

void kube_runner_set_lease(struct kube_runner *kube, mono_t until)
{
    bool was = is_leased(kube);

    kube->until = until;
    if (was && is_leased(kube))
        send_lease(kube);
    else
        kube_runner_sync(kube);
}

void kube_runner_address_moved(struct kube_runner *kube)
{
    kube->number = 0;
}

void kube_runner_poll(struct kube_runner *kube)
{
    if (kube->runs && node_number(kube->self->node) != kube->number)
        send_changes(kube);
}

void kube_runner_close(struct kube_runner *kube)
{
    forget_pods(kube);
    free(kube->sent);
    kube->sent = NULL;
    uv_helper_close(kube->helper);
    kube->helper = NULL;
    kube->runs = false;
}
