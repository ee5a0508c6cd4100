/* SPDX-License-Identifier: Apache-2.0 */
/* Merges small produces. All those for one topic and API key that a shard receives in one loop
 * iteration become one broker produce, even from different connections, and so share its fixed
 * cost. Each frame is validated first, so that it cannot make another frame fail. An error that
 * cannot be foreseen here (a full disk, a topic deleted meanwhile) fails only the frames with
 * records in the affected partitions. A frame is answered as soon as its own partitions are done,
 * so its client does not wait for the slowest journal.
 *
 * A merge stays open until it is full, until an unmerged produce must be ordered after it, or until
 * the iteration's mails run. */
#include "server/es01/es01_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "broker/access/quotas.h"
#include "security/usage.h"
#include "server/connection/account.h"

#include <stdlib.h>

#define POOL_MAX 16
#define CHARGE_BYTES 4096

/* --- The shard's pool of merges --- */

static struct eski_es01_merge *take_merge(struct eski_es01_shard *shard) {
    struct eski_es01_merge *merge = shard->merge_pool;
    if (merge) {
        shard->merge_pool = merge->next;
        shard->merge_pool_count--;
        return merge;
    }
    merge = esk_alloc_zeroed(1, sizeof *merge);
    merge->shard = shard;
    esk_list_init(&merge->link);
    return merge;
}

static void free_merge(struct eski_es01_merge *merge) {
    free(merge->frames);
    free(merge);
}

static void give(struct eski_es01_merge *merge) {
    struct eski_es01_shard *shard = merge->shard;
    esk_produce_end(&merge->produce);
    esk_broker_memory_release(shard->broker, merge->charged_bytes);
    esk_caller_release(&merge->caller);
    if (!esk_may_pool(shard->merge_pool_count, POOL_MAX)) {
        free_merge(merge);
        return;
    }
    merge->charged_bytes = 0;
    merge->used_bytes = 0;
    merge->frame_count = 0;
    merge->record_count = 0;
    merge->data_bytes = 0;
    merge->next = shard->merge_pool;
    shard->merge_pool = merge;
    shard->merge_pool_count++;
}

/* --- Submitting a merge and responding to its frames --- */

/* Encodes the next record_count results as a payload in the shard's scratch buffer, starting with
 * what is left of *run. Records that were not written are omitted, and *err is set to their error.
 * Returns false if a result is still pending. */
static bool read_results(struct eski_es01_merge *merge, uint32_t record_count,
                         struct esk_produce_run *run, struct esk_slice *payload,
                         enum esk_err *err) {
    struct esk_buffer *scratch = &merge->shard->encoded;
    bool is_known = true;
    *err = ESK_OK;
    scratch->size = 0;
    uint8_t *start = esk_buffer_grow(scratch, 4 + (size_t)record_count * ESK_ES01_RESULT_BYTES);
    uint8_t *at = start + 4;
    esk_store_u32(start, record_count);
    for (uint32_t i = 0; i < record_count; i++, run->count--, run->offset++) {
        bool found = run->count > 0 || esk_produce_next_run(&merge->produce, run);
        ESK_ASSERT(found);
        is_known &= !run->is_out;
        if (run->err != ESK_OK) {
            *err = esk_produce_worse_error(*err, run->err);
            continue;
        }
        const struct esk_es01_result result = {run->partition, run->offset, run->duplicate};
        at = esk_es01_result_write(at, &result);
    }
    *payload = esk_slice(start, (size_t)(at - start));
    return is_known;
}

static void fail_frame(const struct eski_es01_merge *merge, const struct eski_es01_merged *frame,
                       enum esk_err err, const char *text) {
    frame->client->subject = (struct eski_es01_subject){.topic = merge->produce.topic,
                                                        .record_count = frame->record_count};
    eski_es01_answer_error(frame->client, frame->id, ESK_ES01_PRODUCE, err, text);
}

