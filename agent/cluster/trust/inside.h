/* Declarations private to trust/. */
#ifndef COVEY_TRUST_INSIDE_H
#define COVEY_TRUST_INSIDE_H

#include "agent/cluster/trust/trust.h"
#include "proto/join/join.h"

/* Rate-limits replies to unknown peers, whose datagrams can be replayed. */
bool trust_may_answer(struct trust *trust);

/* keys.c */
int trust_open_ring(struct trust *trust, struct err *err);
void trust_handle_result(struct trust *trust, const struct channel_in *in); /* for each datagram */
void trust_handle_revocation(struct trust *trust, const struct keys_revocation *revocation);
void trust_on_timer(void *trust);

/* new_key.c */
bool trust_is_responding(const struct status_node *node);
/* A holder of the cluster key, a responding one if there is any. NULL: none is known. */
const struct status_node *trust_find_holder(const struct status *status);
/* Stores the keys of @welcome for the next start. Errors: ERR_DENIED (its sender is no member), and
 * those of next_keys_open. */
int trust_accept_new_key(const struct trust *trust, const struct join_welcome *welcome,
                         const struct addr *from, struct err *err);

/* replaced.c */
void trust_update_drain(struct trust *trust);
void trust_set_replaced(struct trust *trust, const char *signer); /* NULL ends that state */
void trust_send_own_notice(struct trust *trust, const struct keys_revocation *revocation,
                           const struct addr *to);
void trust_handle_member_notice(struct trust *trust, const struct os_udp_datagram *datagram);

/* join.c. Errors: those of keystore_save_*. */
int trust_save_membership(struct keystore *keys, const struct keys_epoch *epoch,
                          const struct keys_admission *admission,
                          const uint8_t cluster_key[KEYS_PUBLIC], struct err *err);

/* join.c: replies to this node's join requests */
void trust_handle_join_reply(struct trust *trust, const struct os_udp_datagram *datagram);
enum wire_reason trust_handle_knock_reply(struct trust *trust,
                                          const struct os_udp_datagram *datagram);

/* welcome.c, approval.c: join requests of other nodes */
/* Errors: ERR_DENIED (revoked), ERR_CONFLICT (@name is taken), ERR_FULL, ERR_VERSION (a member is
 * too old), ERR_NOMEM. */
int trust_check_newcomer(struct trust *trust, const uint8_t public_key[KEYS_PUBLIC],
                         const char *name, struct err *err);
void trust_welcome(struct trust *trust, const struct os_udp_datagram *datagram);
enum wire_reason trust_handle_knock(struct trust *trust, const struct os_udp_datagram *datagram);
const struct pending_join *trust_find_pending(struct trust *trust, const uint8_t id[TOKEN_ID]);

#endif
