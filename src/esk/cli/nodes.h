/* SPDX-License-Identifier: Apache-2.0 */
/* Translates between the ids and the names of a cluster's nodes. The first use reads GET /cluster
 * over a connection of its own, so the session's last response stays valid. If that fails, nodes
 * are shown by their ids alone. */
#pragma once

#include "esk/cli/session.h"
#include "model/node_label.h"

/* Returns the label of an element of `nodes` in a response of GET /cluster. */
struct esk_node_label esk_json_node_label(const struct esk_json_value *node);
struct esk_node_label esk_session_node_label(struct esk_session *session, uint64_t node);
/* Says on stderr which machines the ids in a table stand for. It prints nothing for a single
 * broker, with --json, or if `code` is a failure. Returns `code`, and can `conclude` a row. */
int esk_session_explain_nodes(struct esk_session *session, const struct esk_json_value *, int code);
/* Says on stderr that the `things` of each node in the response's `nodes_missed` are missing. */
void esk_session_note_missed_nodes(struct esk_session *session, const struct esk_json_value *root,
                                   const char *things);
/* Reads an argument that is a node's id, name or address. A number is always an id. Prints its own
 * errors, and returns an enum esk_exit. */
int esk_session_find_node(struct esk_session *session, const char *text, uint64_t *node);
