/* SPDX-License-Identifier: Apache-2.0 */
#include "broker_model.h"

#include "base/memory.h"
#include "base/min_max.h"
#include "model/record_batch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define OFFSET_MAX 1000000 /* Higher than any offset in a run. */

struct model_request *model_request_create(struct broker_model *model, struct model_topic *topic,
                                           uint32_t client) {
    if (model->count == model->capacity) {
        model->capacity = model->capacity * 2 + 64;
        model->requests =
            esk_realloc(model->requests, model->capacity * sizeof(struct model_request *));
    }
    struct model_request *request = esk_alloc_zeroed(1, sizeof(*request));
    model->requests[model->count++] = request;
    request->id = model->count;
    request->topic = topic;
    request->client = client;
    return request;
}

void model_value(const struct model_request *request, uint32_t index, uint8_t *bytes) {
    uint32_t size = request->records[index].size;
    esk_store_u64(bytes, request->id);
    esk_store_u32(bytes + 8, index);
    uint64_t value = sim_mix(request->id * 16 + index);
    for (uint32_t i = MODEL_VALUE_MIN; i < size; i++) {
        if (i % 8 == 0) {
            value = sim_mix(value);
        }
        bytes[i] = (uint8_t)(value >> (i % 8 * 8));
    }
}

struct esk_slice model_key(const struct model_request *request, uint32_t index, uint8_t *space) {
    uint64_t value = sim_mix(request->id * 16 + index);
    if (value % 7 < 2) {
        return (struct esk_slice){0};
    }
    esk_store_u64(space, value / 7 % request->topic->keys);
    return esk_slice(space, 8);
}

bool model_is_tombstone(const struct model_request *request, uint32_t index) {
    uint8_t space[8];
    return request->topic->tombstones && model_key(request, index, space).data != nullptr &&
           sim_mix(request->id * 16 + index) / 1024 % 4 == 0;
}

static struct model_slot *slot_at(struct model_log *log, uint64_t offset) {
    while (log->capacity <= offset) {
        size_t capacity = log->capacity * 2 + 64;
        log->slots = esk_realloc(log->slots, capacity * sizeof(struct model_slot));
        memset(log->slots + log->capacity, 0,
               (capacity - log->capacity) * sizeof(struct model_slot));
        log->capacity = capacity;
    }
    log->count = offset >= log->count ? (size_t)offset + 1 : log->count;
    return &log->slots[offset];
}

/* Records a record's position. Checks that the record had no other position, and that the position
 * had no other record. */
static void put(struct broker_model *model, struct model_request *request, uint32_t index,
                uint32_t partition, uint64_t offset, bool answered) {
    struct sim_run *run = model->run;
    const char *topic = request->topic->name;
    struct model_record *record = &request->records[index];
    struct model_slot *slot = slot_at(&request->topic->logs[partition], offset);
    if (record->dead || slot->gone) {
        sim_run_fail(run, "%s/%u at %" PRIu64 ": record %" PRIu64 ".%u came back", topic, partition,
                     offset, request->id, index);
    } else if (record->asked != ESK_PARTITION_ANY && record->asked != (int32_t)partition) {
        sim_run_fail(run, "%s/%u at %" PRIu64 ": record %" PRIu64 ".%u was sent to partition %d",
                     topic, partition, offset, request->id, index, record->asked);
    } else if (record->offset >= 0 &&
               (record->offset != (int64_t)offset || record->partition != (int32_t)partition)) {
        sim_run_fail(run, "%s/%u at %" PRIu64 ": record %" PRIu64 ".%u is also at %d/%" PRId64,
                     topic, partition, offset, request->id, index, record->partition,
                     record->offset);
    } else if (slot->request && (slot->request != request || slot->index != index)) {
        sim_run_fail(run, "%s/%u at %" PRIu64 ": record %" PRIu64 ".%u, where %" PRIu64 ".%u was",
                     topic, partition, offset, request->id, index, slot->request->id, slot->index);
    }
    record->offset = (int64_t)offset;
    record->partition = (int32_t)partition;
    slot->request = request;
    slot->index = index;
    slot->answered |= answered;
    slot->scan = answered ? slot->scan : model->scan;
}

void model_answered_record(struct broker_model *model, struct model_request *request,
                           uint32_t index) {
    const struct model_record *record = &request->records[index];
    struct model_log *log = &request->topic->logs[record->partition];
    put(model, request, index, (uint32_t)record->partition, (uint64_t)record->offset, true);
    uint64_t end = (uint64_t)record->offset + 1;
    log->answered_end = ESK_MAX(end, log->answered_end);
    if (request->strict && end > log->strict_end) {
        log->strict_end = end;
    }
}

