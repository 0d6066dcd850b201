/* POST /v1/one-off: the client of a one-off command repeats one exchange until the command has
 * ended. Only the command's node keeps state; another one passes each exchange on.
 *
 * Request: node; id, a number that the client chooses; sequence, from 0. With sequence 0: name,
 * command, and optionally the app to which that workload must belong. Later: stdin (base64), close
 * (after that input), read (the client has room for output), stop (the last request).
 *
 * Answer: state; written, the bytes of stdin that were taken; stdout and stderr (base64).
 *
 *   starting, running
 *   elsewhere   begin again on its node
 *   ended       with status, as a shell has it, and perhaps a message; all output was delivered
 *   failed      with code (enum err_code) and message
 *
 * Nothing starts before sequence 1. A request that repeats its sequence gets the same answer again,
 * so a lost answer neither loses nor doubles a byte.
 *
 * A client that is root may name an existing inputFile or outputFile in sequence 0. If the command
 * runs on the client's own node, it gets that file instead of the stream, which saves most of the
 * processor time. For an input, the answers then have readsFile.
 *
 * Any client may name one stream in sequence 0 as direct, 0 or 1. Its own node then answers with
 * the path of a fifo. If the client has opened that for reading and writing, its requests have
 * hasFifo, and the bytes of that stream pass only there. It closes the fifo before it sends close.
 * If agentd dies, the command may take the input so far for all of it.
 *
 * An operation is a command that needs its client only for its input. Sequence 0 then has
 * operation, its name for the events. Once its input is closed, neither silence nor stop ends it,
 * but only stop with cancel. The answer to sequence 0 has hasOperations, which Covey 0.7
 * requires.
 *
 * Sequence 0 may also have: enters (the command runs inside the workload's container, if that
 * runs), user (of an image), and terminal (its type; all three streams are then one terminal, whose
 * rows and columns are in each request). A node that knows these answers it with hasTerminals. If a
 * command that enters has got a new container instead, the answer at its start has isNew. */
#ifndef COVEY_WIRE_ONE_OFF_H
#define COVEY_WIRE_ONE_OFF_H

#define ONE_OFF_CHUNK 32768      /* bytes of one stream in one exchange, and of the command */
#define ONE_OFF_TERMINAL_MAX 64  /* bytes of a terminal's type */
#define ONE_OFF_SILENCE_MS 30000 /* without an exchange; then the command is stopped */

/* A database server's script runs as: /bin/sh -c ONE_OFF_SCRIPT NAME VERB APP ARGUMENT... */
#define ONE_OFF_SCRIPT "exec /bin/sh \"$CONFIG_DIR/$0\" \"$@\""

#endif
