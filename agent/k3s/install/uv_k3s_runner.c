#include "agent/k3s/install/uv_k3s_runner.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/k3s/storage/os_storage.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "proto/base/shorten.h"

/* Polls, 5 s apart, to wait for the join token before reporting a problem. A restarted agentd does
 * not have the token yet; k3s keeps running meanwhile. */
#define TOKEN_GRACE_POLLS 2
/* Consecutive polls in which all earlier nodes must be idle before this one upgrades. A node that
 * has just received a commit needs a moment to report that it is upgrading. */
#define IDLE_POLLS 2
#define TOKEN_REFRESH_MS 60000

/* Reports @what as a problem in the cluster's status. NULL clears it. */
static void set_trouble(struct k3s_runner *k3s, const char *what)
{
    queue_trouble(k3s->queue, "k3s", what);
}

/* ---- output of agent-k3s ---- */

static void handle_warning(struct k3s_runner *k3s, const char *line)
{
    for (enum k3s_warning i = 0; i < K3S_WARNINGS; i++) {
        const char *subject = k3s_warning_subject(i);
        size_t len = strlen(subject);

        if (strncmp(line, subject, len) == 0 && line[len] == ' ')
            queue_trouble(k3s->queue, subject, line + len + 1);
    }
}

static void on_line(void *context, const char *line)
{
    struct k3s_runner *k3s = context;
    bool as_it_is = strcmp(line, "as it is") == 0;

    if (strncmp(line, "? ", 2) == 0) {
        handle_warning(k3s, line + 2);
        return;
    }
    set_trouble(k3s, strncmp(line, "! ", 2) == 0 ? line + 2 : NULL);
    if (as_it_is && !k3s->as_it_is)
        journal_report(k3s->journal, EFFECT_INFO, "k3s",
                       "k3s was already installed and keeps its own configuration");
    k3s->as_it_is = as_it_is;
    k3s->ready = as_it_is || strcmp(line, "ok") == 0;
}

static void on_ended(void *context, const char *why)
{
    char what[VALUE_REASON_MAX];

    shorten_format(what, sizeof what, "k3s is not managed: agent-k3s: %s", why);
    set_trouble(context, what);
}

static void on_may_start(void *context)
{
    struct k3s_runner *k3s = context;

    if (!k3s->self->stopping)
        k3s_runner_sync(k3s);
}

int k3s_runner_open(struct k3s_runner *k3s, struct err *err)
{
    const struct uv_helper_config config = {.output = on_line, .ended = on_ended, .context = k3s};

    k3s->jobs.may_start = on_may_start;
    k3s->jobs.context = k3s;
    k3s->join.wire = k3s->wire;
    k3s->join.changed = on_may_start;
    k3s->join.context = k3s;
    return uv_helper_create(k3s->self->loop, &config, &k3s->helper, err);
}

/* ---- the first server ---- */

const struct status_node *k3s_server(const struct desired *desired, const struct status *status,
                                     bool alive)
{
    const char *const *servers =
        desired != NULL && desired->k3s_count > 0 ? desired->k3s[0].servers : NULL;

    for (; servers != NULL && *servers != NULL; servers++) {
        const struct status_node *node = k3s_find_node(status, *servers);

        if (!alive || (node != NULL && node->state == STATUS_ALIVE))
            return node;
    }
    return NULL;
}

const char *k3s_node_problem(const struct status *status, const char *name)
{
    size_t len = strlen(K3S_NODE_TROUBLE);

    for (size_t i = 0; i < status->trouble_count; i++)
        if (strncmp(status->troubles[i].subject, K3S_NODE_TROUBLE, len) == 0 &&
            strcmp(status->troubles[i].subject + len, name) == 0)
            return status->troubles[i].value.what;
    return NULL;
}

/* ---- rolling upgrades ---- */

/* Counts the nodes that upgrade before this one. Sets *@busy if one of them is not alive, is on
 * another commit or has not finished with k3s. */
