/* SPDX-License-Identifier: Apache-2.0 */
/* The broker's start and stop. */
#pragma once

#include "base/error.h"
#include "broker/core/options.h"

struct esk_broker;

/* Locks the data directory, recovers, and starts to serve. Blocks, so it must be called in the main
 * thread or a worker, never in a loop. The loops must be able to run meanwhile. */
enum esk_err esk_broker_start(const struct esk_broker_options *options, struct esk_broker **broker,
                              struct esk_error *error);
/* Recovers the data directory like a start with options->only_plans or options->salvages_source,
 * and serves nothing. Blocks likewise. */
enum esk_err esk_broker_salvage(const struct esk_broker_options *options, struct esk_error *error);
/* Publishes the addresses of the node's main listeners, each HOST:PORT or empty, and the list that
 * catalogue/nodes/node_listeners.h describes. A node with
 * options.has_listeners calls it once, when the listeners are open. Blocks until the other nodes
 * have the addresses, unless there is no majority. A standalone broker only keeps the Kafka
 * addresses, for reports. */
void esk_broker_advertise(struct esk_broker *broker, const char *http, const char *binary,
                          const char *kafka, const char *listeners);
/* Transfers this node's leaderships to other nodes. Call it before the listeners close;
 * esk_broker_stop calls it too. Blocks for a few seconds at most, and for --stop-delay. */
void esk_broker_transfer_leaderships(struct esk_broker *broker);
/* Completes the operations in flight, checkpoints, closes the journals and frees the broker. Blocks
 * like esk_broker_start. No operation may be started after the call. */
enum esk_err esk_broker_stop(struct esk_broker *broker, struct esk_error *error);
