/* SPDX-License-Identifier: Apache-2.0 */
/* Decides what a feed stores after a fetch, and measures its lag.
 *
 * The lag is the time since the copy was last complete. An idle partition stores that time once an
 * hour, or after a quarter of delete.retention.ms, so a new leader may overstate the lag by that
 * much until its first fetch. Times are the later of the partition's clock and the wall clock, so
 * that the downtime of a reboot or a restore counts.
 *
 * A compacted log of Kafka 3 may end in offsets without records. A fetch there returns nothing,
 * just as a throttled fetch does. The feed infers such a gap after FUTILE_FETCHES_MAX empty
 * responses that no throttle or size limit explains, the last of them for the log's last offset. It
 * assumes no gap if ListOffsets finds the newest timestamp at one of those offsets. The lag is then
 * 0, but the feed keeps fetching at the end of the copy in case it was wrong. Only a promotion
 * stores the gap, after one more empty response. */
#include "broker/mirror/records/records_private.h"

#include "base/min_max.h"
#include "observe/limits.h"
#include "partition/span.h"

#include <stdlib.h>

/* After this many fetches without the batches that are due, they are not expected any more. */
#define FUTILE_FETCHES_MAX 6
#define CLOCK_SKEW_MS_MAX 10000
/* The bounds on how often an idle partition stores that its copy is complete. */
#define RENEWAL_MS_MIN 10000
#define RENEWAL_MS_MAX 3600000

/* Empty responses may also mean that older records are in slow tiered storage. So the last fetch
 * before a gap is presumed asks for its last offset. */
bool eski_feed_is_probing(const struct eski_feed *feed) {
    return feed->empty_count == FUTILE_FETCHES_MAX - 1 &&
           (int64_t)feed->fetch_offset < feed->lag.stable_offset - 1;
}

/* Counts the fetches that bring nothing although the source's log is longer. Returns false if the
 * feed must ask something else first. */
static bool watch_progress(const struct eski_feed_view *view, const struct eski_fetched *fetched,
                           bool is_batch_due) {
    struct eski_feed *feed = view->feed;
    int64_t stable_offset = fetched->data->last_stable_offset;
    if (fetched->batches.end_offset > view->state->end_offset && fetched->data->records.size > 0) {
        feed->gap_end_offset = 0;
    }
    if (fetched->batches.end_offset > feed->fetch_offset ||
        (int64_t)feed->fetch_offset >= stable_offset) {
        feed->futile_count = feed->empty_count = 0;
        return true;
    }
    feed->futile_count += is_batch_due;
    /* Older Kafka releases compact away the last batches of a log. */
    if (view->topic->config.cleanup_policy & ESK_CLEANUP_COMPACT &&
        fetched->data->records.size == 0) {
        feed->empty_count =
            feed->lag.stable_offset == stable_offset ? feed->empty_count + is_batch_due : 0;
        if (feed->empty_count < FUTILE_FETCHES_MAX) {
            return true;
        }
        feed->futile_count = 0;
        feed->step = ESKI_FEED_NEWEST;
    } else if (feed->futile_count >= FUTILE_FETCHES_MAX) {
        eski_feed_retry(feed, ESKI_NO_BATCH);
    }
    feed->empty_count = 0;
    return feed->step >= ESKI_FEED_LAST_BATCH;
}

/* Returns the time at which the source had no more than the offsets below end_offset. */
static int64_t find_complete_ms(const struct eski_feed_view *view, uint64_t end_offset,
                                uint64_t sent_ns) {
    struct eski_feed_lag *lag = &view->feed->lag;
    int64_t complete_ms = view->state->has_started ? lag->complete_ms : lag->asked_ms;
    if (end_offset >= lag->target_offset) {
        complete_ms = ESK_MAX(lag->target_ms, complete_ms);
        lag->target_offset = (uint64_t)lag->end_offset;
        lag->target_ms = lag->asked_ms;
    }
    if (end_offset == (uint64_t)lag->end_offset) {
        lag->complete_sent_ns = sent_ns;
        return lag->asked_ms;
    }
    return complete_ms;
}

/* A new leader measures the lag from the stored time, and compares it with delete.retention.ms. */
static bool needs_renewal(const struct eski_feed_view *view, int64_t complete_ms) {
    const struct esk_topic_config *config = &view->topic->config;
    int64_t age_ms = llabs(complete_ms - view->state->complete_ms);
    return age_ms > RENEWAL_MS_MAX ||
           ((config->cleanup_policy & ESK_CLEANUP_COMPACT) && age_ms > RENEWAL_MS_MIN &&
            age_ms > config->tombstone_retention_ms / 4);
}

