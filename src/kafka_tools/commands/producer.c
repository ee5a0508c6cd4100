/* SPDX-License-Identifier: Apache-2.0 */
/* kafka-console-producer: sends each line of its input as a record. The lines of one read form a
 * batch for each partition, and are acknowledged before the next read. */
#include "kafka_tools/partitions.h"
#include "model/partitioner.h"
#include "model/record_batch.h"

#include <unistd.h>

#define READ_BYTES (64u << 10)

struct target {
    struct esk_batch_builder batch; /* Its block is nullptr while no record waits. */
    int32_t sequence;
};

struct headers {
    struct esk_record_header *items;
    int32_t count;
};

struct producer {
    const char *topic;
    /* The separators are nullptr if lines have no key or no headers. */
    const char *key_separator, *headers_delimiter, *headers_separator, *header_key_separator;
    const char *null_marker;
    bool ignores_errors, is_sync;
    enum esk_codec codec;
    int16_t acks;
    size_t line_bytes_max;
    const struct esk_kafka_init_producer_id_response *identity; /* nullptr without idempotence. */
    struct esk_partitions partitions;
    struct target *targets;
    uint32_t turn; /* Chooses the partition of the records without a key. */
    uint64_t line_number;
};

static const char *reader_property(const char *name, const char *otherwise) {
    const char *value = esk_property_value(ESK_OF_FORMAT, name, otherwise);
    if (value != nullptr && *value == '\0' && otherwise != nullptr) {
        esk_tool_fail("%s must not be empty", name);
    }
    return value;
}

static enum esk_codec read_codec(void) {
    const char *of_file = esk_property_value(ESK_OF_CLIENT, "compression.type", "none");
    const char *name = esk_flag_value("compression-codec") ?: of_file;
    for (enum esk_codec codec = ESK_CODEC_NONE; codec <= ESK_CODEC_ZSTD; codec++) {
        if (strcmp(*name != '\0' ? name : "gzip", esk_codec_name(codec)) == 0) {
            return codec;
        }
    }
    esk_tool_fail("the compression must be none, gzip, snappy, lz4 or zstd, and not %s", name);
}

static struct producer configure(void) {
    esk_client_configure("console-producer", "command-config producer.config",
                         "command-property producer-property");
    esk_properties_add(ESK_OF_FORMAT, "reader-config", "reader-property property");
    const char *key_separator = reader_property("key.separator", "\t"),
               *delimiter = reader_property("headers.delimiter", "\t"),
               *of_file = esk_property_value(ESK_OF_CLIENT, "acks", "all"),
               *acks = esk_flag_value("request-required-acks") ?: of_file;
    return (struct producer){
        .topic = esk_flag_required("topic"),
        .key_separator =
            esk_property_is_true(ESK_OF_FORMAT, "parse.key", false) ? key_separator : nullptr,
        .headers_delimiter =
            esk_property_is_true(ESK_OF_FORMAT, "parse.headers", false) ? delimiter : nullptr,
        .headers_separator = reader_property("headers.separator", ","),
        .header_key_separator = reader_property("headers.key.separator", ":"),
        .null_marker = reader_property("null.marker", nullptr),
        .ignores_errors = esk_property_is_true(ESK_OF_FORMAT, "ignore.error", false),
        .is_sync = esk_flag_given("sync"),
        .codec = read_codec(),
        .acks = strcmp(acks, "all") == 0 || esk_tool_number(acks, "acks", -1, 1) < 0 ? -1 : 1,
        .line_bytes_max = (size_t)esk_tool_number(
            esk_property_value(ESK_OF_CLIENT, "max.request.size", "1048576"), "max.request.size", 1,
            1 << 30)};
}

static struct esk_status produce(const struct producer *producer,
                                 struct esk_tool_partition *partition, struct esk_slice batch) {
    struct esk_kafka_produce_request request = {.acks = producer->acks,
                                                .timeout_ms = esk_tool_client.request_timeout_ms};
    ESK_ADD(request.topic_data, {.name = esk_slice_text(producer->topic)});
    ESK_ADD(ESK_LAST(request.topic_data)->partition_data,
            {.index = partition->index, .records = batch});
    struct esk_status status;
    for (int64_t since_ms = 0;; esk_partitions_find_leaders(producer->partitions)) {
        (void)ESK_CALL(partition->leader, produce, &request, &status);
        if (!esk_client_retries(&status, &since_ms)) {
            return status;
        }
    }
}

