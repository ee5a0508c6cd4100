/* SPDX-License-Identifier: Apache-2.0 */
/* The state with which a shard copies records. It belongs to the shard's loop.
 *
 * A *feed* copies one partition that the shard leads. A *fetcher* serves all feeds that read from
 * one broker of a source. An *upstream* holds the client and the fetchers of one mirror. Fetchers
 * name feeds by Raft group id, so a feed may disappear at any time, except during its write. */
#pragma once

#include "base/time_units.h"
#include "broker/core/broker_private.h"
#include "broker/mirror/records/batches.h"
#include "broker/mirror/records/records.h"
#include "broker/source/source.h"
#include "partition/mirrored.h"

#define ESKI_FETCH_WAIT_MS 500
#define ESKI_FETCH_VERSION_WITH_NAMES 12 /* Later versions name topics by their ids. */
#define ESKI_EARLIEST_TIMESTAMP (-2)
#define ESKI_MAX_TIMESTAMP (-3)
#define ESKI_VERIFIERS_MAX 8

#define ESKI_NO_BATCH                                                                              \
    "the source returns no complete batch, although its log is longer; check its storage"
#define ESKI_OMITTED "the source's response omits the partition; check the source's log"

struct eski_mirror_records {
    struct esk_broker_shard *shard;
    struct esk_u64_map feeds;     /* By Raft group id. */
    struct esk_u64_map upstreams; /* By mirror id. */
    struct esk_timer timer;
    uint64_t due_ns;
    uint64_t request_count;
    struct eski_verifier *verifiers[ESKI_VERIFIERS_MAX];
    struct esk_link scans; /* The unfinished comparisons of compacted logs, oldest first. */
    struct esk_mirror_verify_call probe; /* In use while its on_probed is set. */
};

/* What a feed asks the source next. Every error leads back to the first step. */
enum eski_feed_step {
    ESKI_FEED_METADATA,   /* Finds the leader, and compares the ids. */
    ESKI_FEED_LOG_START,  /* ListOffsets */
    ESKI_FEED_EPOCH,      /* OffsetForLeaderEpoch */
    ESKI_FEED_NEWEST,     /* ListOffsets, only if the log seems to end in a gap. */
    ESKI_FEED_LAST_BATCH, /* A fetch that begins with the last copied batch. */
    ESKI_FEED_RECORDS,
};

/* How far the copy is behind. Times in milliseconds are by esk_partition_mirrored_time_ms. */
struct eski_feed_lag {
    int64_t end_offset, stable_offset; /* The source's; -1 if unknown. */
    uint64_t heard_ns;                 /* When they were received. */
    int64_t complete_ms;               /* As in struct esk_mirrored_state, but more recent. */
    uint64_t complete_sent_ns;         /* When the last fetch was sent that reached the end. */
    uint64_t target_offset;            /* The source's end at target_ms. */
    int64_t target_ms;
    int64_t asked_ms; /* When the last answered fetch was sent. */
    int64_t empty_ms; /* When the copy last held no records. */
};

struct eski_feed {
    struct eski_mirror_records *records;
    uint64_t group_id, mirror_id;
    int32_t term; /* The local leader epoch. */

    enum eski_feed_step step;
    int32_t node, leader_epoch; /* The source's leader. */
    uint64_t start_offset;      /* That leader's log start. */
    uint64_t request;           /* The number of the request that includes the feed, or 0. */
    uint64_t fetch_offset, refused_offset;
    bool was_out_of_range; /* That leader has refused refused_offset. */
    uint8_t lone_fetches;  /* Fetches without other feeds, after a response was too large. */
    uint32_t futile_count; /* Consecutive fetches without a batch, although some are due. */
    uint32_t empty_count;  /* How many of them had no bytes at all. */
    /* The source's log seems to have no batch from the copy's end up to this offset; or 0. */
    uint64_t gap_end_offset;
    bool is_awaited;     /* A promotion has asked for the status since the last fetch was sent. */
    bool stores_gap;     /* It did so before that fetch. */
    uint64_t missing_ns; /* Since when Metadata lacks the partition or its epoch; or 0. */
    uint64_t retry_ns, pause_ns;
    char *error;     /* Why the feed is not advancing, or nullptr. */
    bool is_blocked; /* That error shows as a failure, although the feed keeps trying. */
    struct eski_feed_lag lag;
    uint64_t probe_offset, probe_ns, probe_pause_ns; /* Where and when to look for a hole next. */

