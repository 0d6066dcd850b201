/* `agentctl k3s hand-over`: gives the cluster to Flux, with every release and claim. Flux's objects
 * still describe the cluster as it was when they were suspended. Resumed as they are, Flux would
 * uninstall each release whose name, chart or namespaces have changed since, apply outdated values,
 * and prune what has left the repository. Every step is idempotent. */
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "agent/k3s/adopt/os_adopt_inside.h"
#include "agent/k3s/manifest/flux.h"
#include "agent/sys/os_clock.h"

#define POLL_MS 1000
#define WHY_MAX 200

/* The HelmRelease among @list that has the name and namespace of @release, or NULL. */
static json_t *find_release(const json_t *list, const json_t *release)
{
    return flux_find_document(list, "HelmRelease", object_namespace(release), object_name(release));
}

/* Whether Flux does not reconcile the commit's HelmRelease @document yet. */
static bool is_to_hand_over(const struct adoption *adoption, const json_t *document)
{
    const json_t *live = find_release(adoption->releases, document);

    return live == NULL || json_is_true(object_at(live, "spec.suspend"));
}

/* ---- preview ---- */

/* Fails unless Flux will find the release of the HelmChart @chart, at rest. */
static int check_chart(struct adoption *adoption, const json_t *chart, struct err *err)
{
    const struct plan *plan = &adoption->kube.plan;
    const char *name = object_name(chart), *target = object_chart_target(chart);
    const json_t *document, *misplaced = NULL;
    size_t at;

    json_array_foreach(plan->releases, at, document)
    {
        struct adopt_release release;

        adopt_release(document, &release);
        if (strcmp(release.name, name) == 0 && strcmp(release.to, target) == 0)
            return adopt_check_idle(&adoption->kube, &release, err);
        if (strcmp(release.name, name) == 0 && strcmp(release.to, FLUX_NAMESPACE) == 0 &&
            strcmp(target, FLUX_NEW_NAMESPACE) == 0)
            misplaced = document;
    }
    if (misplaced != NULL)
        return err_set(err, ERR_CONFLICT,
                       "Flux would install %.53s again, without its data: add targetNamespace: %s "
                       "and releaseName: %.53s to the HelmRelease, and push",
                       name, target, name);
    if (json_array_size(plan->faults) > 0)
        return err_set(err, ERR_CONFLICT,
                       "the HelmRelease of the chart %.53s may be in a file that cannot be read: "
                       "fix the errors above, and push",
                       name);
    printf("  the chart %s in %s stays with k3s: Covey finds no HelmRelease for it\n", name,
           target);
    return ERR_NONE;
}

int adopt_preview_hand_over(struct adoption *adoption, struct err *err)
{
    const json_t *wanted = adoption->kube.plan.releases, *document;
    json_t *charts = NULL;
    size_t at;
    int rc = adopt_list(&adoption->kube, "helm.cattle.io", "HelmChart", "",
                        "labelSelector=covey.dev%2Fapp", &charts, err);

    json_array_foreach(charts, at, document)
    {
        if (rc == ERR_NONE)
            rc = check_chart(adoption, document, err);
    }
    json_decref(charts);
    json_array_foreach(wanted, at, document)
    {
        struct adopt_release release;

        if (rc != ERR_NONE || !is_to_hand_over(adoption, document))
            continue;
        adopt_release(document, &release);
        printf("  the chart %s in %s goes to Flux, with its history in %s\n", release.name,
               release.to, release.from);
    }
    json_array_foreach(adoption->releases, at, document)
    {
        if (adopt_is_suspended_by(document, ADOPT_MANAGER) &&
            find_release(wanted, document) == NULL)
            printf("  HelmRelease %s/%s stays suspended, because the commit does not have it; "
                   "flux resume helmrelease %s -n %s resumes it\n",
                   object_namespace(document), object_name(document), object_name(document),
                   object_namespace(document));
    }
    return rc;
}

/* ---- before Flux runs ---- */

static int create_namespace(struct kube *kube, const char *name, struct err *err)
{
    json_t *body = json_pack("{s:{s:s}}", "metadata", "name", name);
    int rc = adopt_send(kube, "POST", "/api/v1/namespaces?fieldManager=" ADOPT_MANAGER, body, err);

    json_decref(body);
    return rc == ERR_CONFLICT ? ERR_NONE : rc; /* it exists already */
}

/* Without the history Flux would install the chart, and might remedy a failure by uninstalling. */
static int return_history(struct kube *kube, const json_t *document, struct err *err)
{
    struct adopt_release there, back;
    int rc = ERR_NONE;

    adopt_release(document, &there);
    back = there;
    memcpy(back.from, there.to, sizeof back.from);
    memcpy(back.to, there.from, sizeof back.to);
    if (strcmp(back.from, back.to) != 0)
        rc = create_namespace(kube, back.to, err);
    return rc == ERR_NONE ? adopt_copy_history(kube, &back, err) : rc;
}

/* Sets @field of @part ("spec" or "status") to null in each of @documents that adopt suspended. */
static int clear_field(struct kube *kube, const json_t *documents, const char *part,
                       const char *field, struct err *err)
{
    const json_t *document;
    int rc = ERR_NONE;
    size_t at;

    json_array_foreach(documents, at, document)
    {
        if (rc == ERR_NONE && adopt_is_suspended_by(document, ADOPT_MANAGER))
            rc = adopt_patch(kube, document, strcmp(part, "status") == 0 ? "/status" : "",
                             ADOPT_MANAGER, json_pack("{s:{s:n}}", part, field), err);
    }
    return rc;
}

