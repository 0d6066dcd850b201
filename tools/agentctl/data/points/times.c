/* The times that a user types and reads. date(1) knows their forms and the zones. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "agent/sys/os_child.h"
#include "agent/sys/os_zone.h"
#include "tools/agentctl/data/points/points.h"

#define DATE_MS 10000
#define DATE_OUTPUT_MAX 64
#define ZONE_MAX 128
#define TYPED_MAX 256
#define OFFSET_HOURS_MAX 14
#define DIGITS "0123456789"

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
    const char *after_number = text + strspn(text, DIGITS);

    if (text_ends_with(text, " ago"))
        return after_number != text && strpbrk(after_number, DIGITS) == NULL;
    return text[0] == '@' || strchr(text, ':') != NULL;
}

/* Reads +5, -0500 or +05:30, also after UTC or GMT, and those two or Z alone, into a value of TZ.
 * TZ counts westward. */
static bool read_offset(const char *word, char zone[ZONE_MAX])
{
    bool has_name = strncasecmp(word, "UTC", 3) == 0 || strncasecmp(word, "GMT", 3) == 0;
    const char *sign = has_name ? word + 3 : word;
    long hours, minutes = 0;
    char *end;

    if (strcasecmp(word, "Z") == 0 || (has_name && *sign == '\0'))
        sign = "+0";
    if ((*sign != '+' && *sign != '-') || !isdigit((unsigned char)sign[1]))
        return false;
    hours = strtol(sign + 1, &end, 10);
    if (end - sign > 3) {
        minutes = hours % 100;
        hours /= 100;
    } else if (*end == ':' && strspn(end + 1, DIGITS) == 2) {
        minutes = strtol(end + 1, &end, 10);
    }
    if (*end != '\0' || hours > OFFSET_HOURS_MAX || minutes > 59)
        return false;
    snprintf(zone, ZONE_MAX, "OWN%c%ld:%02ld", *sign == '+' ? '-' : '+', hours, minutes);
    return true;
}

/* Cuts the zone off the end of @text, and sets @zone to it if there is one. date then counts in
 * that zone, so that "yesterday" is the owner's and not this machine's. An abbreviation such as
 * EST stays in the text. date would take an unknown name for UTC. */
static int take_zone(char *text, char zone[ZONE_MAX], struct err *err)
{
    char *space = strrchr(text, ' '), *word = space != NULL ? space + 1 : text;
    char *colon = strchr(word, ':'), rule[OS_ZONE_TEXT];

    if (space != NULL && isalpha((unsigned char)word[0]) && strchr(word, '/') != NULL) {
        if (strlen(word) >= ZONE_MAX || strchr(word, '.') != NULL ||
            os_zone_rule(word, rule, NULL) != ERR_NONE)
            return err_set(err, ERR_USAGE,
                           "this Pi does not know the time zone %.60s. Write one like "
                           "Europe/Berlin, or an offset like -0500",
                           word);
        snprintf(zone, ZONE_MAX, "%s", word);
        *space = '\0';
    } else if (space != NULL && read_offset(word, zone)) {
        *space = '\0';
    } else if (colon != NULL) { /* as in 16:55Z */
        word = colon + strspn(colon, DIGITS ":.");
        if (read_offset(word, zone))
            *word = '\0';
    }
    return ERR_NONE;
}

static int ask_date(const char *typed, int64_t *time, struct err *err)
{
    char text[TYPED_MAX], zone[ZONE_MAX], variable[sizeof "TZ=" + ZONE_MAX];
    const char *const argv[] = {"date", "--date", text, "+%s", NULL};
    const char *own = getenv("TZ"), *env[] = {NULL, NULL};
    const struct child_spec spec = {
        .argv = argv, .env = env, .output_max = DATE_OUTPUT_MAX, .timeout_ms = DATE_MS};
    struct child_result result;

    snprintf(text, sizeof text, "%s", typed);
    snprintf(zone, sizeof zone, "%s", own != NULL ? own : "");
    if (take_zone(text, zone, err) != ERR_NONE)
        return err->code;
    snprintf(variable, sizeof variable, "TZ=%s", zone);
    if (own != NULL || zone[0] != '\0')
        env[0] = variable;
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
                       "2026-01-31 16:55 -0500 or 10 minutes ago",
                       text);
    if (*time > now)
        return err_set(
            err, ERR_USAGE,
            "\"%.60s\" is in the future: it is now %s here. Add your zone or the day, as "
            "in 16:55 +0100 or yesterday 16:55",
            text, point_time_format(now, present));
    return ERR_NONE;
}