void model_answered(struct broker_model *model, struct model_request *request) {
    request->answered = true;
    for (uint32_t i = 0; i < request->count; i++) {
        model_answered_record(model, request, i);
    }
}

void model_seen(struct broker_model *model, struct model_topic *topic, uint32_t partition,
                uint64_t offset, const struct esk_record *record) {
    struct sim_run *run = model->run;
    struct esk_slice found = record->value;
    struct esk_record copy = *record;
    struct esk_record_header header = {0};
    if (found.size == 0 && esk_record_header_next(&copy, &header)) {
        found = header.value;
    }
    uint64_t id = found.size >= MODEL_VALUE_MIN ? esk_load_u64(found.data) : 0;
    uint32_t index = id ? esk_load_u32(found.data + 8) : 0;
    struct model_request *request = id && id <= model->count ? model->requests[id - 1] : nullptr;
    if (!request || request->topic != topic || index >= request->count || offset > OFFSET_MAX) {
        sim_run_fail(run,
                     "%s/%u at %" PRIu64 ": a record that was never sent there (%" PRIu64
                     ".%u of %zu bytes)",
                     topic->name, partition, offset, id, index, record->value.size);
        return;
    }
    uint32_t size = request->records[index].size;
    uint8_t *value = esk_alloc(size), space[8];
    model_value(request, index, value);
    struct esk_slice key = model_key(request, index, space);
    bool tombstone = model_is_tombstone(request, index);
    struct esk_slice whole = esk_slice(value, tombstone ? MODEL_VALUE_MIN : size);
    if (!esk_slice_equal(found, whole) || tombstone != (record->value.size == 0) ||
        (key.data == nullptr) != (record->key.data == nullptr) ||
        !esk_slice_equal(record->key, key)) {
        sim_run_fail(run, "%s/%u at %" PRIu64 ": record %" PRIu64 ".%u is modified", topic->name,
                     partition, offset, id, index);
    }
    free(value);
    put(model, request, index, partition, offset, false);
}

/* Checks that each client's records are in sending order, and that a request's records are
 * adjacent. */
static void check_order(struct broker_model *model, struct model_topic *topic, uint32_t partition,
                        uint64_t start, uint64_t end) {
    const struct model_log *log = &topic->logs[partition];
    for (uint64_t offset = start + 1; offset < end && !model->run->failed; offset++) {
        const struct model_slot *slot = &log->slots[offset], *before = slot - 1;
        if (topic->compacts) {
            continue; /* Not all records are known. */
        }
        if (slot->request == before->request && slot->index <= before->index) {
            sim_run_fail(model->run, "%s/%u at %" PRIu64 ": records of a request are out of order",
                         topic->name, partition, offset);
        }
        for (uint64_t back = offset; back-- > start;) {
            const struct model_slot *other = &log->slots[back];
            if (other->request == slot->request && before->request != slot->request) {
                sim_run_fail(model->run, "%s/%u at %" PRIu64 ": request %" PRIu64 " is in pieces",
                             topic->name, partition, offset, slot->request->id);
            }
            if (other->request->client == slot->request->client) {
                if (other->request->id > slot->request->id) {
                    sim_run_fail(model->run,
                                 "%s/%u at %" PRIu64 ": request %" PRIu64 " is behind %" PRIu64
                                 " of the same client",
                                 topic->name, partition, offset, slot->request->id,
                                 other->request->id);
                }
                break;
            }
        }
    }
}

static struct esk_slice key_at(const struct model_log *log, uint64_t offset, uint8_t *space) {
    const struct model_slot *slot = &log->slots[offset];
    return model_key(slot->request, slot->index, space);
}

/* Returns whether compaction may have removed the record: it is a tombstone before the last record,
 * or its key has a newer record. An unknown later record may have had any key. */
static bool may_be_gone(const struct model_log *log, uint64_t offset, uint64_t end) {
    const struct model_slot *slot = &log->slots[offset];
    uint8_t space[8], other_space[8];
    struct esk_slice key = key_at(log, offset, space);
    if (key.data == nullptr) {
        return false;
    }
    if (model_is_tombstone(slot->request, slot->index)) {
        return offset + 1 < end;
    }
    for (uint64_t later = offset + 1; later < end; later++) {
        const struct model_slot *other = &log->slots[later];
        if (!other->request || esk_slice_equal(key, key_at(log, later, other_space))) {
            return true;
        }
    }
    return false;
}