static int prepare_flux(struct adoption *adoption, struct err *err)
{
    struct kube *kube = &adoption->kube;
    const json_t *document;
    int rc = ERR_NONE;
    size_t at;

    json_array_foreach(kube->plan.releases, at, document)
    {
        if (rc == ERR_NONE && is_to_hand_over(adoption, document))
            rc = return_history(kube, document, err);
    }
    /* helm-controller uninstalls only a release that the status remembers, and upgrades others. */
    json_array_foreach(adoption->releases, at, document)
    {
        if (rc == ERR_NONE && json_is_true(object_at(document, "spec.suspend")))
            rc = adopt_patch(kube, document, "/status", ADOPT_MANAGER,
                             json_pack("{s:{s:n, s:n}}", "status", "history", "storageNamespace"),
                             err);
    }
    /* kustomize-controller prunes only what the inventory lists. */
    if (rc == ERR_NONE)
        rc = clear_field(kube, adoption->kustomizations, "status", "inventory", err);
    return rc;
}

/* ---- resuming ---- */

/* Whether the ConfigMap or Secret @reference has the commit's data, if the commit has it. Covey has
 * applied those of flux-system to another namespace. */
static bool is_current(struct kube *kube, const json_t *reference)
{
    const char *kind = object_text(reference, "kind"), *ns = object_namespace(reference);
    const struct object *object = objects_find(
        &kube->plan.objects, "v1", kind, strcmp(ns, FLUX_NAMESPACE) == 0 ? FLUX_NEW_NAMESPACE : ns,
        object_name(reference));
    json_t *wanted, *live;
    bool current;

    if (object == NULL)
        return true;
    wanted = adopt_dry_run(kube, object, KUBE_MANAGER, NULL);
    live = kube_get(kube, "v1", kind, ns, object_name(reference), NULL);
    current = wanted != NULL && live != NULL && adopt_is_same(wanted, live, "data");
    json_decref(wanted);
    json_decref(live);
    return current;
}

/* Whether Flux has applied the commit's version @wanted of the HelmRelease @live, and its values.
 * If not, @why says what is outdated. */
static bool is_applied(struct kube *kube, const json_t *wanted, const json_t *live, char *why)
{
    const char *field = adopt_find_outdated(wanted, live);
    json_t *references = adopt_references(wanted), *reference;
    size_t at;

    json_array_foreach(references, at, reference)
    {
        if (field == NULL && !is_current(kube, reference))
            field = "the data of spec.valuesFrom";
    }
    json_decref(references);
    if (field != NULL)
        snprintf(why, WHY_MAX, "%.40s of HelmRelease %.63s/%.63s", field, object_namespace(live),
                 object_name(live));
    return field == NULL;
}

/* Resumes the HelmReleases that are up to date. @why is empty if no other one waits. */
static int resume_releases(struct kube *kube, char *why, struct err *err)
{
    json_t *releases = NULL, *live;
    size_t at;
    int rc = adopt_list(kube, ADOPT_RELEASES, "", "", &releases, err);

    why[0] = '\0';
    json_array_foreach(releases, at, live)
    {
        const json_t *wanted = find_release(kube->plan.releases, live);

        if (rc == ERR_NONE && wanted != NULL && adopt_is_suspended_by(live, ADOPT_MANAGER) &&
            !json_is_true(object_at(wanted, "spec.suspend")) && is_applied(kube, wanted, live, why))
            rc = adopt_patch(kube, live, "", ADOPT_MANAGER,
                             json_pack("{s:{s:n}}", "spec", "suspend"), err);
    }
    json_decref(releases);
    return rc;
}

int adopt_hand_over(struct adoption *adoption, int timeout_s, struct err *err)
{
    int64_t end = os_clock_now().ms + timeout_s * INT64_C(1000);
    char why[WHY_MAX], told[WHY_MAX] = "";
    int rc = prepare_flux(adoption, err);

    if (rc == ERR_NONE)
        rc = adopt_scale(&adoption->kube, adoption->controllers, true, err);
    if (rc == ERR_NONE)
        rc = clear_field(&adoption->kube, adoption->kustomizations, "spec", "suspend", err);
    while (rc == ERR_NONE) {
        rc = resume_releases(&adoption->kube, why, err);
        if (rc != ERR_NONE || why[0] == '\0')
            break;
        if (strcmp(why, told) != 0)
            printf("Waiting until Flux has applied %s ...\n", why);
        fflush(stdout);
        memcpy(told, why, sizeof told);
        if (os_clock_now().ms > end)
            return err_set(err, ERR_TIMEOUT,
                           "Flux has not applied commit %.10s, so a HelmRelease stays suspended. "
                           "Push the commit to Flux's source, see flux get kustomizations, and "
                           "run this again",
                           adoption->kube.commit);
        poll(NULL, 0, POLL_MS);
    }
    return rc == ERR_NONE ? rc : err_wrap(err, "the hand-over did not finish. Run it again");
}
