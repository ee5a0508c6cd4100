/* SPDX-License-Identifier: Apache-2.0 */
/* Listings and metrics of transactions for operators. A listing queries the offset partitions
 * sequentially. */
#include "broker/transactions/transaction_coordinator_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/core/coordinator_term.h"
#include "broker/core/steps.h"
#include "broker/metadata/replica_set.h"
#include "broker/transactions/orphans_private.h"
#include "observe/exposition.h"

#include <stdlib.h>

uint64_t esk_broker_coordinator_raft_group(const struct esk_broker_shard *shard,
                                           struct esk_slice name) {
    return ESK_FIRST_OFFSET_GROUP +
           (uint64_t)esk_offsets_partition(name, shard->broker->options.offset_partitions);
}

static uint64_t age_ms_of(const struct esk_broker_shard *shard, uint32_t partition,
                          const struct esk_transaction *state) {
    int64_t age_ms = esk_coordinator_term_time_ms(shard, partition) - state->started_ms;
    return state->started_ms >= 0 && age_ms > 0 ? (uint64_t)age_ms : 0;
}

/* --- In the coordinator: listing the transactional ids of one offset partition --- */

/* The listing of one offset partition. Each step lists a bounded number of idle ids, in ascending
 * order. An id may move between the idle and the open ids from one step to the next, so each step
 * also looks at the open ids, which are few. Every id is listed exactly once. */
struct partition_scan {
    struct esk_mail mail;
    struct esk_transaction_listing *listing;
    struct esk_broker_shard *shard;
    uint32_t partition;
    struct esk_buffer cursor;
    /* The ids that have already been listed from the map of open ids. */
    struct esk_map listed_open;
    struct esk_buffer views;
};

static void add_view(struct partition_scan *scan, struct esk_slice id,
                     const struct esk_transaction *stored) {
    const struct esk_transaction_listing *listing = scan->listing;
    struct esk_arena *arena = listing->rpc.arena;
    struct esk_transaction_view view = {.state = *stored};
    const struct eski_transaction_driver *driver =
        esk_map_get(&scan->shard->owned->transaction_coordinator->by_id, id);
    if (driver != nullptr) { /* The driver has the newer state if all markers are written. */
        (void)eski_transaction_driver_state(driver, &view.state);
    }
    if (listing->only_open && !esk_transaction_is_open(view.state.phase)) {
        return;
    }
    size_t bytes = listing->id.data == nullptr ? 0 : view.state.group_count * sizeof(uint64_t);
    view.id = esk_arena_copy(arena, id);
    view.age_ms = age_ms_of(scan->shard, scan->partition, &view.state);
    view.state.groups =
        bytes == 0 ? nullptr : memcpy(esk_arena_alloc(arena, bytes), view.state.groups, bytes);
    esk_buffer_append(&scan->views, &view, sizeof(view));
}

static void add_idle_view(void *context, struct esk_slice id, const struct esk_transaction *state) {
    struct partition_scan *scan = context;
    if (esk_map_get(&scan->listed_open, id) == nullptr) {
        add_view(scan, id, state);
    }
}

/* Lists the open ids that the scan of idle ids has not reached yet. */
static void add_open_views(struct partition_scan *scan, const struct esk_transaction_table *ids) {
    struct esk_slice id;
    void *state;
    for (size_t position = 0; esk_map_next(&ids->open, &position, &id, &state);) {
        if (esk_slice_compare(id, esk_buffer_slice(&scan->cursor)) > 0 &&
            esk_map_put(&scan->listed_open, id, scan) == nullptr) {
            add_view(scan, id, state);
        }
    }
}

/* Copies the views into the arena as the listing's result, and frees the buffer. */
static void set_views(struct esk_transaction_listing *listing, struct esk_arena *arena,
                      struct esk_buffer *views) {
    listing->count = views->size / sizeof(*listing->views);
    listing->views = views->size == 0
                         ? nullptr
                         : memcpy(esk_arena_alloc(arena, views->size), views->data, views->size);
    esk_buffer_fini(views);
}

static void run_scan_step(struct esk_mail *mail) {
    struct partition_scan *scan = ESK_CONTAINER(mail, struct partition_scan, mail);
    struct esk_transaction_listing *listing = scan->listing;
    const struct esk_transaction_table *ids =
        &scan->shard->owned->offsets[scan->partition]->transactions;
    bool leads = esk_coordinator_term_is_active(scan->shard, scan->partition);
    struct esk_transaction state;
    size_t count = 0;
    if (leads && listing->id.data == nullptr) {
        add_open_views(scan, ids);
        count = esk_transaction_table_scan_idle(
            ids, &scan->cursor, listing->only_open ? 0 : ESK_STEP_ENTRIES, add_idle_view, scan);
        esk_step_record(scan->shard, ids->open.count + count);
    } else if (leads && esk_transaction_table_find(ids, listing->id, &state)) {
        add_view(scan, listing->id, &state);
    }
    if (count == ESK_STEP_ENTRIES) {
        eski_post(scan->shard, mail, run_scan_step);
        return;
    }
    set_views(listing, listing->rpc.arena, &scan->views);
    esk_buffer_fini(&scan->cursor);
    esk_map_fini(&scan->listed_open);
    free(scan);
    esk_rpc_respond(&listing->rpc, leads ? ESK_OK : ESK_ERR_NOT_LEADER);
}

