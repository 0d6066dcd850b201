/* Reads spec.image into a result of its workload, and refuses the fields that an image cannot have
 * (docs/design/images.md). */
#include <stdio.h>
#include <string.h>

#include "agent/desired/image/fields.h"
#include "agent/desired/image/name.h"
#include "agent/desired/image/word_size.h"
#include "agent/desired/kinds_build.h"
#include "agent/desired/parse/build.h"
#include "agent/desired/results.h"

#define FROM "spec.imageFrom"
#define BITS "spec.imageBits"
#define RESULTS_MAX 2 /* the image, and the pushed files of a container */
#define PUBLISHED "spec.publishedPorts"
#define NOT_PRIVILEGED "an image has no privileges on the Pi, and sees only its own files"

static const char *const tools[] = {"crun", NULL};
/* The buildah of Debian 13 builds nothing without netavark, but Debian only recommends that. */
static const char *const build_tools[] = {"buildah", "netavark", "crun", NULL};

/* Where both the program and a newer image have changed a file, the image's version wins here. */
static const char *const code[] = {"/bin",  "/sbin", "/lib*",  "/usr",  "/etc",  "/opt",
                                   "dpkg",  "*.py",  "*.js",   "*.mjs", "*.php", "*.rb",
                                   "*.jar", "*.sh",  "*.html", "*.css", NULL};
static const struct kind_writable writable = {.caches = image_temporary_folders, .code = code};

struct refusal {
    bool applies;
    const char *path, *why;
};

static int refuse_first(const struct object *object, const struct refusal *list, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (list[i].applies)
            return object_error(object, list[i].path, "%s", list[i].why);
    return 0;
}

static int check_without_image(const struct object *object, const struct kind_workload *spec)
{
    static const char why[] = "only a workload with spec.image can have this";
    const struct refusal list[] = {
        {spec->image_pull_secret != NULL, "spec.imagePullSecret", why},
        {spec->image_user != NULL, "spec.imageUser", why},
        {spec->image_bits != 0, BITS, why},
        {spec->published_ports != NULL, PUBLISHED,
         "only a workload with spec.image can have this; for another, set listen: all"},
        {spec->resets_image_files, "spec.resetImageFiles", why},
        {spec->reset_revision != NULL, "spec.resetRevision", why},
        {spec->container != NULL, "spec.container", why},
        {spec->grants != NULL, "spec.grants",
         "only a workload with spec.image can have this; for another, see securityContext"},
        {spec->volumes != NULL, "spec.volumes",
         "only a workload with spec.image can have this; other programs keep their data in $HOME"},
    };

    return refuse_first(object, list, sizeof list / sizeof list[0]);
}

static bool has_privileges(const struct desired_security *security)
{
    return security->writable_root || security->shared_tmp || security->may_escalate ||
           security->capabilities != 0 || text_list_count(security->writable_paths) > 0 ||
           text_list_count(security->groups) > 0;
}

static bool has_backup_commands(const struct kind_backup *backup)
{
    return backup != NULL && (backup->exec != NULL || backup->restore != NULL ||
                              (backup->verify != NULL && backup->verify->hook.exec != NULL));
}

static int check_with_image(const struct object *object, const struct desired_workload *w)
{
    const struct kind_workload *spec = w->spec;
    const struct kind_build *build = spec->build;
    bool is_built = spec->image == NULL && spec->image_from == NULL;
    uint32_t bits = spec->image_bits;
    const struct refusal list[] = {
        {(build != NULL && !is_built) || spec->build_from != NULL || spec->downloads.count > 0,
         is_built ? "spec.build.dockerfile" : "spec.image",
         "expected either an image, or build, buildFrom and downloads"},
        {build != NULL && (build->packages != NULL || build->writable != NULL), "spec.build",
         "a dockerfile has neither packages nor writable"},
        {is_built && spec->image_pull_secret != NULL, "spec.imagePullSecret",
         "only spec.image is pulled with a login"},
        {spec->image_from != NULL && (spec->image != NULL || spec->image_pull_secret != NULL), FROM,
         "expected either imageFrom, or image and imagePullSecret"},
        {bits != 0 && bits != WORD_SIZE_32 && bits != WORD_SIZE_64, BITS, "expected 32 or 64"},
        {w->packages != NULL, "spec.packages",
         "an image does not see the Pi's packages: take an image that has them"},
        {spec->user != NULL, "spec.user",
         "this names a user of the Pi. For one of the image, write imageUser"},
        {has_privileges(&w->security), "spec.securityContext",
         NOT_PRIVILEGED ", so only seccompProfile can be set"},
        {text_list_count(spec->mounts) > 0, "spec.requiredMounts", NOT_PRIVILEGED},
        {spec->listen != DESIRED_LISTEN_NODE, "spec.listen",
         "an image chooses its address itself. To open a port to the network, list it in "
         "publishedPorts"},
        {w->hand_over || w->order == DESIRED_ORDER_START_FIRST, "spec.updateStrategy",
         "two processes of an image would share its files: set order: Recreate"},
        {spec->pair != NULL, "spec.pair", "an image cannot be a pair"},
        {spec->data_format != NULL, "spec.dataFormat",
         "an image does not depend on the Pi's Debian: remove this"},
        {w->pre_reload.command != NULL, "spec.lifecycle.preReload",
         "an image cannot have this hook"},
        {has_backup_commands(spec->backup), "spec.backup",
         "an image's backup is a copy of its files, and has no commands. For a dump, add a job "
         "that writes one into a volume"},
    };

    return refuse_first(object, list, sizeof list / sizeof list[0]);
}

