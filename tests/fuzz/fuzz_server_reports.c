/* A server's files .covey-refusals and .covey-databases. Only names of apps may reach an event. */
#include <stdlib.h>
#include <string.h>

#include "agent/data/folders/reports.h"
#include "tests/fuzz/fuzz.h"

static void check_list(const struct app_report_list *reports)
{
    if (reports->count > APP_REPORTS_MAX)
        abort();
    for (size_t i = 0; i < reports->count; i++) {
        if (!name_valid(reports->list[i].app))
            abort();
        for (size_t k = 0; k < i; k++)
            if (strcmp(reports->list[i].app, reports->list[k].app) == 0)
                abort();
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *lines = strndup(size > 0 ? (const char *)data : "", size);
    struct app_reports reports = {0};

    app_reports_parse(&reports, "postgres.0", lines);
    for (size_t kind = 0; kind < APP_REPORT_KINDS; kind++)
        check_list(&reports.kinds[kind]);
    free(lines);
    return 0;
}
