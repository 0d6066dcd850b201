/* agentd: argv, configuration, run. */
#include <errno.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/daemon/agent.h"
#include "agent/daemon/os_start_backoff.h"
#include "agent/desired/config/config.h"
#include "agent/sys/os_file.h"

#define DEFAULT_CONFIG "/etc/covey/agent.yaml"

static int read_file(const char *path, char **data, size_t *size, struct err *err)
{
    struct text text;
    int rc = os_file_read(AT_FDCWD, path, 0, CONFIG_FILE_MAX, &text, err);

    *data = text.data;
    *size = text.size;
    if (rc == ERR_NOTFOUND || rc == ERR_IO)
        return err_errno(err, ERR_IO, errno,
                         "open the configuration %s (choose another with --config)", path);
    return rc;
}

static int usage(FILE *out, int status)
{
    fprintf(out,
            "agentd runs one node of a Covey cluster.\n\n"
            "usage: agentd [--config FILE] [--check] [--version] [--help]\n\n"
            "  --config FILE  the configuration (%s)\n"
            "  --check        validate the configuration and exit\n\n"
            "examples:\n"
            "  agentd --config /etc/covey/agent.yaml\n"
            "  agentctl init     # once it runs: create a cluster\n",
            DEFAULT_CONFIG);
    return status;
}

int main(int argc, char **argv)
{
    const char *path = DEFAULT_CONFIG;
    struct config *config = NULL;
    bool check = false;
    char *report = NULL;
    char *data = NULL;
    struct err err;
    size_t size = 0;
    struct os_trial trial;
    int status;
    int rc;

    os_trial_begin(argv, &trial);
    /* Else glibc raises it with the first long answer, and keeps the memory of those after it. */
    mallopt(M_MMAP_THRESHOLD, 128 * 1024);
    /* Each thread has a heap, at whose end glibc would keep 128 KiB that malloc_trim cannot free.
     */
    mallopt(M_TOP_PAD, 0);
    mallopt(M_TRIM_THRESHOLD, 64 * 1024);
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--config") == 0 && i + 1 < argc) {
            path = argv[++i];
        } else if (strcmp(argv[i], "--check") == 0) {
            check = true;
        } else if (strcmp(argv[i], "--version") == 0) {
            printf("agentd %s\n", COVEY_VERSION);
            return 0;
        } else if (strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0) {
            return usage(stdout, 0);
        } else {
            fprintf(stderr, "agentd: unknown argument \"%s\"\n\n", argv[i]);
            return usage(stderr, 2);
        }
    }
    rc = read_file(path, &data, &size, &err);
    if (rc == ERR_NONE)
        rc = config_parse(path, data, size, &config, &report, &err);
    free(data);
    if (rc != ERR_NONE) {
        if (check)
            fprintf(stderr, "agentd: %s\n%s", err.text, report != NULL ? report : "");
        else
            os_start_backoff_report(err.text, report != NULL ? report : "");
        free(report);
        os_trial_fail("does not understand the configuration");
        if (!check)
            os_start_backoff_wait(path);
        return err_exit_status(rc);
    }
    free(report);
    if (check)
        printf("%s is a valid configuration\n", path);
    status = check ? 0 : agent_run(config, path, argv, &trial);
    if (status != 0) {
        os_trial_fail("ended at its start; its log says why");
        os_start_backoff_wait(path); /* if it has not begun to run */
    }
    config_free(config);
    return status;
}
