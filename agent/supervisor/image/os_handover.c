#include "agent/supervisor/image/os_handover.h"

#include <errno.h>
#include <grp.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/supervisor/image/distribution.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_details.h"
#include "agent/supervisor/image/os_layers.h"
#include "agent/supervisor/image/os_unpack.h"
#include "agent/supervisor/overlay/os_layer.h"
#include "agent/supervisor/overlay/os_stack.h"
#include "agent/sys/namespaces/id_block.h"
#include "agent/sys/namespaces/os_user_namespace.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "proto/base/unicode.h"

#define CONNECTION STDOUT_FILENO
#define PIECE_MAX 65536
#define TOP "." /* the request for an image's own folder */
#define TOP_ARCHIVE "top"
#define TAR_FILE_CHANGED 1 /* an exit status; a further hard link counts as a change */
#define TAR_NOT_STARTED 126

static int lose_connection(struct err *err)
{
    return err_set(err, ERR_UNREACHABLE, "the connection to the other Pi was lost");
}

static bool read_number(FILE *connection, size_t *number)
{
    char line[sizeof "4294967295\n"], *end;

    if (fgets(line, sizeof line, connection) == NULL)
        return false;
    *number = strtoul(line, &end, 10);
    return end != line && *end == '\n';
}

/* ---- sending ---- */

/* NULL: they cannot be read. */
static json_t *list_layers(const char *result)
{
    char name[STACK_NAME_MAX + 1];
    struct text lines;
    json_t *names = os_stack_read_names(result, &lines, NULL) == ERR_NONE ? json_array() : NULL;

    for (const char *rest = lines.size > 0 ? lines.data : "";
         names != NULL && text_next_line(&rest, name, sizeof name);)
        if (json_array_append_new(names, json_string(name)) != 0) {
            json_decref(names);
            names = NULL;
        }
    text_free(&lines);
    return names;
}

/* Likewise. A name that is not UTF-8 is none that a manifest could give. */
static json_t *read_users(const char *details)
{
    char path[PATH_MAX];
    struct text lines;
    json_t *users;

    if (os_path_format(path, NULL, "%s/" IMAGE_USERS, details) != ERR_NONE ||
        os_file_read(AT_FDCWD, path, 0, IMAGE_USERS_TEXT_MAX, &lines, NULL) != ERR_NONE)
        return NULL;
    users = json_string(utf8_repair(lines.data));
    text_free(&lines);
    return users;
}

static int open_layer(const struct handover_folders *folders, const char *name)
{
    char path[PATH_MAX];

    if (strcmp(name, TOP) == 0)
        return os_layer_open(AT_FDCWD, folders->root);
    if (!os_stack_is_name(name) ||
        os_path_format(path, NULL, "%s/%s", folders->layers, name) != ERR_NONE)
        return -1;
    return os_layer_open(AT_FDCWD, path);
}

/* As the root of the layer's id block, tar sees the owners and capabilities that the image has. */
__attribute__((noreturn)) static void become_tar(int layer, int output)
{
    /* clang-format off */
    static const char *const argv[] = {
        "tar", "--create", "--format=pax", "--pax-option=delete=atime,delete=ctime",
        "--numeric-owner", "--xattrs", "--xattrs-include=*", "--warning=none",
        "--use-compress-program=zstd -1", "--file=-", ".", NULL};
    /* clang-format on */
    struct stat top;
    int users = -1;

    if (os_fstat(layer, &top) == 0 && id_block_has(top.st_uid))
        users = os_user_namespace_open((struct id_mapping){.uid = id_block_root(top.st_uid),
                                                           .gid = id_block_root(top.st_uid),
                                                           .count = ID_BLOCK_SIZE});
    if (users >= 0 && fchdir(layer) == 0 && dup2(output, STDOUT_FILENO) >= 0 &&
        setgroups(0, NULL) == 0 && setns(users, CLONE_NEWUSER) == 0 && setgid(0) == 0 &&
        setuid(0) == 0 && clearenv() == 0 && setenv("PATH", CHILD_PATH, 1) == 0)
        execvp(argv[0], (char *const *)argv);
    _exit(TAR_NOT_STARTED);
}

static int send_layer(int layer, struct err *err)
{
    static char piece[PIECE_MAX];
    int ends[2], status = 0;
    ssize_t size;
    pid_t tar;

    if (pipe2(ends, O_CLOEXEC) != 0 || (tar = fork()) < 0)
        return err_errno(err, ERR_IO, errno, "start tar");
    if (tar == 0)
        become_tar(layer, ends[1]);
    close(ends[1]);
    do
        size = os_read_all(ends[0], piece, sizeof piece);
    while (size > 0 && dprintf(CONNECTION, "%zd\n", size) > 0 &&
           os_write_all(CONNECTION, piece, (size_t)size));
    close(ends[0]);
    if (waitpid(tar, &status, 0) != tar || size != 0)
        return lose_connection(err);
    if (!WIFEXITED(status) || WEXITSTATUS(status) > TAR_FILE_CHANGED)
        return err_set(err, ERR_IO, "tar has failed to read a layer");
    return dprintf(CONNECTION, "0\n") > 0 ? ERR_NONE : lose_connection(err);
}

