#include "proto/base/advice.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/shorten.h"
#include "proto/base/text.h"

#define PROGRAM "agentctl "

void advice_set(struct advice *advice, const char *format, ...)
{
    va_list args;

    *advice = (struct advice){0};
    va_start(args, format);
    shorten_vformat(advice->words, sizeof advice->words, format, args);
    va_end(args);
}

void advice_add_command(struct advice *advice, const char *format, ...)
{
    size_t count = 0;
    va_list args;

    while (count < ADVICE_COMMANDS && advice->commands[count][0] != '\0')
        count++;
    assert(count < ADVICE_COMMANDS);
    va_start(args, format);
    shorten_vformat(advice->commands[count], ADVICE_PART_MAX, format, args);
    va_end(args);
}

bool advice_is_given(const struct advice *advice)
{
    return advice->words[0] != '\0';
}

bool advice_is_clause(const struct advice *advice)
{
    return advice->words[0] == ':' || advice->words[0] == ';';
}

enum access_login advice_find_login(const char *command)
{
    if (text_starts_with(command, PROGRAM))
        return access_find_login(command + strlen(PROGRAM));
    if (text_starts_with(command, "sudo "))
        return LOGIN_ROOT;
    return text_starts_with(command, "ssh covey@") ? LOGIN_COVEY : LOGIN_OWN;
}

void advice_write_parts(const struct advice *advice, const char *ssh_node, advice_writer *writer,
                        void *context)
{
    const char *rest = advice->words, *slot;
    bool needs_own_login = false;
    char part[ADVICE_MAX];

    for (size_t i = 0; i < ADVICE_COMMANDS && (slot = strstr(rest, ADVICE_SLOT)) != NULL; i++) {
        const char *command = advice->commands[i];

        snprintf(part, sizeof part, "%.*s", (int)(slot - rest), rest);
        writer(context, part, false);
        if (ssh_node != NULL && advice_find_login(command) != LOGIN_COVEY) {
            needs_own_login = true;
        } else if (ssh_node != NULL && text_starts_with(command, PROGRAM)) {
            snprintf(part, sizeof part, "ssh covey@%s.local %s", ssh_node,
                     command + strlen(PROGRAM));
            command = part;
        }
        writer(context, command, true);
        rest = slot + strlen(ADVICE_SLOT);
    }
    writer(context, rest, false);
    if (!needs_own_login)
        return;
    writer(context, text_ends_with(rest, ".") ? " " : ". ", false);
    writer(context, "For that, log in to the Pi with your own user.", false);
}

static void join_part(void *text, const char *part, bool is_command)
{
    (void)is_command;
    text_join(text, ADVICE_MAX, "", "%s", part);
}

void advice_append(const struct advice *advice, const char *ssh_node, const char *separator,
                   char *text, size_t size)
{
    char written[ADVICE_MAX] = "";

    if (!advice_is_given(advice))
        return;
    advice_write_parts(advice, ssh_node, join_part, written);
    text_join(text, size, advice_is_clause(advice) ? "" : separator, "%s", written);
}

void problem_describe(struct problem *problem, const char *format, ...)
{
    va_list args;

    *problem = (struct problem){0};
    va_start(args, format);
    shorten_vformat(problem->what, sizeof problem->what, format, args);
    va_end(args);
}

void problem_write(const struct problem *problem, char *text, size_t size)
{
    char whole[ADVICE_MAX];

    memcpy(whole, problem->what, sizeof problem->what);
    advice_append(&problem->next, NULL, ". ", whole, sizeof whole);
    utf8_shorten(text, size, whole);
}

const char *problem_code_name(uint8_t code)
{
    static const char *const names[] = {[PROBLEM_DISK_FULL] = "DiskFull",
                                        [PROBLEM_CERTIFICATE_EXPIRES] = "CertificateExpires",
                                        [PROBLEM_DISK_READ_ONLY] = "DiskReadOnly",
                                        [PROBLEM_DISK_ERRORS] = "DiskErrors",
                                        [PROBLEM_DISK_HANGS] = "DiskHangs",
                                        [PROBLEM_DISK_UNSTEADY] = "DiskUnsteady"};

    return code < sizeof names / sizeof names[0] ? names[code] : NULL;
}
