/* The times that a user types and reads. date(1) knows their forms and the zones. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "agent/sys/os_child.h"
#include "tools/agentctl/points/points.h"

#define DATE_MS 10000
#define DATE_OUTPUT_MAX 64
#define ZONE_MAX 128

const char *point_time_format(int64_t time, char text[POINT_TIME_TEXT])
{
    time_t past = (time_t)time;
    struct tm local;
    size_t len = 0;

    if (localtime_r(&past, &local) != NULL)
        len = strftime(text, POINT_TIME_TEXT, "%F %T %Z", &local);
    text[len] = '\0';
    return text;
}

/* date would take "10" for ten o'clock, and "1 hour 5 minutes ago" for a time in the future. */
static bool is_plain(const char *text)
{
    const char *after_number = text + strspn(text, "0123456789");

    if (text_ends_with(text, " ago"))
        return after_number != text && strpbrk(after_number, "0123456789") == NULL;
    return text[0] == '@' || strchr(text, ':') != NULL;
}

static int ask_date(const char *text, int64_t *time, struct err *err)
{
    const char *const argv[] = {"date", "--date", text, "+%s", NULL};
    const char *name = getenv("TZ");
    char zone[ZONE_MAX];
    const char *const env[] = {name != NULL ? zone : NULL, NULL};
    const struct child_spec spec = {
        .argv = argv, .env = env, .output_max = DATE_OUTPUT_MAX, .timeout_ms = DATE_MS};
    struct child_result result;

    snprintf(zone, sizeof zone, "TZ=%.100s", name != NULL ? name : "");
    if (child_run(&spec, &result, err) != ERR_NONE)
        return err->code;
    *time = result.status == 0 ? strtoll(result.output, NULL, 10) : 0;
    child_result_free(&result);
    return ERR_NONE;
}

int point_time_parse(const char *text, int64_t now, int64_t *time, struct err *err)
{
    char present[POINT_TIME_TEXT];

    *time = 0;
    if (is_plain(text) && ask_date(text, time, err) != ERR_NONE)
        return err->code;
    if (*time <= 0)
        return err_set(err, ERR_USAGE,
                       "\"%.60s\" is not a time. Write one like 16:55, yesterday 16:55, "
                       "2026-01-31 16:55 UTC or 10 minutes ago",
                       text);
    if (*time > now)
        return err_set(
            err, ERR_USAGE,
            "\"%.60s\" is in the future: it is now %s here. Add your zone or the day, as "
            "in 16:55 +0100 or yesterday 16:55",
            text, point_time_format(now, present));
    return ERR_NONE;
}
