/* Files of provisioning/ that are compiled into agentctl, sorted by name. */
#ifndef COVEY_AGENTCTL_APPS_EMBEDDED_H
#define COVEY_AGENTCTL_APPS_EMBEDDED_H

struct language_file { /* languages/ */
    const char *name, *text;
};

struct toolchain_file { /* toolchains/ */
    const char *name, *text;
};

struct first_file { /* cluster.yaml of the example, and first-commit/ */
    const char *name, *text;
};

extern const struct language_file language_files[];
extern const struct toolchain_file toolchain_files[];
extern const struct first_file first_files[];
extern const int language_file_count, toolchain_file_count, first_file_count;

#endif
