#include "agent/network/certificates/helper/os_lego.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/desired.h"
#include "agent/network/certificates/entries.h"
#include "agent/network/certificates/helper/lego_log.h"
#include "agent/network/certificates/job.h"
#include "agent/supervisor/process/os_files.h"
#include "agent/supervisor/process/os_users.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/encoding.h"

#define USER (OS_USERS_FIRST - 1)
#define WORDS_MAX (DESIRED_SECRET_KEYS_MAX + DESIRED_HOSTS_MAX + 16)
#define LOG_MAX ((size_t)1 << 20)
#define ERROR_MAX 101 /* what the status has room for */
#define SHORT_MAX 256 /* bytes of a mail address or a URL */
#define CHECK_MS 30000
#define SERVER_CA "server-ca.pem"
#define ACCOUNT_KEY "account.key"

/* The runs of lego. Version 5 has other options than version 4, and takes them after the command.
 */
enum step { STEP_HELP, STEP_ORDER_4, STEP_ORDER_5, STEP_REGISTER, STEP_CHANGE_KEY };

struct order {
    const char *request; /* the lines of job.h */
    const char *key;     /* of the account */
    char work[PATH_MAX]; /* lego's folder */
    struct text output;  /* of the last run, without secrets */
    int64_t retry;
};

struct words { /* starts as {0} */
    char *items[WORDS_MAX + 1];
    size_t count;
    bool failed;
};

__attribute__((format(printf, 2, 3))) static void add(struct words *words, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    if (words->count < WORDS_MAX && vasprintf(&words->items[words->count], format, args) >= 0)
        words->count++;
    else
        words->failed = true;
    words->items[words->count] = NULL;
    va_end(args);
}

static void free_words(struct words *words)
{
    while (words->count > 0)
        free(words->items[--words->count]);
}

/* Adds "--OPTION=VALUE" for each line of @name. */
static void add_options(struct words *args, const char *request, const char *name,
                        const char *option)
{
    size_t len;

    for (const char *value; (value = job_next(&request, name, &len)) != NULL;)
        add(args, "--%s=%.*s", option, (int)len, value);
}

static bool has(const char *request, const char *name)
{
    size_t len;

    return job_next(&request, name, &len) != NULL;
}

/* For HTTP-01 lego only writes a file that nobody reads: every node's reverse proxy can compute the
 * answer. */
static void add_order_options(const char *request, enum step step, struct words *args)
{
    add(args, "--%s=route", step == STEP_ORDER_4 ? "filename" : "cert.name");
    add_options(args, request, "host", "domains");
    add_options(args, request, "provider", "dns");
    add_options(args, request, "resolver", "dns.resolvers");
    if (has(request, "unchecked") && step == STEP_ORDER_4) {
        add(args, "--dns.disable-cp");
    } else if (has(request, "unchecked")) {
        add(args, "--dns.propagation.disable-ans");
        add(args, "--dns.propagation.disable-rns");
    }
    if (!has(request, "provider")) {
        add(args, "--http");
        add(args, "--http.webroot=.");
    }
}

/* lego ends with this process, and both of its outputs are read. */
static void make_arguments(const char *request, enum step step, struct words *args)
{
    static const char *const commands[] = {[STEP_HELP] = "run --help",
                                           [STEP_ORDER_4] = "--accept-tos",
                                           [STEP_ORDER_5] = "run --accept-tos",
                                           [STEP_REGISTER] = "accounts register --accept-tos",
                                           [STEP_CHANGE_KEY] =
                                               ("accounts keyrollover --private-key=" ACCOUNT_KEY)};

    add(args, "sh");
    add(args, "-c");
    add(args, "exec setpriv --no-new-privs --pdeathsig KILL lego %s \"$@\" 2>&1", commands[step]);
    add(args, "sh");
    if (step == STEP_HELP)
        return;
    add(args, "--path=.");
    add(args, "--key-type=ec256");
    add_options(args, request, "server", "server");
    add_options(args, request, "email", "email");
    if (step == STEP_ORDER_4 || step == STEP_ORDER_5)
        add_order_options(request, step, args);
    if (step == STEP_ORDER_4)
        add(args, "run");
}

