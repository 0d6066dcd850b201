#include "agent/k3s/manifest/flux.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/roots.h"
#include "agent/k3s/manifest/object.h"
#include "proto/base/text.h"

#define TOOLKIT "toolkit.fluxcd.io"
#define METALLB "metallb.io"

void flux_path(const char *path, char *plain, size_t size)
{
    struct path_part part = path_normalize(path);

    snprintf(plain, size, "%.*s", (int)part.len, part.text);
}

/* ---- classification ---- */

static bool is_metallb(const json_t *document, const char *group, const char *kind)
{
    const char *name = object_name(document);

    return strcmp(group, METALLB) == 0 ||
           strcmp(object_namespace(document), METALLB_NAMESPACE) == 0 ||
           (strcmp(kind, "Namespace") == 0 && strcmp(name, METALLB_NAMESPACE) == 0) ||
           (strcmp(kind, "CustomResourceDefinition") == 0 && text_ends_with(name, "." METALLB)) ||
           (strcmp(kind, "HelmRelease") == 0 &&
            object_is(document, "spec.chart.spec.chart", "metallb"));
}

/* Users give Flux's label to objects of their own too, so the kind and the name must be among those
 * that `flux install` creates. The names of roles and quotas end in Flux's namespace. */
static bool is_installed_by_flux(const json_t *document, const char *kind)
{
    static const char *const parts[][2] = {
        {" Deployment Service ServiceAccount ",
         "source-controller kustomize-controller helm-controller notification-controller "
         "image-reflector-controller image-automation-controller source-watcher webhook-receiver "
         "flux-operator "},
        {" NetworkPolicy ", "allow-egress allow-scraping allow-webhooks "},
        {" ResourceQuota ", "critical-pods* "},
        {" ClusterRole ClusterRoleBinding ",
         "crd-controller* cluster-reconciler* flux-edit* flux-view* flux-operator* "}};
    const char *name = object_name(document);
    char word[128];

    if (strcmp(object_label(document, "app.kubernetes.io/part-of"), "flux") != 0)
        return false;
    snprintf(word, sizeof word, " %s ", kind);
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        const char *at = strstr(parts[i][0], word) != NULL ? parts[i][1] : "";
        for (; *at != '\0'; at += strcspn(at, " ") + 1) {
            size_t len = strcspn(at, "* ");
            if (strncmp(name, at, len) == 0 && (name[len] == '\0' || at[len] == '*'))
                return true;
        }
    }
    return false;
}

static bool is_flux_component(const json_t *document, const char *kind)
{
    const char *name = object_name(document);

    return is_installed_by_flux(document, kind) ||
           (strcmp(kind, "Namespace") == 0 && strcmp(name, FLUX_NAMESPACE) == 0) ||
           (strcmp(kind, "CustomResourceDefinition") == 0 &&
            (text_ends_with(name, TOOLKIT) || text_ends_with(name, ".fluxcd.controlplane.io")));
}

enum flux_part flux_part(const json_t *document)
{
    const char *kind = object_text(document, "kind");
    char group[128];

    object_group(object_text(document, "apiVersion"), group, sizeof group);
    if (object_at(document, "sops.mac") != NULL || object_at(document, "sops.version") != NULL)
        return FLUX_SEALED;
    if (is_metallb(document, group, kind))
        return FLUX_METALLB;
    if (strcmp(group, "kustomize." TOOLKIT) == 0 && strcmp(kind, "Kustomization") == 0)
        return FLUX_KUSTOMIZATION;
    if (strcmp(group, "helm." TOOLKIT) == 0 && strcmp(kind, "HelmRelease") == 0)
        return FLUX_RELEASE;
    if (strcmp(group, "source." TOOLKIT) == 0 || strcmp(kind, "ArtifactGenerator") == 0)
        return FLUX_SOURCE;
    if (text_ends_with(group, TOOLKIT) || strcmp(group, "fluxcd.controlplane.io") == 0 ||
        is_flux_component(document, kind))
        return FLUX_OWN;
    return FLUX_NONE;
}

/* ---- artifacts: folders of this repository under another name ---- */

size_t flux_common_prefix(const char *a, const char *b)
{
    size_t len = 0;

    while (a[len] != '\0' && a[len] == b[len])
        len++;
    return len;
}

