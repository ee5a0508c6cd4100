/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the jobs of a page's letters, and appends them to their partitions. Each produce goes to
 * one partition, so it is written whole or not at all. */
#include "broker/queues/redrive_private.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "broker/core/size_limits.h"

#include <inttypes.h>

#define READ_RECORDS_MAX 1000 /* Jobs that are at most this far apart are read together. */
/* An upper bound on the lengths and deltas that a batch stores with a record or a header. */
#define FRAMING_BYTES 32

static void advance(struct eski_redrive *redrive);

bool eski_redrive_lacks_topic(struct eski_redrive *redrive, struct esk_slice name, uint64_t id) {
    const struct esk_topic *topic = eski_serving_topic(redrive->shard, name);
    struct esk_error error;
    return (topic == nullptr || topic->topic_id != id) &&
           eski_redrive_fails(
               redrive,
               esk_fail(&error, ESK_ERR_CONFLICT,
                        "the topic '%.*s' was deleted during the redrive; run it again",
                        (int)name.size, (const char *)name.data),
               &error);
}

static void leave_unsent(struct eski_redrive *redrive, struct eski_page_item *item,
                         enum eski_letter_state state, const char *why) {
    const struct eski_letter *letter = &item->letter;
    struct esk_buffer text = {0};
    esk_buffer_format(&text, "the job at offset %" PRIu64 " of %.*s/%" PRIu64 ": %s",
                      letter->offset, (int)letter->topic.size, (const char *)letter->topic.data,
                      letter->partition, why);
    item->state = state;
    item->message = esk_arena_text(&redrive->request->arena, esk_buffer_slice(&text));
    esk_buffer_fini(&text);
}

static struct eski_page_item *first_in_state(const struct eski_redrive *redrive,
                                             enum eski_letter_state state) {
    size_t count;
    struct eski_page_item *items = eski_page_items(redrive, &count);
    for (size_t i = 0; i < count; i++) {
        if (items[i].state == state) {
            return &items[i];
        }
    }
    return nullptr;
}

/* Fills `alike` with the items that have the state and the jobs' partition of `first`. */
static uint32_t find_alike(const struct eski_redrive *redrive, struct eski_page_item *first,
                           struct eski_page_item *alike[ESKI_REDRIVE_PAGE_LETTERS]) {
    size_t item_count;
    uint32_t count = 0;
    struct eski_page_item *items = eski_page_items(redrive, &item_count);
    alike[count++] = first;
    for (struct eski_page_item *item = first + 1; item < items + item_count; item++) {
        if (item->state == first->state && item->topic == first->topic &&
            item->letter.partition == first->letter.partition) {
            alike[count++] = item;
        }
    }
    return count;
}

/* --- Choosing between the original record and the letter's copy --- */

static struct esk_slice keep_bytes(struct eski_redrive *redrive, struct esk_slice bytes) {
    return bytes.size > 0 ? esk_arena_copy(&redrive->jobs, bytes)
                          : esk_slice(bytes.data != nullptr ? "" : nullptr, 0);
}

/* Makes a record the item's job. The job gets the headers that begin with `prefix`, without it. */
static void make_ready(struct eski_redrive *redrive, struct eski_page_item *item,
                       struct esk_record record, const char *prefix) {
    const struct eski_letter *letter = &item->letter;
    const uint64_t identity[] = {item->topic,
                                 letter->partition,
                                 letter->offset,
                                 esk_hash64(letter->topic_id.data, letter->topic_id.size),
                                 esk_hash64(record.key.data, record.key.size),
                                 esk_hash64(record.value.data, record.value.size)};
    if (!eski_redrive_admits(redrive, letter->topic)) {
        return;
    }
    if (esk_map_put(&redrive->seen, esk_slice(identity, sizeof identity), redrive) != nullptr) {
        leave_unsent(redrive, item, ESKI_LETTER_DUPLICATE, "another letter has the same job");
        return;
    }
    if (redrive->request->is_dry_run) {
        item->state = ESKI_LETTER_SENT;
        return;
    }
    size_t skipped = strlen(prefix), count = (size_t)record.header_count;
    struct esk_produce_header *headers =
        esk_arena_alloc_array(&redrive->jobs, count + 1, sizeof *headers);
    item->job_bytes = esk_record_size(&record) + (count + 1) * FRAMING_BYTES;
    record.key = keep_bytes(redrive, record.key);
    record.value = keep_bytes(redrive, record.value);
    item->job = eski_record_again(&record);
    item->job.partition = (int32_t)letter->partition;
    item->job.headers = headers;
    for (struct esk_record_header header; esk_record_header_next(&record, &header);) {
        if (header.name.size >= skipped && memcmp(header.name.data, prefix, skipped) == 0) {
            headers[item->job.header_count++] = (struct esk_produce_header){
                keep_bytes(redrive,
                           esk_slice(header.name.data + skipped, header.name.size - skipped)),
                keep_bytes(redrive, header.value)};
        }
    }
    item->state = ESKI_LETTER_READY;
    redrive->ready_bytes += item->job_bytes;
}

