/* agentctl bugreport: collects diagnostics in one file, with secrets removed. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

#include "agent/desired/desired.h"
#include "agent/supervisor/process/os_environment.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_terminal.h"
#include "proto/base/rfc3339.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/status/doctor/redact.h"

#define SECTION_ARGS_MAX 6
#define JOURNAL_MAX 1048576
#define JOURNAL_WAIT_MS 10000

static const char *const sections[][SECTION_ARGS_MAX] = {
    {"version"},
    {"status"},
    {"members", "-o", "wide"},
    {"net"},
    {"vip"},
    {"apps", "-o", "wide"},
    {"cron"},
    {"top"},
    {"routes"},
    {"alerts"},
    {"get"},
    {"history"},
    {"node", "list"},
    {"keys", "status"},
    {"doctor"},
    {"events", "-n", "200"},
};

struct report {
    const struct context *context;
    struct redactor *redactor;
    FILE *out;
};

/* ---- finding secrets ---- */

static bool is_secret_name(const char *variable)
{
    static const char *const parts[] = {"PASS",       "SECRET", "TOKEN", "KEY",
                                        "CREDENTIAL", "PSK",    "PWD"};
    size_t len = strcspn(variable, "=");

    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        const char *found = strcasestr(variable, parts[i]);
        if (found != NULL && found < variable + len && strncmp(variable, "PWD=", 4) != 0)
            return true;
    }
    return false;
}

/* Registers the secrets in the environment of a workload's process, which only root can read. */
static void learn_environment(struct redactor *redactor, long long pid)
{
    struct text environment = {0};
    const char *text;
    size_t size;

    (void)os_environment_read((pid_t)pid, &environment, NULL);
    text = environment.data;
    size = environment.size;
    for (size_t at = 0; at < size; at += strlen(text + at) + 1)
        if (is_secret_name(text + at) && strchr(text + at, '=') != NULL)
            redactor_learn(redactor, strchr(text + at, '=') + 1);
    os_environment_free(&environment);
}

/* ---- writing the report ---- */

static void add_redacted(const struct report *r, const char *text)
{
    while (text != NULL && *text != '\0') {
        size_t len = strcspn(text, "\n") + 1;
        char *line = strndup(text, len);
        if (line != NULL)
            redact(r->redactor, line, r->out);
        free(line);
        text += text[len - 1] == '\n' ? len : len - 1;
    }
}

/* Runs the agentctl command line @args and adds its output. */
static void add_command(const struct report *r, const char *const *args)
{
    struct context context = *r->context;
    struct command_line line;
    char *text = NULL;
    int count = 0;
    int status = 1;

    fprintf(r->out, "\n==== agentctl");
    for (; count < SECTION_ARGS_MAX && args[count] != NULL; count++)
        fprintf(r->out, " %s", args[count]);
    fputs("\n", r->out);
    if (command_line_parse(&line, count, (char *const *)args))
        status = command_line_apply(&line, &context);
    if (status == 0)
        status = capture_output(&context, line.command, line.argc, line.argv, &text);
    if (status != 0)
        fprintf(r->out, "(exit status %d)\n", status);
    add_redacted(r, text);
    free(text);
    command_line_free(&line);
}

static void add_file(const struct report *r, const char *path)
{
    FILE *in = fopen(path, "re");
    char line[4096];

    if (in == NULL)
        return;
    fprintf(r->out, "\n==== %s\n", path);
    while (fgets(line, sizeof line, in) != NULL)
        redact(r->redactor, line, r->out);
    fclose(in);
}

/* The file is beside the socket, so it is found while agentd does not answer too. */
static void add_events_before_boot(const struct report *r)
{
    const char *socket = r->context->socket, *slash = strrchr(socket, '/');
    int folder_length = slash != NULL ? (int)(slash + 1 - socket) : 0;
    char path[PATH_MAX];

    if (os_path_format(path, NULL, "%.*sevents-before-boot", folder_length, socket) == ERR_NONE)
        add_file(r, path);
}

static void add_journal(const struct report *r)
{
    static const char *const argv[] = {"journalctl", "-u", "agentd",    "-n", "200",
                                       "--no-pager", "-o", "short-iso", NULL};
    const struct child_spec spec = {
        .argv = argv, .output_max = JOURNAL_MAX, .timeout_ms = JOURNAL_WAIT_MS};
    struct child_result result;
    struct err err;

    if (child_run(&spec, &result, &err) != ERR_NONE)
        return; /* there is no systemd */
    fputs("\n==== the log of agentd\n", r->out);
    add_redacted(r, result.output);
    child_result_free(&result);
}