/* Returns the path after the alias in the copy pattern @from ("@monorepo/apps/base/" + "**"), or
 * NULL unless the alias names a GitRepository. */
static const char *find_copy_source(const json_t *generator, const char *from)
{
    const char *slash = strchr(from, '/');
    const json_t *source;
    size_t at;

    json_array_foreach(object_at(generator, "spec.sources"), at, source)
    {
        const char *alias = object_text(source, "alias");
        if (from[0] == '@' && slash != NULL && text_ends_with(slash, "/**") &&
            strlen(alias) == (size_t)(slash - from - 1) &&
            strncmp(alias, from + 1, strlen(alias)) == 0 &&
            object_is(source, "kind", "GitRepository"))
            return slash + 1;
    }
    return NULL;
}

static bool find_copied(const json_t *generator, const json_t *artifact, struct path_part wanted,
                        char *plain, size_t size)
{
    static const char top[] = "@artifact/";
    const json_t *copy;
    bool found = false;
    size_t at, best = 0;

    json_array_foreach(json_object_get(artifact, "copy"), at, copy)
    {
        const char *from = find_copy_source(generator, object_text(copy, "from"));
        const char *to = object_text(copy, "to");
        struct path_part folder;
        if (from == NULL || strncmp(to, top, strlen(top)) != 0)
            continue;
        folder = path_normalize(to + strlen(top));
        if (!path_is_within(wanted, folder) || folder.len < best)
            continue;
        best = folder.len;
        found = true;
        snprintf(plain, size, "%.*s%s%.*s", (int)(strlen(from) - strlen("/**")), from,
                 folder.len == 0 && wanted.len > 0 ? "/" : "", (int)(wanted.len - folder.len),
                 wanted.text + folder.len);
    }
    return found;
}

bool flux_artifact(const json_t *generators, const char *file, const char *name, const char *path,
                   char *plain, size_t size)
{
    const json_t *item, *artifact;
    size_t at, k, best = 0;
    bool found = false;

    json_array_foreach(generators, at, item)
    {
        const json_t *generator = json_object_get(item, "document");
        size_t near = 1 + flux_common_prefix(object_text(item, "file"), file);
        json_array_foreach(object_at(generator, "spec.artifacts"), k, artifact)
        {
            if (!object_is(artifact, "name", name) || near <= best)
                continue;
            best = near;
            found = find_copied(generator, artifact, path_normalize(path), plain, size);
        }
    }
    return found;
}

json_t *flux_instance_root(const json_t *instance)
{
    const json_t *sync = object_at(instance, "spec.sync");
    const char *ns = object_text_or(instance, "metadata.namespace", FLUX_NAMESPACE);

    if (flux_part(instance) != FLUX_OWN || !object_is(instance, "kind", "FluxInstance") ||
        !object_is(sync, "kind", "GitRepository"))
        return NULL;
    return json_pack("{s:s, s:s, s:{s:s, s:s}, s:{s:s, s:b}}", "apiVersion",
                     "kustomize." TOOLKIT "/v1", "kind", "Kustomization", "metadata", "name",
                     object_text_or(sync, "name", ns), "namespace", ns, "spec", "path",
                     object_text(sync, "path"), "prune", true);
}

json_t *flux_instance_source(const json_t *instance, const json_t *root)
{
    return json_pack("{s:s, s:O, s:{s:s, s:{s:s}}}", "kind", "GitRepository", "metadata",
                     json_object_get(root, "metadata"), "spec", "url",
                     object_text(instance, "spec.sync.url"), "ref", "name",
                     object_text(instance, "spec.sync.ref"));
}

