#include "agent/supervisor/image/os_handover.h"

#include <errno.h>
#include <grp.h>
#include <inttypes.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/supervisor/image/distribution.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_layers.h"
#include "agent/sys/namespaces/id_block.h"
#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/namespaces/os_user_namespace.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/id.h"

#define CONNECTION STDOUT_FILENO
#define PIECE_MAX 65536
#define FINGERPRINT_TEXT 17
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

/* ---- the fingerprint ---- */

/* A sum, because the order of a walk differs. No archive has sockets. */
static int add_to_fingerprint(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct stat *info = &entry->stat;
    uint64_t hash = hash64_mix(hash64_string(entry->path), info->st_mode);

    (void)err;
    hash = hash64_mix(hash64_mix(hash, info->st_uid % ID_BLOCK_SIZE), info->st_gid % ID_BLOCK_SIZE);
    if (!S_ISSOCK(info->st_mode))
        *(uint64_t *)context +=
            hash64_mix(hash, S_ISREG(info->st_mode) ? (uint64_t)info->st_size : 0);
    return ERR_NONE;
}

/* It shows a layer that has lost files, as when buildah was removing it. */
static int take_fingerprint(const char *root, char text[FINGERPRINT_TEXT], struct err *err)
{
    uint64_t sum = 0;
    int rc = os_folder_walk_path(root, 0, add_to_fingerprint, &sum, err);

    snprintf(text, FINGERPRINT_TEXT, "%016" PRIx64, sum);
    return rc;
}

/* ---- sending ---- */

static const char *name_whole(const struct handover_folders *folders)
{
    const char *slash = strrchr(folders->root, '/');

    return slash != NULL ? slash + 1 : folders->root;
}

/* A layer that this Pi has built is "CACHE.ID", and lies in the store of that cache's buildah. */
static int open_layer(const struct handover_folders *folders, const char *name)
{
    const char *dot = strrchr(name, '.');
    char path[PATH_MAX];
    int layer = -1, steps;

    if (strcmp(name, name_whole(folders)) == 0)
        return open(folders->root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (os_path_format(path, NULL, "%s/%s", folders->layers, name) == ERR_NONE)
        layer = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (layer >= 0 || dot == NULL)
        return layer;
    steps = open(folders->steps, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (steps < 0)
        return -1;
    snprintf(path, sizeof path, "%.*s/store/overlay/%s/diff", (int)(dot - name), name, dot + 1);
    layer = os_root_open_without_links(steps, path, O_RDONLY | O_DIRECTORY);
    close(steps);
    return layer;
}

static bool has_layer(const struct handover_folders *folders, const char *name)
{
    int layer = layers_is_name(name) ? open_layer(folders, name) : -1;

    return layer >= 0 && close(layer) == 0;
}

/* If a layer is gone, or Covey 0.7 has unpacked the image, all its files are one layer. */
static json_t *list_layers(const struct handover_folders *folders)
{
    char path[PATH_MAX], name[IMAGE_LAYER_NAME_MAX + 1];
    json_t *names = json_array();
    struct text lines = {0};
    bool has_all = os_path_format(path, NULL, "%s/" IMAGE_LAYERS, folders->details) == ERR_NONE &&
                   os_file_read(AT_FDCWD, path, 0, IMAGE_CONFIG_MAX, &lines, NULL) == ERR_NONE;

    for (const char *rest = lines.data; has_all && text_next_line(&rest, name, sizeof name);)
        has_all = has_layer(folders, name) && json_array_append_new(names, json_string(name)) == 0;
    text_free(&lines);
    if (has_all)
        return names;
    json_decref(names);
    return json_pack("[s]", name_whole(folders));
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
    char name[IMAGE_LAYER_NAME_MAX + 1];

    while (rc == ERR_NONE && fgets(name, sizeof name, connection) != NULL) {
        int layer;

        name[strcspn(name, "\n")] = '\0';
        layer = layers_is_name(name) ? open_layer(folders, name) : -1;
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
    char path[PATH_MAX], fingerprint[FINGERPRINT_TEXT], *line;
    json_t *offer;
    int rc = os_path_format(path, err, "%s/" IMAGE_CONFIG, folders->details);

    if (rc == ERR_NONE)
        rc = take_fingerprint(folders->root, fingerprint, err);
    if (rc != ERR_NONE)
        return rc;
    offer =
        json_pack("{s:o, s:o, s:s, s:s}", "config", json_load_file(path, 0, NULL), "layers",
                  list_layers(folders), "whole", name_whole(folders), "fingerprint", fingerprint);
    line = offer != NULL ? json_dumps(offer, JSON_COMPACT) : NULL;
    if (line == NULL)
        rc = err_set(err, ERR_IO, "%s cannot be read", path);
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
    json_t *received; /* of those */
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

static int receive_layer(void *context, size_t index, const char *path, struct err *err)
{
    const struct reception *r = context;
    int file = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600), rc;

    if (file < 0)
        return err_errno(err, ERR_IO, errno, "store a layer");
    fprintf(stderr, "receiving layer %zu of %zu\n", index + 1, json_array_size(r->names));
    (void)json_array_append(r->received, json_array_get(r->names, index));
    rc = dprintf(CONNECTION, "%s\n", json_string_value(json_array_get(r->names, index))) > 0
             ? copy_pieces(r->connection, file, err)
             : lose_connection(err);
    close(file);
    return rc;
}

/* Any of them may be the faulty one, which no later image must find. The working directory is the
 * image's @folder, and becomes that of the layers again. */
static int discard_layers(const json_t *names, const char *folder, struct err *err)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        char path[PATH_MAX];

        snprintf(path, sizeof path, "../%s", name);
        (void)rename(path, name);
    }
    if (chdir("..") != 0)
        return err_errno(err, ERR_IO, errno, "open the folder of the layers");
    return os_folder_remove(folder, err);
}

static int receive_image(FILE *connection, const json_t *offer, const json_t *names,
                         const char *folder, struct err *err)
{
    struct reception r = {connection, names, json_array()};
    char fingerprint[FINGERPRINT_TEXT];
    int rc = layers_make_image(&(struct layers_source){names, receive_layer, &r},
                               json_object_get(offer, "config"), folder, err);

    if (rc == ERR_NONE)
        rc = take_fingerprint(IMAGE_ROOTFS, fingerprint, err);
    if (rc == ERR_NONE && strcmp(fingerprint, distribution_text(offer, "fingerprint")) != 0) {
        rc = discard_layers(r.received, folder, err);
        if (rc == ERR_NONE)
            rc = err_set(err, ERR_CORRUPT, "its files differ from those of the other Pi");
    }
    json_decref(r.received);
    return rc;
}

int handover_receive(const char *folder, struct err *err)
{
    FILE *connection = fdopen(dup(CONNECTION), "r");
    json_t *offer, *whole;
    int rc;

    if (connection == NULL)
        return lose_connection(err);
    offer = json_loadf(connection, JSON_DISABLE_EOF_CHECK, NULL);
    whole = json_pack("[O]", json_object_get(offer, "whole"));
    rc = whole != NULL
             ? receive_image(connection, offer, json_object_get(offer, "layers"), folder, err)
             : lose_connection(err);
    if (rc == ERR_CORRUPT) {
        fprintf(stderr, "%s, so it takes them all\n", err->text);
        rc = receive_image(connection, offer, whole, folder, err);
    }
    json_decref(whole);
    json_decref(offer);
    fclose(connection);
    return rc;
}
