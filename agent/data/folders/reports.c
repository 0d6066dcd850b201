#include "agent/data/folders/reports.h"

#include <stdio.h>
#include <string.h>

#include "agent/supervisor/query_limits/server_files.h"
#include "proto/base/text.h"

static void add_report(struct app_report_list *reports, const char *instance, const char *app)
{
    struct app_report report = {0};

    snprintf(report.server, sizeof report.server, "%.*s", (int)strcspn(instance, "."), instance);
    snprintf(report.app, sizeof report.app, "%.*s", NODE_NAME_MAX, app);
    for (size_t i = 0; i < reports->count; i++)
        if (memcmp(&reports->list[i], &report, sizeof report) == 0)
            return;
    if (reports->count < APP_REPORTS_MAX)
        reports->list[reports->count++] = report;
}

void app_reports_parse(struct app_reports *reports, const char *instance, char *lines)
{
    static const char *const words[APP_REPORT_KINDS] = {SERVER_MEMORY, SERVER_DISK, SERVER_UNLOADED,
                                                        SERVER_READ_ONLY};

    while (lines != NULL) {
        char *word = strsep(&lines, "\n");
        const char *app = strsep(&word, " ");

        for (size_t kind = 0; kind < APP_REPORT_KINDS; kind++)
            if (text_equals(word, words[kind]) && name_valid(app))
                add_report(&reports->kinds[kind], instance, app);
    }
}
