#include "agent/k3s/manifest/support/unsupported.h"

#include <stdio.h>
#include <string.h>

#include "agent/k3s/manifest/object.h"
#include "proto/base/text.h"

#define KUSTOMIZATION "kustomize.toolkit.fluxcd.io", "Kustomization"
#define RELEASE "helm.toolkit.fluxcd.io", "HelmRelease"
#define SOURCE "source.toolkit.fluxcd.io"
#define OPERATOR "fluxcd.controlplane.io"
#define LEFT_OUT NULL
#define NO_CHART "the chart cannot be installed"
#define FULL_RIGHTS "it is applied with the rights of an administrator"
#define HOOKS "the chart's hooks run"
#define VALIDATED "Helm validates the chart"
#define NO_CLOUD "only secretRef is used to log in"
#define UNVERIFIED "no signature is verified"

static const struct unsupported features[] = {
    {KUSTOMIZATION, "spec.sourceRef.kind", " GitRepository ExternalArtifact ", LEFT_OUT},
    {KUSTOMIZATION, "spec.kubeConfig", NULL, LEFT_OUT},
    {KUSTOMIZATION, "spec.serviceAccountName", NULL, FULL_RIGHTS},
    {KUSTOMIZATION, "spec.decryption.provider", " sops ", "nothing is decrypted"},
    {KUSTOMIZATION, "spec.deletionPolicy", " MirrorPrune ", "spec.prune alone decides"},
    {KUSTOMIZATION, "spec.healthCheckExprs", NULL, "the Ready condition decides instead"},
    {KUSTOMIZATION, "spec.dependsOn.readyExpr", NULL, "the dependency must be ready as a whole"},
    {KUSTOMIZATION, "spec.ignore", NULL, "changes to those fields are reverted"},
    {KUSTOMIZATION, "spec.buildMetadata", NULL, "the objects do not get these annotations"},
    {RELEASE, "spec.chart.spec.sourceRef.kind", " HelmRepository GitRepository ", NO_CHART},
    {RELEASE, "spec.chartRef.kind", " OCIRepository ", NO_CHART},
    {RELEASE, "spec.kubeConfig", NULL, LEFT_OUT},
    {RELEASE, "spec.serviceAccountName", NULL, FULL_RIGHTS},
    {RELEASE, "spec.postRenderers", NULL, "the chart is installed without these patches"},
    {RELEASE, "spec.commonMetadata", NULL, "the chart's objects do not get it"},
    {RELEASE, "spec.test.enable", NULL, "no tests are run"},
    {RELEASE, "spec.driftDetection.mode", " disabled ", "edits of the chart's objects stay"},
    {RELEASE, "spec.install.crds", " Create CreateReplace ", "Helm installs the chart's CRDs"},
    {RELEASE, "spec.upgrade.crds", " Skip ", "Helm does not upgrade the chart's CRDs"},
    {RELEASE, "spec.install.skipCRDs", NULL, "Helm installs the chart's CRDs"},
    {RELEASE, "spec.install.disableHooks", NULL, HOOKS},
    {RELEASE, "spec.upgrade.disableHooks", NULL, HOOKS},
    {RELEASE, "spec.uninstall.disableHooks", NULL, HOOKS},
    {RELEASE, "spec.install.disableSchemaValidation", NULL, VALIDATED},
    {RELEASE, "spec.upgrade.disableSchemaValidation", NULL, VALIDATED},
    {RELEASE, "spec.install.disableOpenAPIValidation", NULL, VALIDATED},
    {RELEASE, "spec.upgrade.disableOpenAPIValidation", NULL, VALIDATED},
    {RELEASE, "spec.upgrade.force", NULL, "Helm patches objects instead of replacing them"},
    {RELEASE, "spec.upgrade.preserveValues", NULL, "only the values of the commit are used"},
    {RELEASE, "spec.uninstall.keepHistory", NULL, "Helm's history is deleted with the release"},
    {RELEASE, "spec.healthCheckExprs", NULL, "the chart's workloads decide instead"},
    {RELEASE, "spec.dependsOn.readyExpr", NULL, "the dependency must be ready as a whole"},
    {RELEASE, "spec.chart.spec.valuesFiles", NULL, "the chart's default values are used"},
    {RELEASE, "spec.chart.spec.verify", NULL, UNVERIFIED},
    {SOURCE, "GitRepository", "spec.ignore", NULL, "move the patterns to .sourceignore"},
    {SOURCE, "GitRepository", "spec.include", NULL, "the included files are missing"},
    {SOURCE, "GitRepository", "spec.recurseSubmodules", NULL, "submodules are empty"},
    {SOURCE, "OCIRepository", "spec.ref.digest", NULL, "the tag decides"},
    {SOURCE, "OCIRepository", "spec.ref.semverFilter", NULL, "every tag in the range counts"},
    {SOURCE, "OCIRepository", "spec.proxySecretRef", NULL, "no proxy is used"},
    {SOURCE, "OCIRepository", "spec.provider", " generic ", NO_CLOUD},
    {SOURCE, "HelmRepository", "spec.provider", " generic ", NO_CLOUD},
    {SOURCE, NULL, "spec.verify", NULL, UNVERIFIED},
    {"image.toolkit.fluxcd.io", "ImageUpdateAutomation", "", NULL, "no image tag is updated"},
    {"notification.toolkit.fluxcd.io", "Alert", "", NULL, "use Covey's own alerts"},
    {"notification.toolkit.fluxcd.io", "Receiver", "", NULL, "a push is applied without a webhook"},
    {OPERATOR, "ResourceSet", "", NULL, "its resources are left out"},
    {OPERATOR, "FluxInstance", "spec.sync.kind", " GitRepository ", LEFT_OUT},
    {"metallb.io", "BGPPeer", "", NULL, "addresses are announced by ARP only"},
};

/* Whether the field @path, which may lead through lists, has a value that needs support. */
static bool is_set(const json_t *value, const char *path, const char *harmless)
{
    size_t len = strcspn(path, "."), at;
    const json_t *item;
    char word[64];

    if (path[0] == '\0') {
        snprintf(word, sizeof word, " %s ", json_is_string(value) ? json_string_value(value) : "");
        return json_is_true(value) || json_object_size(value) > 0 || json_array_size(value) > 0 ||
               (json_string_length(value) > 0 &&
                (harmless == NULL || strstr(harmless, word) == NULL));
    }
    json_array_foreach(value, at, item)
    {
        if (is_set(item, path, harmless))
            return true;
    }
    return json_is_object(value) &&
           is_set(json_object_getn(value, path, len), path + len + (path[len] == '.'), harmless);
}

/* valuesFiles work for a chart that lies in this repository. MetalLB's chart is not installed. */
static bool is_exception(const struct unsupported *feature, const json_t *document)
{
    if (object_is(document, "spec.chart.spec.chart", "metallb"))
        return true;
    return text_ends_with(feature->field, ".valuesFiles") &&
           object_is(document, "spec.chart.spec.sourceRef.kind", "GitRepository");
}

const struct unsupported *unsupported_next(const json_t *document, size_t *cursor)
{
    while (*cursor < sizeof features / sizeof features[0]) {
        const struct unsupported *feature = &features[(*cursor)++];
        if (object_in_group(object_text(document, "apiVersion"), feature->group) &&
            (feature->kind == NULL || object_is(document, "kind", feature->kind)) &&
            is_set(document, feature->field, feature->harmless) && !is_exception(feature, document))
            return feature;
    }
    return NULL;
}