static void add_record(const struct producer *producer, struct esk_batch_builder *batch,
                       struct esk_slice key, struct esk_slice value, struct headers headers) {
    if (batch->block == nullptr) {
        esk_batch_builder_begin(batch, esk_tool_wall_ms(), ESK_BATCH_HEADER_BYTES + value.size);
    }
    if (esk_batch_builder_add(batch, key, value, headers.items, headers.count) != ESK_OK) {
        esk_tool_fail("line %" PRIu64 " is too long for a batch", producer->line_number);
    }
}

static void send_batch(const struct producer *producer, int32_t index);

/* Only the broker knows the topic's limit, which must refuse no more than the lines above it. */
static void send_halves(const struct producer *producer, int32_t index, struct esk_block *block,
                        int32_t count) {
    struct esk_batch_builder *batch = &producer->targets[index].batch;
    struct esk_record_iterator iterator = esk_record_iterator(
        esk_slice(block->data + ESK_BATCH_HEADER_BYTES, block->size - ESK_BATCH_HEADER_BYTES),
        count);
    struct esk_record record;
    for (int32_t taken = 1; esk_record_next(&iterator, &record); taken++) {
        struct headers headers = {0};
        for (struct esk_record_header each; esk_record_header_next(&record, &each);) {
            ESK_ADD(headers, each);
        }
        add_record(producer, batch, record.key, record.value, headers);
        if (taken == count / 2 || taken == count) {
            send_batch(producer, index);
        }
    }
}

static void send_batch(const struct producer *producer, int32_t index) {
    struct target *target = &producer->targets[index];
    const int32_t count = target->batch.record_count;
    if (producer->identity != nullptr) {
        target->batch.producer_id = producer->identity->producer_id;
        target->batch.producer_epoch = producer->identity->producer_epoch;
        target->batch.base_sequence = target->sequence;
    }
    struct esk_block *block = esk_batch_builder_finish(&target->batch);
    struct esk_slice batch = esk_slice(block->data, block->size);
    struct esk_buffer compressed = {0};
    if (producer->codec != ESK_CODEC_NONE) {
        struct esk_error error;
        esk_buffer_append(&compressed, batch.data, ESK_BATCH_HEADER_BYTES);
        if (esk_compress(
                producer->codec,
                esk_slice(batch.data + ESK_BATCH_HEADER_BYTES, batch.size - ESK_BATCH_HEADER_BYTES),
                &compressed, &error) != ESK_OK) {
            esk_tool_fail("%s", error.text);
        }
        esk_store_u16(compressed.data + ESK_BATCH_AT_ATTRIBUTES, (uint16_t)producer->codec);
        esk_batch_seal(compressed.data, (uint32_t)compressed.size);
        batch = esk_buffer_slice(&compressed);
    }
    const struct esk_status status = produce(producer, &producer->partitions.items[index], batch);
    esk_buffer_fini(&compressed);
    if (status.code == ESK_KAFKA_ERR_NONE) {
        target->sequence = (int32_t)(((uint32_t)target->sequence + (uint32_t)count) & INT32_MAX);
    } else if (status.code == ESK_KAFKA_ERR_MESSAGE_TOO_LARGE && count > 1) {
        send_halves(producer, index, block, count);
    } else if (producer->is_sync) {
        esk_client_check(&status);
    } else { /* Kafka's command goes on too. */
        fprintf(stderr,
                "ERROR Error when sending message to topic %s; %d records were not written: %s\n",
                producer->topic, count, status.text);
    }
    esk_block_release(block);
}

static void flush(struct producer *producer) {
    for (int32_t i = 0; i < producer->partitions.count; i++) {
        if (producer->targets[i].batch.block != nullptr) {
            send_batch(producer, i);
        }
    }
    producer->turn++;
}

/* Takes the bytes before the separator from *rest. Returns null and takes nothing without one. */
static struct esk_slice take_until(struct esk_slice *rest, const char *separator) {
    const uint8_t *at = memmem(rest->data, rest->size, separator, strlen(separator));
    if (at == nullptr) {
        return (struct esk_slice){0};
    }
    const struct esk_slice before = esk_slice(rest->data, (size_t)(at - rest->data));
    *rest = esk_slice(at + strlen(separator), rest->size - before.size - strlen(separator));
    return before;
}

/* Works alike, but a missing separator is an error, before which the earlier lines are sent. */
static struct esk_slice take_part(struct producer *producer, struct esk_slice *rest,
                                  const char *separator, const char *what) {
    const struct esk_slice part =
        separator != nullptr ? take_until(rest, separator) : (struct esk_slice){0};
    if (separator != nullptr && part.data == nullptr && !producer->ignores_errors) {
        flush(producer);
        esk_tool_fail("No %s found on line number %" PRIu64, what, producer->line_number);
    }
    return part;
}