static size_t count_before(const struct k3s_runner *k3s, const struct status *status, bool *busy)
{
    const struct desired *desired = node_desired(k3s->self->node);
    const char *self = k3s->self->name;
    size_t count = 0;

    *busy = false;
    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *node = &status->nodes[i];
        if (node->self || !k3s_goes_before(desired, node->name, self))
            continue;
        count++;
        *busy = *busy || node->state != STATUS_ALIVE ||
                strcmp(node->commit.commit, desired->commit) != 0;
    }
    for (size_t i = 0; i < status->trouble_count; i++) {
        const struct status_trouble *trouble = &status->troubles[i];

        if (strcmp(trouble->subject, "k3s") == 0 ||
            strcmp(trouble->subject, k3s_warning_subject(K3S_WARNING_UPGRADE)) == 0)
            *busy = *busy || k3s_goes_before(desired, trouble->node_name, self);
    }
    return count;
}

/* Returns whether this node may install @version. Once it may, that holds until the desired version
 * changes. */
static bool may_install(struct k3s_runner *k3s, const char *version)
{
    uint64_t wanted = version != NULL ? hash64_string(version) : 0;
    struct status *status;
    bool busy;
    size_t before;

    if (version == NULL || k3s->allowed_version == wanted)
        return true;
    status = self_status(k3s->self);
    if (status == NULL)
        return false;
    before = count_before(k3s, status, &busy);
    status_free(status);
    k3s->idle_polls = busy ? 0 : k3s->idle_polls + 1;
    if (before > 0 && k3s->idle_polls < IDLE_POLLS)
        return false;
    k3s->idle_polls = 0;
    k3s->allowed_version = wanted;
    return true;
}

/* ---- desired state of this node ---- */

static void run_helper(struct k3s_runner *k3s, const struct k3s_view *view)
{
    char path[4096], hash[20];
    char *text = k3s_config(view);
    const char *version = view->document->version;
    const char *const args[] = {k3s->program,
                                view->role == K3S_AGENT ? "agent" : "server",
                                path,
                                hash,
                                version != NULL ? version : "",
                                may_install(k3s, version) ? "go" : "wait",
                                k3s->self->config->run_dir,
                                k3s->self->config->state_dir,
                                NULL};
    uint64_t wanted = text != NULL ? hash64_string(text) : 0;
    struct err err;
    int rc = text != NULL ? ERR_NONE : err_set(&err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));

    snprintf(path, sizeof path, "%.4000s/k3s.yaml", k3s->self->config->run_dir);
    snprintf(hash, sizeof hash, "%016llx", (unsigned long long)wanted);
    if (text != NULL && k3s->written != wanted)
        rc = os_file_replace(AT_FDCWD, path, text, strlen(text), 0600, OS_VOLATILE, &err);
    if (rc == ERR_NONE)
        k3s->written = wanted;
    if (rc == ERR_NONE)
        rc = uv_helper_run(k3s->helper, args, &err);
    k3s->runs = rc == ERR_NONE;
    k3s->waited = 0;
    if (rc != ERR_NONE)
        journal_report(k3s->journal, EFFECT_ERROR, "k3s", "%s", err.text);
    free(text);
}

static size_t find_vips(const struct k3s_runner *k3s, struct addr vips[DESIRED_VIPS_MAX])
{
    const struct desired *desired = node_desired(k3s->self->node);
    size_t count = 0;

    for (size_t i = 0; i < desired->vip_count; i++) {
        const struct addr *vip = node_vip_address(k3s->self->node, &desired->vips[i]);
        if (vip->family == 4 && !desired->vips[i].pair)
            vips[count++] = *vip;
    }
    return count;
}

/* Also true while a join is under way: k3s creates its files before it is a member of etcd. */
static bool lacks_datastore(const struct k3s_runner *k3s)
{
    return (k3s->join.token[0] != '\0' && !k3s->ready) ||
           (access(K3S_SERVER_DIR "/db/etcd/member", F_OK) != 0 &&
            access(K3S_SERVER_DIR "/db/state.db", F_OK) != 0);
}

/* The first of several servers creates the cluster only if no other one has it. With a new card it
 * joins them instead. */
static void start_first_of_several(struct k3s_runner *k3s, struct k3s_view *view)
{
    struct status *status = self_status(k3s->self);
    enum k3s_cluster cluster = K3S_CLUSTER_UNKNOWN;
    const struct status_node *server = NULL;

    if (status != NULL) {
        cluster = k3s_join_find_cluster(&k3s->join, view->document->servers, status);
        server = k3s_find_node(status, k3s->join.server);
    }
    if (cluster == K3S_CLUSTER_NONE) {
        run_helper(k3s, view);
    } else if (cluster == K3S_CLUSTER_FOUND && server != NULL) {
        view->role = K3S_SERVER;
        view->server = server->addr;
        view->token = k3s->join.token;
        run_helper(k3s, view);
    } else {
        set_trouble(k3s, "k3s has no datastore here, and waits until all other servers of the K3s "
                         "document have said whether they have the cluster");
    }
    status_free(status);
}

