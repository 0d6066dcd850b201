#include "agent/desired/hardware/storage.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/kinds.h"
#include "proto/base/disk_paths.h"
#include "proto/base/text.h"

#define UUID_BYTES "0123456789abcdefABCDEF-"

/* The rest of @path after the folder @top: "" or "/NAME…". NULL: it is not in that folder. */
static const char *find_below(const char *path, const char *top)
{
    const char *rest = text_starts_with(path, top) ? path + strlen(top) : NULL;

    return rest != NULL && (*rest == '\0' || *rest == '/') ? rest : NULL;
}

static bool is_plain_path(const char *path)
{
    for (const char *at = path; *at != '\0'; at++) {
        bool has_odd_name =
            *at == '/' && (at[1] == '/' || at[1] == '\0' || find_below(at, "/.") != NULL ||
                           find_below(at, "/..") != NULL);

        if (has_odd_name || (unsigned char)*at < ' ')
            return false;
    }
    return path[0] == '/';
}

/* Takes the text up to the next colon from *@rest. A slash at its end is dropped. */
static bool take_path(const char **rest, char path[HOST_FOLDER_PATH_MAX])
{
    size_t length = strcspn(*rest, ":");
    size_t kept = length > 1 && (*rest)[length - 1] == '/' ? length - 1 : length;

    snprintf(path, HOST_FOLDER_PATH_MAX, "%.*s", (int)kept, *rest);
    *rest += length;
    return kept < HOST_FOLDER_PATH_MAX && is_plain_path(path);
}

static bool take_option(const char **rest, const char *option)
{
    size_t length = strlen(option);
    bool is_next = text_starts_with(*rest, option) && strchr(":", (*rest)[length]) != NULL;

    if (is_next)
        *rest += length;
    return is_next;
}

/* The app becomes the owner of the files that it is given, so those must not be the system's. */
static bool is_of_system(const char *path)
{
    static const char *const tops[] = {"/bin",  "/boot", "/dev", "/etc",  "/lib", "/lib64", "/proc",
                                       "/root", "/run",  "/sys", "/sbin", "/tmp", "/usr",   "/var"};

    for (size_t i = 0; i < sizeof tops / sizeof tops[0]; i++)
        if (find_below(path, tops[i]) != NULL)
            return true;
    return find_below(DISKS_FOLDER, path) != NULL;
}

/* False: @folder is in the place of a disk without naming one, or is Covey's own folder on it. */
static bool find_disk(struct host_folder *folder)
{
    const char *rest = find_below(folder->path, DISKS_FOLDER);
    size_t length = rest != NULL ? strcspn(rest + 1, "/") : 0;

    snprintf(folder->disk, sizeof folder->disk, "%.*s", (int)length, rest != NULL ? rest + 1 : "");
    return rest == NULL || (length <= NODE_NAME_MAX && name_valid(folder->disk) &&
                            find_below(rest + 1 + length, "/" DISK_DATA_FOLDER) == NULL);
}

bool host_folder_parse(const char *text, struct host_folder *folder)
{
    *folder = (struct host_folder){0};
    if (!take_path(&text, folder->path) || is_of_system(folder->path) || !find_disk(folder))
        return false;
    memcpy(folder->inside, folder->path, sizeof folder->inside);
    if (text_starts_with(text, ":/")) {
        text++;
        if (!take_path(&text, folder->inside))
            return false;
    }
    folder->is_backed_up = take_option(&text, ":offsite");
    folder->is_writable = !take_option(&text, ":ro") && take_option(&text, ":rw");
    folder->is_backed_up = folder->is_backed_up || take_option(&text, ":offsite");
    return *text == '\0';
}

/* Sets @folder to the part of @granted that the app calls @name. False: that is no part of it. */
static bool narrow(const struct host_folder *granted, const char *name, struct host_folder *folder)
{
    const char *rest = is_plain_path(name) ? find_below(name, granted->inside) : NULL;

    if (rest == NULL || strlen(granted->path) + strlen(rest) >= HOST_FOLDER_PATH_MAX)
        return false;
    *folder = *granted;
    text_join(folder->path, sizeof folder->path, "", "%s", rest);
    return find_disk(folder);
}

bool host_folder_find(const struct host_folder *granted, size_t count, const char *name,
                      struct host_folder *folder)
{
    size_t longest = 0;

    for (size_t i = 0; i < count; i++) {
        struct host_folder part;

        if (strlen(granted[i].inside) > longest && narrow(&granted[i], name, &part)) {
            longest = strlen(granted[i].inside);
            *folder = part;
        }
    }
    return longest > 0;
}

struct desired_storage storage_of(const struct desired_workload *w)
{
    return w != NULL && w->storage != NULL ? *w->storage : (struct desired_storage){0};
}

struct desired_map storage_list_disks(const struct desired *desired)
{
    return desired != NULL && desired->spec != NULL ? desired->spec->disks
                                                    : (struct desired_map){0};
}

static bool is_host_folder(const char *text)
{
    struct host_folder folder;

    return host_folder_parse(text, &folder);
}

const struct schema_format format_host_folder = {
    .expected = "a folder that is not the system's, such as " DISKS_FOLDER "/usb/music; after it "
                "may come :PATH-IN-THE-IMAGE, :rw and :offsite",
    .pattern = "^/.+$",
    .check = is_host_folder,
};

static bool is_uuid(const char *text)
{
    size_t length = strlen(text);

    return length > 0 && length < DISK_UUID_MAX && strspn(text, UUID_BYTES) == length;
}

const struct schema_format format_disk_uuid = {
    .expected = "the UUID of a file system, as lsblk --fs shows it",
    .pattern = "^[0-9a-fA-F-]+$",
    .check = is_uuid,
};
