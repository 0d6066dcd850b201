/* Finds the Kustomizations and charts whose files are not those of the pushed commit. */
#include <string.h>

#include "agent/k3s/manifest/flux.h"
#include "agent/k3s/manifest/os_plan_inside.h"

/* A source may be in a folder that is read later than its user, so the search of the whole
 * repository stands in until then. */
static const json_t *find_repository(const struct plan *plan, const char *ns, const char *name)
{
    const json_t *found = flux_find_document(plan->known, "GitRepository", ns, name), *item;
    const char *root =
        object_text(plan->set_count > 1 ? plan->sets[1].document : NULL, PLAN_MARK ".source");
    size_t at, best = 0;

    if (found != NULL)
        return found;
    json_array_foreach(plan->artifacts, at, item)
    {
        const json_t *document = json_object_get(item, "document");
        /* Each cluster of the repository may have one of this name. */
        size_t near = 1 + flux_common_prefix(object_text(item, "file"), root);
        if (near > best && flux_is_document(document, "GitRepository", ns, name)) {
            best = near;
            found = document;
        }
    }
    return found;
}

static const json_t *find_source(const struct plan *plan, const json_t *user,
                                 const json_t *reference)
{
    const char *ns = object_text_or(user, "metadata.namespace", FLUX_NAMESPACE);

    if (!object_is(reference, "kind", "GitRepository"))
        return NULL;
    return find_repository(plan, object_text_or(reference, "namespace", ns),
                           object_text(reference, "name"));
}

static const json_t *find_own_source(const struct plan *plan)
{
    const json_t *own = find_repository(plan, FLUX_NAMESPACE, FLUX_NAMESPACE);
    const json_t *root = plan->set_count > 1 ? plan->sets[1].document : NULL;

    return own != NULL ? own : find_source(plan, root, object_at(root, "spec.sourceRef"));
}

/* The cluster follows the pushed commit even if its own GitRepository names a fixed one. */
static void check_own_ref(struct plan *plan, const struct render *render, const json_t *own)
{
    static const char *const fields[] = {"spec.ref.commit", "spec.ref.semver", "spec.ref.tag",
                                         "spec.ref.name"};
    const char *name = object_name(own);
    char place[RENDER_PATH_MAX + 16];

    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        const char *value = object_text(own, fields[i]);
        if (value[0] == '\0' || strncmp(value, "refs/heads/", strlen("refs/heads/")) == 0)
            continue;
        render_locate(render, "", "GitRepository", name, fields[i], place, sizeof place);
        plan_add_unsupported(plan, place,
                             "GitRepository %s: %s %s is not supported: the pushed commit is "
                             "applied instead",
                             name, fields[i], value);
    }
}

enum origin plan_check_origin(struct plan *plan, const struct render *render, const json_t *user,
                              bool exists)
{
    const char *kind = object_text(user, "kind"), *name = object_name(user);
    const char *field =
        strcmp(kind, "HelmRelease") == 0 ? "spec.chart.spec.sourceRef" : "spec.sourceRef";
    const json_t *source = find_source(plan, user, object_at(user, field));
    const json_t *own = find_own_source(plan);
    enum origin origin = origin_compare(source, own);
    char place[RENDER_PATH_MAX + 16];

    if (source != NULL && source == own)
        check_own_ref(plan, render, own);
    if (origin == ORIGIN_UNKNOWN || (origin == ORIGIN_OTHER_REF && own == NULL))
        origin = !exists ? ORIGIN_ELSEWHERE : origin == ORIGIN_UNKNOWN ? ORIGIN_HERE : origin;
    if (origin == ORIGIN_HERE)
        return origin;
    render_locate(render, object_text(user, PLAN_MARK ".source"), kind, name, field, place,
                  sizeof place);
    plan_add_unsupported(plan, place, "%s %s: %s", kind, name,
                         origin == ORIGIN_ELSEWHERE
                             ? "another Git repository is not supported: it is left out, so copy "
                               "its files into this one"
                             : "another branch, tag or commit (spec.ref of its GitRepository) is "
                               "not supported: it is left out, and what runs of it stays");
    return origin;
}
