/* agent-k3s runs k3s on this machine, under systemd or else under a shim, and reports its state on
 * standard output.
 *
 * k3s has its own unit, because agentd's unit is sandboxed too tightly for it. This program exits
 * when agentd closes its standard input; k3s keeps running.
 *
 * An output line that starts with "! " reports a problem. "ok" means that k3s is running. "as it
 * is" means that a k3s installed before Covey is running with its own configuration.
 * "? SUBJECT TEXT" is a warning, which lasts until the same line without a text. */
#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/desired/k3s_version.h"
#include "agent/k3s/install/os_certificates.h"
#include "agent/k3s/install/os_node_name.h"
#include "agent/k3s/install/os_shimmed.h"
#include "agent/k3s/install/os_unit.h"
#include "agent/k3s/install/plan.h"
#include "agent/k3s/storage/os_storage.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "proto/base/rfc3339.h"
#include "proto/base/shorten.h"

#define COMMAND_MS 30000
#define STARTING_POLL_MS 1000 /* poll interval while k3s starts */
#define RUNNING_POLL_MS 5000  /* poll interval while k3s runs */
#define START_S 600 /* a start takes minutes on a slow SD card; after this, point to the logs */
#define CONFIG_MAX 65536
#define VERSION_TEXT 48
#define INSTALL_MS 600000      /* 70 MB over WiFi */
#define INSTALL_RETRY_MS 60000 /* delay before a failed installation is retried */

/* Runs a command in a transient unit, because /etc and /usr are read-only in agentd's. */
#define TRANSIENT_UNIT "systemd-run", "--quiet", "--collect", "--wait"
#define TRANSIENT_UNIT_ARGS 4

struct k3s_installer {
    bool systemd;             /* the machine runs systemd */
    struct shimmed shimmed;   /* used without systemd */
    const char *unit, *other; /* the unit for this node's role, and the one that must not run */
    const char *given;        /* the file in which agentd has written the configuration */
    char config[PATH_MAX];    /* the file with the desired content of K3S_CONFIG */
    const char *mark;         /* a file that exists once k3s has run */
    const char *version;      /* the version to install; "": any */
    bool may_install;         /* it is this node's turn in the rolling upgrade */
    char installer[4096];     /* agent-software */
    char shim[4096];          /* agent-shim */
    time_t since;             /* when k3s began to start; 0: it is running */
    char last_line[256];
    uint64_t warnings[K3S_WARNINGS]; /* hashes of the last ones */
    struct certificates certificates;
    uint64_t program;  /* identifies the file whose version was checked */
    bool must_install; /* the result of that check */
    bool had_version;  /* the program has answered with a version */
    bool options_fine; /* Covey configures k3s, and its unit has no conflicting option */
};

__attribute__((format(printf, 2, 3))) static void report_state(struct k3s_installer *k3s,
                                                               const char *format, ...)
{
    char line[sizeof k3s->last_line];
    va_list args;

    va_start(args, format);
    shorten_vformat(line, sizeof line, format, args);
    va_end(args);
    if (strcmp(line, k3s->last_line) == 0)
        return;
    snprintf(k3s->last_line, sizeof k3s->last_line, "%s", line);
    printf("%s\n", line);
    fflush(stdout);
}

/* An empty text ends the warning. */
__attribute__((format(printf, 3, 4))) static void
report_warning(struct k3s_installer *k3s, enum k3s_warning warning, const char *format, ...)
{
    char text[256];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (k3s->warnings[warning] == hash64_string(text))
        return;
    k3s->warnings[warning] = hash64_string(text);
    printf("? %s %s\n", k3s_warning_subject(warning), text);
    fflush(stdout);
}

static void end_warning(struct k3s_installer *k3s, enum k3s_warning warning)
{
    report_warning(k3s, warning, "%s", "");
}

static bool is_server(const struct k3s_installer *k3s)
{
    return strcmp(k3s->shimmed.role, "server") == 0;
}

/* Returns whether `systemctl COMMAND UNIT` succeeds. */
static bool run_systemctl(const char *command, const char *unit, struct err *err)
{
    const char *const argv[] = {"systemctl", command, unit, NULL};

    return child_call(argv, "", COMMAND_MS, err) == ERR_NONE;
}

