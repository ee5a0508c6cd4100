/* SPDX-License-Identifier: Apache-2.0 */
/* A feed lives for one term of local leadership. It holds nothing that a new leader needs, because
 * the position of the copy is in the partition's log. */
#include "broker/mirror/records/records_private.h"

#include "base/min_max.h"
#include "partition/replicas.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define PAUSE_NS_MIN (50 * ESK_NS_PER_MS)
#define PAUSE_NS_MAX ESK_NS_PER_S
#define BLOCKED_PAUSE_NS_MAX (5 * ESK_NS_PER_S)
#define BATCH_OVERHEAD_BYTES 512 /* A batch's submit and pending entry. */

struct eski_feed *eski_feed_create(struct eski_mirror_records *records,
                                   const struct esk_partition *partition, uint64_t mirror_id) {
    struct eski_feed *feed = esk_alloc(sizeof(*feed));
    *feed = (struct eski_feed){.records = records,
                               .group_id = esk_partition_group_id(partition),
                               .mirror_id = mirror_id,
                               .term = esk_partition_leader_epoch(partition),
                               .node = -1,
                               .lag = {.end_offset = -1, .stable_offset = -1}};
    esk_u64_map_put(&records->feeds, feed->group_id, feed);
    return feed;
}

void eski_feed_destroy(struct eski_feed *feed) {
    ESK_ASSERT(!feed->is_writing);
    esk_u64_map_remove(&feed->records->feeds, feed->group_id);
    free(feed->error);
    free(feed);
}

bool eski_feed_find(struct eski_mirror_records *records, uint64_t group_id,
                    struct eski_feed_view *view) {
    const struct esk_broker_shard *shard = records->shard;
    *view = (struct eski_feed_view){.feed = esk_u64_map_get(&records->feeds, group_id),
                                    .partition = esk_log_shard_find(shard->owned->log, group_id),
                                    .topic = esk_catalogue_topic_of(&shard->catalogue, group_id)};
    if (view->feed == nullptr || view->partition == nullptr || view->topic == nullptr ||
        shard->stopping) {
        return false;
    }
    view->state = esk_partition_mirrored_state(view->partition);
    return view->state != nullptr && view->state->stage == ESK_MIRRORED_FOLLOWING &&
           esk_topic_is_following(view->topic) && esk_partition_leads(view->partition) &&
           esk_partition_leader_epoch(view->partition) == view->feed->term &&
           esk_group_partition(&view->topic->groups, group_id, &view->number);
}

bool eski_feed_claim(struct eski_mirror_records *records, uint64_t request,
                     const struct esk_topic *topic, uint32_t number, struct eski_feed_view *view) {
    if (topic == nullptr || number >= topic->groups.count ||
        !eski_feed_find(records, esk_partition_group(&topic->groups, number), view) ||
        view->feed->request != request) {
        return false;
    }
    view->feed->request = 0;
    return true;
}

static void report(const struct eski_feed *feed, const char *event, const char *text) {
    const struct esk_broker_shard *shard = feed->records->shard;
    const struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, feed->group_id);
    uint32_t number;
    if (topic != nullptr && esk_group_partition(&topic->groups, feed->group_id, &number)) {
        ESK_LOG(shard->broker->options.log, ESK_LOG_WARN, event,
                "a mirror cannot continue to copy a partition; esk mirror status shows the remedy",
                esk_field_text("topic", topic->name), esk_field_u64("partition", number),
                esk_field_text("detail", text));
    }
}

/* --- Errors that may pass --- */

void eski_feed_retry(struct eski_feed *feed, const char *error) {
    uint64_t pause_ns_max = feed->is_blocked ? BLOCKED_PAUSE_NS_MAX : PAUSE_NS_MAX;
    feed->step = ESKI_FEED_METADATA;
    feed->request = 0;
    feed->retry_ns = eski_records_now_ns(feed->records) + feed->pause_ns;
    feed->pause_ns = 2 * feed->pause_ns + PAUSE_NS_MIN;
    feed->pause_ns = ESK_MIN(feed->pause_ns, pause_ns_max);
    if (error != nullptr && !feed->is_blocked) {
        free(feed->error);
        feed->error = esk_text_copy(error);
    }
}

void eski_feed_block(struct eski_feed *feed, const char *error) {
    if (!feed->is_blocked) {
        report(feed, "mirror-partition-blocked", error);
    }
    feed->is_blocked = true;
    free(feed->error);
    feed->error = esk_text_copy(error);
    eski_feed_retry(feed, nullptr);
}

void eski_feed_refused(struct eski_feed *feed, int16_t kafka_code) {
    eski_feed_retry(feed, esk_source_refusal(kafka_code).text);
}

void eski_feed_recover(struct eski_feed *feed) {
    free(feed->error);
    feed->error = nullptr;
    feed->is_blocked = feed->was_out_of_range = false;
    feed->pause_ns = 0;
}

/* --- Writing to the partition --- */

static uint64_t memory_of(const struct esk_mirror_batches *batches) {
    return batches->bytes + batches->count * BATCH_OVERHEAD_BYTES;
}

static void on_written(struct esk_mirrored_write *write, enum esk_err err) {
    struct eski_feed *feed = ESK_CONTAINER(write, struct eski_feed, write);
    struct esk_broker_shard *shard = feed->records->shard;
    const struct esk_partition *partition = esk_log_shard_find(shard->owned->log, feed->group_id);
    const struct esk_mirrored_state *state =
        partition ? esk_partition_mirrored_state(partition) : nullptr;
    esk_source_budget_add(shard, -(int64_t)memory_of(&feed->written), true);
    if (err != ESK_OK) {
        struct esk_error error;
        (void)eski_explain(err, &error);
        esk_wrap(&error, "the copied records cannot be stored");
        feed->lag.complete_sent_ns = 0;
        eski_feed_retry(feed, err == ESK_ERR_NOT_LEADER ? nullptr : error.text);
    } else if (state != nullptr && state->stage == ESK_MIRRORED_FAILED) {
        report(feed, "mirror-partition-failed", state->failure);
    } else if (write->is_from_source) {
        esk_counter_add(&shard->owned->mirror_copied_bytes, feed->written.bytes);
        if (feed->step == ESKI_FEED_RECORDS) {
            eski_feed_recover(feed);
        }
    } else {
        esk_mirror_records_notify(shard);
    }
    feed->written.count = 0; /* The partition has taken the blocks. */
    esk_mirror_batches_fini(&feed->written);
    free(feed->written_failure);
    *write = (struct esk_mirrored_write){0};
    feed->is_writing = false;
    eski_fetcher_on_written(feed);
    eski_operation_end(shard);
}

void eski_feed_write(struct eski_feed *feed, struct esk_partition *partition, const char *failure) {
    ESK_ASSERT(!feed->is_writing);
    feed->is_writing = true;
    feed->request = 0;
    feed->write.batches = feed->written.at;
    feed->write.batch_count = feed->written.count;
    feed->write.failure = feed->written_failure =
        failure != nullptr ? esk_text_copy(failure) : nullptr;
    feed->write.done = on_written;
    esk_source_budget_add(feed->records->shard, (int64_t)memory_of(&feed->written), true);
    eski_operation_begin(feed->records->shard);
    esk_partition_write_mirrored(partition, &feed->write);
}

void eski_feed_fail(const struct eski_feed_view *view, const char *format, ...) {
    char text[ESK_MIRRORED_FAILURE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    eski_feed_retry(view->feed, nullptr);
    eski_feed_write(view->feed, view->partition, text);
}
