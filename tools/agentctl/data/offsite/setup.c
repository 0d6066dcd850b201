/* add offsite: tries a destination, commits it with its sealed credentials, prints the recovery
 * sheet, and makes the first snapshot. */
#include <inttypes.h>
#include <stdlib.h>

#include "agent/data/os_offsite.h"
#include "agent/desired/offsite.h"
#include "proto/wire/keys.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/data/offsite/offsite.h"
#include "tools/agentctl/data/offsite/sheet.h"
#include "tools/agentctl/generate/yaml_add.h"
#include "tools/agentctl/generate/yaml_replace.h"
#include "tools/agentctl/repository/branch/branch.h"
#include "tools/agentctl/repository/files/secret_file.h"

#define CLUSTER_FILE "cluster.yaml"
/* Has the password of a new repository until a commit has it, for a command that is typed again. */
#define NEW_PASSWORD OFFSITE_FOLDER "/new-password"

struct setup {
    struct offsite *offsite;
    json_t *sheet;
    struct desired *desired; /* of the branch */
    struct file_change change;
    bool is_same_place; /* as the applied commit has */
    bool is_unchanged;
    bool has_password; /* a sealed one could be opened, perhaps of backups that have ended */
};

/* ---- the credentials ---- */

static int add_new_password(const struct offsite *offsite, json_t *secret, struct err *err)
{
    json_t *stored = NULL;
    uint64_t random[2];
    int rc = offsite_load(offsite, NEW_PASSWORD, &stored, err);

    if (rc == ERR_NONE && stored == NULL) {
        keys_random(random, sizeof random);
        stored = json_pack("{s:o}", OFFSITE_PASSWORD,
                           json_sprintf("%016" PRIx64 "%016" PRIx64, random[0], random[1]));
        rc = offsite_store(offsite, NEW_PASSWORD, stored, err);
    }
    json_object_update(secret, stored);
    json_decref(stored);
    return rc;
}

