/* Runs a small image on every Pi, with the commands of any app: "image add", and then "destroy". */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/sys/os_clock.h"
#include "proto/base/text.h"
#include "tools/agentctl/repository/branch/branch.h"
#include "tools/agentctl/status/doctor/os_doctor_inside.h"
#include "tools/agentctl/status/doctor/trials.h"

#define CHECK "image"
#define APP "doctor-trial"
#define DEFAULT_IMAGE "busybox" /* 2 MB on Docker Hub, for every Pi */
#define PROOF "covey-doctor-has-started"
#define PROOF_SIZE 64
#define START_S 180 /* with the installation of crun */
#define REMOVAL_MS 30000
#define POLL_MS 500

/* It writes into its layer. As process 1 it would ignore SIGTERM without the trap. */
#define SCRIPT "trap exit TERM; echo >/of-doctor && echo %s && { sleep 86400 & wait; }"

struct start {
    const struct trials *t;
    json_t *started; /* an object whose keys are the Pis */
    size_t pis;
    char proof[PROOF_SIZE]; /* differs from that in the logs of an earlier trial */
};

enum app_owner { APP_ABSENT, APP_OF_DOCTOR, APP_OF_OWNER };

static enum app_owner find_app(const struct trials *t)
{
    enum app_owner owner = APP_ABSENT;
    json_t *document = NULL, *text;
    const char *path;

    desired_free(branch_read_for_change(t->context, &document, &(struct err){0}));
    json_object_foreach(json_object_get(document, "files"), path, text)
    {
        if (!text_starts_with(path, "apps/" APP "/") || owner == APP_OF_DOCTOR)
            continue;
        owner = json_is_string(text) && strstr(json_string_value(text), PROOF) != NULL
                    ? APP_OF_DOCTOR
                    : APP_OF_OWNER;
    }
    json_decref(document);
    return owner;
}

struct app_folder {
    char name[NODE_NAME_MAX + 1]; /* of its instance; "": there is none */
    char id[sizeof LISTING_FOLDER_ON + NODE_NAME_MAX];
};

/* Finds a folder of the app on any Pi that is on. */
static int find_folder(const struct trials *t, struct app_folder *folder, struct err *err)
{
    struct listing list = {0};
    int rc = client_get_data(t->context, "/v1/data", &list, err);

    *folder = (struct app_folder){0};
    for (size_t i = 0; i < list.count; i++) {
        const struct listing_item *item = &list.items[i];

        if (!text_starts_with(item->name, APP "."))
            continue;
        snprintf(folder->name, sizeof folder->name, "%s", item->name);
        snprintf(folder->id, sizeof folder->id, LISTING_FOLDER_ON "%s", item->node);
    }
    listing_free(&list);
    return rc;
}

/* "destroy" keeps the folders, and "data remove" refuses while a container still stops. Without an
 * id, it would need every Pi. */
static enum wait_state check_removal(struct wait *wait, struct err *err)
{
    struct app_folder folder;
    const char *const words[] = {"data", "remove", folder.name, folder.id, "--yes", NULL};

    if (find_folder(wait->subject, &folder, err) != ERR_NONE)
        return WAIT_PENDING;
    if (folder.name[0] == '\0')
        return WAIT_DONE;
    if (trial_run_command(wait->subject, words, false, NULL, err) != ERR_NONE)
        return WAIT_PENDING;
    return wait_pending(err, "its folders are still there");
}

static bool remove_app(const struct trials *t)
{
    static const char *const words[] = {"destroy", APP, "--yes", NULL};
    struct trials subject = *t;
    struct wait wait = {t->context, &subject, .interval_ms = POLL_MS};
    struct doctor_finding f = {0};
    struct err err;
    int rc;

    trial_say(t, "Removing the app " APP);
    rc = trial_run_command(t, words, false, NULL, &err);
    wait.end = wait_deadline(REMOVAL_MS);
    if (rc == ERR_NONE && wait_until(&wait, check_removal, &err) == ERR_NONE)
        return true;
    doctor_seen(&f, "%s", err.text);
    doctor_wrong(&f, DOCTOR_BAD, "The trial's app was not removed completely");
    if (rc != ERR_NONE)
        doctor_fix(&f, TRIAL_AGAIN ", which removes it");
    else
        doctor_fix(&f, "delete its folders as agentctl data shows");
    trial_add(t, "image-removal", NULL, &f);
    return false;
}

