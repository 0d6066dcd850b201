/* agentctl upgrade: the agent becomes a new program, and stays what it was if that fails. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/versions.h"
#include "agent/sys/os_program.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/nodes/upgrade_report.h"

#define WAIT_S 45 /* longer than a trial lasts */
#define POLL_MS 200

/* NULL: the agent does not say, for example outside a cluster. */
static json_t *take_snapshot(const struct context *context)
{
    json_t *apps = client_get(context, "/v1/apps", NULL);
    json_t *vips = client_get(context, "/v1/vips", NULL);
    json_t *snapshot = upgrade_snapshot(apps, vips);

    json_decref(apps);
    json_decref(vips);
    return snapshot;
}

static void print_list(FILE *out, const json_t *texts)
{
    const json_t *text;
    size_t i;

    json_array_foreach(texts, i, text)
    {
        fprintf(out, "  %s\n", json_string_value(text));
    }
}

static void print_result(const json_t *answer, const json_t *before, const json_t *changes)
{
    printf("upgraded from %s to %s: %lld ms without supervision", member_string(answer, "from"),
           member_string(answer, "version"), member_integer(answer, "gapMs"));
    if (changes == NULL)
        printf("; the agent has not listed its processes and virtual IPs\n");
    else if (json_array_size(changes) == 0)
        printf(", and no workload was touched (compared processes: %zu, virtual IPs: %zu)\n",
               json_object_size(json_object_get(before, "processes")),
               json_object_size(json_object_get(before, "addresses")));
    else
        printf(". This has changed meanwhile, and agentctl events says why:\n");
    print_list(stdout, changes);
}

static int report(const struct context *context, json_t *answer, const json_t *before)
{
    bool failed = !member_is(answer, "state", "done");
    json_t *after = before != NULL ? take_snapshot(context) : NULL;
    json_t *changes = after != NULL ? upgrade_compare(before, after) : NULL;

    json_object_set(answer, "changes", changes != NULL ? changes : json_null());
    if (context->json) {
        print_json(context, answer);
    } else if (failed) {
        fprintf(stderr, "agentctl: the upgrade failed: %s\n", member_string(answer, "failure"));
        print_list(stderr, changes);
    } else {
        print_result(answer, before, changes);
    }
    json_decref(changes);
    json_decref(after);
    return failed ? 1 : 0;
}

static enum wait_state check_trial(struct wait *wait, struct err *err)
{
    json_t **answer = wait->subject;

    json_decref(*answer);
    *answer = client_get(wait->context, "/v1/upgrade", NULL); /* for a moment nobody answers */
    if (*answer != NULL && !member_is(*answer, "state", "trial"))
        return WAIT_DONE;
    return wait_pending(err,
                        "the agent did not report the result of the upgrade; see agentctl events");
}

static int follow(const struct context *context, const json_t *before)
{
    json_t *answer = NULL;
    struct wait wait = {context, &answer, wait_deadline(WAIT_S * 1000LL), POLL_MS,
                        .pauses_first = true};
    struct err err;
    int status = wait_until(&wait, check_trial, &err) == ERR_NONE ? report(context, answer, before)
                                                                  : fail(&err);

    json_decref(answer);
    return status;
}

/* A check that cannot be made does not stop the upgrade, which may be the cure. */
static void warn_unchecked(const char *what, const struct err *why)
{
    fprintf(stderr,
            "warning: the upgrade goes on without its check of %s, so look at agentctl status "
            "afterwards: %s\n",
            what, why->text);
}

/* Checks that the newest of the packages "covey_VERSION_ARCH.deb" skips no version, and knows every
 * field in use. An agent would refuse it too, but only after the package has replaced its program
 * on the disk. */
static int check_packages(const struct context *context, int argc, char **argv, struct err *err)
{
    static const char prefix[] = "covey_";
    static const char *const paths[] = {"/v1/files?rev=branch", "/v1/files"};
    static const char *const names[] = {"the branch's last commit", "the applied commit"};
    char version[VERSIONS_TEXT_MAX] = "";
    int rc;

    for (int i = 0; i < argc; i++) {
        const char *slash = strrchr(argv[i], '/');
        const char *name = slash != NULL ? slash + 1 : argv[i];

        if (strncmp(name, prefix, strlen(prefix)) != 0)
            continue;
        name += strlen(prefix);
        if (version[0] == '\0' || versions_schema(name) > versions_schema(version))
            snprintf(version, sizeof version, "%.*s", (int)strcspn(name, "~_"), name);
    }
    if (version[0] == '\0')
        return ERR_NONE;
    if (versions_schema(version) >= SCHEMA_CURRENT)
        return cluster_check_ages(context, err);
    rc = versions_check_downgrade(NULL, version, err);
    for (size_t i = 0; i < 2 && rc == ERR_NONE; i++) {
        struct desired *desired = NULL;
        json_t *files = NULL;

        rc = client_request(context, "GET", paths[i], NULL, &files, NULL, err);
        if (rc == ERR_NOTFOUND) /* there is no commit yet */
            rc = ERR_NONE;
        else if (rc == ERR_NONE && parse_commit_files(files, &desired, err) == ERR_NONE)
            rc = versions_check_downgrade(desired, version, err);
        else if (rc == ERR_NONE)
            warn_unchecked(names[i], err);
        desired_free(desired);
        json_decref(files);
    }
    return rc;
}

static void warn_of_steps(const json_t *steps)
{
    if (json_array_size(steps) > 0)
        fprintf(stderr, "warning: the workloads keep running, but Covey " COVEY_VERSION
                        " treats the following differently (CHANGELOG.md):\n");
    print_list(stderr, steps);
}

