/* The entries that another node sends, what agent-cert and lego print, and certificates. */
#include <stdlib.h>
#include <string.h>

#include "agent/network/certificates/entries.h"
#include "agent/network/certificates/helper/lego_log.h"
#include "agent/network/certificates/job.h"
#include "agent/network/certificates/leaf.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/fake_certificate.h"

static void read_as_certificate(const uint8_t *data, size_t size)
{
    struct text pem = {0};
    struct text names = {0};
    struct leaf leaf;

    fake_certificate_wrap(data, size, &pem);
    if (!pem.failed && leaf_read(pem.data, &leaf, &names) && names.size > 0 &&
        strspn(names.data, "abcdefghijklmnopqrstuvwxyz0123456789.-_* ") != names.size)
        abort();
    text_free(&pem);
    text_free(&names);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const variables[] = {"TOKEN=secret", "EMPTY", NULL};
    char *text = strndup((const char *)data, size);
    struct entries entries = {0};
    struct entries again = {0};
    struct text out = {0};
    char error[40];

    if (text == NULL)
        return 0;
    read_as_certificate(data, size);
    (void)job_get_number(text, "expires");
    (void)lego_log_find_retry(text, 0);
    lego_log_redact(text, variables);
    lego_log_find_error(text, error, sizeof error);
    (void)entries_parse(&entries, text, 0);
    entries_format(&entries, &out);
    if (!out.failed && (entries_parse(&again, out.data, 0) != 0 ||
                        entries_digest(&again) != entries_digest(&entries)))
        abort();
    entries_wipe(&out);
    entries_free(&again);
    entries_free(&entries);
    free(text);
    return 0;
}
