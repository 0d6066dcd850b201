/* notify-smtp: sends mails for notification-service. It reads one request a line on standard input,
 *     {"id":"payment_success-17","to":"alice@example.com","text":"Payment successful for order
 * #17"} and answers each by a line on standard output: {"id":"...","result":"sent"}, or "later" or
 * "refused" with a "reason". It ends when its input does.
 *
 *     SMTP_URL            smtp://HOST[:PORT] or smtps://HOST[:PORT] (smtp://127.0.0.1:25)
 *     SMTP_FROM           the sender's address (orders@localhost)
 *     SMTP_TLS            STARTTLS: none, try or required (try). "try" accepts any certificate,
 *                         but with SMTP_USER it means "required", to protect the password
 *     SMTP_CA_FILE        certificates to trust in place of the system's
 *     SMTP_USER           the login; without it, none
 *     SMTP_PASSWORD_FILE  a file whose first line is the password
 *     SMTP_TIMEOUT        seconds for one mail (30) */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <curl/curl.h>

#include "workloads/lib/emit.h"
#include "workloads/lib/env.h"
#include "workloads/lib/mail/smtp.h"
#include "workloads/lib/scan.h"
#include "workloads/lib/out.h"

#define LINE_LIMIT 4096
#define PASSWORD_MAX 256

struct mailer {
    struct smtp *smtp;
    const char *from;
};

struct request {
    char id[128];
    char to[255];
    char text[512];
};

static bool read_request(const char *line, size_t len, struct request *request)
{
    const struct scan_text texts[] = {{"id", request->id, sizeof request->id},
                                      {"to", request->to, sizeof request->to},
                                      {"text", request->text, sizeof request->text},
                                      {0}};

    memset(request, 0, sizeof *request);
    return scan_texts((struct span){line, len}, texts) && request->id[0] != '\0' &&
           request->to[0] != '\0';
}

/* Sends; returns "sent", "later" or "refused". */
static const char *send_mail(struct mailer *mailer, const struct request *request,
                             char reason[SMTP_REASON_MAX])
{
    static const char *const results[] = {
        [SMTP_SENT] = "sent", [SMTP_LATER] = "later", [SMTP_REFUSED] = "refused"};
    char id[sizeof request->id + sizeof "@orders.covey"];
    const struct mail mail = {.from = mailer->from,
                              .to = request->to,
                              .id = id,
                              .subject = request->text,
                              .body = request->text,
                              .date = time(NULL)};

    /* The same in every repeat, so that mail programs show one. */
    snprintf(id, sizeof id, "%s@orders.covey", request->id);
    for (char *c = id; (c = strpbrk(c, " <>")) != NULL;)
        *c = '_';
    return results[smtp_send(mailer->smtp, &mail, reason)];
}

static int answer_line(const struct request *request, const char *result, const char *reason)
{
    char storage[LINE_LIMIT];
    struct out o;

    out_init(&o, storage, sizeof storage, 0);
    emit_object(&o);
    emit_key_string(&o, "id", request->id);
    emit_key_string(&o, "result", result);
    if (strcmp(result, "sent") != 0)
        emit_key_string(&o, "reason", reason);
    emit_object_end(&o);
    out_char(&o, '\n');
    return fwrite(o.data, 1, o.len, stdout) == o.len && fflush(stdout) == 0 ? 0 : -1;
}

static void read_password(struct env *env, char password[PASSWORD_MAX])
{
    const char *path = env_string(env, "SMTP_PASSWORD_FILE", NULL);
    FILE *f;

    password[0] = '\0';
    if (path == NULL)
        return;
    f = fopen(path, "re");
    if (f == NULL || fgets(password, PASSWORD_MAX, f) == NULL)
        env_problem(env, "SMTP_PASSWORD_FILE", "a file with a password in its first line");
    if (f != NULL)
        fclose(f);
    password[strcspn(password, "\r\n")] = '\0';
}

static int configure(struct mailer *mailer, struct env *env)
{
    static const char *const tls[] = {"none", "try", "required", NULL};
    const char *url = env_string(env, "SMTP_URL", "smtp://127.0.0.1:25");
    char password[PASSWORD_MAX];
    const struct smtp_config config = {
        .url = url,
        .user = env_string(env, "SMTP_USER", NULL),
        .password = password,
        .ca_file = env_string(env, "SMTP_CA_FILE", NULL),
        .tls = (enum smtp_tls)env_choice(env, "SMTP_TLS", tls, SMTP_TLS_TRY),
        .timeout_s = (long)env_int(env, "SMTP_TIMEOUT", 30, 1, 50)};
    int status;

    mailer->from = env_string(env, "SMTP_FROM", "orders@localhost");
    read_password(env, password);
    if (strncmp(url, "smtp://", 7) != 0 && strncmp(url, "smtps://", 8) != 0)
        env_problem(env, "SMTP_URL", "smtp://HOST[:PORT] or smtps://HOST[:PORT]");
    if (!mail_address_valid(mailer->from) || strchr(mailer->from, '@') == NULL)
        env_problem(env, "SMTP_FROM", "an address as name@domain");
    status = env_check(env, "notify-smtp");
    if (status != 0)
        return status;
    mailer->smtp = smtp_open(&config);
    if (mailer->smtp != NULL)
        return 0;
    fprintf(stderr, "notify-smtp: out of memory\n");
    return 1;
}

static int serve(struct mailer *mailer)
{
    char *line = NULL;
    size_t size = 0;
    ssize_t len;
    int status = 0;

    while (status == 0 && (len = getline(&line, &size, stdin)) > 0) {
        char reason[SMTP_REASON_MAX] = "the request is not well-formed";
        struct request request;
        const char *result = "refused";
        if (read_request(line, (size_t)len, &request))
            result = send_mail(mailer, &request, reason);
        if (answer_line(&request, result, reason) != 0)
            status = 1;
    }
    free(line);
    return status;
}

int main(void)
{
    struct mailer mailer = {0};
    struct env env;
    int status;

    env_init(&env);
    if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
        fprintf(stderr, "notify-smtp: libcurl cannot start\n");
        return 1;
    }
    status = configure(&mailer, &env);
    if (status == 0)
        status = serve(&mailer);
    smtp_close(mailer.smtp);
    curl_global_cleanup();
    return status;
}
