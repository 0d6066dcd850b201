#include "agent/supervisor/image/os_console.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "agent/sys/os_file.h"

void console_add(json_t *process)
{
    struct winsize size = {0};

    (void)ioctl(STDIN_FILENO, TIOCGWINSZ, &size);
    (void)json_object_update_new(process,
                                 json_pack("{s:b, s:{s:i, s:i}}", "terminal", true, "consoleSize",
                                           "height", size.ws_row, "width", size.ws_col));
}

void console_resize(const char *pid_file)
{
    char first[32], path[64];
    struct winsize size;
    int console;

    if (ioctl(STDIN_FILENO, TIOCGWINSZ, &size) != 0 ||
        os_file_read_into(AT_FDCWD, pid_file, 0, first, sizeof first) <= 0)
        return;
    snprintf(path, sizeof path, "/proc/%ld/root/dev/console", strtol(first, NULL, 10));
    console = open(path, O_RDONLY | O_NOCTTY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
    if (console < 0)
        return;
    (void)ioctl(console, TIOCSWINSZ, &size);
    close(console);
}
