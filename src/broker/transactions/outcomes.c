/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out how an orphaned transaction has ended elsewhere. Its coordinator has forgotten its
 * partitions, so a query asks the leader of every partition. A record partition looks for the
 * marker in its log. An offset partition knows each producer's last marker, and the outcome of each
 * idle transactional id. */
#include "broker/transactions/orphans_private.h"

#include "broker/core/coordinator_term.h"
#include "partition/span.h"
#include "partition/transactions.h"

#include <stdlib.h>

/* What one partition reads at most, so that it answers within the RPC's time. */
#define SEARCH_BYTES_MAX (UINT64_C(1) << 30)
#define IDS_PER_STEP 4096
#define WIDTH 16 /* Each search holds a read's memory. */

/* --- The RPC that asks one partition --- */

struct outcome_rpc {
    struct esk_rpc rpc;
    uint64_t producer_id, serial, age_ms;
    uint8_t outcome;
    /* The state of `serve`: */
    struct esk_marker_search search;
    struct esk_buffer cursor;
    struct esk_mail mail;
};

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct outcome_rpc *call = (struct outcome_rpc *)rpc;
    ESK_SERDE(serde, call->producer_id);
    ESK_SERDE(serde, call->serial);
    ESK_SERDE(serde, call->age_ms);
    esk_serde_require(serde, call->age_ms <= INT64_MAX / 2);
}

static void serde_answer(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct outcome_rpc *call = (struct outcome_rpc *)rpc;
    ESK_SERDE(serde, call->outcome);
    esk_serde_require(serde, call->outcome <= ESK_MARKER_COMMITS);
}

static void on_searched(struct esk_marker_search *search) {
    struct outcome_rpc *call = ESK_CONTAINER(search, struct outcome_rpc, search);
    call->outcome = (uint8_t)search->outcome;
    esk_rpc_respond(&call->rpc, search->is_interrupted ? ESK_ERR_UNAVAILABLE : ESK_OK);
}

static void search_records(struct outcome_rpc *call, const struct esk_partition *partition) {
    const struct esk_participants *participants = esk_partition_participants(partition);
    const struct esk_participant *row = esk_u64_map_get(&participants->by_id, call->producer_id);
    const int64_t opened_ms = esk_partition_time_ms(partition) - (int64_t)call->age_ms;
    call->search = (struct esk_marker_search){.shard = call->rpc.server,
                                              .group_id = call->rpc.group_id,
                                              .producer_id = call->producer_id,
                                              .serial = call->serial,
                                              .bytes_max = SEARCH_BYTES_MAX,
                                              .done = on_searched};
    if (row != nullptr && row->serial == call->serial && !row->is_open) {
        esk_marker_read(&call->search, row->first_offset);
    } else if (row != nullptr && (row->serial > call->serial || row->is_rebuilt)) {
        esk_marker_search(&call->search, row->first_offset);
    } else if (row == nullptr && esk_marker_may_be_forgotten(participants, opened_ms)) {
        esk_marker_search(&call->search, esk_partition_end_offset(partition));
    } else {
        esk_rpc_respond(&call->rpc, ESK_OK);
    }
}

static void record_outcome(struct outcome_rpc *call, bool commits) {
    if (call->outcome != ESK_MARKER_COMMITS) {
        call->outcome = commits ? ESK_MARKER_COMMITS : ESK_MARKER_ABORTS;
    }
}

static void visit_id(void *context, struct esk_slice, const struct esk_transaction *state) {
    struct outcome_rpc *call = context;
    if (state->phase != ESK_TRANSACTION_EMPTY && state->serial == call->serial &&
        (uint64_t)state->marked.id == call->producer_id) {
        record_outcome(call, state->phase == ESK_TRANSACTION_COMMITTED);
    }
}

static void search_offsets(struct esk_mail *mail) {
    struct outcome_rpc *call = ESK_CONTAINER(mail, struct outcome_rpc, mail);
    struct esk_broker_shard *shard = call->rpc.server;
    const uint32_t partition = (uint32_t)(call->rpc.group_id - ESK_FIRST_OFFSET_GROUP);
    const bool is_active = !shard->stopping && esk_coordinator_term_is_active(shard, partition);
    if (is_active) {
        const struct esk_offsets *offsets = shard->owned->offsets[partition];
        const struct esk_participant *row =
            esk_u64_map_get(&offsets->staged.ended.by_id, call->producer_id);
        if (row != nullptr && row->serial == call->serial) {
            record_outcome(call, row->has_committed);
        }
        if (esk_transaction_table_scan_idle(&offsets->transactions, &call->cursor, IDS_PER_STEP,
                                            visit_id, call) == IDS_PER_STEP) {
            eski_post(shard, mail, search_offsets);
            return;
        }
    }
    esk_buffer_fini(&call->cursor);
    call->cursor = (struct esk_buffer){};
    esk_rpc_respond(&call->rpc, is_active ? ESK_OK : ESK_ERR_NOT_LEADER);
}

