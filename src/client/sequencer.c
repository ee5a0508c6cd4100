/* SPDX-License-Identifier: Apache-2.0 */
/* A client uses few topics and usually the same topic repeatedly, so topics are kept in a
 * move-to-front list. */
#include "client/sequencer.h"

#include "base/assert.h"
#include "base/memory.h"
#include "wire/es01/headers.h"
#include "wire/es01/produce.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

static void make_id(struct eski_sequencer *sequencer) {
    uint8_t bytes[16];
    size_t filled = 0;
    while (filled < sizeof(bytes)) {
        ssize_t count = getrandom(bytes + filled, sizeof(bytes) - filled, 0);
        /* A signal can interrupt getrandom early in boot. */
        filled += count > 0 ? (size_t)count : 0;
    }
    memcpy(sequencer->id, "c-", 2);
    for (size_t i = 0; i < sizeof(bytes); i++) {
        snprintf(sequencer->id + 2 + 2 * i, 3, "%02x", bytes[i]);
    }
}

void eski_sequencer_init(struct eski_sequencer *sequencer) {
    sequencer->topics = nullptr;
    make_id(sequencer);
}

void eski_sequencer_fini(struct eski_sequencer *sequencer) {
    while (sequencer->topics) {
        struct eski_topic *topic = sequencer->topics;
        sequencer->topics = topic->next;
        free(topic->counters);
        free(topic->name);
        free(topic);
    }
}

void eski_sequencer_renew(struct eski_sequencer *sequencer) {
    make_id(sequencer);
    for (struct eski_topic *topic = sequencer->topics; topic; topic = topic->next) {
        for (uint32_t i = 0; i < topic->count; i++) {
            topic->counters[i] = (struct eski_sequence_counter){0};
        }
        topic->opening = 0;
    }
}

void eski_sequencer_rewind(struct eski_sequencer *sequencer) {
    for (struct eski_topic *topic = sequencer->topics; topic; topic = topic->next) {
        for (uint32_t i = 0; i < topic->count; i++) {
            topic->counters[i].next = topic->counters[i].acknowledged;
        }
        topic->opening = 0;
    }
}

struct eski_topic *eski_sequencer_topic(struct eski_sequencer *sequencer, struct esk_slice name) {
    struct eski_topic **at = &sequencer->topics;
    while (*at && !esk_slice_equal(esk_slice_text((*at)->name), name)) {
        at = &(*at)->next;
    }
    struct eski_topic *topic = *at;
    if (topic) {
        *at = topic->next;
    } else {
        topic = esk_alloc_zeroed(1, sizeof(*topic));
        topic->name = esk_text_format("%.*s", (int)name.size, (const char *)name.data);
    }
    topic->next = sequencer->topics;
    sequencer->topics = topic;
    return topic;
}

struct eski_sequence_counter *eski_topic_counter(struct eski_topic *topic, uint32_t partition) {
    ESK_ASSERT(partition < ESK_TOPIC_PARTITIONS_MAX);
    if (partition >= topic->count) {
        uint32_t count = partition + 1;
        topic->counters = esk_realloc(topic->counters, count * sizeof(*topic->counters));
        memset(topic->counters + topic->count, 0,
               (count - topic->count) * sizeof(*topic->counters));
        topic->count = count;
    }
    return &topic->counters[partition];
}

bool eski_topic_acknowledge(struct eski_topic *topic, uint32_t partition) {
    if (partition >= topic->count) {
        return false;
    }
    struct eski_sequence_counter *counter = &topic->counters[partition];
    topic->opening -= counter->acknowledged == 0 && counter->next > 0;
    counter->acknowledged++;
    return counter->acknowledged <= counter->next;
}

static uint32_t request_id_of(const uint8_t *frame) {
    return esk_load_u32(frame + ESK_ES01_LENGTH_BYTES);
}

/* Returns a reader over the records of a produce frame that this client encoded. */
static struct esk_reader records_of(const uint8_t *frame, size_t frame_size,
                                    struct esk_es01_produce *produce) {
    struct esk_slice payload =
        esk_slice(frame + ESK_ES01_FRAME_HEAD_BYTES, frame_size - ESK_ES01_FRAME_HEAD_BYTES);
    struct esk_reader r;
    enum esk_err err = esk_es01_produce_parse(payload, produce, &r, nullptr);
    ESK_ASSERT(err == ESK_OK);
    return r;
}

static void pass_headers(const uint8_t *frame, struct esk_reader *r) {
    if (esk_es01_writes_headers(frame[ESK_ES01_FRAME_HEAD_BYTES - 1])) {
        (void)esk_es01_headers_read(r);
    }
    if (frame[ESK_ES01_FRAME_HEAD_BYTES - 1] == ESK_ES01_WRITE) {
        (void)esk_es01_record_options_read(r);
    }
}

bool eski_topic_may_send(const struct eski_topic *topic, const uint8_t *frame, size_t frame_size) {
    if (topic->opening == 0) {
        return true;
    }
    struct esk_es01_produce produce;
    struct esk_reader r = records_of(frame, frame_size, &produce);
    for (uint32_t i = 0; i < produce.record_count; i++) {
        struct esk_es01_record record;
        esk_es01_record_read(&r, &record);
        pass_headers(frame, &r);
        const struct eski_sequence_counter *counter = &topic->counters[record.partition];
        if (counter->acknowledged == 0 && counter->opener != request_id_of(frame)) {
            return false;
        }
    }
    return true;
}

void eski_sequencer_assign(struct eski_sequencer *sequencer, struct eski_topic *topic,
                           uint8_t *frame, size_t frame_size) {
    struct esk_es01_produce produce;
    struct esk_reader r = records_of(frame, frame_size, &produce);
    ESK_ASSERT(produce.producer_id.size == ESKI_PRODUCER_ID_BYTES);
    memcpy(frame + (produce.producer_id.data - frame), sequencer->id, ESKI_PRODUCER_ID_BYTES);
    for (uint32_t i = 0; i < produce.record_count; i++) {
        struct esk_es01_record record;
        esk_es01_record_read(&r, &record);
        ESK_ASSERT(!r.failed);
        struct eski_sequence_counter *counter =
            eski_topic_counter(topic, (uint32_t)record.partition);
        if (counter->next == 0) {
            counter->opener = request_id_of(frame);
            topic->opening++;
        }
        esk_store_u64(frame + (r.at - frame) - 8, counter->next++);
        pass_headers(frame, &r);
    }
}
