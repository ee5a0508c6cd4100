/* SPDX-License-Identifier: Apache-2.0 */
/* Reads committed records and checks them against the model. */
#include "transactions.h"

#include "base/assert.h"
#include "broker/consume/fetch.h"
#include "broker/consume/walk.h"
#include "broker/groups/views.h"

#include <inttypes.h>

struct call {
    struct tx_call call;
    union {
        struct esk_consume consume;
        struct esk_fetch fetch;
        struct esk_group_description description;
    };
};

struct audit {
    struct tx *tx;
    uint32_t log;
    uint64_t offset, start, end;
    bool is_stable;
    bool is_shown[TX_RECORDS_MAX];
};

static void start_consume(struct tx_call *call) {
    esk_broker_consume(call->shard, &((struct call *)call)->consume);
}
static void start_fetch(struct tx_call *call) {
    esk_broker_fetch(call->shard, &((struct call *)call)->fetch);
}
static void start_description(struct tx_call *call) {
    esk_broker_group_describe(call->shard, &((struct call *)call)->description);
}
static void on_consumed(struct esk_consume *consume, enum esk_err err) {
    tx_return(&ESK_CONTAINER(consume, struct call, consume)->call, err);
}
static void on_fetched(struct esk_fetch *fetch) {
    tx_return(&ESK_CONTAINER(fetch, struct call, fetch)->call, fetch->items->err);
}
static void on_described(struct esk_group_request *request, enum esk_err err) {
    tx_return(&ESK_CONTAINER(request, struct call, description.request)->call, err);
}

static void see_record(struct audit *audit, const struct esk_record *found, uint64_t offset) {
    uint32_t number = esk_load_u32(found->value.data);
    struct tx_record *record = &audit->tx->records[number];
    if (*record->outcome < TX_COMMIT_ASKED || record->offset != offset || audit->is_shown[number]) {
        sim_run_fail(audit->tx->run, "%s shows record %u at %" PRIu64 ", whose fate is %d",
                     tx_topics[audit->log], number, offset, *record->outcome);
    }
    audit->is_shown[number] = record->was_shown = true;
}

static enum esk_err consume_page(struct audit *audit) {
    struct sim_random *random = &audit->tx->run->random;
    struct call own = {.call.start = start_consume};
    own.consume = (struct esk_consume){.topic = esk_slice_text(tx_topics[audit->log]),
                                       .offset = audit->offset,
                                       .bytes_max = 1u << 20,
                                       .wait_ms = 1,
                                       .done = on_consumed};
    own.consume.records_max = (uint32_t)sim_scaled(random, 200);
    enum esk_err err = tx_perform(audit->tx, &own.call);
    if (err != ESK_OK) {
        return err;
    }
    struct esk_consume_walk walk;
    bool is_found;
    esk_consume_walk_begin(&walk, &own.consume);
    while ((err = esk_consume_walk_next(&walk, &is_found, nullptr)) == ESK_OK && is_found) {
        see_record(audit, &walk.record, walk.record_offset);
    }
    audit->offset = walk.next_offset;
    audit->start = own.consume.start_offset;
    audit->end = own.consume.high_watermark;
    esk_consume_walk_end(&walk);
    esk_consume_fini(&own.consume);
    return err;
}

/* Filters a batch as Kafka's consumers do: a listed aborted transaction extends from its first
 * offset to an abort marker. */
static void take_batch(struct audit *audit, struct esk_fetch_item *item, const uint8_t *bytes,
                       const struct esk_batch_header *batch) {
    struct esk_aborted_range *ranges = (void *)item->aborted.data;
    bool is_marker = (batch->attributes & ESK_BATCH_CONTROL) != 0;
    bool is_dropped = is_marker;
    for (size_t i = 0; i < item->aborted.size / sizeof(*ranges); i++) {
        if (ranges[i].producer_id == (uint64_t)batch->producer_id &&
            ranges[i].first_offset <= (uint64_t)batch->base_offset) {
            is_dropped = true;
            if (is_marker && !esk_marker_batch_commits(esk_slice(bytes, batch->size_bytes))) {
                ranges[i].first_offset = UINT64_MAX;
            }
        }
    }
    struct esk_record record;
    struct esk_record_iterator each = esk_record_iterator(
        esk_slice(bytes + ESK_BATCH_HEADER_BYTES, batch->size_bytes - ESK_BATCH_HEADER_BYTES),
        batch->record_count);
    while (!is_dropped && esk_record_next(&each, &record)) {
        see_record(audit, &record, (uint64_t)(batch->base_offset + record.offset_delta));
    }
}

