/* Files of provisioning/ that are compiled into agentctl, sorted by name. */
#ifndef COVEY_AGENTCTL_APPS_EMBEDDED_H
#define COVEY_AGENTCTL_APPS_EMBEDDED_H

struct embedded_file {
    const char *name, *text;
};

extern const struct embedded_file language_files[];  /* languages/ */
extern const struct embedded_file toolchain_files[]; /* toolchains/ */
extern const struct embedded_file first_files[];     /* first-commit/ */
extern const int language_file_count, toolchain_file_count, first_file_count;

extern const struct embedded_file language_common_files[]; /* only languages/common.yaml */
extern const int language_common_file_count;

/* The folders of catalog/. Their names are paths below provisioning/. */
extern const struct embedded_file catalog_files[];
extern const int catalog_file_count;

/* provisioning/languages/failures.yaml */
extern const struct embedded_file language_failure_files[];
extern const int language_failure_file_count;

#endif
