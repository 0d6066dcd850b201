#include "agent/supervisor/image/bundle.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/hardware/device.h"
#include "agent/desired/image/container.h"
#include "agent/desired/image/fields.h"
#include "agent/desired/image/words.h"
#include "agent/supervisor/image/distribution.h"
#include "agent/supervisor/image/interface.h"
#include "agent/sys/namespaces/id_block.h"
#include "proto/base/text.h"

#define DEFAULT_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
#define INIT_PROGRAM "/usr/bin/tini-static" /* Docker's init is the same program */
#define INIT_INSIDE "/dev/init"
#define LINE_MAX_BYTES 1024
#define FIELDS_MAX 7 /* of a line of /etc/passwd */
#define FIRST_REAL_TIME_SIGNAL 34
#define LAST_SIGNAL 64

/* Those of a Docker container without MKNOD and AUDIT_WRITE, and the two that need a grant. */
static const struct {
    const char *name;
    unsigned number;
} capabilities[] = {
    {"CAP_CHOWN", 0},       {"CAP_DAC_OVERRIDE", 1}, {"CAP_FOWNER", 3},
    {"CAP_FSETID", 4},      {"CAP_KILL", 5},         {"CAP_SETGID", 6},
    {"CAP_SETUID", 7},      {"CAP_SETPCAP", 8},      {"CAP_NET_BIND_SERVICE", 10},
    {"CAP_SYS_CHROOT", 18}, {"CAP_SETFCAP", 31},     {"CAP_NET_ADMIN", 12},
    {"CAP_NET_RAW", 13},
};

#define ONLY_IF_ADDED (UINT64_C(1) << 12 | UINT64_C(1) << 13)

#define CAPABILITY_COUNT (sizeof capabilities / sizeof capabilities[0])

uint64_t bundle_read_capabilities(const json_t *process)
{
    const json_t *names = json_object_get(json_object_get(process, "capabilities"), "bounding");
    uint64_t bits = 0;

    for (size_t i = 0; i < CAPABILITY_COUNT; i++)
        for (size_t k = 0; k < json_array_size(names); k++)
            if (text_equals(json_string_value(json_array_get(names, k)), capabilities[i].name))
                bits |= UINT64_C(1) << capabilities[i].number;
    return bits;
}

static bool parse_id(const char *text, uint32_t *id)
{
    char *end;
    unsigned long number = strtoul(text, &end, 10);

    if (text[0] < '0' || text[0] > '9' || *end != '\0' || number >= ID_BLOCK_SIZE)
        return false;
    *id = (uint32_t)number;
    return true;
}

int bundle_parse_signal(const char *text)
{
    static const char *const names[] = {
        "",     "HUP",  "INT",  "QUIT", "ILL",    "TRAP", "ABRT",  "BUS",  "FPE",  "KILL", "USR1",
        "SEGV", "USR2", "PIPE", "ALRM", "TERM",   "",     "CHLD",  "CONT", "STOP", "TSTP", "TTIN",
        "TTOU", "URG",  "XCPU", "XFSZ", "VTALRM", "PROF", "WINCH", "IO",   "PWR",  "SYS"};
    uint32_t number;

    if (strncasecmp(text, "SIG", strlen("SIG")) == 0)
        text += strlen("SIG");
    for (size_t i = 1; text[0] != '\0' && i < sizeof names / sizeof names[0]; i++)
        if (strcasecmp(text, names[i]) == 0)
            return (int)i;
    if (text_starts_with(text, "RTMIN+") && parse_id(text + strlen("RTMIN+"), &number))
        number += FIRST_REAL_TIME_SIGNAL;
    else if (!parse_id(text, &number))
        return 0;
    return number <= LAST_SIGNAL ? (int)number : 0;
}

/* ---- users ---- */

struct entry { /* a line of /etc/passwd or /etc/group */
    char text[LINE_MAX_BYTES];
    const char *fields[FIELDS_MAX];
};

