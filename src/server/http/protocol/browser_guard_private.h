/* SPDX-License-Identifier: Apache-2.0 */
/* Origin and Host checks that protect against browsers where requests need no key. */
#pragma once

#include "server/http/protocol/server_private.h"

/* Checks the Host header against --allowed-hosts, if that is given. On failure, calls eski_refuse
 * and returns false. */
bool eski_guard_admits_host(struct esk_request *request, struct esk_slice host, bool needs_no_key);
/* Checks the request's origin and host. On failure, calls eski_refuse and returns false. It may set
 * request->unverified_host, which eski_guard_look_up_host must verify after all other checks. */
bool eski_guard_admits(struct esk_request *request, const struct esk_http_head *head);
/* Looks up request->unverified_host in the hosts file, on the helper thread. The request then
 * continues or is refused. */
void eski_guard_look_up_host(struct esk_request *request);

/* hosts.c: returns whether `file`, the text of a hosts file, maps the name to a loopback
 * address. */
bool eski_hosts_is_loopback(struct esk_slice file, struct esk_slice name);

/* Returns ESK_ERR_FORBIDDEN, with request->error set, if a browser has sent the request for a page
 * of another site. A browser presents its client certificate for such a page too. */
enum esk_err eski_guard_check_origin(struct esk_request *request, const struct esk_http_head *head);