/* Counts a written frame's bytes. They are passed on to the next frame if that has the same client,
 * because a frame can be so small that counting each would be a noticeable part of its cost. */
static void count_frame(struct eski_es01_merge *merge, struct eski_es01_merged *frame) {
    if (frame + 1 < merge->frames + merge->frame_count && frame[1].client == frame->client) {
        frame[1].bytes += frame->bytes;
    } else {
        esk_connection_count_topic(frame->client->connection, merge->produce.topic,
                                   ESK_CLIENTS_PRODUCED, frame->bytes);
    }
}

/* Responds to each unanswered frame whose results are all known. *run is empty or holds the
 * produce's first run of results. A frame fails only if some of its own records were not
 * written. */
static void answer(struct eski_es01_merge *merge, struct esk_produce_run *run) {
    for (uint32_t i = 0; i < merge->frame_count; i++) {
        struct eski_es01_merged *frame = &merge->frames[i];
        struct esk_slice payload;
        enum esk_err err;
        bool is_known = read_results(merge, frame->record_count, run, &payload, &err);
        struct eski_es01_client *client = frame->client;
        if (!is_known || client == nullptr) {
            continue;
        }
        if (err == ESK_OK) {
            count_frame(merge, frame);
            eski_es01_answer(client, frame->id, ESK_ES01_PRODUCE, payload, false,
                             frame->started_ns);
        } else {
            struct esk_error error;
            err = esk_produce_explain(err, payload.size > 4, &error);
            fail_frame(merge, frame, err, error.text);
        }
        frame->client = nullptr;
        eski_es01_client_done(client);
    }
}

static void advanced(struct esk_produce *produce) {
    struct esk_produce_run run = {0};
    answer(ESK_CONTAINER(produce, struct eski_es01_merge, produce), &run);
}

static void merged(struct esk_produce *produce, enum esk_err err) {
    struct eski_es01_merge *merge = ESK_CONTAINER(produce, struct eski_es01_merge, produce);
    struct esk_produce_run run = {0};
    if (esk_produce_next_run(produce, &run)) {
        answer(merge, &run);
        give(merge);
        return;
    }
    /* The produce failed before any record was sent to a partition. */
    for (uint32_t i = 0; i < merge->frame_count; i++) {
        const struct eski_es01_merged *frame = &merge->frames[i];
        fail_frame(merge, frame, err, produce->error.text);
        eski_es01_client_done(frame->client);
    }
    give(merge);
}

static void flush(struct eski_es01_merge *merge) {
    struct eski_es01_shard *shard = merge->shard;
    esk_list_remove(&merge->link);
    shard->merge_count--;
    if (merge->frame_count == 0) { /* The frame that opened this merge was not merged after all. */
        give(merge);
        return;
    }
    /* Let the estimate of a merge's size decay slowly: growing a buffer costs more than spare
     * room. */
    uint32_t less = shard->merged_bytes - shard->merged_bytes / 64;
    shard->merged_bytes = ESK_MAX(less, merge->data_bytes);
    merge->produce.done = merged;
    merge->produce.advanced = advanced;
    enum esk_err err = esk_produce_seal(&merge->produce);
    ESK_ASSERT(err == ESK_OK); /* Completing the batches cannot fail without a producer id. */
    esk_broker_produce(shard->broker, &merge->produce);
}

static void on_flush(struct esk_mail *mail) {
    struct eski_es01_shard *shard = ESK_CONTAINER(mail, struct eski_es01_shard, flush);
    struct esk_link *link;
    shard->is_flush_posted = false;
    while ((link = esk_list_first(&shard->merges))) {
        flush(ESK_CONTAINER(link, struct eski_es01_merge, link));
    }
}

/* --- Adding frames to a merge --- */

/* Returns the open merge for the topic and the caller's principal, or nullptr if there is none. A
 * nullptr caller stands for any principal. */
