/* SPDX-License-Identifier: Apache-2.0 */
/* The option --worker of `esk queue create`, whose arguments are the group and the topic. Both
 * functions return an enum esk_exit. */
#pragma once

#include "esk/cli/session.h"

/* Writes the request that adds the workers' ACLs to `body`, which stays empty without workers. It
 * changes nothing, and fails if the caller may not see ACLs or a worker's name is ambiguous. */
int esk_queue_workers_plan(struct esk_session *session, struct esk_buffer *body);
/* Sends that request unless it is empty, and prints the result. */
int esk_queue_workers_allow(struct esk_session *session, struct esk_slice body);
