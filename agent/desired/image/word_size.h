/* A 64-bit kernel runs images of 32 and of 64 bits, whichever its system has. Architectures have
 * Debian's names. Pure. */
#ifndef COVEY_DESIRED_IMAGE_WORD_SIZE_H
#define COVEY_DESIRED_IMAGE_WORD_SIZE_H

#include <stdbool.h>
#include <stddef.h>

/* These are also the members of a set. 0 stands for the word size of each Pi's own system. */
enum { WORD_SIZE_32 = 32, WORD_SIZE_64 = 64 };

/* 0: @architecture is not known. */
unsigned word_size_of(const char *architecture);

/* The architecture of an image of @bits on a Pi with @system. */
const char *word_size_find_architecture(const char *system, unsigned bits);

struct word_size_pi {
    const char *system;
    bool has_64_bit_kernel;
};

/* The set from which an app on @pis may choose. An app that @has_run without a choice keeps the
 * word size of their systems, and has none to choose if those differ. */
unsigned word_size_list_choices(const struct word_size_pi *pis, size_t count, bool has_run);

/* Makers drop their 32-bit images over time, and an app cannot follow. So it takes 64 if it can. */
unsigned word_size_choose(unsigned choices);

#endif
