/* SPDX-License-Identifier: Apache-2.0 */
/* Builds one batch of dead letters. The choice of the partition is that of Kafka 4.4. As in
 * Kafka, a record that is no longer in the log gets a letter without a copy. Every other copy is
 * whole, whatever the dead-letter topic's max.message.bytes. */
#include "broker/queues/dead_letters_private.h"

#include "broker/core/broker_private.h"
#include "broker/groups/settings.h"
#include "broker/queues/letter_private.h"

#include <inttypes.h>
#include <stdio.h>

#define NUMBER_BYTES 24
/* An upper bound on the lengths and deltas that a batch stores with a letter, and with each
 * of its headers. */
#define FRAMING_BYTES 32
#define HEADER_FRAMING_BYTES 8
#define BATCH_BYTES_MAX (2u << 20) /* Only a single letter may be larger. */
/* Further headers are packed, because a prefix for each would multiply the size of the job. */
#define PREFIXED_HEADERS_MAX 1000

struct letters {
    struct esk_broker_shard *shard;
    struct esk_slice group;
    const struct esk_queue_item *item;
    const struct esk_topic *source, *target;
    struct esk_produce *produce;
    const struct esk_consume *read; /* nullptr if the letters are not copies. */
    struct esk_consume_walk walk;
    bool copies;
    bool has_record;      /* The walk is at a record. */
    uint64_t batch_bytes; /* An upper bound on the size of the batch so far. */
    uint32_t count;
    struct esk_arena *arena;
    struct esk_buffer headers; /* The struct esk_produce_header of the current letter. */
};

static enum esk_err check_mirror(const struct esk_broker_shard *shard, struct esk_slice group,
                                 struct esk_slice topic, struct esk_error *error) {
    return !esk_dead_letters_are_mirrored(shard, group) ||
                   esk_mirrored_letters_may_use(shard, topic)
               ? ESK_OK
               : esk_fail(error, ESK_ERR_FORBIDDEN,
                          "a mirror has set the dead-letter topic, but has not copied the topic "
                          "'%.*s'; set the dead-letter topic again",
                          (int)topic.size, (const char *)topic.data);
}

static enum esk_err check_copy(const struct esk_broker_shard *shard, struct esk_slice group,
                               const char *topic, struct esk_error *error) {
    return esk_dead_letters_would_leak(shard, group, esk_slice_text(topic))
               ? esk_fail(error, ESK_ERR_FORBIDDEN,
                          "the caller who set the dead-letter topic may not read '%s'; allow "
                          "that, or set the dead-letter topic again",
                          topic)
               : check_mirror(shard, group, esk_slice_text(topic), error);
}

enum esk_err eski_dead_letters_check(const struct esk_broker_shard *shard, struct esk_slice group,
                                     struct esk_error *error) {
    struct esk_slice topic = esk_broker_dead_letter_topic(shard, group);
    if (topic.size == 0) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "the group has no dead-letter topic any more; set one in the group's settings");
    }
    enum esk_err err = check_mirror(shard, group, topic, error);
    return err ? err : esk_broker_dead_letter_topic_check(shard, topic, error);
}

static struct esk_slice number_text(char text[NUMBER_BYTES], uint64_t number) {
    return esk_slice(text, (size_t)snprintf(text, NUMBER_BYTES, "%" PRIu64, number));
}

static void add_header(struct letters *letters, const char *name, struct esk_slice value) {
    const struct esk_produce_header header = {esk_slice_text(name), value};
    esk_buffer_append(&letters->headers, &header, sizeof header);
}

/* Gives the letter the current headers. Returns an upper bound on its size in a batch. */
static uint64_t close_letter(const struct letters *letters, struct esk_produce_record *letter) {
    uint64_t bytes = FRAMING_BYTES + letter->key.size + letter->value.size;
    letter->headers = (const void *)letters->headers.data;
    letter->header_count = (uint32_t)(letters->headers.size / sizeof *letter->headers);
    for (uint32_t i = 0; i < letter->header_count; i++) {
        bytes +=
            HEADER_FRAMING_BYTES + letter->headers[i].name.size + letter->headers[i].value.size;
    }
    return bytes;
}