enum { NAME, ID = 2, USER_GID, USER_HOME = 5, GROUP_MEMBERS = 3 };

/* Reads the line at *@rest, and moves on. False: there is none. */
static bool next_entry(const char **rest, struct entry *entry)
{
    char *unread = entry->text;

    if (!text_next_line(rest, entry->text, sizeof entry->text))
        return false;
    for (size_t i = 0; i < FIELDS_MAX; i++)
        entry->fields[i] = unread != NULL ? strsep(&unread, ":") : "";
    return true;
}

/* @wanted is a name or a number. */
static bool find_entry(const char *file, const char *wanted, struct entry *entry)
{
    uint32_t unused;
    size_t field = parse_id(wanted, &unused) ? ID : NAME;

    while (next_entry(&file, entry))
        if (strcmp(entry->fields[field], wanted) == 0)
            return true;
    return false;
}

static bool is_member(const char *members, const char *name)
{
    for (size_t length; *members != '\0'; members += length + (members[length] == ',')) {
        length = strcspn(members, ",");
        if (length == strlen(name) && strncmp(members, name, length) == 0)
            return true;
    }
    return false;
}

static void add_groups(const char *file, const char *name, struct bundle_user *user)
{
    struct entry entry;

    while (user->group_count < BUNDLE_GROUPS_MAX && next_entry(&file, &entry))
        if (is_member(entry.fields[GROUP_MEMBERS], name) &&
            parse_id(entry.fields[ID], &user->groups[user->group_count]))
            user->group_count++;
}

static int refuse_id(const char *kind, const char *wanted, struct err *err)
{
    return err_set(
        err, ERR_INVALID,
        "the image has no %s %.40s with an id below 65536. Choose another with --user or imageUser",
        kind, wanted);
}

int bundle_find_user(const char *wanted, const char *passwd, const char *group,
                     struct bundle_user *user, struct err *err)
{
    char copy[LINE_MAX_BYTES], *group_name = copy;
    const char *name;
    struct entry entry;
    bool is_listed;

    *user = (struct bundle_user){.home = "/"};
    snprintf(copy, sizeof copy, "%s", wanted);
    name = strsep(&group_name, ":");
    if (name[0] == '\0')
        name = "0";
    is_listed = find_entry(passwd, name, &entry);
    if (!is_listed && strcmp(name, "root") == 0) /* an image may have no /etc/passwd */
        name = "0";
    if (!parse_id(is_listed ? entry.fields[ID] : name, &user->uid))
        return refuse_id("user", name, err);
    if (is_listed) {
        (void)parse_id(entry.fields[USER_GID], &user->gid);
        if (entry.fields[USER_HOME][0] == '/')
            text_join(user->home + 1, sizeof user->home - 1, "", "%s", entry.fields[USER_HOME] + 1);
    }
    if (group_name == NULL || group_name[0] == '\0') {
        if (is_listed)
            add_groups(group, entry.fields[NAME], user);
        return ERR_NONE;
    }
    if (!parse_id(find_entry(group, group_name, &entry) ? entry.fields[ID] : group_name,
                  &user->gid))
        return refuse_id("group", group_name, err);
    return ERR_NONE;
}

int bundle_add_groups(const char *wanted, const char *group, struct bundle_user *user,
                      struct err *err)
{
    char name[LINE_MAX_BYTES];
    struct entry entry;

    while (text_next_line(&wanted, name, sizeof name)) {
        const char *number = find_entry(group, name, &entry) ? entry.fields[ID] : name;

        if (user->group_count == BUNDLE_GROUPS_MAX)
            return err_set(err, ERR_INVALID, "its user is in more than %d groups",
                           BUNDLE_GROUPS_MAX);
        if (!parse_id(number, &user->groups[user->group_count++]))
            return err_set(err, ERR_INVALID,
                           "the image has no group %.40s with an id below 65536. Change group_add",
                           name);
    }
    return ERR_NONE;
}

