/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and changes the list of the letters that a redrive has kept. */
#include "queues/redrive_progress.h"

#include "base/min_max.h"

#include <inttypes.h>

#define PREFIX "kept"
#define HANDLED " handled"

bool esk_redrive_take_number(struct esk_slice *text, char separator, uint64_t *number) {
    size_t size = 0;
    for (*number = 0; size < text->size && text->data[size] >= '0' && text->data[size] <= '9';
         size++) {
        uint64_t digit = (uint64_t)(text->data[size] - '0');
        if (*number > (INT64_MAX - digit) / 10) {
            return false;
        }
        *number = *number * 10 + digit;
    }
    if (size == 0) {
        return false;
    }
    size += size < text->size && text->data[size] == (uint8_t)separator;
    *text = esk_slice(text->data + size, text->size - size);
    return true;
}

static uint64_t kept_before(const struct esk_redrive_progress *progress, size_t index) {
    return index > 0 ? progress->kept[index - 1] : 0;
}

/* Counts a number and `word_bytes` into the size of the metadata, unless they do not fit. */
static bool reserve_text(struct esk_redrive_progress *progress, uint64_t number,
                         size_t word_bytes) {
    size_t bytes = progress->text_bytes + word_bytes + 2;
    for (; number >= 10; number /= 10) {
        bytes++;
    }
    if (bytes > ESK_REDRIVE_METADATA_BYTES_MAX) {
        return false;
    }
    progress->text_bytes = bytes;
    return true;
}

bool esk_redrive_progress_keep(struct esk_redrive_progress *progress, uint64_t offset) {
    if (!reserve_text(progress, offset - kept_before(progress, progress->kept_count), 0)) {
        return false;
    }
    progress->kept[progress->kept_count++] = offset;
    return true;
}

static bool is_handled(const struct esk_redrive_progress *progress, uint64_t offset) {
    for (size_t i = 0; i < progress->handled_count; i++) {
        if (progress->handled[i] == offset) {
            return true;
        }
    }
    return false;
}

bool esk_redrive_progress_handle(struct esk_redrive_progress *progress, uint64_t offset) {
    if (offset < progress->position || is_handled(progress, offset)) {
        esk_redrive_progress_finish(progress, offset);
        return true;
    }
    if (progress->handled_count == ESK_REDRIVE_HANDLED_MAX ||
        !reserve_text(progress, offset, progress->handled_count == 0 ? strlen(HANDLED) : 0)) {
        return false;
    }
    progress->handled[progress->handled_count++] = offset;
    return true;
}

static void decode_handled(struct esk_slice metadata, struct esk_redrive_progress *progress) {
    const uint8_t *word = metadata.size > 0
                              ? memmem(metadata.data, metadata.size, HANDLED " ", sizeof HANDLED)
                              : nullptr;
    if (word == nullptr) {
        return;
    }
    struct esk_slice rest = esk_slice(
        word + sizeof HANDLED, metadata.size - (size_t)(word - metadata.data) - sizeof HANDLED);
    for (uint64_t offset; esk_redrive_take_number(&rest, ' ', &offset) &&
                          esk_redrive_progress_handle(progress, offset);) {
    }
}

void esk_redrive_progress_decode(uint64_t position, struct esk_slice metadata,
                                 struct esk_redrive_progress *progress) {
    progress->position = position;
    progress->kept_count = progress->handled_count = 0;
    progress->text_bytes = strlen(PREFIX);
    decode_handled(metadata, progress);
    if (metadata.size < sizeof PREFIX || memcmp(metadata.data, PREFIX " ", sizeof PREFIX) != 0) {
        return;
    }
    metadata = esk_slice(metadata.data + sizeof PREFIX, metadata.size - sizeof PREFIX);
    uint64_t offset = 0, step;
    while (esk_redrive_take_number(&metadata, ' ', &step) && step < position - offset &&
           (step > 0 || progress->kept_count == 0) &&
           esk_redrive_progress_keep(progress, offset + step)) {
        offset += step;
    }
}

void esk_redrive_progress_encode(const struct esk_redrive_progress *progress,
                                 struct esk_buffer *metadata) {
    for (size_t i = 0; i < progress->kept_count && progress->kept[i] < progress->position; i++) {
        esk_buffer_format(metadata, "%s %" PRIu64, i == 0 ? PREFIX : "",
                          progress->kept[i] - kept_before(progress, i));
    }
    const char *word = HANDLED;
    for (size_t i = 0; i < progress->handled_count; i++) {
        if (progress->handled[i] >= progress->position) {
            esk_buffer_format(metadata, "%s %" PRIu64, word, progress->handled[i]);
            word = "";
        }
    }
}

/* Returns the index of the first kept offset that is at least `offset`. */
static size_t find_kept(const struct esk_redrive_progress *progress, uint64_t offset) {
    size_t low = 0;
    for (size_t high = progress->kept_count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (progress->kept[middle] < offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

void esk_redrive_progress_finish(struct esk_redrive_progress *progress, uint64_t offset) {
    size_t at = find_kept(progress, offset);
    if (at < progress->kept_count && progress->kept[at] == offset) {
        progress->kept_count--;
        memmove(progress->kept + at, progress->kept + at + 1,
                (progress->kept_count - at) * sizeof offset);
    }
}

uint64_t esk_redrive_progress_next(const struct esk_redrive_progress *progress, uint64_t offset) {
    size_t at = find_kept(progress, offset);
    uint64_t unexamined = ESK_MAX(offset, progress->position);
    while (is_handled(progress, unexamined)) {
        unexamined++;
    }
    return at < progress->kept_count && progress->kept[at] < unexamined ? progress->kept[at]
                                                                        : unexamined;
}
