/* agentctl destroy: removes an app's folder from the repository. It deletes no data. */
#include <stdio.h>
#include <string.h>

#include "proto/base/path.h"
#include "tools/agentctl/apps/catalog/link.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/data/offsite/end.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/generate/yaml_text.h"

#define INSTEAD "Delete the app's folder in a clone of the cluster's repository, and push that."

struct removal {
    const char *app;
    char folder[sizeof "apps/" + NODE_NAME_MAX];
    json_t *before;          /* the answer to GET /v1/files */
    struct desired *desired; /* of those files */
    struct desired *applied; /* what runs; NULL: nothing */
    json_t *files;           /* the changes */
    struct text links;       /* lines on what becomes of its databases and logs */
    struct text trailers;
};

static bool has_folder(const struct removal *r)
{
    const char *path;
    json_t *content;

    json_object_foreach(json_object_get(r->before, "files"), path, content)
    {
        if (path_is_below(path, r->folder))
            return true;
    }
    return false;
}

/* A Route that names no virtual IP stays valid without one, but nothing reaches it. */
static bool has_shared_address(const struct desired *desired)
{
    for (size_t i = 0; i < desired->vip_count; i++)
        if (!desired->vips[i].pair)
            return true;
    return false;
}

/* Covey deletes the objects of k3s that leave the repository, and Kubernetes their volumes. */
static bool has_k3s_objects(const struct removal *r)
{
    for (size_t i = 0; i < r->desired->foreign_count; i++)
        if (path_is_below(r->desired->foreign[i].file, r->folder))
            return true;
    return false;
}

static int check_rest(const struct removal *r, struct err *err)
{
    struct desired *next = NULL;
    int rc = apps_check_files(r->before, r->files, false, &next, err);

    if (rc != ERR_NONE)
        rc = err_wrap(err, "%s was not removed, because the rest needs it", r->app);
    else if (next->route_count > 0 && has_shared_address(r->desired) && !has_shared_address(next))
        rc = err_set(err, ERR_CONFLICT,
                     "%s was not removed, because the other apps are reached at its virtual IP",
                     r->app);
    desired_free(next);
    return rc;
}

/* An app that has not been pushed yet has only its settings, so this goes by the files. */
static int check_unlinked(const struct removal *r, const struct tree_node *entry, struct err *err)
{
    const struct link_repository repository = {r->before, r->desired, NULL};
    char app[NODE_NAME_MAX + 1], variable[NODE_NAME_MAX + 1];
    const struct desired_workload *user;
    struct app_link link;
    const char *path;
    json_t *unused;

    json_object_foreach(json_object_get(r->before, "files"), path, unused)
    {
        if (!desired_app_of_path(path, app) || strcmp(app, r->app) == 0 ||
            app_link_describe(entry, app, &link, NULL) != ERR_NONE ||
            strcmp(link.server, r->app) != 0)
            continue;
        if (app_link_find_variable(&link, &repository, variable, sizeof variable))
            return err_set(err, ERR_CONFLICT,
                           "%s was not removed, because %s uses it in %s. First run: db unlink %s "
                           "--in %s",
                           r->app, app, variable, app, link.entry);
        user = app_link_find_user(&link, r->applied);
        if (user != NULL)
            return err_set(err, ERR_CONFLICT,
                           "%s was not removed, because the running version of %s uses it. First "
                           "push a version that runs without it",
                           r->app, user->name);
    }
    return ERR_NONE;
}

/* @entry is the catalogue's entry of that name, or NULL. */
static int refuse_missing(const char *app, const struct tree_node *entry, struct err *err)
{
    const struct tree_node *part = patch_first(tree_get(entry, "needs"));
    char parts[128] = "";

    if (entry == NULL || catalog_is_app(entry))
        return err_set(err, ERR_NOTFOUND, "there is no app %s. See agentctl apps", app);
    for (; part != NULL; part = part->next)
        text_join(parts, sizeof parts, ", ", "%s", part->text);
    return err_set(err, ERR_NOTFOUND, "%s stands for several apps. Destroy each by itself: %s", app,
                   parts);
}

static int check_app(const struct removal *r, struct err *err)
{
    struct catalog catalog = {0};
    int rc = catalog_load(&catalog, err);
    const struct tree_node *entry = catalog.entries.node.first;

    if (rc == ERR_NONE && !has_folder(r))
        rc = refuse_missing(r->app, catalog_find(&catalog, r->app), err);
    for (; entry != NULL && rc == ERR_NONE; entry = entry->next)
        rc = check_unlinked(r, entry, err);
    catalog_free(&catalog);
    return rc;
}

/* The Pis would go on trying to send their logs to a log server that is removed. */
static void remove_logs_to(struct removal *r)
{
    const char *old = member_string(json_object_get(r->before, "files"), "cluster.yaml");
    const char *to = r->desired->logs_to;
    const struct desired_workload *server = to != NULL ? desired_workload(r->desired, to) : NULL;
    const struct tree_document *documents = NULL;
    const struct tree_node *spec = NULL, *field;
    struct arena arena = {0};

    if (server == NULL || strcmp(server->app, r->app) != 0)
        return;
    if (tree_parse(&arena, "cluster.yaml", old, strlen(old), &documents, NULL) == ERR_NONE)
        spec = documents != NULL ? tree_get(documents->root, "spec") : NULL;
    field = tree_get(spec, "logsTo");
    if (field != NULL && spec->count > 1 && yaml_is_block_map(old, spec)) {
        int kept = (int)(yaml_find_line(old, field->key_line) - old);

        json_object_set_new(
            r->files, "cluster.yaml",
            json_sprintf("%.*s%s", kept, old, yaml_find_line(old, field->line + 1)));
        text_put(&r->links,
                 "The Pis stop sending their logs: cluster.yaml loses \"logsTo: %s\", which a "
                 "rollback of %s does not put back.\n",
                 to, r->app);
    } else {
        text_put(&r->links, "The Pis send their logs to it: remove logsTo from cluster.yaml.\n");
    }
    arena_free(&arena);
}

