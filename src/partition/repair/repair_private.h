/* SPDX-License-Identifier: Apache-2.0 */
/* The internal interfaces of repair. Readers, compaction and the scrubber add suspect files to a
 * list (damage.c). One attempt at a time verifies a file and repairs it: in place (attempt.c), as a
 * new revision (rewrite.c), or from memory (snapshot.c). Intact batches come from repair reads
 * (repair_read.c), which other replicas answer (serve.c). Only jobs run outside the shard's
 * loop. */
#pragma once

#include "partition/cleaning/pass_private.h"
#include "partition/log/read/segment_read_private.h"
#include "partition/repair/repair.h"
#include "partition/replication/replication_private.h"
#include "partition/span.h"
#include "storage/set_aside_search.h"

/* A shard's repair state. */
struct eski_repairs {
    struct esk_log_shard *shard;
    struct esk_link damages; /* A list of struct eski_damage. */
    struct esk_timer timer;  /* Starts the next attempt. */
    struct eski_repair_attempt *attempt;
    struct esk_link remote_reads;
    uint64_t last_request_id;
    /* After a large response has come too late, reads wait this much longer for a while. */
    uint64_t extra_wait_ns, extra_wait_until_ns;
    unsigned served_reads; /* Repair reads being served for other replicas. */
    /* A compaction pass needed to serve a repair read; running while its `done` is set. */
    struct esk_compaction_pass compaction;
    struct eski_passes scrubs;
    struct eski_passes file_checks;
    struct esk_scrub_pass background_scrub;
    struct esk_timer scrub_timer;
};

/* --- repair_read.c: reading intact batches from another copy --- */

/* A read of verified batches from another replica or from tiered storage. */
struct eski_repair_read {
    struct esk_partition *partition; /* The caller holds a reference. */
    uint64_t offset, end_offset; /* The range [offset, end_offset), ending on a batch boundary. */
    uint64_t cleaned_offset_min; /* A replica that has compacted less than this must refuse. */
    uint64_t only_replica;       /* The only replica to ask; 0 allows any. */
    bool may_use_remote;
    /* Called once, never from within eski_repair_read_begin. The error is ESK_ERR_NOT_FOUND if
     * every source refused, and ESK_ERR_UNAVAILABLE if a source did not answer or the shard
     * stops. */
    void (*done)(struct eski_repair_read *read, enum esk_err err);
    /* Output: all batches that the source has in [offset, next_offset), possibly none. */
    struct esk_block *batches; /* The caller releases the block. */
    uint64_t next_offset;
    uint64_t source; /* The replica that answered; 0 for tiered storage. */
    /* Internal state. */
    struct esk_link link;
    struct esk_timer timer;
    struct esk_watch remote_watch;
    uint64_t id, deadline_ns;
    uint64_t replicas[ESK_REPLICAS_MAX]; /* The replicas to ask; 0 after a refusal. */
    uint32_t replica_count, asked_count;
    bool has_remote_refused;
};
/* Returns true if a live replica or tiered storage may have the records at `offset`. */
bool eski_has_other_copy(const struct esk_partition *partition, uint64_t offset);
void eski_repair_read_begin(struct eski_repair_read *read);
void eski_repair_read_receive(struct esk_partition *partition,
                              const struct eski_replica_message *response);
void eski_repair_reads_stop(struct esk_log_shard *shard);

/* --- serve.c: answering another replica's repair read --- */

void eski_serve_read(struct esk_partition *partition, const struct eski_replica_message *request);

/* --- read_through.c: serving a client's read from another copy --- */

bool eski_read_other_copy(struct esk_read *read); /* See struct eski_repairer. */

/* --- damage.c: the list of suspect and damaged files --- */

/* Identifies a segment together with its index, or a snapshot file. */
struct eski_file_name {
    uint64_t group_id;
    uint64_t number; /* A segment's base offset, or a snapshot's index. */
    uint32_t revision;
    bool is_snapshot;
};

/* A file that is suspected or known to be damaged. */
struct eski_damage {
    struct esk_link link;
    struct eski_file_name file;
    bool is_confirmed; /* An attempt found the damage, which is now logged and counted. */
    bool is_awaited;   /* The scrubber waits for the outcome, so the next attempt is not delayed. */
    bool may_fill;     /* An accepted plan lets the next attempt take what fits from lost/. */
    /* For a segment: the first offset that is still damaged, and the segment's end offset. */
    uint64_t offset, end_offset;
    unsigned failures;
    uint64_t due_ns;
};

enum eski_repair_outcome {
    ESKI_REPAIR_NOT_NEEDED, /* The file is intact or no longer exists. */
    ESKI_REPAIR_DONE,
    ESKI_REPAIR_FAILED, /* The repair is retried later. */
};

/* Lists `file` as suspect and returns its list entry, or nullptr if the shard is stopping. */
struct eski_damage *eski_damage_report(struct esk_log_shard *shard, struct eski_file_name file);
struct eski_damage *eski_damage_find(const struct esk_log_shard *shard, struct eski_file_name file);
/* Schedules an immediate attempt, whose outcome is reported to the scrubber. */
void eski_damage_await(struct esk_log_shard *shard, struct eski_damage *damage);
/* Schedules an immediate attempt with `may_fill`. */
void eski_damage_fill(struct esk_log_shard *shard, struct eski_damage *damage);
void eski_damage_confirm(struct esk_log_shard *shard, struct eski_damage *damage,
                         const char *detail);
