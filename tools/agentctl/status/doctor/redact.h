/* Removes credentials and WiFi network names from text that is sent to other people. */
#ifndef COVEY_AGENTCTL_DOCTOR_REDACT_H
#define COVEY_AGENTCTL_DOCTOR_REDACT_H

#include <stdbool.h>
#include <stdio.h>

struct redactor;

struct redactor *redactor_new(void); /* NULL: no memory */
void redactor_free(struct redactor *redactor);

/* Registers @value as a secret, which is then hidden wherever it appears. */
void redactor_learn(struct redactor *redactor, const char *value);

/* Writes @line, which may end in a newline, without secrets. Pass the lines in order: a private key
 * spans several. */
void redact(struct redactor *redactor, const char *line, FILE *out);

#endif
