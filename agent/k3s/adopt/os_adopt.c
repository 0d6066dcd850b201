#include "agent/k3s/adopt/os_adopt.h"

#include <curl/curl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/k3s/adopt/managed_fields.h"
#include "agent/k3s/adopt/os_adopt_inside.h"
#include "agent/k3s/manifest/flux.h"
#include "agent/sys/os_folder.h"

#define WAIT_S 300   /* time for agentd or Flux to apply the commit */
#define SHOWN_MAX 20 /* lines printed per type of finding; there may be thousands */

struct options {
    bool dry_run, yes, restart, hand_over;
    const char *remove; /* "flux", "metallb" or NULL */
};

struct findings { /* counted by the preview, which changes nothing */
    size_t same, new, changed, restarts, refused, unmanaged, versions;
    size_t applied_by_others; /* existing objects with fields that Flux, Helm or kubectl owns */
};

static void on_event(const char *severity, const char *text)
{
    fprintf(stderr, "%s: %s\n", severity, text);
}

/* Prints a finding, unless too many of its type came before it. @count is their number. */
__attribute__((format(printf, 2, 3))) static void print_finding(size_t count, const char *format,
                                                                ...)
{
    char text[1024];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (count <= SHOWN_MAX)
        printf("  %s\n", count < SHOWN_MAX ? text : "… and more like this");
}

/* ---- preview ---- */

static void preview_object(struct adoption *adoption, const struct object *object,
                           struct findings *found)
{
    struct kube *kube = &adoption->kube;
    char title[300], path[256];
    struct api_result result = {0};
    json_t *live =
        kube_get(kube, object->api_version, object->kind, object->ns, object->name, NULL);
    json_t *owners =
        live != NULL ? managed_fields_transfer(live, object->api_version, KUBE_MANAGER) : NULL;
    json_t *after =
        live != NULL
            ? adopt_dry_run(kube, object, managed_fields_find_applier(live, KUBE_MANAGER), &result)
            : NULL;
    bool applies;

    object_title(object, title, sizeof title);
    found->applied_by_others += owners != NULL;
    applies = !apply_leaves_alone(object, live);
    if (applies && live == NULL)
        found->new ++;
    else if (applies && after == NULL)
        print_finding(found->refused++, "%s is rejected by k3s: %s", title, result.why);
    else if (applies && adopt_restarts(live, after, path, sizeof path))
        print_finding(found->restarts++, "the pods of %s will restart, because of %s", title, path);
    else if (applies && adopt_differs(live, after, path, sizeof path))
        print_finding(found->changed++, "%s changes: %s", title, path);
    else
        found->same++;
    json_decref(owners);
    json_decref(live);
    json_decref(after);
}

static void preview_entry(struct adoption *adoption, const json_t *entry, struct findings *found)
{
    json_t *document = adopt_document(entry), *live;
    const struct objects *objects = &adoption->kube.plan.objects;
    enum adopt_outcome fate = document != NULL ? adopt_outcome(objects, document) : ADOPT_SKIPPED;
    const char *kind = object_text(document, "kind"), *name = object_name(document);
    const char *ns = object_namespace(document);

    if (fate == ADOPT_MOVED && strcmp(kind, "ConfigMap") != 0 && strcmp(kind, "Secret") != 0)
        print_finding(found->unmanaged++, "%s %s/%s stays, and there is one in %s too", kind, ns,
                      name, FLUX_NEW_NAMESPACE);
    if (fate == ADOPT_UNMANAGED) {
        live = kube_get(&adoption->kube, object_text(document, "apiVersion"), kind, ns, name, NULL);
        if (live != NULL && flux_part(live) == FLUX_NONE)
            print_finding(found->unmanaged++,
                          "%s %s%s%s stays as it is, unmanaged: the commit does not have it", kind,
                          ns, ns[0] != '\0' ? "/" : "", name);
        json_decref(live);
    }
    json_decref(document);
}

