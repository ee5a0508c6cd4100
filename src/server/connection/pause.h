/* SPDX-License-Identifier: Apache-2.0 */
/* A node of a cluster that resumes after a pause aborts the connections that clients have closed
 * meanwhile, with their requests. A protocol in which a client may close right after a request that
 * has no response chooses the requests to drop by itself. */
#pragma once

struct esk_connection;

/* Keeps the connection from being aborted after a pause. Call it in `opened`. */
void esk_connection_outlive_pauses(struct esk_connection *connection);
/* Returns whether the client closed the connection while this node was paused. */
bool esk_connection_was_left_during_pause(const struct esk_connection *connection);