    bool is_writing;
    struct esk_mirrored_write write;
    struct esk_mirror_batches written;
    char *written_failure;
};

struct eski_upstream {
    struct eski_mirror_records *records;
    uint64_t mirror_id;
    char *servers, *credentials;
    struct esk_source *source;
    bool must_reconnect;         /* A connection has reached another cluster. */
    struct esk_u64_map fetchers; /* By the source's node id. */
    size_t feed_count;           /* As of the last scan. */
    struct esk_source_call call; /* The Metadata request. */
    struct esk_kafka_metadata_request request;
    struct esk_arena arena;
    uint64_t request_number; /* 0 unless the call is in flight. */
};

/* One partition of a Fetch response. */
struct eski_fetched {
    uint64_t group_id;
    const struct esk_kafka_fetch_response_partition_data *data;
    uint64_t from_offset;
    struct esk_mirror_batches batches;
    enum esk_err err;
    char *error;
};

/* A feed's partition and topic, borrowed for this loop iteration. */
struct eski_feed_view {
    struct eski_feed *feed;
    struct esk_partition *partition;
    const struct esk_mirrored_state *state;
    const struct esk_topic *topic;
    uint32_t number;
};

static inline uint64_t eski_records_now_ns(const struct eski_mirror_records *records) {
    return esk_loop_now_ns(records->shard->loop);
}

/* --- records.c --- */

struct eski_mirror_records *eski_records_of(struct esk_broker_shard *shard);

/* --- feed.c: the life cycle and the writes of a feed --- */

struct eski_feed *eski_feed_create(struct eski_mirror_records *records,
                                   const struct esk_partition *partition, uint64_t mirror_id);
void eski_feed_destroy(struct eski_feed *feed);
/* Returns false unless the group has a feed that still follows its source. */
bool eski_feed_find(struct eski_mirror_records *records, uint64_t group_id,
                    struct eski_feed_view *view);
/* Finds the feed of a partition in the response to `request`, at most once. `topic` may be nullptr.
 */
bool eski_feed_claim(struct eski_mirror_records *records, uint64_t request,
                     const struct esk_topic *topic, uint32_t number, struct eski_feed_view *view);
/* Starts feed->write, whose batches are in feed->written. `failure` is copied, and may be nullptr.
 */
void eski_feed_write(struct eski_feed *feed, struct esk_partition *partition, const char *failure);
/* Fails the partition for good. */
[[gnu::format(printf, 2, 3)]]
void eski_feed_fail(const struct eski_feed_view *view, const char *format, ...);
/* These functions return to the first step after a pause. `error` is copied, and may be nullptr. */
void eski_feed_retry(struct eski_feed *feed, const char *error);
void eski_feed_block(struct eski_feed *feed, const char *error);
void eski_feed_refused(struct eski_feed *feed, int16_t kafka_code);
/* Forgets the errors, once the feed has advanced or has nothing to copy. */
void eski_feed_recover(struct eski_feed *feed);

/* --- divergence.c: checking that the source still has the copied log --- */

/* Returns whether the call has a response from the mirror's source. Otherwise the feed retries. */
bool eski_feed_check_call(struct eski_feed *feed, const struct esk_source_call *call);
/* `partition` is nullptr if the topic lacks it. */
void eski_feed_on_metadata(
    const struct eski_feed_view *view,
    const struct esk_kafka_metadata_response_metadata_response_topic *topic,
    const struct esk_kafka_metadata_response_metadata_response_partition *partition);
void eski_feed_on_log_start(const struct eski_feed_view *view, int64_t offset);
void eski_feed_on_epoch_end(const struct eski_feed_view *view, int64_t offset);
/* Takes the offset of the record with the highest timestamp, or -1. */
void eski_feed_on_newest(const struct eski_feed_view *view, int64_t offset);
void eski_feed_on_out_of_range(const struct eski_feed_view *view);
/* Removes the batches that the copy has. Returns false, and fails the partition, unless the
 * remaining batches continue the copy. */
