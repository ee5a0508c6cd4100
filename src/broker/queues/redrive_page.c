/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a page of the dead-letter topic. Every offset of the page that no earlier redrive has
 * finished becomes part of an item, whether or not the topic still has a record there. */
#include "broker/queues/redrive_private.h"

#include "base/min_max.h"

#include <inttypes.h>

/* Extends the page to `end` over offsets that have no records. */
static void add_missing(struct eski_redrive *redrive, uint64_t end) {
    const struct esk_redrive_progress *progress = &redrive->progress;
    struct eski_page_item item = {
        .end = redrive->page_end,
        .state = ESKI_LETTER_REMOVED,
        .message = "retention, a trim or compaction has removed what was there, or it was part of "
                   "a transaction",
    };
    while ((item.offset = esk_redrive_progress_next(progress, item.end)) < end) {
        uint64_t start = redrive->letters.start_offset;
        item.end = item.offset < progress->position     ? item.offset + 1
                   : item.offset < start && start < end ? start
                                                        : end;
        esk_buffer_append(&redrive->items, &item, sizeof item);
    }
    redrive->page_end = ESK_MAX(end, redrive->page_end);
}

/* Extends the page over a record. Returns false if there is no room to keep its letter. */
static bool add_record(struct eski_redrive *redrive, const struct esk_consume_walk *walk) {
    struct esk_redrive_progress *progress = &redrive->progress;
    struct eski_page_item item = {.offset = walk->record_offset, .end = walk->record_offset + 1};
    add_missing(redrive, item.offset);
    if (esk_redrive_progress_next(progress, item.offset) == item.offset) {
        if (!eski_letter_parse(&walk->record, &item.letter)) {
            item.state = ESKI_LETTER_INVALID;
            item.message = "the record does not have the headers of a dead letter";
        } else if (!esk_slice_equal(item.letter.group, redrive->request->group)) {
            item.state = ESKI_LETTER_FOREIGN;
        } else if (item.offset >= progress->position && !redrive->request->is_dry_run &&
                   !esk_redrive_progress_keep(progress, item.offset)) {
            return false;
        }
        esk_buffer_append(&redrive->items, &item, sizeof item);
        redrive->letters_left--;
    }
    redrive->page_end = item.end;
    return true;
}

static enum esk_err list_letters(struct eski_redrive *redrive, struct esk_error *error) {
    const struct esk_redrive_cursor *cursor = &redrive->request->cursor;
    struct esk_consume_walk walk;
    bool found = false, has_room = true;
    enum esk_err err = ESK_OK;
    esk_consume_walk_begin(&walk, &redrive->letters);
    while (has_room && (err = esk_consume_walk_next(&walk, &found, error)) == ESK_OK && found &&
           walk.record_offset < cursor->end) {
        has_room = add_record(redrive, &walk);
    }
    if (err == ESK_OK && has_room) {
        add_missing(redrive,
                    found || walk.next_offset > cursor->end ? cursor->end : walk.next_offset);
    }
    esk_consume_walk_end(&walk);
    if (err != ESK_OK || redrive->page_end > cursor->offset) {
        return err;
    }
    return has_room ? esk_fail(error, ESK_ERR_UNAVAILABLE,
                               "offset %" PRIu64
                               " of the dead-letter topic cannot be read yet; try again",
                               cursor->offset)
                    : esk_fail(error, ESK_ERR_CONFLICT,
                               "partition %" PRIu64 " of the dead-letter topic has too many kept "
                               "letters; send or discard them first",
                               cursor->partition);
}

static void on_read(struct esk_consume *consume, enum esk_err err) {
    struct eski_redrive *redrive = ESK_CONTAINER(consume, struct eski_redrive, letters);
    if (!eski_redrive_fails(redrive, err, &consume->error) &&
        !eski_redrive_lacks_topic(redrive, consume->topic, redrive->letter_topic)) {
        (void)eski_redrive_fails(redrive, list_letters(redrive, &consume->error), &consume->error);
    }
    eski_redrive_send_jobs(redrive);
}

void eski_redrive_read_page(struct eski_redrive *redrive) {
    const struct esk_redrive *request = redrive->request;
    redrive->items.size = 0;
    redrive->page_end = request->cursor.offset;
    redrive->letters = (struct esk_consume){
        .topic = request->from,
        .partition = (uint32_t)request->cursor.partition,
        .offset = request->cursor.offset,
        .records_max = ESK_MIN(redrive->letters_left, ESKI_REDRIVE_PAGE_LETTERS),
        .bytes_max = ESKI_REDRIVE_BYTES,
        .is_response = true,
        .done = on_read,
    };
    esk_broker_consume(redrive->shard, &redrive->letters);
}
