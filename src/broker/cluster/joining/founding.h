/* SPDX-License-Identifier: Apache-2.0 */
/* How nodes with the same --join list create one cluster. The founder is the node that has a single
 * broker's data, as after a restore, or else the first listed node.
 *
 * Invariant: a cluster id is founded only after every other listed node has stored a promise to
 * that id in a folder that was empty. A node with data never promises. A folder stores at most one
 * promise, and a promised folder joins no other cluster. As long as one listed node keeps its
 * folder, the list therefore never founds a second cluster.
 *
 * The founder's requests are join requests, so a node that is already a member admits the founder
 * instead. The founder first probes the nodes until all would promise. It then draws the id,
 * stores its own promise, collects the other promises, and starts as node 1. The others join it.
 *
 * A founder with data keeps its cluster id, so it stores no promise. It cannot join, so it gives up
 * when a member answers.
 *
 * - A node crashes before it has stored esker.meta: it finds its promise, and continues with the
 *   same id. Asking for a promise again is harmless.
 * - A node loses its folder during the probe: nothing was stored, so nothing is blocked. Nodes
 *   spend nearly all of their waiting time in this step.
 * - Another node than the founder loses its promise: it promises again, or joins.
 * - The founder loses its folder after a node has joined: that node never promises, and the founder
 *   joins as a new node once the cluster has a majority.
 * - The founder loses its folder after the promises and before any join: it may have acknowledged
 *   writes, so the promises stand. The nodes wait until the folder returns or an operator empties
 *   their folders.
 *
 * The starting thread calls these functions. Those that return an error may block. */
#pragma once

#include "broker/cluster/joining/cluster_file.h"
#include "broker/cluster/joining/join_message.h"
#include "broker/core/options.h"

struct eski_founding {
    const struct esk_broker_options *options;
    char *list;                  /* options->join without spaces. */
    bool is_listed;              /* The list has this node's address. */
    struct esk_uuid own_cluster; /* The cluster id of this node's data; unset if it is empty. */
    struct eski_cluster_file promise; /* As stored; promise.cluster is unset without a promise. */
};

/* Returns whether options->join begins with this node's own address. */
bool eski_is_first_listed(const struct esk_broker_options *options);

/* Returns whether options->join has this node's own address. */
bool eski_is_listed(const struct esk_broker_options *options);

/* Loads the folder's promise. Call eski_founding_fini even after a failure. */
enum esk_err eski_founding_init(struct eski_founding *founding,
                                const struct esk_broker_options *options, struct esk_error *error);
/* Like eski_founding_init, for a node that has the data of `cluster` and no other members. */
void eski_founding_init_with_data(struct eski_founding *founding,
                                  const struct esk_broker_options *options,
                                  struct esk_uuid cluster);
void eski_founding_fini(struct eski_founding *founding);

static inline bool eski_founding_has_data(const struct eski_founding *founding) {
    return !esk_uuid_is_none(founding->own_cluster.bytes);
}

/* Returns the step that this node asks of the other listed nodes now. */
enum eski_founding_step eski_founding_step(const struct eski_founding *founding);
/* Ends the probe: draws the cluster id, and stores the founder's own promise. */
enum esk_err eski_founding_begin(struct eski_founding *founding, struct esk_error *error);
/* Carries out the step of another node's request. Returns ESK_OK if this node agrees, and otherwise
 * an error whose text is meant for the log of the requesting node. */
enum esk_err eski_founding_answer(struct eski_founding *founding,
                                  const struct eski_join_params *request, struct esk_error *error);
/* Returns ESK_ERR_CONFLICT if a folder with the promise `promised` must not join `cluster`. */
enum esk_err eski_promise_check(struct esk_uuid promised, struct esk_uuid cluster,
                                struct esk_error *error);