bool eski_feed_check_batches(const struct eski_feed_view *view, struct esk_mirror_batches *batches);

/* --- progress.c: storing what a fetch has returned --- */

/* Returns whether the feed fetches the source's last stable record, to see whether it exists. */
bool eski_feed_is_probing(const struct eski_feed *feed);
/* May take the batches. Unless is_batch_due is set, an empty response means nothing. */
void eski_feed_on_fetched(const struct eski_feed_view *view, struct eski_fetched *fetched,
                          uint64_t sent_ns, bool is_batch_due);

/* --- upstream.c --- */

struct eski_upstream *eski_upstream_create(struct eski_mirror_records *records,
                                           const struct esk_mirror *mirror);
void eski_upstream_destroy(struct eski_upstream *upstream); /* Does nothing for nullptr. */
/* Returns whether the upstream has the mirror's settings. `mirror` may be nullptr. */
bool eski_upstream_is_current(const struct eski_upstream *upstream,
                              const struct esk_mirror *mirror);
/* Sends a Metadata request in `call`, whose `done` is set. Resets the upstream's arena. */
void eski_upstream_ask(struct eski_upstream *upstream, const struct esk_topic *const *topics,
                       size_t count, struct esk_source_call *call);
/* Asks for the leaders of the feeds that need one. */
void eski_upstream_route(struct eski_upstream *upstream);

/* --- fetcher.c --- */

struct eski_fetcher;
/* Adds the feed to the fetcher of feed->node, which is created if necessary. */
void eski_fetcher_add(struct eski_upstream *upstream, const struct eski_feed *feed);
void eski_fetcher_on_written(const struct eski_feed *feed);
void eski_fetcher_destroy(struct eski_fetcher *fetcher);

/* --- requests.c: building requests in an arena --- */

struct eski_source_partition {
    const struct esk_topic *topic;
    uint32_t number;
    int32_t leader_epoch;
    int64_t position; /* The offset to fetch, the timestamp, or the epoch whose end is wanted. */
};
/* Returns the struct for a request of `api`, which is not ESK_SOURCE_METADATA. wait_ms
 * and bytes_max apply to a Fetch. */
const void *eski_source_request(struct esk_arena *arena, enum esk_source_api api,
                                const struct eski_source_partition *partitions, size_t count,
                                int32_t wait_ms, int32_t bytes_max);

/* --- verifier.c --- */

void eski_verifier_enqueue(struct eski_mirror_records *records,
                           struct esk_mirror_verify_call *call);
/* Closes the connections of idle verifiers. During a stop, also ends their calls. */
void eski_verifier_tidy(struct eski_mirror_records *records);

/* --- hole_probes.c --- */

/* Starts to look for a hole in the source's log, if that is due. */
void eski_feed_probe_holes(const struct eski_feed_view *view);

/* --- scans.c: what the comparison of a compacted log keeps between calls --- */

struct eski_scan {
    struct esk_link link;
    uint64_t group_id, used_ns;
    uint64_t cursor; /* The from_offset of the next call. */
    uint64_t offset; /* Where that call reads. It is below the cursor in a further pass. */
    struct esk_mirror_keys keys;
};
/* Returns the owned scan that has reached the cursor, or else a new one that begins at offset 0. */
struct eski_scan *eski_scan_take(struct eski_mirror_records *records, uint64_t group_id,
                                 uint64_t cursor);
void eski_scan_keep(struct eski_mirror_records *records, struct eski_scan *scan);
void eski_scan_destroy(struct eski_scan *scan); /* Does nothing for nullptr. */
/* Moves the scan behind a comparison. Returns whether it is complete, and has then added its
 * faults. */
bool eski_scan_advance(struct eski_scan *scan, struct esk_mirror_comparison *comparison,
                       uint64_t copied_offset);
void eski_scans_expire(struct eski_mirror_records *records);
