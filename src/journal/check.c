/* SPDX-License-Identifier: Apache-2.0 */
/* Implements check.h. The journal keeps running during a check, so a file may fail only because it
 * was released and recycled meanwhile. A failure therefore counts only while the journal still has
 * the file. */
#include "journal/check.h"

#include "journal/journal_private.h"

#include <inttypes.h>
#include <stdcountof.h>

struct checked_file {
    uint64_t number;
    uint64_t end; /* The position up to which all frames were written. */
    enum esk_err err;
    struct esk_error error;
};

/* --- Listing the files --- */

static void add_file(struct esk_journal_check *check, const struct esk_journal *journal,
                     const struct eski_file *file) {
    struct checked_file checked = {.number = file->number, .end = file->position};
    for (unsigned i = 0; i < journal->options.writes_max; i++) {
        const struct eski_write_slot *slot = &journal->commit.slots[i];
        if ((slot->busy || slot->stalled) && !slot->syncing && slot->files[0] == file &&
            slot->position < checked.end) {
            checked.end = slot->position;
        }
    }
    esk_buffer_append(&check->files, &checked, sizeof(checked));
}

void esk_journal_check_init(struct esk_journal_check *check, const struct esk_journal *journal) {
    *check = (struct esk_journal_check){.platform = journal->options.platform,
                                        .scheduler = journal->options.scheduler,
                                        .folder = journal->folder};
    /* Recovery reads every numbered file, even one that no group needs. */
    const struct esk_link *const lists[] = {&journal->rotation.retiring, &journal->rotation.files};
    for (size_t i = 0; i < countof(lists); i++) {
        for (struct esk_link *link = lists[i]->next; link != lists[i]; link = link->next) {
            add_file(check, journal, ESK_CONTAINER(link, struct eski_file, link));
        }
    }
    if (journal->rotation.next != nullptr) {
        add_file(check, journal, journal->rotation.next);
    }
}

/* --- Reading the files --- */

static enum esk_err verify_window(struct eski_read_window *window, struct checked_file *file) {
    struct eski_file_header header;
    const uint8_t *bytes;
    enum esk_err err = eski_read_window_get(window, 0, ESKI_BLOCK_BYTES, &bytes, &file->error);
    if (err != ESK_OK) {
        return err;
    }
    if (bytes == nullptr || eski_file_header_decode(bytes, &header, &file->error) != ESK_OK ||
        header.file != file->number) {
        return esk_fail(&file->error, ESK_ERR_CORRUPT, "%s: the header is damaged", window->path);
    }
    for (uint64_t position = ESKI_BLOCK_BYTES; position < file->end;) {
        struct eski_frame_header frame;
        err = eski_read_window_frame(window, position, header.generation, file->number, &frame,
                                     &bytes, &file->error);
        if (err != ESK_OK) {
            return err;
        }
        if (bytes == nullptr) {
            return esk_fail(&file->error, ESK_ERR_CORRUPT, "%s at %" PRIu64 ": a frame is damaged",
                            window->path, position);
        }
        position += frame.size;
    }
    return ESK_OK;
}

void esk_journal_check_run(struct esk_journal_check *check) {
    struct checked_file *files = (void *)check->files.data;
    for (size_t i = 0; i < check->files.size / sizeof(*files); i++) {
        struct eski_read_window window;
        enum esk_err err =
            eski_read_window_open(&window, check->platform, check->folder, files[i].number,
                                  ESKI_CHUNK_BYTES, &files[i].error);
        if (err == ESK_OK) {
            window.scheduler = check->scheduler;
            err = verify_window(&window, &files[i]);
            eski_read_window_close(&window);
        }
        files[i].err = err == ESK_ERR_IO || err == ESK_ERR_NOT_FOUND ? ESK_ERR_CORRUPT : err;
    }
}

/* --- Acting on the results --- */

static bool is_listed(const struct esk_link *files, uint64_t number) {
    for (struct esk_link *link = files->next; link != files; link = link->next) {
        if (ESK_CONTAINER(link, struct eski_file, link)->number == number) {
            return true;
        }
    }
    return false;
}

static bool is_in_use(const struct esk_journal *journal, uint64_t number) {
    return is_listed(&journal->rotation.files, number) ||
           (journal->rotation.next != nullptr && journal->rotation.next->number == number);
}

void esk_journal_check_repair(const struct esk_journal_check *check, struct esk_journal *journal) {
    const struct checked_file *files = (const void *)check->files.data;
    bool is_damaged = false;
    for (size_t i = 0; i < check->files.size / sizeof(*files); i++) {
        if (files[i].err == ESK_ERR_CORRUPT && is_in_use(journal, files[i].number)) {
            ESK_LOG(journal->options.log, ESK_LOG_ERROR, "journal-damaged",
                    "a journal file is damaged, so the journal moves to a new file",
                    esk_field_text("detail", files[i].error.text));
            is_damaged = true;
        }
    }
    if (is_damaged && !eski_journal_has_failed(journal)) {
        eski_files_replace(journal);
        eski_journal_advance(journal);
    }
}

enum esk_err esk_journal_check_result(const struct esk_journal_check *check,
                                      const struct esk_journal *journal, struct esk_error *error) {
    const struct checked_file *files = (const void *)check->files.data;
    for (size_t i = 0; i < check->files.size / sizeof(*files); i++) {
        uint64_t number = files[i].number;
        if (files[i].err != ESK_OK &&
            (is_in_use(journal, number) || is_listed(&journal->rotation.retiring, number) ||
             is_listed(&journal->rotation.releasing, number))) {
            return esk_fail(error, files[i].err, "%s", files[i].error.text);
        }
    }
    return ESK_OK;
}

void esk_journal_check_fini(struct esk_journal_check *check) {
    esk_buffer_fini(&check->files);
}