static void learn_documents(struct redactor *redactor, const struct desired *desired)
{
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++) {
        const struct desired_map *env = &desired->workloads[i].env;
        for (size_t k = 0; k < env->count; k++)
            if (is_secret_name(env->pairs[k].name) && strstr(env->pairs[k].value, "${") == NULL)
                redactor_learn(redactor, env->pairs[k].value);
    }
}

/* Adds the last log lines of an unhealthy workload, unless it uses sealed secrets: it may have
 * logged them, and their values cannot be learned once its process has exited. */
static void add_log(const struct report *r, const struct desired *desired, const char *name)
{
    const char *const args[SECTION_ARGS_MAX] = {"logs", name, "-n", "40"};
    const struct desired_workload *w = desired != NULL ? desired_workload(desired, name) : NULL;

    if (w != NULL && w->secrets == NULL)
        add_command(r, args);
    else
        fprintf(r->out,
                "\n==== agentctl logs %s\n"
                "(left out because the workload uses secrets: check its log yourself)\n",
                name);
}

static void add_workloads(const struct report *r)
{
    struct desired *desired = fetch_desired(r->context, "/v1/files", NULL, NULL);
    json_t *document = client_get(r->context, "/v1/apps", NULL);
    const json_t *app, *instance;
    size_t i, k;

    learn_documents(r->redactor, desired);
    json_array_foreach(json_object_get(document, "items"), i, app)
    {
        json_array_foreach(json_object_get(app, "instances"), k, instance)
        {
            learn_environment(r->redactor, member_integer(instance, "pid"));
        }
    }
    json_array_foreach(json_object_get(document, "items"), i, app)
    {
        if (member_integer(app, "ready") < member_integer(app, "desired"))
            add_log(r, desired, member_string(app, "name"));
    }
    json_decref(document);
    desired_free(desired);
}

static void write_report(const struct report *r)
{
    struct utsname machine;
    char now[RFC3339_TEXT];

    rfc3339_format(time(NULL) * RFC3339_SECOND, 0, now);
    if (uname(&machine) == 0)
        fprintf(r->out, "Covey, %s: %s, Linux %s, %s\n", now, machine.nodename, machine.release,
                machine.machine);
    add_workloads(r); /* first, so that their secrets are known for the rest */
    for (size_t i = 0; i < sizeof sections / sizeof sections[0]; i++)
        add_command(r, sections[i]);
    add_file(r, "/etc/os-release");
    add_file(r, "/proc/device-tree/model");
    add_file(r, "/etc/covey/agent.yaml");
    add_events_before_boot(r);
    add_journal(r);
}

/* The file is filtered like standard output, because somebody will print it. */
static FILE *create_report_file(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    FILE *out = fd >= 0 ? os_terminal_open(fd, 0) : NULL;

    if (out == NULL && fd >= 0)
        close(fd);
    return out;
}

static int cmd_bugreport(const struct context *context, int argc, char **argv)
{
    struct context plain = *context;
    struct report report = {.context = &plain, .redactor = redactor_new(), .out = stdout};
    char name[80];
    const char *path = name;
    time_t now = time(NULL);
    struct tm tm;
    bool good;

    if (argc > 1)
        return redactor_free(report.redactor), usage("bugreport", "takes the name of a file, or -");
    strftime(name, sizeof name, "covey-%Y%m%d-%H%M%S.txt", localtime_r(&now, &tm));
    if (argc == 1)
        path = argv[0];
    plain.color = plain.json = plain.quiet = plain.watch = false;
    if (strcmp(path, "-") != 0)
        report.out = create_report_file(path);
    if (report.out == NULL || report.redactor == NULL) {
        redactor_free(report.redactor);
        return fail_with(ERR_IO, "%s cannot be written, or already exists", path);
    }
    write_report(&report);
    redactor_free(report.redactor);
    good = ferror(report.out) == 0;
    if (report.out != stdout)
        good = fclose(report.out) == 0 && good;
    if (!good)
        return fail_with(ERR_IO, "%s could not be written completely", path);
    if (report.out != stdout && !context->quiet)
        printf("%s is written. It contains names and addresses from your network. Any secrets that "
               "were found are left out, but review it before you send it.%s\n",
               path, geteuid() != 0 ? " Run as root to include the agent's log." : "");
    return 0;
}

const struct command bugreport_command = {
    .name = "bugreport",
    .arguments = "[FILE | -]",
    .summary = "write a diagnostic report, without secrets, to one file",
    .help = "The report contains the state, events and settings of the cluster, and the last\n"
            "log lines of workloads that are not running. Tokens, keys, logins and passwords\n"
            "are left out; the secrets of workloads on this Pi are removed wherever they\n"
            "appear. Run as root to include the agent's log.\n",
    .examples = "  sudo agentctl bugreport\n"
                "  agentctl --host pi1 bugreport - > report.txt\n",
    .place = PLACE_PI,
    .run = cmd_bugreport,
};
