/* SPDX-License-Identifier: Apache-2.0 */
/* What the routes share that can respond although some partitions of a topic are unavailable. */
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
               : esk_fail(error, ESK_ERR_INVALID, "partial must be true or false");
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
