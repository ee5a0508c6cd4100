/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps one feed for each mirrored partition that the shard leads, by scanning the shard's
 * partitions periodically. A shard that has never seen a mirrored topic has no state and no timer.
 */
#include "broker/mirror/records/records_private.h"

#include "partition/replicas.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define SOON_NS (10 * ESK_NS_PER_MS)
#define SCAN_NS (200 * ESK_NS_PER_MS)
#define FEED_SCAN_NS UINT64_C(100000) /* Added for each feed, which bounds the cost of scans. */
#define IDLE_SCAN_NS ESK_NS_PER_S     /* While the shard has no replica of a mirrored partition. */
/* How long a response proves that the copy is complete: a long poll and the pause after it. */
#define FRESH_NS (3 * ESK_NS_PER_S)

static void schedule(struct eski_mirror_records *records, uint64_t delay_ns) {
    uint64_t due_ns = eski_records_now_ns(records) + delay_ns;
    if (due_ns < records->due_ns && !records->shard->stopping) {
        records->due_ns = due_ns;
        esk_timer_start(records->shard->loop, &records->timer, due_ns);
    }
}

static void drop_old_feeds(struct eski_mirror_records *records) {
    void *value;
    for (size_t position = 0; esk_u64_map_next(&records->feeds, &position, nullptr, &value);) {
        struct eski_feed *feed = value;
        struct eski_feed_view view;
        if (!feed->is_writing && !eski_feed_find(records, feed->group_id, &view)) {
            eski_feed_destroy(feed);
        }
    }
}

static void tend_leader(struct eski_mirror_records *records, struct esk_partition *partition) {
    const struct esk_catalogue *catalogue = &records->shard->catalogue;
    uint64_t group_id = esk_partition_group_id(partition);
    const struct esk_topic *topic = esk_catalogue_topic_of(catalogue, group_id);
    struct eski_feed *feed = esk_u64_map_get(&records->feeds, group_id);
    bool is_due = esk_partition_mirrored_is_due(partition);
    if (topic == nullptr ||
        (!is_due && esk_partition_mirrored_state(partition)->stage == ESK_MIRRORED_FAILED)) {
        return;
    }
    feed = feed != nullptr ? feed : eski_feed_create(records, partition, topic->mirror_id);
    if (is_due && !feed->is_writing) {
        eski_feed_write(feed, partition, nullptr);
    }
    const struct esk_mirror *mirror = esk_mirrors_find_id(&catalogue->mirrors, feed->mirror_id);
    if (mirror != nullptr && esk_topic_is_following(topic)) {
        struct eski_upstream *upstream = esk_u64_map_get(&records->upstreams, feed->mirror_id);
        if (upstream == nullptr) {
            upstream = eski_upstream_create(records, mirror);
            esk_u64_map_put(&records->upstreams, feed->mirror_id, upstream);
        }
        upstream->feed_count++;
        struct eski_feed_view view;
        if (eski_feed_find(records, group_id, &view)) {
            eski_feed_probe_holes(&view);
        }
    }
}

static void tend_upstreams(struct eski_mirror_records *records) {
    const struct esk_mirrors *mirrors = &records->shard->catalogue.mirrors;
    uint64_t id;
    void *value;
    for (size_t position = 0; esk_u64_map_next(&records->upstreams, &position, &id, &value);) {
        struct eski_upstream *upstream = value;
        if (upstream->feed_count > 0 &&
            eski_upstream_is_current(upstream, esk_mirrors_find_id(mirrors, id))) {
            upstream->feed_count = 0;
            eski_upstream_route(upstream);
        } else {
            eski_upstream_destroy(esk_u64_map_remove(&records->upstreams, id));
        }
    }
}