/* ---- the process ---- */

/* The value of the variable that @word names after @start, or else @word. */
static const char *find_value(const json_t *variables, const char *word, const char *start)
{
    const json_t *variable;
    const char *name;
    size_t i, length;

    if (!text_starts_with(word, start) || !text_ends_with(word, ")"))
        return word;
    name = word + strlen(start);
    length = strlen(name) - 1;
    json_array_foreach(variables, i, variable)
    {
        const char *text = json_string_value(variable);

        if (text != NULL && strncmp(text, name, length) == 0 && text[length] == '=')
            return text + length + 1;
    }
    return word;
}

const char *bundle_fill_word(const json_t *variables, const char *word)
{
    return find_value(variables, word, IMAGE_VARIABLE_WORD);
}

/* False: Docker would refuse the value, or cut the command short there. */
static bool add_word(json_t *arguments, const json_t *variables, const char *word)
{
    const char *rest = find_value(variables, word, IMAGE_VARIABLE_WORDS);
    struct text part = {0};
    enum words_result result;

    if (rest == word) {
        (void)json_array_append_new(arguments,
                                    json_string_nocheck(bundle_fill_word(variables, word)));
        return true;
    }
    while ((result = words_next(&rest, &part)) == WORDS_NEXT)
        (void)json_array_append_new(arguments, json_string_nocheck(part.data));
    text_free(&part);
    return result == WORDS_END && *rest == '\0';
}

/* As in Kubernetes: a command replaces the entrypoint, and arguments replace the image's.
 * NULL: as for add_word. */
static json_t *make_arguments(const struct bundle_order *order, const json_t *variables)
{
    const char *const *word = order->command;
    json_t *arguments = json_array();

    if (strcmp(*word, IMAGE_ENTRYPOINT) == 0) {
        if (!order->process.drops_entrypoint)
            (void)json_array_extend(arguments, json_object_get(order->config, "Entrypoint"));
        if (*++word == NULL && (!order->process.drops_cmd || json_array_size(arguments) == 0))
            (void)json_array_extend(arguments, json_object_get(order->config, "Cmd"));
    }
    while (*word != NULL && add_word(arguments, variables, *word))
        word++;
    if (*word == NULL)
        return arguments;
    json_decref(arguments);
    return NULL;
}

/* @variables has each whole "NAME=VALUE" under its name, so that a later one wins. */
static void set_variable(json_t *variables, const char *variable)
{
    const char *equals = variable != NULL ? strchr(variable, '=') : NULL;

    if (equals != NULL)
        (void)json_object_setn_new_nocheck(variables, variable, (size_t)(equals - variable),
                                           json_string_nocheck(variable));
}

static json_t *make_environment(const struct bundle_order *order)
{
    json_t *variables = json_object(), *list = json_array(), *item;
    char line[BUNDLE_HOME_MAX + sizeof "HOSTNAME="];
    const char *name;
    size_t i;

    set_variable(variables, "PATH=" DEFAULT_PATH);
    snprintf(line, sizeof line, "HOME=%s", order->user->home);
    set_variable(variables, line);
    snprintf(line, sizeof line, "HOSTNAME=%s", order->hostname);
    set_variable(variables, line);
    if (order->process.has_terminal)
        set_variable(variables, "TERM=xterm");
    json_array_foreach(json_object_get(order->config, "Env"), i, item)
        set_variable(variables, json_string_value(item));
    for (const char *const *variable = order->env; *variable != NULL; variable++)
        if (text_starts_with(*variable, IMAGE_VARIABLE_PREFIX))
            set_variable(variables, *variable + strlen(IMAGE_VARIABLE_PREFIX));
    json_object_foreach(variables, name, item)(void) json_array_append(list, item);
    json_decref(variables);
    return list;
}