static struct esk_slice or_null(const struct producer *producer, struct esk_slice bytes) {
    return producer->null_marker != nullptr &&
                   esk_slice_equal(bytes, esk_slice_text(producer->null_marker))
               ? (struct esk_slice){0}
               : bytes;
}

static void add_line(struct producer *producer, struct esk_slice line) {
    producer->line_number++;
    line.size -= line.size > 0 && line.data[line.size - 1] == '\r';
    struct esk_slice rest = or_null(
        producer, take_part(producer, &line, producer->headers_delimiter, "headers delimiter"));
    const struct esk_slice key =
        or_null(producer, take_part(producer, &line, producer->key_separator, "key separator"));
    struct headers headers = {0};
    while (rest.size > 0) {
        struct esk_slice value = take_until(&rest, producer->headers_separator);
        if (value.data == nullptr) {
            value = rest;
            rest.size = 0;
        }
        const struct esk_slice name =
            take_part(producer, &value, producer->header_key_separator, "header key separator");
        ESK_ADD(headers, name.data != nullptr
                             ? (struct esk_record_header){name, or_null(producer, value)}
                             : (struct esk_record_header){.name = value});
    }
    const int32_t count = producer->partitions.count;
    struct esk_batch_builder *batch =
        &producer
             ->targets[key.data != nullptr
                           ? esk_partition_for_key(ESK_PARTITIONER_MURMUR2, key, count)
                           : (int32_t)(producer->turn % (uint32_t)count)]
             .batch;
    add_record(producer, batch, key, or_null(producer, line), headers);
    if (producer->is_sync) {
        flush(producer);
    }
}

/* As in Kafka, the topic is created only for a first record. */
static void connect_once(struct producer *producer) {
    if (producer->targets != nullptr) {
        return;
    }
    producer->partitions = esk_partitions_of_topic(producer->topic, true);
    producer->targets =
        esk_alloc_zeroed((size_t)producer->partitions.count, sizeof *producer->targets);
    esk_tool_random(&producer->turn, sizeof producer->turn);
    if (producer->acks < 0) {
        const struct esk_kafka_init_producer_id_request request = {.producer_id = -1,
                                                                   .producer_epoch = -1};
        producer->identity = ESK_ASK(nullptr, init_producer_id, &request, nullptr);
    }
}

/* Sends the complete lines of the input, and leaves the rest in it. */
static void send_lines(struct producer *producer, struct esk_buffer *input) {
    connect_once(producer);
    struct esk_arena round = {0}, *lasting = esk_tool_arena;
    struct esk_slice rest = esk_buffer_slice(input), line;
    esk_tool_arena = &round;
    while ((line = take_until(&rest, "\n")).data != nullptr &&
           line.size <= producer->line_bytes_max) {
        add_line(producer, line);
    }
    flush(producer);
    if (line.data != nullptr || rest.size > producer->line_bytes_max) {
        esk_tool_fail("line %" PRIu64
                      " has more than %zu bytes; raise the property max.request.size",
                      producer->line_number + 1, producer->line_bytes_max);
    }
    memmove(input->data, rest.data, rest.size);
    input->size = rest.size;
    esk_tool_arena = lasting;
    esk_arena_fini(&round);
}

static void run(void) {
    struct producer producer = configure();
    struct esk_buffer input = {0};
    esk_flags_check_used();
    for (ssize_t got = 1; got > 0;) {
        if (isatty(STDIN_FILENO) && isatty(STDOUT_FILENO)) {
            printf(">");
            (void)fflush(stdout);
        }
        if ((got = read(STDIN_FILENO, esk_buffer_grow(&input, READ_BYTES), READ_BYTES)) < 0) {
            esk_tool_fail("the input cannot be read: %m");
        }
        input.size += (size_t)got;
        if (got == 0 && input.size > 0) {
            esk_buffer_u8(&input, '\n');
        }
        if (input.size > 0) {
            send_lines(&producer, &input);
        }
    }
    esk_buffer_fini(&input);
    free(producer.targets);
}

const struct esk_tool esk_tool_producer = {
    .name = "kafka-console-producer",
    .flags = ESK_TOOL_CLIENT_FLAGS
    "broker-list= producer.config= command-property= producer-property= topic= "
    "reader-config= reader-property= property= compression-codec? request-required-acks= sync ",
    .run = run};
