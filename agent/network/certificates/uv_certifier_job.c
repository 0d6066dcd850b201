/* Runs agent-cert, and takes its result into the entries. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/network/certificates/job.h"
#include "agent/network/certificates/uv_certifier.h"
#include "agent/supervisor/instance/instance_secret.h"
#include "agent/sys/os_clock.h"
#include "proto/base/encoding.h"
#include "proto/base/rfc3339.h"
#include "proto/base/shorten.h"

#define SIGN_MS 60000
#define RETRY_MS 10000     /* after a job that did not involve another CA */
#define BUFFER_BYTES 16384 /* reserved, because growing would leave copies of keys behind */

/* ---- requests ---- */

/* Appends the secret of the DNS provider, if there is one. */
static bool put_variables(const struct certifier *certifier, const struct desired *desired,
                          struct text *out)
{
    const struct desired_acme *acme = desired_certificates(desired).acme;
    const struct desired_secret *secret = NULL;

    if (acme != NULL && acme->dns != NULL && acme->dns->secret != NULL)
        secret = desired_secret(desired, acme->dns->secret);
    for (size_t i = 0; secret != NULL && i < secret->data.count; i++) {
        const char *name = secret->data.pairs[i].name;
        char text[1024];
        char *variable = NULL;

        snprintf(text, sizeof text, "%s=${secret:%s/%s}", name, secret->name, name);
        if (instance_secret_text(&certifier->self->identity, desired, text, &variable, NULL) !=
                ERR_NONE ||
            variable == NULL)
            return false;
        text_put(out, "env ");
        if (text_reserve(out, BASE64_TEXT(strlen(variable))))
            out->size +=
                base64_encode(BASE64_STANDARD, variable, strlen(variable), out->data + out->size);
        text_put(out, "\n");
        instance_secret_free(variable);
    }
    return true;
}

bool certifier_opens_secret(const struct certifier *certifier, const struct desired *desired)
{
    struct text text = {0};
    bool opens = put_variables(certifier, desired, &text);

    entries_wipe(&text);
    return opens;
}

/* The secret derives from the cluster key, so every holder of that key creates the same CA: on both
 * sides of a partition, and after all cards were restored from a backup. */
static void put_authority(const struct certifier *certifier, const struct desired *desired,
                          struct text *out)
{
    char generation[16];
    uint8_t secret[KEYS_DERIVED];
    char text[BASE64_TEXT(KEYS_DERIVED)];

    snprintf(generation, sizeof generation, "%u",
             (unsigned)desired_certificates(desired).generation);
    keys_derive(certifier->cluster->seed, "covey certificates", generation, strlen(generation),
                secret);
    base64_encode(BASE64_STANDARD, secret, sizeof secret, text);
    job_put(out, "secret", text);
    keys_wipe(secret, sizeof secret);
    keys_wipe(text, sizeof text);
}

static void put_order(const struct certifier *certifier, const struct desired *desired,
                      const struct desired_route *route, struct text *out)
{
    const struct desired_acme *acme = wanted_acme(desired, route);

    job_put(out, "email", acme->email);
    job_put(out, "server", acme->server != NULL ? acme->server : DESIRED_ACME_SERVER);
    job_put(out, "ca", acme->server_ca);
    job_put(out, "state", certifier->self->config->state_dir);
    job_put(out, "run", certifier->self->config->run_dir);
    job_put(out, "packages", certifier->packages);
    if (acme->dns == NULL)
        return;
    job_put(out, "provider", acme->dns->provider);
    job_put(out, "unchecked", acme->dns->skip_propagation_check ? "1" : NULL);
    for (size_t i = 0; acme->dns->resolvers != NULL && acme->dns->resolvers[i] != NULL; i++)
        job_put(out, "resolver", acme->dns->resolvers[i]);
    (void)put_variables(certifier, wanted_origin(desired, route), out); /* else lego names them */
}

void certifier_prepare_job(struct certifier *certifier, const struct renewal_view *view,
                           enum renewal_action action, const struct renewal_subject *subject)
{
    const struct desired_route *route = subject->route;
    const struct desired *desired = view->desired;
    const struct entry *authority = wanted_authority(view->entries, desired);
    struct certifier_job *job = &certifier->job;
    struct text *out = &job->request;

    *job = (struct certifier_job){.action = action};
    text_reserve(out, BUFFER_BYTES);
    text_reserve(&job->reply, BUFFER_BYTES);
    if (action == RENEWAL_AUTHORITY) {
        job->entry = (struct entry){.kind = ENTRY_AUTHORITY,
                                    .key = desired_certificates(desired).generation};
        put_authority(certifier, desired, out);
        return;
    }
    job->entry = (struct entry){.kind = ENTRY_CERTIFICATE,
                                .key = wanted_key(desired, route, subject->host),
                                .source = wanted_source(desired, route)};
    snprintf(job->route, sizeof job->route, "%s", route->name);
    text_put(out, "secret %.*s\n", (int)strcspn(authority->body, "\n"), authority->body);
    for (const char *const *host = route->hosts; *host != NULL; host++)
        if (subject->host == NULL || subject->host == *host)
            job_put(out, "host", *host);
    if (action == RENEWAL_ISSUE) {
        struct leaf period = renewal_choose_period(view, route);
        int64_t start = period.from + RENEWAL_BACKDATED_S;

        text_put(out, "now %lld\nlifetime %lld\n", (long long)start,
                 (long long)(period.expires - start));
        return;
    }
    put_order(certifier, desired, route, out);
    if (renewal_begin_order(view, subject, &certifier->entries) != ERR_NONE)
        out->failed = true; /* no order without its record */
}

/* ---- results ---- */

