/* SPDX-License-Identifier: Apache-2.0 */
/* The format of a dead letter. It is that of Kafka 4.4 (KIP-1191), with further headers from which
 * a redrive identifies the job and restores it exactly. No function does I/O. */
#pragma once

#include "broker/consume/walk.h"
#include "broker/produce/produce.h"
#include "model/record_batch.h"

#define ESKI_LETTER_TOPIC "__dlq.errors.topic"
#define ESKI_LETTER_PARTITION "__dlq.errors.partition"
#define ESKI_LETTER_OFFSET "__dlq.errors.offset"
#define ESKI_LETTER_GROUP "__dlq.errors.group"
#define ESKI_LETTER_DELIVERIES "__dlq.errors.delivery.count"
#define ESKI_LETTER_MESSAGE "__dlq.errors.message"
/* Kafka's letters do not have the following headers. */
#define ESKI_LETTER_TOPIC_ID "__dlq.errors.topic.id"
#define ESKI_LETTER_WRITTEN "__dlq.errors.written"
#define ESKI_LETTER_REASON "__dlq.errors.reason"
#define ESKI_LETTER_KEY "__dlq.errors.key"
#define ESKI_LETTER_HEADER_PREFIX "__dlq.errors.header."
#define ESKI_LETTER_HEADERS "__dlq.errors.headers" /* See eski_letter_packed_headers. */
/* Only releases before 0.12 wrote this header. */
#define ESKI_LETTER_HEADERS_OMITTED "__dlq.errors.headers.omitted"

/* What a letter says about its job. Anybody who may write to the topic can have written it. */
struct eski_letter {
    struct esk_slice group, topic;
    struct esk_slice topic_id; /* Empty in the letters of Kafka and of older releases. */
    struct esk_slice written;  /* See eski_letter_written. It may be empty. */
    uint64_t partition, offset;
    bool has_copy;
    bool lacks_headers; /* The job's headers are omitted or malformed. */
    /* The job's key and value. Its headers are those of `copy` that begin with `header_prefix`. */
    struct esk_record copy;
    const char *header_prefix;
};

/* Returns false if the record is no dead letter. `letter` points into the record's bytes. */
bool eski_letter_parse(const struct esk_record *record, struct eski_letter *letter);

/* Returns all headers of a record as they are encoded in a batch, without their count. */
static inline struct esk_slice eski_letter_packed_headers(const struct esk_record *record) {
    return esk_slice(record->headers.at, esk_reader_left(&record->headers));
}

#define ESKI_LETTER_WRITTEN_BYTES 40
/* Returns "LEADER_EPOCH:TIMESTAMP" for the walk's record. A recovery without a gap reuses offsets,
 * and this text tells their records apart. Unlike a hash, it reveals nothing of the content. */
struct esk_slice eski_letter_written(const struct esk_consume_walk *walk,
                                     char text[ESKI_LETTER_WRITTEN_BYTES]);

/* Returns a record that is stored with the same key and value as the record of a consume's walk. */
static inline struct esk_produce_record eski_record_again(const struct esk_record *record) {
    return (struct esk_produce_record){
        .key = record->key,
        .value = record->value,
        .sequence = ESK_SEQUENCE_NONE,
        .empty_value =
            record->attributes & ESK_RECORD_CAME_EMPTY ? ESK_EMPTY_AS_NULL : ESK_EMPTY_AS_EMPTY,
    };
}