static bool is_compacted(const struct eski_redrive *redrive, uint64_t topic_id) {
    const struct esk_topic *topic = esk_catalogue_topic(&redrive->shard->catalogue, topic_id);
    return topic != nullptr && (topic->config.cleanup_policy & ESK_CLEANUP_COMPACT) != 0;
}

/* `walk` is at the job's offset, or is nullptr if the job's topic has no record there. */
static void choose_job(struct eski_redrive *redrive, struct eski_page_item *item,
                       const struct esk_consume_walk *walk) {
    const struct esk_record *original = walk != nullptr ? &walk->record : nullptr;
    char written[ESKI_LETTER_WRITTEN_BYTES];
    const struct eski_letter *letter = &item->letter;
    bool has_id = letter->topic_id.size > 0;
    bool uses_original =
        original != nullptr &&
        (!letter->has_copy || (esk_slice_equal(original->key, letter->copy.key) &&
                               esk_slice_equal(original->value, letter->copy.value)));
    const char *doubt = nullptr;
    if (uses_original && !has_id && !letter->has_copy) {
        doubt = "its letter has neither a topic id nor a copy, so that record may be another job";
    } else if (uses_original && letter->written.size > 0 &&
               !esk_slice_equal(letter->written, eski_letter_written(walk, written))) {
        doubt = "another record has that offset now, as after a recovery with --no-gap";
    } else if (!uses_original && original != nullptr && has_id) {
        doubt = "the copy in its letter differs from that record";
    } else if (!uses_original && letter->lacks_headers) {
        doubt = "the topic no longer has it, and the copy in its letter lacks its headers";
    } else if (is_compacted(redrive, item->topic) &&
               (uses_original ? original->key : letter->copy.key).data != nullptr) {
        /* No search could rule that out, because the key can be written at any time. */
        doubt = "the topic is compacted, so the job would replace any newer record of its key";
    }
    if (!uses_original && !letter->has_copy) {
        leave_unsent(redrive, item, ESKI_LETTER_JOB_GONE,
                     "the topic no longer has it, and its letter has no copy");
    } else if (doubt != nullptr && !redrive->request->sends_doubtful) {
        leave_unsent(redrive, item, ESKI_LETTER_DOUBTFUL, doubt);
    } else if (uses_original) {
        make_ready(redrive, item, *original, "");
    } else {
        make_ready(redrive, item, letter->copy, letter->header_prefix);
    }
}

/* --- Checking what a letter says --- */

static bool has_id_of(const struct eski_letter *letter, const struct esk_topic *topic) {
    char id[ESK_UUID_TEXT_BYTES];
    esk_uuid_text(topic->uuid.bytes, id);
    return esk_slice_equal(letter->topic_id, esk_slice_text(id));
}

/* Returns the topic of the share group that has the letter's topic name or, failing that, its topic
 * id. Returns nullptr if there is none. */
static const struct esk_topic *find_in_group(const struct eski_redrive *redrive,
                                             const struct eski_letter *letter) {
    const struct esk_group_view *view = &redrive->share_group.view;
    for (uint32_t i = 0; i < view->topic_count; i++) {
        if (esk_slice_equal(letter->topic, esk_slice_text(view->topics[i]))) {
            return eski_serving_topic(redrive->shard, letter->topic);
        }
    }
    for (uint32_t i = 0; i < view->topic_count; i++) {
        const struct esk_topic *topic =
            eski_serving_topic(redrive->shard, esk_slice_text(view->topics[i]));
        if (topic != nullptr && has_id_of(letter, topic)) {
            return topic;
        }
    }
    return nullptr;
}

