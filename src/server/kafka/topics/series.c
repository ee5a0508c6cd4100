/* SPDX-License-Identifier: Apache-2.0 */
/* Processes a request that changes topics. Its items run in rounds (protocol/entries.h), each of
 * which fits into one batch of catalogue changes. The results are in the order of the items. */
#include "server/kafka/topics/topics_private.h"

#include "base/hash.h"
#include "base/list.h"
#include "base/memory.h"
#include "broker/metadata/changes.h"

#include <stdlib.h>

static bool is_same(struct eski_subject a, struct eski_subject b) {
    return a.kind == b.kind && esk_slice_equal(a.name, b.name);
}

const enum eski_mention *
eski_mentions(struct esk_kafka_call *call, int32_t count,
              struct eski_subject (*subject_of)(const struct esk_kafka_call *call, int32_t index)) {
    enum eski_mention *mentions = esk_kafka_alloc(call, (size_t)count, sizeof(*mentions));
    /* A table with linear probing, sized once: a map that grows would hold up the loop. */
    struct first_mention {
        uint32_t hash;
        int32_t number; /* The index plus 1; 0 marks a free slot. */
    } *firsts = esk_alloc_zeroed(2 * (size_t)count + 1, sizeof(*firsts));
    for (int32_t i = 0; count > 1 && i < count; i++) {
        const struct eski_subject subject = subject_of(call, i);
        uint64_t hash = esk_hash64(subject.name.data, subject.name.size) + (uint8_t)subject.kind;
        struct first_mention *first = &firsts[hash % (2 * (size_t)count)];
        while (first->number != 0 && (first->hash != hash >> 32 ||
                                      !is_same(subject, subject_of(call, first->number - 1)))) {
            first = first == firsts ? &firsts[2 * (size_t)count] : first - 1;
        }
        if (first->number == 0) {
            *first = (struct first_mention){(uint32_t)(hash >> 32), i + 1};
        } else {
            mentions[first->number - 1] = ESKI_MENTION_FIRST;
            mentions[i] = ESKI_MENTION_REPEATED;
        }
    }
    free(firsts);
    return mentions;
}

/* Audits every change, but only a request's first failure, so that one request cannot flood the
 * log. */
static void audit_item(struct eski_topic_series *series, enum esk_err err) {
    const struct esk_topic_operation *operation = &series->item->operation;
    bool is_change = err == ESK_OK && operation->name.data != nullptr;
    bool is_first_failure = err != ESK_OK && !series->has_audited_refusal;
    if (!operation->is_dry_run && (is_change || is_first_failure)) {
        esk_kafka_audit(series->call, operation->name, err);
        series->has_audited_refusal |= err != ESK_OK;
    }
}

static void record_item(struct eski_topic_series *series, struct eski_outcome outcome) {
    audit_item(series, outcome.err);
    if (series->ops->record != nullptr) {
        series->ops->record(series, outcome);
    }
}

static void item_done(struct esk_topic_operation *operation, enum esk_err err) {
    struct eski_topic_item *item = ESK_CONTAINER(operation, struct eski_topic_item, operation);
    struct eski_topic_series *series = item->series;
    series->item = item;
    if (err == ESK_OK && operation->partition_count > 0) {
        series->partitions_made += operation->partition_count - operation->partition_count_before;
    }
    record_item(series,
                eski_outcome_of(series->call, err, &operation->error, series->ops->invalid_code));
    esk_kafka_entries_resume(&series->entries, err);
}

void eski_topic_series_open_item(struct eski_topic_series *series,
                                 void (*done)(struct esk_topic_operation *operation,
                                              enum esk_err err)) {
    struct eski_topic_item *item = esk_kafka_entries_state(&series->entries, sizeof *item);
    item->series = series;
    item->index = series->entries.index;
    item->change = (struct esk_topic_config_change){0};
    item->operation = (struct esk_topic_operation){.config = &item->change, .done = done};
    series->item = item;
    if (series->entries.running == 0) {
        series->partitions_begun = 0;
    }
}

/* Gives the item its place in the results. Returns false if the item is already dealt with, as a
 * repeated subject. */
static bool open_item(struct eski_topic_series *series) {
    enum eski_mention mention = series->mentions[series->entries.index];
    if (mention == ESKI_MENTION_REPEATED) {
        return false;
    }
    eski_topic_series_open_item(series, item_done);
    series->item->result_index = series->result_count++;
    if (mention == ESKI_MENTION_FIRST && !series->ops->takes_repeats) {
        record_item(series, eski_outcome_refused(
                                series->call, ESK_KAFKA_ERR_INVALID_REQUEST,
                                "the request names this topic or resource more than once"));
        return false;
    }
    return true;
}

static bool begin_item(struct esk_kafka_entries *entries) {
    struct eski_topic_series *series = ESK_CONTAINER(entries, struct eski_topic_series, entries);
    if (!open_item(series)) {
        return false;
    }
    struct eski_outcome outcome = series->ops->prepare(series);
    if (entries->is_postponed) {
        series->result_count--;
        return false;
    }
    if (outcome.code != 0 || series->item->operation.name.data == nullptr) {
        record_item(series, outcome);
        return false;
    }
    series->ops->operate(series->call->broker, &series->item->operation);
    return true;
}

static void skip_item(struct esk_kafka_entries *entries) {
    struct eski_topic_series *series = ESK_CONTAINER(entries, struct eski_topic_series, entries);
    if (entries->is_interrupted) {
        series->has_dropped_items |= series->mentions[entries->index] != ESKI_MENTION_REPEATED;
    } else if (series->ops->record != nullptr && open_item(series)) {
        record_item(series,
                    eski_outcome_of(series->call, entries->refusal.code, &entries->refusal, 0));
    }
}

static void finish_items(struct esk_kafka_entries *entries) {
    struct eski_topic_series *series = ESK_CONTAINER(entries, struct eski_topic_series, entries);
    if (series->has_dropped_items) {
        esk_kafka_close_after_response(series->call, "a change of several topics was interrupted");
        esk_kafka_answer(series->call, nullptr);
    } else {
        series->ops->finish(series);
    }
}

static void catalogue_is_current(struct esk_catalogue_barrier *barrier, enum esk_err err) {
    struct eski_topic_series *series = ESK_CONTAINER(barrier, struct eski_topic_series, barrier);
    esk_kafka_entries_run_after(&series->entries, err);
}

void eski_topic_series_run(struct esk_kafka_call *call, const struct eski_topic_series_ops *ops,
                           int32_t count) {
    ESK_ASSERT(count >= 0);
    struct eski_topic_series *series = esk_kafka_alloc(call, 1, sizeof(*series));
    series->call = call;
    series->ops = ops;
    series->results = esk_kafka_alloc(call, (size_t)count, ops->result_bytes);
    series->mentions = eski_mentions(call, count, ops->subject_of);
    static const struct esk_kafka_entries_ops steps = {begin_item, skip_item, finish_items,
                                                       .has_costly_entries = true};
    esk_kafka_entries_init(&series->entries, call, &steps, count);
    series->entries.width = ESK_BATCHED_CHANGES_MAX;
    /* `prepare` validates items against this shard's copy of the catalogue, so the copy must be
     * current. */
    if (ops->record != nullptr &&
        (call->caller->admin || esk_acl_table_count(call->caller->acls) > 0) &&
        esk_catalogue_barrier_is_needed(call->broker)) {
        series->barrier.done = catalogue_is_current;
        esk_catalogue_barrier_begin(call->broker, &series->barrier);
    } else {
        esk_kafka_entries_run(&series->entries);
    }
}
