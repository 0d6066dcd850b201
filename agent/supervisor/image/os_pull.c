#include "agent/supervisor/image/os_pull.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_accounts.h"
#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/encoding.h"

#define TOOL_MS (24 * 3600 * 1000)      /* agent-build has the real limit */
#define LISTING_MAX ((size_t)128 << 20) /* bytes of a layer's list of files */
#define LAYOUT "layers"
#define PLAIN_LAYERS "plain"
#define SKOPEO_IMAGE ("oci:" LAYOUT ":image")
#define SKOPEO_PLAIN ("dir:" PLAIN_LAYERS)
#define UMOCI_IMAGE (LAYOUT ":image")
#define AUTH_FILE "/tmp/auth.json" /* in memory, and this sandbox's own */
#define CAUSE_MAX 80               /* characters; the status has little room */
#define LOGIN_MAX 8192
#define PLAIN_PER_SENT 4 /* what is assumed of zstd's compression */

static int run_tool(const char *const *argv, struct child_result *result, struct err *err)
{
    static const char *const env[] = {"PATH=" CHILD_PATH, "HOME=/tmp", "LC_ALL=C", NULL};
    const struct child_spec spec = {
        .argv = argv, .env = env, .output_max = LISTING_MAX, .timeout_ms = TOOL_MS};

    return child_run(&spec, result, err);
}

/* A Go program's message is a chain of "step: cause". Returns its last links, and trims it. */
static const char *find_cause(char *message)
{
    size_t length = strlen(message);
    const char *cause = message, *link;

    while (length > 0 && strchr("\"\n ", message[length - 1]) != NULL)
        message[--length] = '\0';
    while (strlen(cause) > CAUSE_MAX && (link = strstr(cause, ": ")) != NULL)
        cause = link + strlen(": ");
    return cause;
}

/* A failure of the tool has @code, @what, and the tool's cause. */
static int call_tool(const char *const *argv, int code, const char *what, struct err *err)
{
    struct child_result result;
    int rc = run_tool(argv, &result, err);

    if (rc != ERR_NONE)
        return rc;
    if (result.status != 0)
        rc = err_set(err, code, "%s: %s", what, find_cause(result.errors));
    child_result_free(&result);
    return rc;
}

static int check_room(uint64_t bytes, struct err *err)
{
    char needed[SIZE_TEXT], left[SIZE_TEXT];
    uint64_t size, usable;
    int rc = os_folder_space(".", &size, &usable, err);

    if (rc != ERR_NONE || bytes <= usable)
        return rc;
    return err_set(err, ERR_NOSPACE, "it needs %s, and the card has room for %s. Make room there",
                   size_format(bytes, needed), size_format(usable, left));
}

/* ---- fetching ---- */

static int write_login(const struct registry *registry, struct err *err)
{
    const char *login = registry->login != NULL ? registry->login : "";
    char encoded[BASE64_TEXT(LOGIN_MAX)];
    json_t *file;
    int rc = ERR_NONE;

    if (strlen(login) > LOGIN_MAX)
        return err_set(err, ERR_INVALID, "its login has more than %d bytes", LOGIN_MAX);
    (void)base64_encode(BASE64_STANDARD, login, strlen(login), encoded);
    file = login[0] != '\0'
               ? json_pack("{s:{s:{s:s}}}", "auths", registry->name.registry, "auth", encoded)
               : json_pack("{s:{}}", "auths");
    if (file == NULL || json_dump_file(file, AUTH_FILE, 0) != 0)
        rc = err_errno(err, ERR_IO, errno, "write the login for skopeo");
    json_decref(file);
    return rc;
}

/* skopeo notices a wrong size only at the end, so the kernel stops a layer that has none. */
static void limit_files(uint64_t bytes)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_FSIZE, &limit) != 0)
        return;
    limit.rlim_cur = bytes < limit.rlim_max ? (rlim_t)bytes : limit.rlim_max;
    (void)setrlimit(RLIMIT_FSIZE, &limit);
}

