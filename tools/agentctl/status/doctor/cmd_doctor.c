/* agentctl doctor: what is wrong with this machine or its flock, how that shows, what to do. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <time.h>

#include "agent/data/listing.h"
#include "agent/k3s/k3s.h"
#include "agent/sys/os_backup_age.h"
#include "agent/sys/os_clock.h"
#include "proto/base/text.h"
#include "tools/agentctl/data/choose.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/login/os_login.h"
#include "tools/agentctl/status/doctor/trials.h"

#define FOLDER_MAX 512
#define STATE_DIR "/var/lib/covey"

json_t *doctor_item(const char *name, const struct doctor_finding *f)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:s}", "name", name, "result",
                     doctor_result_name(f->result), "cause", f->cause, "evidence", f->evidence,
                     "fix", f->fix);
}

static void add(json_t *items, const char *name, enum doctor_result result, const char *cause,
                const char *evidence, const char *fix)
{
    struct doctor_finding f = {.result = result};

    snprintf(f.cause, sizeof f.cause, "%s", cause);
    snprintf(f.evidence, sizeof f.evidence, "%s", evidence);
    snprintf(f.fix, sizeof f.fix, "%s", fix);
    json_array_append_new(items, doctor_item(name, &f));
}

/* Hosts that are no members and have our addresses. */
static void look_for_foreign(json_t *items, const json_t *status)
{
    const json_t *vip;
    bool any = false;
    size_t i;

    json_array_foreach(json_object_get(status, "vips"), i, vip)
    {
        const char *mac = member_string(vip, "foreignMac");
        char text[DOCTOR_TEXT_MAX];
        if (mac[0] == '\0')
            continue;
        any = true;
        snprintf(text, sizeof text, "the host with MAC %s answers for %s (%s)", mac,
                 member_string(vip, "address"), member_string(vip, "name"));
        add(items, "foreign-host", DOCTOR_BAD,
            "A host outside the cluster uses an IP of the pool, so no node claims that IP", text,
            "remove the IP from that host, or from spec.pool in cluster.yaml");
    }
    if (!any)
        add(items, "foreign-host", DOCTOR_OK, "", "no other host answers for the virtual IPs", "");
}

/* Two Pis, no witness: only the gateway can tell which of them holds an address when each reaches
 * it and not the other (an access point that isolates its clients). */
static void look_at_isolation(json_t *items, const json_t *status)
{
    const json_t *vip;
    const char *word = "";
    size_t i;

    json_array_foreach(json_object_get(status, "vips"), i, vip)
    {
        word = member_string(vip, "gatewayRegister");
        if (word[0] != '\0')
            break;
    }
    if (member_find(json_object_get(status, "troubles"), "subject", "tie-breaker") != NULL)
        word = "none"; /* perhaps only for the other Pi */
    if (strcmp(word, "kept") == 0)
        add(items, "isolation", DOCTOR_OK, "", "the router can act as tie-breaker, as tested", "");
    else if (strcmp(word, "lost") == 0)
        add(items, "isolation", DOCTOR_WARNING,
            "If two Pis reach the router but not each other, both may hold a virtual IP",
            "the router failed the tie-breaker test: its ARP cache does not keep the latest "
            "update, or it does not answer pings",
            "run a witness: agentd with role: witness on any third host of the network");
    else if (strcmp(word, "none") == 0)
        add(items, "isolation", DOCTOR_BAD,
            "There is no fail-over: if one of the two Pis fails, the other does not take its "
            "virtual IPs",
            "no router responds in this network, and there is no witness: a Pi that reaches no "
            "other host cannot tell whether it is itself cut off",
            "check the router and the default route of both Pis, or run a witness: agentd with "
            "role: witness on any "
            "third host of the network");
    else if (strcmp(word, "untested") == 0)
        add(items, "isolation", DOCTOR_SKIPPED, "",
            "the router is tested once a virtual IP is held and both Pis respond", "");
    else
        add(items, "isolation", DOCTOR_OK, "", "no virtual IP depends on only two voters", "");
}

/* ---- the agent's findings ---- */

/* These checks had a name before their findings had a code. Other checks are named by the code. */
static const struct named_check {
    const char *code, *name;
    enum doctor_result result;
    bool fix_is_command; /* scripts may run it */
    const char *fix;     /* for a finding without a next step */
} named_checks[] = {
    {"PiAway", "members", .result = DOCTOR_BAD},
    {"RouterNotTieBreaker", "router", .result = DOCTOR_WARNING},
    {"PoolOutsideNetwork", "pool", DOCTOR_BAD, true, "connect all Pis to the same network"},
};

