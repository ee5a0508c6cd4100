/* SPDX-License-Identifier: Apache-2.0 */
/* Derives the size limits from the options; see size_limits.h. */
#include "broker/core/size_limits.h"

#include "base/min_max.h"
#include "broker/core/broker_private.h"
#include "model/limits.h"
#include "model/option_defaults.h"
#include "partition/sequences.h"

#include <inttypes.h>

/* A batch of this size is accepted with any --memory. */
#define ASSURED_BYTES (ESK_ENTRY_BYTES_MAX - ESK_SEQUENCE_TRAILER_BYTES)
#define LARGEST_BYTES (ESK_BATCH_ENTRY_BYTES_MAX - ESK_SEQUENCE_TRAILER_BYTES)
/* A batch is in memory as a request, as an entry, and in a journal frame or a response. */
#define MEMORY_PER_BYTE 4
/* max.message.bytes includes the framing, so it is often a little above the largest record. */
#define TOLERANCE_BYTES 1024

static uint64_t affordable_with(uint64_t memory_bytes) {
    return ESK_MAX(memory_bytes / MEMORY_PER_BYTE + ESK_BATCH_FRAMING_BYTES, ASSURED_BYTES);
}

static uint64_t affordable_bytes(const struct esk_broker_shard *shard) {
    return affordable_with(shard->broker->options.memory_bytes);
}

/* A node that is joining has no replicas yet, and may not have recorded its memory. */
static uint64_t affordable_for_others(const struct esk_broker_shard *shard) {
    const struct esk_nodes *nodes = &shard->catalogue.nodes;
    uint64_t bytes = LARGEST_BYTES;
    for (uint32_t i = 0; i < nodes->count; i++) {
        if (nodes->all[i].id != shard->broker->node && nodes->all[i].state != ESK_NODE_JOINING) {
            bytes = ESK_MIN(bytes, affordable_with(nodes->all[i].memory_bytes));
        }
    }
    return bytes;
}

uint32_t esk_batch_bytes_max(const struct esk_broker_shard *shard) {
    return (uint32_t)ESK_MIN(affordable_bytes(shard), LARGEST_BYTES);
}

/* Appends what it takes to accept a batch of `bytes`. */
static void write_remedies(const struct esk_broker_shard *shard, uint64_t bytes,
                           struct esk_buffer *text) {
    if (bytes > affordable_bytes(shard)) {
        esk_buffer_format(text, "; raise --memory to %" PRIu64 "MiB",
                          (bytes >> 20) * MEMORY_PER_BYTE);
    }
}

enum esk_err esk_batch_size_check(const struct esk_broker_shard *shard, uint64_t bytes,
                                  struct esk_error *error) {
    if (bytes <= ASSURED_BYTES || bytes <= esk_batch_bytes_max(shard)) {
        return ESK_OK;
    }
    struct esk_buffer text = {0};
    esk_buffer_format(
        &text, "a batch of %" PRIu64 " bytes for one partition exceeds this node's limit of %u",
        bytes, esk_batch_bytes_max(shard));
    if (bytes > LARGEST_BYTES) {
        esk_buffer_append_text(&text, "; send smaller batches");
    } else {
        write_remedies(shard, bytes, &text);
    }
    esk_error_set(error, ESK_ERR_TOO_LARGE, "%.*s", (int)text.size, (const char *)text.data);
    esk_buffer_fini(&text);
    return ESK_ERR_TOO_LARGE;
}

static uint64_t record_bytes_for(const struct esk_broker_shard *shard, int64_t message_bytes) {
    const struct esk_broker_options *options = &shard->broker->options;
    if (!options->topics_raise_record_bytes ||
        message_bytes <= (int64_t)options->record_bytes_max) {
        return options->record_bytes_max;
    }
    uint64_t bytes = ESK_MIN((uint64_t)message_bytes, ESK_LARGEST_MAX_RECORD_BYTES);
    bytes = ESK_MIN(bytes, esk_batch_bytes_max(shard));
    bytes = ESK_MIN(bytes, affordable_for_others(shard));
    return ESK_MAX(bytes, options->record_bytes_max);
}

uint32_t esk_topic_record_bytes_max(const struct esk_broker_shard *shard,
                                    const struct esk_topic_config *config) {
    return (uint32_t)record_bytes_for(shard, config->max_message_bytes);
}

/* Appends what it takes for a topic's setting to raise the limit for a record to `bytes`. */
static void write_cluster_remedies(const struct esk_broker_shard *shard, uint64_t bytes,
                                   struct esk_buffer *text) {
    if (bytes <= affordable_for_others(shard)) {
        write_remedies(shard, bytes, text);
    } else {
        esk_buffer_format(text, "; raise --memory to %" PRIu64 "MiB on every node",
                          (bytes >> 20) * MEMORY_PER_BYTE);
    }
}

bool esk_message_size_is_unreachable(const struct esk_broker_shard *shard, int64_t bytes,
                                     struct esk_error *warning) {
    const struct esk_broker_options *options = &shard->broker->options;
    uint64_t limit = ESK_MIN(record_bytes_for(shard, bytes), esk_batch_bytes_max(shard));
    if (bytes <= (int64_t)limit + TOLERANCE_BYTES) {
        return false;
    }
    uint64_t wanted = ESK_MIN((uint64_t)bytes, ESK_LARGEST_MAX_RECORD_BYTES);
    struct esk_buffer text = {0};
    esk_buffer_format(&text,
                      "max.message.bytes is %" PRId64
                      ", but this node refuses records above %" PRIu64 " bytes",
                      bytes, limit);
    if (options->topics_raise_record_bytes) {
        write_cluster_remedies(shard, wanted, &text);
    } else {
        if (wanted > options->record_bytes_max + TOLERANCE_BYTES) {
            esk_buffer_format(&text, "; raise --max-record-bytes to %" PRIu64, wanted);
        }
        write_remedies(shard, wanted, &text);
    }
    if ((uint64_t)bytes > wanted + TOLERANCE_BYTES) {
        esk_buffer_format(&text, "; lower the setting to %" PRIu64 ", the largest possible record",
                          wanted);
    }
    esk_error_set(warning, ESK_ERR_TOO_LARGE, "%.*s", (int)text.size, (const char *)text.data);
    esk_buffer_fini(&text);
    return true;
}

/* An operator who lowers the option below the built-in setting needs no warning for each topic. */
bool esk_topic_size_is_unreachable(const struct esk_broker_shard *shard,
                                   const struct esk_topic_config *config,
                                   struct esk_error *warning) {
    return (config->given & ESK_SETTING_BIT(ESK_SETTING_MAX_MESSAGE_BYTES)) &&
           esk_message_size_is_unreachable(shard, config->max_message_bytes, warning);
}
