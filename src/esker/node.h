/* SPDX-License-Identifier: Apache-2.0 */
/* Checks and interprets the options that make a broker a cluster node. */
#pragma once

#include "broker/core/options.h"
#include "esker/options.h"

/* Returns ESK_ERR_INVALID if the cluster and recovery options are inconsistent. */
enum esk_err esk_node_options_check(const struct esk_options *options, struct esk_error *error);

/* Returns whether a broker has run on this data directory. */
bool esk_node_has_data(const char *folder);

/* Copies the options about membership to `broker`, which borrows the texts. */
void esk_node_options_apply(const struct esk_options *options, struct esk_broker_options *broker);

/* Checks, before a new node joins, for problems that would otherwise fail its startup only after it
 * became a member, leaving the other nodes waiting for it. Returns the same errors as
 * esk_server_listen. */
enum esk_err esk_node_join_check(const struct esk_options *options, const char *node_address,
                                 struct esk_error *error);

/* Returns the address at which other nodes reach this node, which listens at `bound`. The caller
 * frees the result. */
char *esk_node_address(const struct esk_options *options, const char *bound);
/* Returns the address to advertise for a listener that was configured as `given` and is bound at
 * `bound`. The host is that of `given`, or that of the node for a wildcard address. The caller
 * frees the result. */
char *esk_node_advertised_address(const char *node_address, const char *given, const char *bound);
