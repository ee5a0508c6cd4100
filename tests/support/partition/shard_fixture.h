/* SPDX-License-Identifier: Apache-2.0 */
/* One shard on the test platform. A crash simulates a killed process and keeps everything written;
 * tests/sim covers power loss. */
#pragma once

#include "base/time_units.h"
#include "model/record_batch.h"
#include "partition/log/log.h"
#include "storage/space/ballast.h"
#include "support/platform/fake_platform.h"
#include "support/storage/storage_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define PARTITIONS_MAX 4
#define FIRST_GROUP 100
#define JOURNAL "/data/journal"

/* A state machine that stores a list of numbers. */
struct numbers {
    struct esk_state_machine machine;
    uint64_t items[64];
    size_t count;
};

struct world {
    struct fake_platform fake;
    struct esk_storage storage;
    struct esk_log_shard_options options;
    struct esk_log_shard *shard;
    struct esk_read_queue *reader; /* The loop that issues reads; nullptr for this shard. */
    struct esk_partition *partitions[PARTITIONS_MAX];
    struct numbers numbers; /* The state machine of partition 0, if `machine` is set. */
    bool machine;
    uint64_t connection_id; /* Of the next writes. */
    /* The replica, the membership and the mirror phase of all partitions. */
    struct esk_partition_spec membership;
    uint64_t segment_bytes;
    int64_t retention_ms;
    int64_t segment_ms;
    int64_t retention_bytes;
    bool compaction;
    int64_t tombstone_retention_ms;
    unsigned started, stopped, failed;
    struct esk_error error;
};

struct write {
    struct esk_submit submit;
    unsigned done;
    enum esk_err err;
};

struct reading {
    struct esk_read read;
    unsigned done;
    enum esk_err err;
};

/* Runs the loop and the workers until no mail is left, without advancing the clock. */
void run_all(struct world *world);

/* Advances the clock, running all mails and the timers that become due. */
void advance(struct world *world, uint64_t ns);

/* The operations of struct numbers. */
extern const struct esk_state_machine_ops numbers_ops;

/* --- life cycle --- */

void on_started(void *context);

void on_stopped(void *context);

/* Recovers, replays and verifies the shard without opening it. Errors are in world->error. */
enum esk_err world_recover(struct world *world);

/* Opens and starts a recovered shard. */
enum esk_err world_open(struct world *world);

enum esk_err world_start(struct world *world);

void world_stop(struct world *world);

/* Creates a world whose shard is not started. `machine` gives partition 0 a state machine. */
struct world *world_create(bool machine);

/* Stops the shard if it runs, and frees the world. */
void world_destroy(struct world *world);

/* --- crashes --- */

/* Simulates a killed process: ends the shard, and leaves the disk's current contents. */
void world_kill(struct world *world);

/* Kills the shard and starts it again. */
enum esk_err world_crash(struct world *world);

/* --- records --- */

void write_done(struct esk_submit *submit, enum esk_err err);

/* Submits a batch of one record, whose value is `number` followed by `size` zero bytes. */
void write_begin(struct world *world, unsigned partition, struct write *write, uint64_t number,
                 size_t size);

/* Like write_begin, but waits for the write and returns its result. */
enum esk_err write_number(struct world *world, unsigned partition, uint64_t number, size_t size);

/* Submits a number to the state machine of partition 0. */
void write_entry(struct world *world, struct write *write, uint64_t number);

void read_begin(struct world *world, unsigned partition, struct reading *reading, uint64_t offset,
                uint64_t bytes_max, uint32_t wait_ms);

/* Extracts the numbers from the records that a read returned, and returns their count. */
size_t read_numbers(struct reading *reading, uint64_t *numbers);

/* Asserts that the partition has exactly the numbers from .. to - 1. */
void expect_numbers(struct world *world, unsigned partition, uint64_t from, uint64_t to);