static bool is_configured(const struct k3s_installer *k3s)
{
    char wanted[CONFIG_MAX] = "", there[CONFIG_MAX] = ""; /* a missing file counts as empty */

    (void)os_file_read_into(AT_FDCWD, k3s->config, 0, wanted, sizeof wanted - 1);
    (void)os_file_read_into(AT_FDCWD, K3S_CONFIG, 0, there, sizeof there - 1);
    return strcmp(wanted, there) == 0;
}

/* Sets k3s->config to a copy of agentd's file if the Node has another name than this Pi. */
static bool keep_node_name(struct k3s_installer *k3s, struct err *err)
{
    char wanted[CONFIG_MAX] = "", there[CONFIG_MAX] = "", *kept;
    bool failed;
    int rc;

    (void)os_file_read_into(AT_FDCWD, k3s->given, 0, wanted, sizeof wanted - 1);
    (void)os_file_read_into(AT_FDCWD, K3S_CONFIG, 0, there, sizeof there - 1);
    kept = os_node_name_keep(wanted, there, access(k3s->mark, F_OK) == 0, &failed);
    rc = failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                : os_path_format(k3s->config, err, "%s%s", k3s->given, kept != NULL ? ".kept" : "");
    if (rc == ERR_NONE && kept != NULL)
        rc = os_file_replace(AT_FDCWD, k3s->config, kept, strlen(kept), 0600, OS_VOLATILE, err);
    free(kept);
    return rc == ERR_NONE;
}

/* install removes its target first. k3s reads only files that end in .yaml or .yml. */
#define REPLACE_CONFIG "install -D -m 600 \"$0\" \"$1.new\" && mv -f \"$1.new\" \"$1\""

/* Installs the configuration and restarts the unit. Under a shim, the changed generation causes the
 * restart. */
static bool install_config(const struct k3s_installer *k3s, struct err *err)
{
    static const char copy[] = REPLACE_CONFIG;
    static const char script[] = REPLACE_CONFIG " && systemctl --no-block try-restart \"$2\"";
    const char *const unit[] = {TRANSIENT_UNIT, "sh",       "-c",      script,
                                k3s->config,    K3S_CONFIG, k3s->unit, NULL};
    const char *const shim[] = {"sh", "-c", copy, k3s->config, K3S_CONFIG, NULL};

    return child_call(k3s->systemd ? unit : shim, "", COMMAND_MS, err) == ERR_NONE;
}

/* Writes "" if k3s is not installed. */
static void read_version(char version[VERSION_TEXT])
{
    const char *const argv[] = {K3S_PROGRAM, "--version", NULL};
    const struct child_spec spec = {
        .argv = argv, .output_max = CONFIG_MAX, .timeout_ms = COMMAND_MS};
    struct child_result result;

    version[0] = '\0';
    if (child_run(&spec, &result, NULL) != ERR_NONE)
        return;
    (void)sscanf(result.output, "k3s version %47s", version);
    child_result_free(&result);
}

/* Returns whether the desired version is to be installed, and warns if it is refused. Agents have
 * no datastore, so they may skip versions. */
static bool needs_install(struct k3s_installer *k3s)
{
    char installed[VERSION_TEXT] = "";
    enum k3s_change change;

    if (k3s->version[0] != '\0')
        read_version(installed);
    if (installed[0] == '\0' && k3s->had_version) /* it is broken, which its restarts report */
        return false;
    k3s->had_version = installed[0] != '\0';
    change = k3s_version_change(installed, k3s->version);
    if (change == K3S_CHANGE_SKIPS_MINOR && (!is_server(k3s) || access(K3S_TOKEN, F_OK) != 0))
        change = K3S_CHANGE_SAFE;
    if (change == K3S_CHANGE_SKIPS_MINOR)
        report_warning(k3s, K3S_WARNING_UPGRADE,
                       "k3s stays at %.30s, because %.30s skips a minor version: set spec.version "
                       "to the next minor version first",
                       installed, k3s->version);
    else
        end_warning(k3s, K3S_WARNING_UPGRADE);
    if (change == K3S_CHANGE_DOWNGRADE)
        report_warning(k3s, K3S_WARNING_DOWNGRADE,
                       "k3s stays at %.30s and is not downgraded to %.30s: set spec.version to "
                       "the installed version",
                       installed, k3s->version);
    else
        end_warning(k3s, K3S_WARNING_DOWNGRADE);
    return change == K3S_CHANGE_SAFE && strcmp(installed, k3s->version) != 0;
}

