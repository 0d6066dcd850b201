/* agent-kube applies a commit's Kubernetes manifests to k3s.
 *
 *   agent-kube REPOSITORY FOLDER KUBECONFIG K3S SOCKET [leased]
 *
 * It reads the commit from the bare REPOSITORY, works in FOLDER, and keeps the cluster of
 * KUBECONFIG in sync with the commit. K3S is the program that runs `kubectl kustomize`, and SOCKET
 * is agentd's control socket. Status goes to standard output (os_report.h). The program exits when
 * its standard input closes or, with "leased", when its lease expires (os_lease.h).
 *
 * Input lines from agentd include "commit ID CLUSTER [flux]", "address NAMESPACE NAME ADDRESS" for
 * a LoadBalancer Service ("-": no address) and "node NAME dead|alive [ADDRESS]" for a cluster
 * member. One with an address should have a Node. "agekeys KEY…" has the keys for SOPS. */
#include <curl/curl.h>
#include <malloc.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/k3s/adopt/os_adopt.h"
#include "agent/k3s/client/os_lease.h"
#include "agent/k3s/client/os_metrics.h"
#include "agent/k3s/manifest/sops/redact.h"
#include "agent/k3s/manifest/support/os_check.h"
#include "agent/k3s/reconcile/os_report.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_terminal.h"
#include "proto/base/backoff.h"
#include "proto/base/build.h"

#define BUDGET_MS 200 /* time for reconciling before agentd's input is read again */
#define LINE_MAX_BYTES 2048
#define RETRY_MS 5000 /* delay before reloading a commit that was not read completely */
#define RETRY_MAX_MS 60000
#define STALE_MS 1000

struct wanted {
    char commit[64], cluster[128]; /* "": no commit yet */
    bool flux;                     /* Flux applies it */
    bool loaded;
    int64_t retry_ms, pause_ms, loaded_ms;
    json_t *reported; /* the set of messages already reported for this commit */
};

/* These are global, because the callbacks for lines and events have no context. */
static struct kube_report report;
static const struct plan *current_plan;

static void print_line(const char *text)
{
    puts(text);
    fflush(stdout);
}

/* Prints a line whose last field is a message for people. */
static void print_message(const char *text)
{
    char line[REPORT_LINE_MAX], *message;

    snprintf(line, sizeof line, "%s", text);
    message = strrchr(line, '\t');
    if (message != NULL && strncmp(line, "gone\t", 5) != 0 && strncmp(line, "unpod\t", 6) != 0)
        redact_text(current_plan->secrets, message + 1);
    print_line(line);
}

static void on_event(const char *severity, const char *text)
{
    report_event(&report, severity, text);
}

static void handle_line(struct kube *kube, struct wanted *wanted, const char *text)
{
    char first[64] = "", second[256] = "", third[64] = "";

    if (sscanf(text, "commit %63s %127s %63s", first, second, third) >= 1 &&
        (strcmp(first, wanted->commit) != 0 || strcmp(second, wanted->cluster) != 0)) {
        json_decref(wanted->reported);
        report.progress.since_ms = 0;
        *wanted = (struct wanted){.reported = json_object(), .flux = strcmp(third, "flux") == 0};
        snprintf(wanted->commit, sizeof wanted->commit, "%s", first);
        snprintf(wanted->cluster, sizeof wanted->cluster, "%.127s", second);
    } else if (policy_parse_line(&kube->policy, text)) {
        wanted->loaded = false;
        wanted->retry_ms = 0;
    } else if (strncmp(text, "agekeys", strlen("agekeys")) == 0) {
        explicit_bzero(&kube->age_keys, sizeof kube->age_keys);
        age_add_keys(&kube->age_keys, text);
        wanted->loaded = false;
        wanted->retry_ms = 0;
    } else if (sscanf(text, "address %63s %255s %63s", first, second, third) == 3) {
        services_set_address(&kube->services, first, second, third);
    } else if (sscanf(text, "node %63s %15s %63s", first, second, third) >= 2) {
        nodes_set_liveness(&kube->nodes, first, strcmp(second, "dead") == 0);
        nodes_expect(&kube->nodes, first, third);
    }
}

/* Reads and handles input lines. Returns false when agentd has closed the pipe. */
static bool read_input(struct kube *kube, struct wanted *wanted)
{
    static char text[LINE_MAX_BYTES];
    static size_t used;
    ssize_t n = read(STDIN_FILENO, text + used, sizeof text - 1 - used);
    char *end;

    if (n <= 0)
        return false;
    used += (size_t)n;
    text[used] = '\0';
    while ((end = strchr(text, '\n')) != NULL) {
        *end = '\0';
        handle_line(kube, wanted, text);
        used -= (size_t)(end + 1 - text);
        memmove(text, end + 1, used + 1);
    }
    if (used == sizeof text - 1) /* drop a line that is longer than any that agentd sends */
        used = 0;
    return true;
}

static void report_messages(const struct wanted *wanted, const char *severity, const json_t *list)
{
    const json_t *text;
    size_t at;

    json_array_foreach(list, at, text)
    {
        if (json_object_get(wanted->reported, json_string_value(text)) == NULL)
            report_event(&report, severity, json_string_value(text));
        json_object_set_new(wanted->reported, json_string_value(text), json_true());
    }
}

