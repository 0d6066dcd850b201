/* spec.build and spec.downloads as they are written. */
#ifndef COVEY_DESIRED_KINDS_BUILD_H
#define COVEY_DESIRED_KINDS_BUILD_H

#include "agent/desired/kinds.h"

#define KIND_ARCHITECTURES 3 /* armhf, arm64 and amd64 */

#define KIND_PATTERNS_MAX 32 /* in one list of build.writable */
#define KIND_PATTERN_MAX 63  /* bytes of one */

struct kind_writable {
    const char *const *caches, *const *code;
};

struct kind_build {
    const char *source, *dockerfile, *target;
    const char *const *command, *const *packages, *const *bases;
    struct schema_list env; /* struct kind_env */
    const char *const *inherit_env;
    uint32_t timeout_s;
    const char *memory;
    const char *revision, *cache_revision;
    const struct kind_writable *writable;
};

struct kind_download_file {
    const char *url, *sha256;
};

struct kind_download {
    const char *name;
    struct kind_download_file any;
    const struct kind_download_file *armhf, *arm64, *amd64;
    uint32_t format; /* 1 + the index in kind_download_formats; 0: by the URL */
};

extern const char *const kind_download_formats[];
extern const struct schema_table kind_build_table, kind_download_table;

/* An absolute path, or one that begins with the placeholder of a result. */
extern const struct schema_format kind_working_dir_format;
unsigned kind_working_dir_since(const char *text);

#endif
