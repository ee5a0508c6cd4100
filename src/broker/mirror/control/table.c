/* SPDX-License-Identifier: Apache-2.0 */
/* Lists a mirror's partitions, and collects their status. A partition without a reachable leader
 * gets an error text, and does not fail the query. */
#include "broker/mirror/control/table_private.h"

#include "base/time_units.h"

#include <stdlib.h>

enum esk_err eski_mirror_deleted(struct esk_error *error) {
    return esk_fail(error, ESK_ERR_NOT_FOUND,
                    "the mirror has been deleted; create the mirror again to copy more");
}

static void add_topic(struct eski_mirror_table *table, const struct esk_topic *topic) {
    const char *name = esk_arena_text(table->arena, esk_slice(topic->name, topic->name_size));
    for (uint32_t p = 0; p < topic->partition_count; p++) {
        table->rows[table->count++] = (struct esk_mirror_partition){
            .topic = name,
            .topic_id = topic->topic_id,
            .group_id = esk_partition_group(&topic->groups, p),
            .partition = p,
            .partition_count = topic->partition_count,
            .phase = topic->config.mirror_phase,
            .state = esk_topic_is_following(topic) ? ESK_MIRROR_PARTITION_FOLLOWING
                                                   : ESK_MIRROR_PARTITION_PROMOTED,
            .source_end_offset = -1,
            .error = "",
            .warning = "",
        };
    }
}

enum esk_err eski_mirror_table_list(struct eski_mirror_table *table, uint64_t mirror_id,
                                    struct esk_slice chosen, struct esk_error *error) {
    struct esk_u64_map ids = {0};
    for (struct esk_slice name; esk_mirror_list_next(&chosen, &name);) {
        struct esk_topic *topic = eski_serving_topic(table->shard, name);
        if (topic == nullptr || topic->mirror_id != mirror_id) {
            esk_u64_map_fini(&ids);
            return esk_fail(error, ESK_ERR_NOT_FOUND,
                            "the mirror has no topic '%.*s'; esk mirror status lists its topics",
                            ESKI_NAME(name));
        }
        esk_u64_map_put(&ids, topic->topic_id, topic);
    }
    size_t count, kept = 0, row_count = 0;
    const struct esk_topic **topics = esk_catalogue_sorted(&table->shard->catalogue, &count);
    for (size_t i = 0; i < count; i++) {
        if (ids.count > 0 ? esk_u64_map_get(&ids, topics[i]->topic_id) != nullptr
                          : topics[i]->mirror_id == mirror_id) {
            row_count += topics[i]->partition_count;
            topics[kept++] = topics[i];
        }
    }
    table->rows = esk_arena_alloc_array(table->arena, row_count + 1, sizeof(*table->rows));
    table->count = 0;
    for (size_t i = 0; i < kept; i++) {
        add_topic(table, topics[i]);
    }
    free(topics);
    esk_u64_map_fini(&ids);
    return ESK_OK;
}

static int compare_topic(const void *name, const void *row) {
    return esk_slice_compare(*(const struct esk_slice *)name,
                             esk_slice_text(((const struct esk_mirror_partition *)row)->topic));
}

struct esk_mirror_partition *eski_mirror_table_find(const struct eski_mirror_table *table,
                                                    struct esk_slice topic, int32_t partition) {
    struct esk_mirror_partition *row =
        bsearch(&topic, table->rows, table->count, sizeof(*row), compare_topic);
    return row != nullptr && (uint32_t)partition < row->partition_count
               ? row - row->partition + partition
               : nullptr;
}

static bool prepare_query(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    const struct eski_mirror_table *table = ESK_CONTAINER(round, struct eski_mirror_table, round);
    rpc->group_id = table->rows[index].group_id;
    struct esk_mirror_status_call *call = ESK_CONTAINER(rpc, struct esk_mirror_status_call, rpc);
    call->is_awaited = table->awaited_ns != 0;
    call->awaited_ms = (esk_loop_now_ns(table->shard->loop) - table->awaited_ns) / ESK_NS_PER_MS;
    return !table->rows[index].is_settled;
}

static void keep_text(struct eski_mirror_table *table, const char *text, const char **kept) {
    if (strcmp(text, *kept) != 0) {
        *kept = esk_arena_text(table->arena, esk_slice_text(text));
    }
}

static void collect_status(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                           enum esk_err err) {
    struct eski_mirror_table *table = ESK_CONTAINER(round, struct eski_mirror_table, round);
    const struct esk_mirror_status_call *call =
        ESK_CONTAINER(rpc, struct esk_mirror_status_call, rpc);
    struct esk_mirror_partition *row = &table->rows[index];
    row->is_known = err == ESK_OK && call->state <= ESK_MIRROR_PARTITION_PROMOTED;
    if (!row->is_known) {
        row->error = "the partition has no reachable leader in this cluster; see esk cluster nodes";
        return;
    }
    row->state = call->state;
    row->copied_offset = call->copied_offset;
    row->lag_ms = call->lag_ms;
    row->complete_age_ms = call->complete_age_ms;
    row->is_confirmed = call->complete_age_ms < call->awaited_ms;
    row->source_end_offset = call->source_end_offset;
    row->source_stable_offset = call->source_stable_offset;
    keep_text(table, call->error, &row->error);
    keep_text(table, call->warning, &row->warning);
}

static void end_query(struct esk_rpc_round *round) {
    struct eski_mirror_table *table = ESK_CONTAINER(round, struct eski_mirror_table, round);
    table->done(table);
}

void eski_mirror_table_query(struct eski_mirror_table *table,
                             void (*done)(struct eski_mirror_table *table)) {
    table->done = done;
    table->round = (struct esk_rpc_round){.kind = &esk_mirror_status_rpc,
                                          .count = table->count,
                                          .prepare = prepare_query,
                                          .collect = collect_status,
                                          .done = end_query};
    esk_rpc_round_start(table->shard, &table->round);
}
