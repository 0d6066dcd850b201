#include "agent/desired/archive.h"

#include <string.h>

#include "proto/base/text.h"

#define SCRIPT "archive/common.sh" /* it reads the settings, by the same rules */

static const struct setting {
    const char *name, *expected;
    size_t digits_max;
    bool may_be_zero;
} settings[] = {
    {"ARCHIVE_DAYS", "a number of days up to 9999, such as 14. With 0 the archive is off", 4, true},
    {"ARCHIVE_MAX_MB", "a number of megabytes from 1 to 999999999, such as 8000", 9, false},
};

bool archive_is_used(const struct desired_workload *w)
{
    for (size_t i = 0; i < w->file_count; i++)
        if (strcmp(w->files[i].path, SCRIPT) == 0)
            return true;
    return false;
}

/* An empty value means the default. A shell would read a leading zero as octal. */
static bool is_valid(const struct setting *setting, const char *value)
{
    size_t digits = strspn(value, "0123456789");

    if (value[0] == '0')
        return value[1] == '\0' && setting->may_be_zero;
    return value[digits] == '\0' && digits <= setting->digits_max;
}

static int check_setting(const struct setting *setting, const struct desired_workload *old,
                         const struct desired_workload *w, struct err *err)
{
    const char *value = desired_map_get(&w->env, setting->name);
    bool is_new = old == NULL || !text_equals(desired_map_get(&old->env, setting->name), value);

    if (value == NULL || !is_new || strstr(value, "${") != NULL || is_valid(setting, value))
        return ERR_NONE;
    return err_set(err, ERR_INVALID, "%s:%d: %s of %s is \"%.40s\"; expected %s", w->file, w->line,
                   setting->name, w->name, value, setting->expected);
}

int archive_check_settings(const struct desired *before, const struct desired *next,
                           struct err *err)
{
    for (size_t i = 0; i < next->workload_count; i++) {
        const struct desired_workload *w = &next->workloads[i];
        const struct desired_workload *old = before ? desired_workload(before, w->name) : NULL;

        for (size_t k = 0; k < sizeof settings / sizeof settings[0] && archive_is_used(w); k++)
            if (check_setting(&settings[k], old, w, err) != ERR_NONE)
                return ERR_INVALID;
    }
    return ERR_NONE;
}
