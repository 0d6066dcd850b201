/* Applies the translated ports of each target on a thread of its own, and then passes the target on
 * to HAProxy. So a published port never waits for the reload of an earlier target. */
#ifndef COVEY_PROXY_UV_NAT_H
#define COVEY_PROXY_UV_NAT_H

#include "agent/network/proxy/os_haproxy.h"

struct uv_loop_s;
struct uv_nat;

/* Called on the loop with the result of os_nat_apply. It takes the contents of @target, which is
 * NULL after uv_nat_repeat. */
typedef void uv_nat_applied(void *context, struct proxy_target *target, const struct err *err);

/* @folder is as for os_nat_apply, and borrowed. Errors: ERR_NOMEM, ERR_IO. */
int uv_nat_create(struct uv_loop_s *loop, const char *folder, uv_nat_applied *applied,
                  void *context, struct uv_nat **nat, struct err *err);

/* Takes the contents of @target. One that has not begun yet is dropped. */
void uv_nat_set_target(struct uv_nat *nat, struct proxy_target *target);

/* Applies the last target again, unless it is busy. */
void uv_nat_repeat(struct uv_nat *nat);

/* Whether a call of uv_nat_applied is still to come. */
bool uv_nat_is_busy(const struct uv_nat *nat);

/* Makes it write the next rules even if they have not changed. It must not be busy. */
void uv_nat_forget_rules(struct uv_nat *nat);

/* The rules stay. It calls only @closed from now on. */
void uv_nat_close(struct uv_nat *nat, void (*closed)(void *context));

#endif
