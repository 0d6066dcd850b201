#include "agent/daemon/web/exposition.h"

#include <math.h>
#include <stdarg.h>
#include <string.h>

#include "proto/base/err.h"

#define TOTAL "_total"

void exposition_family(struct exposition *e, const char *name, const char *help)
{
    bool is_counter = text_ends_with(name, TOTAL);
    size_t len = strlen(name);

    /* OpenMetrics names the family of a counter without what its samples end in. */
    if (e->open_metrics && is_counter)
        len -= sizeof TOTAL - 1;
    text_put(&e->out, "# HELP %.*s %s\n# TYPE %.*s %s\n", (int)len, name, help, (int)len, name,
             is_counter ? "counter" : "gauge");
    e->name = name;
}

static void write_label(struct text *out, const char *value)
{
    for (; *value != '\0'; value++) {
        if (*value == '\n')
            text_put(out, "\\n");
        else if (*value == '"' || *value == '\\')
            text_put(out, "\\%c", *value);
        else
            text_append(out, value, 1);
    }
}

void exposition_sample(struct exposition *e, double value, ...)
{
    const char *label;
    const char *separator = "{";
    va_list args;

    text_put(&e->out, "%s", e->name);
    va_start(args, value);
    while ((label = va_arg(args, const char *)) != NULL) {
        text_put(&e->out, "%s%s=\"", separator, label);
        write_label(&e->out, va_arg(args, const char *));
        text_put(&e->out, "\"");
        separator = ",";
    }
    va_end(args);
    if (*separator == ',')
        text_put(&e->out, "}");
    if (isnan(value))
        text_put(&e->out, " NaN\n");
    else
        text_put(&e->out, " %.15g\n", value);
}

void exposition_histogram(struct exposition *e, const char *name, const char *help,
                          const double *bounds, size_t bound_count, const uint64_t *counts,
                          double sum)
{
    unsigned long long total = 0;

    text_put(&e->out, "# HELP %s %s\n# TYPE %s histogram\n", name, help, name);
    for (size_t i = 0; i < bound_count; i++) {
        total += counts[i];
        text_put(&e->out, "%s_bucket{le=\"%g\"} %llu\n", name, bounds[i], total);
    }
    total += counts[bound_count];
    text_put(&e->out, "%s_bucket{le=\"+Inf\"} %llu\n%s_sum %.15g\n%s_count %llu\n", name, total,
             name, sum, name, total);
}

int exposition_finish(struct exposition *e, char **text, size_t *size)
{
    if (e->open_metrics)
        text_put(&e->out, "# EOF\n");
    *size = e->out.size;
    *text = text_take(&e->out);
    return *text != NULL ? ERR_NONE : ERR_NOMEM;
}

bool exposition_wants_open_metrics(const char *accept)
{
    return accept != NULL && strstr(accept, "application/openmetrics-text") != NULL;
}

const char *exposition_content_type(bool open_metrics)
{
    return open_metrics ? "application/openmetrics-text; version=1.0.0; charset=utf-8"
                        : "text/plain; version=0.0.4; charset=utf-8";
}