/* What the owner has not given stays as it is sealed. */
static int complete_sheet(struct setup *setup, const json_t *request, struct err *err)
{
    const struct offsite *offsite = setup->offsite;
    json_t *given = offsite_decode_request(request).secret;
    json_t *sealed = offsite->settings.secret, *secret = json_copy(sealed);
    const char *repository = offsite_decode_request(request).repository;
    int rc = ERR_NONE;

    if (repository[0] == '\0')
        repository = offsite->repository;
    sheet_drop_replaced(secret, given);
    json_object_update(secret, given);
    setup->sheet = json_pack("{s:s, s:o}", "repository", repository, "secret", secret);
    if (setup->sheet == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (repository[0] == '\0')
        return err_set(err, ERR_USAGE,
                       "add offsite needs a destination: usb:LABEL, sftp:USER@HOST:FOLDER or "
                       "s3:https://HOST/BUCKET");
    setup->is_same_place = text_equals(repository, offsite->repository);
    setup->is_unchanged = setup->is_same_place && json_equal(secret, sealed);
    setup->has_password = map_has(sealed, OFFSITE_PASSWORD);
    if (setup->has_password && !text_equals(map_get_text(secret, OFFSITE_PASSWORD),
                                            map_get_text(sealed, OFFSITE_PASSWORD)))
        offsite_say(offsite, "This password differs from the sealed one. Keep the old recovery "
                             "sheet for any snapshots that need it.");
    if (!map_has(secret, OFFSITE_PASSWORD))
        rc = add_new_password(offsite, secret, err);
    return rc == ERR_NONE ? sheet_check(setup->sheet, err) : rc;
}

static int print_sheet(const struct setup *setup, struct err *err)
{
    const struct context *context = setup->offsite->context;
    struct text text = {0};
    int rc = ERR_NONE;

    sheet_write(setup->sheet, &text);
    if (text.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    else if (context->json)
        print_member(context, "OffsiteSetup", "recoverySheet", text.data);
    else
        printf("\n%s\n", text.data);
    (void)fflush(stdout);
    secret_free(text.data, text.size);
    return rc;
}

/* ---- the commit ---- */

static struct text read_file(const struct setup *setup, const char *path)
{
    const char *content = answer_find_file(setup->change.before, path);
    struct text file = {0};

    text_put(&file, "%s", content != NULL ? content : "");
    return file;
}

static int write_file(struct setup *setup, const char *path, const struct text *file,
                      struct err *err)
{
    if (file->failed || json_object_set_new(setup->change.files, path, json_string(file->data)))
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

int offsite_replace_setting(struct text *file, const char *key, const char *from, const char *to,
                            struct err *err)
{
    if (yaml_replace_values(file, &(struct yaml_replacement){"offsite", key, from, to}))
        return ERR_NONE;
    return err_set(err, ERR_INVALID, "Covey cannot write %s as spec.offsite.%s in " CLUSTER_FILE,
                   to, key);
}

static int add_setting(struct text *file, const char *key, const char *value, struct err *err)
{
    struct yaml_field field = {CLUSTER_FILE, "Cluster", .keys = {"spec", "offsite", key}};
    json_t *string = json_string(value);
    char *quoted = json_dumps(string, JSON_ENCODE_ANY);
    int rc;

    field.value = quoted;
    rc = quoted != NULL ? yaml_add_field(file, &field, err)
                        : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    free(quoted);
    json_decref(string);
    return rc;
}

static int edit_cluster(struct setup *setup, struct err *err)
{
    const struct desired_offsite *old = setup->desired->offsite;
    const char *repository = offsite_decode_request(setup->sheet).repository;
    struct text file = read_file(setup, CLUSTER_FILE);
    int rc = old != NULL
                 ? offsite_replace_setting(&file, "repository", old->repository, repository, err)
                 : add_setting(&file, "secret", OFFSITE_NAME, err);

    if (rc == ERR_NONE && old == NULL)
        rc = add_setting(&file, "repository", repository, err);
    if (rc == ERR_NONE)
        rc = write_file(setup, CLUSTER_FILE, &file, err);
    text_free(&file);
    return rc;
}

static int edit_secret(struct setup *setup, struct err *err)
{
    const struct desired_offsite *settings = setup->desired->offsite;
    const char *name = settings != NULL ? settings->secret : OFFSITE_NAME;
    const struct desired_secret *old = desired_secret(setup->desired, name);
    const char *path = old != NULL ? old->file : OFFSITE_SECRET_FILE;
    struct text file = read_file(setup, path);
    char *document = NULL;
    int rc = secret_seal_values(setup->offsite->context, name,
                                offsite_decode_request(setup->sheet).secret, &document, err);

    if (rc == ERR_NONE && settings == NULL && file.size > 0 && !setup->has_password)
        rc = err_set(err, ERR_EXISTS,
                     "%s may have the password of earlier backups. Name it in spec.offsite, or "
                     "remove it from the cluster's repository",
                     path);
    else if (rc == ERR_NONE && old == NULL)
        text_put(&file, "%s", document);
    else if (rc == ERR_NONE && !yaml_replace_document(&file, "SealedSecret", name, document))
        rc = err_set(err, ERR_INVALID, "Covey cannot replace the secret %s in %s", name, path);
    if (rc == ERR_NONE)
        rc = write_file(setup, path, &file, err);
    free(document);
    text_free(&file);
    return rc;
}

static int plan_commit(struct setup *setup, struct err *err)
{
    struct file_change *change = &setup->change;
    struct desired *next = NULL;
    int rc;

    setup->desired = branch_read_for_change(setup->offsite->context, &change->before, err);
    if (setup->desired == NULL && err->code == ERR_NOTFOUND)
        err_set(err, err->code, "this cluster has no commit yet. Run agentctl bootstrap on a Pi");
    if (setup->desired == NULL)
        return err->code;
    rc = edit_cluster(setup, err);
    if (rc == ERR_NONE)
        rc = edit_secret(setup, err);
    if (rc == ERR_NONE)
        rc = apps_check_files(change->before, change->files, false, &next, err);
    desired_free(next);
    return rc;
}

/* ---- the destination ---- */

/* After a fire, the snapshots of an empty cluster must not become the newest ones. */
static int check_existing(const struct setup *setup, struct err *err)
{
    static const char *const lock[] = {"cat", "config", NULL}; /* its lock is a test of writing */
    const struct offsite *offsite = setup->offsite;
    json_t *snapshots = NULL;
    int rc = restic_snapshots(offsite, &snapshots, err);
    bool is_own =
        setup->is_same_place || snapshot_find(snapshots, NULL, offsite->host, NULL).json != NULL;

    if (rc == ERR_NONE && !is_own && json_array_size(snapshots) > 0)
        rc = err_set(err, ERR_EXISTS,
                     "it has the backups of another cluster. To bring those apps back: restore "
                     "--sheet. Otherwise choose another folder or disk");
    json_decref(snapshots);
    if (rc != ERR_NONE)
        return rc;
    return restic_run(offsite,
                      &(struct restic_call){.args = lock, .timeout_s = RESTIC_READ_TIMEOUT_S}, err);
}

static int try_destination(const struct setup *setup, struct err *err)
{
    static const char *const init[] = {"init", NULL};
    struct offsite *offsite = setup->offsite;
    int rc = offsite_use_sheet(offsite, setup->sheet, err);

    if (rc != ERR_NONE)
        return rc;
    offsite_say(offsite, "Trying the destination");
    rc = offsite_probe(offsite, err);
    if (rc == ERR_NOTFOUND) {
        offsite_say(offsite, "Creating a repository there");
        rc = restic_run(
            offsite, &(struct restic_call){.args = init, .timeout_s = RESTIC_READ_TIMEOUT_S}, err);
    } else if (rc == ERR_NONE) {
        rc = check_existing(setup, err);
    }
    if (rc == ERR_AUTH)
        err_set(err, rc,
                "it has backups with another password. To bring their apps back: restore --sheet. "
                "If they are this cluster's, pipe their recovery sheet into: add offsite --stdin");
    return rc == ERR_NONE ? rc : err_wrap(err, "the destination cannot be used");
}

/* ---- the command ---- */

int offsite_check_may_commit(const struct offsite *offsite, json_t **repository, struct err *err)
{
    const char *holder = offsite->settings.key_holder;

    if (!text_equals(offsite->settings.node, holder))
        return err_set(err, ERR_CONFLICT,
                       "the Pi with the cluster key makes the off-site backups. Run this on %s",
                       holder[0] != '\0' ? holder : "that Pi: agentctl node list");
    return apps_get_repository(offsite->context, false,
                               "docs/reference/offsite.md has the steps for such a cluster.",
                               repository, err);
}

static int commit_and_back_up(struct setup *setup, struct err *err)
{
    struct offsite *offsite = setup->offsite;
    const struct context *context = offsite->context;
    int rc, status = setup->is_unchanged ? 0 : change_deploy(context, &setup->change);

    if (status != 0)
        return err_set(err, setup->change.is_committed ? ERR_DEGRADED : ERR_CONFLICT,
                       "the off-site backups are not set up yet. Run this again");
    rc = print_sheet(setup, err);
    if (rc == ERR_NONE)
        rc = offsite_discard(offsite, NEW_PASSWORD, err);
    if (rc == ERR_NONE) /* the repository may be a new one in the old place */
        rc = os_offsite_write_proven(offsite->state_dir, "", err);
    if (rc != ERR_NONE)
        return rc;
    offsite_close(offsite);
    if (offsite_back_up_and_report(offsite, context, false, err) != ERR_NONE) {
        err->code = ERR_DEGRADED;
        return err_wrap(err, "keep the recovery sheet. The backup has failed, and is retried");
    }
    offsite_say(offsite, "The cluster is backed up, and further backups follow on schedule. Save "
                         "the recovery sheet now.");
    return ERR_NONE;
}

int offsite_set_up(struct offsite *offsite, const json_t *request, struct err *err)
{
    struct setup setup = {
        .offsite = offsite,
        .change = {.files = json_object(), .subject = "Set up off-site backups", .app = ""}};
    json_t *repository = NULL;
    bool only_prints;
    int rc = offsite_check_may_commit(offsite, &repository, err);

    if (rc == ERR_NONE)
        rc = complete_sheet(&setup, request, err);
    only_prints = setup.is_unchanged && offsite_decode_request(request).repository[0] == '\0';
    if (rc == ERR_NONE && !setup.is_unchanged)
        rc = plan_commit(&setup, err);
    if (rc == ERR_NONE && !only_prints)
        rc = try_destination(&setup, err);
    if (rc != ERR_NONE)
        err_wrap(err, "nothing was changed");
    else
        rc = only_prints ? print_sheet(&setup, err) : commit_and_back_up(&setup, err);
    json_decref(repository);
    json_decref(setup.sheet);
    json_decref(setup.change.before);
    json_decref(setup.change.files);
    desired_free(setup.desired);
    return rc;
}