/* k3s upgrades a chart as soon as its HelmChart exists. That is harmless only if the version stays
 * the same. */
static void preview_version(const json_t *release, const struct adopt_release *names,
                            const struct object *chart, struct findings *found)
{
    const json_t *last = json_array_get(object_at(release, "status.history"), 0);
    const char *installed = object_text(last, "chartVersion"), *wanted;
    json_t *body = json_loads(chart->text, 0, NULL);

    wanted = object_text(body, "spec.version");
    if (installed[0] != '\0' && strcmp(installed, wanted) != 0)
        print_finding(
            found->versions++,
            "the chart %s in %s is %s, but the commit uses %s: the change restarts its pods",
            names->name, names->to, installed, wanted[0] != '\0' ? wanted : "the newest");
    json_decref(body);
}

static void preview_release(struct adoption *adoption, const json_t *release,
                            struct findings *found)
{
    const struct object *chart;
    struct adopt_release names;

    if (flux_part(release) != FLUX_RELEASE)
        return;
    adopt_release(release, &names);
    chart = adopt_find_chart(&adoption->kube.plan.objects, &names);
    if (chart != NULL)
        preview_version(release, &names, chart, found);
    else
        print_finding(found->unmanaged++,
                      "the chart %s in %s stays as it is, unmanaged: the commit does not have it",
                      names.name, names.to);
}

static void preview_adoption(struct adoption *adoption, struct findings *found)
{
    const json_t *document, *entry;
    size_t at, k;

    for (size_t i = 0; i < adoption->kube.plan.objects.count; i++)
        preview_object(adoption, &adoption->kube.plan.objects.list[i], found);
    json_array_foreach(adoption->kustomizations, at, document)
    {
        json_array_foreach(object_at(document, "status.inventory.entries"), k, entry)
        {
            preview_entry(adoption, entry, found);
        }
    }
    json_array_foreach(adoption->releases, at, document)
    {
        preview_release(adoption, document, found);
    }
}

/* Returns whether all Kustomizations and HelmReleases are suspended. */
static bool is_suspended(const struct adoption *adoption)
{
    const json_t *const lists[] = {adoption->kustomizations, adoption->releases};
    const json_t *document;
    size_t at;

    for (size_t i = 0; i < 2; i++)
        json_array_foreach(lists[i], at, document)
        {
            if (!json_is_true(object_at(document, "spec.suspend")))
                return false;
        }
    return true;
}

static void print_findings(const json_t *list)
{
    const json_t *text;
    size_t at;

    json_array_foreach(list, at, text)
    {
        print_finding(at, "%s", json_string_value(text));
    }
}

/* ---- commands ---- */

static int load_cluster(struct adoption *adoption, const char *commit, const char *cluster,
                        struct err *err)
{
    struct kube *kube = &adoption->kube;
    json_t *deployments = NULL, *registries = NULL, *item;
    size_t at;
    int rc = api_client_open(kube->kubeconfig, &kube->api, err);

    if (rc == ERR_NOTFOUND)
        return err_set(err, rc,
                       "this node is not a k3s server: run this on the server, or use --host");
    if (rc == ERR_NONE)
        rc = kube_discover(kube, err);
    if (rc == ERR_NONE)
        rc = kube_load(kube, commit, cluster, err);
    if (rc == ERR_NONE)
        rc = adopt_list(kube, ADOPT_KUSTOMIZATIONS, "", "", &adoption->kustomizations, err);
    if (rc == ERR_NONE)
        rc = adopt_list(kube, ADOPT_RELEASES, "", "", &adoption->releases, err);
    if (rc == ERR_NONE)
        rc = adopt_list(kube, ADOPT_REPOSITORIES, "", "", &adoption->repositories, err);
    if (rc == ERR_NONE)
        rc = adopt_list(kube, ADOPT_REGISTRIES, "", "", &registries, err);
    json_array_extend(adoption->repositories, registries);
    json_decref(registries);
    if (rc == ERR_NONE)
        rc = adopt_list(kube, "apps", "Deployment", "", "", &deployments, err);
    adoption->controllers = json_array();
    json_array_foreach(deployments, at, item)
    {
        if (adopt_is_controller(item))
            json_array_append(adoption->controllers, item);
    }
    json_decref(deployments);
    return rc;
}

