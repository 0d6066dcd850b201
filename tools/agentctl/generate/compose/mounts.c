/* volumes, tmpfs, secrets and configs: all that a service sees in place of its image's files. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/settings/patch.h"
#include "tools/agentctl/generate/compose/mount_list.h"

#define SECRETS_FOLDER "/run/secrets/"
#define HOME_FOLDER ".home" /* in the project, for paths that begin with ~/ */

/* A file that agentd writes from the manifest, with the secrets that @content names. Images read
 * such files after they have given up root. */
static void add_written_file(struct compose *c, const struct wish *wish, const char *content)
{
    json_t *files = compose_array(c->current->spec, "files");
    const char *name = compose_format(c, "file-%zu", json_array_size(files));

    (void)json_array_append_new(
        files, json_pack("{s:s, s:s, s:s}", "path", name, "content", content, "mode", "0444"));
    mount_list_add(c, wish, CONTAINER_MOUNT_FILE, name, 0);
}

/* ---- sources ---- */

/* The app's config takes the place of its .env. */
static void add_env_file(struct compose *c, const struct wish *wish, const char *path)
{
    const struct tree_node *deployed =
        patch_first(tree_get(compare_find_deployed(c, c->current), "files"));
    const char *content = env_files_write(c);
    json_t *files;

    if (!path_is_file(c->input, path))
        c->missing_env = ".env";
    add_written_file(c, wish, content);
    files = json_object_get(c->current->spec, "files");
    while (deployed != NULL && tree_get(deployed, "quoteSecrets") == NULL)
        deployed = deployed->next;
    if (strstr(content, "${secret:") != NULL && !c->input->has_0_7 &&
        protections_may_add(c, wish->entry, deployed != NULL))
        (void)json_object_set_new(json_array_get(files, json_array_size(files) - 1), "quoteSecrets",
                                  json_true());
}

bool mounts_looks_like_file(const char *path)
{
    const char *name = strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
    const char *dot = strrchr(name, '.');

    return text_ends_with(name, "file") || (dot != NULL && dot != name && strcmp(dot, ".d") != 0);
}

/* Git keeps a folder only for its files, so people commit one of these. */
static bool has_pushed_files(const struct compose *c, const char *path)
{
    static const char *const keepers[] = {".gitkeep", ".keep", ".gitignore", NULL};
    const json_t *unused;
    const char *file;

    json_object_foreach(c->input->listing, file, unused)
    {
        const char *inside = path_below(file, path);

        if (strcmp(file, path) == 0 || (inside != NULL && !text_list_has(keepers, inside)))
            return true;
    }
    return false;
}

static void add_project_path(struct compose *c, const struct wish *given, const char *path)
{
    uint64_t revision = path_hash(c, path);
    struct wish mount = *given, *wish = &mount;

    if (text_equals(path_below(path, c->folder), ".env")) {
        add_env_file(c, wish, path);
        return;
    }
    if (path_is_link(c->input, path))
        compose_refuse(c, wish->entry, "%.100s is a symbolic link: name what it leads to", path);
    if (revision == 0 && mounts_looks_like_file(path) && mounts_looks_like_file(wish->path))
        compose_note(c, wish->entry,
                     "warning: the push has no %.100s, so that becomes an empty "
                     "folder. If it is to be a file, commit it",
                     path);
    wish->data.name = places_join(c, ".", path);
    wish->data.has_pushed_files = has_pushed_files(c, path);
    wish->data.has_data =
        !path_is_file(c->input, path) && !(wish->data.has_pushed_files && wish->is_read_only);
    wish->data.must_exist &= revision == 0;
    mount_list_add_place(c, wish, places_join(c, CONTAINER_PROJECT, path),
                         revision != 0 ? path : NULL);
}

