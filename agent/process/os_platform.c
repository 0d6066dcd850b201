#include "agent/process/os_platform.h"

#include <fcntl.h>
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

#define CODENAME "\nVERSION_CODENAME="

void os_platform_read(struct platform *platform)
{
    char text[2048] = "\n";
    const char *name;

    *platform = (struct platform){ARCHITECTURE, "unknown"};
    (void)os_file_read_into(AT_FDCWD, "/etc/os-release", 0, text + 1, sizeof text - 1);
    name = strstr(text, CODENAME);
    if (name == NULL)
        return;
    name += strlen(CODENAME);
    name += name[0] == '"';
    snprintf(platform->release, sizeof platform->release, "%.*s",
             (int)strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789"), name);
}