static bool confirm_action(const struct options *options, const char *question)
{
    char answer[16] = "";

    if (options->yes)
        return true;
    if (options->dry_run || !isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO)) {
        printf("Nothing has changed. Run it with --yes to proceed.\n");
        return false;
    }
    printf("%s [y/N] ", question);
    fflush(stdout);
    return fgets(answer, sizeof answer, stdin) != NULL && (answer[0] == 'y' || answer[0] == 'Y');
}

static int run_steps(struct adoption *adoption, struct err *err)
{
    int rc;

    printf("Stopping Flux's controllers ...\n");
    fflush(stdout);
    rc = adopt_stop_controllers(&adoption->kube, adoption->controllers, err);
    if (rc == ERR_NONE) {
        printf("Transferring Flux's objects to Covey ...\n");
        fflush(stdout);
        rc = adopt_transfer_objects(adoption, err);
    }
    if (rc == ERR_NONE)
        rc = adopt_transfer_releases(adoption, err);
    if (rc == ERR_NONE) {
        printf("Suspending Flux's resources and starting Covey's sync ...\n");
        fflush(stdout);
        rc = adopt_suspend(adoption, err);
    }
    return rc;
}

static int run_adopt(struct adoption *adoption, const struct options *options, struct err *err)
{
    struct findings found = {0};
    int rc;

    printf("Commit %.10s, and k3s as Flux has left it (Kustomizations: %zu, HelmReleases: %zu):\n",
           adoption->kube.commit, json_array_size(adoption->kustomizations),
           json_array_size(adoption->releases));
    print_findings(adoption->kube.plan.faults);
    print_findings(adoption->kube.plan.unsupported);
    print_findings(adoption->kube.plan.notes);
    preview_adoption(adoption, &found);
    printf("  %zu unchanged, %zu changed, %zu new\n", found.same, found.changed + found.restarts,
           found.new);
    if (found.applied_by_others == 0 && is_suspended(adoption)) {
        printf("Covey already manages all of it.\n");
        return ERR_NONE;
    }
    if (found.restarts > 0 && !options->restart)
        return err_set(err, ERR_CONFLICT,
                       "pods would restart, so nothing was done: push the commit that Flux has "
                       "applied, or allow it with --restart");
    if (!confirm_action(options, "Take it over?"))
        return ERR_NONE;
    rc = run_steps(adoption, err);
    if (rc != ERR_NONE)
        return err_wrap(err, "the adoption did not finish; the pods keep running. Run it again");
    if (!adopt_wait(adoption, WAIT_S))
        return err_set(err, ERR_TIMEOUT,
                       "agentd has not applied all of it yet: agentctl apps and "
                       "agentctl events say why");
    printf("Covey now manages k3s. Flux is off; agentctl k3s remove flux uninstalls it.\n");
    return ERR_NONE;
}

static int run_remove(struct adoption *adoption, const struct options *options, struct err *err)
{
    bool flux = strcmp(options->remove, "flux") == 0;
    int rc;

    if (!is_suspended(adoption) || !adopt_wait(adoption, 0))
        return err_set(err, ERR_CONFLICT,
                       "Covey does not manage all of it yet: run sudo agentctl k3s adopt");
    if (flux)
        printf("Flux will be removed; what it has applied stays (Kustomizations: %zu, "
               "HelmReleases: %zu).\n",
               json_array_size(adoption->kustomizations), json_array_size(adoption->releases));
    else
        printf("MetalLB will be removed; Services keep the addresses that it has given them.\n");
    if (!confirm_action(options, "Go on?"))
        return ERR_NONE;
    rc = flux ? adopt_remove_flux(adoption, err) : adopt_remove_metallb(adoption, err);
    if (rc == ERR_NONE)
        printf("%s was removed.\n", flux ? "Flux" : "MetalLB");
    return rc;
}