/* Returns false if no grant can name @source, a path of the Pi without its first slash. */
static bool add_granted_path(struct compose *c, const struct wish *wish, const char *source)
{
    const char *path = compose_format(
        c, "/%s", source + (text_starts_with(source, "var/run/") ? strlen("var/") : 0));

    if (!grant_is_path(path))
        return false;
    if (grants_ask_path(c, wish->entry, path))
        mount_list_add(c, wish, CONTAINER_MOUNT_HOST, path + 1, 0);
    return true;
}

static void add_folder(struct compose *c, const struct wish *given, const char *source)
{
    const char *path = compose_format(c, "/%s", source);
    struct wish wish = *given;

    wish.data = (struct data_mount){.place = path, .has_data = true};
    if (host_folders_grant(c, wish.entry, path, wish.is_read_only))
        mount_list_add(c, &wish, CONTAINER_MOUNT_FOLDER, source, 0);
}

static void add_host_path(struct compose *c, const struct wish *wish, const char *source)
{
    const char *path = path_resolve(c, wish->entry->folder, source);
    const char *in_home =
        text_starts_with(source, "~/") ? path_resolve(c, HOME_FOLDER, source + 2) : NULL;
    const char *on_pi = source[0] == '/' ? path_resolve(c, "", source + strspn(source, "/")) : NULL;
    bool has_drive = isalpha((unsigned char)source[0]) && source[1] == ':';

    if (path != NULL && !has_drive) {
        add_project_path(c, wish, path);
    } else if (in_home != NULL) {
        compose_note(c, wish->entry, "%.80s is a folder in the app's data here, which begins empty",
                     source);
        add_project_path(c, wish, in_home);
    } else if (strcmp(source, GRANT_FREE_PATH) == 0) {
        if (runtime_may_mount(c, wish->entry, wish->path))
            mount_list_add(c, wish, CONTAINER_MOUNT_HOST, source + 1, 0);
    } else if (strcmp(source, "/etc/timezone") == 0) {
        compose_pass_over(c, "/etc/timezone (Debian has replaced it by /etc/localtime)");
    } else if (text_equals(on_pi, "lib/modules") && grants_find_vpn(c, c->current) != NULL) {
        compose_pass_over(c, "/lib/modules (the kernel loads them itself)");
    } else if (strcmp(source, GRANT_TUN_DEVICE) == 0) {
        grants_ask_tun(c, wish->entry);
    } else if (text_starts_with(source, "/dev/")) {
        devices_read_mount(c, wish->entry, source, wish->path);
    } else if (text_ends_with(source, "docker.sock") || text_ends_with(source, "podman.sock")) {
        host_folders_refuse(
            c, wish->entry, source,
            compose_format(c, "there is no Docker on the Pis, and so no %.60s", source));
    } else if (on_pi != NULL) {
        if (!add_granted_path(c, wish, on_pi))
            add_folder(c, wish, on_pi);
    } else {
        compose_refuse(c, wish->entry,
                       "%.80s is outside the app. For its data, write a volume's name or ./FOLDER, "
                       "and for a folder of the Pi, its absolute path",
                       source);
    }
}

/* @list has the options of mount(8), or is NULL. */
static void add_tmpfs(struct compose *c, const struct wish *given, const char *list)
{
    struct wish wish = *given;

    wish.options = tmpfs_read_list(c, wish.entry, list);
    wish.is_read_only |= compose_list_has(list, "ro") && mount_list_takes_read_only(c, &wish);
    mount_list_add(c, &wish, CONTAINER_MOUNT_TMPFS, NULL, 0);
}

