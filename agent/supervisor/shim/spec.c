/* The specification of a run: strings "key=value", each ended by a zero byte, which neither an
 * argument nor a variable can hold. */
#include "agent/supervisor/shim/shim.h"

#include <inttypes.h>
#include <string.h>

#include "agent/supervisor/shim/field.h"
#include "proto/base/text.h"

#define VERSION "covey-shim-spec 2"
#define OOM_SCORE_OFFSET 1000 /* numbers are written without a sign */
#define AT(member) offsetof(struct shim_spec, member)

static const struct shim_field fields[] = {
    {"instance", SHIM_STRING, .offset = AT(instance)},
    {"generation", SHIM_U64, .offset = AT(generation)},
    {"note", SHIM_STRING, .offset = AT(note)},
    {"dir", SHIM_STRING, .offset = AT(dir)},
    {"log_dir", SHIM_STRING, .offset = AT(log_dir)},
    {"log_file_bytes", SHIM_U64, .offset = AT(log_file_bytes), .max = INT64_MAX},
    {"log_files", SHIM_U32, .offset = AT(log_files)},
    {"log_age_s", SHIM_U32, .offset = AT(log_age_s)},
    {"working_dir", SHIM_STRING, .offset = AT(working_dir)},
    {"give", SHIM_STRING, .offset = AT(give)},
    {"on_disk", SHIM_STRINGS, .offset = AT(on_disk), .max = SHIM_ON_DISK_MAX},
    {"mount_point", SHIM_STRINGS, .offset = AT(mount_points), .max = SHIM_ON_DISK_MAX},
    {"cgroup", SHIM_STRINGS, .offset = AT(cgroups), .max = SHIM_CGROUPS_MAX},
    {"private_tmp", SHIM_BOOL, .offset = AT(sandbox.private_tmp)},
    {"tmp_bytes", SHIM_U64, .offset = AT(sandbox.tmp_bytes)},
    {"own_sysfs", SHIM_BOOL, .offset = AT(sandbox.own_sysfs)},
    {"read_only", SHIM_BOOL, .offset = AT(sandbox.read_only)},
    {"bound", SHIM_BOOL, .offset = AT(sandbox.bound)},
    {"capability", SHIM_U64, .offset = AT(sandbox.capability)},
    {"writable", SHIM_STRINGS, .offset = AT(sandbox.paths), .max = SHIM_PATHS_MAX},
    {"hide_processes", SHIM_BOOL, .offset = AT(sandbox.hide_processes)},
    {"hidden", SHIM_STRINGS, .offset = AT(sandbox.hidden), .max = SHIM_HIDDEN_MAX},
    {"readable", SHIM_STRINGS, .offset = AT(sandbox.readable), .max = SHIM_PATHS_MAX},
    {"executable", SHIM_STRING, .offset = AT(sandbox.executable)},
    {"seccomp", SHIM_STRING, .offset = AT(sandbox.seccomp)},
    {"passwd_line", SHIM_STRING, .offset = AT(sandbox.passwd_line)},
    {"group_line", SHIM_STRING, .offset = AT(sandbox.group_line)},
    {"overlay_build", SHIM_STRING, .offset = AT(sandbox.overlay.build)},
    {"overlay_home", SHIM_STRING, .offset = AT(sandbox.overlay.home)},
    {"overlay_place", SHIM_STRING, .offset = AT(sandbox.overlay.place)},
    {"overlay_caches", SHIM_STRING, .offset = AT(sandbox.overlay.caches)},
    {"overlay_code", SHIM_STRING, .offset = AT(sandbox.overlay.code)},
    {"overlay_job", SHIM_BOOL, .offset = AT(sandbox.overlay.is_job)},
    {"overlay_volumes", SHIM_STRING, .offset = AT(sandbox.overlay.volumes)},
    {"overlay_resets", SHIM_BOOL, .offset = AT(sandbox.overlay.resets)},
    {"overlay_reset_revision", SHIM_STRING, .offset = AT(sandbox.overlay.reset_revision)},
    {"locked", SHIM_STRING, .offset = AT(sandbox.locked)},
    {"folder", SHIM_STRINGS, .offset = AT(sandbox.folders), .max = SHIM_FOLDERS_MAX},
    {"folder_uid", SHIM_U32, .offset = AT(sandbox.folder_uid)},
    {"folder_gid", SHIM_U32, .offset = AT(sandbox.folder_gid)},
    {"uid", SHIM_U32, .offset = AT(uid)},
    {"gid", SHIM_U32, .offset = AT(gid)},
    {"group", SHIM_U32, .offset = AT(groups)},
    {"id_block", SHIM_BOOL, .offset = AT(has_id_block)},
    {"manages_network", SHIM_BOOL, .offset = AT(manages_network)},
    {"no_new_privileges", SHIM_BOOL, .offset = AT(no_new_privileges)},
    {"leaves", SHIM_BOOL, .offset = AT(leaves)},
    {"attached", SHIM_BOOL, .offset = AT(is_attached)},
    {"nofile", SHIM_U64, .offset = AT(nofile), .max = INT32_MAX},
    {"oom_score", SHIM_INT, .offset = AT(oom_score), .max = 2000, .bias = OOM_SCORE_OFFSET},
    {"listen", SHIM_U32, .offset = AT(listen)},
    {"pre_start", SHIM_STRINGS, .offset = AT(pre_start.argv), .max = SHIM_HOOK_ARGS_MAX},
    {"pre_start_ms", SHIM_I64, .offset = AT(pre_start.timeout_ms), .max = SHIM_TIMEOUT_MAX_MS},
    {"post_stop", SHIM_STRINGS, .offset = AT(post_stop.argv), .max = SHIM_HOOK_ARGS_MAX},
    {"post_stop_ms", SHIM_I64, .offset = AT(post_stop.timeout_ms), .max = SHIM_TIMEOUT_MAX_MS},
    {"stop_signal", SHIM_INT, .offset = AT(stop_signal), .max = 64},
    {"stop_timeout_ms", SHIM_I64, .offset = AT(stop_timeout_ms), .max = SHIM_TIMEOUT_MAX_MS},
    {"deadline_ms", SHIM_I64, .offset = AT(deadline_ms)},
    {"network", SHIM_STRINGS, .offset = AT(network), .max = SHIM_NETWORK_ARGS_MAX},
    {"bus", SHIM_STRING, .offset = AT(bus)},
    {"network_note", SHIM_STRING, .offset = AT(network_note)},
    {"runner", SHIM_STRINGS, .offset = AT(runner), .max = SHIM_RUNNER_MAX},
    {"arg", SHIM_STRINGS, .offset = AT(argv), .max = SHIM_ARGS_MAX},
    {"env", SHIM_STRINGS, .offset = AT(env), .max = SHIM_ENV_MAX},
    {0},
};

