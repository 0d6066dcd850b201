#include "agent/network/proxy/plan/certificates.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "proto/base/rfc3339.h"

#define COMMON_NAME_MAX 80
#define DAY_S INT64_C(86400)

/* Returns the rest of the line that starts with @label, and the text after it; "" without one. */
static const char *find_value(const char *shown, const char *label)
{
    const char *line = strstr(shown, label);

    return line != NULL ? line + strlen(label) : "";
}

/* Parses OpenSSL's "Jan  4 08:15:00 2027 GMT". */
static bool parse_time(const char *text, int64_t *seconds)
{
    static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
    char iso[RFC3339_TEXT + 8];
    size_t month = 0;
    int64_t us;

    if (strcspn(text, "\n") < strlen("Jan  4 08:15:00 2027"))
        return false;
    while (month < 12 && strncmp(text, months + 3 * month, 3) != 0)
        month++;
    snprintf(iso, sizeof iso, "%.4s-%02u-%c%cT%.8sZ", text + 16, (unsigned)month + 1,
             text[4] == ' ' ? '0' : text[4], text[5], text + 7);
    if (!rfc3339_parse(iso, strlen(iso), &us))
        return false;
    *seconds = us / RFC3339_SECOND;
    return true;
}

/* @names is "DNS:a.lan, DNS:*.b.lan". A wildcard stands for one label (RFC 9525, section 6.3). */
static bool covers(const char *names, const char *host, size_t len)
{
    size_t label = strcspn(host, ". ");

    while (*names != '\0' && *names != '\n') {
        size_t size = strcspn(names, ", \n");
        if (size > 4 && strncmp(names, "DNS:", 4) == 0) {
            size_t skip = names[4] == '*' ? 1 : 0;
            size_t from = names[4] == '*' ? label : 0;
            if (size - 4 - skip == len - from &&
                strncasecmp(names + 4 + skip, host + from, len - from) == 0)
                return true;
        }
        names += size + strspn(names + size, ", ");
    }
    return false;
}

/* Without alternative names the common name counts, as it does for curl and OpenSSL. */
static const char *find_names(const char *shown, char common[COMMON_NAME_MAX])
{
    const char *names = find_value(shown, "\nSubject Alternative Name: ");
    const char *name = find_value(find_value(shown, "\nSubject: "), "/CN=");

    if (strncmp(names, "DNS:", 4) == 0)
        return names;
    snprintf(common, COMMON_NAME_MAX, "DNS:%.*s", (int)strcspn(name, "/\n"), name);
    return common;
}

void proxy_certificates_read(struct proxy_certificates *all, const char *route, const char *hosts,
                             const char *shown)
{
    char common[COMMON_NAME_MAX];
    const char *names = find_names(shown, common);
    int first = (int)strcspn(hosts, " ");
    char day[RFC3339_TEXT];
    int64_t expires;
    int64_t from;

    if (!parse_time(find_value(shown, "\nnotAfter: "), &expires))
        return;
    if (all->expiring[0] == '\0' || expires < all->expires) {
        all->expires = expires;
        snprintf(all->expiring, sizeof all->expiring, "%s", route);
        snprintf(all->host, sizeof all->host, "%.*s", first, hosts);
    }
    if (parse_time(find_value(shown, "\nnotBefore: "), &from) && from > all->from) {
        all->from = from;
        rfc3339_format(from * RFC3339_SECOND, 0, day);
        snprintf(all->early, sizeof all->early,
                 "the certificate of the Route %.20s is not valid before %.10s: check the clock, "
                 "or seal another for %.*s",
                 route, day, first < 40 ? first : 40, hosts);
    }
    while (*hosts != '\0' && all->mismatch[0] == '\0') {
        size_t len = strcspn(hosts, " ");
        if (!covers(names, hosts, len))
            snprintf(all->mismatch, sizeof all->mismatch,
                     "the certificate of the Route %.40s lacks the host %.*s: seal one that has it",
                     route, (int)(len < 50 ? len : 50), hosts);
        hosts += len + strspn(hosts + len, " ");
    }
}

bool proxy_certificates_problem(const struct proxy_certificates *all, int64_t now,
                                struct problem *problem)
{
    bool expired = all->expires <= now;
    char day[RFC3339_TEXT];

    if (all->expiring[0] == '\0')
        return false;
    if (!expired && (all->mismatch[0] != '\0' || all->from > now)) {
        problem_describe(problem, "%s", all->from > now ? all->early : all->mismatch);
        return true;
    }
    rfc3339_format(all->expires * RFC3339_SECOND, 0, day);
    problem_describe(problem,
                     "the certificate of the Route %.40s %s on %.10s: seal a new one for %s",
                     all->expiring, expired ? "expired" : "expires", day, all->host);
    if (!expired)
        problem->code = PROBLEM_CERTIFICATE_EXPIRES;
    return all->expires - now <= PROXY_CERTIFICATE_NOTICE_DAYS * DAY_S;
}
