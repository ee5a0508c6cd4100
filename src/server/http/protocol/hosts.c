/* SPDX-License-Identifier: Apache-2.0 */
/* Parses a hosts file (hosts(5)). Each line has an address and its names, and "#" starts a
 * comment. */
#include "server/http/protocol/browser_guard_private.h"

#include "base/text_file.h"
#include "wire/http/authority.h"

/* Removes and returns the first word of the line, or an empty slice if none is left. */
static struct esk_slice take_word(struct esk_slice *line) {
    size_t start = 0;
    while (start < line->size &&
           (line->data[start] == ' ' || line->data[start] == '\t' || line->data[start] == '\r')) {
        start++;
    }
    size_t end = start;
    while (end < line->size && line->data[end] != ' ' && line->data[end] != '\t' &&
           line->data[end] != '\r') {
        end++;
    }
    struct esk_slice word = esk_slice(line->data + start, end - start);
    *line = esk_slice(line->data + end, line->size - end);
    return word;
}

/* Returns whether the address is 127.x.y.z, or ::1 with any number of zeros. */
static bool is_loopback(struct esk_slice address) {
    if (address.size > 4 && memcmp(address.data, "127.", 4) == 0) {
        return true;
    }
    if (address.size < 3 || address.data[address.size - 1] != '1' ||
        !memchr(address.data, ':', address.size)) {
        return false;
    }
    for (size_t i = 0; i + 1 < address.size; i++) {
        if (address.data[i] != '0' && address.data[i] != ':') {
            return false;
        }
    }
    return true;
}

static bool line_gives(struct esk_slice line, struct esk_slice name) {
    const uint8_t *comment = memchr(line.data, '#', line.size);
    if (comment) {
        line.size = (size_t)(comment - line.data);
    }
    if (!is_loopback(take_word(&line))) {
        return false;
    }
    struct esk_slice word;
    while ((word = take_word(&line)).size) {
        if (word.data[word.size - 1] == '.') {
            word.size--;
        }
        if (esk_http_name_equal(word, name)) {
            return true;
        }
    }
    return false;
}

bool eski_hosts_is_loopback(struct esk_slice file, struct esk_slice name) {
    file = esk_text_without_bom(file);
    while (file.size) {
        const uint8_t *feed = memchr(file.data, '\n', file.size);
        size_t size = feed ? (size_t)(feed - file.data) : file.size;
        if (line_gives(esk_slice(file.data, size), name)) {
            return true;
        }
        size += feed ? 1 : 0;
        file = esk_slice(file.data + size, file.size - size);
    }
    return false;
}
