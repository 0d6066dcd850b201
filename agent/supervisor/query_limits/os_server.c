#include "agent/supervisor/query_limits/os_server.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BUFFER_BYTES 9216 /* a page of 8 KiB, and an eighth for the log's buffers and the locks */
#define ROLE_PREFIX "app_"

/* PostgreSQL exports these for its extensions. In another program their addresses are NULL. */
extern unsigned database_id __asm__("MyDatabaseId") __attribute__((weak));
extern volatile uint32_t critical_sections __asm__("CritSectionCount") __attribute__((weak));
extern int buffer_count __asm__("NBuffers") __attribute__((weak));
extern const char *read_setting(const char *name, bool may_be_missing,
                                bool is_restricted) __asm__("GetConfigOption")
    __attribute__((weak));

bool os_server_is_present(void)
{
    return &database_id != NULL && &critical_sections != NULL && &buffer_count != NULL &&
           read_setting != NULL;
}

uint32_t os_server_database(void)
{
    return os_server_is_present() && critical_sections == 0 ? database_id : 0;
}

int64_t os_server_shared_bytes(void)
{
    return (int64_t)buffer_count * BUFFER_BYTES;
}

/* It runs inside malloc, so it allocates nothing. */
void os_server_report(const char *resource)
{
    const char *role = read_setting("session_authorization", true, false);
    const char *home = getenv("HOME");
    char path[PATH_MAX], line[128];
    int len, fd;

    if (role == NULL || home == NULL ||
        snprintf(path, sizeof path, "%s/" SERVER_REFUSALS, home) >= (int)sizeof path)
        return;
    if (strncmp(role, ROLE_PREFIX, strlen(ROLE_PREFIX)) == 0)
        role += strlen(ROLE_PREFIX);
    len = snprintf(line, sizeof line, "%.63s %.16s\n", role, resource);
    for (char *at = strchr(line, '_'); at != NULL; at = strchr(at, '_'))
        *at = '-';
    fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0)
        return;
    if (lseek(fd, 0, SEEK_END) < SERVER_REFUSALS_MAX)
        (void)!write(fd, line, (size_t)len);
    close(fd);
}
