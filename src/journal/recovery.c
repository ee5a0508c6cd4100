/* SPDX-License-Identifier: Apache-2.0 */
/* The first pass of recovery: determines the live files, the end of the last generation, and each
 * group's newest state. Blocks, and runs on a worker. Files are synced before they are read, so
 * accepted data is durable before anything depends on it.
 *
 * A file's header is synced before the file gets its numbered name, so a bad header in a numbered
 * file always means damage. */
#include "journal/evidence_private.h"
#include "journal/recovery_private.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "base/mutation.h"

#include <inttypes.h>
#include <stdlib.h>

void eski_numbers_add(uint64_t **numbers, size_t *count, uint64_t number) {
    *numbers = esk_realloc(*numbers, (*count + 1) * sizeof(**numbers));
    (*numbers)[(*count)++] = number;
}

static enum esk_err see_name(void *context, const char *name, bool is_folder) {
    struct eski_journal_scan *scan = context;
    struct esk_journal_recovery *recovery = scan->recovery;
    uint64_t number = is_folder ? 0 : eski_number_of_name(name, "journal");
    if (number != 0) {
        if (scan->count == scan->capacity) {
            scan->capacity = scan->capacity ? 2 * scan->capacity : 16;
            scan->files = esk_realloc(scan->files, scan->capacity * sizeof(*scan->files));
        }
        scan->files[scan->count] = (struct eski_scan_file){.header.file = number, .live = true};
        scan->count++;
    } else if (!is_folder && strcmp(name, ESKI_NEXT_NAME) == 0) {
        recovery->next_exists = true;
    } else {
        number = is_folder ? 0 : eski_number_of_name(name, "spare");
        if (number != 0) {
            eski_numbers_add(&recovery->spares, &recovery->spare_count, number);
        }
    }
    if (number > recovery->number_max) {
        recovery->number_max = number;
    }
    return ESK_OK;
}

static enum esk_err read_header(struct eski_journal_scan *scan, struct eski_scan_file *file,
                                struct esk_error *error) {
    struct esk_journal_recovery *recovery = scan->recovery;
    struct eski_read_window window;
    uint64_t number = file->header.file;
    const uint8_t *block = nullptr;
    enum esk_err err = eski_read_window_open(&window, recovery->platform, recovery->folder, number,
                                             ESKI_BLOCK_BYTES, error);
    if (err != ESK_OK) {
        return err;
    }
    /* Data written by a killed process is accepted only if it can be made durable now. */
    if (!ESK_MUTATED(RECOVER_FROM_CACHE)) {
        err = esk_file_sync(window.file, error);
    }
    if (err == ESK_OK) {
        err = eski_read_window_get(&window, 0, ESKI_BLOCK_BYTES, &block, error);
    }
    if (err == ESK_OK) {
        err = block ? eski_file_header_decode(block, &file->header, error)
                    : esk_fail(error, ESK_ERR_CORRUPT, "the file is shorter than its header");
        if (err == ESK_OK && file->header.file != number) {
            err = esk_fail(error, ESK_ERR_CORRUPT, "the header belongs to file %" PRIu64,
                           file->header.file);
        }
        if (err != ESK_OK) {
            esk_wrap(error, "%s at 0", window.path);
        }
    }
    eski_read_window_close(&window);
    return err;
}

/* Walks from the newest file to the oldest, and ends each generation where the next generation's
 * file headers record its end. Files after that end are not live. */
static enum esk_err classify(struct eski_journal_scan *scan, struct esk_error *error) {
    if (scan->count == 0) {
        return ESK_OK;
    }
    struct esk_journal_recovery *recovery = scan->recovery;
    const struct eski_file_header *newest = &scan->files[scan->count - 1].header;
    recovery->generation = newest->generation;
    for (size_t i = scan->count; i-- > 0;) {
        struct eski_scan_file *file = &scan->files[i];
        if (file->header.generation == newest->generation) {
            continue;
        }
        if (file->header.generation > newest->generation) {
            return esk_fail(error, ESK_ERR_CORRUPT,
                            "%s: file %016" PRIx64 " is of a later generation than its successor",
                            recovery->folder, file->header.file);
        }
        if (file->header.file > newest->cut_file) {
            file->live = false;
            continue;
        }
        if (file->header.file < newest->cut_file) {
            return esk_fail(error, ESK_ERR_CORRUPT, "%s: file %016" PRIx64 " is missing",
                            recovery->folder, newest->cut_file);
        }
        file->end = newest->cut_position;
        file->end_sequence = newest->cut_sequence;
        newest = &file->header;
    }
    return ESK_OK;
}

