/* SPDX-License-Identifier: Apache-2.0 */
/* Refuses what a route would ignore. Like a route's `read`, the functions touch only the request.
 */
#pragma once

#include "server/http/protocol/request.h"

/* Returns whether the route refuses unknown input. A body is then parsed even if it takes none. */
bool eski_route_is_strict(const struct esk_route *route);
/* Refuses a member of the body unless the route knows or tolerates its name. */
enum esk_err eski_request_check_field(const struct esk_request *request, struct esk_slice name,
                                      const struct esk_json_value *value, struct esk_error *error);
/* Checks the request's names, and reads the request. `body` is nullptr if none was parsed. */
enum esk_err eski_request_read(struct esk_request *request, const struct esk_json_value *body,
                               struct esk_error *error);