static void store(const struct eski_feed_view *view, struct eski_fetched *fetched,
                  uint64_t sent_ns) {
    struct eski_feed *feed = view->feed;
    uint64_t copied = view->state->end_offset, end_offset = fetched->batches.end_offset;
    /* The source's log start may be inside a batch, unless the log is empty. */
    bool is_known = end_offset > feed->fetch_offset || (int64_t)end_offset == feed->lag.end_offset;
    end_offset = is_known && end_offset > copied ? end_offset : copied;
    int64_t complete_ms = find_complete_ms(view, end_offset, sent_ns);
    /* Empty responses prove no gap. So the feed keeps asking for those offsets until a promotion.
     */
    if (is_known && fetched->data->records.size == 0 && !feed->stores_gap) {
        end_offset = ESK_MAX(feed->fetch_offset, copied);
    }
    uint64_t start_offset = ESK_MIN(feed->start_offset, end_offset);
    const char *failure = fetched->err == ESK_ERR_TOO_LARGE ? fetched->error : nullptr;
    if (end_offset == copied && start_offset <= esk_partition_start_offset(view->partition) &&
        (view->state->has_started || !is_known) && failure == nullptr &&
        !needs_renewal(view, complete_ms)) {
        feed->lag.complete_ms = view->state->has_started ? complete_ms : feed->lag.complete_ms;
        return;
    }
    feed->write = (struct esk_mirrored_write){.is_from_source = true,
                                              .source_start_offset = feed->start_offset,
                                              .source_end_offset = (uint64_t)feed->lag.end_offset,
                                              .gap_end_offset = end_offset,
                                              .complete_ms = complete_ms};
    feed->written = fetched->batches;
    fetched->batches = (struct esk_mirror_batches){0};
    eski_feed_write(feed, view->partition, failure);
}

static void record_offsets(struct eski_feed *feed,
                           const struct esk_kafka_fetch_response_partition_data *data) {
    feed->lag.stable_offset = data->last_stable_offset;
    feed->lag.end_offset = ESK_MAX(data->high_watermark, data->last_stable_offset);
    feed->lag.heard_ns = eski_records_now_ns(feed->records);
    /* A higher log start would have made the fetch fail. */
    if (data->log_start_offset > (int64_t)feed->start_offset &&
        data->log_start_offset <= (int64_t)feed->fetch_offset) {
        feed->start_offset = (uint64_t)data->log_start_offset;
    }
}

static void record_times(const struct eski_feed_view *view, uint64_t sent_ns) {
    struct eski_feed_lag *lag = &view->feed->lag;
    int64_t now_ms = esk_partition_mirrored_time_ms(view->partition);
    lag->asked_ms = now_ms - (int64_t)((lag->heard_ns - sent_ns) / ESK_NS_PER_MS);
    /* A time in the future is from a wrong clock, and would hide any lag. */
    if (lag->complete_ms > now_ms + CLOCK_SKEW_MS_MAX) {
        lag->complete_ms = lag->target_ms = lag->empty_ms = 0;
    }
    if (lag->complete_ms < view->state->complete_ms &&
        view->state->complete_ms <= now_ms + CLOCK_SKEW_MS_MAX) {
        lag->complete_ms = view->state->complete_ms;
    }
}

static void block_at_batch(struct eski_feed *feed, const struct eski_fetched *fetched) {
    struct esk_error error;
    esk_error_set(&error, fetched->err, "%s; move the source's leader to an intact replica",
                  fetched->error);
    eski_feed_block(feed, error.text);
}

void eski_feed_on_fetched(const struct eski_feed_view *view, struct eski_fetched *fetched,
                          uint64_t sent_ns, bool is_batch_due) {
    struct eski_feed *feed = view->feed;
    bool is_blocked = fetched->err != ESK_OK && fetched->err != ESK_ERR_TOO_LARGE;
    if (fetched->err == ESK_ERR_TOO_LARGE) {
        esk_limit_refuse(ESK_LIMIT_REQUEST_SIZE);
    }
    if (eski_feed_is_probing(feed) && fetched->data->records.size > 0) {
        eski_feed_retry(feed, ESKI_NO_BATCH);
        return;
    }
    if (fetched->err != ESK_OK && fetched->batches.count == 0) {
        if (is_blocked) {
            block_at_batch(feed, fetched); /* Another attempt or replica may succeed. */
        } else {
            eski_feed_fail(view, "%s", fetched->error);
        }
        return;
    }
    if (is_batch_due && fetched->data->records.size == 0 &&
        feed->gap_end_offset > feed->fetch_offset &&
        (int64_t)feed->gap_end_offset == fetched->data->last_stable_offset) {
        fetched->batches.end_offset = feed->gap_end_offset;
    }
    bool continues = watch_progress(view, fetched, is_batch_due);
    record_offsets(feed, fetched->data);
    record_times(view, sent_ns);
    if (continues && (uint64_t)feed->lag.end_offset < view->state->last.end_offset) {
        /* A new leader's high watermark may be behind for a while. */
        eski_feed_retry(
            feed,
            "the source's log ends before the copy does; check the source's brokers if this lasts");
        return;
    }
    bool has_news = fetched->batches.end_offset > feed->fetch_offset;
    if (!continues || (feed->step == ESKI_FEED_LAST_BATCH && !has_news) ||
        !eski_feed_check_batches(view, &fetched->batches)) {
        return;
    }
    store(view, fetched, sent_ns);
    if (is_blocked) {
        block_at_batch(feed, fetched);
    } else if (!feed->is_writing && ((int64_t)view->state->end_offset >= feed->lag.stable_offset ||
                                     (int64_t)feed->gap_end_offset == feed->lag.stable_offset)) {
        eski_feed_recover(feed);
    }
}
