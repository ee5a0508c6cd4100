/* SPDX-License-Identifier: Apache-2.0 */
#include "esk/cli/text.h"

#include <string.h>

bool esk_text_is_blank(struct esk_slice line) {
    size_t i = 0;
    while (i < line.size && (line.data[i] == ' ' || line.data[i] == '\t')) {
        i++;
    }
    return i == line.size;
}

const char *esk_text_foreign_encoding(struct esk_slice beginning) {
    const char *charset = esk_text_wide_charset(beginning, true);
    const uint8_t *bytes = beginning.data;
    const size_t size = beginning.size;
    if (charset == nullptr || (memchr(bytes, '\n', size) && !memmem(bytes, size, "\n\0", 2) &&
                               !memmem(bytes, size, "\0\n", 2))) {
        return nullptr;
    }
    return strcmp(charset, "UTF-32") == 0 ? charset : "UTF-16";
}

void esk_text_clean(struct esk_buffer *text) {
    size_t size = 0;
    for (size_t i = esk_text_bom_size(esk_buffer_slice(text)); i < text->size; i++) {
        bool is_cr = text->data[i] == '\r';
        if (is_cr && i + 1 < text->size && text->data[i + 1] == '\n') {
            continue;
        }
        text->data[size++] = is_cr ? '\n' : text->data[i];
    }
    text->size = size;
}
