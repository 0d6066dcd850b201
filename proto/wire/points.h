/* POST /v1/points, and the jobs (proto/wire/jobs.h) that it starts.
 * docs/design/restore-points.md says how they work together.
 *
 * A request has a verb and an app. It goes to its node, or else to all present ones. The answer's
 * items are {node, answer} or {node, problem}, and a refusal is the answer {code, error}.
 *
 *   start     {type, ...}: begins a job, or joins the same one. The request is its order
 *   progress  {id}: answers {id, done, output}, and in the end result, or code and error
 *   cancel    {force}: kills the job, whose restore is then resumed. With force the app runs
 *   state     answers {job, hold, stopped, digest, lastError, keeps}; the first two are ids, or "".
 *             With takesFolders, which Covey 0.7 lacks, the order of a restore may name a folder.
 *             fileRollback is {done, error, commit} for a job of the type POINTS_ROLL_BACK
 *
 * Only for root, and so for a job:
 *
 *   hold      {id, owner}: keeps the app stopped, also after a power cut, while the node owner does
 *             With {restored}, the app only uses a database of that one, and ends with its hold
 *   release   {id}
 *   label     {copy, label}: stores that text with the copy at that path
 *   step      {workload, version, done}: whether the data has been through that release step
 *
 * A job prints the notes below. After POINTS_STORED, one of type "push" reads a line with the Unix
 * time in milliseconds at which the release step has begun, or 0 if it will not. */
#ifndef COVEY_WIRE_POINTS_H
#define COVEY_WIRE_POINTS_H

/* The type of the job that gives a folder its files from before a failed update. */
#define POINTS_ROLL_BACK "roll-back"

#define POINTS_STORED "stored"   /* the release step may begin */
#define POINTS_TESTING "testing" /* the rest is a test of the point, which another job may end */

#define POINTS_TROUBLE "restore/" /* before an app's name: the subject of a node's hold */
#define POINTS_SUFFIX ".points"   /* after an app's name: the copies that hold its dumps */
#define POINTS_AREA "data/points" /* in the state directory: APP.hold, and a job's folder APP */
#define POINTS_NEW "new"          /* in a job's folder: what an import stores as a point */
#define POINTS_FIRST_LABEL "point.json" /* in there: the copy's label until it gets another one */
/* The label of a copy of the files that a restore has replaced, and a part of that of its point. */
#define POINTS_REPLACED "replaced"
#define POINTS_OF_RESTORE "\"reason\":\"restore\""
#define POINTS_LABEL_MAX 4096 /* bytes */
#define POINTS_KEEP 20        /* of one app on one node, and as many from before its restores */

#endif