/* Checks that no older record of a key remains after the key's tombstone was removed. */
static void check_tombstone(struct broker_model *model, struct model_topic *topic,
                            uint32_t partition, uint64_t start, uint64_t offset) {
    const struct model_log *log = &topic->logs[partition];
    const struct model_slot *slot = &log->slots[offset];
    uint8_t space[8], other_space[8];
    if (!model_is_tombstone(slot->request, slot->index)) {
        return;
    }
    struct esk_slice key = key_at(log, offset, space);
    /* A tombstone also goes when a newer record of its key replaces it. An older record may then
     * remain in a segment that compaction skipped for lack of space, but it is not the key's value.
     */
    for (uint64_t later = offset + 1; later < log->count; later++) {
        const struct model_slot *other = &log->slots[later];
        if (other->request && other->scan == model->scan &&
            esk_slice_equal(key, key_at(log, later, other_space))) {
            return;
        }
    }
    for (uint64_t back = start; back < offset; back++) {
        const struct model_slot *other = &log->slots[back];
        if (other->request && other->scan == model->scan &&
            esk_slice_equal(key, key_at(log, back, other_space))) {
            sim_run_fail(model->run,
                         "%s/%u at %" PRIu64 ": a record whose tombstone at %" PRIu64 " is gone",
                         topic->name, partition, back, offset);
        }
    }
}

/* Checks the records that are missing from a compacted partition. */
static void check_gaps(struct broker_model *model, struct model_topic *topic, uint32_t partition,
                       uint64_t start, uint64_t end) {
    struct model_log *log = &topic->logs[partition];
    bool quiet = model->compactions == esk_reached_count[ESK_REACHED_COMPACTION];
    for (uint64_t offset = start; offset < end && !model->run->failed; offset++) {
        struct model_slot *slot = offset < log->count ? &log->slots[offset] : nullptr;
        if (!slot || !slot->request || slot->scan == model->scan) {
            continue;
        }
        if (!may_be_gone(log, offset, end)) {
            sim_run_fail(model->run,
                         "%s/%u at %" PRIu64 ": the newest record of its key is gone, of %" PRIu64
                         " to %" PRIu64,
                         topic->name, partition, offset, start, end);
        } else if (quiet) {
            check_tombstone(model, topic, partition, start, offset);
        }
        slot->gone = true;
    }
}

void model_scanned(struct broker_model *model, struct model_topic *topic, uint32_t partition,
                   uint64_t start, uint64_t end) {
    struct model_log *log = &topic->logs[partition];
    struct sim_run *run = model->run;
    uint64_t least = model->loose ? log->durable : log->answered_end;
    least = ESK_MAX(log->strict_end, least);
    if (end < least || start < log->start || (topic->retains && !topic->compacts && start > 0)) {
        sim_run_fail(run,
                     "%s/%u: from %" PRIu64 " to %" PRIu64 "; was from %" PRIu64 ", and %" PRIu64
                     " must be there%s",
                     topic->name, partition, start, end, log->start, least,
                     topic->retains ? ", without retention" : "");
        return;
    }
    if (topic->compacts && end > 0) {
        slot_at(log, end - 1);
        /* Without a limit, retention may drop only segments that compaction has emptied. */
        check_gaps(model, topic, partition, topic->retains ? 0 : start, end);
    }
    for (uint64_t offset = start; offset < end && !topic->compacts; offset++) {
        if (offset >= log->count || !log->slots[offset].request) {
            sim_run_fail(run, "%s/%u at %" PRIu64 ": no record, of %" PRIu64 " to %" PRIu64,
                         topic->name, partition, offset, start, end);
            return;
        }
    }
    for (uint64_t offset = end; offset < log->count; offset++) { /* Lost unsynced records. */
        struct model_slot *slot = &log->slots[offset];
        if (slot->request) {
            slot->request->records[slot->index].dead = true;
            *slot = (struct model_slot){0};
        }
    }
    log->count = ESK_MIN(end, log->count);
    log->start = start;
    log->durable = log->answered_end = end;
    check_order(model, topic, partition, start, end);
}

void model_resolve_pending(struct broker_model *model) {
    for (size_t i = 0; i < model->count; i++) {
        struct model_request *request = model->requests[i];
        if (request->topic->deleted) {
            continue;
        }
        for (uint32_t a = 0; a < request->count; a++) {
            struct model_record *record = &request->records[a];
            record->dead |= record->offset < 0 && request->topic->retains;
            if (record->dead && record->in_segment && !request->topic->compacts) {
                sim_run_fail(model->run,
                             "record %" PRIu64 ".%u was in a segment, and is lost with the journal",
                             request->id, a);
            }
            record->in_segment = false;
            for (uint32_t b = 0; b < a; b++) {
                const struct model_record *other = &request->records[b];
                if (request->topic->retains && !request->topic->compacts && record->asked >= 0 &&
                    record->asked == other->asked && record->dead != other->dead) {
                    sim_run_fail(model->run, "request %" PRIu64 " is there in part", request->id);
                }
            }
        }
    }
    model->loose = model->unsynced = false;
}
