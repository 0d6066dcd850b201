/* The beginnings of the subjects of troubles about one app, by which agentctl finds them too. */
#ifndef COVEY_BASE_TROUBLE_SUBJECTS_H
#define COVEY_BASE_TROUBLE_SUBJECTS_H

#define TROUBLE_CRASHES "failing/crashes/" /* and an instance that keeps crashing */
#define TROUBLE_WRITES "writes/"           /* and an instance whose writeProbe fails */
#define TROUBLE_READ_ONLY "read-only/"     /* and an app whose own database is read-only */
#define TROUBLE_NEWER_IMAGE "newer-image/" /* and a workload whose image's tag has moved */

#endif
