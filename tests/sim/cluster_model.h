/* SPDX-License-Identifier: Apache-2.0 */
/* The single history of each partition, built from responses to clients and from reads of any
 * replica. A record has one offset and an offset has one record, permanently. */
#pragma once

#include "base/memory.h"
#include "run.h"

#define HISTORY_RECORDS 32768 /* The most records in a run. */
#define HISTORY_KEYS 12
#define HISTORY_VALUE_BYTES_MAX 16300 /* With its key and header, nearly the largest record. */

struct history_log {
    const char *topic;
    uint32_t partition;
    bool compacts;
    /* If not 0, one in this many writes has only records of the largest size. */
    uint32_t largest_one_in;
    uint64_t start_max; /* The highest start offset allowed. */
    uint64_t start_min; /* The start offset of the last acknowledged trim. */
    /* If not 0, the first record that was created after a trim had settled its extent. */
    uint32_t first_kept_id;
    uint64_t acknowledged_end; /* The offset after the last acknowledged record. */
    uint64_t end;              /* A lower bound of the end offset. */
    /* The highest high watermark from a leader; a follower may be ahead of it. */
    uint64_t consumed_end;
    uint32_t ids[HISTORY_RECORDS]; /* The record id at each offset; 0 if unknown. */
};

struct history_record {
    struct history_log *log;
    /* The writer's previous record, which must precede this one; 0 if there is none. */
    uint32_t follows;
    uint32_t size;   /* The size of the value; 0 for a tombstone. */
    int64_t offset;  /* -1 if unknown. */
    bool is_refused; /* The broker reported that the record was not written. */
};

struct history {
    struct sim_run *run;
    uint32_t last_id;
    struct history_record records[HISTORY_RECORDS];
};

/* A record's bytes. The id is in a header, so that tombstones have it too. */
struct history_bytes {
    uint8_t id[4], key[1], value[HISTORY_VALUE_BYTES_MAX];
};

/* The progress of reading a log over several requests. */
struct history_reading {
    struct history_log *log;
    uint64_t next;
    uint32_t newest[HISTORY_KEYS]; /* The id of the newest record read for each key. */
};

uint32_t history_record_create(struct history *model, struct history_log *log, uint32_t follows,
                               bool is_largest);
struct esk_slice history_record_bytes(const struct history *model, uint32_t id,
                                      struct history_bytes *bytes); /* Returns the value. */
void history_record_set_offset(struct history *model, uint32_t id, uint64_t offset);
void history_record_acknowledge(struct history *model, uint32_t id, uint64_t offset);
void history_record_refuse(struct history *model, uint32_t id);
void history_read_bounds(struct history *model, struct history_reading *reading, uint64_t start,
                         uint64_t end);
void history_read_batches(struct history *model, struct history_reading *reading,
                          struct esk_slice bytes);
/* Checks that each key had its newest value. Call it after reading a whole log without writers. */
void history_read_end(struct history *model, const struct history_reading *reading);
