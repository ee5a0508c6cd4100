/* SPDX-License-Identifier: Apache-2.0 */
/* The model of the topics, records and commits that the broker must return. Everything acknowledged
 * is present once, in order and unmodified. A write that was not acknowledged is either wholly
 * present or absent, and never reappears once it was absent after a restart. Nothing else is
 * present. */
#pragma once

#include "run.h"

#include "broker/broker.h"
#include "model/record_batch.h"

#define MODEL_NAMES 4
#define MODEL_PARTITIONS 4
#define MODEL_GROUPS 2
#define MODEL_RECORDS 6 /* The most records in an ordinary request. */
#define MODEL_LARGE 140 /* The most records in a request that exceeds a producer's window. */

/* A record that was sent. Its bytes are derived from its request, index and size. */
struct model_record {
    uint32_t size;     /* The size of the value. */
    int32_t asked;     /* The requested partition, or ESK_PARTITION_ANY. */
    int64_t offset;    /* The offset that was read or acknowledged; -1 if there is none yet. */
    int32_t partition; /* The partition of that offset. */
    bool dead;         /* The record was absent after a restart. */
    bool in_segment;   /* The record was in a segment when the last process ended. */
};

struct model_request {
    uint64_t id; /* Counts from 1, in order of sending. */
    uint32_t client;
    struct model_topic *topic;
    uint32_t count;
    struct model_record records[MODEL_LARGE];
    bool answered; /* The request succeeded. */
    bool strict;   /* Success implies durability, under every flush setting. */
};

struct model_slot {
    struct model_request *request; /* nullptr if no record was seen here yet. */
    uint32_t index;
    bool answered;
    bool gone;     /* A scan did not find the record, because it was compacted away. */
    uint32_t scan; /* The number of the last scan that saw the record. */
};

struct model_log {
    struct model_slot *slots; /* Indexed by offset. */
    size_t count, capacity;
    uint64_t durable;    /* The end offset at the last start. */
    uint64_t strict_end; /* The offset after the last record that was durable when acknowledged. */
    uint64_t answered_end; /* The offset after the last record acknowledged or seen as committed. */
    uint64_t start;
};

struct model_commit {
    bool known;
    uint64_t offset;
    bool pending; /* A commit was sent but not acknowledged. */
    uint64_t pending_offset;
};

/* One topic from its creation to its deletion. Several topics may have the same name in turn. */
struct model_topic {
    char name[16];
    uint32_t partitions;       /* The count that was acknowledged, or seen after a restart. */
    uint32_t partitions_asked; /* Higher while a request to add partitions is unacknowledged. */
    struct esk_uuid uuid;      /* Valid once `created` is set. */
    bool created;              /* The creation was acknowledged, or seen after a restart. */
    /* The deletion was sent; it was acknowledged, or seen after a restart. */
    bool deleting, deleted;
    struct esk_topic_config config;
    bool config_pending;
    struct esk_topic_config_change change;
    bool retains;    /* The topic never had a retention limit, so its start offset must be 0. */
    bool compacts;   /* Compaction was enabled at some time, so superseded records may be gone. */
    uint32_t keys;   /* The number of distinct keys. */
    bool tombstones; /* Some records have no value. */
    struct model_log logs[MODEL_PARTITIONS];
    struct model_commit commits[MODEL_GROUPS][MODEL_PARTITIONS];
};

struct broker_model {
    struct sim_run *run;
    struct model_topic *names[MODEL_NAMES]; /* The newest topic of each name, or nullptr. */
    struct model_request **requests;        /* Indexed by id - 1. */
    size_t count, capacity;
    /* A process with relaxed flushing crashed, so its last records may be only in the page
     * cache. */
    bool unsynced;
    bool loose;    /* Such records may have been lost, by a power loss or a disk fault. */
    uint32_t scan; /* The number of the last scan. */
    /* The compactions completed when the scan reached its current partition. */
    unsigned compactions;
};

struct model_request *model_request_create(struct broker_model *model, struct model_topic *topic,
                                           uint32_t client);
/* model_value writes a record's value, and model_key returns its key: eight bytes, or null. */
#define MODEL_VALUE_MIN 12
void model_value(const struct model_request *request, uint32_t index, uint8_t *bytes);
struct esk_slice model_key(const struct model_request *request, uint32_t index, uint8_t *space);
/* Returns whether the record is a tombstone. A header then carries the first MODEL_VALUE_MIN bytes
 * of its value. */
bool model_is_tombstone(const struct model_request *request, uint32_t index);

/* Records that the request was acknowledged. */
void model_answered(struct broker_model *model, struct model_request *request);
void model_answered_record(struct broker_model *model, struct model_request *request,
                           uint32_t index);
/* Checks and records a record that was read. */
void model_seen(struct broker_model *model, struct model_topic *topic, uint32_t partition,
                uint64_t offset, const struct esk_record *record);
/* Checks a partition that was read completely just after a restart, and marks absent records as
 * lost. */
void model_scanned(struct broker_model *model, struct model_topic *topic, uint32_t partition,
                   uint64_t start, uint64_t end);
/* Resolves the unacknowledged requests of earlier processes. Call it after model_scanned has run
 * for every partition. */
void model_resolve_pending(struct broker_model *model);