static void list_partition(struct esk_rpc *rpc, struct esk_partition *log) {
    uint64_t partition = rpc->group_id - ESK_FIRST_OFFSET_GROUP;
    if (log == nullptr || partition >= rpc->server->broker->options.offset_partitions) {
        esk_rpc_respond(rpc, ESK_ERR_INTERNAL);
        return;
    }
    struct partition_scan *scan = esk_alloc_zeroed(1, sizeof(*scan));
    scan->listing = (struct esk_transaction_listing *)rpc;
    scan->shard = rpc->server;
    scan->partition = (uint32_t)partition;
    run_scan_step(&scan->mail);
}

static void serde_filter(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_transaction_listing *listing = (struct esk_transaction_listing *)rpc;
    esk_serde_bytes(serde, &listing->id);
    ESK_SERDE(serde, listing->only_open);
}

static void serde_views(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_transaction_listing *listing = (struct esk_transaction_listing *)rpc;
    ESK_SERDE_ARRAY(serde, listing->views, listing->count);
    for (size_t i = 0; i < listing->count; i++) {
        struct esk_transaction *state = &listing->views[i].state;
        esk_serde_bytes(serde, &listing->views[i].id);
        ESK_SERDE(serde, listing->views[i].age_ms);
        ESK_SERDE(serde, state->owner);
        ESK_SERDE(serde, state->serial);
        ESK_SERDE(serde, state->phase);
        ESK_SERDE(serde, state->producer.id);
        ESK_SERDE(serde, state->producer.epoch);
        ESK_SERDE(serde, state->marked.id);
        ESK_SERDE(serde, state->timeout_ms);
        ESK_SERDE(serde, state->started_ms);
        esk_serde_require(serde, state->phase < ESK_TRANSACTION_PHASES);
        if (listing->id.data == nullptr) {
            ESK_SERDE(serde, state->group_count);
            continue;
        }
        ESK_SERDE_ARRAY(serde, state->groups, state->group_count);
        for (size_t g = 0; g < state->group_count; g++) {
            ESK_SERDE(serde, state->groups[g]);
        }
    }
}

const struct esk_rpc_kind eski_transaction_listing_rpc = {
    .number = ESK_RPC_TRANSACTION_LISTING,
    .size = sizeof(struct esk_transaction_listing),
    .is_idempotent = true,
    .request = serde_filter,
    .answer = serde_views,
    .serve = list_partition,
};

/* --- In the caller's shard: collecting and sorting the offset partitions' listings --- */

static int compare_views(const void *a, const void *b) {
    return esk_slice_compare(((const struct esk_transaction_view *)a)->id,
                             ((const struct esk_transaction_view *)b)->id);
}

static bool is_listed(const struct esk_transaction_listing *listing, uint64_t group_id) {
    if (listing->id.data != nullptr) {
        return group_id == esk_broker_coordinator_raft_group(listing->home, listing->id);
    }
    return !listing->only_local ||
           esk_broker_replica_set(listing->home, group_id).leader == esk_broker_node(listing->home);
}

static void sort_views(struct esk_offload *offload) {
    struct esk_transaction_listing *listing =
        ESK_CONTAINER(offload, struct esk_transaction_listing, sorting);
    set_views(listing, listing->arena, &listing->collected);
    if (listing->count > 1) {
        qsort(listing->views, listing->count, sizeof(*listing->views), compare_views);
    }
}

static void end_listing(struct esk_offload *offload) {
    struct esk_transaction_listing *listing =
        ESK_CONTAINER(offload, struct esk_transaction_listing, sorting);
    eski_operation_end(listing->home);
    listing->done(listing, listing->err);
}

static void list_on(struct esk_rpc *rpc, enum esk_err err) {
    struct esk_transaction_listing *listing = (struct esk_transaction_listing *)rpc;
    if (err == ESK_OK && listing->count > 0) {
        esk_buffer_append(&listing->collected, listing->views,
                          listing->count * sizeof(*listing->views));
    }
    while (err == ESK_OK && listing->next < listing->home->broker->options.offset_partitions) {
        uint64_t group_id = ESK_FIRST_OFFSET_GROUP + (uint64_t)listing->next++;
        if (is_listed(listing, group_id)) {
            *rpc = (struct esk_rpc){.kind = &eski_transaction_listing_rpc,
                                    .group_id = group_id,
                                    .is_bundled = listing->id.data != nullptr,
                                    .arena = listing->arena,
                                    .done = list_on};
            esk_rpc_send(listing->home, rpc);
            return;
        }
    }
    listing->err = err;
    listing->sorting = (struct esk_offload){.work = sort_views, .done = end_listing};
    esk_offload_run(listing->home, &listing->sorting,
                    listing->collected.size / sizeof(*listing->views));
}

