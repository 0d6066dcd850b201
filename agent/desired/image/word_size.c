#include "agent/desired/image/word_size.h"

#include <string.h>

static const struct family {
    const char *narrow, *wide;
} families[] = {{"armhf", "arm64"}, {"i386", "amd64"}};

static const struct family *find_family(const char *architecture)
{
    for (size_t i = 0; i < sizeof families / sizeof families[0]; i++)
        if (strcmp(architecture, families[i].narrow) == 0 ||
            strcmp(architecture, families[i].wide) == 0)
            return &families[i];
    return NULL;
}

unsigned word_size_of(const char *architecture)
{
    const struct family *family = find_family(architecture);

    if (family == NULL)
        return 0;
    return strcmp(architecture, family->wide) == 0 ? WORD_SIZE_64 : WORD_SIZE_32;
}

const char *word_size_find_architecture(const char *system, unsigned bits)
{
    const struct family *family = find_family(system);

    if (family == NULL || bits == 0)
        return system;
    return bits == WORD_SIZE_64 ? family->wide : family->narrow;
}

unsigned word_size_list_choices(const struct word_size_pi *pis, size_t count, bool has_run)
{
    unsigned systems = 0;
    bool all_run_64 = true;

    for (size_t i = 0; i < count; i++) {
        unsigned own = word_size_of(pis[i].system);

        if (own == 0)
            return 0;
        systems |= own;
        all_run_64 = all_run_64 && (own == WORD_SIZE_64 || pis[i].has_64_bit_kernel);
    }
    if (count == 0 || has_run)
        return systems == (WORD_SIZE_32 | WORD_SIZE_64) ? 0 : systems;
    return (systems & WORD_SIZE_32) | (all_run_64 ? WORD_SIZE_64 : 0);
}

unsigned word_size_choose(unsigned choices)
{
    return (choices & WORD_SIZE_64) != 0 ? WORD_SIZE_64 : choices;
}
