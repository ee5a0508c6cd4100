/* SPDX-License-Identifier: Apache-2.0 */
/* The state of `esk consume`: a cursor for each partition, and how records are printed. Functions
 * here that return int return an enum esk_exit or ESKI_CONSUME_OUTDATED. */
#pragma once

#include "esk/commands/consume/member_private.h"
#include "esk/commands/gaps.h"
#include "esk/output/record_print.h"

#include <esker/client.h>

/* Means that the set of partitions has changed, so reading must restart. */
#define ESKI_CONSUME_OUTDATED (-1)

struct eski_cursor {
    uint32_t partition;
    uint64_t offset; /* The next offset to read. */
    uint64_t end;    /* The high watermark in the last response. */
    uint64_t start;  /* The log start offset when the command began. */
    uint64_t until;  /* Reading stops before this offset; UINT64_MAX without --until. */
    uint64_t committed;
    struct esk_offset_gaps gaps;
    bool is_stopped;   /* The next record cannot be printed, so reading has stopped. */
    bool reads_base64; /* A record was not UTF-8, so esk itself checks the parts that it prints. */
};

struct eski_consume_state {
    struct esk_session *session;
    struct esk_client *binary; /* The ES01 client; nullptr for HTTP. */
    const char *topic;
    uint64_t topic_id;          /* 0 until a response names it. */
    const char *group;          /* nullptr if offsets are not committed. */
    struct eski_member *member; /* nullptr unless consuming as a group member. */
    bool is_following;
    bool is_outdated; /* The group has rebalanced, so other members may own the partitions. */
    bool has_stopped; /* A cursor was stopped, or a partition or given offset is missing. */
    struct esk_printer printer;
    struct eski_csv_output *csv; /* nullptr without --csv */
    uint64_t left;               /* records that may still be printed */
    uint64_t printed;
    bool shows_progress;
    bool is_stepwise; /* Each record is flushed to stdout separately. */
    /* A record is written to stdout only after the pipe's reader has read the previous record. */
    bool waits_for_reader;
    int pipe_bytes; /* The original capacity of the stdout pipe; 0 if unchanged. */
    struct eski_cursor *cursors;
    size_t cursor_count;
    /* A struct esk_blocked_partition for each partition that had an open transaction when the
     * command began. */
    struct esk_buffer blocked;
    /* Both have ESK_TOPIC_PARTITIONS_MAX entries, by partition. `listed` has each offset of an
     * --offset such as 0=12,1=40 plus one, or 0. It is nullptr for the other forms. */
    uint64_t *log_starts, *listed;
    char *listed_uuid;   /* The id of the topic that the listed offsets belong to, or nullptr. */
    uint64_t counted_ms; /* When the topic's partitions were last counted. */
};

/* eski_consume_init creates cursors at --offset for the partitions that --partition names, or for
 * all. Call eski_consume_fini even after a failure; it turns `code` into the command's exit
 * code. */
int eski_consume_init(struct eski_consume_state *consumer, struct esk_session *session,
                      const char *group);
int eski_consume_fini(struct eski_consume_state *consumer, int code);
/* Adds cursors for new partitions when all partitions are followed, checking at most every few
 * seconds. Returns true if any were added, which invalidates pointers to cursors. */
bool eski_consume_add_new_partitions(struct eski_consume_state *consumer);
/* Advances each cursor to the group's committed offset. */
int eski_consume_from_commits(struct eski_consume_state *consumer, struct esk_retry *retry);
/* Applies --write-offsets. */
int eski_consume_write_offsets(struct eski_consume_state *consumer);
/* Reads the partitions to their ends or, with --follow, keeps reading. */
int eski_consume_read(struct eski_consume_state *consumer);
/* Joins the group and reads the assigned partitions as eski_consume_read does. */
int eski_consume_as_member(struct eski_consume_state *consumer);
/* Prints a record and advances the cursor past it. An unprintable record stops the cursor with an
 * error message. */
int eski_consume_print(struct eski_consume_state *consumer, struct eski_cursor *cursor,
                       const struct esk_tool_record *record);
/* Returns the URL path that reads from the cursor, which the caller frees. With a wait_ms of 0 the
 * broker does not wait. */
char *eski_consume_path(const struct eski_consume_state *consumer, const struct eski_cursor *cursor,
                        uint32_t wait_ms);
/* Works like esk_session_get for a request that the consume quota limits. It waits for the quota,
 * except in `esk consume` without --follow. */
int eski_consume_get(struct esk_session *session, const char *path, struct esk_json_value *root);
/* Prints and flushes a response's records, and commits them if there is a group. */
int eski_consume_take(struct eski_consume_state *consumer, struct eski_cursor *cursor,
                      const struct esk_http_answer *answer);
/* Works like eski_consume_take for the session's last response, which is parsed already. */
int eski_consume_take_records(struct eski_consume_state *consumer, struct eski_cursor *cursor,
                              const struct esk_json_value *root);
/* Commits the cursor's offset if there is a group and the offset has changed. */
int eski_consume_commit(struct eski_consume_state *consumer, struct eski_cursor *cursor);
/* Moves the cursor to a response's next offset. If the cursor was beyond the partition's end, it
 * moves back with a warning, and that move is not committed. */
void eski_consume_advance(const struct eski_consume_state *consumer, struct eski_cursor *cursor,
                          uint64_t next_offset, bool has_records);
/* With a consumer group, these three functions pass records to the reader of stdout one at a time,
 * and a signal ends the command only after the offsets of the records that were read are committed.
 * Call eski_consume_deliver after each record. It returns ESK_EXIT_FAILED if the reader did not
 * take the record, which ends the command. */
void eski_consume_deliver_begin(struct eski_consume_state *consumer);
int eski_consume_deliver(struct eski_consume_state *consumer, struct eski_cursor *cursor);
void eski_consume_deliver_end(struct eski_consume_state *consumer);
/* Flushes the printed records to stdout and, if there is a group, commits the cursor's offset.
 * `code` is the result of printing the records. */
int eski_consume_finish(struct eski_consume_state *consumer, struct eski_cursor *cursor, int code);
/* Fails if the topic is not the one that it was at the first call. ES01 does not tell, so this asks
 * over HTTP, and succeeds if there is no response. */
int eski_consume_check_topic(struct eski_consume_state *consumer, const struct eski_cursor *cursor);
/* Fetches from the cursor over ES01, and handles the records as eski_consume_take does. */
int eski_consume_binary(struct eski_consume_state *consumer, struct eski_cursor *cursor);
/* Follows all partitions until --max is reached or all cursors stop. */
int eski_consume_follow(struct eski_consume_state *consumer);

/* --- Printing records as CSV (csv.c) --- */

int eski_csv_output_check(const struct esk_arguments *arguments);
/* With --csv, sets consumer->csv, even if it fails. */
int eski_csv_output_begin(struct eski_consume_state *consumer);
/* Appends the record to the session's output. Fails if the record does not fit the header. */
int eski_csv_output_put(struct eski_csv_output *csv, const struct esk_tool_record *record);
/* Prints the header if there was no record, frees `csv`, and returns `code`. Accepts nullptr. */
int eski_csv_output_end(struct eski_csv_output *csv, int code);