int flux_roots(const json_t *found, const char *name, json_t **roots, struct err *err)
{
    size_t count = json_array_size(found), at;
    struct root *all = calloc(count + 1, sizeof *all);
    json_t *item;
    int rc;

    *roots = NULL;
    if (all == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    json_array_foreach(found, at, item)
    {
        all[at].file = object_text(item, "file");
        all[at].path = object_text(item, "document.spec.path");
    }
    rc = roots_choose(all, count, name, err);
    if (rc == ERR_NONE)
        *roots = json_array();
    json_array_foreach(found, at, item)
    {
        if (all[at].chosen)
            json_array_append(*roots, item);
    }
    free(all);
    return rc;
}

/* ---- charts ---- */

bool flux_is_same_namespace(const char *actual, const char *ns)
{
    return actual[0] == '\0' || strcmp(actual, ns) == 0 ||
           (strcmp(actual, FLUX_NEW_NAMESPACE) == 0 && strcmp(ns, FLUX_NAMESPACE) == 0);
}

bool flux_is_document(const json_t *document, const char *kind, const char *ns, const char *name)
{
    return object_is(document, "kind", kind) && strcmp(object_name(document), name) == 0 &&
           flux_is_same_namespace(object_namespace(document), ns);
}

json_t *flux_find_document(const json_t *known, const char *kind, const char *ns, const char *name)
{
    json_t *item;
    size_t at;

    json_array_foreach(known, at, item)
    {
        if (flux_is_document(item, kind, ns, name))
            return item;
    }
    return NULL;
}

void flux_release_name(const json_t *release, char *name, size_t size)
{
    const char *given = object_text(release, "spec.releaseName");
    const char *ns = object_text(release, "spec.targetNamespace");

    if (given[0] != '\0')
        snprintf(name, size, "%s", given);
    else
        snprintf(name, size, "%s%s%s", ns, ns[0] != '\0' ? "-" : "", object_name(release));
}

static void set_text(json_t *object, const char *name, const char *text)
{
    if (text[0] != '\0')
        json_object_set_new(object, name, json_string(text));
}

static int set_oci_source(const json_t *repository, json_t *spec, struct err *err)
{
    const char *tag = object_text(repository, "spec.ref.tag");

    set_text(spec, "chart", object_text(repository, "spec.url"));
    set_text(spec, "version", tag[0] != '\0' ? tag : object_text(repository, "spec.ref.semver"));
    if (object_text(repository, "spec.ref.digest")[0] == '\0' || tag[0] != '\0')
        return ERR_NONE;
    return err_set(err, ERR_INVALID, "its OCIRepository names a digest alone; add ref.tag");
}

static const json_t *get_source_reference(const json_t *release)
{
    const json_t *chart = object_at(release, "spec.chart.spec");

    return chart != NULL ? object_at(chart, "sourceRef") : object_at(release, "spec.chartRef");
}

static const char *get_source_namespace(const json_t *release)
{
    return object_text_or(get_source_reference(release), "namespace", object_namespace(release));
}

bool flux_chart_is_local(const json_t *release)
{
    return object_is(release, "spec.chart.spec.sourceRef.kind", "GitRepository");
}

const json_t *flux_chart_repository(const json_t *release, const json_t *known)
{
    const json_t *reference = get_source_reference(release);

    if (flux_chart_is_local(release))
        return NULL;
    return flux_find_document(known, object_text(reference, "kind"), get_source_namespace(release),
                              object_text(reference, "name"));
}

/* Sets the chart's name, version and repository in @spec. */
static int set_chart_source(const json_t *release, const json_t *known, json_t *spec,
                            struct err *err)
{
    const json_t *chart = object_at(release, "spec.chart.spec");
    const json_t *reference = get_source_reference(release);
    const json_t *repository = flux_chart_repository(release, known);
    const char *kind = object_text(reference, "kind"), *url;

    if (flux_chart_is_local(release)) {
        set_text(spec, "chart", object_text(chart, "chart")); /* chartContent overrides it */
        return ERR_NONE;
    }
    if (strcmp(kind, "HelmRepository") != 0 && strcmp(kind, "OCIRepository") != 0)
        return err_set(err, ERR_INVALID,
                       "its chart comes from a %s, which k3s cannot use; put it into this "
                       "repository, a HelmRepository or an OCIRepository",
                       kind[0] != '\0' ? kind : "place that it does not name");
    if (repository == NULL)
        return err_set(err, ERR_NOTFOUND, "there is no %s %s/%s in the repository", kind,
                       get_source_namespace(release), object_text(reference, "name"));
    url = object_text(repository, "spec.url");
    if (strcmp(kind, "OCIRepository") == 0)
        return set_oci_source(repository, spec, err);
    set_text(spec, "version", object_text(chart, "version"));
    if (strncmp(url, "oci://", 6) == 0) {
        json_object_set_new(spec, "chart",
                            json_sprintf("%s%s%s", url, text_ends_with(url, "/") ? "" : "/",
                                         object_text(chart, "chart")));
    } else {
        set_text(spec, "chart", object_text(chart, "chart"));
        set_text(spec, "repo", url);
    }
    return ERR_NONE;
}

void flux_add_dependency(json_t *chart, const char *kind, const char *name)
{
    json_t *annotations = (json_t *)object_at(chart, "metadata.annotations");
    const char *own = json_string_value(json_object_get(annotations, OBJECT_DEPENDS_ON));

    json_object_set_new(
        annotations, OBJECT_DEPENDS_ON,
        json_sprintf("%s%s%s/%s", own != NULL ? own : "", own != NULL ? ", " : "", kind, name));
}

/* Translates the release's dependsOn into the chart's depends-on annotation. */
static void add_dependencies(const json_t *release, const json_t *known, json_t *chart)
{
    const json_t *need, *other;
    char name[256];
    size_t at;

    json_array_foreach(object_at(release, "spec.dependsOn"), at, need)
    {
        const char *ns = object_text_or(need, "namespace", object_namespace(release));
        other = flux_find_document(known, "HelmRelease", ns, object_text(need, "name"));
        if (other != NULL && (flux_release_part(other, known) != FLUX_RELEASE ||
                              json_object_get(other, FLUX_LEFT_OUT) != NULL))
            continue; /* that release is never applied */
        if (other != NULL)
            flux_release_name(other, name, sizeof name);
        else
            snprintf(name, sizeof name, "%s", object_text(need, "name"));
        flux_add_dependency(chart, "HelmChart", name);
    }
}

enum flux_part flux_release_part(const json_t *release, const json_t *known)
{
    static const char *const own[] = {"flux2", "flux2-sync", "flux-operator", "flux-instance",
                                      NULL};
    enum flux_part part = flux_part(release) == FLUX_METALLB ? FLUX_METALLB : FLUX_RELEASE;
    json_t *spec = json_object();
    const char *name;
    struct err ignored; /* flux_chart reports the error */

    (void)set_chart_source(release, known, spec, &ignored);
    name = object_text(spec, "chart");
    name = strrchr(name, '/') != NULL ? strrchr(name, '/') + 1 : name;
    if (strcmp(name, "metallb") == 0)
        part = FLUX_METALLB;
    if (text_list_has(own, name))
        part = FLUX_OWN;
    json_decref(spec);
    return part;
}

int flux_chart(const json_t *release, const json_t *known, json_t **chart, struct err *err)
{
    const char *ns = object_namespace(release);
    json_t *spec = json_object(), *annotations;
    char name[256];
    int rc = set_chart_source(release, known, spec, err);

    *chart = NULL;
    if (rc != ERR_NONE) {
        json_decref(spec);
        return rc;
    }
    flux_release_name(release, name, sizeof name);
    annotations = json_object();
    json_object_update(annotations, (json_t *)object_at(release, "metadata.annotations"));
    set_text(spec, "targetNamespace", object_text_or(release, "spec.targetNamespace", ns));
    set_text(spec, "timeout", object_text(release, "spec.timeout"));
    if (json_is_true(object_at(release, "spec.install.createNamespace")))
        json_object_set_new(spec, "createNamespace", json_true());
    /* remediation.retries is not k3s' backOffLimit, which also counts failed downloads. */
    /* By default k3s uninstalls a release whose upgrade fails, and its data with it. */
    json_object_set_new(spec, "failurePolicy", json_string("abort"));
    *chart = json_pack("{s:s, s:s, s:{s:s, s:s, s:o}, s:o}", "apiVersion", "helm.cattle.io/v1",
                       "kind", "HelmChart", "metadata", "name", name, "namespace",
                       strcmp(ns, FLUX_NAMESPACE) == 0 || ns[0] == '\0' ? FLUX_NEW_NAMESPACE : ns,
                       "annotations", annotations, "spec", spec);
    add_dependencies(release, known, *chart);
    return *chart != NULL ? ERR_NONE : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}