static void serve_outcome(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct outcome_rpc *call = (struct outcome_rpc *)rpc;
    if (partition == nullptr || rpc->group_id == ESK_CATALOGUE_GROUP) {
        esk_rpc_respond(rpc, ESK_ERR_INVALID);
    } else if (rpc->group_id - ESK_FIRST_OFFSET_GROUP <
               rpc->server->broker->options.offset_partitions) {
        search_offsets(&call->mail);
    } else {
        search_records(call, partition);
    }
}

const struct esk_rpc_kind eski_transaction_outcome_rpc = {
    .number = ESK_RPC_TRANSACTION_OUTCOME,
    .size = sizeof(struct outcome_rpc),
    .is_idempotent = true,
    .request = serde_request,
    .answer = serde_answer,
    .serve = serve_outcome,
};

/* --- Asking all partitions --- */

static struct eski_outcome_query *query_of(struct esk_rpc_round *round) {
    return ESK_CONTAINER(round, struct eski_outcome_query, round);
}

static bool address_partition(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    struct eski_outcome_query *query = query_of(round);
    struct outcome_rpc *call = (struct outcome_rpc *)rpc;
    rpc->group_id = ((const uint64_t *)(const void *)query->group_ids.data)[index];
    rpc->wait_ms = ESK_RPC_STORAGE_WAIT_MS;
    rpc->deadline_ns = 0; /* Earlier searches may have used up the round's time. */
    call->producer_id = query->orphan.producer_id;
    call->serial = query->orphan.serial;
    call->age_ms = query->orphan.age_ms;
    if (round->home->stopping || esk_broker_leader(round->home, rpc->group_id) == 0) {
        query->is_incomplete = true;
        return false;
    }
    return query->outcome != ESK_MARKER_COMMITS;
}

static void collect_outcome(struct esk_rpc_round *round, size_t, struct esk_rpc *rpc,
                            enum esk_err err) {
    struct eski_outcome_query *query = query_of(round);
    const enum esk_marker_outcome outcome = ((struct outcome_rpc *)rpc)->outcome;
    if (err != ESK_OK) {
        query->is_incomplete = true;
    } else if (outcome > query->outcome) {
        query->outcome = outcome;
    }
}

static void end_query(struct esk_rpc_round *round) {
    struct eski_outcome_query *query = query_of(round);
    esk_buffer_fini(&query->group_ids);
    query->done(query);
}

static void list_group_ids(const struct esk_broker_shard *shard, struct esk_buffer *group_ids) {
    for (uint32_t i = 0; i < shard->broker->options.offset_partitions; i++) {
        const uint64_t group_id = ESK_FIRST_OFFSET_GROUP + (uint64_t)i;
        esk_buffer_append(group_ids, &group_id, sizeof(group_id));
    }
    size_t position = 0;
    for (void *value; esk_map_next(&shard->catalogue.by_name, &position, nullptr, &value);) {
        const struct esk_topic *topic = value;
        for (uint32_t i = 0; i < topic->partition_count && !esk_topic_is_following(topic); i++) {
            const uint64_t group_id = esk_partition_group(&topic->groups, i);
            esk_buffer_append(group_ids, &group_id, sizeof(group_id));
        }
    }
}

void eski_outcome_query_start(struct esk_broker_shard *shard, struct eski_outcome_query *query) {
    query->is_incomplete = !esk_broker_has_level(shard->broker, ESK_LEVEL_TRANSACTION_OUTCOMES);
    if (!query->is_incomplete) {
        list_group_ids(shard, &query->group_ids);
    }
    query->round = (struct esk_rpc_round){.kind = &eski_transaction_outcome_rpc,
                                          .count = query->group_ids.size / sizeof(uint64_t),
                                          .width = WIDTH,
                                          .prepare = address_partition,
                                          .collect = collect_outcome,
                                          .done = end_query};
    esk_rpc_round_start(shard, &query->round);
}
