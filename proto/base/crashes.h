/* The problem of an instance that is ready between its crashes. The agent reports it, and agentctl
 * counts it for the instance's app. */
#ifndef COVEY_BASE_CRASHES_H
#define COVEY_BASE_CRASHES_H

#define TROUBLE_CRASHES "failing/crashes/" /* its subject; the instance's name follows */

#endif
