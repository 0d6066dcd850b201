/* Fuzzes the parsers of HAProxy's runtime API replies. A "|" separates the two replies. */
#include <stdlib.h>
#include <string.h>

#include "agent/core/work/trial/compare.h"
#include "agent/network/proxy/plan/certificates.h"
#include "agent/network/proxy/plan/open_requests.h"
#include "agent/network/proxy/plan/stats.h"
#include "proto/record/proxied.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct addr vip = {.family = 4, .ip = {10, 77, 0, 210}};
    struct text commands = {0};
    struct proxy_certificates certificates = {0};
    struct problem problem;
    struct proxy_stats stats;
    char *text = calloc(1, size + 1);
    char *table;

    (void)proxied_has(data, size, &vip); /* the record that lists a proxy's endpoints */
    (void)compare_decode(data, size, 0, &(struct compare_counts){0}); /* and that with its counts */
    if (text == NULL)
        return 0;
    for (size_t i = 0; i < size; i++)
        text[i] = (char)(data[i] != 0 ? data[i] : '\n');
    table = strchr(text, '|');
    if (table != NULL)
        *table++ = '\0';
    if (proxy_stats_read(text, table != NULL ? table : "", &stats) == ERR_NONE)
        for (size_t i = 0; i < stats.count; i++)
            if (proxy_stats_find(&stats, stats.list[i].name) == NULL)
                abort();
    proxy_stats_free(&stats);
    proxy_certificates_read(&certificates, "shop", table != NULL ? table : "a.lan ", text);
    (void)proxy_certificates_problem(&certificates, 0, &problem);
    proxy_sessions_end(text, &vip, 1, &commands);
    (void)proxy_open_requests(text, false, &(struct desired){0}, 0);
    text_free(&commands);
    free(text);
    return 0;
}
