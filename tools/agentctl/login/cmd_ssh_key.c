/* agentctl ssh-key: manages the authorized_keys of the user covey, whose shell is agentctl shell.
 */
#include <errno.h>
#include <libgen.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/sys/os_folder.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/login/access.h"
#include "tools/agentctl/login/ssh_keys.h"
#include "tools/agentctl/repository/files/secret_file.h"

#define OPTIONS "restrict" /* no forwarding, no terminal: sshd(8) */
#define TERMINAL ",pty"    /* but a key that may use run gets one */
#define FORCED OPTIONS ",command=\""
#define FORCED_MAX 256
#define PATH_SIZE 4096
#define TAIL 12 /* characters of a key that the list shows */
#define BLANKS " \t\r"

/* Finds the path of authorized_keys, and creates its folder if @make. Errors: ERR_NOTFOUND (the
 * user does not exist), ERR_IO. */
static int find_file(char path[PATH_SIZE], bool make, struct err *err)
{
    const struct passwd *user = getpwnam(KEYS_USER);

    if (user == NULL)
        return err_set(err, ERR_NOTFOUND,
                       "there is no user " KEYS_USER
                       " on this machine: Covey's package creates it");
    snprintf(path, PATH_SIZE, "%s/.ssh", user->pw_dir);
    if (make && mkdir(path, 0755) != 0 && errno != EEXIST)
        return err_errno(err, errno == EACCES ? ERR_DENIED : ERR_IO, errno,
                         "create the folder %s (sudo?)", path);
    if (snprintf(path, PATH_SIZE, "%s" KEYS_FILE, user->pw_dir) >= PATH_SIZE)
        return err_set(err, ERR_LIMIT, "the home of " KEYS_USER " has too long a path");
    return ERR_NONE;
}

/* Names sudo if this user lacks the permission @mode (see access(2)) for @path. */
static int check_permission(const char *path, int mode, struct err *err)
{
    if (access(path, mode) == 0 || errno != EACCES)
        return ERR_NONE;
    return err_set(err, ERR_IO, "you may not %s %s. Run the command with sudo",
                   mode == W_OK ? "change" : "read", path);
}

/* Otherwise the second of two commands would write the first one's keys back. */
static int lock_authorized_keys(const char *path, int *lock, struct err *err)
{
    char copy[PATH_SIZE];
    const char *folder;
    int rc;

    snprintf(copy, sizeof copy, "%s", path);
    folder = dirname(copy);
    rc = check_permission(folder, R_OK, err);
    if (rc == ERR_NONE)
        rc = os_folder_lock(folder, lock, err);
    return rc == ERR_NOTFOUND ? ERR_NONE : rc; /* then there is no key to remove */
}

static int write_authorized_keys(const char *path, const char *text, struct err *err)
{
    char copy[PATH_SIZE];
    int rc;

    snprintf(copy, sizeof copy, "%s", path);
    rc = check_permission(dirname(copy), W_OK, err);
    return rc == ERR_NONE ? secret_file_write(path, text, err) : rc;
}

/* Reads authorized_keys; a missing file gives "". */
static int read_authorized_keys(const char *path, char **text, struct err *err)
{
    size_t len;
    int rc = check_permission(path, R_OK, err);

    if (rc == ERR_NONE)
        rc = secret_file_read(path, KEYS_FILE_MAX, text, &len, err);
    if (rc != ERR_NOTFOUND)
        return rc;
    *text = strdup("");
    return *text != NULL ? ERR_NONE : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}

/* Finds the base64 part of @line, which identifies the key, without type, options and comment. */
static const char *find_key(const char *line, size_t *len)
{
    static const char *const types[] = {"ssh-ed25519 ", "ssh-rsa ", "ecdsa-sha2-nistp",
                                        "sk-ssh-ed25519@openssh.com ", "sk-ecdsa-sha2-nistp"};

    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        const char *at = strstr(line, types[i]);
        if (at == NULL)
            continue;
        at = strchr(at, ' ');
        if (at != NULL)
            at += strspn(at, " ");
        if (at == NULL || strncmp(at, "AAAA", 4) != 0)
            continue;
        *len = strcspn(at, " \t\r");
        return at;
    }
    return NULL;
}

/* The line of @text that has @key, or NULL. */
static const char *find_line(const char *text, const char *key, size_t len)
{
    for (const char *at = text; (at = strstr(at, "AAAA")) != NULL; at++) {
        if (strncmp(at, key, len) != 0 || strchr(" \t\r\n", at[len]) == NULL)
            continue;
        while (at > text && at[-1] != '\n')
            at--;
        return at;
    }
    return NULL;
}

/* Reads the limit and the grants of the key of @line. */
static struct access_key read_access(const char *line)
{
    const char *command = text_starts_with(line, FORCED) ? line + strlen(FORCED) : "";
    char forced[FORCED_MAX];
    struct access_key access;

    snprintf(forced, sizeof forced, "%.*s", (int)strcspn(command, "\""), command);
    (void)access_parse_forced(forced, &access, NULL);
    return access;
}

