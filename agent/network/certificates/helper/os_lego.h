/* Orders a certificate with lego. It runs as a user of its own, in <run_dir>/acme/work, which is in
 * memory and is removed afterwards. <run_dir>/acme/lego.log has the output of the last order. */
#ifndef COVEY_CERTIFICATES_HELPER_OS_LEGO_H
#define COVEY_CERTIFICATES_HELPER_OS_LEGO_H

#include <stdint.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

/* @request has the lines of job.h. Appends the chain and its key to @pem. Installs lego if it is
 * missing. After a failure, *@retry is the time that the CA has asked to wait for, or 0. */
int os_lego_order(const char *request, const char *account_key, struct text *pem, int64_t *retry,
                  struct err *err);

#endif