bool shim_instance_valid(const char *instance)
{
    size_t len = strlen(instance);

    return len > 0 && len < INSTANCE_MAX && instance[0] != '.' && instance[0] != '/' &&
           strspn(instance, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/") ==
               len;
}

void shim_instance_file(const char *instance, char name[INSTANCE_MAX])
{
    size_t i = 0;

    for (; instance[i] != '\0' && i < INSTANCE_MAX - 1; i++)
        name[i] = instance[i] == '/' ? '@' : instance[i];
    name[i] = '\0';
}

static bool is_complete(const struct overlay_spec *overlay)
{
    return overlay->home != NULL && overlay->caches != NULL && overlay->code != NULL;
}

static int check(const struct shim_spec *s, struct err *err)
{
    if (s->instance == NULL || !shim_instance_valid(s->instance))
        return err_set(err, ERR_INVALID,
                       "an instance's name has 1 to %d of a-z, A-Z, 0-9, '.', '_', '-', '/', and "
                       "begins with none of './'",
                       INSTANCE_MAX - 1);
    if (s->dir == NULL || s->dir[0] != '/' || (s->log_dir != NULL && s->log_dir[0] != '/'))
        return err_set(err, ERR_INVALID, "instance %s: its folders must be absolute paths",
                       s->instance);
    if (s->note != NULL && (strlen(s->note) >= SHIM_NOTE_MAX || strchr(s->note, '\n') != NULL))
        return err_set(err, ERR_INVALID, "instance %s: its note is no line shorter than %d bytes",
                       s->instance, SHIM_NOTE_MAX);
    if (s->sandbox.overlay.build != NULL && !is_complete(&s->sandbox.overlay))
        return err_set(err, ERR_INVALID, "instance %s: its overlay is incomplete", s->instance);
    if (text_list_count(s->on_disk) != text_list_count(s->mount_points))
        return err_set(err, ERR_INVALID, "instance %s: a folder has no mount point", s->instance);
    if (s->argv[0] == NULL || s->argv[0][0] == '\0')
        return err_set(err, ERR_INVALID, "instance %s has no command", s->instance);
    if (s->stop_signal < 1 || s->stop_signal > 64)
        return err_set(err, ERR_INVALID, "instance %s: %d is no signal to stop by", s->instance,
                       s->stop_signal);
    if (s->stop_timeout_ms < 0 || s->stop_timeout_ms > SHIM_TIMEOUT_MAX_MS)
        return err_set(err, ERR_INVALID,
                       "instance %s: a stop may take from 0 to %d ms, not %" PRId64, s->instance,
                       SHIM_TIMEOUT_MAX_MS, s->stop_timeout_ms);
    if (s->group_count > SHIM_GROUPS_MAX || s->log_files > SHIM_LOG_FILES_MAX)
        return err_set(err, ERR_LIMIT, "instance %s: more than %d groups or %d log files",
                       s->instance, SHIM_GROUPS_MAX, SHIM_LOG_FILES_MAX);
    if (s->oom_score < -1000 || s->oom_score > 1000 || s->listen > SHIM_LISTEN_MAX ||
        s->pre_start.timeout_ms < 0 || s->post_stop.timeout_ms < 0)
        return err_set(err, ERR_INVALID, "instance %s: a limit or a hook is out of range",
                       s->instance);
    if (s->deadline_ms < 0 || s->nofile > INT32_MAX)
        return err_set(err, ERR_INVALID, "instance %s: a deadline or limit is out of range",
                       s->instance);
    return ERR_NONE;
}

/* ---- writing ---- */

struct writer {
    char *at;
    size_t room;
    bool full;
};

static void put(struct writer *w, const char *key, const char *value)
{
    size_t key_len = strlen(key);
    size_t value_len = strlen(value);

    if (w->full || key_len + value_len + 2 > w->room) {
        w->full = true;
        return;
    }
    memcpy(w->at, key, key_len);
    w->at[key_len] = '=';
    memcpy(w->at + key_len + 1, value, value_len + 1);
    w->at += key_len + value_len + 2;
    w->room -= key_len + value_len + 2;
}

/* How many values of @field are written at most. */
static size_t count_values(const struct shim_spec *s, const struct shim_field *field)
{
    switch (field->offset) {
    case AT(uid):
    case AT(gid):
        return s->switch_user;
    case AT(groups):
        return s->group_count;
    case AT(sandbox.hide_processes):
        return s->sandbox.hide_processes;
    case AT(sandbox.tmp_bytes):
        return s->sandbox.tmp_bytes != 0;
    case AT(sandbox.folder_uid):
    case AT(sandbox.folder_gid):
        return s->sandbox.folders[0] != NULL;
    case AT(sandbox.own_sysfs):
        return s->sandbox.own_sysfs;
    case AT(is_attached):
        return s->is_attached;
    case AT(sandbox.overlay.is_job):
        return s->sandbox.overlay.is_job;
    case AT(sandbox.overlay.resets):
        return s->sandbox.overlay.resets;
    case AT(has_id_block):
        return s->has_id_block;
    case AT(manages_network):
        return s->manages_network;
    case AT(leaves):
        return s->leaves;
    case AT(pre_start.timeout_ms):
        return s->pre_start.argv[0] != NULL;
    case AT(post_stop.timeout_ms):
        return s->post_stop.argv[0] != NULL;
    default:
        return field->type == SHIM_STRINGS ? (size_t)field->max : 1;
    }
}

static void put_field(struct writer *w, const struct shim_spec *s, const struct shim_field *field)
{
    size_t step = field->type == SHIM_STRINGS ? sizeof s->argv[0] : sizeof s->groups[0];
    char number[SHIM_NUMBER_TEXT];

    for (size_t i = 0; i < count_values(s, field); i++) {
        const char *value =
            shim_field_format(field, (const char *)s + field->offset + i * step, number);

        if (value == NULL)
            return;
        put(w, field->key, value);
    }
}

int shim_spec_encode(const struct shim_spec *s, char *buffer, size_t size, size_t *len,
                     struct err *err)
{
    struct writer w = {.at = buffer, .room = size < SHIM_SPEC_MAX ? size : SHIM_SPEC_MAX};
    int rc = check(s, err);

    if (rc != ERR_NONE)
        return rc;
    put(&w, "version", VERSION);
    for (const struct shim_field *field = fields; field->key != NULL; field++)
        put_field(&w, s, field);
    if (w.full)
        return err_set(err, ERR_LIMIT,
                       "instance %s: command and environment take more than %d bytes", s->instance,
                       SHIM_SPEC_MAX);
    *len = (size_t)(w.at - buffer);
    return ERR_NONE;
}

/* ---- reading ---- */

static int read_pair(struct shim_spec *s, const char *key, const char *value)
{
    const struct shim_field *field = shim_field_find(fields, key);

    if (field == NULL)
        return ERR_NOTFOUND;
    if (field->offset == AT(uid))
        s->switch_user = true;
    if (field->offset != AT(groups))
        return shim_field_read(field, (char *)s + field->offset, value);
    if (s->group_count == SHIM_GROUPS_MAX)
        return ERR_LIMIT;
    return shim_field_read(field, &s->groups[s->group_count++], value);
}

int shim_spec_decode(const char *buffer, size_t len, struct shim_spec *spec, struct err *err)
{
    const char *at = buffer;
    const char *end = buffer + len;

    memset(spec, 0, sizeof *spec);
    if (len > SHIM_SPEC_MAX || len == 0 || end[-1] != '\0')
        return err_set(err, ERR_INVALID, "the specification is cut or too long");
    while (at < end) {
        char key[32];
        const char *equals = strchr(at, '=');
        int rc;

        if (equals == NULL || (size_t)(equals - at) >= sizeof key)
            return err_set(err, ERR_INVALID, "the specification is damaged");
        memcpy(key, at, (size_t)(equals - at));
        key[equals - at] = '\0';
        if (at == buffer)
            rc = strcmp(at, "version=" VERSION) == 0 ? ERR_NONE : ERR_VERSION;
        else
            rc = read_pair(spec, key, equals + 1);
        if (rc != ERR_NONE)
            return err_set(err, rc == ERR_NOTFOUND ? ERR_VERSION : rc,
                           "the specification's \"%s\" cannot be used (%s); agentd and agent-shim "
                           "must be of one version",
                           key, err_text(rc));
        at = equals + strlen(equals) + 1;
    }
    return check(spec, err);
}