static int serve_layers(const struct handover_folders *folders, struct err *err)
{
    FILE *connection = fdopen(dup(CONNECTION), "r");
    int rc = connection != NULL ? ERR_NONE : lose_connection(err);
    char name[STACK_NAME_MAX + 1];

    while (rc == ERR_NONE && fgets(name, sizeof name, connection) != NULL) {
        int layer;

        name[strcspn(name, "\n")] = '\0';
        layer = open_layer(folders, name);
        rc = layer >= 0 ? send_layer(layer, err)
                        : err_set(err, ERR_IO, "a layer has gone while it was being sent");
        if (layer >= 0)
            close(layer);
    }
    if (connection != NULL)
        fclose(connection);
    return rc;
}

int handover_send(const struct handover_folders *folders, struct err *err)
{
    char path[PATH_MAX], *line;
    json_t *offer;
    int rc = os_path_format(path, err, "%s/" IMAGE_CONFIG, folders->details);

    if (rc != ERR_NONE)
        return rc;
    offer = json_pack("{s:o, s:o, s:o}", "config", json_load_file(path, 0, NULL), "layers",
                      list_layers(folders->root), "users", read_users(folders->details));
    line = offer != NULL ? json_dumps(offer, JSON_COMPACT) : NULL;
    if (line == NULL)
        rc = err_set(err, ERR_IO, "%s cannot be read", folders->details);
    else if (!os_write_all(CONNECTION, line, strlen(line)))
        rc = lose_connection(err);
    else
        rc = serve_layers(folders, err);
    free(line);
    json_decref(offer);
    return rc;
}

/* ---- receiving ---- */

struct reception {
    FILE *connection;
    const json_t *names;
};

static int copy_pieces(FILE *connection, int file, struct err *err)
{
    static char piece[PIECE_MAX];

    for (size_t size; read_number(connection, &size) && size <= sizeof piece;) {
        if (size == 0)
            return ERR_NONE;
        if (fread(piece, 1, size, connection) != size)
            break;
        if (!os_write_all(file, piece, size))
            return err_errno(err, ERR_IO, errno, "store a layer");
    }
    return lose_connection(err);
}

static int receive_archive(FILE *connection, const char *name, const char *path, struct err *err)
{
    int file = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600), rc;

    if (file < 0)
        return err_errno(err, ERR_IO, errno, "store a layer");
    rc = dprintf(CONNECTION, "%s\n", name) > 0 ? copy_pieces(connection, file, err)
                                               : lose_connection(err);
    close(file);
    return rc;
}

static int receive_layer(void *context, size_t index, const char *path, struct err *err)
{
    const struct reception *r = context;

    fprintf(stderr, "receiving layer %zu of %zu\n", index + 1, json_array_size(r->names));
    return receive_archive(r->connection, json_string_value(json_array_get(r->names, index)), path,
                           err);
}

static int receive_image(FILE *connection, const json_t *offer, const char *folder, struct err *err)
{
    struct reception r = {connection, json_object_get(offer, "layers")};
    int rc = layers_fetch_missing(&(struct layers_source){r.names, receive_layer, &r}, err);
    uint64_t written = 0;

    if (rc == ERR_NONE && chdir(folder) != 0)
        rc = err_errno(err, ERR_IO, errno, "open its folder");
    if (rc == ERR_NONE)
        rc = receive_archive(connection, TOP, TOP_ARCHIVE, err);
    if (rc == ERR_NONE)
        rc = unpack_layer(TOP_ARCHIVE, IMAGE_ROOTFS, &written, err);
    if (rc != ERR_NONE)
        return rc;
    return details_write_received(json_object_get(offer, "config"), r.names,
                                  distribution_text(offer, "users"), err);
}

int handover_receive(const char *folder, struct err *err)
{
    FILE *connection = fdopen(dup(CONNECTION), "r");
    json_t *offer;
    int rc;

    if (connection == NULL)
        return lose_connection(err);
    offer = json_loadf(connection, JSON_DISABLE_EOF_CHECK, NULL);
    rc = offer != NULL ? receive_image(connection, offer, folder, err) : lose_connection(err);
    json_decref(offer);
    fclose(connection);
    return rc;
}