static void begin_listing(struct esk_mail *mail) {
    list_on(&ESK_CONTAINER(mail, struct esk_transaction_listing, mail)->rpc, ESK_OK);
}

void esk_broker_transaction_list(struct esk_broker_shard *shard,
                                 struct esk_transaction_listing *listing) {
    listing->home = shard;
    listing->count = listing->next = 0;
    esk_buffer_init(&listing->collected);
    eski_operation_begin(shard);
    eski_post(shard, &listing->mail, begin_listing);
}

static int compare_topics(const void *a, const void *b) {
    return esk_slice_compare(((const struct esk_transaction_topic *)a)->name,
                             ((const struct esk_transaction_topic *)b)->name);
}

struct esk_transaction_topics esk_broker_transaction_topics(const struct esk_broker_shard *shard,
                                                            const struct esk_transaction *state,
                                                            struct esk_arena *arena) {
    struct esk_transaction_topics found = {0};
    if (state->group_count == 0) {
        return found;
    }
    struct esk_u64_map seen = {0};
    int32_t *partitions = esk_arena_alloc_array(arena, state->group_count, sizeof(*partitions));
    found.topics = esk_arena_alloc_array(arena, state->group_count, sizeof(*found.topics));
    found.has_offsets =
        state->groups[0] - ESK_FIRST_OFFSET_GROUP < shard->broker->options.offset_partitions;
    for (size_t g = 0; g < state->group_count; g++) {
        struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, state->groups[g]);
        if (topic == nullptr || !topic->serving ||
            esk_u64_map_put(&seen, topic->topic_id, topic) != nullptr) {
            continue;
        }
        struct esk_transaction_topic written = {.partitions = partitions};
        for (uint32_t p = 0; p < topic->partition_count; p++) {
            if (esk_transaction_has_raft_group(state, esk_partition_group(&topic->groups, p))) {
                partitions[written.partition_count++] = (int32_t)p;
            }
        }
        if (written.partition_count > 0) {
            written.name = esk_arena_copy(arena, esk_slice(topic->name, topic->name_size));
            found.topics[found.count++] = written;
            partitions += written.partition_count;
        }
    }
    esk_u64_map_fini(&seen);
    qsort(found.topics, found.count, sizeof(*found.topics), compare_topics);
    return found;
}

/* --- Metrics of the transaction coordinator --- */

void eski_transaction_coordinator_register_metrics(struct esk_broker_shard *shard) {
    static const char *const outcomes[ESKI_OUTCOMES] = {"committed", "aborted", "timed_out"};
    struct eski_transaction_coordinator *transaction_coordinator =
        shard->owned->transaction_coordinator;
    esk_metrics_add(shard->metrics, ESK_METRIC_TRANSACTIONS_OPEN, nullptr,
                    &transaction_coordinator->open_count);
    esk_metrics_add(shard->metrics, ESK_METRIC_TRANSACTION_OLDEST_OPEN_SECONDS, nullptr,
                    &transaction_coordinator->oldest_ns);
    esk_metrics_add(shard->metrics, ESK_METRIC_TRANSACTIONS_ORPHANED, nullptr,
                    &shard->owned->orphans->orphan_count);
    for (size_t i = 0; i < ESKI_OUTCOMES; i++) {
        esk_metrics_add(shard->metrics, ESK_METRIC_TRANSACTIONS_TOTAL, &outcomes[i],
                        &transaction_coordinator->outcomes[i]);
    }
}

void eski_transaction_coordinator_refresh_metrics(struct esk_broker_shard *shard) {
    uint64_t count = 0;
    uint64_t oldest_ms = 0;
    size_t position = 0;
    void *value;
    while (
        esk_map_next(&shard->owned->transaction_coordinator->by_id, &position, nullptr, &value)) {
        const struct eski_transaction_driver *driver = value;
        struct esk_transaction state;
        if (eski_transaction_driver_state(driver, &state) && esk_transaction_is_open(state.phase)) {
            uint64_t age_ms = age_ms_of(shard, driver->partition, &state);
            count++;
            oldest_ms = ESK_MAX(age_ms, oldest_ms);
        }
    }
    struct esk_buffer found = {0};
    eski_orphans_collect(shard, &found);
    const struct esk_orphan *orphans = (const void *)found.data;
    for (size_t i = 0; i < found.size / sizeof(*orphans); i++) {
        oldest_ms = ESK_MAX(orphans[i].age_ms, oldest_ms);
    }
    esk_counter_set(&shard->owned->orphans->orphan_count, found.size / sizeof(*orphans));
    esk_buffer_fini(&found);
    esk_counter_set(&shard->owned->transaction_coordinator->open_count, count);
    esk_counter_set(&shard->owned->transaction_coordinator->oldest_ns, oldest_ms * ESK_NS_PER_MS);
}