/* The trial deletes the app's data, so it must never get that of an earlier app of the owner's. */
static bool is_name_free(const struct trials *t)
{
    enum app_owner owner = find_app(t);
    struct app_folder folder;
    struct err err;

    /* An earlier doctor was killed, or its Pi lost power. */
    if (owner == APP_OF_DOCTOR && remove_app(t))
        owner = APP_ABSENT;
    if (owner != APP_ABSENT || trial_is_interrupted())
        trial_skip(t, CHECK, NULL, "there is an app named " APP " already",
                   "remove that app. Then " TRIAL_AGAIN);
    else if (find_folder(t, &folder, &err) != ERR_NONE)
        trial_skip(t, CHECK, NULL, err.text, "see agentctl status. Then " TRIAL_AGAIN);
    else if (folder.name[0] != '\0')
        trial_skip(t, CHECK, NULL, "an earlier app named " APP " has left data",
                   "if you do not need that data, delete it as agentctl data shows");
    else
        return true;
    return false;
}

/* ---- waiting for it ---- */

/* An app without a port is ready before crun has started it, so only its output counts. */
static void look_for_proof(struct start *start, const char *node)
{
    const char *const words[] = {"logs", APP, "--node", node, NULL};
    char *output = NULL;

    if (json_object_get(start->started, node) == NULL &&
        trial_run_command(start->t, words, true, &output, &(struct err){0}) == ERR_NONE &&
        strstr(output, start->proof) != NULL)
        json_object_set_new(start->started, node, json_true());
    free(output);
}

static void look_at_instances(struct start *start)
{
    json_t *apps = client_get(start->t->context, "/v1/apps", NULL);
    const json_t *app = member_find(json_object_get(apps, "items"), "name", APP), *instance;
    size_t i;

    json_array_foreach(json_object_get(app, "instances"), i, instance)
    {
        if (member_is(instance, "state", "ready"))
            look_for_proof(start, member_string(instance, "node"));
    }
    json_decref(apps);
}

/* The log goes with the app, and its last line is crun's if the container could not start. */
static void describe_failure(const struct trials *t, const json_t *cause, struct err *err)
{
    const char *instance = member_string(cause, "log");
    const char *const words[] = {"logs", instance, "-n", "1", "--raw", NULL};
    char *output = NULL;

    err_set(err, ERR_IO, "%s", member_string(cause, "message"));
    if (instance[0] != '\0' &&
        trial_run_command(t, words, true, &output, &(struct err){0}) == ERR_NONE &&
        output[0] != '\0')
        err_set(err, ERR_IO, "%s: %.*s", member_string(cause, "message"),
                (int)strcspn(output, "\n"), output);
    free(output);
}

static enum wait_state check_start(struct wait *wait, struct err *err)
{
    struct start *start = wait->subject;
    json_t *releases = client_get(wait->context, "/v1/releases?app=" APP, NULL);
    const json_t *newest =
        json_object_get(json_array_get(json_object_get(releases, "items"), 0), "record");
    const json_t *cause = json_object_get(newest, "cause");
    const char *awaited = member_string(json_object_get(newest, "waitsFor"), "message");
    enum wait_state state = WAIT_FAILED;

    look_at_instances(start);
    if (json_object_size(start->started) >= start->pis)
        state = WAIT_DONE;
    else if (cause != NULL || trial_is_interrupted())
        describe_failure(start->t, cause, err);
    else
        state = wait_pending(err, "it has not started in time%s%s", awaited[0] != '\0' ? ": " : "",
                             awaited);
    json_decref(releases);
    return state;
}