/* Moves files that are not live to the recovery's discarded_files, and checks that the live files
 * have no gap. */
static enum esk_err separate(struct eski_journal_scan *scan, struct esk_error *error) {
    struct esk_journal_recovery *recovery = scan->recovery;
    size_t live = 0;
    for (size_t i = 0; i < scan->count; i++) {
        struct eski_scan_file *file = &scan->files[i];
        if (!file->live) {
            eski_numbers_add(&recovery->discarded_files, &recovery->discarded_count,
                             file->header.file);
            continue;
        }
        if (live > 0 && file->header.previous_file != scan->files[live - 1].header.file) {
            return esk_fail(error, ESK_ERR_CORRUPT, "%s: file %016" PRIx64 " is missing",
                            recovery->folder, file->header.previous_file);
        }
        scan->files[live++] = *file;
    }
    scan->count = live;
    return ESK_OK;
}

/* Excludes the newest `count` files from the scan, and raises *generation to the highest generation
 * among them. Their generations must not be used again, because a recycled file could then have old
 * frames that match its header. */
static void leave_out_newest(struct eski_journal_scan *scan, size_t count, uint64_t *generation) {
    struct esk_journal_recovery *recovery = scan->recovery;
    ESK_ASSERT(count == 0 || recovery->is_salvaged); /* Only a salvage may drop durable frames. */
    for (; count > 0 && scan->count > 0; count--) {
        struct eski_scan_file file = scan->files[--scan->count];
        eski_numbers_add(&recovery->discarded_files, &recovery->discarded_count, file.header.file);
        if (read_header(scan, &file, nullptr) == ESK_OK && file.header.generation > *generation) {
            *generation = file.header.generation;
        }
    }
}

/* Excludes the oldest `count` files from the scan, but never the last one. */
static void leave_out_oldest(struct eski_journal_scan *scan, size_t count) {
    struct esk_journal_recovery *recovery = scan->recovery;
    for (; count > 0 && scan->count > 1; count--) {
        eski_numbers_add(&recovery->discarded_files, &recovery->discarded_count,
                         scan->files[0].header.file);
        memmove(scan->files, scan->files + 1, --scan->count * sizeof(*scan->files));
    }
}

/* A copy may have a released file under its old name too. Releasing that file again replaces the
 * spare, which must therefore not be counted as well. */
static void forget_duplicate_spares(const struct eski_journal_scan *scan) {
    struct esk_journal_recovery *recovery = scan->recovery;
    size_t kept = 0;
    for (size_t s = 0; s < recovery->spare_count; s++) {
        bool is_duplicate = false;
        for (size_t i = 0; i < scan->count; i++) {
            is_duplicate |= scan->files[i].header.file == recovery->spares[s];
        }
        if (!is_duplicate) {
            recovery->spares[kept++] = recovery->spares[s];
        }
    }
    recovery->spare_count = kept;
}

/* One attempt to read a journal. */
struct attempt {
    bool salvages, passes_damage;
    size_t oldest_left_out, newest_left_out; /* Numbers of files. */
    size_t file_count;                       /* Output: all numbered files. */
};

static enum esk_err read_files(struct esk_journal_recovery *recovery, struct attempt *attempt,
                               struct esk_error *error) {
    uint64_t generation = 0;
    struct eski_journal_scan scan = {.recovery = recovery};
    enum esk_err err =
        esk_folder_list(recovery->platform, recovery->folder, see_name, &scan, error);
    if (err == ESK_ERR_NOT_FOUND) {
        free(scan.files);
        return ESK_OK;
    }
    recovery->folder_exists = err == ESK_OK;
    attempt->file_count = scan.count;
    forget_duplicate_spares(&scan);
    if (attempt->passes_damage) {
        err = err == ESK_OK ? eski_scan_past_damage(&scan, error) : err;
        free(scan.files);
        return err;
    }
    leave_out_oldest(&scan, attempt->oldest_left_out);
    leave_out_newest(&scan, attempt->newest_left_out, &generation);
    for (size_t i = 0; err == ESK_OK && i < scan.count; i++) {
        err = read_header(&scan, &scan.files[i], error);
    }
    if (err == ESK_OK) {
        err = classify(&scan, error);
    }
    if (err == ESK_OK) {
        err = separate(&scan, error);
    }
    if (err == ESK_OK) {
        err = eski_scan_frames(&scan, error);
    }
    if (err == ESK_OK && scan.count > 0 && recovery->files[0]->number > recovery->oldest_file &&
        !recovery->is_salvaged) {
        err = esk_fail(error, ESK_ERR_CORRUPT, "%s: file %016" PRIx64 " is missing",
                       recovery->folder, recovery->oldest_file);
    }
    recovery->generation = ESK_MAX(generation, recovery->generation);
    free(scan.files);
    return err;
}