static bool has_trouble(const struct status *status, const char *name)
{
    for (size_t i = 0; i < status->trouble_count; i++)
        if (strcmp(status->troubles[i].subject, "k3s") == 0 &&
            strcmp(status->troubles[i].node_name, name) == 0)
            return true;
    return false;
}

/* An agent that does not run or has no Node may hold the token of a cluster that no longer exists.
 * The answer also tells of a restore, which is likely while the server's k3s is down. */
static bool has_token(struct k3s_runner *k3s, enum k3s_role role, const struct status *status,
                      const struct status_node *server)
{
    int64_t now_ms = os_clock_now().ms;
    bool again =
        !k3s->ready || k3s_node_problem(status, k3s->self->name) != NULL || k3s->token_ms <= now_ms;

    if (again)
        k3s->token_ms = now_ms + TOKEN_REFRESH_MS;
    if (has_trouble(status, server->name))
        k3s->token_ms = 0;
    return k3s_join_has_token(&k3s->join, server, role == K3S_AGENT && again);
}

static void apply_role(struct k3s_runner *k3s, enum k3s_role role)
{
    const struct self *self = k3s->self;
    struct addr vips[DESIRED_VIPS_MAX];
    struct k3s_view view = {.document = &node_desired(self->node)->k3s[0],
                            .role = role,
                            .name = self->name,
                            .interface = self->config->interface,
                            .address = self->address,
                            .vips = vips,
                            .vip_count = find_vips(k3s, vips)};
    struct status *status = role == K3S_FIRST ? NULL : self_status(self);
    const struct status_node *server =
        status != NULL ? k3s_server(node_desired(self->node), status, false) : NULL;
    char what[VALUE_REASON_MAX];

    if (self->address.family == 0) {
        snprintf(what, sizeof what, "k3s waits for an address on %.16s", self->config->interface);
        set_trouble(k3s, what);
    } else if (role == K3S_FIRST && view.document->servers[1] == NULL && !k3s->runs &&
               !k3s_jobs_may_start(&k3s->jobs)) {
        set_trouble(k3s,
                    k3s->jobs.hold_reason[0] != '\0' ? k3s->jobs.hold_reason : "k3s is starting");
    } else if (role == K3S_FIRST && view.document->servers[1] != NULL && lacks_datastore(k3s)) {
        start_first_of_several(k3s, &view);
    } else if (role == K3S_FIRST) {
        k3s->join.token[0] = '\0';
        run_helper(k3s, &view);
    } else if (server != NULL && has_token(k3s, role, status, server)) {
        view.server = server->addr;
        view.token = k3s->join.token;
        view.restored = k3s->join.restored;
        run_helper(k3s, &view);
    } else if (!k3s->runs &&
               (k3s->waited++ >= TOKEN_GRACE_POLLS || access(K3S_CONFIG, F_OK) != 0)) {
        snprintf(what, sizeof what, "k3s waits for its server on %.63s", view.document->servers[0]);
        set_trouble(k3s, what);
    }
    status_free(status);
}

void k3s_runner_sync(struct k3s_runner *k3s)
{
    const struct desired *desired = k3s->helper != NULL ? node_desired(k3s->self->node) : NULL;
    enum k3s_role role = k3s_role(desired, k3s->self->name);

    if (desired == NULL)
        return;
    if (role != K3S_NONE) {
        apply_role(k3s, role);
        k3s_jobs_check(&k3s->jobs, true, k3s->runs && k3s->ready);
        return;
    }
    k3s_jobs_check(&k3s->jobs, false, false);
    /* k3s keeps running, so that moving or removing the K3s document does not stop pods. */
    (void)uv_helper_run(k3s->helper, NULL, NULL);
    for (enum k3s_warning i = 0; k3s->runs && i < K3S_WARNINGS; i++)
        queue_trouble(k3s->queue, k3s_warning_subject(i), NULL);
    k3s->runs = false;
    set_trouble(k3s, NULL);
}

void k3s_runner_close(struct k3s_runner *k3s)
{
    uv_helper_close(k3s->helper);
    k3s->helper = NULL;
    k3s->runs = false;
}