static int read_branch(const struct context *context, struct removal *r, struct err *err)
{
    json_t *repository = NULL;
    int rc =
        apps_get_repository(context, option_given(context, "--key"), INSTEAD, &repository, err);

    json_decref(repository);
    if (rc != ERR_NONE)
        return rc;
    r->desired = branch_read_for_change(context, &r->before, err);
    return r->desired != NULL ? ERR_NONE : err->code;
}

static int plan_removal(const struct context *context, struct removal *r, struct err *err)
{
    int rc;

    r->applied = fetch_desired(context, "/v1/files", NULL, NULL);
    if (check_app(r, err) != ERR_NONE)
        return err->code;
    if (has_k3s_objects(r))
        return err_set(
            err, ERR_CONFLICT,
            "%s has objects of Kubernetes, whose data this command does not know. " INSTEAD,
            r->app);
    r->files = json_pack("{s:n}", r->folder);
    remove_logs_to(r);
    rc = app_link_remove_logins(r->app, &(struct link_repository){r->before, r->desired, r->files},
                                &r->links, &r->trailers, err);
    return rc == ERR_NONE ? check_rest(r, err) : rc;
}

/* By its name, because no workload owns the folder of an app that was never ready. */
static bool is_own(const struct removal *r, const struct listing_item *item)
{
    char name[NODE_NAME_MAX + 1];
    const struct desired_workload *w;

    snprintf(name, sizeof name, "%.*s", (int)strcspn(item->name, "."), item->name);
    w = desired_workload(r->desired, name);
    return w != NULL && strcmp(w->app, r->app) == 0;
}

static int print_consequences(const struct context *context, const struct removal *r,
                              struct err *err)
{
    struct listing list = {0};
    bool has_data = false;
    int rc = client_get_data(context, "/v1/data", &list, err);

    if (rc != ERR_NONE)
        return rc;
    printf("This stops %s, and removes its code, settings and secrets. Git's history keeps them.\n",
           r->app);
    printf("A new app of this name gets back any password, allowed networks and network policy.\n");
    for (size_t i = 0; i < list.count; i++) {
        const struct listing_item *item = &list.items[i];

        if (!is_own(r, item) || !item->claim.exists)
            continue;
        has_data = true;
        printf("Its data stays on %s, and its backups stay too. A new app of this name gets that "
               "data.\nTo delete it afterwards: agentctl data remove %s --yes\n",
               item->node, item->name);
    }
    if (!has_data)
        printf("It has no kept data folder now. This command deletes no data.\n");
    if (r->links.size > 0)
        fputs(r->links.data, stdout);
    fflush(stdout);
    listing_free(&list);
    return ERR_NONE;
}

static int commit_removal(const struct context *context, const struct removal *r)
{
    char subject[sizeof "Remove " + NODE_NAME_MAX];
    struct file_change change = {.before = r->before,
                                 .files = r->files,
                                 .subject = subject,
                                 .trailers = r->trailers.data,
                                 .app = r->app};

    snprintf(subject, sizeof subject, "Remove %s", r->app);
    return change_deploy(context, &change);
}

static int remove_app(const struct context *context, struct removal *r)
{
    struct err err;

    if (plan_removal(context, r, &err) != ERR_NONE ||
        print_consequences(context, r, &err) != ERR_NONE)
        return fail(&err);
    if (!option_given(context, "--yes") && !confirm("Remove the app?"))
        return fail_with(ERR_USAGE, "nothing was changed. Add --yes to remove %s", r->app);
    return commit_removal(context, r);
}

static int cmd_destroy(const struct context *context, int argc, char **argv)
{
    struct removal r = {.app = argv[0]};
    struct err err;
    int status;

    if (argc != 1 || !name_valid(argv[0]))
        return usage("destroy", "needs the name of one app");
    if (manifest_check_reserved(r.app, &err) != ERR_NONE)
        return fail(&err);
    snprintf(r.folder, sizeof r.folder, "apps/%s", r.app);
    if (read_branch(context, &r, &err) != ERR_NONE)
        status = fail(&err);
    else if (offsite_is_named(r.desired, r.app))
        status = offsite_end(context, r.before, r.desired);
    else
        status = remove_app(context, &r);
    desired_free(r.applied);
    desired_free(r.desired);
    json_decref(r.before);
    json_decref(r.files);
    text_free(&r.links);
    text_free(&r.trailers);
    return status;
}

static const struct command_option destroy_options[] = {
    {"--yes", .help = "remove it without asking"},
    {"--no-wait", .help = "do not wait until the commit is applied"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command destroy_command = {
    .name = "destroy",
    .arguments = "APP [--yes]",
    .summary = "remove an app, and keep its data",
    .help = "Says what happens to the app's data, and commits the removal of apps/APP. It is\n"
            "refused while another app needs this one. Only agentctl data remove deletes data.\n"
            "destroy offsite ends the off-site backups. The snapshots and the password stay.\n",
    .examples = "  agentctl destroy shop\n",
    .options = destroy_options,
    .run = cmd_destroy,
};
