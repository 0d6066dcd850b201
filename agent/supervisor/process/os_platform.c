#include "agent/supervisor/process/os_platform.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "agent/sys/os_file.h"

#if defined(__aarch64__)
#define ARCHITECTURE "arm64"
#elif defined(__arm__)
#define ARCHITECTURE "armhf"
#elif defined(__x86_64__)
#define ARCHITECTURE "amd64"
#elif defined(__i386__)
#define ARCHITECTURE "i386" /* the tests' 32-bit system */
#else
#define ARCHITECTURE "other"
#endif

/* Sets @value to the first word of the line @key in /etc/os-release, if there is such a line. */
static void read_release(const char *key, char *value, size_t size)
{
    char text[2048] = "\n", start[32];
    const char *found;

    (void)os_file_read_into(AT_FDCWD, "/etc/os-release", 0, text + 1, sizeof text - 1);
    snprintf(start, sizeof start, "\n%s=", key);
    found = strstr(text, start);
    if (found == NULL)
        return;
    found += strlen(start);
    found += found[0] == '"';
    snprintf(value, size, "%.*s", (int)strspn(found, "abcdefghijklmnopqrstuvwxyz0123456789"),
             found);
}

/* Unlike uname, this file does not depend on the process's personality. */
static bool has_64_bit_kernel(void)
{
    char name[32] = "";

    (void)os_file_read_into(AT_FDCWD, "/proc/sys/kernel/arch", 0, name, sizeof name);
    return sizeof(void *) == sizeof(uint64_t) || strstr(name, "64") != NULL;
}

void os_platform_read(struct platform *platform)
{
    *platform = (struct platform){ARCHITECTURE, "unknown", has_64_bit_kernel()};
    read_release("VERSION_CODENAME", platform->release, sizeof platform->release);
}

struct debian os_platform_read_system(void)
{
    char name[16] = "", release[8] = "", text[DEBIAN_TEXT];

    read_release("ID", name, sizeof name);
    if (strcmp(name, "debian") == 0 || strcmp(name, "raspbian") == 0)
        read_release("VERSION_ID", release, sizeof release);
    snprintf(text, sizeof text, "%s %zu", release, sizeof(void *) * CHAR_BIT);
    return debian_parse(text, strlen(text));
}
