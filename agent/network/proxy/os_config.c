#include "agent/network/proxy/os_config.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/network/proxy/os_runtime.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "proto/base/shorten.h"

#define PATH_MAX_BYTES 4352
#define CHECK_MS 20000 /* for haproxy -c, on a busy Pi */
#define REFUSED_FILE "refused.txt"
#define CONFIG_FILE "haproxy.cfg"
#define TRIAL_FILE "trial.cfg" /* loads certificates and nothing else, which is quick */

static const char trial[] = "global\n    httpclient.ssl.verify none\n"
                            "frontend trial\n    timeout client 1s\n"
                            "    bind 127.0.0.1:1 ssl crt-list tls.lst strict-sni\n";

/* Replaces the file instead of overwriting it: it may be a hard link into a previous folder. */
static int write_file(const char *folder, const char *name, const char *text, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/%s", folder, name);

    if (rc != ERR_NONE)
        return rc;
    return os_file_replace(AT_FDCWD, path, text, strlen(text), 0600, OS_VOLATILE, err);
}

/* Each process has its own socket name, because the next HAProxy would take over a socket that its
 * configuration names too. */
static int write_socket(const char *folder, uint32_t number, struct err *err)
{
    char text[128];

    snprintf(text, sizeof text,
             "global\n    stats socket unix@%u" OS_RUNTIME_SOCKET
             " mode 600 level admin expose-fd listeners\n",
             (unsigned)number);
    return write_file(folder, OS_CONFIG_SOCKET, text, err);
}

/* Rewrites "…: [ALERT] (424) : config : …" without the pid, so that the message stays the same. */
static int explain_rejection(struct err *err)
{
    char text[ERR_TEXT_MAX];
    const char *why = strstr(err->text, "[ALERT]");

    why = why != NULL ? strstr(why, ") : ") : NULL;
    snprintf(text, sizeof text, "%s", why != NULL ? why + strlen(") : ") : err->text);
    return err_set(err, ERR_INVALID, "HAProxy rejects its configuration: %s", text);
}

static int validate_config(const char *folder, const char *file, struct err *err)
{
    const char *const argv[] = {"haproxy",        "-c", "-C", folder, "-f",
                                OS_CONFIG_SOCKET, "-f", file, NULL};
    int rc = child_call(argv, "", CHECK_MS, err);

    if (rc == ERR_NOTFOUND)
        return err_set(err, rc, "haproxy not found: apt install haproxy");
    return rc == ERR_IO ? explain_rejection(err) : rc;
}

/* ---- certificates ---- */

/* Records a rejected certificate. HAProxy's reason is the part of @why after the last " : ". */
static int record_rejection(const char *folder, const char *certificate, const char *why,
                            struct err *err)
{
    char text[ERR_TEXT_MAX];
    const char *last = why;

    for (const char *next; (next = strstr(last, " : ")) != NULL;)
        last = next + strlen(" : ");
    shorten_format(text, sizeof text, "HAProxy refuses the certificate of the Route %.*s: %s",
                   (int)strcspn(certificate, "."), certificate, last);
    return write_file(folder, REFUSED_FILE, text, err);
}

/* Falls back to the certificate that the previous HAProxy started with. */
static bool reuse_certificate(const char *folder, const char *former, const char *certificate)
{
    char from[PATH_MAX_BYTES];
    char to[PATH_MAX_BYTES];
    struct err err;

    snprintf(from, sizeof from, "%s/%s", former, certificate);
    snprintf(to, sizeof to, "%s/%s", folder, certificate);
    return unlink(to) == 0 && link(from, to) == 0 &&
           validate_config(folder, TRIAL_FILE, &err) == ERR_NONE;
}

