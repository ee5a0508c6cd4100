/* SPDX-License-Identifier: Apache-2.0 */
/* A test cluster of three nodes with one shard each, whose replica messages the test delivers.
 * Partition 0 belongs to a state machine. */
#pragma once

#include "support/partition/sequences_fixture.h"

#include "partition/replication/replica_message.h"

#define NODES 3
#define RECORDS 1 /* The partition that most tests write to. */
#define STEP_MS 5

struct packet {
    struct esk_link link;
    uint32_t from, to;
    uint64_t group_id;
    struct esk_buffer bytes;
    uint64_t due_ms;
};

struct network {
    struct world *worlds[NODES + 1]; /* Indexed by node id. */
    struct esk_link packets;
    bool is_dead[NODES + 1]; /* The node and the other nodes consider each other dead. */
    bool is_mute[NODES + 1]; /* The node's messages are dropped, but it is considered alive. */
    bool is_on_probation[NODES + 1];
    bool is_full[NODES + 1]; /* What the other nodes are told about the node's disk. */
    uint64_t mute_group;     /* A group whose messages are dropped; 0 for none. */
    uint64_t starts[NODES + 1];
    unsigned messages, chunks, membership_changed, lost;
    uint64_t chunk_bytes;
    uint64_t now_ms;
    uint64_t chunk_delay_ms; /* How long a snapshot chunk of RECORDS travels. */
    unsigned lost_chunk;     /* The chunk that is dropped, counted from 1. */
    uint64_t leader_load;    /* As in the last chunk. */
    unsigned windows;
    /* The link into the last node, which has one queue. It takes no time if bytes_per_ms is 0. */
    struct {
        uint64_t bytes_per_ms, delay_ms;
        uint64_t free_us;      /* When the queue will be empty. */
        uint64_t queue_ms_max; /* The longest wait in the queue so far. */
        uint64_t bytes;        /* All that was sent. */
    } link;
};

extern struct network net;

/* The direct write threshold for nodes started later. */
extern uint64_t range_bytes_min;

struct world *on_node(uint32_t node);

struct esk_partition *records_at(uint32_t node);

/* Delivers or drops the oldest message that is due. Returns false if there is none. */
bool deliver_one(void);

/* Runs one mail or delivers one message. Returns false if there is neither. */
bool happen(void);

/* Advances every node's clock by STEP_MS. */
void step_clocks(void);

/* Runs the cluster for that time; with 0, only until it is idle. */
void pass_ms(unsigned ms);

/* Tells every node which other nodes are alive, according to net.is_dead. */
void notify_health(void);

void set_dead(uint32_t node, bool is_dead);

/* Kills the node's process and restarts it. */
void crash(uint32_t node);

/* Returns the live node that leads the partition, or 0 if there is none. */
uint32_t leader_of(unsigned partition);

struct esk_configuration all_nodes(void);

void start_node(uint32_t node, struct esk_configuration initial_members);

/* Starts three nodes, with node 1 leading all partitions. The other nodes are initial members if
 * are_initial_members is set, and otherwise wait to join. */
void start_nodes(bool are_initial_members);

/* A group setup after which nodes write batches directly to their segments. */
int enable_direct_writes(void **state);

/* The matching teardown. sim_replica_rules runs several test files in one process. */
int disable_direct_writes(void **state);

int start_three(void **state);

int stop_nodes(void **state);

/* Runs the cluster until the write completes, and returns its result. */
enum esk_err outcome_of(const struct write *write);

/* Writes the numbers from .. to - 1 through the leader of RECORDS. */
void write_numbers(uint64_t from, uint64_t to);

/* Asserts that every replica of RECORDS has exactly the numbers from .. to - 1. */
void expect_everywhere(uint64_t from, uint64_t to);

void trim_to(uint64_t offset);