static int check_release(const struct context *context)
{
    json_t *steps = json_array();
    struct err err;
    int rc = cluster_check_ages(context, &err);

    if (rc == ERR_NONE)
        rc = upgrade_check_config(context, &err);
    if (rc == ERR_NONE)
        rc = upgrade_check_commits(context, steps, &err);
    if (rc == ERR_NONE && context->json) {
        print_document(context, "UpgradeCheck",
                       json_pack("{s:s, s:O}", "version", COVEY_VERSION, "steps", steps));
    } else if (rc == ERR_NONE) {
        printf("Covey " COVEY_VERSION " can run this node's agent.yaml and the applied commit\n");
        fflush(stdout);
        warn_of_steps(steps);
    }
    json_decref(steps);
    return rc == ERR_NONE ? 0 : fail(&err);
}

/* Whether @program, which may be NULL, is the agentd of an earlier release. */
static bool is_earlier_release(const char *program)
{
    char version[VERSIONS_TEXT_MAX];

    return program != NULL && os_program_check_owner(program, NULL) == ERR_NONE &&
           os_program_read_version(program, version, sizeof version, NULL) == ERR_NONE &&
           versions_schema(version) < SCHEMA_CURRENT;
}

/* An earlier release is the remedy for a member that is too old, so that is not refused. */
static int check_skipped_version(const struct context *context, const char *program,
                                 struct err *err)
{
    int rc = cluster_check_ages(context, err);

    if (rc == ERR_NONE || is_earlier_release(program))
        return ERR_NONE;
    if (!option_given(context, "--force"))
        return rc;
    fprintf(stderr, "warning: this upgrade skips a version: %s\n", err->text);
    return ERR_NONE;
}

/* Without @program, the new agentd is of this agentctl's release, so it must accept the commit.
 * The agent checks the configuration itself. */
static int upgrade_node(const struct context *context, const char *program)
{
    json_t *steps = json_array(), *before;
    struct err err;
    int rc = upgrade_check_commits(context, steps, &err), status;

    warn_of_steps(steps);
    json_decref(steps);
    if (program == NULL && (rc == ERR_INVALID || rc == ERR_LIMIT))
        return fail(&err);
    if (rc != ERR_NONE && rc != ERR_UNREACHABLE && rc != ERR_DENIED) /* those end it below */
        warn_unchecked("the commit", &err);
    before = take_snapshot(context);
    rc = client_post(context, "/v1/upgrade", json_pack("{s:s*}", "program", program), NULL, &err);
    status = rc == ERR_NONE ? follow(context, before) : fail(&err);
    json_decref(before);
    return status;
}

static int cmd_upgrade(const struct context *context, int argc, char **argv)
{
    bool checks = option_given(context, "--check"), is_for_all = option_given(context, "--all");
    const char *program;
    char path[PATH_MAX];
    struct err err;

    if (option_given(context, "--force") && (checks || is_for_all))
        return usage("upgrade", "--force is for one node, without --check and --all");
    if (checks && (option_given(context, "--system") || is_for_all != (argc > 0)))
        return usage("upgrade", "--check stands alone, or with --all and the new version");
    if (checks && !is_for_all)
        return check_release(context);
    if (is_for_all)
        return check_packages(context, argc, argv, &err) == ERR_NONE ? others_upgrade(context)
                                                                     : fail(&err);
    if (argc > 1 || option_given(context, "--system"))
        return usage("upgrade", argc > 1 ? "takes at most one program" : "--system needs --all");
    if (argc == 1 && realpath(argv[0], path) == NULL)
        return fail_with(ERR_NOTFOUND, "there is no program %s", argv[0]);
    program = argc == 1 ? path : NULL;
    if (check_skipped_version(context, program, &err) != ERR_NONE)
        return fail(&err);
    return upgrade_node(context, program);
}

static const struct command_option upgrade_options[] = {
    {"--all", .help = "upgrade every Pi, one after the other"},
    {"--system", .help = "with --all: upgrade Debian's packages too"},
    {"--check", .help = "only say what the new version refuses or does differently here"},
    {"--force", .help = "go on although a member is too old for this version, as apt does"},
    {0},
};

const struct command upgrade_command = {
    .name = "upgrade",
    .arguments = "[--force] [PROGRAM] | --check | --all [--system] [PACKAGE.deb... | SOURCE]",
    .summary = "upgrade agentd without restarting workloads",
    .help = "PROGRAM is the new agentd. The default is the path that the running agentd was\n"
            "started from, where a package installs the new one. The new agentd must accept\n"
            "the configuration, start within 30 s and keep running. Otherwise the old one is\n"
            "restored, with its store, in the same process. The command compares the cluster's\n"
            "processes and virtual IPs before and after, and lists what has changed. It\n"
            "refuses to skip a version, and names the one to install first.\n\n"
            "--all upgrades one Pi at a time, with the given packages if any, and stops at\n"
            "the first Pi that is not healthy afterwards. SOURCE is a .tar.gz or .zip of\n"
            "Covey's source, which is compiled first, once for each kind of system. One that\n"
            "is made in a release's download has the packages, so nothing is compiled. The Pis\n"
            "are reached over ssh, so run ssh-add on your PC and log in with agent forwarding:\n"
            "ssh -A pi@pi1.local. --system ends with agentctl system update, which needs no ssh.\n",
    .examples = "  agentctl upgrade\n"
                "  agentctl upgrade ./build/release/bin/agentd\n"
                "  agentctl upgrade --all --check covey.tar.gz\n"
                "  agentctl upgrade --all covey.tar.gz\n"
                "  agentctl upgrade --all --system covey_*.deb\n",
    .options = upgrade_options,
    .place = PLACE_PI,
    .run = cmd_upgrade,
};
