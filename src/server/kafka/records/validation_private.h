/* SPDX-License-Identifier: Apache-2.0 */
/* Validates and corrects one partition's records from a Produce, as Kafka's LogValidator does, and
 * builds the batch to store. Runs in the loop, or on a helper thread while the loop does not use
 * the call. */
#pragma once

#include "broker/registry/records.h"
#include "model/key_routing.h"
#include "model/topic_config.h"
#include "server/kafka/protocol/call.h"

/* Running totals across all partitions of one request. */
struct eski_validation_costs {
    uint64_t inflated_bytes;
    int32_t record_errors;
    struct esk_schema_workspace workspace; /* For the current turn on a helper thread. */
};

struct eski_batch_validation {
    struct eski_validation_costs *costs;
    struct esk_kafka_call *call;
    const struct esk_topic_config *config; /* Only the numeric fields are read. */
    struct esk_schema_validator *schemas;  /* nullptr if schema_validation is off. */
    uint32_t record_bytes_max;             /* The result of esk_topic_record_bytes_max. */
    uint32_t partition_count;
    uint64_t topic_id;
    int64_t now_ms;
    struct esk_slice records;
    int32_t checked_count; /* The records that passed schema validation in earlier turns. */
    /* Output: either `result` has an error, or `batch` is ready for esk_broker_append. */
    struct esk_kafka_produce_response_partition_produce_response *result;
    struct esk_block *batch;
    enum esk_key_routing key_routing;
    struct esk_key_evidence *evidence; /* Filled if it is not nullptr and the batch has keys. */
    bool lacks_delays;                 /* As in struct esk_submit. */
};

/* Validates one batch. *effort is roughly the number of bytes that may still be examined, and is
 * reduced by the work done; nullptr means no limit. Returns false, with no result, if the batch
 * needs more effort than is left, or another turn for its schema validation. */
bool eski_batch_validate(struct eski_batch_validation *validation, size_t *effort);
