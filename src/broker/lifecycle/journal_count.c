/* SPDX-License-Identifier: Apache-2.0 */
/* Measures the disk and weighs the resources; see journal_count_private.h. A measurement that
 * fails never fails the start, and leads to the usual number of journals. */
#include "broker/lifecycle/journal_count_private.h"

#include "base/list.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "base/time_units.h"

#include <stdlib.h>

/* The partitions take up to half of a broker's CPU time. */
#define SHARDS_PER_JOURNAL 2
/* With this much, a journal's budgets hold the largest batch, group and response of a source. */
#define MEMORY_BYTES_PER_JOURNAL (UINT64_C(512) << 20)
/* A busy journal has about five files, which then take less than a tenth of the free space. */
#define FREE_FILES_PER_JOURNAL 64
/* A paced journal writes up to 500 times a second, and its segments need operations too. */
#define WRITES_PER_JOURNAL 750
/* Twice the limit of a common cloud volume. A write must take under 0.7 ms to reach this rate. */
#define LOCAL_WRITES_PER_SECOND_MIN 6000

#define WRITERS 4
#define BLOCKS_PER_WRITER 16
#define FILE_BYTES ((size_t)WRITERS * BLOCKS_PER_WRITER * ESK_FILE_ALIGNMENT)
#define ROUND_NS (100 * ESK_NS_PER_MS)
#define ROUNDS_MAX 3 /* The best round counts, so that one pause of the disk does not decide. */

/* --- Weighing the resources --- */

/* Returns why the data directory cannot have `count` journals, or nullptr if it can. */
static const char *find_shortage(const struct esk_broker_options *options, uint64_t count,
                                 uint64_t free_bytes, uint64_t writes_per_second) {
    if (count * SHARDS_PER_JOURNAL > options->shard_count) {
        return "the automatic number needs two shards for each journal";
    }
    if (options->usual_journals_reason != nullptr) {
        return options->usual_journals_reason;
    }
    if (count > options->offset_partitions) {
        return "this is the highest automatic number";
    }
    if (count * MEMORY_BYTES_PER_JOURNAL > options->memory_bytes) {
        return "more journals need more --memory";
    }
    if (count * FREE_FILES_PER_JOURNAL * options->journal_file_bytes > free_bytes) {
        return "more journals need more free disk space";
    }
    if (writes_per_second == 0) {
        return "the disk's speed could not be measured";
    }
    if (writes_per_second < ESK_MAX(count * WRITES_PER_JOURNAL, LOCAL_WRITES_PER_SECOND_MIN)) {
        return "more journals need a faster disk";
    }
    return nullptr;
}

struct eski_journal_choice eski_journal_count_fit(const struct esk_broker_options *options,
                                                  uint64_t free_bytes, uint64_t writes_per_second) {
    for (uint32_t count = ESK_MIN(options->shard_count, ESK_JOURNALS_USUAL);; count *= 2) {
        const char *reason =
            find_shortage(options, UINT64_C(2) * count, free_bytes, writes_per_second);
        if (reason != nullptr) {
            return (struct eski_journal_choice){count, reason};
        }
    }
}

/* --- Measuring the disk with a journal's kind of writes --- */

struct writer {
    struct esk_mail mail;
    struct esk_platform *platform;
    struct esk_file *file;
    struct esk_slice block;
    uint64_t first_block, end_ns, write_count;
    enum esk_err err;
};

static void overwrite_blocks(struct esk_mail *mail) {
    struct writer *writer = ESK_CONTAINER(mail, struct writer, mail);
    struct esk_error ignored;
    do {
        uint64_t block = writer->first_block + writer->write_count++ % BLOCKS_PER_WRITER;
        writer->err =
            esk_file_write(writer->file, &writer->block, 1, block * ESK_FILE_ALIGNMENT, &ignored);
    } while (writer->err == ESK_OK && esk_monotonic_ns(writer->platform) < writer->end_ns);
}