static json_t *make_capabilities(const struct bundle_order *order)
{
    uint64_t lacking = order->dropped_capabilities | (ONLY_IF_ADDED & ~order->added_capabilities);
    json_t *names = json_array();

    for (size_t i = 0; i < CAPABILITY_COUNT; i++)
        if ((lacking >> capabilities[i].number & 1) == 0)
            (void)json_array_append_new(names, json_string(capabilities[i].name));
    if (order->user->uid != 0)
        return json_pack("{s:o}", "bounding", names);
    return json_pack("{s:O, s:O, s:o}", "bounding", names, "permitted", names, "effective", names);
}

static json_t *make_ulimits(const struct bundle_order *order)
{
    json_t *list = json_array();

    for (const struct ulimit *u = order->ulimits; u < order->ulimits + order->ulimit_count; u++)
        (void)json_array_append_new(list,
                                    json_pack("{s:s, s:I, s:I}", "type", u->name, "soft",
                                              (json_int_t)u->soft, "hard", (json_int_t)u->hard));
    return list;
}

static json_t *make_user(const struct bundle_order *order)
{
    const struct bundle_user *user = order->user;
    const char *umask = order->process.umask;
    json_t *groups = json_pack("[I]", (json_int_t)user->gid);

    for (size_t i = 0; i < user->group_count; i++)
        (void)json_array_append_new(groups, json_integer(user->groups[i]));
    if (order->files != NULL) /* they belong to root and its group */
        (void)json_array_append_new(groups, json_integer(0));
    return json_pack("{s:I, s:I, s:o, s:o*}", "uid", (json_int_t)user->uid, "gid",
                     (json_int_t)user->gid, "additionalGids", groups, "umask",
                     umask != NULL ? json_integer(strtol(umask, NULL, 8)) : NULL);
}

/* ---- the file systems ---- */

/* @options has commas between them. */
static void add_mount(json_t *mounts, const char *destination, const char *type, const char *source,
                      const char *options)
{
    json_t *list = json_array();

    for (size_t length; *options != '\0'; options += length + (options[length] == ',')) {
        length = strcspn(options, ",");
        (void)json_array_append_new(list, json_stringn(options, length));
    }
    (void)json_array_append_new(mounts,
                                json_pack("{s:s, s:s, s:s, s:o}", "destination", destination,
                                          "type", type, "source", source, "options", list));
}

static void add_own_mounts(json_t *mounts, const char *lines)
{
    char line[CONTAINER_MOUNT_LINE_MAX], source[sizeof BUNDLE_MOUNT + 20];
    struct kind_mount mount;

    for (size_t i = 0; container_mount_next(&lines, line, &mount); i++) {
        struct tmpfs_options tmpfs;
        bool forbids_programs = mount.options != NULL &&
                                tmpfs_options_parse(mount.options, &tmpfs) &&
                                tmpfs.forbids_programs;
        char options[sizeof "rbind,ro,noexec"];

        snprintf(source, sizeof source, BUNDLE_MOUNT, i);
        snprintf(options, sizeof options, "rbind%s%s",
                 mount.is_read_only || mount.type == CONTAINER_MOUNT_HOST ? ",ro" : "",
                 forbids_programs ? ",noexec" : "");
        add_mount(mounts, mount.path, "bind", source, options);
    }
}

/* Only the Pi's root could make new device files, and a pseudo-terminal works only in its own. */
static void add_devices(json_t *mounts, const char *lines)
{
    char line[2 * DEVICE_PATH_MAX];
    struct device device;

    while (text_next_line(&lines, line, sizeof line))
        if (device_parse(line, &device))
            add_mount(mounts, device.inside, "bind", device.path, "rbind");
}

