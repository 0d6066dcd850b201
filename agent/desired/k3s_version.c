#include "agent/desired/k3s_version.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

enum { MAJOR, MINOR, PATCH, RELEASE, PARTS };

static bool parse_version(const char *text, unsigned long parts[PARTS])
{
    const char *release = text != NULL ? strstr(text, "+k3s") : NULL;

    if (text == NULL)
        return false;
    for (int i = MAJOR; i <= PATCH; i++) {
        char *end;

        if (text[0] != (i == MAJOR ? 'v' : '.') || !isdigit((unsigned char)text[1]))
            return false;
        parts[i] = strtoul(text + 1, &end, 10);
        text = end;
    }
    parts[RELEASE] = release != NULL ? strtoul(release + strlen("+k3s"), NULL, 10) : 0;
    return true;
}

enum k3s_change k3s_version_change(const char *from, const char *to)
{
    unsigned long old[PARTS], new[PARTS];
    int i = MAJOR;

    if (!parse_version(from, old) || !parse_version(to, new))
        return K3S_CHANGE_SAFE;
    while (i < RELEASE && old[i] == new[i])
        i++;
    if (new[i] < old[i])
        return K3S_CHANGE_DOWNGRADE;
    return i == MINOR && new[i] - old[i] > 1 ? K3S_CHANGE_SKIPS_MINOR : K3S_CHANGE_SAFE;
}

bool k3s_version_is_unknown(const char *version)
{
    unsigned long its[PARTS], known[PARTS];

    return parse_version(version, its) && parse_version(K3S_KNOWN_VERSION ".0", known) &&
           (its[MAJOR] != known[MAJOR] ? its[MAJOR] > known[MAJOR] : its[MINOR] > known[MINOR]);
}

bool k3s_version_is_unsupported(const char *version, int64_t now)
{
    /* The dates of kubernetes.io/releases. Versions before the first have ended earlier. */
    static const struct {
        unsigned long minor;
        int64_t end;
    } ends[] = {{34, 1793059200},  /* 2026-10-27 */
                {35, 1803772800},  /* 2027-02-28 */
                {36, 1814140800}}; /* 2027-06-28 */
    unsigned long its[PARTS];

    if (!parse_version(version, its) || its[MAJOR] != 1)
        return false;
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++)
        if (its[MINOR] <= ends[i].minor)
            return now >= ends[i].end;
    return false;
}