static void scan(struct esk_timer *timer) {
    struct eski_mirror_records *records = ESK_CONTAINER(timer, struct eski_mirror_records, timer);
    struct esk_partition *partition;
    bool has_mirrored = false;
    records->due_ns = UINT64_MAX;
    drop_old_feeds(records);
    for (size_t position = 0; (partition = esk_log_shard_next_partition(records->shard->owned->log,
                                                                        &position)) != nullptr;) {
        if (esk_partition_is_mirrored(partition)) {
            has_mirrored = true;
            if (esk_partition_leads(partition)) {
                tend_leader(records, partition);
            }
        }
    }
    tend_upstreams(records);
    eski_verifier_tidy(records);
    schedule(records, has_mirrored ? SCAN_NS + records->feeds.count * FEED_SCAN_NS : IDLE_SCAN_NS);
}

struct eski_mirror_records *eski_records_of(struct esk_broker_shard *shard) {
    if (shard->owned->mirror_records == nullptr) {
        struct eski_mirror_records *records = shard->owned->mirror_records =
            esk_alloc(sizeof(*records));
        *records =
            (struct eski_mirror_records){.shard = shard, .timer.run = scan, .due_ns = UINT64_MAX};
        esk_u64_map_init(&records->feeds);
        esk_u64_map_init(&records->upstreams);
        esk_list_init(&records->scans);
        schedule(records, 0);
    }
    return shard->owned->mirror_records;
}

void esk_mirror_records_start(struct esk_broker_shard *shard) {
    void *topic;
    /* A copy may still have to end after its mirror was deleted. */
    for (size_t position = 0;
         esk_map_next(&shard->catalogue.by_name, &position, nullptr, &topic);) {
        if (((struct esk_topic *)topic)->mirror_id != 0 &&
            !shard->broker->options.founds_new_cluster) {
            (void)eski_records_of(shard);
        }
    }
}

void esk_mirror_records_notify(struct esk_broker_shard *shard) {
    if (shard->catalogue.mirrors.count > 0 && !shard->broker->options.founds_new_cluster) {
        struct eski_mirror_records *records = eski_records_of(shard);
        schedule(records, SOON_NS + records->feeds.count * FEED_SCAN_NS / 4);
    }
}

void esk_mirror_records_stop(struct esk_broker_shard *shard) {
    struct eski_mirror_records *records = shard->owned->mirror_records;
    if (records != nullptr) {
        esk_timer_stop(shard->loop, &records->timer);
        tend_upstreams(records); /* Their feed counts are 0 between scans. */
        drop_old_feeds(records);
        eski_verifier_tidy(records);
    }
}

void esk_mirror_records_fini(struct esk_broker_shard *shard) {
    struct eski_mirror_records *records = shard->owned->mirror_records;
    if (records != nullptr) {
        esk_u64_map_fini(&records->feeds);
        esk_u64_map_fini(&records->upstreams);
        free(records);
    }
}

/* --- The status RPC --- */

static void describe_lag(struct esk_mirror_status_call *call, struct eski_feed *feed,
                         const struct esk_partition *partition) {
    uint64_t now_ns = esk_loop_now_ns(call->rpc.server->loop);
    int64_t complete_ms = esk_partition_mirrored_state(partition)->complete_ms;
    if (feed != nullptr && feed->lag.complete_ms > complete_ms) {
        complete_ms = feed->lag.complete_ms;
    }
    int64_t lag_ms = esk_partition_mirrored_time_ms(partition) - complete_ms;
    call->lag_ms = lag_ms > 0 ? (uint64_t)lag_ms : 1;
    if (feed == nullptr) {
        return;
    }
    call->source_end_offset = feed->lag.end_offset;
    call->source_stable_offset = feed->lag.stable_offset;
    if (feed->error != nullptr) {
        call->state = feed->is_blocked ? ESK_MIRROR_PARTITION_FAILED : call->state;
        snprintf(call->error, sizeof(call->error), "%s", feed->error);
    } else if (feed->step == ESKI_FEED_RECORDS && feed->lag.complete_sent_ns != 0) {
        uint64_t age_ns = now_ns - feed->lag.complete_sent_ns;
        bool is_fresh = now_ns - feed->lag.heard_ns < FRESH_NS;
        call->complete_age_ms = (age_ns + ESK_NS_PER_MS - 1) / ESK_NS_PER_MS;
        if (is_fresh && ((int64_t)call->copied_offset == feed->lag.end_offset ||
                         (int64_t)feed->gap_end_offset == feed->lag.end_offset)) {
            call->lag_ms = 0;
        }
    }
    feed->is_awaited |= call->is_awaited && (call->complete_age_ms >= call->awaited_ms ||
                                             (int64_t)call->copied_offset != feed->lag.end_offset);
}