/* Returns the index of the first variable of the DNS provider's secret. */
static size_t make_environment(const char *request, struct words *env)
{
    size_t first;
    size_t len;

    add(env, "PATH=" CHILD_PATH);
    add(env, "LEGO_LOG_FORMAT=text"); /* in version 5, an error is then one line */
    if (has(request, "ca"))
        add(env, "LEGO_CA_CERTIFICATES=" SERVER_CA);
    first = env->count;
    for (const char *value; (value = job_next(&request, "env", &len)) != NULL;) {
        char *plain = malloc(len + 1);
        size_t size = 0;

        if (plain == NULL || !base64_decode(BASE64_STANDARD, value, len, plain, len, &size))
            env->failed = true;
        while (!env->failed && size > 0 && strchr("\r\n", plain[size - 1]) != NULL)
            size--; /* of a token that was saved as a file */
        if (!env->failed)
            add(env, "%.*s", (int)size, plain);
        free(plain);
    }
    return first;
}

/* ---- files ---- */

static int write_file(const char *folder, const char *name, const char *text, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/%s", folder, name);

    if (rc == ERR_NONE)
        rc = os_folder_make_parents(path, 0700, false, err);
    if (rc == ERR_NONE)
        rc = os_file_replace(AT_FDCWD, path, text, strlen(text), 0600, OS_VOLATILE, err);
    return rc;
}

/* Puts the key where lego looks for it. Version 4 registers it, and the CA answers with the account
 * that it has for that key already (RFC 8555, section 7.3.1). Version 5 looks the account up. */
static int write_account(const struct order *order, enum step step, struct err *err)
{
    char server[SHORT_MAX];
    char email[SHORT_MAX];
    char name[4 * SHORT_MAX];
    char *host = strstr(job_get(order->request, "server", server, sizeof server), "://");
    int rc;

    if (host == NULL)
        return err_set(err, ERR_INVALID, "the request names no ACME server");
    host += strlen("://");
    host[strcspn(host, "/")] = '\0';
    for (char *colon = host; (colon = strchr(colon, ':')) != NULL;)
        *colon = '_';
    job_get(order->request, "email", email, sizeof email);
    snprintf(name, sizeof name, "accounts/%s/%s/%s%s.key", host, email,
             step == STEP_ORDER_4 ? "keys/" : "", email);
    rc = write_file(order->work, name, order->key, err);
    snprintf(name, sizeof name, "accounts/%s/%s/account.json", host, email);
    if (rc == ERR_NONE && step == STEP_ORDER_5) {
        char json[2 * SHORT_MAX + 32];

        snprintf(json, sizeof json, "{\"id\": \"%s\", \"email\": \"%s\"}\n", email, email);
        rc = write_file(order->work, name, json, err);
    }
    return rc;
}

static int prepare_folder(const struct order *order, enum step step, struct err *err)
{
    const char *work = order->work;
    struct text ca = {0};
    int rc = os_folder_remove(work, err);

    job_join(order->request, "ca", '\n', &ca);
    if (rc == ERR_NONE)
        rc = os_folder_make(work, 0700, 0755, err);
    if (rc == ERR_NONE && step == STEP_REGISTER)
        rc = write_file(work, ACCOUNT_KEY, order->key, err);
    else if (rc == ERR_NONE && step != STEP_HELP)
        rc = write_account(order, step, err);
    if (rc == ERR_NONE && ca.size > 0)
        rc = write_file(work, SERVER_CA, ca.data, err);
    text_free(&ca);
    return rc == ERR_NONE ? os_folder_give(work, USER, USER, NULL, err) : rc;
}

static int append_result(const char *work, const char *suffix, struct text *pem, struct err *err)
{
    char path[PATH_MAX];
    struct text file = {0};
    int rc = os_path_format(path, err, "%s/certificates/route.%s", work, suffix);

    if (rc == ERR_NONE)
        rc = os_file_read(AT_FDCWD, path, O_NOFOLLOW, ENTRY_TEXT_MAX, &file, err);
    if (rc == ERR_NONE)
        text_put(pem, "%s\n", file.data);
    text_free(&file);
    return rc;
}

/* ---- programs ---- */

