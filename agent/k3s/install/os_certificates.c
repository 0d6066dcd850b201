#include "agent/k3s/install/os_certificates.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "agent/k3s/storage/os_storage.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "proto/base/rfc3339.h"

#define DAY_S 86400
#define OPENSSL_MS 30000
#define OUTPUT_MAX 256
#define AGENT_FILES 2

static const char *const files[] = {
    K3S_DIR "/agent/client-kubelet.crt", K3S_DIR "/agent/serving-kubelet.crt",
    K3S_SERVER_DIR "/tls/client-admin.crt", K3S_SERVER_DIR "/tls/serving-kube-apiserver.crt"};

/* Returns 0 if the file is missing or no certificate. */
static int64_t read_expiry(const char *path)
{
    static const char prefix[] = "notAfter="; /* and "2027-01-31 09:30:00Z" */
    const char *const argv[] = {"openssl",  "x509", "-noout", "-enddate", "-dateopt",
                                "iso_8601", "-in",  path,     NULL};
    const struct child_spec spec = {
        .argv = argv, .output_max = OUTPUT_MAX, .timeout_ms = OPENSSL_MS};
    struct child_result result;
    int64_t us = 0;
    bool parsed;

    if (child_run(&spec, &result, NULL) != ERR_NONE)
        return 0;
    parsed = strncmp(result.output, prefix, strlen(prefix)) == 0 &&
             rfc3339_parse(result.output + strlen(prefix),
                           strcspn(result.output, "\n") - strlen(prefix), &us);
    child_result_free(&result);
    return parsed ? us / RFC3339_SECOND : 0;
}

void os_certificates_read(struct certificates *certificates, bool server)
{
    size_t count = server ? sizeof files / sizeof files[0] : AGENT_FILES;
    uint64_t fingerprint = 0;

    for (size_t i = 0; i < count; i++) {
        struct stat info;

        if (os_stat(files[i], &info) == 0)
            fingerprint = hash64_mix(hash64_mix(fingerprint, (uint64_t)info.st_mtim.tv_sec),
                                     (uint64_t)info.st_mtim.tv_nsec);
    }
    if (fingerprint == certificates->fingerprint)
        return;
    *certificates = (struct certificates){.fingerprint = fingerprint};
    for (size_t i = 0; i < count; i++) {
        int64_t expires = read_expiry(files[i]);

        if (expires != 0 && (certificates->expires == 0 || expires < certificates->expires))
            certificates->expires = expires;
    }
}

bool certificates_expire_within(const struct certificates *certificates, int64_t now, int days)
{
    return certificates->expires != 0 && certificates->expires - now < (int64_t)days * DAY_S;
}

bool os_certificates_may_restart(const char *run_dir, int64_t now)
{
    char path[PATH_MAX];
    struct stat last;

    if (os_path_format(path, NULL, "%s/k3s-renewed", run_dir) != ERR_NONE ||
        (os_stat(path, &last) == 0 && llabs(now - last.st_mtim.tv_sec) < DAY_S))
        return false;
    return os_file_replace(AT_FDCWD, path, "", 0, 0600, OS_VOLATILE, NULL) == ERR_NONE;
}
