/* SPDX-License-Identifier: Apache-2.0 */
/* A check records the transactions that are open in this shard, queries every offset partition, and
 * then tests which of the recorded transactions are still open.
 *
 * A coordinator stores a transaction before any partition accepts a write for it, and keeps it open
 * until every partition has its marker. So if a transaction was open here both before and after the
 * queries, and no offset partition listed it, then it has no coordinator. */
#include "broker/transactions/orphans_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/transactions/transactions.h"
#include "partition/transactions.h"

#include <stdlib.h>

#define INTERVAL_MS_MAX 10000
#define INTERVAL_MS_MIN 100

static uint64_t interval_ms(const struct esk_broker_shard *shard) {
    uint64_t ms = shard->broker->options.retention_interval_ms;
    return ms > INTERVAL_MS_MAX ? INTERVAL_MS_MAX : ESK_MAX(ms, INTERVAL_MS_MIN);
}

static void wait_for_check(struct eski_orphans *orphans) {
    struct esk_broker_shard *shard = orphans->shard;
    if (!shard->stopping) {
        esk_timer_start(shard->loop, &orphans->timer,
                        esk_loop_now_ns(shard->loop) + interval_ms(shard) * ESK_NS_PER_MS);
    }
}

static int compare_numbers(uint64_t one, uint64_t other) {
    return (one > other) - (one < other);
}

static int compare_transactions(const void *a, const void *b) {
    const struct esk_orphan *left = &((const struct eski_suspect *)a)->orphan;
    const struct esk_orphan *right = &((const struct eski_suspect *)b)->orphan;
    int order = compare_numbers(left->producer_id, right->producer_id);
    return order != 0 ? order : compare_numbers(left->serial, right->serial);
}

static int compare_suspects(const void *a, const void *b) {
    int order = compare_transactions(a, b);
    return order != 0 ? order
                      : compare_numbers(((const struct eski_suspect *)a)->orphan.group_id,
                                        ((const struct eski_suspect *)b)->orphan.group_id);
}

static uint64_t watched_ms(const struct eski_orphans *orphans, const struct eski_suspect *suspect) {
    return (esk_loop_now_ns(orphans->shard->loop) - suspect->seen_ns) / ESK_NS_PER_MS;
}

static uint64_t age_now_ms(const struct eski_orphans *orphans, const struct eski_suspect *suspect) {
    return suspect->orphan.age_ms + watched_ms(orphans, suspect);
}

/* --- Finding the open transactions in this shard's partitions --- */

static const struct esk_link *stages_of(const struct esk_broker_shard *shard, uint64_t group_id) {
    uint64_t number = group_id - ESK_FIRST_OFFSET_GROUP;
    return number < shard->broker->options.offset_partitions
               ? &shard->owned->offsets[number]->staged.stages
               : nullptr;
}

static void add_suspect(const struct eski_orphans *orphans, struct esk_orphan open, bool is_rebuilt,
                        struct esk_buffer *found) {
    struct eski_suspect suspect = {
        .orphan = open, .seen_ns = esk_loop_now_ns(orphans->shard->loop), .is_rebuilt = is_rebuilt};
    const struct eski_suspect *earlier = orphans->count == 0
                                             ? nullptr
                                             : bsearch(&suspect, orphans->suspects, orphans->count,
                                                       sizeof(suspect), compare_suspects);
    if (earlier != nullptr) {
        suspect = *earlier;
        suspect.is_known = suspect.is_superseded = false;
    }
    esk_buffer_append(found, &suspect, sizeof(suspect));
}

static void add_suspects_of(const struct eski_orphans *orphans,
                            const struct esk_partition *partition, struct esk_buffer *found) {
    uint64_t group_id = esk_partition_group_id(partition);
    const struct esk_link *stages = stages_of(orphans->shard, group_id);
    if (stages != nullptr) {
        for (struct esk_link *link = stages->next; link != stages; link = link->next) {
            const struct esk_staged_commits *stage =
                ESK_CONTAINER(link, struct esk_staged_commits, link);
            add_suspect(orphans,
                        (struct esk_orphan){group_id, stage->producer_id, stage->serial, 0, 0},
                        false, found);
        }
        return;
    }
    ESK_PARTICIPANTS_EACH(row, &esk_partition_participants(partition)->open) {
        int64_t age_ms = esk_partition_time_ms(partition) - row->changed_ms;
        add_suspect(orphans,
                    (struct esk_orphan){group_id, row->producer_id, row->serial, row->epoch,
                                        age_ms > 0 ? (uint64_t)age_ms : 0},
                    row->is_rebuilt, found);
    }
}

