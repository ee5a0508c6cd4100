/* SPDX-License-Identifier: Apache-2.0 */
/* Checks that the source's log is still the one that was copied. A feed runs all checks after each
 * error, reconnection and change of leader on either side. Esker never retracts applied records,
 * so a proven difference fails the partition for good. */
#include "broker/mirror/records/records_private.h"

#include "base/min_max.h"
#include "partition/span.h"

#include <inttypes.h>
#include <stdio.h>

/* How long a broker's metadata may lack a partition or its newest epoch, because it is stale. */
#define STALE_NS_MAX (5 * ESK_NS_PER_S)
/* The first copy of a compacted log may take this long even if delete.retention.ms is shorter.
 * Otherwise a topic that keeps no tombstones could never be copied. */
#define FIRST_COPY_MS 5000

bool eski_feed_check_call(struct eski_feed *feed, const struct esk_source_call *call) {
    const struct esk_mirror *mirror =
        esk_mirrors_find_id(&feed->records->shard->catalogue.mirrors, feed->mirror_id);
    if (call->error.code != ESK_OK || mirror == nullptr) {
        feed->missing_ns = 0;
        eski_feed_retry(feed, mirror != nullptr ? call->error.text : nullptr);
        return false;
    }
    const struct esk_slice id = mirror->settings.source_cluster_id;
    if (id.size == 0 || esk_slice_equal(id, esk_slice_text(call->cluster_id))) {
        return true;
    }
    /* The address may be wrong only for a while, so the failure is not stored. */
    struct eski_upstream *upstream = esk_u64_map_get(&feed->records->upstreams, feed->mirror_id);
    upstream->must_reconnect = true;
    char text[ESK_ERROR_TEXT_BYTES];
    snprintf(
        text, sizeof(text),
        "the source's cluster id is %s instead of %.*s; correct bootstrap_servers, or fail over",
        call->cluster_id, (int)id.size, (const char *)id.data);
    eski_feed_block(feed, text);
    return false;
}

static bool may_be_stale(struct eski_feed *feed) {
    uint64_t now_ns = eski_records_now_ns(feed->records);
    feed->missing_ns = feed->missing_ns != 0 ? feed->missing_ns : now_ns;
    return now_ns - feed->missing_ns < STALE_NS_MAX;
}

static bool has_other_id(const struct esk_topic *topic, const struct esk_kafka_uuid *id) {
    return !esk_uuid_is_none(topic->source_uuid.bytes) && !esk_uuid_is_none(id->bytes) &&
           memcmp(topic->source_uuid.bytes, id->bytes, ESK_UUID_BYTES) != 0;
}

void eski_feed_on_metadata(
    const struct eski_feed_view *view,
    const struct esk_kafka_metadata_response_metadata_response_topic *topic,
    const struct esk_kafka_metadata_response_metadata_response_partition *partition) {
    struct eski_feed *feed = view->feed;
    if (topic->error_code != ESK_KAFKA_ERR_NONE &&
        topic->error_code != ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION) {
        feed->missing_ns = 0;
        eski_feed_refused(feed, topic->error_code);
    } else if (has_other_id(view->topic, &topic->topic_id)) {
        eski_feed_fail(view, "the topic was deleted and re-created on the source");
    } else if (partition == nullptr && may_be_stale(feed)) {
        eski_feed_refused(feed, ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION);
    } else if (partition == nullptr) {
        eski_feed_fail(view, "the topic was deleted on the source");
    } else if (partition->leader_id < 0) {
        feed->missing_ns = 0;
        eski_feed_refused(feed, ESK_KAFKA_ERR_LEADER_NOT_AVAILABLE);
    } else if (partition->leader_epoch >= 0 &&
               partition->leader_epoch < view->state->last.source_epoch && may_be_stale(feed)) {
        eski_feed_retry(feed, "the source's leader epoch is older than that of the copied records; "
                              "check the source's brokers if this lasts");
    } else {
        feed->was_out_of_range &=
            feed->node == partition->leader_id && feed->leader_epoch == partition->leader_epoch;
        feed->missing_ns = 0;
        feed->node = partition->leader_id;
        feed->leader_epoch = partition->leader_epoch;
        feed->step = ESKI_FEED_LOG_START;
    }
}

static void begin_fetching(const struct eski_feed_view *view) {
    bool has_last_batch = view->state->last.end_offset > view->feed->start_offset;
    view->feed->step = has_last_batch ? ESKI_FEED_LAST_BATCH : ESKI_FEED_RECORDS;
}

void eski_feed_on_log_start(const struct eski_feed_view *view, int64_t offset) {
    struct eski_feed *feed = view->feed;
    const struct esk_mirrored_last_batch *last = &view->state->last;
    if (offset < 0 || offset > ESK_MIRRORED_OFFSET_MAX) {
        eski_feed_retry(feed, "the source reports an impossible log start offset; check the "
                              "source's brokers if this lasts");
        return;
    }
    feed->start_offset = (uint64_t)offset;
    feed->empty_count = 0;
    feed->gap_end_offset = 0;
    if (last->end_offset > 0 && last->source_epoch >= 0) {
        feed->step = ESKI_FEED_EPOCH;
    } else {
        begin_fetching(view);
    }
}

/* The offset is -1 if the source does not know the epoch, and the last batch then decides. */
void eski_feed_on_epoch_end(const struct eski_feed_view *view, int64_t offset) {
    if (offset >= 0 && (uint64_t)offset < view->state->last.end_offset) {
        eski_feed_fail(view,
                       "the source's log was truncated to offset %" PRId64
                       ", but the copy ends at %" PRIu64,
                       offset, view->state->end_offset);
    } else {
        begin_fetching(view);
    }
}