/* Whether the program was replaced since the last call. */
static bool is_program_new(struct k3s_installer *k3s)
{
    struct stat program = {0};
    uint64_t before = k3s->program;

    (void)os_stat(K3S_PROGRAM, &program);
    k3s->program = hash64_mix(program.st_ino, (uint64_t)program.st_mtim.tv_sec) | 1;
    return k3s->program != before;
}

/* Installs the desired version. Returns the milliseconds to wait, or 0 once it is installed. */
static int install_version(struct k3s_installer *k3s)
{
    const char *const argv[] = {TRANSIENT_UNIT, k3s->installer, "install", "k3s",
                                "--version",    k3s->version,   NULL};

    if (is_program_new(k3s))
        k3s->must_install = needs_install(k3s);
    if (!k3s->must_install)
        return 0;
    report_state(k3s,
                 k3s->may_install
                     ? "! k3s %.60s is being installed"
                     : "! k3s %.60s is installed here once the nodes before this one have it",
                 k3s->version);
    if (!k3s->may_install)
        return RUNNING_POLL_MS;
    if (child_call(k3s->systemd ? argv : argv + TRANSIENT_UNIT_ARGS, "", INSTALL_MS, NULL) ==
        ERR_NONE) {
        k3s->must_install = false;
        return 0;
    }
    report_state(
        k3s,
        "! k3s %.60s cannot be installed: sudo agentctl software install k3s --version %.60s "
        "says why",
        k3s->version, k3s->version);
    return INSTALL_RETRY_MS;
}

/* Reports a problem and returns true if k3s is running in the wrong role. */
static bool check_wrong_role(struct k3s_installer *k3s)
{
    int pid = k3s->systemd ? 0 : os_shimmed_find_other_role(&k3s->shimmed);

    if (pid != 0)
        report_state(
            k3s,
            "! k3s runs here in another role, and the K3s document requires its %s: kill %d, "
            "or change the document",
            k3s->shimmed.role, pid);
    else if (k3s->systemd && run_systemctl("is-active", k3s->other, NULL))
        report_state(
            k3s,
            "! %s runs here, and the K3s document requires %s: systemctl disable --now %s, or "
            "change the document",
            k3s->other, k3s->unit, k3s->other);
    else
        return false;
    return true;
}

/* Warns of options that conflict with Covey (os_unit.h). Returns false if K3S_CONFIG must not be
 * installed. */
static bool check_options(struct k3s_installer *k3s, bool as_it_is)
{
    char config[CONFIG_MAX] = "";
    struct k3s_options wanted = {0}, there;

    (void)os_file_read_into(AT_FDCWD, k3s->config, 0, config, sizeof config - 1);
    k3s_options_add_file(&wanted, config);
    (void)os_unit_read_options(k3s->systemd ? k3s->unit : NULL, &there);
    /* Covey sets node-ip only if flannel uses the interface that has the virtual addresses. */
    if (wanted.node_ip && !as_it_is && there.node_ip_argument) {
        report_warning(k3s, K3S_WARNING_OPTIONS,
                       "k3s cannot be configured, because it would have two addresses: remove "
                       "--node-ip with sudo systemctl edit --full %s",
                       k3s->unit);
        return false;
    }
    if (wanted.node_ip && as_it_is && k3s_options_need_node_ip(&there, wanted.interface))
        report_warning(k3s, K3S_WARNING_OPTIONS,
                       "k3s has flannel-iface and no node-ip, so it cannot start while %s has a "
                       "virtual IP: sudo agentctl doctor has the fix",
                       wanted.interface);
    else
        end_warning(k3s, K3S_WARNING_OPTIONS);
    return true;
}

/* Configures k3s, unless it predates Covey (*@as_it_is). Returns false if k3s cannot be run. */
static bool prepare_k3s(struct k3s_installer *k3s, bool *as_it_is)
{
    struct err err;

    *as_it_is = access(K3S_CONFIG, F_OK) != 0 && access(k3s->mark, F_OK) == 0;
    if (k3s->systemd ? !run_systemctl("cat", k3s->unit, &err) : access(K3S_PROGRAM, X_OK) != 0) {
        report_state(k3s, "! k3s is not installed: sudo agentctl software install k3s");
        return false;
    }
    if (check_wrong_role(k3s))
        return false;
    if (k3s->options_fine && !*as_it_is && is_configured(k3s))
        return true;
    k3s->options_fine = check_options(k3s, *as_it_is) && !*as_it_is;
    if (!k3s->options_fine ||
        (keep_node_name(k3s, &err) && (is_configured(k3s) || install_config(k3s, &err))))
        return true;
    report_state(k3s, "! k3s cannot be configured: %s", err.text);
    return false;
}