/* The rights come first, so that a forged letter reveals nothing about the topic that it names. */
static void check_letter(struct eski_redrive *redrive, struct eski_page_item *item) {
    const struct eski_letter *letter = &item->letter;
    const struct esk_caller *caller = redrive->request->caller;
    const struct esk_topic *topic = eski_serving_topic(redrive->shard, letter->topic);
    const struct esk_topic *of_group = find_in_group(redrive, letter);
    bool is_replaced = topic != nullptr && letter->topic_id.size > 0 && !has_id_of(letter, topic);
    item->topic = topic != nullptr ? topic->topic_id : 0;
    if (!esk_caller_may(caller, ESK_ACTION_READ, letter->topic) ||
        !esk_caller_may(caller, ESK_ACTION_WRITE, letter->topic)) {
        leave_unsent(redrive, item, ESKI_LETTER_FORBIDDEN,
                     "you need the rights to read and write that topic");
    } else if (of_group != nullptr && of_group != topic) {
        leave_unsent(redrive, item, ESKI_LETTER_INVALID, "its letter has the id of another topic");
    } else if (!letter->has_copy && (topic == nullptr || is_replaced)) {
        leave_unsent(redrive, item, ESKI_LETTER_JOB_GONE,
                     "its topic was deleted, and its letter has no copy");
    } else if (topic == nullptr || letter->partition >= topic->partition_count) {
        leave_unsent(redrive, item, ESKI_LETTER_NOT_FOUND,
                     "that partition does not exist; create it");
    } else if (of_group == nullptr && !redrive->request->sends_doubtful) {
        leave_unsent(redrive, item, ESKI_LETTER_DOUBTFUL, "the group does not read that topic");
    } else if (is_replaced) {
        choose_job(redrive, item, nullptr);
    }
}

/* --- Reading the original records --- */

/* Chooses the jobs of the first unread letter, and of the next ones that the read covers. */
static enum esk_err take_originals(struct eski_redrive *redrive, struct eski_page_item *first,
                                   struct esk_error *error) {
    struct eski_page_item *alike[ESKI_REDRIVE_PAGE_LETTERS];
    uint32_t count = find_alike(redrive, first, alike);
    struct esk_consume_walk walk;
    bool found;
    esk_consume_walk_begin(&walk, &redrive->originals);
    enum esk_err err = esk_consume_walk_next(&walk, &found, error);
    for (uint32_t i = 0;
         i < count && (i == 0 || alike[i]->letter.offset >= alike[i - 1]->letter.offset); i++) {
        uint64_t offset = alike[i]->letter.offset;
        while (err == ESK_OK && found && walk.record_offset < offset) {
            err = esk_consume_walk_next(&walk, &found, error);
        }
        bool is_beyond = offset >= redrive->originals.high_watermark;
        if (err != ESK_OK || !(found || offset < walk.next_offset || is_beyond)) {
            break;
        }
        if (is_beyond && !alike[i]->letter.has_copy) {
            /* A replica that is behind may have served the read, so the job is not given up. */
            leave_unsent(redrive, alike[i], ESKI_LETTER_NOT_FOUND, "the partition ends before it");
        } else {
            choose_job(redrive, alike[i], found && walk.record_offset == offset ? &walk : nullptr);
        }
    }
    esk_consume_walk_end(&walk);
    return err == ESK_OK && first->state == ESKI_LETTER_UNREAD
               ? eski_explain(ESK_ERR_UNAVAILABLE, error)
               : err;
}

static void fail_at(struct eski_redrive *redrive, const struct eski_letter *letter,
                    enum esk_err err, struct esk_error *error) {
    esk_wrap(error, "%.*s/%" PRIu64, (int)letter->topic.size, (const char *)letter->topic.data,
             letter->partition);
    (void)eski_redrive_fails(redrive, err, error);
}

static void on_read(struct esk_consume *consume, enum esk_err err) {
    struct eski_redrive *redrive = ESK_CONTAINER(consume, struct eski_redrive, originals);
    struct eski_page_item *first = first_in_state(redrive, ESKI_LETTER_UNREAD);
    ESK_ASSERT(first != nullptr);
    if (err == ESK_OK && !eski_redrive_lacks_topic(redrive, consume->topic, first->topic)) {
        err = take_originals(redrive, first, &consume->error);
    }
    if (err != ESK_OK) {
        fail_at(redrive, &first->letter, err, &consume->error);
    }
    esk_consume_fini(consume);
    advance(redrive);
}

static void read_originals(struct eski_redrive *redrive, struct eski_page_item *first) {
    struct eski_page_item *alike[ESKI_REDRIVE_PAGE_LETTERS];
    uint64_t last = first->letter.offset;
    for (uint32_t i = 0, count = find_alike(redrive, first, alike);
         i < count && alike[i]->letter.offset >= last &&
         alike[i]->letter.offset - first->letter.offset < READ_RECORDS_MAX;
         i++) {
        last = alike[i]->letter.offset;
    }
    redrive->originals = (struct esk_consume){
        .topic = first->letter.topic,
        .partition = (uint32_t)first->letter.partition,
        .offset = first->letter.offset,
        .records_max = (uint32_t)(last - first->letter.offset + 1),
        .bytes_max = ESKI_REDRIVE_BYTES,
        .shows_uncommitted = true,
        .is_response = true,
        .done = on_read,
    };
    /* The redrive keeps the page of letters, but must not hold read memory while it waits. */
    esk_reservation_release(&redrive->letters.memory);
    esk_broker_consume(redrive->shard, &redrive->originals);
}

