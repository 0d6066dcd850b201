/* The beginnings of the subjects of troubles about one app, by which agentctl finds them too. */
#ifndef COVEY_BASE_TROUBLE_SUBJECTS_H
#define COVEY_BASE_TROUBLE_SUBJECTS_H

#define TROUBLE_CRASHES "failing/crashes/"     /* and an instance that keeps crashing */
#define TROUBLE_WRITES "writes/"               /* and an instance whose writeProbe fails */
#define TROUBLE_READ_ONLY "read-only/"         /* and an app whose own database is read-only */
#define TROUBLE_NEWER_IMAGE "newer-image/"     /* and a workload whose image's tag has moved */
#define TROUBLE_NEWER_VERSION "newer-version/" /* and one whose image has a higher tag */
#define TROUBLE_IMAGE_UPDATED "image-updated/" /* and an app that the schedule has updated */
#define TROUBLE_IMAGE_NOT_UPDATED "image-not-updated/" /* and one that it has failed to update */
#define TROUBLE_RELOCATION "relocation/" /* and a workload whose data cannot change its place */
#define TROUBLE_OPEN "open/"             /* and an app with an opening that its next push closes */
#define TROUBLE_BYPASS "bypass/"         /* and an app with a way around its password */
#define TROUBLE_PLAIN_SECRET "plain-secret/" /* and an app whose settings have one */

#define TROUBLE_OFFSITE_BACKUP "offsite/backup"
#define TROUBLE_OFFSITE_SETUP "offsite/setup"

/* These are about a disk of cluster.yaml, whose name follows. */
#define TROUBLE_DISK "disks/"
#define TROUBLE_DISK_SPACE "disk-space/"
#define TROUBLE_UNUSED_DATA "unused-data/"

#endif
