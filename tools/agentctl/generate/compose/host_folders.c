/* A service gets the folders of the Pi that it mounts, but only from within the app's setting
 * "folders". So no push gains one. */
#include <string.h>

#include "agent/desired/hardware/storage.h"
#include "agent/desired/settings/patch.h"
#include "proto/base/disk_paths.h"
#include "tools/agentctl/generate/compose/inside.h"

/* Of several grants, the innermost one counts, as for the parser. */
static bool find_grant(const struct compose *c, const char *source, struct host_folder *folder)
{
    struct host_folder granted[HOST_FOLDERS_MAX];
    size_t count = 0;

    for (const struct tree_node *item = patch_first(c->input->folders);
         item != NULL && count < HOST_FOLDERS_MAX; item = item->next)
        count += item->text != NULL && host_folder_parse(item->text, &granted[count]);
    return host_folder_find(granted, count, source, folder);
}

static bool is_of_kernel(const char *source)
{
    static const char *const tops[] = {"/proc", "/sys", "/run", "/var/run", "/boot", "/lib"};

    for (size_t i = 0; i < sizeof tops / sizeof tops[0]; i++)
        if (strcmp(source, tops[i]) == 0 || path_below(source, tops[i]) != NULL)
            return true;
    return strcmp(source, "/") == 0;
}

void host_folders_refuse(struct compose *c, const struct entry *entry, const char *source,
                         const char *why)
{
    if (!without_ask(c, entry, source, why, without_describe_path(source)))
        skip_offer(c, true);
}

bool host_folders_grant(struct compose *c, const struct entry *entry, const char *source,
                        bool is_read_only)
{
    struct host_folder folder;

    if (find_grant(c, source, &folder)) {
        if (!folder.is_writable && !is_read_only)
            compose_note(c, entry, "%.80s is read-only, because the setting folders has no :rw",
                         source);
        return true;
    }
    if (is_of_kernel(source) || strpbrk(source, ":,") != NULL) {
        host_folders_refuse(c, entry, source,
                            compose_format(c, "a container cannot see %.80s of the Pi", source));
        return false;
    }
    if (without_takes(c, entry, source, without_describe_path(source)))
        return false;
    compose_refuse(c, entry,
                   "the app has not been given the folder %.80s. Set it, or for data of its own, "
                   "write a volume's name or ./FOLDER",
                   source);
    if (!is_read_only || json_object_get(c->lacking_folders, source) == NULL)
        (void)json_object_set_new(c->lacking_folders, source, json_boolean(!is_read_only));
    return false;
}

void host_folders_report(struct compose *c)
{
    struct text list = {0};
    const json_t *is_writable;
    const char *source;
    bool has_space;

    if (json_object_size(c->lacking_folders) == 0)
        return;
    for (const struct tree_node *item = patch_first(c->input->folders); item != NULL;
         item = item->next)
        if (item->text != NULL)
            text_put(&list, "%s,", item->text);
    json_object_foreach(c->lacking_folders, source, is_writable)
    {
        text_put(&list, "%s%s%s,",
                 format_host_folder.check(source) ? "" : DISKS_FOLDER "/DISK/FOLDER:", source,
                 json_is_true(is_writable) ? ":rw" : "");
    }
    /* The shell of the PC takes one pair of quotes, and the login the other. */
    has_space = list.size > 0 && strchr(list.data, ' ') != NULL;
    if (!list.failed)
        compose_refuse(
            c, NULL,
            "to give it those, the cluster's owner runs this. If a folder has another path on the "
            "Pi, write that and a colon before it: %s",
            compose_suggest(c,
                            compose_format(c, "%sfolders=%.*s%s", has_space ? "\"'" : "",
                                           (int)list.size - 1, list.data, has_space ? "'\"" : "")));
    text_free(&list);
}