static enum esk_err fetch_page(struct audit *audit) {
    struct esk_fetch_item item = {
        .group_id = audit->tx->groups[audit->log],
        .offset = audit->offset,
        .bytes_max = (uint32_t)sim_between(&audit->tx->run->random, 1, 30000),
        .leader_epoch = -1,
    };
    struct call own = {.call.start = start_fetch};
    own.fetch = (struct esk_fetch){.items = &item,
                                   .count = 1,
                                   .bytes_min = item.bytes_max,
                                   .bytes_max = 1u << 20,
                                   .wait_ms = 3,
                                   .ends_at_stable = true,
                                   .done = on_fetched};
    enum esk_err err = tx_perform(audit->tx, &own.call);
    size_t count;
    for (struct esk_fetch_part *part = esk_fetch_parts(&item, &count); count > 0; count--, part++) {
        const uint8_t *bytes = part->memory.block->data + part->memory.position;
        struct esk_batch_header batch;
        for (uint32_t at = 0; at < part->memory.size; at += batch.size_bytes) {
            ESK_ASSERT(esk_batch_parse_stored(bytes + at, part->memory.size - at, &batch) ==
                       nullptr);
            take_batch(audit, &item, bytes + at, &batch);
        }
    }
    audit->offset = err == ESK_ERR_OUT_OF_RANGE ? item.start_offset : item.offset;
    audit->start = item.start_offset;
    audit->end = item.stable_offset;
    audit->is_stable = item.stable_offset == item.high_watermark;
    esk_fetch_item_release(&item);
    esk_reservation_release(&own.fetch.memory);
    return err == ESK_ERR_OUT_OF_RANGE ? ESK_OK : err;
}

static bool may_be_replaced(const struct tx *tx, const struct tx_record *record) {
    for (uint32_t i = 0; record->log == TX_COMPACTED && i < tx->record_count; i++) {
        const struct tx_record *other = &tx->records[i];
        if (other->log == record->log && other->key == record->key &&
            other->offset > record->offset && *other->outcome >= TX_COMMIT_ASKED) {
            return true;
        }
    }
    return false;
}

static void check_records(const struct audit *audit, uint64_t end) {
    struct tx *tx = audit->tx;
    for (uint32_t i = 0; i < tx->record_count; i++) {
        const struct tx_record *record = &tx->records[i];
        if (record->was_shown && *record->outcome == TX_ABORTED) {
            sim_run_fail(tx->run, "record %u was shown, and its commit is refused", i);
        }
        if (record->log == audit->log && *record->outcome == TX_COMMITTED && !audit->is_shown[i] &&
            record->offset >= audit->start && record->offset < end &&
            !may_be_replaced(tx, record)) {
            sim_run_fail(tx->run, "%s hides record %u at %" PRIu64 ", which is committed",
                         tx_topics[audit->log], i, record->offset);
        }
    }
}

bool tx_audit_log(struct tx *tx, uint32_t log, bool is_kafka) {
    struct audit audit = {.tx = tx, .log = log, .end = UINT64_MAX};
    bool is_last = tx->is_fault_free && tx->working == 0;
    while (audit.offset < audit.end && !tx->run->failed) {
        uint64_t before = audit.offset;
        if ((is_kafka ? fetch_page(&audit) : consume_page(&audit)) != ESK_OK) {
            return false;
        }
        if (audit.offset == before && before < audit.end) {
            sim_run_fail(tx->run, "a reader of %s does not get past %" PRIu64, tx_topics[log],
                         before);
        }
    }
    check_records(&audit, is_last && audit.is_stable ? UINT64_MAX : audit.offset);
    return audit.is_stable;
}

bool tx_audit_offset(const struct tx_producer *producer) {
    struct call own = {.call.start = start_description};
    own.description = (struct esk_group_description){
        .request = {.group = esk_slice_text(producer->id), .done = on_described},
        .scope = {.offsets = true, .marks_unstable = true},
    };
    enum esk_err err = tx_perform(producer->tx, &own.call);
    uint64_t offset =
        own.description.view.offset_count > 0 ? own.description.view.offsets->offset : 0;
    bool is_stable = (err == ESK_OK || err == ESK_ERR_NOT_FOUND) && offset != ESK_UNSTABLE_COMMIT;
    if (is_stable && offset != producer->committed) {
        sim_run_fail(producer->tx->run, "%s has the offset %" PRIu64 ", and committed %" PRIu64,
                     producer->id, offset, producer->committed);
    }
    esk_arena_fini(&own.description.arena);
    return is_stable;
}