static int copy_layers(struct registry *registry, const struct registry_image *image,
                       struct err *err)
{
    char source[IMAGE_NAME_MAX];
    /* clang-format off */
    const char *const argv[] = {
        "skopeo", "copy", "--quiet", "--remove-signatures", "--authfile", AUTH_FILE,
        registry->name.is_plain_http ? "--src-tls-verify=false" : "--src-tls-verify=true",
        "--dest-oci-accept-uncompressed-layers", source, SKOPEO_IMAGE, NULL};
    /* clang-format on */
    struct err cause;
    int rc = write_login(registry, err);

    if (rc != ERR_NONE)
        return rc;
    snprintf(source, sizeof source, "docker://%s/%s@%s", registry->name.registry,
             registry->name.repository, image->digest);
    limit_files(image->sizes.largest + IMAGE_CONFIG_MAX);
    rc = call_tool(argv, ERR_UNREACHABLE, "a layer was cut off or is damaged", err);
    limit_files(UINT64_MAX);
    if (rc == ERR_UNREACHABLE && registry_check_layers(registry, image, &cause) != ERR_NONE) {
        *err = cause;
        return cause.code;
    }
    return rc;
}

/* The umoci of Debian 12 and 13 cannot read zstd. */
static int decompress_layers(const struct registry_image *image, struct err *err)
{
    static const char *const out[] = {"skopeo",     "copy",       "--quiet", "--dest-decompress",
                                      SKOPEO_IMAGE, SKOPEO_PLAIN, NULL};
    static const char *const back[] = {
        "skopeo",     "copy",       "--quiet", "--dest-oci-accept-uncompressed-layers",
        SKOPEO_PLAIN, SKOPEO_IMAGE, NULL};
    const char *what = "its layers cannot be decompressed";
    int rc = check_room(image->sizes.total * PLAIN_PER_SENT * 2, err);

    if (rc == ERR_NONE)
        rc = call_tool(out, ERR_INVALID, what, err);
    if (rc == ERR_NONE)
        rc = os_folder_remove(LAYOUT, err);
    if (rc == ERR_NONE)
        rc = call_tool(back, ERR_INVALID, what, err);
    return rc == ERR_NONE ? os_folder_remove(PLAIN_LAYERS, err) : rc;
}

/* ---- unpacking ---- */

/* umoci would keep a path with ".." inside the image too, but in silence. The list also tells how
 * large the layer is when it is unpacked. */
static int inspect_layer(const json_t *layer, uint64_t *bytes, struct err *err)
{
    const char *digits = distribution_text(layer, "digest") + strlen(IMAGE_DIGEST_PREFIX);
    long long stated = json_integer_value(json_object_get(layer, "size"));
    char path[PATH_MAX];
    const char *const argv[] = {
        "tar", "--list", "--verbose", "--numeric-owner", "--absolute-names", "--file", path, NULL};
    struct child_result listing;
    struct stat file;
    int rc;

    snprintf(path, sizeof path, LAYOUT "/blobs/sha256/%s", digits);
    if (os_lstat(path, &file) != 0)
        return err_errno(err, ERR_IO, errno, "find its layer %.12s", digits);
    if (file.st_size != stated)
        return err_set(err, ERR_INVALID, "a layer has %lld bytes, and not the %lld that it states",
                       (long long)file.st_size, stated);
    rc = run_tool(argv, &listing, err);
    if (rc != ERR_NONE)
        return rc;
    /* GNU tar complains of archives that umoci reads, such as those without an end. */
    rc = distribution_check_layer(listing.output, bytes, err);
    child_result_free(&listing);
    return rc;
}

static int inspect_layers(const struct registry_image *image, uint64_t *bytes, struct err *err)
{
    const json_t *layer;
    size_t i;

    json_array_foreach(json_object_get(image->manifest, "layers"), i, layer)
    {
        if (inspect_layer(layer, bytes, err) != ERR_NONE)
            return err->code;
    }
    return ERR_NONE;
}