/* Records the end of an attempt. `detail` is the reason for a failure. May free `damage`. */
void eski_damage_complete(struct esk_log_shard *shard, struct eski_damage *damage,
                          enum eski_repair_outcome outcome, const char *detail);
/* Returns the segment that `file` identifies, or nullptr if retention, compaction or a snapshot
 * installation has removed or replaced it. */
struct eski_segment *eski_segment_named(const struct esk_partition *partition,
                                        struct eski_file_name file);
/* Returns whether the segment's file reaches beyond the log start. A trim can move the log start to
 * a record that is still only in the memory tail. */
bool eski_file_has_retained_records(const struct esk_partition *partition,
                                    const struct eski_segment *segment);

/* --- attempt.c: one attempt to repair a file --- */

/* One attempt to repair a file. The loop must not touch it while a job runs on the writer
 * thread. */
struct eski_repair_attempt {
    struct esk_partition *partition; /* Retained by the attempt. */
    struct eski_damage *damage;
    struct eski_file_name file;
    const struct esk_storage *storage;
    struct eski_file_waiter waiter; /* The wait for ESKI_USE_REPAIR. */
    struct eski_job job;
    enum esk_err (*work)(struct eski_repair_attempt *attempt);
    void (*then)(struct eski_repair_attempt *attempt);
    enum esk_err err; /* The result of the last job. */
    struct esk_error error;
    enum eski_repair_outcome outcome;

    struct eski_segment_read *io; /* Reads this replica's file. */
    struct eski_repair_read remote;
    struct esk_slice bytes; /* The data that the next job writes. */
    bool has_other_copy, is_stored, is_at_end;
    bool had_bad_header, had_bad_index, has_patched, adds_checksums;
    uint64_t patched_position;
    unsigned unrepaired_places;
    uint64_t cleaned_offset; /* This replica has compacted the records below this offset. */
    struct esk_segment_summary summary;

    /* Used by rewrite.c. */
    struct esk_rewriter *rewriter;
    struct esk_compaction_input input;
    struct esk_compaction_result result;
    /* The next offset to copy, and the offset after the last batch. */
    uint64_t cursor, appended_end;
    bool prefers_remote;

    struct esk_buffer
        matched; /* Batches from lost/ that match the damaged range (from_set_aside.c). */

    struct esk_set_aside_fill fill;
    bool may_fill; /* See struct eski_damage. */

    /* Used by snapshot.c. */
    struct esk_buffer snapshot;
    uint64_t snapshot_term;
};

void eski_attempt_begin(struct esk_partition *partition, struct eski_damage *damage);
/* Runs `work` on the writer thread and then `then` in the loop. Fails the attempt instead if the
 * partition is not serving or the shard stops. A job returns ESK_ERR_IO only for a failed sync. */
void eski_attempt_run(struct eski_repair_attempt *attempt,
                      enum esk_err (*work)(struct eski_repair_attempt *attempt),
                      void (*then)(struct eski_repair_attempt *attempt));
void eski_attempt_end(struct eski_repair_attempt *attempt, enum eski_repair_outcome outcome);
void eski_attempt_fail(struct eski_repair_attempt *attempt, const char *reason);
/* Returns whether `io` has read a segment that was compacted before headers got checksums. */
bool eski_lacks_header_checksums(const struct eski_segment_read *io);
/* Reads and verifies the next batches of `io`, on a worker. Any damage yields ESK_ERR_CORRUPT. */
enum esk_err eski_verify_next(struct eski_segment_read *io, struct esk_error *error);

/* --- rewrite.c, snapshot.c: the next two functions take over the attempt and end it --- */

void eski_rewrite_begin(struct eski_repair_attempt *attempt);
void eski_snapshot_repair(struct eski_repair_attempt *attempt);
/* Verifies a snapshot file on a worker, and sets *bytes to the payload size. Any damage yields
 * ESK_ERR_CORRUPT. */
enum esk_err eski_snapshot_verify(const struct esk_storage *storage, struct eski_file_name file,
                                  uint64_t *bytes, struct esk_error *error);

/* --- file_check.c: the quick check of all files before a backup --- */

void eski_file_checks_init(struct esk_log_shard *shard);

/* --- from_set_aside.c: repairing from the files set aside in lost/ --- */

/* A job that fills attempt->matched with matching batches from lost/. */
enum esk_err eski_match_set_aside(struct eski_repair_attempt *attempt);
/* Describes partition->segments[index] for esk_set_aside_fill. A segment that cannot be filled in
 * place gets no bytes. */
struct esk_set_aside_fill eski_set_aside_request(const struct esk_partition *partition,
                                                 size_t index);
/* Adds a hint about the files in lost/ to the attempt's error. Called in a job. */
void eski_mention_set_aside(struct eski_repair_attempt *attempt);

/* --- scrub.c: the scrubber --- */

void eski_scrub_init(struct esk_log_shard *shard);
void eski_scrub_start(struct esk_log_shard *shard);
void eski_scrub_stop(struct esk_log_shard *shard);
/* Reports the outcome of the attempt that eski_damage_await requested. */
void eski_scrub_record_outcome(struct esk_log_shard *shard, const struct eski_damage *damage,
                               enum eski_repair_outcome outcome);