static struct named_check find_check(const json_t *finding)
{
    const char *code = member_string(finding, "code");
    struct named_check check = {code, code, .result = DOCTOR_NOTE};

    for (size_t i = 0; i < sizeof named_checks / sizeof named_checks[0]; i++)
        if (strcmp(named_checks[i].code, code) == 0)
            return named_checks[i];
    if (member_is(finding, "severity", "failed"))
        check.result = DOCTOR_BAD;
    else if (member_is(finding, "severity", "degraded"))
        check.result = DOCTOR_WARNING;
    return check;
}

static bool is_problem(const json_t *finding)
{
    return !member_is(finding, "severity", "info") && !member_is(finding, "severity", "deploying");
}

/* Adds one check for all @findings with the code of @first. Of several Pis with the same problem,
 * some may not know its command yet. */
static void add_findings(json_t *items, const json_t *findings, const json_t *first)
{
    const struct named_check check = find_check(first);
    struct text evidence = {0};
    const json_t *finding, *advisor = first;
    const char *fix;
    size_t i;

    if (member_find(items, "name", check.name) != NULL)
        return;
    json_array_foreach(findings, i, finding)
    {
        if (!member_is(finding, "code", check.code) || !is_problem(finding))
            continue;
        text_put(&evidence, "%s%s", evidence.size > 0 ? "; " : "",
                 member_string(finding, "message"));
        if (json_object_get(advisor, "commands") == NULL &&
            json_object_get(finding, "commands") != NULL)
            advisor = finding;
    }
    fix = check.fix_is_command
              ? member_string(json_array_get(json_object_get(advisor, "commands"), 0), "command")
              : login_choose_next(advisor, member_string(advisor, "next"));
    if (fix[0] == '\0')
        fix = check.fix != NULL ? check.fix : "see agentctl status";
    json_array_append_new(items, json_pack("{s:s, s:s, s:s, s:s, s:s}", "name", check.name,
                                           "result", doctor_result_name(check.result), "cause",
                                           member_string(first, "message"), "evidence",
                                           evidence.data != NULL ? evidence.data : "", "fix", fix));
    text_free(&evidence);
}

static void look_at_findings(json_t *items, const json_t *status)
{
    const json_t *findings = json_object_get(status, "findings"), *finding;
    size_t i;

    json_array_foreach(findings, i, finding)
    {
        if (is_problem(finding))
            add_findings(items, findings, finding);
    }
    if (member_find(items, "name", "pool") != NULL)
        return;
    if (findings != NULL)
        add(items, "pool", DOCTOR_OK, "", "no virtual IP is outside the Pis' network", "");
    else
        add(items, "pool", DOCTOR_SKIPPED, "", "the agent lists no findings", "");
}

/* A member that is suspect or has shut down is no finding. */
static void look_at_members(json_t *items, const json_t *status)
{
    char silent[DOCTOR_TEXT_MAX] = "";
    const json_t *node;
    size_t i;

    if (member_find(items, "name", "members") != NULL)
        return;
    json_array_foreach(json_object_get(status, "nodes"), i, node)
    {
        if (!member_is(node, "state", "alive"))
            text_join(silent, sizeof silent, ", ", "%s is %s", member_string(node, "name"),
                      member_string(node, "state"));
    }
    if (silent[0] != '\0')
        add(items, "members", DOCTOR_BAD, "Some members are not responding", silent,
            "check that they are switched on and in the same network. See agentctl members");
    else if (json_array_size(json_object_get(status, "nodes")) == 1)
        add(items, "members", DOCTOR_WARNING, "This node is alone: nothing can fail over",
            "1 member", "agentctl token create, and agentctl join on the other");
    else
        add(items, "members", DOCTOR_OK, "", "all members respond", "");
}

/* ---- other checks that ask the agent ---- */

/* Returns the entries of @open that come @from "lan" or "internet", as one line to be freed. */
static char *join_open(const json_t *open, const char *from)
{
    struct text line = {0};
    const json_t *item;
    size_t i;

    json_array_foreach(open, i, item)
    {
        if (strcmp(member_string(item, "from"), from) == 0)
            text_put(&line, "%s%s (%s)",
                     line.size > 0 ? ", " : "without a password: ", member_string(item, "at"),
                     member_string(item, "workload"));
    }
    return line.data;
}