static int unpack_layers(const struct registry_image *image, struct err *err)
{
    static const char *const argv[] = {"umoci",   "--log",     "error",      "raw", "unpack",
                                       "--image", UMOCI_IMAGE, IMAGE_ROOTFS, NULL};
    uint64_t bytes = 0;
    int rc = inspect_layers(image, &bytes, err);

    if (rc == ERR_NONE && image->sizes.has_zstd)
        rc = decompress_layers(image, err);
    if (rc == ERR_NONE)
        rc = check_room(bytes, err);
    return rc == ERR_NONE ? call_tool(argv, ERR_INVALID, "it cannot be unpacked", err) : rc;
}

/* ---- the result ---- */

/* crun would make what is missing in the app's layer, where a file counts as its data. */
static int make_mount_points(int root, struct err *err)
{
    static const char *const folders[] = {"etc", "dev", "proc", "sys", "run", "tmp"};
    static const char *const files[] = {"hosts", "hostname", "resolv.conf"};
    int etc, rc = ERR_NONE;

    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++) {
        mode_t mode = strcmp(folders[i], "tmp") == 0 ? 01777 : 0755;

        if (mkdirat(root, folders[i], mode) == 0 && fchmodat(root, folders[i], mode, 0) != 0)
            return err_errno(err, ERR_IO, errno, "create its folder /%s", folders[i]);
    }
    etc = os_root_open(root, "etc", O_RDONLY | O_DIRECTORY);
    if (etc < 0)
        return err_errno(err, ERR_INVALID, errno, "open its folder /etc");
    for (size_t i = 0; rc == ERR_NONE && i < sizeof files / sizeof files[0]; i++)
        rc = os_file_replace(etc, files[i], "", 0, 0644, OS_VOLATILE, err);
    close(etc);
    return rc;
}

static int write_details(json_t *config, struct err *err)
{
    json_t *declared = json_object_get(json_object_get(config, "config"), "Volumes"), *unused;
    struct text volumes = {0};
    const char *path;
    int rc;

    text_put(&volumes, "%s", "");
    json_object_foreach(declared, path, unused)
    {
        if (strchr(path, '\n') == NULL)
            text_put(&volumes, "%s\n", path);
    }
    if (volumes.failed || json_dump_file(config, IMAGE_CONFIG, JSON_COMPACT) != 0)
        rc = err_errno(err, ERR_IO, errno, "write its configuration");
    else if (volumes.size > IMAGE_VOLUMES_TEXT_MAX)
        rc = err_set(err, ERR_INVALID, "the paths of its volumes have more than %d bytes",
                     IMAGE_VOLUMES_TEXT_MAX);
    else
        rc = os_file_replace(AT_FDCWD, IMAGE_VOLUMES, volumes.data, volumes.size, 0644, OS_VOLATILE,
                             err);
    text_free(&volumes);
    return rc;
}

int pull_finish(json_t *config, struct err *err)
{
    int root = open(IMAGE_ROOTFS, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC), rc;

    if (root < 0)
        return err_errno(err, ERR_INVALID, errno, "open its root");
    rc = make_mount_points(root, err);
    if (rc == ERR_NONE)
        rc = accounts_write_users(
            root, distribution_text(json_object_get(config, "config"), "User"), err);
    close(root);
    return rc == ERR_NONE ? write_details(config, err) : rc;
}

int pull_image(struct registry *registry, const char *architecture, struct err *err)
{
    struct registry_image image = {0};
    json_t *top = NULL;
    int rc = registry_fetch_top(registry, &top, err);

    if (rc == ERR_NONE)
        rc = registry_fetch_image(registry, top, architecture, &image, err);
    if (rc == ERR_VERSION) {
        err->code = ERR_INVALID;
        rc = err_wrap(err, "it has no variant for %s, which this Pi is. It has", architecture);
    }
    if (rc == ERR_NONE) /* the layers, and at least as much for their files */
        rc = check_room(2 * image.sizes.total, err);
    if (rc == ERR_NONE)
        rc = copy_layers(registry, &image, err);
    if (rc == ERR_NONE)
        rc = unpack_layers(&image, err);
    if (rc == ERR_NONE)
        rc = pull_finish(image.config, err);
    registry_image_free(&image);
    json_decref(top);
    return rc;
}