static void report_start(const struct start *start, const json_t *node, const char *failure)
{
    const char *name = member_string(node, "name");
    struct doctor_finding f = {0};

    if (json_object_get(start->started, name) != NULL) {
        doctor_seen(&f, "it got the image, started it, and the container wrote a file");
    } else if (!trial_can_use(node) || trial_is_interrupted()) {
        trial_skip(start->t, CHECK, name, "that Pi is off or drained",
                   "switch it on, or end its drain. Then " TRIAL_AGAIN);
        return;
    } else {
        doctor_seen(&f, "%s", failure);
        doctor_wrong(&f, DOCTOR_BAD, "The image was not pulled, or did not start");
        doctor_fix(&f, "correct what \"kernel\" and \"disk\" report, and see agentctl events");
    }
    trial_add(start->t, CHECK, name, &f);
}

static void run_app(const struct trials *t, const char *image)
{
    const json_t *nodes = json_object_get(t->status, "nodes"), *node;
    struct start start = {.t = t, .started = json_object()};
    struct wait wait = {t->context, &start,
                        wait_deadline(wait_timeout_s(t->context, START_S) * 1000LL),
                        .interval_ms = POLL_MS};
    char replicas[sizeof "18446744073709551615"], script[sizeof SCRIPT + PROOF_SIZE];
    const char *const add[] = {"image",  "add",       APP,  image, "--port", "none", "--replicas",
                               replicas, "--no-wait", "--", "sh",  "-c",     script, NULL};
    /* The script opens none of the image's ports. With PROOF, find_app knows these settings. */
    static const char *const unprobed[] = {"settings",           APP, "set", "readinessProbe=null",
                                           ("args=[" PROOF "]"), NULL};
    struct err err = {0};
    size_t i;

    json_array_foreach(nodes, i, node)
    {
        start.pis += trial_can_use(node);
    }
    snprintf(start.proof, sizeof start.proof, PROOF "-%lld", (long long)os_clock_wall_ms());
    snprintf(script, sizeof script, SCRIPT, start.proof);
    /* With one replica its folder would count as data, and get copies. */
    snprintf(replicas, sizeof replicas, "%zu", start.pis > 2 ? start.pis : 2);
    if (trial_run_command(t, unprobed, false, NULL, &err) != ERR_NONE ||
        trial_run_command(t, add, false, NULL, &err) != ERR_NONE) {
        trial_skip(t, CHECK, NULL, err.text, "correct that. Then " TRIAL_AGAIN);
    } else {
        (void)wait_until(&wait, check_start, &err);
        json_array_foreach(nodes, i, node)
        {
            if (member_is(node, "role", "agent"))
                report_start(&start, node, err.text);
        }
    }
    json_decref(start.started);
}

void trial_image(const struct trials *t)
{
    const char *given = option_value(t->context, "--image");
    const char *image = given != NULL ? given : DEFAULT_IMAGE;
    const char *const show[] = {"image", "show", image, NULL};
    struct doctor_finding f = {0};
    struct err err = {0};
    bool is_offered;

    if (!is_name_free(t))
        return;
    trial_say(t, "Pulling a small image, and starting it as the app " APP);
    is_offered = trial_run_command(t, show, true, NULL, &err) == ERR_NONE;
    if (trial_is_interrupted()) {
        trial_skip(t, CHECK, NULL, "", "");
    } else if (is_offered) {
        run_app(t, image);
        if (find_app(t) == APP_OF_DOCTOR)
            (void)remove_app(t);
    } else {
        doctor_seen(&f, "%s", err.text);
        doctor_wrong(&f, DOCTOR_BAD, "The registry does not give this Pi the image");
        doctor_fix(&f, "check the Pi's internet connection, name server and clock, or name an "
                       "image of another registry with --image");
        trial_add(t, CHECK, NULL, &f);
    }
}
