#include "agent/sys/os_program.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "proto/base/text.h"

#define VERSION_WAIT_MS 10000
#define VERSION_OUTPUT_MAX 65536

int os_program_check_owner(const char *program, struct err *err)
{
    struct stat info;

    if (os_stat(program, &info) != 0)
        return err_errno(err, ERR_NOTFOUND, errno, "upgrade to %s", program);
    if (!S_ISREG(info.st_mode) || (info.st_uid != 0 && info.st_uid != geteuid()) ||
        (info.st_mode & (S_IWGRP | S_IWOTH)) != 0)
        return err_set(err, ERR_DENIED, "%s must be owned by root and writable only by root",
                       program);
    return ERR_NONE;
}

int os_program_read_version(const char *program, char *version, size_t size, struct err *err)
{
    static const char prefix[] = "agentd ";
    const char *argv[] = {program, "--version", NULL};
    const struct child_spec spec = {
        .argv = argv, .output_max = VERSION_OUTPUT_MAX, .timeout_ms = VERSION_WAIT_MS};
    struct child_result result;
    int rc = child_run(&spec, &result, err);

    if (rc != ERR_NONE)
        return rc;
    result.output[strcspn(result.output, "\n")] = '\0';
    snprintf(version, size, "%s",
             text_starts_with(result.output, prefix) ? result.output + strlen(prefix)
                                                     : "of unknown version");
    child_result_free(&result);
    return ERR_NONE;
}
