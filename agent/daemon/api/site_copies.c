/* Keeps the devices on this node's card and the same on all nodes, and ends those whose ssh key has
 * been removed. */
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/node_certificates.h"
#include "agent/daemon/api/inside.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_file.h"

#define FILE_NAME "devices"
#define FILE_MAX ((size_t)256 * 1024)
#define QUERY "devices"
#define PEERS_PER_CHECK 4
#define PASSWD_MAX 4096

/* ---- the card ---- */

struct saving {
    struct api *api;
    char *text;
    struct err err;
};

static void run_save(void *value, struct store *store)
{
    struct saving *saving = value;
    char path[PATH_MAX];

    (void)store;
    if (os_path_format(path, &saving->err, "%s/" FILE_NAME, saving->api->self->config->state_dir) ==
        ERR_NONE)
        (void)os_file_replace(AT_FDCWD, path, saving->text, strlen(saving->text), 0600, OS_DURABLE,
                              &saving->err);
}

static void on_saved(void *value)
{
    struct saving *saving = value;

    free(saving->text);
    if (saving->err.code == ERR_NONE)
        return;
    saving->api->site.is_unsaved = true;
    journal_report(saving->api->journal, EFFECT_WARNING, "page", "the devices are not stored: %s",
                   saving->err.text);
}

static void save_devices(struct api *api)
{
    json_t *list = devices_encode(&api->site.devices, true);
    struct saving saving = {api, .text = list != NULL ? json_dumps(list, JSON_COMPACT) : NULL};

    json_decref(list);
    api->site.is_unsaved = saving.text == NULL;
    if (saving.text != NULL && task_start(api->persist->store, run_save, on_saved, &saving,
                                          sizeof saving, &saving.err) != ERR_NONE)
        on_saved(&saving);
}

void site_load_devices(struct api *api)
{
    char path[PATH_MAX];
    bool is_changed = false;
    struct text file;
    json_t *list;
    int rc = os_path_format(path, NULL, "%s/" FILE_NAME, api->self->config->state_dir);

    if (rc == ERR_NONE)
        rc = os_file_read(AT_FDCWD, path, O_NOFOLLOW, FILE_MAX, &file, NULL);
    if (rc == ERR_NONE) {
        list = json_loads(file.data, 0, NULL);
        rc = devices_decode(&api->site.devices, list, true, &is_changed);
        json_decref(list);
        text_free(&file);
    }
    if (rc != ERR_NONE && rc != ERR_NOTFOUND)
        journal_report(api->journal, EFFECT_WARNING, "page",
                       "%.200s cannot be read. The devices are fetched from the other Pis, or "
                       "must sign in again",
                       path);
}

/* ---- the other nodes ---- */

static void note_change(struct api *api)
{
    json_object_clear(api->site.informed);
    save_devices(api);
}

static int merge_devices(struct api *api, const json_t *message)
{
    bool is_changed = false;
    int rc =
        devices_decode(&api->site.devices, json_object_get(message, "items"), false, &is_changed);

    if (is_changed)
        note_change(api);
    return rc;
}

static json_t *make_message(const struct api *api)
{
    return json_pack("{s:o}", "items", devices_encode(&api->site.devices, false));
}

json_t *api_answer_devices(struct api *api, const json_t *arguments, struct err *err)
{
    const struct value_head *asker = node_peer(api->self->node, api->wire->asker);
    bool is_own = node_id_equal(api->wire->asker, NODE_NONE);
    int rc = ERR_DENIED;

    if (is_own || (asker != NULL && asker->role != VALUE_ROLE_WITNESS))
        rc = api->self->stopping ? ERR_BUSY : merge_devices(api, arguments);
    err_set(err, rc != ERR_NONE ? rc : ERR_NOMEM, "it does not take the list of devices");
    return rc == ERR_NONE ? make_message(api) : NULL;
}

/* An answer has what the node has after its merge, so it also shows whether that is all. */
static void take_answers(struct api *api, struct http_request *request, const json_t *answers)
{
    (void)request;
    for (size_t i = 0; !api->self->stopping && i < json_array_size(answers); i++) {
        const json_t *result = json_array_get(answers, i);
        const json_t *answer = json_object_get(result, "answer");
        json_t *own = merge_devices(api, answer) == ERR_NONE ? make_message(api) : NULL;

        if (json_equal(own, answer))
            json_object_set_new(api->site.informed,
                                json_string_value(json_object_get(result, "node")), json_true());
        json_decref(own);
    }
}

