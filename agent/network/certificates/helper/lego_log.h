/* Reads what lego has printed. Any input is safe. Pure. */
#ifndef COVEY_CERTIFICATES_HELPER_LEGO_LOG_H
#define COVEY_CERTIFICATES_HELPER_LEGO_LOG_H

#include <stddef.h>
#include <stdint.h>

#define LEGO_SECRET_MIN 6 /* bytes; a shorter value is a setting, such as a timeout */

/* Overwrites the values of @variables ("NAME=VALUE", NULL-terminated) and the queries of URLs with
 * asterisks. Errors of DNS providers quote both, and the error is shown on the status page. */
void lego_log_redact(char *log, const char *const *variables);

/* Copies the reason for the failure, in printable ASCII. */
void lego_log_find_error(const char *log, char *text, size_t size);

/* If the CA has refused because of a rate limit: the time that it names, or else an hour after
 * @now. Otherwise 0. */
int64_t lego_log_find_retry(const char *log, int64_t now);

#endif