static void put_options(struct text *out, const struct access_key *access)
{
    if (access->app[0] == '\0' && access->granted == 0) {
        text_put(out, OPTIONS);
        return;
    }
    text_put(out, FORCED);
    access_put_forced(out, access);
    text_put(out, "\"");
}

static bool needs_terminal(const struct access_key *access)
{
    return access->app[0] == '\0' || (access->granted & RIGHT_RUN) != 0;
}

static void put_line(struct text *out, const struct access_key *access, const char *line)
{
    put_options(out, access);
    text_put(out, "%s %s\n", needs_terminal(access) ? TERMINAL : "", line);
}

/* Whether the options of @line are those of put_options, and @end follows them. */
static bool has_options(const char *line, const char *end)
{
    const struct access_key access = read_access(line);
    struct text own = {0};
    bool is_same;

    put_options(&own, &access);
    text_put(&own, "%s", end);
    is_same = !own.failed && text_starts_with(line, own.data);
    text_free(&own);
    return is_same;
}

/* Writes @line, which has @key, to @out. A key that is there already gains the new grants, and
 * the terminal that Covey 0.7 gave to no key. */
static int add_line(struct text *out, const char *line, const char *key, size_t len,
                    struct access_key access, unsigned *count, struct err *err)
{
    char *old = out->size > 0 ? (char *)find_line(out->data, key, len) : NULL;

    if (old != NULL) {
        const struct access_key had = read_access(old);
        size_t old_size = strcspn(old, "\n") + 1;
        bool has_no_terminal = has_options(old, " ");

        if (strcmp(had.app, access.app) != 0)
            return err_set(err, ERR_EXISTS, "may push to %s already: remove it first",
                           had.app[0] != '\0' ? had.app : "every repository");
        access.granted |= had.granted;
        if (access.granted == had.granted && !(has_no_terminal && needs_terminal(&access)))
            return ERR_NONE;
        if (!has_no_terminal && !has_options(old, TERMINAL " "))
            return err_set(err, ERR_EXISTS, "has other options already: remove it first");
        memmove(old, old + old_size, strlen(old + old_size));
        text_truncate(out, out->size - old_size);
    }
    put_line(out, &access, line);
    (*count)++;
    return ERR_NONE;
}

/* Adds the keys of @added, which is overwritten, to the whole lines of @out. */
static int add_lines(struct text *out, char *added, size_t size, const struct access_key *access,
                     unsigned *count, struct err *err)
{
    struct text lines = {0};
    int rc = ssh_keys_read(added, size, SSH_KEYS_PLAIN, &lines, err);
    char *rest = lines.data;

    for (int number = 1; rc == ERR_NONE && rest != NULL; number++) {
        const char *line = strsep(&rest, "\n");
        size_t len = 0;
        const char *key = line[0] != '#' ? find_key(line, &len) : NULL;
        struct err why;

        if (key != NULL && add_line(out, line, key, len, *access, count, &why) != ERR_NONE)
            rc = err_set(err, why.code, "the key on line %d %s", number, why.text);
    }
    text_free(&lines);
    return rc;
}

/* Returns @text without the blanks around it, which releases up to 0.5 stored with a comment. */
static const char *trim_name(const char *text, size_t *len)
{
    text += strspn(text, BLANKS);
    *len = strlen(text);
    while (*len > 0 && strchr(BLANKS, text[*len - 1]) != NULL)
        (*len)--;
    return text;
}

/* Whether @name is what the list shows for @key: its comment, or its last characters. */
static bool has_name(const char *key, size_t len, const char *name)
{
    size_t tail = len < TAIL ? len : TAIL, name_len, comment_len;
    const char *comment = trim_name(key + len, &comment_len);

    name = trim_name(name + (text_starts_with(name, "…") ? strlen("…") : 0), &name_len);
    if (name_len == comment_len && memcmp(name, comment, name_len) == 0)
        return true;
    return name_len == tail && memcmp(name, key + len - tail, tail) == 0;
}

/* Copies the lines of @known, which is split in place, except the keys named @name. Returns how
 * many it skipped. */
static unsigned copy_other_keys(struct text *out, char *known, const char *name)
{
    unsigned found = 0;
    char *rest = NULL;

    for (char *line = strtok_r(known, "\n", &rest); line != NULL;
         line = strtok_r(NULL, "\n", &rest)) {
        size_t len = 0;
        const char *key = find_key(line, &len);
        if (key != NULL && has_name(key, len, name))
            found++;
        else
            text_put(out, "%s\n", line);
    }
    return found;
}