void site_spread_devices(struct api *api, struct http_request *request, api_answered *done)
{
    note_change(api);
    api_query_nodes(api, request, QUERY, make_message(api), NULL,
                    request != NULL ? done : take_answers);
}

/* A node that has been away may have missed a change, or may have made one. */
static void inform_peers(struct api *api)
{
    char names[PEERS_PER_CHECK][NODE_NAME_MAX + 1];
    size_t count = 0, chosen = 0, first;
    struct certificate_member *members = node_certificate_members(api->self->node, &count);

    keys_random(&first, sizeof first); /* so that nodes that fail do not hide the others */
    for (size_t i = 0; members != NULL && i < count; i++) {
        const struct certificate_member *member = &members[(first % count + i) % count];
        bool is_informed = json_object_get(api->site.informed, member->name) != NULL;

        if (!member->present)
            json_object_del(api->site.informed, member->name);
        else if (!member->self && !is_informed && chosen < PEERS_PER_CHECK)
            snprintf(names[chosen++], sizeof names[0], "%s", member->name);
    }
    free(members);
    for (size_t i = 0; i < chosen; i++)
        api_query_nodes(api, NULL, QUERY, make_message(api), names[i], take_answers);
}

/* ---- authorized_keys ---- */

struct key_reading {
    struct api *api;
    unsigned links; /* a later link may be of a key that the text lacks */
    struct text file;
    int rc;
};

/* The login covey owns the repository. The card may hang, so a worker reads the file. */
static void read_keys(void *value, struct store *store)
{
    struct key_reading *reading = value;
    const struct git_repo *repo = &reading->api->repository->repo;
    const char *home = reading->api->self->config->state_dir;
    char path[PATH_MAX], buffer[PASSWD_MAX];
    struct passwd entry, *user = NULL;

    (void)store;
    if (repo->set_ids && getpwuid_r(repo->uid, &entry, buffer, sizeof buffer, &user) == 0 &&
        user != NULL)
        home = user->pw_dir;
    reading->rc = os_path_format(path, NULL, "%s/.ssh/authorized_keys", home);
    if (reading->rc == ERR_NONE)
        reading->rc = os_file_read(AT_FDCWD, path, 0, FILE_MAX, &reading->file, NULL);
}

static void on_keys_read(void *value)
{
    struct key_reading *reading = value;
    struct api *api = reading->api;
    bool is_known = reading->rc == ERR_NONE || reading->rc == ERR_NOTFOUND;
    bool is_changed = false;
    size_t ended = 0;

    api->site.is_reading_keys = false;
    if (is_known && reading->links == api->site.links && !api->self->stopping)
        ended = devices_follow_keys(&api->site.devices,
                                    reading->rc == ERR_NONE ? reading->file.data : "", &is_changed);
    if (reading->rc == ERR_NONE)
        text_free(&reading->file);
    if (ended > 0) {
        journal_report(api->journal, EFFECT_INFO, "page",
                       "an ssh key was removed or changed, so its devices and links have ended");
        site_spread_devices(api, NULL, NULL);
    } else if (is_changed) {
        save_devices(api);
    }
}

static bool has_keys(const struct devices *devices)
{
    for (size_t i = 0; i < devices->count; i++)
        if (devices->items[i].keys[0] != '\0')
            return true;
    return false;
}

static void follow_keys(struct api *api)
{
    struct key_reading reading = {api, .links = api->site.links};

    if (api->site.is_reading_keys || !has_keys(&api->site.devices))
        return;
    api->site.is_reading_keys = task_start(api->fetcher, read_keys, on_keys_read, &reading,
                                           sizeof reading, NULL) == ERR_NONE;
}

void site_check_devices(struct api *api)
{
    if (api->self->node == NULL || api->self->stopping)
        return;
    if (api->site.is_unsaved)
        save_devices(api);
    follow_keys(api);
    if (site_host(api) != NULL)
        inform_peers(api);
}
