/* Recognises the lines in which a program has logged an HTTP probe of Covey. Pure. */
#ifndef COVEY_LOGS_PROBE_LINES_H
#define COVEY_LOGS_PROBE_LINES_H

#include "agent/supervisor/logs/line.h"

#define LOG_PROBES_MAX 3 /* startup, readiness and liveness */
#define LOG_PROBE_PATH_SIZE 128

struct log_probes { /* of one workload; all zero: it has none */
    struct log_probe {
        char path[LOG_PROBE_PATH_SIZE];
        bool accepts_client_errors;
    } items[LOG_PROBES_MAX];
    size_t count;
};

/* Does nothing if @path is too long or the list is full. The probe's lines are then shown. */
void log_probes_add(struct log_probes *probes, const char *path, bool accepts_client_errors);

/* Whether @line is about one of @probes, and shows no sign that it has failed. Such a line has the
 * probe's path, and either Covey's user agent, or HTTP/1.0 and no other user agent. */
bool log_probes_match(const struct log_probes *probes, const struct log_line *line);

#endif
