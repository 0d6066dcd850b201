/* Whether a time service has set this machine's clock. */
#ifndef COVEY_CERTIFICATES_OS_TIME_SERVICE_H
#define COVEY_CERTIFICATES_OS_TIME_SERVICE_H

#include "agent/network/certificates/renewal.h"

/* @run is "/run". The caller keeps *@was_set between calls; it begins as false. */
enum renewal_time_service os_time_service(const char *run, bool *was_set);

#endif
