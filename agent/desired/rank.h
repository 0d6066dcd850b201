/* In which order kinds of Kubernetes are applied, and of how many objects the flock is told. Pure.
 */
#ifndef COVEY_DESIRED_RANK_H
#define COVEY_DESIRED_RANK_H

#define DESIRED_TOLD_MAX 96 /* records have room for no more */

/* What is applied earlier has a lower one. */
unsigned foreign_rank(const char *kind);

#endif