/* --- Producing the jobs --- */

static void on_produced(struct esk_produce *produce, enum esk_err err) {
    struct eski_redrive *redrive = ESK_CONTAINER(produce, struct eski_redrive, produce);
    struct eski_page_item *batch[ESKI_REDRIVE_PAGE_LETTERS];
    struct eski_page_item *first = first_in_state(redrive, ESKI_LETTER_SENDING);
    ESK_ASSERT(first != nullptr);
    uint32_t count = find_alike(redrive, first, batch);
    for (uint32_t i = 0; i < count; i++) {
        batch[i]->state = err == ESK_OK ? ESKI_LETTER_SENT : ESKI_LETTER_READY;
    }
    if (err == ESK_OK) {
        redrive->batch_jobs_max += count;
    } else if (err != ESK_ERR_SCHEMA_VIOLATION && err != ESK_ERR_TOO_LARGE &&
               err != ESK_ERR_INVALID) {
        redrive->request->retry_after_s = produce->retry_after_s;
        fail_at(redrive, &first->letter, err, &produce->error);
    } else if (count > 1) {
        redrive->batch_jobs_max = count / 2;
    } else {
        leave_unsent(redrive, first, ESKI_LETTER_REFUSED, produce->error.text);
    }
    advance(redrive);
}

static void on_lock_renewed(struct esk_rpc *rpc, enum esk_err err) {
    struct eski_redrive *redrive = ESK_CONTAINER(rpc, struct eski_redrive, lock.rpc);
    struct eski_page_item *alike[ESKI_REDRIVE_PAGE_LETTERS];
    struct eski_page_item *first = first_in_state(redrive, ESKI_LETTER_READY);
    ESK_ASSERT(first != nullptr);
    const struct esk_slice name = first->letter.topic;
    if (eski_redrive_fails(redrive, err, &rpc->error) ||
        eski_redrive_lacks_topic(redrive, name, first->topic)) {
        advance(redrive);
        return;
    }
    uint64_t bytes_max =
        (uint64_t)eski_serving_topic(redrive->shard, name)->config.max_message_bytes;
    bytes_max = ESK_MIN(bytes_max, esk_batch_bytes_max(redrive->shard));
    uint64_t bytes = ESK_BATCH_HEADER_BYTES;
    uint32_t ready_count = find_alike(redrive, first, alike), count = 0;
    for (; count < ready_count && count < redrive->batch_jobs_max &&
           (count == 0 || bytes + alike[count]->job_bytes <= bytes_max);
         count++) {
        bytes += alike[count]->job_bytes;
        alike[count]->state = ESKI_LETTER_SENDING;
        redrive->batch[count] = alike[count]->job;
    }
    redrive->produce = (struct esk_produce){.topic = name,
                                            .caller = redrive->request->caller,
                                            .records = redrive->batch,
                                            .record_count = count,
                                            .is_strict = true,
                                            .has_topic_limit = true,
                                            .has_no_size_limit = true,
                                            .done = on_produced};
    if (esk_broker_has_level(redrive->shard->broker, ESK_LEVEL_ADDRESSED_BATCHES)) {
        redrive->produce.queue = redrive->request->group;
    }
    esk_broker_produce(redrive->shard, &redrive->produce);
}

static void advance(struct eski_redrive *redrive) {
    struct eski_page_item *unread = first_in_state(redrive, ESKI_LETTER_UNREAD);
    bool has_ready = first_in_state(redrive, ESKI_LETTER_READY) != nullptr;
    if (!has_ready) {
        esk_arena_reset(&redrive->jobs);
        redrive->ready_bytes = 0;
    }
    if (redrive->err != ESK_OK || (unread == nullptr && !has_ready)) {
        redrive->page_done(redrive);
    } else if (unread != nullptr && redrive->ready_bytes < ESKI_REDRIVE_BYTES) {
        read_originals(redrive, unread);
    } else {
        eski_redrive_lock(redrive->shard, &redrive->lock, ESKI_LOCK_RENEW, on_lock_renewed);
    }
}

void eski_redrive_send_jobs(struct eski_redrive *redrive) {
    size_t count;
    struct eski_page_item *items = eski_page_items(redrive, &count);
    for (size_t i = 0; i < count; i++) {
        if (items[i].state == ESKI_LETTER_UNREAD) {
            check_letter(redrive, &items[i]);
        }
    }
    advance(redrive);
}
