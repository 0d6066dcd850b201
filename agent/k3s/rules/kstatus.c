#include "agent/k3s/rules/kstatus.h"

#include <stdio.h>
#include <string.h>

#include "agent/k3s/manifest/object.h"
#include "proto/base/text.h"

static bool is_kind(const json_t *object, const char *kind)
{
    return object_is(object, "kind", kind);
}

static enum ready_state explain_state(enum ready_state state, char *why, size_t size,
                                      const json_t *from, const char *fallback)
{
    snprintf(why, size, "%s",
             object_text_or(from, "message", object_text_or(from, "reason", fallback)));
    why[strcspn(why, "\r\n")] = '\0';
    return state;
}

bool ready_has_status(const char *api_version, const char *kind)
{
    static const char *const without[] = {"ConfigMap",
                                          "Secret",
                                          "ServiceAccount",
                                          "Role",
                                          "RoleBinding",
                                          "ClusterRole",
                                          "ClusterRoleBinding",
                                          "StorageClass",
                                          "PriorityClass",
                                          "RuntimeClass",
                                          "IngressClass",
                                          "LimitRange",
                                          "NetworkPolicy",
                                          "EndpointSlice",
                                          "Endpoints",
                                          "ValidatingWebhookConfiguration",
                                          "MutatingWebhookConfiguration",
                                          NULL};

    if (strchr(api_version, '/') != NULL && strstr(api_version, "k8s.io/") == NULL)
        return true;
    return !text_list_has(without, kind);
}

/* ---- workloads ---- */

bool ready_replicas(const json_t *object, int *wanted, int *ready)
{
    if (is_kind(object, "DaemonSet")) {
        *wanted = (int)object_number(object, "status.desiredNumberScheduled", 0);
        *ready = (int)object_number(object, "status.numberReady", 0);
        return true;
    }
    if (!is_kind(object, "Deployment") && !is_kind(object, "StatefulSet") &&
        !is_kind(object, "ReplicaSet"))
        return false;
    *wanted = (int)object_number(object, "spec.replicas", 1);
    *ready = (int)object_number(object, "status.readyReplicas", 0);
    return true;
}

static enum ready_state evaluate_workload(const json_t *object, char *why, size_t size)
{
    bool daemons = is_kind(object, "DaemonSet");
    long updated = object_number(
        object, daemons ? "status.updatedNumberScheduled" : "status.updatedReplicas", 0);
    long available =
        object_number(object, daemons ? "status.numberAvailable" : "status.availableReplicas", 0);
    const json_t *progress = object_condition(object, "Progressing");
    int wanted = 0, ready = 0;

    ready_replicas(object, &wanted, &ready);
    if (object_is(progress, "reason", "ProgressDeadlineExceeded"))
        return explain_state(READY_FAILED, why, size, progress, "");
    if (is_kind(object, "StatefulSet") && object_is(object, "spec.updateStrategy.type", "OnDelete"))
        updated = wanted;
    if (updated < wanted)
        snprintf(why, size, "%ld of %d pods are of this version", updated, wanted);
    else if (ready < wanted || available < wanted)
        snprintf(why, size, "%d of %d pods are ready", ready, wanted);
    else if (is_kind(object, "Deployment") && object_number(object, "status.replicas", 0) > wanted)
        snprintf(why, size, "pods of the previous version are still terminating");
    else
        return READY_YES;
    return READY_NOT_YET;
}

static enum ready_state evaluate_job(const json_t *object, char *why, size_t size)
{
    if (object_has_condition(object, "Failed"))
        return explain_state(READY_FAILED, why, size, object_condition(object, "Failed"),
                             "the job has failed");
    if (object_has_condition(object, "Complete") || object_has_condition(object, "Suspended"))
        return READY_YES;
    snprintf(why, size, "the job has not ended yet");
    return READY_NOT_YET;
}

/* The status of a HelmChart never shows readiness; charts_evaluate decides that. */
static enum ready_state evaluate_chart(const json_t *object, char *why, size_t size)
{
    if (object_has_condition(object, "Failed"))
        return explain_state(READY_FAILED, why, size, object_condition(object, "Failed"),
                             "the chart could not be installed");
    return explain_state(READY_NOT_YET, why, size, NULL, "the chart is being installed");
}

static enum ready_state evaluate_pod(const json_t *object, char *why, size_t size)
{
    const char *phase = object_text(object, "status.phase");

    if (object_has_condition(object, "Ready") || strcmp(phase, "Succeeded") == 0)
        return READY_YES;
    if (!ready_explain_pod(object, why, size))
        snprintf(why, size, "the pod is %s", phase[0] != '\0' ? phase : "new");
    return strcmp(phase, "Failed") == 0 ? READY_FAILED : READY_NOT_YET;
}

static enum ready_state evaluate_claim(const json_t *object, char *why, size_t size)
{
    const char *phase = object_text(object, "status.phase");

    /* Pending counts as ready: most storage classes bind only when the first pod starts, and that
     * pod reports any problem. */
    if (strcmp(phase, "Lost") != 0)
        return READY_YES;
    snprintf(why, size, "its volume is lost");
    return READY_FAILED;
}

/* ---- all kinds ---- */

static enum ready_state evaluate_generic(const json_t *object, char *why, size_t size)
{
    const json_t *ready = object_condition(object, "Ready");