static int run_hand_over(struct adoption *adoption, const struct options *options, struct err *err)
{
    size_t count = json_array_size(adoption->kustomizations);
    int rc;

    printf("Commit %.10s, and Flux in k3s (Kustomizations: %zu, HelmReleases: %zu):\n",
           adoption->kube.commit, count, json_array_size(adoption->releases));
    print_findings(adoption->kube.plan.faults);
    rc = adopt_preview_hand_over(adoption, err);
    if (rc != ERR_NONE || !confirm_action(options, "Hand it over to Flux?"))
        return rc;
    rc = adopt_hand_over(adoption, WAIT_S, err);
    if (rc == ERR_NONE)
        puts(count > 0 ? "Flux is resumed; agentctl apps shows its progress."
                       : "The charts are prepared. Now install Flux with flux bootstrap.");
    return rc;
}

/* Parses the user's arguments, such as "adopt --yes" or "remove flux". */
static bool parse_options(struct options *options, char **args)
{
    const struct {
        const char *name;
        bool *flag;
    } flags[] = {{"--dry-run", &options->dry_run},
                 {"--yes", &options->yes},
                 {"--restart", &options->restart}};

    if (args[0] != NULL && strcmp(args[0], "remove") == 0) {
        options->remove = *++args;
        if (options->remove == NULL ||
            (strcmp(options->remove, "flux") != 0 && strcmp(options->remove, "metallb") != 0))
            return false;
    } else if (args[0] != NULL && strcmp(args[0], "hand-over") == 0) {
        options->hand_over = true;
    } else if (args[0] == NULL || strcmp(args[0], "adopt") != 0) {
        return false;
    }
    while (*++args != NULL) {
        bool known = false;
        for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++)
            if (strcmp(*args, flags[i].name) == 0)
                known = *flags[i].flag = true;
        if (!known)
            return false;
    }
    return !options->dry_run || !options->yes;
}

int adopt_main(int argc, char **argv)
{
    struct adoption adoption = {.kube.event = on_event};
    struct kube *kube = &adoption.kube;
    struct options options = {0};
    struct err err;
    int rc;

    if (argc < 8 || !parse_options(&options, argv + 8)) {
        fprintf(stderr, "agentctl k3s: invalid arguments; see agentctl help k3s\n");
        return 2;
    }
    kube->render = (struct render){.repository = argv[1], .folder = argv[2], .k3s = argv[4]};
    kube->kubeconfig = argv[3];
    kube->socket = argv[7];
    kube->releases = json_array();
    adoption.restart = options.restart;
    curl_global_init(CURL_GLOBAL_DEFAULT);
    rc = load_cluster(&adoption, argv[5], argv[6], &err);
    if (rc == ERR_NONE && options.hand_over)
        rc = run_hand_over(&adoption, &options, &err);
    else if (rc == ERR_NONE)
        rc = options.remove != NULL ? run_remove(&adoption, &options, &err)
                                    : run_adopt(&adoption, &options, &err);
    if (rc != ERR_NONE)
        fprintf(stderr, "agentctl: %s\n", err.text);
    /* The checkout contains secrets. */
    (void)os_folder_remove(argv[2], NULL);
    json_decref(adoption.kustomizations);
    json_decref(adoption.releases);
    json_decref(adoption.repositories);
    json_decref(adoption.controllers);
    json_decref(kube->releases);
    kube_close(kube);
    curl_global_cleanup();
    return rc == ERR_NONE ? 0 : err_exit_status(rc);
}