void eski_feed_on_newest(const struct eski_feed_view *view, int64_t offset) {
    struct eski_feed *feed = view->feed;
    if (offset >= (int64_t)feed->fetch_offset && offset < feed->lag.stable_offset) {
        eski_feed_retry(feed, ESKI_NO_BATCH);
    } else {
        feed->gap_end_offset = (uint64_t)feed->lag.stable_offset;
        begin_fetching(view);
    }
}

/* One refusal may mean that the log start has moved. The feed asks for it before the second. */
void eski_feed_on_out_of_range(const struct eski_feed_view *view) {
    struct eski_feed *feed = view->feed;
    if (feed->was_out_of_range && feed->refused_offset >= feed->start_offset &&
        feed->refused_offset <= view->state->end_offset) {
        eski_feed_fail(
            view, "the source's log was truncated below offset %" PRIu64 ", where the copy ends",
            view->state->end_offset);
        return;
    }
    feed->was_out_of_range = true;
    feed->refused_offset = feed->fetch_offset;
    eski_feed_retry(feed, feed->pause_ns > 0 ? "the source responds with OFFSET_OUT_OF_RANGE; "
                                               "check the source's brokers if this lasts"
                                             : nullptr);
}

/* --- Checking fetched batches against the copy --- */

static bool is_compacted(const struct eski_feed_view *view) {
    return (view->topic->config.cleanup_policy & ESK_CLEANUP_COMPACT) != 0;
}

/* Returns whether the batches begin with the last copied batch, or with what compaction or a
 * hole can have made of it. The source's replicas compact independently, so a batch may also have
 * grown. */
static bool has_last_batch(const struct eski_feed_view *view,
                           const struct esk_mirror_batches *batches) {
    const struct esk_mirrored_last_batch *last = &view->state->last;
    struct esk_batch_header first = {.base_offset = (int64_t)batches->end_offset};
    if (batches->count > 0) {
        first = esk_mirror_batch_header(batches, 0);
    }
    if ((uint64_t)first.base_offset >= last->end_offset) {
        /* An Esker source that has lost the batch in a recovery continues after a wide gap. */
        return (uint64_t)first.base_offset - last->end_offset < ESK_RESTORE_GAP / 2;
    }
    bool is_rewritten = is_compacted(view) && first.leader_epoch == last->source_epoch &&
                        (uint64_t)first.base_offset >= last->base_offset &&
                        ((uint32_t)first.record_count != last->record_count ||
                         (first.attributes & ESK_BATCH_DELETE_HORIZON));
    /* A fetch makes up the abort markers in a hole, without a time or an epoch. */
    const bool is_made_up = (first.attributes & ESK_BATCH_CONTROL) &&
                            (uint64_t)first.base_offset == last->base_offset &&
                            (first.max_timestamp_ms == -1 || last->source_epoch < 0);
    return esk_batch_end_offset(&first) == last->end_offset &&
           (first.crc == last->crc || is_rewritten || is_made_up);
}

static void drop_copied(struct esk_mirror_batches *batches, uint64_t end_offset) {
    size_t count = 0;
    for (; count < batches->count; count++) {
        const struct esk_batch_header header = esk_mirror_batch_header(batches, count);
        if (esk_batch_end_offset(&header) > end_offset) {
            break;
        }
        batches->bytes -= header.size_bytes;
        esk_block_release(batches->at[count].block);
    }
    if (count > 0) {
        batches->count -= count;
        memmove(batches->at, batches->at + count, batches->count * sizeof(*batches->at));
    }
}

/* Returns whether the source may have removed a tombstone for a key that the copy holds. That takes
 * both a long lag and an offset without a record. */
static bool may_lack_tombstones(const struct eski_feed_view *view,
                                const struct esk_mirror_batches *batches) {
    struct eski_feed_lag *lag = &view->feed->lag;
    uint64_t offset = view->state->end_offset;
    int64_t now_ms = esk_partition_mirrored_time_ms(view->partition);
    int64_t retention_ms = view->topic->config.tombstone_retention_ms;
    if (view->feed->start_offset >= offset ||
        esk_partition_start_offset(view->partition) == offset) {
        lag->empty_ms = lag->asked_ms;
        return false;
    }
    if (!is_compacted(view) || now_ms - lag->complete_ms <= retention_ms ||
        now_ms - lag->empty_ms <= ESK_MAX(retention_ms, FIRST_COPY_MS)) {
        return false;
    }
    for (size_t i = 0; i < batches->count; i++) {
        offset += (uint64_t)esk_mirror_batch_header(batches, i).record_count;
    }
    return offset < batches->end_offset;
}

bool eski_feed_check_batches(const struct eski_feed_view *view,
                             struct esk_mirror_batches *batches) {
    uint64_t end_offset = view->state->end_offset;
    bool differs = view->feed->step == ESKI_FEED_LAST_BATCH && !has_last_batch(view, batches);
    drop_copied(batches, end_offset);
    if (differs || (batches->count > 0 &&
                    (uint64_t)esk_mirror_batch_header(batches, 0).base_offset < end_offset)) {
        eski_feed_fail(view,
                       "the source's log differs from the copy before offset %" PRIu64
                       ", so it was truncated or re-created",
                       end_offset);
        return false;
    }
    if (may_lack_tombstones(view, batches)) {
        eski_feed_fail(view, "the copy has lagged for longer than delete.retention.ms, so the "
                             "source may have removed tombstones that the copy needs; "
                             "raise that setting on the source");
        return false;
    }
    view->feed->step = ESKI_FEED_RECORDS;
    return true;
}