/* Opening the journal overwrites the discarded files, and numbers new files from number_max on.
 * Neither may hit a live file, and the replay relies on the order of the live files. */
static void assert_live_files_are_safe(const struct esk_journal_recovery *recovery) {
    for (size_t i = 0; i < recovery->file_count; i++) {
        uint64_t number = recovery->files[i]->number;
        ESK_ASSERT(i == 0 || recovery->files[i - 1]->number < number);
        ESK_ASSERT(number <= recovery->number_max);
        for (size_t j = 0; j < recovery->discarded_count; j++) {
            ESK_ASSERT(recovery->discarded_files[j] != number);
        }
    }
}

static enum esk_err recover_journal(const struct esk_journal_options *options,
                                    struct attempt *attempt, struct esk_journal_recovery **result,
                                    struct esk_error *error) {
    struct esk_journal_recovery *recovery = esk_alloc_zeroed(1, sizeof(*recovery));
    recovery->is_salvaged = attempt->salvages;
    recovery->passes_damage = attempt->passes_damage;
    recovery->platform = options->platform;
    recovery->log = options->log;
    recovery->folder = esk_text_copy(options->folder);
    recovery->keepable_bytes = options->replay_bytes_max;
    esk_list_init(&recovery->kept_frames);
    eski_journal_groups_init(&recovery->groups);
    esk_u64_map_init(&recovery->cutoffs);
    enum esk_err err = read_files(recovery, attempt, error);
    if (err == ESK_OK && recovery->folder_exists) {
        err = eski_evidence_check(recovery, error);
        if (attempt->salvages && err == ESK_ERR_CORRUPT) {
            err = ESK_OK;
        }
    }
    if (err == ESK_OK && recovery->folder_exists) {
        err = eski_names_sync(recovery->platform, recovery->folder, error);
    }
    if (err != ESK_OK) {
        esk_wrap(error, "recover the journal of shard %" PRIu32, options->shard);
        esk_journal_recovery_destroy(recovery);
        return err;
    }
    assert_live_files_are_safe(recovery);
    eski_recovery_sort(recovery);
    *result = recovery;
    return ESK_OK;
}

/* A folder that was copied twice without deletions, as by rsync, has outdated copies of files that
 * the journal has released since. They look like damage, so further attempts leave out the oldest
 * files. Such an attempt succeeds only if the last frame says that those files are not needed. */
enum esk_err esk_journal_recover(const struct esk_journal_options *options,
                                 struct esk_journal_recovery **result, struct esk_error *error) {
    struct attempt attempt = {0};
    enum esk_err err = recover_journal(options, &attempt, result, error);
    while (err == ESK_ERR_CORRUPT && ++attempt.oldest_left_out < attempt.file_count) {
        if (recover_journal(options, &attempt, result, &(struct esk_error){0}) == ESK_OK) {
            return ESK_OK;
        }
    }
    return err;
}

/* The journal ends before a file whose header or first frame is damaged, or whose predecessor is
 * missing. Each attempt leaves out one more file. The loop terminates because a journal with all
 * files left out is empty. */
enum esk_err esk_journal_salvage(const struct esk_journal_options *options,
                                 struct esk_journal_recovery **result, struct esk_error *error) {
    enum esk_err err = ESK_ERR_CORRUPT;
    for (struct attempt attempt = {.salvages = true}; err == ESK_ERR_CORRUPT;
         attempt.newest_left_out++) {
        err = recover_journal(options, &attempt, result, error);
    }
    return err;
}

enum esk_err esk_journal_salvage_all(const struct esk_journal_options *options,
                                     struct esk_journal_recovery **result,
                                     struct esk_error *error) {
    return recover_journal(options, &(struct attempt){.salvages = true, .passes_damage = true},
                           result, error);
}