static void copy_headers(struct letters *letters, struct esk_record record) {
    const struct esk_slice prefix = esk_slice_text(ESKI_LETTER_HEADER_PREFIX);
    for (struct esk_record_header header; esk_record_header_next(&record, &header);) {
        uint8_t *name = esk_arena_alloc(letters->arena, prefix.size + header.name.size);
        memcpy(name, prefix.data, prefix.size);
        memcpy(name + prefix.size, header.name.data, header.name.size);
        const struct esk_produce_header copy = {{name, prefix.size + header.name.size},
                                                header.value};
        esk_buffer_append(&letters->headers, &copy, sizeof copy);
    }
}

static enum esk_err copy_record(struct letters *letters, const struct esk_record *record,
                                struct esk_produce_record *letter) {
    *letter = eski_record_again(record);
    if (letter->key.data != nullptr &&
        (letters->target->config.cleanup_policy & ESK_CLEANUP_COMPACT)) {
        /* Compaction keeps only the last letter of a key, but keeps all letters without one. */
        add_header(letters, ESKI_LETTER_KEY, letter->key);
        letter->key = esk_slice(nullptr, 0);
    }
    if (record->header_count <= PREFIXED_HEADERS_MAX) {
        copy_headers(letters, *record);
        return ESK_OK;
    }
    add_header(letters, ESKI_LETTER_HEADERS, eski_letter_packed_headers(record));
    return esk_require_level(letters->shard->broker, ESK_LEVEL_PACKED_LETTER_HEADERS,
                             "a dead letter with over 1,000 headers", ESK_ERR_CONFLICT,
                             &letters->produce->error);
}

/* Adds the letter for one record. Returns ESK_ERR_AGAIN if it must wait for the next batch. */
static enum esk_err add_letter(struct letters *letters, const struct esk_queue_range *range,
                               uint64_t offset, const struct esk_record *record) {
    char numbers[3][NUMBER_BYTES], topic_id[ESK_UUID_TEXT_BYTES],
        written[ESKI_LETTER_WRITTEN_BYTES];
    esk_uuid_text(letters->source->uuid.bytes, topic_id);
    letters->headers.size = 0;
    add_header(letters, ESKI_LETTER_TOPIC, esk_slice_text(letters->source->name));
    add_header(letters, ESKI_LETTER_PARTITION, number_text(numbers[0], letters->item->partition));
    add_header(letters, ESKI_LETTER_OFFSET, number_text(numbers[1], offset));
    add_header(letters, ESKI_LETTER_GROUP, letters->group);
    add_header(letters, ESKI_LETTER_DELIVERIES, number_text(numbers[2], range->deliveries));
    add_header(letters, ESKI_LETTER_MESSAGE,
               esk_slice_text(range->outcome == ESK_ACK_TYPE_REJECT
                                  ? "Offset rejected by client."
                                  : "Offset delivery count exceeded the threshold."));
    add_header(letters, ESKI_LETTER_TOPIC_ID, esk_slice_text(topic_id));
    struct esk_produce_record letter = {.sequence = ESK_SEQUENCE_NONE};
    enum esk_err err =
        record != nullptr && letters->copies ? copy_record(letters, record, &letter) : ESK_OK;
    if (err != ESK_OK) {
        return letters->count > 0 ? ESK_ERR_AGAIN : err;
    }
    if (record != nullptr && letter.key.data == nullptr && letter.value.data == nullptr) {
        add_header(letters, ESKI_LETTER_WRITTEN, eski_letter_written(&letters->walk, written));
    }
    const struct esk_slice reason = letters->item->reasons[range - letters->item->ranges];
    if (reason.size > 0) {
        add_header(letters, ESKI_LETTER_REASON, reason);
    }
    letters->batch_bytes += close_letter(letters, &letter);
    if (letters->count > 0 &&
        (letters->batch_bytes > BATCH_BYTES_MAX ||
         letters->batch_bytes > (uint64_t)letters->target->config.max_message_bytes)) {
        return ESK_ERR_AGAIN;
    }
    letters->count++;
    letter.partition = (int32_t)(letters->item->partition % letters->target->partition_count);
    return esk_produce_put(letters->produce, &letter);
}

/* Sets *copy to the record at the offset, or to nullptr if the log no longer has it. Returns
 * ESK_ERR_AGAIN if the read ended before the offset. */