/* Rebuilds the sorted list of suspects. Duplicates are removed, because a transaction may have
 * staged the offsets of several groups in one offset partition. */
static void find_suspects(struct eski_orphans *orphans) {
    struct esk_buffer found = {0};
    size_t position = 0;
    for (const struct esk_partition *partition;
         (partition = esk_log_shard_next_partition(orphans->shard->owned->log, &position)) !=
         nullptr;) {
        if (esk_partition_group_id(partition) != ESK_CATALOGUE_GROUP &&
            esk_partition_leads(partition)) {
            add_suspects_of(orphans, partition, &found);
        }
    }
    struct eski_suspect *all = (void *)found.data;
    size_t count = found.size / sizeof(*all);
    if (count > 1) {
        qsort(all, count, sizeof(*all), compare_suspects);
    }
    free(orphans->suspects);
    orphans->suspects = all;
    orphans->count = 0;
    for (size_t i = 0; i < count; i++) {
        if (orphans->count == 0 || compare_suspects(&all[orphans->count - 1], &all[i]) != 0) {
            all[orphans->count++] = all[i];
        }
    }
}

static bool is_still_open(const struct esk_broker_shard *shard, const struct esk_orphan *orphan) {
    const struct esk_partition *partition = esk_log_shard_find(shard->owned->log, orphan->group_id);
    if (partition == nullptr || !esk_partition_leads(partition)) {
        return false;
    }
    const struct esk_link *stages = stages_of(shard, orphan->group_id);
    if (stages == nullptr) {
        const struct esk_participant *row =
            esk_participants_find_open(esk_partition_participants(partition), orphan->producer_id);
        return row != nullptr && row->serial == orphan->serial;
    }
    for (struct esk_link *link = stages->next; link != stages; link = link->next) {
        const struct esk_staged_commits *stage =
            ESK_CONTAINER(link, struct esk_staged_commits, link);
        if (stage->producer_id == orphan->producer_id && stage->serial == orphan->serial) {
            return true;
        }
    }
    return false;
}

void eski_orphans_collect(const struct esk_broker_shard *shard, struct esk_buffer *found) {
    const struct eski_orphans *orphans = shard->owned->orphans;
    for (size_t i = 0; i < orphans->count; i++) {
        struct esk_orphan orphan = orphans->suspects[i].orphan;
        if (orphans->suspects[i].is_orphan && is_still_open(shard, &orphan)) {
            orphan.age_ms = age_now_ms(orphans, &orphans->suspects[i]);
            esk_buffer_append(found, &orphan, sizeof(orphan));
        }
    }
}

/* --- Deciding which transactions are orphans, and ending them --- */

const char *esk_broker_orphan_topic(const struct esk_broker_shard *shard, uint64_t group_id,
                                    uint32_t *partition) {
    const struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, group_id);
    *partition = (uint32_t)(group_id - ESK_FIRST_OFFSET_GROUP);
    if (topic != nullptr) {
        esk_group_partition(&topic->groups, group_id, partition);
        return topic->name;
    }
    return group_id < shard->catalogue.first_topic_group ? "$offsets" : nullptr;
}

static void log_orphan(const struct esk_broker_shard *shard, const char *event, const char *text,
                       uint64_t group_id, uint64_t producer_id) {
    uint32_t partition;
    const char *topic = esk_broker_orphan_topic(shard, group_id, &partition);
    if (topic != nullptr) {
        ESK_LOG(shard->broker->options.log, ESK_LOG_WARN, event, text,
                esk_field_text("topic", topic), esk_field_u64("partition", partition),
                esk_field_u64("producer_id", producer_id));
    }
}

struct orphan_marker {
    struct esk_marker_request request;
    const struct esk_broker_shard *shard;
    enum esk_marker_outcome outcome;
};

/* After a failure, the next check tries again. */
static void on_orphan_marked(struct esk_rpc *rpc, enum esk_err err) {
    struct orphan_marker *marking = ESK_CONTAINER(rpc, struct orphan_marker, request.rpc);
    const uint64_t producer_id = marking->request.marker.producer_id;
    if (err == ESK_OK && marking->outcome == ESK_MARKER_COMMITS) {
        log_orphan(marking->shard, "transaction-recovered",
                   "a transaction lacked its marker, and is committed as it was elsewhere",
                   rpc->group_id, producer_id);
    } else if (err == ESK_OK) {
        log_orphan(marking->shard, "orphan-aborted",
                   marking->outcome == ESK_MARKER_ABORTS
                       ? "a transaction without a coordinator is aborted as it was elsewhere"
                       : "a transaction without a coordinator is aborted; its outcome is unknown",
                   rpc->group_id, producer_id);
    }
    free(marking);
}

