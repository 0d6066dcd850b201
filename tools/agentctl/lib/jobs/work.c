#include "tools/agentctl/lib/jobs/work.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/unicode.h"

void job_report_result(json_t *members)
{
    char *text = json_dumps(members, JSON_COMPACT);

    if (text != NULL)
        dprintf(STDOUT_FILENO, JOBS_RESULT "%s\n", text);
    free(text);
    json_decref(members);
}

void job_report_text(const char *name, const char *text)
{
    char cut[JOBS_TEXT_MAX];

    snprintf(cut, sizeof cut, "%s", text);
    job_report_result(json_pack("{s:s}", name, utf8_repair(harmless(cut))));
}

int job_report_end(int rc, struct err *err)
{
    if (rc != ERR_NONE)
        dprintf(STDOUT_FILENO, JOBS_ERROR "%d %s\n", rc, harmless(err->text));
    return err_exit_status(rc);
}
