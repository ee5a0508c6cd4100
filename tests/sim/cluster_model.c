/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster_model.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "model/record_batch.h"

#include <inttypes.h>

static void expect_at(struct history *model, const struct history_log *log, uint64_t offset,
                      bool holds, const char *otherwise) {
    if (!holds) {
        sim_run_fail(model->run, "%s/%u at %" PRIu64 ": %s", log->topic, log->partition, offset,
                     otherwise);
    }
}

static uint8_t key_of(uint32_t id) {
    return (uint8_t)(sim_mix(id) % HISTORY_KEYS);
}

uint32_t history_record_create(struct history *model, struct history_log *log, uint32_t follows,
                               bool is_largest) {
    struct sim_random *random = &model->run->random;
    uint32_t size = is_largest
                        ? HISTORY_VALUE_BYTES_MAX
                        : (uint32_t)sim_between(random, 1, sim_one_in(random, 4) ? 3000 : 300);
    ESK_ASSERT(model->last_id + 1 < HISTORY_RECORDS);
    model->records[++model->last_id] = (struct history_record){
        log, follows, log->compacts && sim_one_in(random, 4) ? 0 : size, -1, false};
    return model->last_id;
}

struct esk_slice history_record_bytes(const struct history *model, uint32_t id,
                                      struct history_bytes *bytes) {
    uint32_t size = model->records[id].size;
    esk_store_u32(bytes->id, id);
    bytes->key[0] = key_of(id);
    memset(bytes->value, (int)(1 + id % 255), size);
    return esk_slice(size > 0 ? bytes->value : nullptr, size);
}

void history_record_set_offset(struct history *model, uint32_t id, uint64_t offset) {
    struct history_record *record = &model->records[id];
    struct history_log *log = record->log;
    ESK_ASSERT(offset < HISTORY_RECORDS);
    expect_at(model, log, offset, log->ids[offset] == 0 || log->ids[offset] == id,
              "another record was there");
    expect_at(model, log, offset, record->offset < 0 || record->offset == (int64_t)offset,
              "the record has another offset too");
    expect_at(model, log, offset, !record->is_refused, "the record was told to be not written");
    expect_at(model, log, offset,
              record->follows == 0 || model->records[record->follows].offset < (int64_t)offset,
              "the record overtook one of its writer");
    record->offset = (int64_t)offset;
    log->ids[offset] = id;
    log->end = offset >= log->end ? offset + 1 : log->end;
}

void history_record_acknowledge(struct history *model, uint32_t id, uint64_t offset) {
    struct history_log *log = model->records[id].log;
    history_record_set_offset(model, id, offset);
    log->acknowledged_end = ESK_MAX(log->acknowledged_end, offset + 1);
}

void history_record_refuse(struct history *model, uint32_t id) {
    model->records[id].is_refused = true;
    if (model->records[id].offset >= 0) {
        history_record_set_offset(model, id, (uint64_t)model->records[id].offset);
    }
}

void history_read_bounds(struct history *model, struct history_reading *reading, uint64_t start,
                         uint64_t end) {
    struct history_log *log = reading->log;
    expect_at(model, log, start, start <= log->start_max && start <= end, "the log starts here");
    for (uint64_t offset = 0; log->first_kept_id != 0 && offset < start; offset++) {
        expect_at(model, log, offset, log->ids[offset] < log->first_kept_id,
                  "a trim has deleted a record that was written after it began");
    }
    reading->next = ESK_MAX(start, reading->next);
    log->end = ESK_MAX(end, log->end);
}

static void read_record(struct history *model, struct history_reading *reading, uint64_t offset,
                        const struct esk_record *record) {
    struct history_log *log = reading->log;
    struct history_bytes bytes;
    uint32_t id = esk_reader_left(&record->headers) < 4 ? 0 : esk_load_u32(record->headers.end - 4);
    bool is_known = id <= model->last_id && model->records[id].log == log &&
                    esk_slice_equal(record->value, history_record_bytes(model, id, &bytes));
    expect_at(model, log, offset, is_known, "nobody wrote this record");
    expect_at(model, log, reading->next, offset <= reading->next || log->compacts, "a gap");
    if (is_known) {
        history_record_set_offset(model, id, offset);
        reading->newest[key_of(id)] = id;
        reading->next += offset == reading->next;
    }
}

void history_read_batches(struct history *model, struct history_reading *reading,
                          struct esk_slice bytes) {
    while (bytes.size > 0) {
        struct esk_batch_header header;
        struct esk_record record;
        if (esk_batch_parse(bytes, &header, nullptr) != ESK_OK ||
            !esk_batch_crc_valid(bytes.data, &header)) {
            expect_at(model, reading->log, reading->next, false, "a broken batch");
            return;
        }
        struct esk_record_iterator records =
            esk_record_iterator(esk_slice(bytes.data + ESK_BATCH_HEADER_BYTES,
                                          header.size_bytes - ESK_BATCH_HEADER_BYTES),
                                header.record_count);
        while (esk_record_next(&records, &record)) {
            read_record(model, reading, (uint64_t)(header.base_offset + record.offset_delta),
                        &record);
        }
        uint64_t end = (uint64_t)(header.base_offset + header.last_offset_delta) + 1;
        reading->next = reading->log->compacts && end > reading->next ? end : reading->next;
        bytes = esk_slice(bytes.data + header.size_bytes, bytes.size - header.size_bytes);
    }
}

void history_read_end(struct history *model, const struct history_reading *reading) {
    const struct history_log *log = reading->log;
    bool is_checked[HISTORY_KEYS] = {false};
    for (uint64_t offset = log->end; log->compacts && offset-- > 0;) {
        uint32_t id = log->ids[offset];
        if (id == 0) {
            return; /* An unacknowledged, removed record may have been any key's tombstone. */
        }
        uint32_t read = reading->newest[key_of(id)];
        bool is_deleted = model->records[id].size == 0 && model->records[read].size == 0;
        expect_at(model, log, offset, is_checked[key_of(id)] || read == id || is_deleted,
                  "a replica has another value of this key");
        is_checked[key_of(id)] = true;
    }
}
