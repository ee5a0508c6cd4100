/* SPDX-License-Identifier: Apache-2.0 */
/* Applies a topic's schema validation to a produce of HTTP or ES01. The schema id is
 * checked as each record is added. If that is not enough, a helper thread then checks the payloads
 * in the sealed batches. */
#include "broker/produce/produce_private.h"
#include "broker/registry/records.h"

enum esk_err eski_produce_check_id(const struct eski_produce_job *job,
                                   const struct esk_produce_record *record,
                                   struct esk_error *error) {
    bool is_tombstone = record->value.size == 0 && job->is_compacted &&
                        record->key.data != nullptr && record->empty_value != ESK_EMPTY_AS_VALUE;
    struct esk_schema_part parts[] = {
        {.is_key = true, .bytes = record->key},
        {.bytes = is_tombstone ? esk_slice(nullptr, 0) : record->value}};
    for (struct esk_schema_part *part = parts; part < parts + 2; part++) {
        for (uint32_t i = 0; i < record->header_count; i++) {
            if (esk_schema_is_header(record->headers[i].name, part->is_key)) {
                part->header = record->headers[i].value;
            }
        }
        enum esk_err err = esk_schema_validator_check(job->validator, nullptr, *part, error);
        if (err) {
            esk_wrap(error, "records[%u].%s", job->record_count, part->is_key ? "key" : "value");
            return err;
        }
    }
    return ESK_OK;
}

enum esk_err eski_produce_check_payloads(struct eski_produce_job *job) {
    struct esk_schema_workspace workspace = {0};
    struct esk_error *error = &job->produce->error;
    const char *refused = nullptr;
    for (uint32_t i = 0; job->checked_count == 0 && i < job->part_count; i++) {
        const struct esk_block *batch = job->parts[i].submit.block;
        job->parts[i].unchecked = esk_record_iterator(
            esk_slice(batch->data + ESK_BATCH_HEADER_BYTES, batch->size - ESK_BATCH_HEADER_BYTES),
            (int32_t)job->parts[i].record_count);
    }
    while (refused == nullptr && job->checked_count < job->record_count &&
           workspace.steps < ESK_SCHEMA_TURN_STEPS) {
        uint32_t place = eski_produce_part_index(job, job->checked_count++);
        struct esk_record record;
        bool is_there = esk_record_next(&job->parts[place].unchecked, &record);
        ESK_ASSERT(is_there);
        refused = esk_schema_validator_refused_part(job->validator, &workspace, &record, error);
    }
    esk_schema_workspace_fini(&workspace);
    if (refused != nullptr) {
        esk_wrap(error, "records[%u].%s", job->checked_count - 1, refused);
        return ESK_ERR_SCHEMA_VIOLATION;
    }
    return job->checked_count < job->record_count ? ESK_ERR_AGAIN : ESK_OK;
}

bool esk_produce_is_validated(const struct esk_produce *produce) {
    return produce->job->validator != nullptr;
}

bool esk_produce_passes_validation(const struct esk_produce *produce, struct esk_slice key,
                                   struct esk_slice value) {
    const struct esk_produce_record record = {.key = key, .value = value};
    return !produce->job->checks_payloads &&
           eski_produce_check_id(produce->job, &record, nullptr) == ESK_OK;
}