static void add_named_volume(struct compose *c, struct wish *wish, const char *key)
{
    struct volume volume;
    const char *device;

    if (!volumes_read(c, wish->entry, key, &volume))
        return;
    if (volume.is_tmpfs) {
        add_tmpfs(c, wish, volume.options);
    } else if (volume.device != NULL) {
        device = entry_clear_text(c, volume.device);
        wish->is_read_only |= compose_list_has(volume.options, "ro");
        if (device != NULL)
            add_host_path(c,
                          &(struct wish){wish->entry, wish->path, wish->is_read_only, .data = {0}},
                          places_join(c, device, wish->subpath));
    } else {
        if (strcmp(volume.name, key) != 0 || volume.is_external)
            compose_note(c, wish->entry, "the volume %s is this app's own: no other app shares it",
                         volume.name);
        wish->data = (struct data_mount){.name = volume.name,
                                         .volume = volume,
                                         .has_data = true,
                                         .must_exist = volume.is_external};
        mount_list_add_place(c, wish, volume.place, NULL);
    }
}

/* ---- the keys ---- */

/* @is_lent_read_only: the volume is another service's, and volumes_from says ":ro". */
static void settle_read_only(struct compose *c, struct wish *wish, const char *source,
                             bool is_lent_read_only)
{
    bool is_unnamed_read_only = source == NULL && wish->is_read_only;

    if (is_unnamed_read_only || (is_lent_read_only && !wish->is_read_only))
        wish->is_read_only = mount_list_takes_read_only(c, wish);
}

/* "[SOURCE:]TARGET[:OPTIONS]" */
static void read_short_volume(struct compose *c, const struct entry *item, bool is_lent_read_only)
{
    const char *text = entry_clear_text(c, item), *source = NULL, *target, *options;
    struct wish wish = {.entry = item};
    size_t drive, length;

    if (text == NULL)
        return;
    drive = isalpha((unsigned char)text[0]) && text[1] == ':' && text[2] == '\\' ? 2 : 0;
    length = drive + strcspn(text + drive, ":");
    target = text;
    if (text[length] == ':' && text[length + 1] == '/') {
        source = compose_format(c, "%.*s", (int)length, text);
        target += length + 1;
    }
    options = strchr(target, ':');
    wish.is_read_only = options != NULL && compose_list_has(options + 1, "ro");
    if (!mount_list_read_target(c, &wish,
                                compose_format(c, "%.*s", (int)strcspn(target, ":"), target)))
        return;
    settle_read_only(c, &wish, source, is_lent_read_only);
    wish.has_no_copy = options != NULL && compose_list_has(options + 1, "nocopy");
    if (source == NULL)
        mount_list_add_unnamed(c, &wish);
    else if (source[0] == '.' || strpbrk(source, "/\\~") != NULL)
        add_host_path(c, &wish, source);
    else
        add_named_volume(c, &wish, source);
}

static void read_options(struct compose *c, const struct entry *item, struct wish *wish)
{
    const struct entry *subpath = entry_get(entry_get(item, "volume"), "subpath");
    const struct entry *creates = entry_get(entry_get(item, "bind"), "create_host_path");
    const char *written = entry_clear_text(c, subpath);

    wish->has_no_copy = protections_read_flag(c, entry_get(entry_get(item, "volume"), "nocopy"));
    wish->data.must_exist = creates != NULL && !protections_read_flag(c, creates);
    if (written == NULL)
        return;
    wish->subpath = path_resolve(c, "", written);
    if (wish->subpath == NULL || entry_get(item, "source") == NULL)
        compose_refuse(c, subpath, "expected a relative path inside a named volume");
}

static void read_long_volume(struct compose *c, const struct entry *item, bool is_lent_read_only)
{
    const char *type = entry_clear_text(c, entry_get(item, "type"));
    const char *source = entry_clear_text(c, entry_get(item, "source"));
    const char *target = entry_clear_text(c, entry_get(item, "target"));
    struct wish wish = {item,
                        .is_read_only = protections_read_flag(c, entry_get(item, "read_only"))};

    if (!mount_list_read_target(c, &wish, target != NULL ? target : "") ||
        (source == NULL && entry_get(item, "source") != NULL))
        return;
    settle_read_only(c, &wish, source, is_lent_read_only);
    read_options(c, item, &wish);
    if (text_equals(type, "tmpfs"))
        wish.options = tmpfs_read_map(c, entry_get(item, "tmpfs"));
    if (text_equals(type, "tmpfs"))
        mount_list_add(c, &wish, CONTAINER_MOUNT_TMPFS, NULL, 0);
    else if (text_equals(type, "bind") && source != NULL)
        add_host_path(c, &wish, source);
    else if (text_equals(type, "volume") && source != NULL)
        add_named_volume(c, &wish, source);
    else if (text_equals(type, "volume"))
        mount_list_add_unnamed(c, &wish);
    else
        compose_refuse(c, item, "expected the type volume or tmpfs, or bind with a source");
}