/* Open ports are normal in a home network, so only those behind a tunnel are a warning. */
static void look_for_open(const struct context *context, json_t *items)
{
    static const char *const from[] = {"lan", "internet"};
    static const char *const names[] = {"open-to-lan", "open-to-internet"};
    json_t *open;
    struct err err;

    if (open_list(context, &open, &err) != ERR_NONE) {
        add(items, names[0], DOCTOR_SKIPPED, "", err.text, "");
        return;
    }
    for (size_t i = 0; i < 2; i++) {
        char *line = join_open(open, from[i]);
        if (line != NULL && i == 1)
            add(items, names[i], DOCTOR_WARNING, "A tunnel exposes a service that has no password",
                "", "add spec.auth to its Route; agentctl routes --open names the tunnel");
        else
            add(items, names[i], DOCTOR_OK, "", "nothing is reachable without a password", "");
        if (line != NULL) /* the list may be longer than DOCTOR_TEXT_MAX */
            json_object_set_new(json_array_get(items, json_array_size(items) - 1), "evidence",
                                json_string(line));
        free(line);
    }
    json_decref(open);
}

static bool is_in_cluster(const json_t *status)
{
    return json_array_size(json_object_get(status, "nodes")) > 0;
}

/* Returns the agent's status, or NULL if it does not answer. */
static json_t *look_at_agent(const struct context *context, json_t *items)
{
    struct err err;
    json_t *status = client_get(context, "/v1/status", &err);

    if (status == NULL) {
        add(items, "agent", DOCTOR_BAD, "The agent is not responding", err.text,
            "systemctl status agentd; journalctl -u agentd -n 50");
        return NULL;
    }
    if (strcmp(member_string(status, "health"), "ok") == 0)
        add(items, "agent", DOCTOR_OK, "", member_string(status, "headline"), "");
    else
        add(items, "agent", DOCTOR_WARNING, "The cluster is degraded",
            member_string(status, "headline"), "agentctl status; agentctl events");
    look_at_findings(items, status);
    look_at_members(items, status);
    look_for_foreign(items, status);
    look_at_isolation(items, status);
    /* What is open in a home does not belong in a public report. */
    if (is_in_cluster(status) && !option_given(context, "--try"))
        look_for_open(context, items);
    return status;
}

/* The agent's setting @name, or @otherwise, the default of its configuration. */
static const char *get_setting(const json_t *status, const char *name, const char *otherwise)
{
    return status != NULL ? member_string(json_object_get(status, "machine"), name) : otherwise;
}

/* The cluster key is on one card, unless there is a backup. */
static void look_for_backup(json_t *items, const json_t *status)
{
    const char *fix = "run sudo agentctl backup FILE, and keep the file off this Pi";
    char age[64];
    int days;

    if (member_true(json_object_get(status, "self"), "replaced"))
        return; /* the cluster has another key */
    switch (os_backup_check(get_setting(status, "stateDir", STATE_DIR), time(NULL), &days)) {
    case BACKUP_NOT_NEEDED:
        break;
    case BACKUP_MISSING:
        add(items, "backup", DOCTOR_WARNING,
            "If this SD card fails, another node must create a new cluster key",
            "the cluster key is on this card, and has no backup", fix);
        break;
    case BACKUP_OUTDATED:
        add(items, "backup", DOCTOR_WARNING,
            "If this SD card fails, its backup will lack the latest changes",
            "the cluster key or the list of who may push is newer than the last agentctl backup",
            fix);
        break;
    case BACKUP_OLD:
        snprintf(age, sizeof age, "the last agentctl backup was %d days ago", days);
        add(items, "backup", DOCTOR_WARNING,
            "If all SD cards fail, you can only restore the repository as of that backup", age,
            fix);
        break;
    case BACKUP_GOOD:
        add(items, "backup", DOCTOR_OK, "", "there is a backup of this node and the cluster key",
            "");
        break;
    }
}

/* k3s' datastore and volumes that have no copy on another card. */
static void look_at_k3s_copies(const struct context *context, json_t *items)
{
    struct text missing = {0};
    struct listing list = {0};
    size_t count = 0;

    (void)client_get_data(context, "/v1/data", &list, NULL);
    for (size_t i = 0; i < list.count; i++) {
        const struct listing_item *item = &list.items[i];

        if (!k3s_is_data_name(item->name) || item->state != LISTING_IN_USE)
            continue;
        count++;
        if (listing_newest_copy(item, item->node) == NULL)
            text_put(&missing, "%s%s",
                     missing.size > 0 ? ", " : "no copy on another Pi: ", item->name);
    }
    if (missing.data != NULL)
        add(items, "k3s-copies", DOCTOR_WARNING, "k3s data would be lost if its SD card fails",
            missing.data,
            "for a volume: kubectl annotate pvc CLAIM covey.dev/backup=stop (a database) or "
            "=files; "
            "then agentctl data backup NAME. agentctl data lists them all");
    else if (count > 0)
        add(items, "k3s-copies", DOCTOR_OK, "", "k3s' data has copies on another Pi", "");
    text_free(&missing);
    listing_free(&list);
}