/* Returns true if k3s is ready. Otherwise starts its unit, and describes a failure in @problem. */
static bool ensure_unit(const struct k3s_installer *k3s, char problem[SHIMMED_PROBLEM_MAX])
{
    const char *const start[] = {"systemctl", "enable", "--now", "--no-block", k3s->unit, NULL};
    struct err err;

    if (run_systemctl("is-active", k3s->unit, NULL))
        return true;
    if (child_call(start, "", COMMAND_MS, &err) != ERR_NONE)
        shorten_format(problem, SHIMMED_PROBLEM_MAX, "k3s cannot be started: %s", err.text);
    return false;
}

/* Like ensure_unit, for a shim. A k3s that predates Covey is only monitored, because no unit
 * records its arguments. */
static bool ensure_shim(struct k3s_installer *k3s, bool as_it_is, char problem[SHIMMED_PROBLEM_MAX])
{
    bool ready = as_it_is ? os_shimmed_is_running() : os_shimmed_ensure(&k3s->shimmed);

    snprintf(problem, SHIMMED_PROBLEM_MAX, "%s",
             as_it_is ? "the previous k3s is not running: start it, or hand it over with an empty "
                        "file " K3S_CONFIG
                      : k3s->shimmed.problem);
    return ready;
}

/* Puts the datastore in K3S_RESTORE_DIR in place; k3s must be stopped. The whole server directory
 * is set aside, because k3s refuses to start with certificates that are newer than its datastore.
 * After a power cut it continues where it was. */
static int install_datastore(const struct k3s_installer *k3s, struct err *err)
{
    static const char server[] = K3S_RESTORE_DIR "/server",
                      password[] = K3S_RESTORE_DIR "/password";
    const char *const argv[] = {TRANSIENT_UNIT, "install",         "-D", "-m", "600",
                                password,       K3S_NODE_PASSWORD, NULL};
    char aside[PATH_MAX], now[32];
    int rc = os_storage_aside_path(K3S_SERVER_DIR, aside, err);

    /* The datastore has a hash of the node's password, and rejects a node with another one. */
    if (rc == ERR_NONE && access(password, F_OK) == 0)
        rc = child_call(k3s->systemd ? argv : argv + TRANSIENT_UNIT_ARGS, "", COMMAND_MS, err);
    snprintf(now, sizeof now, "%lld\n", (long long)os_clock_wall_ms());
    if (rc == ERR_NONE && access(server, F_OK) == 0)
        rc = os_file_replace(AT_FDCWD, K3S_RESTORE_DIR "/server/" K3S_RESTORED, now, strlen(now),
                             0600, OS_DURABLE, err);
    if (rc != ERR_NONE)
        return rc;
    if (access(server, F_OK) == 0 && ((rename(K3S_SERVER_DIR, aside) != 0 && errno != ENOENT) ||
                                      rename(server, K3S_SERVER_DIR) != 0))
        return err_errno(err, ERR_IO, errno, "replace " K3S_SERVER_DIR);
    sync();
    if ((unlink(password) != 0 && errno != ENOENT) || rmdir(K3S_RESTORE_DIR) != 0)
        return err_errno(err, ERR_IO, errno, "remove " K3S_RESTORE_DIR);
    return ERR_NONE;
}

/* Returns false while a restored datastore is waiting to be put in place. */
static bool finish_restore(struct k3s_installer *k3s, bool as_it_is)
{
    struct err err;

    if (!is_server(k3s) || access(K3S_RESTORE_DIR, F_OK) != 0)
        return true;
    if (k3s->systemd ? run_systemctl("stop", k3s->unit, NULL)
        : as_it_is   ? !os_shimmed_is_running()
                     : os_shimmed_stop(&k3s->shimmed)) {
        if (install_datastore(k3s, &err) == ERR_NONE)
            return true;
        report_state(k3s, "! k3s cannot be restored: %s", err.text);
    } else if (as_it_is && !k3s->systemd) {
        report_state(k3s, "! stop k3s, so that its restored datastore can be put in place");
    } else {
        report_state(k3s, "! k3s is being stopped, to start from its restored datastore");
    }
    return false;
}

/* Restarts k3s in time to renew its certificates, and warns if they expire soon anyway. A k3s that
 * Covey does not configure is left to its owner. Returns true after a restart. */