static void read_volumes(struct compose *c, const struct entry *service, bool is_lent_read_only)
{
    for (const struct entry *item = entry_first(entry_get(service, "volumes")); item != NULL;
         item = item->next) {
        if (item->kind == TREE_MAP)
            read_long_volume(c, item, is_lent_read_only);
        else
            read_short_volume(c, item, is_lent_read_only);
    }
}

/* "SERVICE[:ro]". What the other service has without a name is its own. */
static void read_volumes_from(struct compose *c, const struct entry *item)
{
    const char *text = entry_clear_text(c, item);
    const struct entry *other =
        text != NULL ? entry_get(entry_get(c->top, "services"),
                                 compose_format(c, "%.*s", (int)strcspn(text, ":"), text))
                     : NULL;

    if (other == NULL || entry_get(other, "volumes") == NULL) {
        compose_refuse(c, item, "volumes_from needs a service that lists volumes");
        return;
    }
    compose_note(c, item, "it gets the named volumes and folders of %s", other->key);
    read_volumes(c, other, text_ends_with(text, ":ro"));
}

/* DB_PASSWORD for db-password */
static const char *name_variable(struct compose *c, const char *secret)
{
    char name[CONTAINER_NAME_MAX + 1];

    snprintf(name, sizeof name, "%s", secret);
    for (char *at = name; *at != '\0'; at++)
        *at = isalnum((unsigned char)*at) ? (char)toupper((unsigned char)*at) : '_';
    return compose_format(c, "%s", name);
}

/* A secret that Git does not have comes from the app's config. */
static void add_declared(struct compose *c, const struct wish *wish, const struct entry *declared)
{
    const struct entry *file = entry_get(declared, "file");
    const char *written = entry_clear_text(c, file);
    const char *path = written != NULL ? path_resolve(c, file->folder, written) : NULL;
    const char *variable = entry_clear_text(c, entry_get(declared, "environment"));
    const char *content = entry_text(c, entry_get(declared, "content"));

    if (path != NULL && path_hash(c, path) != 0) {
        add_project_path(c, wish, path);
        return;
    }
    if (variable == NULL)
        variable = name_variable(c, declared->key);
    if (content == NULL) {
        content = interpolate_find(c, variable);
        (void)json_object_set_new(c->used, variable, json_true());
    }
    if (content != NULL)
        add_written_file(c, wish, content);
    else /* in the same words for each service, so that it is said once */
        compose_refuse(
            c, NULL,
            "%s:%d: %s: the push lacks this file. Run: cat %.100s | ssh covey@%s config %s "
            "seal %.100s",
            declared->file, declared->line, declared->key, written != NULL ? written : "FILE",
            c->input->host, c->input->app, variable);
}

/* @key is "secrets" or "configs". A target that is only a name is in @folder. */
static void read_files(struct compose *c, const char *key, const char *folder)
{
    for (const struct entry *item = entry_first(entry_get(c->current->entry, key)); item != NULL;
         item = item->next) {
        const char *name =
            entry_clear_text(c, item->kind == TREE_MAP ? entry_get(item, "source") : item);
        const char *target = entry_clear_text(c, entry_get(item, "target"));
        const struct entry *declared =
            name != NULL ? entry_get(entry_get(c->top, key), name) : NULL;
        struct wish wish = {item, .is_read_only = true};

        if (target == NULL)
            target = name;
        if (declared == NULL)
            compose_refuse(c, item, "the file's own %s have no such entry", key);
        else if (mount_list_read_target(
                     c, &wish, compose_format(c, "%s%s", target[0] == '/' ? "" : folder, target)))
            add_declared(c, &wish, declared);
    }
}