static int take_result(struct certifier *certifier, int64_t now, struct err *err)
{
    const struct certifier_job *job = &certifier->job;
    const char *reply = job->reply.data;
    struct entry entry = job->entry;
    struct text names = {0};
    struct text body = {0};
    int rc;

    text_reserve(&body, BUFFER_BYTES);
    entry.expires = job_get_number(reply, "expires");
    if (entry.kind == ENTRY_AUTHORITY) {
        job_join(job->request.data, "secret", '\n', &body);
        job_join(reply, "thumbprint", ' ', &names);
        text_truncate(&names, WANTED_THUMBPRINT);
    } else {
        job_join(job->request.data, "host", ' ', &names);
        entry.issued = now;
    }
    job_join(reply, "pem", '\n', &body);
    entry.names = names.data;
    entry.body = body.data;
    if (names.failed || body.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    else if (entry.expires <= now)
        rc = err_set(err, ERR_INVALID, "the new certificate has expired already: check the clock");
    else if ((rc = entries_replace(&certifier->entries, entry,
                                   entry.kind == ENTRY_AUTHORITY ? 0 : now)) != ERR_NONE)
        err_set(err, rc, "the new certificate cannot be kept: %s", err_text(rc));
    text_free(&names);
    entries_wipe(&body);
    return rc;
}

static void end_order(struct certifier *certifier, int64_t now, const char *error)
{
    const struct certifier_job *job = &certifier->job;
    const struct entry *begun = entries_find(&certifier->entries, ENTRY_ORDER, job->entry.key);
    char next[RFC3339_TEXT];
    struct entry order;

    if (begun == NULL)
        return;
    order = *begun;
    renewal_end_order(&order, now, error,
                      job->reply.data != NULL ? job_get_number(job->reply.data, "retry") : 0);
    rfc3339_format(renewal_next_order(&order, order.source) * RFC3339_SECOND, 0, next);
    if (error[0] != '\0' && strchr(order.names, ' ') != strrchr(order.names, ' '))
        journal_report(
            certifier->journal, EFFECT_WARNING, "https",
            "the order for the Route %s failed, so each of its hosts is ordered alone: %s",
            job->route, error);
    else if (error[0] != '\0')
        journal_report(certifier->journal, EFFECT_ERROR, "https",
                       "the order for the Route %s failed, and is not repeated before %s. See "
                       "%s/acme/lego.log: %.*s: %s",
                       job->route, next, certifier->self->config->run_dir,
                       (int)strlen(order.names) - 1, order.names, error);
    (void)entries_replace(&certifier->entries, order, now);
}

/* @why says how agent-cert failed; NULL: it did not. */
static void finish_job(struct certifier *certifier, const char *why)
{
    struct certifier_job *job = &certifier->job;
    int64_t now = os_clock_wall_ms() / 1000;
    struct err err = {0};
    char day[RFC3339_TEXT];

    if (job->reply.data != NULL)
        job_get(job->reply.data, "failed", err.text, sizeof err.text);
    if (err.text[0] == '\0' && (why != NULL || job->reply.failed || job->reply.size == 0))
        err_set(&err, ERR_IO, "agent-cert %s", why != NULL ? why : "gave no result");
    if (err.text[0] == '\0' && take_result(certifier, now, &err) == ERR_NONE) {
        rfc3339_format(job_get_number(job->reply.data, "expires") * RFC3339_SECOND, 0, day);
        if (job->action != RENEWAL_AUTHORITY)
            journal_report(certifier->journal, EFFECT_INFO, "https",
                           "the Route %s has a new certificate, valid until %s", job->route, day);
    }
    if (job->action == RENEWAL_ORDER)
        end_order(certifier, now, err.text);
    else
        shorten_format(certifier->failure, sizeof certifier->failure, "%s", err.text);
    if (err.text[0] != '\0' && (job->action != RENEWAL_ORDER || job->request.failed))
        certifier->job_after = mono_add(os_clock_now(), RETRY_MS);
    certifier_drop_job(certifier);
    certifier_wake(certifier, 0);
}

/* ---- the process ---- */

static void on_line(void *context, const char *line)
{
    struct text *reply = &((struct certifier *)context)->job.reply;

    if (reply->size < 2 * (size_t)ENTRY_TEXT_MAX)
        text_put(reply, "%s\n", line);
}

static void on_done(void *context, const struct uv_job_result *result)
{
    finish_job(context, result->status != 0 || result->signal != 0 ? result->why : NULL);
}

void certifier_run_job(void *context, struct queued_job *queued)
{
    static const char *const commands[] = {
        [RENEWAL_AUTHORITY] = "authority", [RENEWAL_ISSUE] = "issue", [RENEWAL_ORDER] = "order"};
    struct certifier *certifier = context;
    struct certifier_job *job = &certifier->job;
    const char *const args[] = {certifier->program, commands[job->action], NULL};
    const struct uv_job_spec spec = {
        .args = args,
        .timeout_ms = SIGN_MS + (job->action == RENEWAL_ORDER ? JOB_ORDER_MS + JOB_INSTALL_MS : 0),
        .line = on_line,
        .done = on_done,
        .context = certifier};
    struct uv_job *process = NULL;

    text_put(&job->request, "\n");
    if (job->request.failed)
        finish_job(certifier, "cannot be started: no memory");
    else
        process = uv_jobs_run(certifier->jobs, queued, &spec);
    if (process != NULL && uv_job_write(process, job->request.data, job->request.size) != ERR_NONE)
        uv_job_kill(process, SIGKILL);
}

void certifier_drop_job(struct certifier *certifier)
{
    job_queue_end(&certifier->jobs->queue, &certifier->job.queued);
    entries_wipe(&certifier->job.request);
    entries_wipe(&certifier->job.reply);
    certifier->job = (struct certifier_job){.action = RENEWAL_NOTHING};
}