static void serve_status(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct esk_mirror_status_call *call = ESK_CONTAINER(rpc, struct esk_mirror_status_call, rpc);
    struct eski_mirror_records *records = eski_records_of(rpc->server);
    const struct esk_mirrored_state *state = esk_partition_mirrored_state(partition);
    bool is_mirrored = esk_partition_is_mirrored(partition);
    struct eski_feed_view view;
    call->state = is_mirrored ? ESK_MIRROR_PARTITION_FOLLOWING : ESK_MIRROR_PARTITION_PROMOTED;
    call->copied_offset = state != nullptr ? state->end_offset : 0;
    call->source_end_offset = call->source_stable_offset = -1;
    call->lag_ms = is_mirrored;
    call->complete_age_ms = UINT64_MAX;
    if (state != nullptr && is_mirrored) {
        describe_lag(call, eski_feed_find(records, rpc->group_id, &view) ? view.feed : nullptr,
                     partition);
    }
    if (state != nullptr && state->stage == ESK_MIRRORED_FAILED) {
        call->state = ESK_MIRROR_PARTITION_FAILED;
        snprintf(call->error, sizeof(call->error),
                 "%s; delete the local topic to copy it again, or fail over", state->failure);
    }
    if (state != nullptr && state->skipped_end_offset > 0) {
        snprintf(call->warning, sizeof(call->warning),
                 "the source deleted the offsets %" PRIu64 " to %" PRIu64
                 " before they were copied; the copy continues at the source's log start",
                 state->skipped_offset, state->skipped_end_offset - 1);
    }
    esk_rpc_respond(rpc, ESK_OK);
}

static void serde_message(struct esk_serde *serde, char *text, size_t capacity) {
    struct esk_slice bytes = esk_slice_text(text);
    esk_serde_view(serde, &bytes);
    if (esk_serde_is_decoding(serde) && bytes.size > 0) {
        snprintf(text, capacity, "%.*s", (int)bytes.size, (const char *)bytes.data);
    }
}

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    ESK_SERDE(serde, ESK_CONTAINER(rpc, struct esk_mirror_status_call, rpc)->is_awaited);
    ESK_SERDE(serde, ESK_CONTAINER(rpc, struct esk_mirror_status_call, rpc)->awaited_ms);
}

static void serde_status(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_mirror_status_call *call = ESK_CONTAINER(rpc, struct esk_mirror_status_call, rpc);
    ESK_SERDE(serde, call->state);
    ESK_SERDE(serde, call->copied_offset);
    ESK_SERDE(serde, call->source_end_offset);
    ESK_SERDE(serde, call->source_stable_offset);
    ESK_SERDE(serde, call->lag_ms);
    ESK_SERDE(serde, call->complete_age_ms);
    serde_message(serde, call->error, sizeof(call->error));
    serde_message(serde, call->warning, sizeof(call->warning));
    esk_serde_require(serde, call->state <= ESK_MIRROR_PARTITION_PROMOTED);
}

const struct esk_rpc_kind esk_mirror_status_rpc = {
    .number = ESK_RPC_MIRROR_STATUS,
    .size = sizeof(struct esk_mirror_status_call),
    .is_idempotent = true,
    .request = serde_request,
    .answer = serde_status,
    .serve = serve_status,
};