/* A volume without a name needs a mount only inside another one, where it shows the image's files.
 * Elsewhere it is a volume of the image, and needs one only to differ from a read-only root or to
 * be read-only itself. */
static void settle_unnamed(json_t *spec)
{
    json_t *container = json_object_get(spec, "container");
    json_t *mounts = json_object_get(container, "mounts");

    for (size_t i = json_array_size(mounts); i-- > 0;) {
        const json_t *mount = json_array_get(mounts, i);
        const char *path = json_string_value(json_object_get(mount, "path"));
        bool is_inside = false, is_volume = format_volume.check(path);
        bool keeps_mount = json_object_get(mount, "readOnly") != NULL ||
                           (!is_volume && json_object_get(container, "readOnlyRoot") != NULL);

        for (size_t k = 0; k < i; k++)
            is_inside |= path_below(path, json_string_value(json_object_get(
                                              json_array_get(mounts, k), "path"))) != NULL;
        if (is_inside || !text_equals(json_string_value(json_object_get(mount, "type")),
                                      container_mount_types[CONTAINER_MOUNT_IMAGE]))
            continue;
        if (is_volume)
            (void)json_array_append_new(compose_array(spec, "volumes"), json_string(path));
        if (!keeps_mount)
            (void)json_array_remove(mounts, i);
    }
    if (json_array_size(mounts) == 0)
        (void)json_object_del(container, "mounts");
}

/* These installers put the dependencies beside the code. With Docker, a developer installs them
 * there on the PC too. */
static void note_hidden_build(struct compose *c)
{
    const json_t *mounts =
        json_object_get(json_object_get(c->current->spec, "container"), "mounts");
    const char *context = c->current->context;

    if (context == NULL || !(path_is_file(c->input, path_resolve(c, context, "package.json")) ||
                             path_is_file(c->input, path_resolve(c, context, "composer.json"))))
        return;
    for (size_t i = 0; i < json_array_size(mounts); i++) {
        const json_t *mount = json_array_get(mounts, i), *next = json_array_get(mounts, i + 1);
        const char *path = json_string_value(json_object_get(mount, "path"));
        bool is_context = json_object_get(mount, "revision") != NULL &&
                          text_equals(json_string_value(json_object_get(mount, "source")),
                                      context[0] != '\0' ? context : ".");
        bool has_exception =
            next != NULL &&
            path_below(json_string_value(json_object_get(next, "path")), path) != NULL;

        if (is_context && !has_exception)
            compose_note(c, c->current->entry,
                         "warning: its mount at %s hides what the build has installed there, such "
                         "as node_modules. If it is only for development, remove it",
                         path);
    }
}

void mounts_read(struct compose *c)
{
    const struct entry *service = c->current->entry;

    for (const struct entry *item = entry_first(entry_get(service, "volumes_from")); item != NULL;
         item = item->next)
        read_volumes_from(c, item);
    read_volumes(c, service, false);
    for (const struct entry *item = entry_first(entry_get(service, "tmpfs")); item != NULL;
         item = item->next) {
        const char *text = entry_clear_text(c, item);
        struct wish wish = {.entry = item};

        if (text != NULL && mount_list_read_target(
                                c, &wish, compose_format(c, "%.*s", (int)strcspn(text, ":"), text)))
            add_tmpfs(c, &wish, strchr(text, ':') != NULL ? strchr(text, ':') + 1 : NULL);
    }
    read_files(c, "secrets", SECRETS_FOLDER);
    read_files(c, "configs", "/");
    mount_list_add_chosen(c);
    settle_unnamed(c->current->spec);
    note_hidden_build(c);
}
