#include "proto/base/rfc3339.h"

#include <assert.h>
#include <string.h>

#include "proto/base/calendar.h"

static bool is_leap_year(int year)
{
    return year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
}

static int days_in_month(int year, int month)
{
    static const int days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};

    return days[month - 1] + (month == 2 && is_leap_year(year));
}

/* Writes @count digits of @value, then @separator. */
static char *put_digits(char *text, unsigned value, unsigned count, char separator)
{
    for (unsigned i = count; i > 0; i--, value /= 10)
        text[i - 1] = (char)('0' + value % 10);
    text[count] = separator;
    return text + count + 1;
}

size_t rfc3339_format(int64_t us, unsigned decimals, char text[RFC3339_TEXT])
{
    struct calendar_time t = calendar_time(us / RFC3339_SECOND);
    size_t len = decimals > 0 ? 20 + decimals : 19;
    char *at = text;

    assert(decimals <= 6);
    text[0] = '\0';
    if (us < 0 || us > RFC3339_MAX)
        return 0;
    at = put_digits(at, (unsigned)t.date.year, 4, '-');
    at = put_digits(at, t.date.month, 2, '-');
    at = put_digits(at, t.date.day, 2, 'T');
    at = put_digits(at, t.hour, 2, ':');
    at = put_digits(at, t.minute, 2, ':');
    at = put_digits(at, t.second, 2, '.');
    put_digits(at, (unsigned)(us % RFC3339_SECOND), 6, 'Z');
    text[len] = 'Z';
    text[len + 1] = '\0';
    return len + 1;
}

struct cursor {
    const char *at, *end;
};

static bool at_digit(const struct cursor *c)
{
    return c->at < c->end && *c->at >= '0' && *c->at <= '9';
}

static bool read_char(struct cursor *c, char expected)
{
    if (c->at == c->end || *c->at != expected)
        return false;
    c->at++;
    return true;
}

/* Reads exactly @count digits of a number from @low to @high. */
static bool read_number(struct cursor *c, unsigned count, int low, int high, int *value)
{
    for (*value = 0; count > 0 && at_digit(c); count--)
        *value = *value * 10 + (*c->at++ - '0');
    return count == 0 && *value >= low && *value <= high;
}

static bool read_decimals(struct cursor *c, int *us)
{
    unsigned digits = 0;

    *us = 0;
    if (!read_char(c, '.'))
        return true;
    for (int weight = 100000; at_digit(c); weight /= 10, digits++)
        *us += weight * (*c->at++ - '0');
    return digits > 0 && digits <= 9;
}

static bool read_offset(struct cursor *c, int *seconds_east)
{
    int sign, hours, minutes;

    *seconds_east = 0;
    if (read_char(c, 'Z'))
        return true;
    sign = read_char(c, '+') ? 1 : read_char(c, '-') ? -1 : 0;
    if (sign == 0 || !read_number(c, 2, 0, 23, &hours) || !read_char(c, ':') ||
        !read_number(c, 2, 0, 59, &minutes))
        return false;
    *seconds_east = sign * (hours * 3600 + minutes * 60);
    return true;
}

bool rfc3339_parse(const char *text, size_t len, int64_t *us)
{
    struct cursor c = {text, text + len};
    int year, month, day, hour, minute, second, fraction, east;
    int64_t days;

    if (!read_number(&c, 4, 1970, 9999, &year) || !read_char(&c, '-') ||
        !read_number(&c, 2, 1, 12, &month) || !read_char(&c, '-') ||
        !read_number(&c, 2, 1, days_in_month(year, month), &day) ||
        (!read_char(&c, 'T') && !read_char(&c, ' ')) || !read_number(&c, 2, 0, 23, &hour) ||
        !read_char(&c, ':') || !read_number(&c, 2, 0, 59, &minute) || !read_char(&c, ':') ||
        !read_number(&c, 2, 0, 59, &second) || !read_decimals(&c, &fraction) ||
        !read_offset(&c, &east) || c.at != c.end)
        return false;
    days = calendar_days((struct calendar_date){year, (unsigned)month, (unsigned)day});
    second += hour * 3600 + minute * 60 - east;
    *us = (days * CALENDAR_DAY_S + second) * RFC3339_SECOND + fraction;
    return *us >= 0 && *us <= RFC3339_MAX;
}

int64_t rfc3339_read(const char *text)
{
    int64_t us;

    return text != NULL && rfc3339_parse(text, strlen(text), &us) ? us : 0;
}
