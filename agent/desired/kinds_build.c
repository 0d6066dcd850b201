#include "agent/desired/kinds_build.h"

#include <string.h>

#include "agent/desired/image/container.h"
#include "agent/desired/image/fields.h"
#include "agent/desired/placeholder.h"
#include "agent/desired/results.h"
#include "agent/desired/yaml/formats.h"

#define URL_MAX 2000
#define SHA256_DIGITS 64
#define DAY_S (24 * 3600)

static bool is_url(const char *text)
{
    const char *rest = strncmp(text, "https://", 8) == 0  ? text + 8
                       : strncmp(text, "http://", 7) == 0 ? text + 7
                                                          : "";

    for (const char *at = rest; *at != '\0'; at++)
        if ((unsigned char)*at <= ' ' || *at == 127)
            return false;
    return rest[0] != '\0' && rest[0] != '/' && strlen(text) <= URL_MAX;
}

static bool is_sha256(const char *text)
{
    return strlen(text) == SHA256_DIGITS && strspn(text, "0123456789abcdefABCDEF") == SHA256_DIGITS;
}

static bool is_working_dir(const char *text)
{
    struct placeholder found;

    if (placeholder_next(text, 0, &found) && found.begin == 0 && placeholder_is_result(&found))
        return strlen(text) < DESIRED_PATH_MAX;
    return format_absolute_path.check(text);
}

unsigned kind_working_dir_since(const char *text)
{
    return text[0] == '$' ? SCHEMA_0_3 : 0;
}

const struct schema_format kind_working_dir_format = {
    .expected = "an absolute path, such as /var/lib/app",
    .pattern = "^(/|\\$\\{(self:buildDir|download:[a-z0-9-]+)\\})",
    .check = is_working_dir,
};

static const struct schema_format url_format = {
    .expected = "a URL that begins with https:// or http://",
    .pattern = "^https?://[^ /][^ ]*$",
    .check = is_url,
};

static const struct schema_format sha256_format = {
    .expected = "64 hexadecimal digits, as sha256sum prints them",
    .pattern = "^[0-9a-fA-F]{64}$",
    .check = is_sha256,
};

/* spec.build */

static const struct schema_field env_fields[] = {
    {.name = "name",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_env_name,
     .offset = offsetof(struct kind_env, name),
     .help = "name of the variable"},
    {.name = "value",
     .type = SCHEMA_TEXT,
     .verbatim = true,
     .format = &format_env_value,
     .offset = offsetof(struct kind_env, value),
     .help = "value of the variable; ${var:NAME}, ${download:NAME} and ${secret:NAME/KEY} are "
             "expanded"},
    {.name = NULL},
};

static const struct schema_table env_table = {
    .size = sizeof(struct kind_env),
    .fields = env_fields,
};

static bool is_pattern(const char *text)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._@~+*?/-";
    size_t length = strlen(text);

    if (length == 0 || length > KIND_PATTERN_MAX || strspn(text, allowed) != length)
        return false;
    /* rsync, which leaves the caches out of a copy, would read these in another way. */
    return text[length - 1] != '/' && strstr(text, "**") == NULL && strstr(text, "//") == NULL &&
           strstr(text, "./") == NULL;
}

static const struct schema_format pattern_format = {
    .expected = "a name or a path such as *.pyc or tmp/cache, of at most 63 characters, without "
                "spaces, ** or a final /",
    .pattern = "^[A-Za-z0-9._@~+*?/-]{1,63}$",
    .check = is_pattern,
};

static const struct schema_field writable_fields[] = {
    {.name = "caches",
     .type = SCHEMA_TEXTS,
     .high = KIND_PATTERNS_MAX,
     .format = &pattern_format,
     .offset = offsetof(struct kind_writable, caches),
     .help = "paths that are not copied, and that each new build deletes"},
    {.name = "code",
     .type = SCHEMA_TEXTS,
     .high = KIND_PATTERNS_MAX,
     .format = &pattern_format,
     .offset = offsetof(struct kind_writable, code),
     .help = "paths at which a new build's version wins, and the program's is set aside"},
    {.name = NULL},
};

static const struct schema_table writable_table = {
    .size = sizeof(struct kind_writable),
    .fields = writable_fields,
};