/* Lists @count certificates from @first on, and has HAProxy load them. */
static int validate_certificates(const char *folder, const struct proxy_certificate *first,
                                 size_t count, struct err *err)
{
    struct text list = {0};
    int rc;

    text_put(&list, "%s", "");
    for (size_t i = 0; i < count; i++)
        proxy_certificate_put_line(&first[i], PROXY_FOR_HOME, &list);
    rc = list.failed ? err_set(err, ERR_NOMEM, "write %s", folder)
                     : write_file(folder, proxy_file_name(PROXY_FILE_TLS), list.data, err);
    text_free(&list);
    return rc == ERR_NONE ? validate_config(folder, TRIAL_FILE, err) : rc;
}

/* Lists in @good the certificates that HAProxy accepts. The batches double while they pass, and a
 * batch that fails is halved, so few runs of HAProxy find a bad certificate among many. */
static int sort_certificates(const char *folder, const char *former,
                             const struct proxy_config *config, struct text good[PROXY_AUDIENCES],
                             struct err *err)
{
    size_t batch = config->certificate_count;

    for (size_t done = 0; done < config->certificate_count;) {
        const struct proxy_certificate *first = &config->certificates[done];
        size_t left = config->certificate_count - done;
        size_t count = batch < left ? batch : left;
        int rc = validate_certificates(folder, first, count, err);
        bool accepted = rc == ERR_NONE;

        batch = accepted ? 2 * count : (count + 1) / 2;
        if (rc == ERR_INVALID && count > 1)
            continue;
        if (rc == ERR_INVALID) {
            accepted = reuse_certificate(folder, former, first->name);
            rc = record_rejection(folder, first->name, err->text, err);
        }
        if (rc != ERR_NONE)
            return rc;
        for (size_t i = 0; accepted && i < count; i++)
            for (enum proxy_audience audience = 0; audience < PROXY_AUDIENCES; audience++)
                proxy_certificate_put_line(&first[i], audience, &good[audience]);
        done += count;
    }
    return ERR_NONE;
}

/* Leaves out the certificates that HAProxy rejects. */
static int try_certificates(const char *folder, const char *former,
                            const struct proxy_config *config, struct err *err)
{
    struct text good[PROXY_AUDIENCES] = {{0}};
    int rc = write_file(folder, TRIAL_FILE, trial, err);

    if (rc == ERR_NONE)
        rc = sort_certificates(folder, former, config, good, err);
    for (int i = 0; i < PROXY_AUDIENCES; i++) {
        const char *name = proxy_file_name((enum proxy_file)(PROXY_FILE_TLS + i));

        text_put(&good[i], "%s", "");
        if (rc == ERR_NONE)
            rc = good[i].failed ? err_set(err, ERR_NOMEM, "write %s", folder)
                                : write_file(folder, name, good[i].data, err);
        text_free(&good[i]);
    }
    return rc == ERR_NONE ? validate_config(folder, CONFIG_FILE, err) : rc;
}

int os_config_write(const char *folder, uint32_t number, const struct proxy_config *config,
                    struct err *err)
{
    int rc = write_socket(folder, number, err);

    if (rc == ERR_NONE)
        rc = write_file(folder, REFUSED_FILE, "", err);
    for (int i = 0; i < PROXY_FILES && rc == ERR_NONE; i++)
        rc = write_file(folder, proxy_file_name((enum proxy_file)i), config->files[i].data, err);
    for (size_t i = 0; i < config->certificate_count && rc == ERR_NONE; i++)
        rc = write_file(folder, config->certificates[i].name, config->certificates[i].text, err);
    return rc;
}

int os_config_check(const char *folder, const char *former, const struct proxy_config *config,
                    struct err *err)
{
    int rc = validate_config(folder, CONFIG_FILE, err);

    return rc == ERR_INVALID && config->certificate_count > 0
               ? try_certificates(folder, former, config, err)
               : rc;
}

void os_config_read_rejection(const char *folder, struct err *err)
{
    char path[PATH_MAX_BYTES];
    char text[ERR_TEXT_MAX] = "";

    snprintf(path, sizeof path, "%s/" REFUSED_FILE, folder);
    (void)os_file_read_into(AT_FDCWD, path, 0, text, sizeof text);
    err_set(err, ERR_NONE, "%s", text);
}
