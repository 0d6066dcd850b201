#include "agent/deploy/builds/helper/cause.h"

#include <stdbool.h>
#include <string.h>

#include "proto/base/text.h"
#include "proto/base/unicode.h"

#define DIGITS "0123456789"

enum { RANK_NONE, RANK_SUMMARY, RANK_OUTPUT, RANK_DETAIL, RANK_ERROR, RANK_LOCATED };

/* "main.c:12:5: ...", "Makefile:2: ..." or the linker's "main.c:(.text+0x9): ...". */
static bool is_located_error(const char *line)
{
    size_t name = strcspn(line, ": ");
    const char *at = line + name;

    if (*at != ':' || strspn(line, DIGITS "-T[") >= name) /* a time of day is no location */
        return false;
    if (at[1] == '(')
        at += strcspn(at, ")");
    else
        while (at[0] == ':' && strspn(at + 1, DIGITS) > 0)
            at += 1 + strspn(at + 1, DIGITS);
    at += *at == ')';
    if (at == line + name || !text_starts_with(at, ": ") || at[2] == ' ')
        return false;
    return strcasestr(at, "warning:") == NULL && !text_starts_with(at, ": note:");
}

/* Poetry quotes the exception of a package's build, as in "    | ImportError: ...". */
static bool quotes_exception(const char *line)
{
    const char *quote = line + strspn(line, " ");
    const char *ending = strstr(quote, "Error: ");

    return text_starts_with(quote, "| ") && ending != NULL && strchr(quote + 2, ' ') > ending;
}

/* "ERROR: ...", "collect2: error: ...", "npm ERR! ..." or "npm error ...". An indented line quotes
 * source code, but some versions of pnpm put a space before their "ERR_PNPM_...". */
static bool reports_error(const char *line)
{
    const char *second = line + strcspn(line, " ");

    if (strstr(line, "ERR_PNPM_") != NULL || quotes_exception(line))
        return true;
    return line[0] != ' ' &&
           (strcasestr(line, "error:") != NULL || text_starts_with(second, " ERR! ") ||
            text_starts_with(second, " error "));
}

/* pip and npm print codes, paths and long lists of versions before the error that says what is
 * wrong. */
static bool is_error_detail(const char *line)
{
    static const char *const npm_details[] = {"code ", "syscall ", "path ", "errno ",
                                              "A complete log "};
    const char *message;

    if (!text_starts_with(line, "npm "))
        return text_starts_with(line, "ERROR: Ignored the following ") ||
               text_starts_with(line, "ERROR: Could not find a version ");
    message = line + strlen("npm ");
    message += strcspn(message, " "); /* "ERR!" or "error" */
    message += strspn(message, " ");
    for (size_t i = 0; i < sizeof npm_details / sizeof npm_details[0]; i++)
        if (text_starts_with(message, npm_details[i]))
            return true;
    return *message == '\0';
}

static int rank_of(const char *line)
{
    if (line[strspn(line, " ")] == '\0')
        return RANK_NONE;
    if (is_located_error(line))
        return RANK_LOCATED;
    if (reports_error(line))
        return is_error_detail(line) ? RANK_DETAIL : RANK_ERROR;
    if (text_starts_with(line, "make[") || text_starts_with(line, "make: *** ["))
        return RANK_SUMMARY;
    return RANK_OUTPUT;
}

/* The words of the C library, which Python, Go, Git and curl pass on, and the codes of npm. */
static const char *find_network_error(const char *line)
{
    static const char *const errors[] = {
        "Temporary failure in name resolution",
        "Name or service not known",
        "Network is unreachable",
        "No route to host",
        "Connection refused",
        "Connection reset by peer",
        "Connection timed out",
        "Read timed out",
        "connect timeout",
        "Could not resolve host",
        "Failed to connect to",
        "dial tcp",
        "TLS handshake timeout",
        "Service Unavailable",
        "Bad Gateway",
        "code EAI_AGAIN",
        "code ENOTFOUND",
        "code ENETUNREACH",
        "code EHOSTUNREACH",
        "code ECONNREFUSED",
        "code ECONNRESET",
        "code ETIMEDOUT",
    };

    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++)
        if (strcasestr(line, errors[i]) != NULL)
            return errors[i];
    return NULL;
}

/* Without the memory controller nothing is killed at the limit; an allocation fails instead. The
 * last three are how gcc, Cargo and Go report a child that the kernel has killed. */
static bool reports_lack_of_memory(const char *line)
{
    static const char *const errors[] = {
        "out of memory",      "memory exhausted",     "Cannot allocate memory",
        "MemoryError",        "memory allocation of", "Killed signal terminated",
        "signal: 9, SIGKILL", "signal: killed",
    };

    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++)
        if (strstr(line, errors[i]) != NULL)
            return true;
    return false;
}

static bool reports_denial(const char *line)
{
    return strcasestr(line, "permission denied") != NULL || strstr(line, "EACCES") != NULL ||
           strcasestr(line, "operation not permitted") != NULL || strstr(line, "EPERM") != NULL;
}

static void end_line(struct build_cause *cause)
{
    int rank;

    cause->line[cause->len] = '\0';
    rank = rank_of(cause->line);
    /* An error in the sources decides, whatever else has gone wrong or its excerpt quotes. */
    if (cause->rank < RANK_LOCATED && (rank == RANK_LOCATED || cause->network == NULL))
        cause->network = find_network_error(cause->line);
    cause->lacks_memory = cause->rank < RANK_LOCATED && rank < RANK_LOCATED &&
                          (cause->lacks_memory || reports_lack_of_memory(cause->line));
    cause->was_denied = cause->was_denied || reports_denial(cause->line);
    cause->line[utf8_prefix(cause->line, cause->len, BUILD_CAUSE_MAX - 2)] = '\0';
    cause->len = 0;
    if (rank > cause->rank || (rank == cause->rank && rank == RANK_OUTPUT)) {
        cause->rank = rank;
        memcpy(cause->best, cause->line, sizeof cause->best);
    }
}

void build_cause_feed(struct build_cause *cause, const char *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        unsigned char c = (unsigned char)bytes[i];

        if (c == '\n' || c == '\r')
            end_line(cause);
        else if (cause->len < BUILD_LINE_MAX - 1)
            cause->line[cause->len++] = c < ' ' || c == 0x7f ? ' ' : bytes[i];
    }
}