static enum esk_err find_copy(struct letters *letters, uint64_t offset,
                              const struct esk_record **copy) {
    struct esk_consume_walk *walk = &letters->walk;
    enum esk_err err = letters->count == 0 ? esk_consume_walk_next(walk, &letters->has_record,
                                                                   &letters->produce->error)
                                           : ESK_OK;
    while (err == ESK_OK && letters->has_record && walk->record_offset < offset) {
        err = esk_consume_walk_next(walk, &letters->has_record, &letters->produce->error);
    }
    *copy = letters->has_record && walk->record_offset == offset ? &walk->record : nullptr;
    bool is_passed =
        letters->has_record || offset < walk->next_offset || offset < letters->read->start_offset;
    return err == ESK_OK && !is_passed ? ESK_ERR_AGAIN : err;
}

/* Adds letters until the batch is full, and cuts the item's ranges at that point. */
static enum esk_err add_letters(struct letters *letters, struct esk_queue_item *item) {
    for (uint32_t r = 0; r < item->range_count; r++) {
        struct esk_queue_range *range = &item->ranges[r];
        for (uint64_t offset = range->first; offset < range->end; offset++) {
            const struct esk_record *copy = nullptr;
            enum esk_err err =
                letters->read != nullptr ? find_copy(letters, offset, &copy) : ESK_OK;
            if (err != ESK_OK && !letters->copies &&
                (err != ESK_ERR_AGAIN || letters->count == 0)) {
                letters->read = nullptr; /* Only a copy waits for a record that cannot be read. */
                copy = nullptr;
                err = ESK_OK;
            }
            err = err ? err : add_letter(letters, range, offset, copy);
            if (err == ESK_ERR_AGAIN && letters->count == 0) {
                return esk_fail(&letters->produce->error, ESK_ERR_UNAVAILABLE,
                                "offset %" PRIu64 " cannot be read yet", offset);
            }
            if (err != ESK_OK) {
                range->end = offset;
                item->range_count = r + 1;
                return err == ESK_ERR_AGAIN ? ESK_OK : err;
            }
        }
    }
    return ESK_OK;
}

bool eski_dead_letters_copy(const struct esk_broker_shard *shard, struct esk_slice group) {
    return esk_group_setting(&shard->catalogue.group_settings, group,
                             ESK_GROUP_ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE) != 0;
}

enum esk_err eski_dead_letters_build(struct esk_broker_shard *shard, struct esk_slice group,
                                     struct esk_queue_item *item, const struct esk_consume *source,
                                     struct esk_arena *arena, struct esk_produce *produce) {
    struct esk_error *error = &produce->error;
    struct letters letters = {shard,
                              group,
                              item,
                              .source = esk_catalogue_topic(&shard->catalogue, item->topic),
                              .produce = produce,
                              .read = source,
                              .copies = source != nullptr && eski_dead_letters_copy(shard, group),
                              .arena = arena,
                              .batch_bytes = ESK_BATCH_HEADER_BYTES};
    if (letters.source == nullptr || letters.source->deleted) {
        return esk_fail(error, ESK_ERR_NOT_FOUND, "the topic of the failed records was deleted");
    }
    enum esk_err err = eski_dead_letters_check(shard, group, error);
    if (err == ESK_OK && letters.copies) {
        err = check_copy(shard, group, letters.source->name, error);
    }
    if (err != ESK_OK) {
        return err;
    }
    produce->topic = esk_arena_copy(arena, esk_broker_dead_letter_topic(shard, group));
    produce->is_strict = true;
    produce->has_topic_limit = produce->has_no_size_limit = true;
    produce->ignores_codec = true; /* Letters of any size are built in the event loop. */
    letters.target = eski_serving_topic(shard, produce->topic);
    err = esk_produce_open(shard, produce, ESK_KIB, 0);
    if (source != nullptr) {
        esk_consume_walk_begin(&letters.walk, source);
    }
    if (err == ESK_OK) {
        err = add_letters(&letters, item);
    }
    esk_buffer_fini(&letters.headers);
    if (source != nullptr) {
        esk_consume_walk_end(&letters.walk);
    }
    if (err != ESK_OK) {
        return err;
    }
    return esk_produce_seal(produce);
}