/* If @adds, adds the keys in the file @argument; otherwise removes the keys named @argument. */
static int edit_keys(const struct context *context, bool adds, const char *argument,
                     const struct access_key *access)
{
    char path[PATH_SIZE];
    char *known = NULL;
    char *added = NULL;
    struct text out = {0};
    unsigned count = 0;
    size_t size = 0;
    struct err err;
    int lock = -1;
    int rc = find_file(path, adds, &err);

    if (rc == ERR_NONE && adds)
        rc = secret_file_read_text(argument, KEYS_FILE_MAX / 8, &added, &size, NULL, &err);
    if (rc == ERR_NONE)
        rc = lock_authorized_keys(path, &lock, &err);
    if (rc == ERR_NONE)
        rc = read_authorized_keys(path, &known, &err);
    if (rc == ERR_NONE && adds) {
        text_put(&out, "%s%s", known, known[0] == '\0' || text_ends_with(known, "\n") ? "" : "\n");
        rc = add_lines(&out, added, size, access, &count, &err);
    } else if (rc == ERR_NONE) {
        count = copy_other_keys(&out, known, argument);
        if (count == 0)
            rc = err_set(&err, ERR_NOTFOUND, "there is no key %s. See agentctl ssh-key list",
                         argument);
    }
    if (rc == ERR_NONE && out.failed)
        rc = err_set(&err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE && count > 0)
        rc = write_authorized_keys(path, out.size > 0 ? out.data : "", &err);
    if (rc == ERR_NONE && !context->quiet)
        printf("%u %s\n", count, adds ? "added" : "removed");
    if (lock >= 0)
        close(lock);
    free(known);
    free(added);
    text_free(&out);
    return rc == ERR_NONE ? 0 : fail(&err);
}

/* Prints each key's comment and last characters. */
static int list_keys(void)
{
    char path[PATH_SIZE];
    char *known = NULL;
    char *rest = NULL;
    struct err err;
    int rc = find_file(path, false, &err);

    if (rc == ERR_NONE)
        rc = read_authorized_keys(path, &known, &err);
    if (rc != ERR_NONE)
        return fail(&err);
    for (char *line = strtok_r(known, "\n", &rest); line != NULL;
         line = strtok_r(NULL, "\n", &rest)) {
        size_t len = 0;
        const char *key = find_key(line, &len);
        const struct access_key access = read_access(line);
        struct text notes = {0};
        size_t tail = len < TAIL ? len : TAIL, name_len;
        const char *name;
        if (key == NULL)
            continue;
        name = trim_name(key + len, &name_len);
        if (access.app[0] != '\0')
            text_put(&notes, "  only %s", access.app);
        if (access.granted != 0)
            text_put(&notes, "  allow ");
        access_put_rights(&notes, access.granted);
        if (!ssh_keys_is_whole(line))
            text_put(&notes, "  cut off or damaged: remove it");
        printf("%-30.*s …%.*s%s\n", (int)name_len, name, (int)tail, key + len - tail,
               notes.size > 0 ? notes.data : "");
        text_free(&notes);
    }
    free(known);
    return 0;
}

static int cmd_ssh_key(const struct context *context, int argc, char **argv)
{
    bool adds = argc == 2 && strcmp(argv[0], "add") == 0;
    bool removes = argc == 2 && strcmp(argv[0], "remove") == 0;
    bool lists = argc == 1 && strcmp(argv[0], "list") == 0;
    const char *app = option_value(context, "--app"), *rights;
    struct access_key access = {0};
    size_t cursor = 0;
    struct err err;

    if (app != NULL && manifest_check_name(app, &err) != ERR_NONE)
        return fail(&err);
    snprintf(access.app, sizeof access.app, "%s", app != NULL ? app : "");
    while ((rights = option_next(context, "--allow", &cursor)) != NULL) {
        unsigned granted = 0;

        if (access_parse_rights(rights, &granted, &err) != ERR_NONE)
            return fail(&err);
        access.granted |= granted;
    }
    if (!adds && !removes && !lists)
        return usage("ssh-key", "needs add FILE, list, or remove NAME");
    if (option_given(context, "--all"))
        return others_ssh_key(context);
    return lists ? list_keys() : edit_keys(context, adds, argv[1], &access);
}

static const struct command_option ssh_key_options[] = {
    {"--app", "NAME", .verb = "add", .help = "the key may only push to NAME.git"},
    {"--allow", "RIGHTS", .verb = "add",
     .help = "grant all, or some of view,logs,restart,config,run,data,admin"},
    {"--all", .help = "on every Pi, over ssh: log in with ssh -A, and use no sudo"},
    {0},
};

const struct command ssh_key_command = {
    .name = "ssh-key",
    .arguments = "add FILE | add - | list | remove NAME [--all]",
    .summary = "manage the ssh keys that may push to this node",
    .help = "These public keys may push to covey@pi1.local:flock.git and to the repositories\n"
            "of apps, and run what ssh covey@pi1.local help lists. Each node has its\n"
            "own list. NAME is the comment of a key, or its last characters as listed.\n\n"
            "A key with --app, and every key of a cluster that accepts only signed commits,\n"
            "needs --allow for those commands. Add a key again to grant it more; remove it\n"
            "first to grant it less.\n",
    .examples = "  sudo agentctl ssh-key add ann.pub\n"
                "  cat ann.pub | ssh -A pi1 agentctl ssh-key add --all -\n",
    .options = ssh_key_options,
    .place = PLACE_PI,
    .run = cmd_ssh_key,
};