/* Each port gets a free number on its Pi, to which the kernel redirects the number inside. So an
 * image never takes a port that another program expects to have. */
static void move_ports_inside(struct workload_item *item)
{
    for (size_t i = 0; i < item->workload.port_count; i++) {
        item->ports[i].inside = item->ports[i].port;
        item->ports[i].port = 0;
    }
}

/* A port need not be declared. So the owner's list holds for every image, also after a rollback. */
static int publish_port(const struct object *object, struct image_port wanted,
                        struct workload_item *item)
{
    struct desired_workload *w = &item->workload;
    struct desired_port *port = item->ports, *end = item->ports + w->port_count;

    while (port < end && (port->inside != wanted.number || port->udp != wanted.udp))
        port++;
    if (port == end) {
        const char *name = build_text(object->build, object->build->arena, "%s-%u",
                                      wanted.udp ? "udp" : "tcp", (unsigned)wanted.number);

        if (w->port_count == DESIRED_PORTS_MAX || desired_port(w, name, false) != NULL)
            return object_error(object, PUBLISHED,
                                "%s cannot be added to spec.ports, which has that name or %d "
                                "entries already",
                                name, DESIRED_PORTS_MAX);
        *port = (struct desired_port){.name = name, .inside = wanted.number, .udp = wanted.udp};
        w->port_count++;
    }
    if (port->published != 0)
        return object_error(object, PUBLISHED,
                            "the port %u is published as %u already, and can have only one number",
                            (unsigned)wanted.number, (unsigned)port->published);
    port->published = wanted.published;
    port->following = wanted.following;
    return 0;
}

static int publish_ports(const struct object *object, struct workload_item *item)
{
    struct desired_workload *w = &item->workload;
    const char *const *texts = w->spec->published_ports;
    struct desired_port *ports;
    struct image_port wanted;
    int rc = 0;

    if (texts == NULL)
        return 0;
    ports = arena_array(object->build->arena, DESIRED_PORTS_MAX, sizeof *ports);
    if (ports == NULL)
        return report_no_memory(&object->build->report);
    for (size_t i = 0; i < w->port_count; i++)
        ports[i] = w->ports[i];
    w->ports = item->ports = ports;
    for (; rc == 0 && *texts != NULL; texts++)
        if (image_port_parse_published(*texts, &wanted)) /* format_published_port has checked it */
            rc = publish_port(object, wanted, item);
    return rc;
}

/* A new login is no input, and restarts nothing. */
static int read_login(const struct object *object, const char *secret, struct workload_item *item)
{
    struct desired_result *result = &item->results[0];
    struct need **need = item->needs.end != NULL ? item->needs.end : &item->needs.first;
    const char **secrets = arena_array(object->build->arena, 1, sizeof *secrets);
    int rc;

    if (secrets == NULL)
        return report_no_memory(&object->build->report);
    secrets[0] =
        build_text(object->build, object->build->arena, "${secret:%s/" IMAGE_LOGIN_KEY "}", secret);
    result->secrets = secrets;
    result->secret_count = 1;
    result->key = hash64_mix(result->key, hash64_string(secret));
    rc = needs_add(object, &item->needs, "spec.imagePullSecret", "SealedSecret", secret,
                   IMAGE_LOGIN_KEY, false);
    if (rc == 0)
        (*need)->reload = true;
    return rc;
}

static int make_result(const struct object *object, const struct image_name *name,
                       struct workload_item *item)
{
    struct build *build = object->build;
    struct desired_workload *w = &item->workload;
    struct result_file *file = arena_alloc(build->arena, sizeof *file);
    const char *slash = strrchr(name->repository, '/');
    uint64_t inputs = hash64_string(name->digest);