static void end_if_due(const struct eski_orphans *orphans, const struct eski_suspect *suspect) {
    const struct esk_orphan *orphan = &suspect->orphan;
    const uint64_t timeout_ms = orphans->shard->broker->options.transaction_timeout_ms_max;
    const bool is_due = suspect->is_searched || suspect->is_rebuilt
                            ? suspect->outcome != ESK_MARKER_UNKNOWN || suspect->is_superseded ||
                                  age_now_ms(orphans, suspect) > timeout_ms
                            : watched_ms(orphans, suspect) > timeout_ms;
    if (!is_due) {
        return;
    }
    struct orphan_marker *marking = esk_alloc(sizeof(*marking));
    *marking = (struct orphan_marker){
        .request = {.rpc = {.group_id = orphan->group_id, .done = on_orphan_marked},
                    .marker = {orphan->producer_id, orphan->serial, orphan->epoch,
                               suspect->outcome == ESK_MARKER_COMMITS}},
        .shard = orphans->shard,
        .outcome = suspect->outcome};
    esk_broker_write_marker(orphans->shard, &marking->request);
}

static void on_outcome_queried(struct eski_outcome_query *query);

/* Goes through the orphans, and then schedules the next check. One query serves all partitions of a
 * transaction. */
static void end_orphans(struct eski_orphans *orphans) {
    for (; orphans->next_suspect < orphans->count && !orphans->shard->stopping;
         orphans->next_suspect++) {
        const struct eski_suspect *suspect = &orphans->suspects[orphans->next_suspect];
        if (!suspect->is_orphan || (orphans->is_incomplete && !suspect->is_superseded)) {
            continue;
        }
        if (!suspect->is_searched && !suspect->is_rebuilt) {
            orphans->query =
                (struct eski_outcome_query){.orphan = suspect->orphan, .done = on_outcome_queried};
            orphans->query.orphan.age_ms = age_now_ms(orphans, suspect);
            eski_outcome_query_start(orphans->shard, &orphans->query);
            return;
        }
        end_if_due(orphans, suspect);
    }
    wait_for_check(orphans);
}

static void on_outcome_queried(struct eski_outcome_query *query) {
    struct eski_orphans *orphans = ESK_CONTAINER(query, struct eski_orphans, query);
    const struct eski_suspect *first = &orphans->suspects[orphans->next_suspect];
    for (; orphans->next_suspect < orphans->count && !orphans->shard->stopping &&
           compare_transactions(&orphans->suspects[orphans->next_suspect], first) == 0;
         orphans->next_suspect++) {
        struct eski_suspect *suspect = &orphans->suspects[orphans->next_suspect];
        if (suspect->is_orphan && !suspect->is_rebuilt && !suspect->is_searched) {
            suspect->outcome = query->outcome;
            suspect->is_searched = !query->is_incomplete || query->outcome != ESK_MARKER_UNKNOWN;
        }
        if (suspect->is_orphan) {
            end_if_due(orphans, suspect);
        }
    }
    end_orphans(orphans);
}

/* Logs an overdue transaction that could not be verified. Logs only once until a check completes
 * again. */
static void report_incomplete(struct eski_orphans *orphans) {
    const struct esk_broker_shard *shard = orphans->shard;
    for (size_t i = 0; i < orphans->count && !orphans->has_reported && !shard->stopping; i++) {
        const struct eski_suspect *suspect = &orphans->suspects[i];
        if (!suspect->is_known && !suspect->is_superseded &&
            age_now_ms(orphans, suspect) > shard->broker->options.transaction_timeout_ms_max) {
            orphans->has_reported = true;
            log_orphan(
                shard, "transaction-unverified",
                "a transaction is older than --max-transaction-timeout, and stays open because an "
                "offset partition that may coordinate it is unavailable; esk status shows why",
                suspect->orphan.group_id, suspect->orphan.producer_id);
        }
    }
}