static struct eski_es01_merge *find_merge(const struct eski_es01_shard *shard,
                                          struct esk_slice topic, const struct esk_caller *caller) {
    for (struct esk_link *link = shard->merges.next; link != &shard->merges; link = link->next) {
        struct eski_es01_merge *merge = ESK_CONTAINER(link, struct eski_es01_merge, link);
        bool is_same = caller == nullptr ||
                       (merge->caller.key == caller->key && merge->caller.owner == caller->owner);
        if (is_same && esk_slice_equal(merge->produce.topic, topic)) {
            return merge;
        }
    }
    return nullptr;
}

void eski_es01_merge_flush(struct eski_es01_shard *shard, struct esk_slice topic) {
    struct eski_es01_merge *merge;
    while ((merge = find_merge(shard, topic, nullptr))) {
        flush(merge);
    }
}

static struct eski_es01_merge *open_merge(struct eski_es01_shard *shard, struct esk_slice topic,
                                          const struct esk_caller *caller) {
    struct esk_topic_view view;
    if (!esk_broker_topic_find(shard->broker, topic, &view)) {
        return nullptr;
    }
    if (shard->merge_count == ESKI_ES01_MERGES_MAX) {
        flush(ESK_CONTAINER(esk_list_first(&shard->merges), struct eski_es01_merge, link));
    }
    struct eski_es01_merge *merge = take_merge(shard);
    memcpy(merge->topic, topic.data, topic.size); /* The name fits, because the topic exists. */
    merge->produce.topic = esk_slice(merge->topic, topic.size);
    /* Expect the size of recent merges. */
    size_t guess = shard->merged_bytes / view.partition_count;
    if (esk_produce_open(shard->broker, &merge->produce, guess, guess) != ESK_OK) {
        give(merge);
        return nullptr; /* The frame is then handled alone, which reports the error. */
    }
    merge->caller = esk_caller_retain(caller);
    merge->produce.caller = &merge->caller;
    merge->partition_count = view.partition_count;
    merge->may_adopt = view.config.adopts_partitioner && view.partition_count > 1;
    esk_list_append(&shard->merges, &merge->link);
    shard->merge_count++;
    if (!shard->is_flush_posted) {
        shard->is_flush_posted = true;
        shard->flush.run = on_flush;
        esk_post(&shard->loop->executor, &shard->flush);
    }
    return merge;
}

/* Returns a merge of the topic with room for the records, or nullptr if the topic does not exist or
 * is mirrored. */
static struct eski_es01_merge *merge_with_room(struct eski_es01_client *client,
                                               struct esk_slice topic, uint32_t record_count,
                                               size_t bytes) {
    struct eski_es01_shard *shard = client->shard;
    struct eski_es01_merge *merge = find_merge(shard, topic, &client->caller);
    if (merge && (merge->data_bytes + bytes > ESKI_ES01_MERGE_BYTES_MAX ||
                  merge->record_count + record_count > ESKI_ES01_MERGE_RECORDS_MAX)) {
        flush(merge);
        merge = nullptr;
    }
    return merge ? merge : open_merge(shard, topic, &client->caller);
}

/* Makes room for one more frame. The array never shrinks, and is reused with the pooled merge. */
static void grow(struct eski_es01_merge *merge) {
    if (merge->frame_count == merge->frame_capacity) {
        merge->frame_capacity = merge->frame_capacity * 2 + 64;
        merge->frames = esk_realloc(merge->frames, merge->frame_capacity * sizeof *merge->frames);
    }
}

/* Charges `bytes` to the memory budget, in steps of at least CHARGE_BYTES so that most frames need
 * no call. Returns false if the budget is exhausted. */
static bool charge(struct eski_es01_merge *merge, uint64_t bytes) {
    uint64_t needed = merge->used_bytes + bytes;
    if (needed > merge->charged_bytes) {
        uint64_t missing = needed - merge->charged_bytes;
        missing = ESK_MAX(missing, CHARGE_BYTES);
        if (!esk_broker_memory_acquire(merge->shard->broker, missing)) {
            return false;
        }
        merge->charged_bytes += missing;
    }
    merge->used_bytes = needed;
    return true;
}