static void run_check(json_t *items, const struct doctor_check *check,
                      const struct doctor_where *where)
{
    struct doctor_finding finding = {.result = DOCTOR_OK};

    check->look(where, &finding);
    json_array_append_new(items, doctor_item(check->name, &finding));
}

void doctor_look_at_machine(json_t *items, const json_t *status, bool with_trials)
{
    const char *root = getenv("COVEY_DOCTOR_ROOT"); /* of /proc and /sys, in tests */
    /* The K3s document's line for this node. */
    const json_t *k3s = member_find(json_object_get(status, "k3s"), "node",
                                    member_string(json_object_get(status, "self"), "name"));
    char proc[FOLDER_MAX];
    char sys[FOLDER_MAX];
    struct doctor_where where = {.interface = get_setting(status, "interface", "wlan0"),
                                 .state_dir = get_setting(status, "stateDir", STATE_DIR),
                                 .run_dir = get_setting(status, "runDir", "/run/covey"),
                                 .proc = proc,
                                 .sys = sys,
                                 .k3s_server = member_is(k3s, "role", "server"),
                                 .k3s_runs = member_true(k3s, "good"),
                                 .now = os_clock_wall_ms() / 1000};

    snprintf(proc, sizeof proc, "%s/proc", root != NULL ? root : "");
    snprintf(sys, sizeof sys, "%s/sys", root != NULL ? root : "");
    for (size_t i = 0; with_trials && doctor_trials[i].name != NULL; i++)
        run_check(items, &doctor_trials[i], &where);
    for (const struct doctor_check *check = doctor_checks; check->name != NULL; check++)
        if (status != NULL && !is_in_cluster(status) && strcmp(check->name, "fence") == 0)
            add(items, check->name, DOCTOR_SKIPPED, "", "this node is not in a cluster yet", "");
        else
            run_check(items, check, &where);
    for (size_t i = 0; k3s != NULL && doctor_k3s_checks[i].name != NULL; i++)
        run_check(items, &doctor_k3s_checks[i], &where);
    if (k3s != NULL || access("/var/lib/rancher/k3s/agent", F_OK) == 0) {
        run_check(items, &(struct doctor_check){"k3s-options", doctor_k3s_options}, &where);
        run_check(items, &(struct doctor_check){"k3s-version", doctor_k3s_version}, &where);
    }
}

static enum table_color color_of(const char *result)
{
    if (strcmp(result, "ok") == 0)
        return TABLE_GOOD;
    return strcmp(result, "bad") == 0       ? TABLE_BAD
           : strcmp(result, "warning") == 0 ? TABLE_WARNING
                                            : TABLE_PLAIN;
}

/* Such as "kernel on pi2". */
static const char *format_check(const json_t *item, char label[DOCTOR_TEXT_MAX])
{
    const char *node = member_string(item, "node");

    snprintf(label, DOCTOR_TEXT_MAX, "%s%s%s", member_string(item, "name"),
             node[0] != '\0' ? " on " : "", node);
    return label;
}

static void print_findings(const struct context *context, const json_t *items)
{
    static const char *const columns[] = {"CHECK", "RESULT", "WHAT WAS SEEN", NULL};
    struct table *table = table_new(context, columns);
    char label[DOCTOR_TEXT_MAX];
    const json_t *item;
    size_t i;

    json_array_foreach(items, i, item)
    {
        const char *result = member_string(item, "result");
        table_cell(table, TABLE_PLAIN, "%s", format_check(item, label));
        table_cell(table, color_of(result), "%s", result);
        table_cell(table, TABLE_PLAIN, "%s", member_string(item, "evidence"));
    }
    table_print(table);
    json_array_foreach(items, i, item)
    {
        const char *cause = member_string(item, "cause");

        if (cause[0] == '\0')
            continue;
        printf("\n%s: %s.\n", format_check(item, label), cause);
        if (!member_is(item, "evidence", cause))
            printf("  seen: %s\n", member_string(item, "evidence"));
        printf("  fix:  %s\n", member_string(item, "fix"));
    }
}

static bool all_good(const json_t *items)
{
    const json_t *item;
    size_t i;

    json_array_foreach(items, i, item)
    {
        if (!member_is(item, "cause", "") && !member_is(item, "result", "note"))
            return false;
    }
    return true;
}

