/* The figures of membership: each scenario measures one of them. */
#ifndef COVEY_TESTS_FIGURES_H
#define COVEY_TESTS_FIGURES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct figure_request {
    size_t nodes;
    double loss;
    double hours; /* of all nodes together, where the figure wants them; negative: its default */
    uint64_t first, last;
    bool json;
};

struct figure {
    const char *name;
    const char *help;
    size_t nodes;
    double hours;
    bool (*play)(const struct figure_request *request); /* prints; false: something did not hold */
};

extern const struct figure figures[];
extern const size_t figure_count;

#endif
