#include "agent/supervisor/image/version_tag.h"

#include <string.h>

#include "agent/desired/image/name.h"

#define DIGITS "0123456789"

static size_t measure_first_number(const char *tag)
{
    return strspn(tag + (tag[0] == 'v'), DIGITS);
}

bool version_tag_is_valid(const char *tag)
{
    return measure_first_number(tag) > 0 && strlen(tag) < IMAGE_TAG_MAX;
}

/* As strcmp, for the numbers with which the two texts begin. They may have any length. */
static int compare_numbers(const char *a, const char *b)
{
    size_t a_length, b_length;

    a += strspn(a, "0");
    b += strspn(b, "0");
    a_length = strspn(a, DIGITS);
    b_length = strspn(b, DIGITS);
    if (a_length != b_length)
        return a_length < b_length ? -1 : 1;
    return memcmp(a, b, a_length);
}

bool version_tag_is_newer(const char *tag, const char *present)
{
    int order = 0;

    /* Many repositories also have dates or the numbers of builds, such as 20240101 beside 3. */
    if (!version_tag_is_valid(tag) || !version_tag_is_valid(present) ||
        measure_first_number(tag) > measure_first_number(present) + 1)
        return false;
    while (*tag != '\0' || *present != '\0') {
        size_t length = strspn(tag, DIGITS), present_length = strspn(present, DIGITS);
        bool are_numbers = length > 0 && present_length > 0;

        if (!are_numbers && *tag != *present)
            return false;
        if (are_numbers && order == 0)
            order = compare_numbers(tag, present);
        tag += are_numbers ? length : 1;
        present += are_numbers ? present_length : 1;
    }
    return order > 0;
}