/* The fences keep the table's columns in an issue. */
static void print_trials(const struct context *context, const json_t *items)
{
    size_t counts[DOCTOR_NOTE + 1] = {0}, i;
    const json_t *item;

    json_array_foreach(items, i, item)
    {
        for (enum doctor_result result = DOCTOR_OK; result <= DOCTOR_NOTE; result++)
            counts[result] += member_is(item, "result", doctor_result_name(result)) &&
                              !member_is(item, "cause", "");
    }
    puts("```");
    print_findings(context, items);
    printf("\nFailed: %zu. Warnings: %zu. Not tried: %zu.\n```\n", counts[DOCTOR_BAD],
           counts[DOCTOR_WARNING], counts[DOCTOR_SKIPPED]);
    puts("You can paste this report into an issue. It names your Pis, apps and private IPs.");
}

static void print_items(const struct context *context, json_t *items, bool good)
{
    if (context->json) {
        print_document(context, "Doctor", json_pack("{s:b, s:O}", "good", good, "items", items));
    } else if (!context->quiet && option_given(context, "--try")) {
        print_trials(context, items);
    } else if (!context->quiet) {
        print_findings(context, items);
        puts("\nTo try an image, the kernels, the cards and a move of the address: doctor --try");
    }
}

static int cmd_doctor(const struct context *context, int argc, char **argv)
{
    bool tries = option_given(context, "--try");
    bool reports = option_given(context, "--report") || option_given(context, "--power-cut");
    json_t *items, *status;
    int exit_status;

    (void)argv;
    if (tries && reports)
        return usage("doctor", "takes either --try or --report");
    if (!tries && (option_given(context, "--image") || option_given(context, "--yes")))
        return usage("doctor", "takes --image and --yes only with --try");
    /* It becomes an argument of another command, where it must not count as an option. */
    if (option_given(context, "--image") && option_value(context, "--image")[0] == '-')
        return usage("doctor", "needs the name of an image after --image");
    if (reports)
        return others_report(context);
    if (argc > 0)
        return usage("doctor", "checks this machine, and takes no argument except --report");
    items = json_array();
    status = look_at_agent(context, items);
    look_for_backup(items, status);
    if (is_in_cluster(status))
        look_at_k3s_copies(context, items);
    if (tries)
        trials_run(context, status, items);
    else
        doctor_look_at_machine(items, status, false);
    exit_status = status == NULL ? 4 : all_good(items) ? 0 : 3;
    if (!tries || trials_clean(items))
        print_items(context, items, all_good(items));
    else
        exit_status = fail_with(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    json_decref(status);
    json_decref(items);
    return exit_status;
}

static const struct command_option doctor_options[] = {
    {"--try", .help = "also try an image, the kernels, the cards and a move of the address"},
    {"--image", "IMAGE", .help = "try this image, which needs sh; default: busybox"},
    {"--yes", .help = "move the address without asking, although apps run"},
    {"--report", .help = "also measure the hardware, and write a report"},
    {"--power-cut", .help = "measure a failover after a power cut; implies --report"},
    {0},
};

const struct command doctor_command = {
    .name = "doctor",
    .arguments = "[--try | --report [--power-cut] [FILE]]",
    .summary = "check this machine and its cluster for problems, and suggest fixes",
    .help = "Checks WiFi, ARP settings, the nftables rules (fence), clock, control groups,\n"
            "disk and voltage, and lists the agent's findings. Some checks require root.\n"
            "Exit status: 0 all is good or there are only notes, 3 a problem was found, 4 no\n"
            "agent answers (the machine is still checked).\n\n"
            "--try checks every Pi as root, writes 33 MiB to each card, moves the virtual IP\n"
            "there and back, and runs an image as the app doctor-trial, in three commits. If\n"
            "apps run, it asks before the move. It prints a report to paste into an issue,\n"
            "and exits with 3 also if something was not tried.\n\n"
            "--report also measures the hardware (WiFi, broadcasts, the SD card) and writes\n"
            "one file without secrets that you can share. --power-cut first asks you to\n"
            "unplug another Pi, and measures the time until its virtual IP answers again.\n"
            "It exits with 3 unless the virtual IP has failed over.\n",
    .examples = "  sudo agentctl doctor\n"
                "  agentctl doctor --try\n"
                "  sudo agentctl doctor --report\n"
                "  agentctl -o json doctor | jq '.items[] | select(.result == \"bad\")'\n",
    .options = doctor_options,
    .place = PLACE_PI,
    .run = cmd_doctor,
};
