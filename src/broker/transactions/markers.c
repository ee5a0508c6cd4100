/* SPDX-License-Identifier: Apache-2.0 */
/* Writes transaction markers. An RPC round sends a marker to every partition of a transaction, and
 * continues when some fail, so that only the consumers of the failed partitions have to wait.
 *
 * An applied marker ends whatever its producer has open. If a partition has lost the marker of an
 * earlier transaction, its leader therefore refuses later ones until orphans.c has replaced it. */
#include "broker/transactions/transaction_coordinator_private.h"

#include "broker/core/coordinator_term.h"
#include "model/limits.h"
#include "partition/transactions.h"

#include <stdlib.h>

/* --- The RPC that writes a marker to one partition --- */

static void serde_marker(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_marker_request *request = (struct esk_marker_request *)rpc;
    struct esk_marker *marker = &request->marker;
    ESK_SERDE(serde, marker->producer_id);
    ESK_SERDE(serde, marker->serial);
    ESK_SERDE(serde, marker->epoch);
    ESK_SERDE(serde, marker->commits);
    ESK_SERDE(serde, request->is_for_orphan);
    esk_serde_require(serde, marker->serial > 0 || request->is_for_orphan);
}

static void on_marker_written(struct esk_submit *submit, enum esk_err err) {
    esk_rpc_respond(&ESK_CONTAINER(submit, struct esk_marker_request, submit)->rpc, err);
}

static bool has_earlier_stage(const struct esk_staged *staged, const struct esk_marker *marker) {
    for (struct esk_link *link = staged->stages.next; link != &staged->stages; link = link->next) {
        const struct esk_staged_commits *stage =
            ESK_CONTAINER(link, struct esk_staged_commits, link);
        if (stage->producer_id == marker->producer_id && stage->serial < marker->serial) {
            return true;
        }
    }
    return false;
}

static void mark_offsets(struct esk_marker_request *request, uint32_t partition) {
    struct esk_broker_shard *shard = request->rpc.server;
    if (!request->is_for_orphan &&
        has_earlier_stage(&shard->owned->offsets[partition]->staged, &request->marker)) {
        esk_rpc_respond(&request->rpc, ESK_ERR_TRANSACTION_BUSY);
        return;
    }
    request->submit = (struct esk_submit){
        .kind = ESK_ENTRY_OFFSETS,
        .strict = true,
        .block = esk_staged_marker_payload(&request->marker,
                                           esk_coordinator_term_time_ms(shard, partition)),
        .done = on_marker_written,
    };
    esk_coordinator_term_submit(shard, partition, &request->submit);
}

static void mark_records(struct esk_marker_request *request, struct esk_partition *partition) {
    struct esk_marker marker = request->marker;
    if (request->is_for_orphan) {
        const struct esk_participant *open =
            esk_participants_find_open(esk_partition_participants(partition), marker.producer_id);
        if (open == nullptr || open->serial > marker.serial) {
            esk_rpc_respond(&request->rpc, ESK_OK);
            return;
        }
        marker.serial = open->serial;
    } else if (esk_participants_lack_marker(esk_partition_participants(partition),
                                            marker.producer_id, marker.serial)) {
        esk_rpc_respond(&request->rpc, ESK_ERR_TRANSACTION_BUSY);
        return;
    }
    request->submit.done = on_marker_written;
    esk_partition_write_marker(partition, &marker, &request->submit);
}

static void write_marker(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct esk_marker_request *request = (struct esk_marker_request *)rpc;
    uint64_t offset_partition = rpc->group_id - ESK_FIRST_OFFSET_GROUP;
    if (partition == nullptr || rpc->group_id == ESK_CATALOGUE_GROUP ||
        request->marker.producer_id > INT64_MAX) {
        esk_rpc_respond(rpc, ESK_ERR_INVALID);
    } else if (offset_partition < rpc->server->broker->options.offset_partitions) {
        mark_offsets(request, (uint32_t)offset_partition);
    } else {
        mark_records(request, partition);
    }
}

const struct esk_rpc_kind eski_transaction_marker_rpc = {
    .number = ESK_RPC_TRANSACTION_MARKER,
    .size = sizeof(struct esk_marker_request),
    .is_idempotent = true,
    .request = serde_marker,
    .serve = write_marker,
};

void esk_broker_write_marker(struct esk_broker_shard *shard, struct esk_marker_request *request) {
    request->rpc = (struct esk_rpc){.kind = &eski_transaction_marker_rpc,
                                    .group_id = request->rpc.group_id,
                                    .done = request->rpc.done};
    esk_rpc_send(shard, &request->rpc);
}

/* --- Sending markers to all partitions of a transaction --- */

struct marking {
    struct esk_rpc_round round;
    struct eski_transaction_driver *driver;
    void (*done)(struct eski_transaction_driver *driver, uint64_t serial, enum esk_err err);
    struct esk_marker marker;
    enum esk_err err;
    uint64_t groups[];
};

/* Returns whether the partition's topic has certainly been deleted. An unknown partition is not
 * proof, because a new coordinator's catalogue may be older than the catalogue that was used to add
 * the partition. */
static bool is_deleted_for_sure(const struct esk_broker_shard *shard, uint64_t group_id) {
    size_t position = 0;
    void *value;
    while (esk_map_next(&shard->catalogue.by_name, &position, nullptr, &value)) {
        const struct esk_topic_groups *groups = &((const struct esk_topic *)value)->groups;
        if (group_id - groups->first < groups->first_count ||
            (groups->added != 0 && group_id - groups->added < ESK_TOPIC_PARTITIONS_MAX)) {
            return false;
        }
    }
    return group_id >= ESK_FIRST_OFFSET_GROUP + shard->broker->options.offset_partitions &&
           group_id < shard->catalogue.next_group;
}

static bool address_marker(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    const struct marking *marking = (struct marking *)round;
    rpc->group_id = marking->groups[index];
    ((struct esk_marker_request *)rpc)->marker = marking->marker;
    return true;
}

static void record_marker(struct esk_rpc_round *round, size_t, struct esk_rpc *rpc,
                          enum esk_err err) {
    if (err != ESK_OK &&
        !(err == ESK_ERR_NOT_FOUND && is_deleted_for_sure(round->home, rpc->group_id))) {
        ((struct marking *)round)->err = err;
    }
}

static void end_marking(struct esk_rpc_round *round) {
    struct marking *marking = (struct marking *)round;
    marking->done(marking->driver, marking->marker.serial, marking->err);
    free(marking);
}

void eski_markers_send(struct eski_transaction_driver *driver, const struct esk_transaction *state,
                       void (*done)(struct eski_transaction_driver *driver, uint64_t serial,
                                    enum esk_err err)) {
    ESK_ASSERT(esk_transaction_is_ending(state->phase));
    ESK_ASSERT(state->group_count > 0);
    size_t bytes = state->group_count * sizeof(uint64_t);
    struct marking *marking = esk_alloc(sizeof(*marking) + bytes);
    *marking = (struct marking){
        .round = {.kind = &eski_transaction_marker_rpc,
                  .count = state->group_count,
                  .prepare = address_marker,
                  .collect = record_marker,
                  .done = end_marking},
        .driver = driver,
        .done = done,
        .marker = {(uint64_t)state->marked.id, state->serial, state->marked.epoch,
                   state->phase == ESK_TRANSACTION_COMMITTING},
    };
    memcpy(marking->groups, state->groups, bytes);
    esk_rpc_round_start(driver->shard, &marking->round);
}
