/* SPDX-License-Identifier: Apache-2.0 */
/* What the routes share that can respond although some partitions of a topic are unavailable. */
#include "base/min_max.h"
#include "broker/report/health.h"
#include "server/http/calls/calls_private.h"

static bool is_either(struct esk_slice text, const char *word, const char *digit) {
    return esk_slice_equal(text, esk_slice_text(word)) ||
           esk_slice_equal(text, esk_slice_text(digit));
}

enum esk_err eski_partial_read(const struct esk_query_parameter *given, bool *is_partial,
                               struct esk_error *error) {
    *is_partial = given->is_given && is_either(given->text, "true", "1");
    return !given->is_given || *is_partial || is_either(given->text, "false", "0")
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "%s must be true or false", given->name);
}

void eski_write_partitions(struct esk_json_writer *writer, const char *name,
                           const struct esk_buffer *numbers) {
    const uint32_t *partitions = (const void *)numbers->data;
    esk_json_write_key(writer, name);
    esk_json_open_array(writer);
    for (size_t i = 0; i < numbers->size / sizeof *partitions; i++) {
        esk_json_write_uint64(writer, partitions[i]);
    }
    esk_json_close_array(writer);
}

void eski_topic_faults_add(struct eski_topic_faults *faults, uint32_t partition,
                           enum esk_partition_condition condition, bool is_unreadable,
                           bool is_unconfirmed) {
    faults->worst = ESK_MAX(faults->worst, condition);
    if (is_unreadable || is_unconfirmed) {
        esk_buffer_append(is_unreadable ? &faults->unreadable : &faults->unconfirmed, &partition,
                          sizeof partition);
    }
    if (esk_condition_is_unwritable(condition)) {
        esk_buffer_append(&faults->unwritable, &partition, sizeof partition);
    }
}

void eski_topic_faults_write(struct esk_json_writer *writer,
                             const struct eski_topic_faults *faults) {
    if (faults->unreadable.size > 0) {
        eski_write_partitions(writer, "unavailable_partitions", &faults->unreadable);
    }
    if (faults->unconfirmed.size > 0) {
        eski_write_partitions(writer, "unconfirmed_partitions", &faults->unconfirmed);
    }
    if (faults->unwritable.size > 0) {
        eski_write_partitions(writer, "unwritable_partitions", &faults->unwritable);
        esk_json_add_text(writer, "condition", esk_partition_condition_name(faults->worst));
    }
}

void eski_topic_faults_fini(struct eski_topic_faults *faults) {
    esk_buffer_fini(&faults->unreadable);
    esk_buffer_fini(&faults->unconfirmed);
    esk_buffer_fini(&faults->unwritable);
}

void eski_note_unconfirmed(struct esk_request *request, struct esk_slice topic, int64_t partition) {
    request->response.is_unconfirmed |=
        esk_broker_topic_is_unconfirmed(request->broker, topic, partition);
}
