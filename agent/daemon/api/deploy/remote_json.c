#include "agent/daemon/api/deploy/remote_json.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "agent/daemon/web/status_json.h"

static json_t *write_next(const struct problem *problem, const char *ssh_node)
{
    char next[ADVICE_MAX] = "";

    advice_append(&problem->next, ssh_node, "", next, sizeof next);
    return json_string(next);
}

static void add_state(const char *node, json_t *document, enum remote_state state,
                      const char *message)
{
    struct problem problem;

    (void)remote_describe(state, NULL, &problem);
    json_object_set_new(document, "state", json_string(remote_state_name(state)));
    json_object_set_new(document, "summary", json_string(problem.what));
    json_object_set_new(document, "message", json_string(message));
    json_object_set_new(document, "next", write_next(&problem, NULL));
    json_object_set_new(document, "nextOverSsh", write_next(&problem, node));
}

json_t *remote_json_describe(const struct remotes *remotes)
{
    json_t *document = json_pack(
        "{s:s, s:s, s:s, s:s, s:b, s:I}", "apiVersion", API_VERSION, "kind", "Remote", "node",
        remotes->self->name, "secret", REMOTE_NAME, "connected", remotes->head_digest != 0,
        "readOnlyRemotes", (json_int_t)remotes->self->config->repository.remote_count);
    struct connection connection;
    struct err err;

    if (remotes_read_connection(remotes, &connection, &err) == ERR_NONE) {
        json_object_set_new(document, "url", json_string(connection.url));
        json_object_set_new(document, "branch", json_string(connection.branch));
        json_object_set_new(document, "withSecrets",
                            json_boolean(strcmp(connection.with_secrets, "yes") == 0));
        json_object_set_new(document, "withoutHistory",
                            json_boolean(connection.is_without_history));
    }
    keys_wipe(&connection, sizeof connection);
    if (remotes->head_digest != 0) {
        add_state(remotes->self->name, document, remotes->state, remotes->message);
        json_object_set_new(document, "commit", json_string(remotes->head));
        json_object_set_new(document, "remoteCommit", json_string(remotes->commit));
    }
    return document;
}

/* ---- the survey ---- */

json_t *remote_json_survey(struct survey_task *task, struct err *err)
{
    static const char *const histories[] = {
        [SURVEY_UNKNOWN] = "Unknown",          [SURVEY_EMPTY] = "Empty",
        [SURVEY_OTHER_BRANCH] = "OtherBranch", [SURVEY_CONTAINED] = "Contained",
        [SURVEY_RELATED] = "Related",          [SURVEY_UNRELATED] = "Unrelated"};
    static const char *const visibilities[] = {
        [GIT_VISIBILITY_UNKNOWN] = "Unknown", [GIT_PRIVATE] = "Private", [GIT_PUBLIC] = "Public"};
    const struct connection *connection = &task->connection;
    char message[REMOTE_SAID_MAX];
    struct survey survey;
    json_t *document;

    if (connection_survey(&task->site, &task->connection, &survey, err) != ERR_NONE)
        return NULL;
    document = json_pack(
        "{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:I, s:{s:s, s:s, s:s, s:s, s:s, s:s}}",
        "apiVersion", API_VERSION, "kind", "RemoteSurvey", "deployKey", survey.deploy_key,
        "fingerprint", survey.fingerprint, "knownFingerprint", survey.known_fingerprint, "history",
        histories[survey.history], "otherBranch", survey.other_branch, "visibility",
        visibilities[survey.visibility], "secretFiles", survey.secret_files.names,
        "secretFileCount", (json_int_t)survey.secret_files.count, "values", "url", connection->url,
        connection->is_without_history ? CONNECTION_SNAPSHOT_BRANCH : CONNECTION_BRANCH,
        connection->branch, "key", connection->key, "hostKey", connection->host_key, "cluster",
        connection->cluster, "id", connection->id);
    remote_clean_message(survey.said, message, sizeof message);
    add_state(task->node, document, survey.state, message);
    return document;
}

int remote_json_plan_survey(const struct remotes *remotes, const char *url, const char *branch,
                            bool is_without_history, struct survey_task *task, struct err *err)
{
    struct connection *connection = &task->connection;
    char web_url[REMOTE_WEB_URL_MAX];
    uint64_t random;
    bool is_open = remotes_read_connection(remotes, connection, err) == ERR_NONE;
    bool is_same = is_open && (url == NULL || strcmp(url, connection->url) == 0);

    if (git_is_strict(remotes->repo))
        return err_set(
            err, ERR_DENIED,
            "this cluster accepts only signed commits, and a Pi cannot sign a merge. Let "
            "the Pis only pull: docs/reference/git-remotes.md");
    if (url == NULL && !is_open)
        return err_set(err, ERR_INVALID,
                       "name the repository, as in: remote connect git@github.com:ann/home.git");
    if (url != NULL && remote_check_url(url, web_url, err) != ERR_NONE)
        return ERR_INVALID;
    if (is_open && !is_same)
        return err_set(err, ERR_CONFLICT,
                       "the cluster is connected to %s. First run: remote disconnect",
                       connection->url);
    if (branch != NULL && strlen(branch) >= sizeof connection->branch)
        return err_set(err, ERR_INVALID, "the name of a branch has at most %d characters",
                       GIT_BRANCH_MAX - 1);
    if (!is_same) {
        *connection = (struct connection){0};
        snprintf(connection->url, sizeof connection->url, "%s", url);
        snprintf(connection->branch, sizeof connection->branch, "%s", remotes->repo->branch);
    }
    if (branch != NULL)
        snprintf(connection->branch, sizeof connection->branch, "%s", branch);
    connection->is_without_history = connection->is_without_history || is_without_history;
    remotes_name_cluster(remotes, connection->cluster);
    keys_random(&random, sizeof random);
    snprintf(connection->id, sizeof connection->id, "%016" PRIx64, random);
    snprintf(task->node, sizeof task->node, "%s", remotes->self->name);
    task->site = remotes_find_site(remotes);
    return ERR_NONE;
}
