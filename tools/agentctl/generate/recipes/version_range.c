#include "tools/agentctl/generate/recipes/version_range.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/text.h"

#define SEPARATORS " \t,"
#define HYPHEN " - "

struct version {
    unsigned long numbers[VERSION_PARTS];
    int count; /* before the first wildcard */
};

/* The longer ones come first. */
enum relation { AT_LEAST, AT_MOST, EXCEPT, COMPATIBLE, ABOVE, BELOW, CARET, TILDE, EQUAL };
static const char *const signs[] = {">=", "<=", "!=", "~=", ">", "<", "^", "~", ""};

/* Returns the text after the version, or NULL if @text begins with none. */
static const char *read_version(const char *text, struct version *version)
{
    *version = (struct version){0};
    text += strspn(text, "=v ");
    if (strspn(text, "0123456789xX*") == 0)
        return NULL;
    while (version->count < VERSION_PARTS && isdigit((unsigned char)*text)) {
        char *end;

        version->numbers[version->count++] = strtoul(text, &end, 10);
        text = *end == '.' ? end + 1 : end;
    }
    return text + strcspn(text, SEPARATORS "|<>"); /* a wildcard, or "rc1" */
}

static int compare(const struct version *version, const struct version *bound, int parts)
{
    for (int i = 0; i < parts && i < version->count && i < bound->count; i++)
        if (version->numbers[i] != bound->numbers[i])
            return version->numbers[i] < bound->numbers[i] ? -1 : 1;
    return 0;
}

/* How many parts of a newer version must be those of the @bound. */
static int count_fixed_parts(enum relation relation, const struct version *bound)
{
    switch (relation) {
    case CARET:
        return 1;
    case TILDE:
        return 2;
    case COMPATIBLE:
        return bound->count - 1;
    case EQUAL:
        return VERSION_PARTS;
    default:
        return 0;
    }
}

static enum version_fit check_bound(const struct version *version, enum relation relation,
                                    const struct version *bound)
{
    int order = compare(version, bound, VERSION_PARTS);
    bool is_bound = order == 0; /* and not a series that has the bound in its middle */

    for (int i = version->count; i < bound->count; i++)
        is_bound = is_bound && relation == BELOW && bound->numbers[i] == 0;
    if (relation == EXCEPT)
        return is_bound ? VERSION_TOO_OLD : VERSION_FITS;
    if (relation == BELOW || relation == AT_MOST)
        return order > 0 || (is_bound && relation == BELOW) ? VERSION_TOO_NEW : VERSION_FITS;
    if (order < 0 || (is_bound && relation == ABOVE))
        return VERSION_TOO_OLD;
    return compare(version, bound, count_fixed_parts(relation, bound)) > 0 ? VERSION_TOO_NEW
                                                                           : VERSION_FITS;
}

/* Checks the bounds up to the next "|", and moves *@range there. */
static enum version_fit check_alternative(const struct version *version, const char **range)
{
    const char *at = *range + strspn(*range, SEPARATORS "|");
    enum version_fit worst = VERSION_FITS;
    bool follows_hyphen = false;

    for (; *at != '\0' && *at != '|'; at += strspn(at, SEPARATORS)) {
        enum relation relation = AT_LEAST;
        struct version bound;
        enum version_fit fit;

        while (!text_starts_with(at, signs[relation]))
            relation++;
        at = read_version(at + strlen(signs[relation]), &bound);
        if (at == NULL)
            return VERSION_UNREADABLE;
        if (follows_hyphen)
            relation = AT_MOST;
        follows_hyphen = text_starts_with(at, HYPHEN);
        if (follows_hyphen) {
            relation = AT_LEAST;
            at += strlen(HYPHEN);
        }
        fit = check_bound(version, relation, &bound);
        worst = fit > worst ? fit : worst;
    }
    *range = at;
    return worst;
}

enum version_fit version_check_range(const char *version, const char *range, int parts)
{
    enum version_fit best = VERSION_UNREADABLE;
    struct version read;

    if (read_version(version, &read) == NULL)
        return VERSION_UNREADABLE;
    if (read.count > parts)
        read.count = parts;
    do {
        enum version_fit fit = check_alternative(&read, &range);

        if (fit == VERSION_UNREADABLE)
            return fit;
        best = fit < best ? fit : best;
    } while (*range != '\0');
    return best;
}