static bool renew_certificates(struct k3s_installer *k3s, time_t now)
{
    const char *const restart[] = {"systemctl", "--no-block", "try-restart", k3s->unit, NULL};
    char date[RFC3339_TEXT];

    os_certificates_read(&k3s->certificates, is_server(k3s));
    if (k3s->options_fine &&
        certificates_expire_within(&k3s->certificates, now, CERTIFICATES_RENEW_DAYS) &&
        os_certificates_may_restart(k3s->shimmed.run_dir, now)) {
        report_state(k3s, "! k3s is restarting to renew its certificates");
        if (k3s->systemd)
            (void)child_call(restart, "", COMMAND_MS, NULL); /* the warning follows a failure */
        else
            (void)os_shimmed_stop(&k3s->shimmed);
        return true;
    }
    rfc3339_format(k3s->certificates.expires * RFC3339_SECOND, 0, date);
    if (certificates_expire_within(&k3s->certificates, now, CERTIFICATES_WARN_DAYS))
        report_warning(k3s, K3S_WARNING_CERTIFICATES,
                       "the certificates of k3s expire on %.10s: restart %s to renew them", date,
                       k3s->systemd ? k3s->unit : "k3s");
    else
        end_warning(k3s, K3S_WARNING_CERTIFICATES);
    return false;
}

/* Checks k3s once. Returns the milliseconds until the next check. */
static int check_k3s(struct k3s_installer *k3s)
{
    time_t now = time(NULL);
    char problem[SHIMMED_PROBLEM_MAX] = "";
    bool as_it_is;
    int pause = install_version(k3s);

    if (pause > 0)
        return pause;
    if (!prepare_k3s(k3s, &as_it_is))
        return RUNNING_POLL_MS;
    if (!finish_restore(k3s, as_it_is))
        return STARTING_POLL_MS;
    if (k3s->systemd ? ensure_unit(k3s, problem) : ensure_shim(k3s, as_it_is, problem)) {
        k3s->since = 0;
        if (renew_certificates(k3s, now))
            return RUNNING_POLL_MS;
        report_state(k3s, as_it_is ? "as it is" : "ok");
        return RUNNING_POLL_MS;
    }
    if (k3s->since == 0 || now < k3s->since)
        k3s->since = now;
    if (problem[0] != '\0')
        report_state(k3s, "! %s", problem);
    else if (now - k3s->since < START_S)
        report_state(k3s, "! k3s is starting");
    else if (k3s->systemd)
        report_state(k3s, "! k3s does not start: journalctl -u %s -n 50", k3s->unit);
    else
        report_state(k3s, "! k3s does not start: agentctl logs k3s");
    return STARTING_POLL_MS;
}

/* Writes the path of the program @name in the same directory as @own. */
static void find_sibling(const char *own, const char *name, char path[4096])
{
    const char *slash = strrchr(own, '/');

    snprintf(path, 4096, "%.*s/%s", slash != NULL ? (int)(slash - own) : 1,
             slash != NULL ? own : ".", name);
}

int main(int argc, char **argv)
{
    struct pollfd agent = {.fd = STDIN_FILENO, .events = POLLIN};
    bool server = argc == 8 && strcmp(argv[1], "server") == 0;
    struct k3s_installer k3s;

    if (argc != 8 || (!server && strcmp(argv[1], "agent") != 0)) {
        fprintf(stderr,
                "usage: agent-k3s server|agent CONFIG HASH VERSION go|wait RUN_DIR STATE_DIR\n");
        return 2;
    }
    k3s = (struct k3s_installer){
        .systemd = access("/run/systemd/system", F_OK) == 0, /* sd_booted(3) */
        .shimmed = {.shim = k3s.shim,
                    .run_dir = argv[6],
                    .state_dir = argv[7],
                    .role = argv[1],
                    .hash = argv[3]},
        .unit = server ? "k3s.service" : "k3s-agent.service",
        .other = server ? "k3s-agent.service" : "k3s.service",
        .mark = server ? K3S_TOKEN : "/var/lib/rancher/k3s/agent/client-ca.crt",
        .given = argv[2],
        .version = argv[4],
        .may_install = strcmp(argv[5], "go") == 0};
    snprintf(k3s.config, sizeof k3s.config, "%s", k3s.given);
    find_sibling(argv[0], "agent-software", k3s.installer);
    find_sibling(argv[0], "agent-shim", k3s.shim);
    while (poll(&agent, 1, check_k3s(&k3s)) == 0 || errno == EINTR)
        continue;
    return 0;
}