    if (is_kind(object, "CustomResourceDefinition")) {
        if (object_is(object_condition(object, "NamesAccepted"), "status", "False"))
            return explain_state(READY_FAILED, why, size, object_condition(object, "NamesAccepted"),
                                 "");
        return object_has_condition(object, "Established")
                   ? READY_YES
                   : explain_state(READY_NOT_YET, why, size, NULL, "its kind is not known yet");
    }
    if (object_has_condition(object, "Stalled"))
        return explain_state(READY_FAILED, why, size, object_condition(object, "Stalled"),
                             "stalled");
    if (object_has_condition(object, "Reconciling"))
        return explain_state(READY_NOT_YET, why, size, object_condition(object, "Reconciling"),
                             "not done yet");
    if (ready == NULL || object_has_condition(object, "Ready"))
        return READY_YES;
    return explain_state(READY_NOT_YET, why, size, ready, "not ready");
}

enum ready_state ready_evaluate(const json_t *object, char *why, size_t size)
{
    long generation = object_number(object, "metadata.generation", 0);
    long seen = object_number(object, "status.observedGeneration", -1);
    bool workload = is_kind(object, "Deployment") || is_kind(object, "StatefulSet") ||
                    is_kind(object, "DaemonSet");

    why[0] = '\0';
    if (object_text(object, "metadata.deletionTimestamp")[0] != '\0') {
        snprintf(why, size, "it is being deleted");
        return READY_TERMINATING;
    }
    if ((workload || seen >= 0) && seen < generation) {
        snprintf(why, size, "no controller has seen this version yet");
        return READY_NOT_YET;
    }
    if (workload)
        return evaluate_workload(object, why, size);
    if (is_kind(object, "Job"))
        return evaluate_job(object, why, size);
    if (is_kind(object, "HelmChart"))
        return evaluate_chart(object, why, size);
    if (is_kind(object, "Pod"))
        return evaluate_pod(object, why, size);
    if (is_kind(object, "PersistentVolumeClaim"))
        return evaluate_claim(object, why, size);
    return evaluate_generic(object, why, size);
}

/* ---- pods ---- */

/* Returns the last part of containerd's chain of wrapped errors. */
static const char *find_root_cause(const char *message)
{
    for (const char *at; (at = strstr(message, ": ")) != NULL;)
        message = at + 2;
    return message;
}

/* The reason is "Unknown" when the node was rebooted. */
static bool is_crash(const json_t *terminated)
{
    return object_number(terminated, "exitCode", 0) != 0 &&
           !object_is(terminated, "reason", "Unknown");
}

/* During the back-off, kubelet often leaves the state at "terminated" for half a minute or more,
 * instead of CrashLoopBackOff. */
static bool has_crashed_again(const json_t *pod, const json_t *status)
{
    const char *phase = object_text(pod, "status.phase");

    return object_at(pod, "metadata.deletionTimestamp") == NULL && strcmp(phase, "Failed") != 0 &&
           strcmp(phase, "Succeeded") != 0 && is_crash(object_at(status, "state.terminated")) &&
           is_crash(object_at(status, "lastState.terminated"));
}

/* containerd finds no entry in the image's index, or the kernel refuses the image's program. */
bool ready_is_wrong_architecture(const char *message)
{
    return strstr(message, "no match for platform") != NULL ||
           strstr(message, "no matching manifest for") != NULL ||
           strstr(message, "exec format error") != NULL;
}

void ready_explain_architecture(const json_t *pod, const json_t *status, char *why, size_t size)
{
    snprintf(why, size, "image %s has no build for the architecture of %s: choose one that has",
             object_text(status, "image"), object_text(pod, "spec.nodeName"));
}

static bool explain_container(const json_t *pod, const json_t *status, char *why, size_t size)
{
    const json_t *waits = object_at(status, "state.waiting");
    bool again = has_crashed_again(pod, status);
    const json_t *last = object_at(status, again ? "state.terminated" : "lastState.terminated");
    const char *reason = object_text(waits, "reason"), *message = object_text(waits, "message");
    const char *name = object_text(status, "name"), *image = object_text(status, "image");

    if (ready_is_wrong_architecture(message) ||
        ((waits != NULL || again) && ready_is_wrong_architecture(object_text(last, "message"))))
        ready_explain_architecture(pod, status, why, size);
    else if (strcmp(reason, "ImagePullBackOff") == 0 || strcmp(reason, "ErrImagePull") == 0)
        snprintf(why, size, "image %s cannot be pulled: %s", image, find_root_cause(message));
    else if (strcmp(reason, "InvalidImageName") == 0)
        snprintf(why, size, "\"%s\" is not a valid image name", image);
    else if (again || strcmp(reason, "CrashLoopBackOff") == 0)
        snprintf(why, size, "container %s keeps crashing, last with %s %ld; see its log", name,
                 object_is(last, "reason", "OOMKilled") ? "out of memory, exit code" : "exit code",
                 object_number(last, "exitCode", -1));
    else if (strncmp(reason, "Create", 6) == 0 || strcmp(reason, "RunContainerError") == 0)
        snprintf(why, size, "container %s cannot be started: %s", name, message);
    else
        return false;
    return true;
}

bool ready_explain_pod(const json_t *pod, char *why, size_t size)
{
    static const char *const lists[] = {"status.initContainerStatuses", "status.containerStatuses"};
    const json_t *scheduled = object_condition(pod, "PodScheduled"), *item;
    size_t at;

    if (object_is(scheduled, "status", "False")) {
        snprintf(why, size, "cannot be scheduled: %s", object_text(scheduled, "message"));
        return true;
    }
    for (size_t i = 0; i < 2; i++)
        json_array_foreach(object_at(pod, lists[i]), at, item)
        {
            if (explain_container(pod, item, why, size))
                return true;
        }
    return false;
}