static json_t *make_mounts(const struct bundle_order *order)
{
    const char *of_names = order->has_read_only_root ? "bind,ro" : "bind";
    json_t *mounts = json_array();

    add_mount(mounts, "/proc", "proc", "proc", "nosuid,nodev,noexec");
    add_mount(mounts, "/dev", "tmpfs", "tmpfs", "nosuid,mode=755,size=1m");
    add_mount(mounts, "/dev/pts", "devpts", "devpts",
              "nosuid,noexec,newinstance,ptmxmode=0666,mode=0620");
    add_mount(mounts, "/dev/mqueue", "mqueue", "mqueue", "nosuid,nodev,noexec");
    /* Only the owner of a network can mount a sysfs. The sandbox has made these read-only. */
    add_mount(mounts, "/sys", "bind", "/sys", "rbind");
    /* The sandbox's own, which has the size of its memory limit. */
    add_mount(mounts, "/dev/shm", "bind", "/dev/shm", "bind");
    add_mount(mounts, "/etc/hosts", "bind", BUNDLE_FOLDER "/hosts", of_names);
    add_mount(mounts, "/etc/hostname", "bind", BUNDLE_FOLDER "/hostname", of_names);
    add_mount(mounts, "/etc/resolv.conf", "bind",
              order->resolver != NULL ? order->resolver : BUNDLE_RESOLVER, of_names);
    if (order->process.has_init)
        add_mount(mounts, INIT_INSIDE, "bind", INIT_PROGRAM, "bind,ro");
    if (order->devices != NULL)
        add_devices(mounts, order->devices);
    if (order->mounts != NULL)
        add_own_mounts(mounts, order->mounts);
    if (order->files != NULL)
        add_mount(mounts, IMAGE_CONFIG_DIR, "bind", order->files, "bind,ro");
    return mounts;
}

/* It has the network, the cgroup and the user namespace that its shim has given it. */
static json_t *make_linux(const struct bundle_order *order)
{
    json_t *section = json_pack("{s:[{s:s}, {s:s}, {s:s}, {s:s}]}", "namespaces", "type", "pid",
                                "type", "mount", "type", "ipc", "type", "uts");

    if (order->filter != NULL) /* crun reads the annotation only if this is there */
        (void)json_object_set_new(section, "seccomp",
                                  json_pack("{s:s}", "defaultAction", "SCMP_ACT_ERRNO"));
    return section;
}

int bundle_make(const struct bundle_order *order, json_t **bundle, struct err *err)
{
    const char *cwd =
        order->cwd != NULL ? order->cwd : distribution_text(order->config, "WorkingDir");
    json_t *variables = make_environment(order);
    json_t *arguments = make_arguments(order, variables), *process;

    if (json_array_size(arguments) == 0) {
        const char *why =
            arguments != NULL
                ? "the image has no command: give it the setting command"
                : "a sealed variable in its command has a quote without an end, or one "
                  "of ;&|<>. Put that variable in double quotes in the Compose file";

        json_decref(arguments);
        json_decref(variables);
        return err_set(err, ERR_INVALID, "%s", why);
    }
    if (order->process.has_init) {
        (void)json_array_insert_new(arguments, 0, json_string(INIT_INSIDE));
        (void)json_array_insert_new(arguments, 1, json_string("--"));
    }
    process = json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:b, s:b}", "args", arguments, "env",
                        variables, "cwd", json_sprintf("%s%s", cwd[0] == '/' ? "" : "/", cwd),
                        "user", make_user(order), "capabilities", make_capabilities(order),
                        "rlimits", make_ulimits(order), "noNewPrivileges", true, "terminal",
                        order->process.has_terminal);
    *bundle = json_pack("{s:s, s:{s:s, s:b}, s:s, s:s*, s:o, s:o, s:o, s:{s:s*}}", "ociVersion",
                        "1.0.2", "root", "path", order->root, "readonly", order->has_read_only_root,
                        "hostname", order->hostname, "domainname", order->process.domain, "process",
                        process, "mounts", make_mounts(order), "linux", make_linux(order),
                        "annotations", BUNDLE_FILTER, order->filter);
    return *bundle != NULL ? ERR_NONE : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}
