#include "agent/supervisor/process/os_environment.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/supervisor/shim/processes.h"
#include "agent/sys/os_file.h"

#define ENVIRON_MAX 262144
#define EXEC_WAIT_MS 5 /* for a process to complete execve; this blocks agentd's event loop */
#define SPEC_LINK "/memfd:covey-spec (deleted)" /* the file that os_shim_start creates */

/* Reads at most @size bytes of /proc/@pid/@name. Returns -1 if the process is gone. */
static ssize_t read_proc(pid_t pid, const char *name, char *buffer, size_t size)
{
    char path[32];
    ssize_t n;
    int fd;

    snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    n = os_read_all(fd, buffer, size);
    close(fd);
    return n > 0 ? n : 0;
}

/* Opens the specification that the parent of @pid holds. Returns -1 if it holds none. */
static int open_spec(pid_t pid)
{
    char path[48], link[sizeof SPEC_LINK + 1] = "";

    snprintf(path, sizeof path, "/proc/%d/fd/%d", (int)shim_process_parent(pid), SHIM_FD_SPEC);
    if (readlink(path, link, sizeof link - 1) < 0 || strcmp(link, SPEC_LINK) != 0)
        return -1;
    return open(path, O_RDONLY | O_CLOEXEC);
}

static bool read_spec(int fd, struct text *variables)
{
    struct shim_spec spec;
    struct stat st;
    size_t size;
    void *text;
    bool valid;

    if (os_fstat(fd, &st) != 0)
        return false;
    size = (size_t)st.st_size;
    text = mmap(NULL, size, PROT_READ, MAP_PRIVATE, fd, 0);
    if (text == MAP_FAILED)
        return false;
    valid = shim_spec_decode(text, size, &spec, NULL) == ERR_NONE;
    /* One allocation, so that no copy of a secret is left in freed memory. */
    if (valid && text_reserve(variables, size + sizeof SHIM_MARK "=")) {
        text_put(variables, SHIM_MARK "=%s", spec.dir);
        text_append(variables, "", 1);
        for (size_t i = 0; spec.env[i] != NULL; i++)
            text_append(variables, spec.env[i], strlen(spec.env[i]) + 1);
    }
    munmap(text, size);
    return valid;
}

/* While a process is in execve, its environment and its command line both read as empty. So an
 * empty environment only counts if the process had a command line before and after it was read. */
static int read_environ(pid_t pid, struct text *variables, struct err *err)
{
    int settled = 0;
    ssize_t n;
    char first;

    for (int waits = 0; (n = read_proc(pid, "environ", variables->data, ENVIRON_MAX)) == 0;) {
        settled = read_proc(pid, "cmdline", &first, 1) > 0 ? settled + 1 : 0;
        if (settled == 2)
            break;
        if (settled == 0 && waits++ == EXEC_WAIT_MS)
            return err_set(err, ERR_BUSY, "its process is starting or ending. Try again");
        if (settled == 0)
            usleep(1000);
    }
    if (n < 0)
        return err_errno(err, ERR_NOTFOUND, errno, "its process is gone");
    variables->size = (size_t)n;
    variables->data[n] = '\0';
    return ERR_NONE;
}

int os_environment_read(pid_t pid, struct text *variables, struct err *err)
{
    int fd = open_spec(pid);
    bool from_shim = fd >= 0 && read_spec(fd, variables);

    if (fd >= 0)
        close(fd);
    if (!from_shim && text_reserve(variables, ENVIRON_MAX))
        return read_environ(pid, variables, err);
    if (variables->failed)
        return err_set(err, ERR_NOMEM, "read its environment: %s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

void os_environment_free(struct text *variables)
{
    if (variables->data != NULL)
        explicit_bzero(variables->data, variables->size);
    text_free(variables);
}
