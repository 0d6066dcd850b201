/* The files from which the name servers of containers know the names of peers.h. */
#ifndef COVEY_POLICY_OS_PEER_NAMES_H
#define COVEY_POLICY_OS_PEER_NAMES_H

#include "agent/network/policy/view.h"

/* Errors: ERR_IO, ERR_LIMIT, ERR_NOMEM. */
int os_peer_names_write(const char *run_dir, const struct policy_view *view, struct err *err);

#endif