static void classify_suspects(struct esk_rpc_round *round) {
    struct eski_orphans *orphans = ESK_CONTAINER(round, struct eski_orphans, round);
    struct esk_broker_shard *shard = orphans->shard;
    for (size_t i = 0; i < orphans->count && !shard->stopping; i++) {
        struct eski_suspect *suspect = &orphans->suspects[i];
        if (orphans->is_incomplete && !suspect->is_superseded) {
            continue;
        }
        bool was_orphan = suspect->is_orphan;
        suspect->is_orphan = !suspect->is_known && is_still_open(shard, &suspect->orphan);
        if (suspect->is_orphan && !was_orphan) {
            log_orphan(shard, "transaction-orphaned",
                       "no coordinator knows a transaction that is open in this partition",
                       suspect->orphan.group_id, suspect->orphan.producer_id);
        }
    }
    orphans->has_reported &= orphans->is_incomplete;
    if (orphans->is_incomplete) {
        report_incomplete(orphans);
    }
    esk_arena_reset(&orphans->arena);
    orphans->next_suspect = 0;
    end_orphans(orphans);
}

/* --- Querying the coordinators for their open transactions --- */

static bool address_coordinator(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    rpc->group_id = ESK_FIRST_OFFSET_GROUP + index;
    rpc->arena = &ESK_CONTAINER(round, struct eski_orphans, round)->arena;
    return true;
}

static int compare_producers(const void *a, const void *b) {
    return compare_numbers(((const struct eski_suspect *)a)->orphan.producer_id,
                           ((const struct eski_suspect *)b)->orphan.producer_id);
}

static void record_known(struct esk_rpc_round *round, size_t, struct esk_rpc *rpc,
                         enum esk_err err) {
    struct eski_orphans *orphans = ESK_CONTAINER(round, struct eski_orphans, round);
    const struct eski_known_rpc *call = (struct eski_known_rpc *)rpc;
    struct eski_suspect *first = orphans->suspects, *end = first + orphans->count;
    orphans->is_incomplete |= err != ESK_OK;
    for (size_t i = 0; err == ESK_OK && i < call->count; i++) {
        const struct eski_suspect key = {
            .orphan = {.producer_id = call->known[i].producer_id, .serial = call->known[i].serial}};
        struct eski_suspect *at =
            bsearch(&key, first, orphans->count, sizeof(key), compare_producers);
        while (at != nullptr && at > first && compare_producers(at - 1, &key) == 0) {
            at--;
        }
        for (; at != nullptr && at < end && compare_producers(at, &key) == 0; at++) {
            at->is_known |= at->orphan.serial == key.orphan.serial;
            at->is_superseded |= at->orphan.serial < key.orphan.serial && !at->is_rebuilt;
        }
    }
}

/* Starts a check. Most transactions end within one interval, so the coordinators are queried only
 * if some transaction is older than that. */
static void begin_check(struct esk_timer *timer) {
    struct eski_orphans *orphans = ESK_CONTAINER(timer, struct eski_orphans, timer);
    struct esk_broker_shard *shard = orphans->shard;
    bool is_any_old = false;
    find_suspects(orphans);
    for (size_t i = 0; i < orphans->count; i++) {
        is_any_old |= age_now_ms(orphans, &orphans->suspects[i]) >= interval_ms(shard);
    }
    if (!is_any_old) {
        wait_for_check(orphans);
        return;
    }
    orphans->is_incomplete = false;
    orphans->round = (struct esk_rpc_round){.kind = &eski_transactions_known_rpc,
                                            .count = shard->broker->options.offset_partitions,
                                            .width = 1, /* The responses share one arena. */
                                            .prepare = address_coordinator,
                                            .collect = record_known,
                                            .done = classify_suspects};
    esk_rpc_round_start(shard, &orphans->round);
}

/* --- Starting and stopping the periodic check for orphans --- */

void eski_orphans_init(struct esk_broker_shard *shard) {
    shard->owned->orphans = esk_alloc(sizeof(*shard->owned->orphans));
    *shard->owned->orphans = (struct eski_orphans){.shard = shard, .timer.run = begin_check};
    esk_arena_init(&shard->owned->orphans->arena, 0);
}

void eski_orphans_start(struct esk_broker_shard *shard) {
    wait_for_check(shard->owned->orphans);
}

void eski_orphans_stop(struct esk_broker_shard *shard) {
    esk_timer_stop(shard->loop, &shard->owned->orphans->timer);
}

void eski_orphans_fini(struct esk_broker_shard *shard) {
    esk_arena_fini(&shard->owned->orphans->arena);
    free(shard->owned->orphans->suspects);
    free(shard->owned->orphans);
}
