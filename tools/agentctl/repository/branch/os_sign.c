#include "tools/agentctl/repository/branch/os_sign.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/sys/os_file.h"

static int read_file(const char *path, char *text, size_t size, struct err *err)
{
    if (os_file_read_into(AT_FDCWD, path, 0, text, size) >= 0)
        return ERR_NONE;
    if (errno == EFBIG)
        return err_set(err, ERR_LIMIT, "%s is longer than %zu bytes", path, size - 1);
    return err_errno(err, ERR_NOTFOUND, errno, "read %s", path);
}

/* ssh-keygen -Y sign, as git does; the key may ask for its passphrase on the terminal. */
static int run_ssh_keygen(const char *key, const char *file, struct err *err)
{
    pid_t child = fork();
    int status = 0;

    if (child == 0) {
        execlp("ssh-keygen", "ssh-keygen", "-q", "-Y", "sign", "-n", "git", "-f", key, file,
               (char *)NULL);
        _exit(127);
    }
    while (child > 0 && waitpid(child, &status, 0) < 0 && errno == EINTR)
        ;
    if (child > 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0)
        return ERR_NONE;
    return err_set(err, ERR_DENIED, "ssh-keygen cannot sign with %s", key);
}

/* @signed_text: the commit with its signature in the header, where git looks for it. */
static int insert_signature(const char *text, const char *signature, char *signed_text, size_t size,
                            struct err *err)
{
    const char *blank = strstr(text, "\n\n");
    size_t used;

    if (blank == NULL)
        return err_set(err, ERR_INVALID, "the agent's commit has no message");
    used = (size_t)(blank - text) + 1;
    if (used + 2 * strlen(signature) + strlen(blank) + 16 > size)
        return err_set(err, ERR_LIMIT, "the signed commit is too long");
    memcpy(signed_text, text, used);
    used += (size_t)snprintf(signed_text + used, size - used, "gpgsig");
    while (*signature != '\0') {
        size_t len = strcspn(signature, "\n");
        used += (size_t)snprintf(signed_text + used, size - used, " %.*s\n", (int)len, signature);
        signature += len + (signature[len] == '\n');
    }
    snprintf(signed_text + used, size - used, "%s", blank + 1);
    return ERR_NONE;
}

int sign_commit(const char *key, const char *text, char *signed_text, size_t size, struct err *err)
{
    char file[] = "/tmp/agentctl-commit.XXXXXX";
    char signature_file[sizeof file + 4];
    char signature[SIGNATURE_MAX];
    size_t len = strlen(text);
    int fd = mkstemp(file);
    int rc = ERR_NONE;

    if (fd < 0)
        return err_errno(err, ERR_IO, errno, "create a temporary file");
    snprintf(signature_file, sizeof signature_file, "%s.sig", file);
    if (!os_write_all(fd, text, len))
        rc = err_errno(err, ERR_IO, errno, "write %s", file);
    close(fd);
    if (rc == ERR_NONE)
        rc = run_ssh_keygen(key, file, err);
    if (rc == ERR_NONE)
        rc = read_file(signature_file, signature, sizeof signature, err);
    unlink(file);
    unlink(signature_file);
    return rc == ERR_NONE ? insert_signature(text, signature, signed_text, size, err) : rc;
}