    if (file == NULL)
        return report_no_memory(&build->report);
    file->url = w->spec->image;
    file->sha256 =
        build_text(build, build->arena, "%s", name->digest + strlen(IMAGE_DIGEST_PREFIX));
    item->results[0] =
        (struct desired_result){.inputs = inputs,
                                .key = hash64_mix(inputs, hash64_string(w->spec->image)),
                                .name = build_text(build, build->arena, "the image %.30s%s%.20s",
                                                   slash != NULL ? slash + 1 : name->repository,
                                                   name->tag[0] != '\0' ? ":" : "", name->tag),
                                .format = RESULT_FORMAT_IMAGE,
                                .files = file,
                                .file_count = 1,
                                .packages = tools,
                                .timeout_s = RESULT_TIMEOUT_S,
                                .writable = &writable};
    return 0;
}

bool workload_has_image(const struct kind_workload *spec)
{
    return spec->image != NULL || spec->image_from != NULL ||
           (spec->build != NULL && spec->build->dockerfile != NULL);
}

int workload_read_image(const struct object *object, const struct kind_workload *spec,
                        struct workload_item *item)
{
    struct image_name name;
    int rc;

    if (!workload_has_image(spec))
        return check_without_image(object, spec);
    rc = check_with_image(object, &item->workload);
    if (rc != 0)
        return rc;
    move_ports_inside(item);
    rc = publish_ports(object, item);
    if (rc != 0)
        return rc;
    item->results = arena_array(object->build->arena, RESULTS_MAX, sizeof *item->results);
    if (item->results == NULL)
        return report_no_memory(&object->build->report);
    item->workload.results = item->workload.image = item->results;
    item->workload.result_count = 1;
    rc = spec->container != NULL ? workload_read_container(object, spec, item) : 0;
    if (rc != 0)
        return rc;
    if (spec->build != NULL) { /* workload_read_results completes it */
        item->results[0] = (struct desired_result){.packages = build_tools, .writable = &writable};
        return 0;
    }
    if (spec->image_from != NULL) {
        item->build_from_line = tree_line(object->root, FROM);
        return 0;
    }
    (void)image_name_parse(spec->image, &name, NULL); /* format_image has checked it */
    if (name.digest[0] == '\0')
        return object_error(object, "spec.image",
                            "it needs a digest, so that every Pi runs the same files. For the "
                            "whole name, run: agentctl image show %.200s",
                            spec->image);
    rc = make_result(object, &name, item);
    if (rc == 0 && spec->image_pull_secret != NULL)
        rc = read_login(object, spec->image_pull_secret, item);
    return rc;
}

/* Only within an app, because the image may be private. */
static int share_image(struct build *build, struct workload_item *item)
{
    const struct desired_workload *w = &item->workload;
    const struct workload_item *owner = build->workload_items;

    while (owner != NULL && strcmp(owner->workload.name, w->spec->image_from) != 0)
        owner = owner->next;
    if (owner == NULL || owner->workload.image == NULL ||
        owner->workload.spec->image_from != NULL || strcmp(owner->workload.app, w->app) != 0)
        return report_add(&build->report, ERR_INVALID, w->file, item->build_from_line,
                          FROM ": the app %s has no workload %s with an image of its own", w->app,
                          w->spec->image_from);
    item->results[0] = owner->results[0];
    return 0;
}

/* The files of a database differ between word sizes, and an app's services may share them. */
static int share_word_size(struct build *build, const struct desired_workload *chooser)
{
    unsigned bits = chooser->spec->image_bits;

    for (struct workload_item *item = build->workload_items; item != NULL; item = item->next) {
        struct desired_workload *w = &item->workload;

        if (w->image == NULL || strcmp(w->app, chooser->app) != 0 || w->image->bits == bits)
            continue;
        if (w->image->bits != 0)
            return report_add(&build->report, ERR_INVALID, chooser->file, chooser->line,
                              BITS ": %s has %u, and another workload of its app has %u. All "
                                   "images of an app have one word size: set it only once",
                              chooser->name, bits, w->image->bits);
        item->results[0].bits = bits;
        item->results[0].key = hash64_mix(w->image->key, bits);
        w->generation = hash64_mix(w->generation, bits);
    }
    return 0;
}

int images_finish(struct build *build)
{
    int rc = 0;

    for (struct workload_item *item = build->workload_items; item != NULL; item = item->next)
        if (item->workload.spec->image_from != NULL && share_image(build, item) != 0)
            rc = ERR_INVALID;
    for (struct workload_item *item = build->workload_items; item != NULL; item = item->next)
        if (rc == 0 && item->workload.spec->image_bits != 0)
            rc = share_word_size(build, &item->workload);
    return rc;
}