static bool needs_loading(const struct kube *kube, const struct wanted *wanted)
{
    return wanted->commit[0] != '\0' &&
           (!wanted->loaded || kube->stale || json_array_size(kube->plan.missing) > 0 ||
            json_array_size(kube->plan.faults) > 0);
}

/* Loads the desired commit, unless it is completely loaded and up to date. */
static void load_commit(struct kube *kube, struct wanted *wanted)
{
    struct err err;

    if (kube->stale && wanted->loaded_ms != 0) /* rate limit for value sources that keep changing */
        wanted->retry_ms = wanted->loaded_ms + STALE_MS;
    if (!needs_loading(kube, wanted) || wanted->retry_ms > os_clock_now().ms)
        return;
    wanted->loaded_ms = 0;
    if (wanted->flux) {
        kube_leave_to_flux(kube, wanted->commit);
        wanted->loaded = true;
        return;
    }
    if (kube_load(kube, wanted->commit, wanted->cluster, &err) != ERR_NONE) {
        report_load_failure(&report, wanted->commit, err.text,
                            kube_blame_load(kube, wanted->commit, &err));
        wanted->retry_ms = os_clock_now().ms + RETRY_MS;
        return;
    }
    wanted->loaded = true;
    wanted->loaded_ms = os_clock_now().ms;
    wanted->pause_ms = backoff_next(kube->fresh ? 0 : wanted->pause_ms, RETRY_MS, RETRY_MAX_MS);
    wanted->retry_ms = os_clock_now().ms + wanted->pause_ms;
    report_messages(wanted, "info", kube->plan.notes);
    report_messages(wanted, "warning", kube->plan.unsupported);
    report_messages(wanted, "error", kube->plan.faults);
    report_messages(wanted, "warning", kube->plan.missing);
    malloc_trim(0); /* return the memory that held the files */
}

static bool can_read(int timeout_ms)
{
    struct pollfd agent = {.fd = STDIN_FILENO, .events = POLLIN};

    return poll(&agent, 1, timeout_ms) > 0;
}

/* The hosts go first, because agentd takes them over when the list of Services is complete. */
static void report_addresses(struct kube *kube)
{
    bool all_fitted = kube->ingresses.left_out == 0;

    if (kube->ingress_informer.listed)
        ingresses_report(&kube->ingresses, &kube->services, print_line);
    if (all_fitted && kube->ingresses.left_out > 0)
        report_event(&report, "warning",
                     "some .local hosts of Ingresses get no mDNS name, because about 200 is the "
                     "limit: put the others into a DNS server");
    services_report(&kube->services, print_line);
}

static void run_loop(struct kube *kube)
{
    struct wanted wanted = {0};
    int wait_ms = 0;

    for (;;) {
        bool readable =
            kube->api != NULL ? api_wait(kube->api, STDIN_FILENO, wait_ms) : can_read(wait_ms);
        for (; readable || can_read(0); readable = false)
            if (!read_input(kube, &wanted)) {
                json_decref(wanted.reported);
                return;
            }
        load_commit(kube, &wanted);
        wait_ms = kube_step(kube, BUDGET_MS);
        if (needs_loading(kube, &wanted) && wait_ms > RETRY_MS)
            wait_ms = RETRY_MS;
        if (kube->stale && wait_ms > STALE_MS)
            wait_ms = STALE_MS;
        nodes_report(&kube->nodes, print_line);
        if (wanted.loaded || wanted.commit[0] == '\0')
            report_changes(&report, kube);
        pod_list_report(&kube->pod_list, print_message);
        if (kube->services_listed)
            report_addresses(kube);
    }
}

int main(int argc, char **argv)
{
    struct kube kube = {.event = on_event};

    if (argc > 1 && strcmp(argv[1], "adopt") == 0)
        return os_terminal_filter_stdout(0) && os_terminal_filter_stderr()
                   ? adopt_main(argc - 1, argv + 1)
                   : 1;
    if (argc > 1 && (strcmp(argv[1], "check") == 0 || strcmp(argv[1], "check-commit") == 0))
        return check_main(argc - 1, argv + 1);
    if (argc == 4 && strcmp(argv[1], "metrics") == 0)
        return metrics_main(argv[2], argv[3]);
    if (argc != 6 && (argc != 7 || strcmp(argv[6], "leased") != 0)) {
        fprintf(stderr, "usage: agent-kube REPOSITORY FOLDER KUBECONFIG K3S SOCKET [leased]\n");
        return 2;
    }
    if (argc == 7 && !lease_enforce())
        return 1;
    report = (struct kube_report){.objects = json_object(), .emit = print_message};
    current_plan = &kube.plan;
    kube.render = (struct render){.repository = argv[1], .folder = argv[2], .k3s = argv[4]};
    snprintf(kube.build, sizeof kube.build, COVEY_VERSION "%s", covey_build_suffix);
    kube.kubeconfig = argv[3];
    kube.socket = argv[5];
    curl_global_init(CURL_GLOBAL_DEFAULT);
    run_loop(&kube);
    kube_close(&kube);
    json_decref(report.objects);
    curl_global_cleanup();
    return 0;
}