static const struct schema_field build_fields[] = {
    {.name = "source",
     .type = SCHEMA_TEXT,
     .format = &format_not_empty,
     .offset = offsetof(struct kind_build, source),
     .help = "the sources' folder, beside the manifest, or with / from the repository's root; "
             "default: src"},
    {.name = "command",
     .type = SCHEMA_TEXTS,
     .optional_since = SCHEMA_0_7,
     .low = 1,
     .high = DESIRED_ARGS_MAX,
     .offset = offsetof(struct kind_build, command),
     .help =
         "runs in a copy of the sources, which becomes the result; required without a dockerfile"},
    {.name = "dockerfile",
     .type = SCHEMA_TEXT,
     .since = SCHEMA_0_7,
     .format = &format_mount_source,
     .offset = offsetof(struct kind_build, dockerfile),
     .help = "a Dockerfile in the sources, whose image the workload runs; env has its arguments"},
    {.name = "target",
     .type = SCHEMA_TEXT,
     .since = SCHEMA_0_7,
     .format = &format_container_name,
     .offset = offsetof(struct kind_build, target),
     .help = "the stage of the Dockerfile that is built; default: the last one"},
    {.name = "packages",
     .type = SCHEMA_TEXTS,
     .high = DESIRED_PACKAGES_MAX,
     .format = &format_package,
     .offset = offsetof(struct kind_build, packages),
     .help = "Debian packages that the build needs"},
    {.name = "env",
     .type = SCHEMA_LIST,
     .high = DESIRED_ENV_MAX,
     .table = &env_table,
     .offset = offsetof(struct kind_build, env),
     .help = "environment variables of the build, which gets the workload's only by inheritEnv"},
    {.name = "inheritEnv",
     .type = SCHEMA_TEXTS,
     .since = SCHEMA_0_5,
     .high = DESIRED_ENV_MAX,
     .format = &format_not_empty,
     .offset = offsetof(struct kind_build, inherit_env),
     .help = "variables of the workload that the build gets too, such as VITE_*"},
    {.name = "timeoutSeconds",
     .type = SCHEMA_INTEGER,
     .low = 1,
     .high = DAY_S,
     .normal = RESULT_TIMEOUT_S,
     .offset = offsetof(struct kind_build, timeout_s),
     .help = "the build fails after this time"},
    {.name = "memory",
     .type = SCHEMA_TEXT,
     .format = &format_memory,
     .offset = offsetof(struct kind_build, memory),
     .help = "memory limit of the build; default: half of the node's memory"},
    {.name = "revision",
     .type = SCHEMA_TEXT,
     .since = SCHEMA_0_4,
     .format = &format_not_empty,
     .offset = offsetof(struct kind_build, revision),
     .help = "any text; a new one builds unchanged sources again"},
    {.name = "cacheRevision",
     .type = SCHEMA_TEXT,
     .since = SCHEMA_0_4,
     .format = &format_not_empty,
     .offset = offsetof(struct kind_build, cache_revision),
     .help = "likewise, and the build starts with an empty cache"},
    {.name = "writable",
     .type = SCHEMA_OBJECT,
     .since = SCHEMA_0_5,
     .table = &writable_table,
     .offset = offsetof(struct kind_build, writable),
     .help = "the program may write in the result; its data folder stores that below app/"},
    {.name = "bases",
     .type = SCHEMA_TEXTS,
     .since = SCHEMA_0_8,
     .high = RESULT_BASES_MAX,
     .format = &format_image,
     .offset = offsetof(struct kind_build, bases),
     .help = "the digests that the Dockerfile's base images have, each as NAME:TAG@sha256:DIGEST"},
    {.name = NULL},
};

const struct schema_table kind_build_table = {
    .size = sizeof(struct kind_build),
    .fields = build_fields,
};

/* spec.downloads */

static const struct schema_field file_fields[] = {
    {.name = "url",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &url_format,
     .offset = offsetof(struct kind_download_file, url),
     .help = "where the file is published"},
    {.name = "sha256",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &sha256_format,
     .offset = offsetof(struct kind_download_file, sha256),
     .help = "SHA-256 checksum of the file"},
    {.name = NULL},
};

static const struct schema_table file_table = {
    .size = sizeof(struct kind_download_file),
    .fields = file_fields,
};

const char *const kind_download_formats[] = {"file", "tar", "zip", NULL};

static const struct schema_field download_fields[] = {
    {.name = "name",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_name,
     .offset = offsetof(struct kind_download, name),
     .help = "${download:NAME} is the file, or the unpacked folder"},
    {.name = "url",
     .type = SCHEMA_TEXT,
     .format = &url_format,
     .offset = offsetof(struct kind_download, any.url),
     .help = "the file, if it suits every architecture"},
    {.name = "sha256",
     .type = SCHEMA_TEXT,
     .format = &sha256_format,
     .offset = offsetof(struct kind_download, any.sha256),
     .help = "SHA-256 checksum of that file"},
    {.name = "armhf",
     .type = SCHEMA_OBJECT,
     .table = &file_table,
     .offset = offsetof(struct kind_download, armhf),
     .help = "the file for a Pi with a 32-bit OS"},
    {.name = "arm64",
     .type = SCHEMA_OBJECT,
     .table = &file_table,
     .offset = offsetof(struct kind_download, arm64),
     .help = "the file for a Pi with a 64-bit OS"},
    {.name = "amd64",
     .type = SCHEMA_OBJECT,
     .table = &file_table,
     .offset = offsetof(struct kind_download, amd64),
     .help = "the file for a PC"},
    {.name = "format",
     .type = SCHEMA_CHOICE,
     .choices = kind_download_formats,
     .low = 1,
     .offset = offsetof(struct kind_download, format),
     .help = "a single executable file, or an archive to unpack; default: by the URL's ending"},
    {.name = NULL},
};

const struct schema_table kind_download_table = {
    .size = sizeof(struct kind_download),
    .fields = download_fields,
};
