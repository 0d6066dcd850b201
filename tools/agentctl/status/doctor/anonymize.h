/* Removes what identifies a home from text that will be public. Pure. */
#ifndef COVEY_AGENTCTL_DOCTOR_ANONYMIZE_H
#define COVEY_AGENTCTL_DOCTOR_ANONYMIZE_H

#include "proto/base/text.h"

/* Appends @text to @out without URLs, mail addresses, domain names, public IPv4 addresses, IPv6
 * addresses and MAC addresses. Private IPv4 addresses and .local names stay. */
void anonymize(const char *text, struct text *out);

#endif