/* Returns the writes per second, or 0 after an error. */
static uint64_t run_round(struct esk_platform *platform, struct esk_file *file, const void *block) {
    struct esk_executor *worker = esk_worker_create(platform, "disk speed", WRITERS);
    struct writer writers[WRITERS];
    const uint64_t began_ns = esk_monotonic_ns(platform);
    for (size_t i = 0; i < WRITERS; i++) {
        writers[i] = (struct writer){.mail.run = overwrite_blocks,
                                     .platform = platform,
                                     .file = file,
                                     .block = esk_slice(block, ESK_FILE_ALIGNMENT),
                                     .first_block = i * BLOCKS_PER_WRITER,
                                     .end_ns = began_ns + ROUND_NS};
        esk_post(worker, &writers[i].mail);
    }
    esk_worker_destroy(platform, worker);
    uint64_t count = 0;
    for (size_t i = 0; i < WRITERS; i++) {
        if (writers[i].err != ESK_OK) {
            return 0;
        }
        count += writers[i].write_count;
    }
    return count * ESK_NS_PER_S / (esk_monotonic_ns(platform) - began_ns);
}

/* Returns the writes per second, or 0 if they are unknown. Ends once they suffice for `count`. */
static uint64_t measure_disk(const struct esk_broker_options *options, const char *folder,
                             uint32_t count) {
    const unsigned flags = ESK_FILE_WRITE | ESK_FILE_CREATE | ESK_FILE_DIRECT | ESK_FILE_DSYNC;
    struct esk_platform *platform = options->platform;
    char *path = esk_text_format("%s/speed.tmp", folder);
    void *bytes = aligned_alloc(ESK_FILE_ALIGNMENT, FILE_BYTES);
    struct esk_file *file;
    struct esk_error ignored;
    uint64_t best = 0;
    if (bytes != nullptr && esk_file_open(platform, path, flags, &file, &ignored) == ESK_OK) {
        esk_random_bytes(platform, bytes, FILE_BYTES); /* Some devices do not store zeros. */
        const struct esk_slice whole = esk_slice(bytes, FILE_BYTES);
        bool goes_on = esk_file_write(file, &whole, 1, 0, &ignored) == ESK_OK;
        for (unsigned round = 0; round < ROUNDS_MAX && goes_on; round++) {
            uint64_t rate = run_round(platform, file, bytes);
            best = ESK_MAX(best, rate);
            goes_on = rate > 0 && find_shortage(options, count, UINT64_MAX, best) != nullptr;
        }
        esk_file_close(file);
    }
    (void)esk_path_remove(platform, path, &ignored);
    free(bytes);
    free(path);
    return best;
}

uint32_t eski_journal_count_choose(const struct esk_broker_options *options) {
    char *folder = esk_text_format("%s/journal", options->data_folder);
    uint64_t free_bytes, total_bytes, writes_per_second = 0;
    struct esk_error ignored;
    if (esk_path_space(options->platform, folder, &free_bytes, &total_bytes, &ignored) != ESK_OK ||
        total_bytes == 0) {
        free_bytes = 0;
    }
    struct eski_journal_choice choice = eski_journal_count_fit(options, free_bytes, UINT64_MAX);
    if (choice.count > ESK_JOURNALS_USUAL) {
        writes_per_second = measure_disk(options, folder, choice.count);
        choice = eski_journal_count_fit(options, free_bytes, writes_per_second);
    }
    free(folder);
    const struct esk_field fields[] = {esk_field_u64("journals", choice.count),
                                       esk_field_text("reason", choice.reason),
                                       esk_field_u64("disk_writes_per_second", writes_per_second)};
    esk_log_line(options->log, ESK_LOG_INFO, "journals-chosen",
                 "the data directory keeps this number of journals unless --journals changes it",
                 fields, writes_per_second > 0 ? 3 : 2);
    return choice.count;
}