static int install_lego(const char *request, struct err *err)
{
    char program[PATH_MAX];
    char state[PATH_MAX];
    char why[ERROR_MAX];
    const char *const find[] = {"sh", "-c", "PATH=" CHILD_PATH " command -v lego", NULL};
    const char *const install[] = {job_get(request, "packages", program, sizeof program), "install",
                                   job_get(request, "state", state, sizeof state), "lego", NULL};
    const struct child_spec spec = {
        .argv = install, .output_max = LOG_MAX, .timeout_ms = JOB_INSTALL_MS};
    struct child_result result;
    int rc;

    if (child_call(find, "", CHECK_MS, NULL) == ERR_NONE)
        return ERR_NONE;
    rc = child_run(&spec, &result, err);
    if (rc != ERR_NONE)
        return err_wrap(err, "install lego");
    if (!text_ends_with(result.output, "ready\n")) {
        job_get(result.output, "blocked", why, sizeof why);
        rc = err_set(err, ERR_IO, "%s",
                     why[0] != '\0' ? why : "lego cannot be installed: try sudo apt install lego");
    }
    child_result_free(&result);
    return rc;
}

static int run_lego(struct order *order, enum step step, struct err *err)
{
    struct words args = {0};
    struct words env = {0};
    size_t secrets = make_environment(order->request, &env);
    const struct child_spec spec = {.argv = (const char *const *)args.items,
                                    .env = (const char *const *)env.items,
                                    .cwd = order->work,
                                    .input = "y\n", /* it asks before it changes a key */
                                    .input_size = 2,
                                    .set_ids = true,
                                    .uid = USER,
                                    .gid = USER,
                                    .output_max = LOG_MAX,
                                    .timeout_ms = JOB_ORDER_MS};
    struct child_result result;
    char why[ERROR_MAX];
    int rc = ERR_NOMEM;

    make_arguments(order->request, step, &args);
    text_truncate(&order->output, 0);
    if (args.failed || env.failed)
        err_set(err, rc, "lego's arguments cannot be made");
    else
        rc = child_run(&spec, &result, err);
    if (rc == ERR_NONE) {
        order->retry = lego_log_find_retry(result.output, os_clock_wall_ms() / 1000);
        lego_log_redact(result.output, spec.env + secrets);
        lego_log_find_error(result.output, why, sizeof why);
        (void)write_file(order->work, "../lego.log", result.output, NULL);
        text_put(&order->output, "%s", result.output);
        if (result.status != 0)
            rc = err_set(err, ERR_IO, "%s", why);
        child_result_free(&result);
    }
    free_words(&args);
    free_words(&env);
    return rc;
}

static bool has_printed(const struct order *order, const char *words)
{
    return order->output.size > 0 && strstr(order->output.data, words) != NULL;
}

static int run_afresh(struct order *order, enum step step, struct err *err)
{
    int rc = prepare_folder(order, step, err);

    return rc == ERR_NONE ? run_lego(order, step, err) : rc;
}

/* Debian's lego calls its version "dev", so its options tell which it is. Version 5 registers only
 * a key of its own, which is then replaced by the cluster's (RFC 8555, section 7.3.5). */
static int run_steps(struct order *order, struct err *err)
{
    int rc = run_afresh(order, STEP_HELP, err);

    if (rc != ERR_NONE)
        return rc;
    if (!has_printed(order, "--cert.name"))
        return run_afresh(order, STEP_ORDER_4, err);
    rc = run_afresh(order, STEP_ORDER_5, err);
    if (rc == ERR_NONE || !has_printed(order, "urn:ietf:params:acme:error:accountDoesNotExist"))
        return rc;
    rc = run_afresh(order, STEP_REGISTER, err);
    if (rc == ERR_NONE)
        rc = run_lego(order, STEP_CHANGE_KEY, err);
    return rc == ERR_NONE ? run_afresh(order, STEP_ORDER_5, err) : rc;
}

int os_lego_order(const char *request, const char *account_key, struct text *pem, int64_t *retry,
                  struct err *err)
{
    struct order order = {.request = request, .key = account_key};
    char run[PATH_MAX];
    int rc = os_files_in_memory(job_get(request, "run", run, sizeof run), err);

    *retry = 0;
    if (rc == ERR_NONE)
        rc = os_path_format(order.work, err, "%s/acme/work", run);
    if (rc == ERR_NONE)
        rc = install_lego(request, err);
    if (rc != ERR_NONE)
        return rc;
    rc = run_steps(&order, err);
    if (rc == ERR_NONE)
        rc = append_result(order.work, "crt", pem, err);
    if (rc == ERR_NONE)
        rc = append_result(order.work, "key", pem, err);
    *retry = order.retry;
    text_free(&order.output);
    (void)os_folder_remove(order.work, NULL);
    return rc;
}
