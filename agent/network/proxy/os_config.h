/* Writes and validates the configuration files of one HAProxy process. */
#ifndef COVEY_PROXY_OS_CONFIG_H
#define COVEY_PROXY_OS_CONFIG_H

#include <stdint.h>

#include "agent/network/proxy/plan/config.h"
#include "proto/base/err.h"

#define OS_CONFIG_SOCKET "socket.cfg" /* HAProxy reads it before haproxy.cfg */

/* Writes @config into the existing @folder for HAProxy process @number. Errors: ERR_IO,
 * ERR_NOSPACE. */
int os_config_write(const char *folder, uint32_t number, const struct proxy_config *config,
                    struct err *err);

/* Runs `haproxy -c` there. A rejected certificate is replaced by the one in the folder @former, or
 * left out. Errors: ERR_NOTFOUND (haproxy is not installed), ERR_INVALID (HAProxy rejects the rest
 * of the configuration), ERR_TIMEOUT, ERR_IO, ERR_NOSPACE. */
int os_config_check(const char *folder, const char *former, const struct proxy_config *config,
                    struct err *err);

/* Sets *err to ERR_NONE with a text that names a Route whose certificate was rejected when @folder
 * was written. The text is "" if there was none. */
void os_config_read_rejection(const char *folder, struct err *err);

#endif