/* Returns whether the records are well-formed, have no sequences, and are valid for the topic. A
 * topic's first keys are not merged, because they may fail or need to be routed again. */
static bool fit(const struct eski_es01_merge *merge, struct esk_slice bytes, uint32_t count) {
    struct esk_reader reader = esk_reader(bytes);
    uint64_t limit = merge->shard->record_bytes_max;
    bool is_validated = esk_produce_is_validated(&merge->produce);
    bool fits = true;
    for (uint32_t i = 0; i < count; i++) {
        struct esk_es01_record sent;
        esk_es01_record_read(&reader, &sent);
        fits &= sent.sequence == ESK_ES01_SEQUENCE_NONE;
        fits &= sent.partition >= ESK_ES01_PARTITION_ANY;
        fits &= sent.partition < 0 || (uint32_t)sent.partition < merge->partition_count;
        fits &= !merge->may_adopt || sent.key.data == nullptr;
        fits &= sent.key.size + sent.value.size <= limit;
        fits &=
            !is_validated || esk_produce_passes_validation(&merge->produce, sent.key, sent.value);
    }
    return fits && !reader.failed && esk_reader_left(&reader) == 0;
}

static void put(struct eski_es01_merge *merge, struct esk_slice bytes, uint32_t count) {
    struct esk_reader reader = esk_reader(bytes);
    for (uint32_t i = 0; i < count; i++) {
        struct esk_es01_record sent;
        esk_es01_record_read(&reader, &sent);
        enum esk_err err = eski_es01_put(&merge->produce, &sent);
        ESK_ASSERT(err == ESK_OK); /* fit() has validated the record. */
    }
}

/* Returns whether the caller has a produce quota. Quotas apply to each frame, so such frames are
 * not merged. */
static bool has_quota(const struct esk_caller *caller) {
    return esk_quota_applies(caller, ESK_QUOTA_PRODUCE);
}

bool eski_es01_merge_add(struct eski_es01_client *client, uint32_t id, struct esk_slice topic,
                         uint32_t record_count, struct esk_slice records) {
    struct eski_es01_shard *shard = client->shard;
    if (records.size > ESKI_ES01_MERGED_FRAME_BYTES_MAX || record_count == 0 ||
        record_count > ESKI_ES01_MERGE_RECORDS_MAX || has_quota(&client->caller)) {
        return false;
    }
    struct eski_es01_merge *merge = merge_with_room(client, topic, record_count, records.size);
    if (!merge) {
        return false;
    }
    if (!fit(merge, records, record_count) ||
        !charge(merge, records.size + record_count * ESK_PRODUCE_RECORD_BYTES)) {
        return false; /* If the merge is empty, it stays open for the next frame. */
    }
    grow(merge);
    put(merge, records, record_count);
    merge->data_bytes += (uint32_t)records.size;
    merge->record_count += record_count;
    merge->frames[merge->frame_count++] = (struct eski_es01_merged){
        .client = client,
        .id = id,
        .record_count = record_count,
        .bytes = (uint32_t)records.size,
        .started_ns = esk_loop_now_ns(shard->loop),
    };
    client->in_flight++;
    return true;
}

void eski_es01_merge_init(struct eski_es01_shard *shard) {
    esk_list_init(&shard->merges);
    shard->record_bytes_max = esk_broker_shard_options(shard->broker)->record_bytes_max;
}

void eski_es01_merge_fini(struct eski_es01_shard *shard) {
    ESK_ASSERT(esk_list_empty(&shard->merges));
    while (shard->merge_pool) {
        struct eski_es01_merge *next = shard->merge_pool->next;
        free_merge(shard->merge_pool);
        shard->merge_pool = next;
    }
}
