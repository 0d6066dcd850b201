/* agent-cert creates the cluster CA, has it sign certificates, and orders certificates with lego.
 * agentd starts one process for each job; agent/network/certificates/job.h describes the input and
 * output.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#include "agent/network/certificates/entries.h"
#include "agent/network/certificates/helper/os_lego.h"
#include "agent/network/certificates/helper/os_x509.h"
#include "agent/network/certificates/job.h"
#include "proto/base/encoding.h"

struct job {
    struct text request;
    uint8_t secret[X509_SECRET];
    struct text pem;
    struct text reply;
};

static int read_request(struct job *job, struct err *err)
{
    char secret[BASE64_TEXT(X509_SECRET)];
    size_t size = 0;
    int c;

    while ((c = getchar()) != EOF && text_append(&job->request, &(char){(char)c}, 1))
        if (job->request.size >= 2 &&
            strcmp(job->request.data + job->request.size - 2, "\n\n") == 0)
            break;
    if (c != '\n' || job->request.failed)
        return err_set(err, ERR_INVALID, "the request is incomplete");
    job_get(job->request.data, "secret", secret, sizeof secret);
    if (!base64_decode(BASE64_STANDARD, secret, strlen(secret), job->secret, X509_SECRET, &size) ||
        size != X509_SECRET)
        return err_set(err, ERR_INVALID, "the request has no secret");
    return ERR_NONE;
}

static int make_authority(struct job *job, struct err *err)
{
    struct text thumbprint = {0};
    int rc = os_x509_make_account(job->secret, NULL, &thumbprint, err);

    job_put(&job->reply, "thumbprint", thumbprint.data);
    text_free(&thumbprint);
    return rc == ERR_NONE ? os_x509_make_ca(job->secret, &job->pem, err) : rc;
}

static int issue(struct job *job, struct err *err)
{
    const char *request = job->request.data;
    struct text hosts = {0};
    int rc;

    job_join(request, "host", ' ', &hosts);
    rc = os_x509_issue(job->secret, hosts.failed ? "" : hosts.data, job_get_number(request, "now"),
                       job_get_number(request, "lifetime"), &job->pem, err);
    text_free(&hosts);
    return rc;
}

static int order(struct job *job, struct err *err)
{
    struct text key = {0};
    int64_t retry = 0;
    int rc = os_x509_make_account(job->secret, &key, NULL, err);

    if (rc == ERR_NONE)
        rc = os_lego_order(job->request.data, key.data, &job->pem, &retry, err);
    if (rc != ERR_NONE && retry != 0)
        text_put(&job->reply, "retry %lld\n", (long long)retry);
    entries_wipe(&key);
    return rc;
}

static int run(struct job *job, int (*command)(struct job *job, struct err *err))
{
    struct err err = {0};
    int64_t expires = 0;
    int rc = read_request(job, &err);

    if (rc == ERR_NONE)
        rc = command(job, &err);
    if (rc == ERR_NONE)
        rc = os_x509_read_expiry(job->pem.failed ? "" : job->pem.data, &expires, &err);
    if (rc == ERR_NONE) {
        text_put(&job->reply, "expires %lld\n", (long long)expires);
        job_put(&job->reply, "pem", job->pem.data);
    } else {
        job_put(&job->reply, "failed", err.text);
    }
    if (job->reply.failed || job->reply.data == NULL || fputs(job->reply.data, stdout) == EOF ||
        fflush(stdout) != 0)
        rc = ERR_IO;
    entries_wipe(&job->request);
    entries_wipe(&job->pem);
    entries_wipe(&job->reply);
    return rc == ERR_NONE ? 0 : 1;
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        int (*run)(struct job *job, struct err *err);
    } commands[] = {{"authority", make_authority}, {"issue", issue}, {"order", order}};
    struct job job = {0};

    /* The next agentd must not find an order running. */
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    umask(022);
    for (size_t i = 0; argc == 2 && i < sizeof commands / sizeof commands[0]; i++)
        if (strcmp(argv[1], commands[i].name) == 0)
            return run(&job, commands[i].run);
    fprintf(stderr, "agent-cert is started by agentd: authority|issue|order\n");
    return 2;
}
