/* SPDX-License-Identifier: Apache-2.0 */
/* Makes the kinds of members that the responses of many routes have. */
#include "server/http/calls/calls_private.h"

static void write_number(struct esk_json_writer *writer, const void *numbers, size_t index) {
    esk_json_write_uint64(writer, ((const uint32_t *)numbers)[index]);
}

struct esk_output_array eski_numbers(const void *numbers, size_t count) {
    return (struct esk_output_array){write_number, numbers, count};
}

void eski_write_texts(struct esk_json_writer *writer, const void *buffer, size_t) {
    const struct esk_buffer *texts = buffer;
    const char *first = (const char *)texts->data;
    for (size_t at = 0; at < texts->size; at += strlen(first + at) + 1) {
        esk_json_write_text(writer, first + at);
    }
}

struct esk_slice eski_key_id(uint64_t id, char text[ESK_KEY_ID_BYTES]) {
    if (id == 0) {
        return esk_text(nullptr);
    }
    esk_key_id_format(id, text);
    return esk_text(text);
}
