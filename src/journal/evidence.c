/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the evidence file while the journal runs, and checks a recovered journal against it. */
#include "journal/journal_private.h"

#include "base/hash.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "journal/clean_stop.h"

#include <inttypes.h>
#include <stdlib.h>

#define MAGIC UINT64_C(0x45534b4556494445) /* "ESKEVIDE" */
#define VERSION 1u
#define FIELDS_AT 16u
/* The minimum time between two periodic writes of the evidence file: 0.1 s. */
#define INTERVAL_NS UINT64_C(100000000)
#define POLL_NS ESK_NS_PER_MS

/* --- Encoding and decoding the evidence file --- */

void eski_evidence_encode(const struct eski_evidence *evidence, uint8_t *bytes) {
    struct esk_writer writer = esk_writer(bytes, ESKI_EVIDENCE_BYTES);
    esk_write_u64(&writer, MAGIC);
    esk_write_u32(&writer, VERSION);
    esk_write_u32(&writer, 0);
    esk_write_u64(&writer, evidence->sequence);
    esk_write_u64(&writer, evidence->generation);
    esk_write_u64(&writer, evidence->current_file);
    esk_write_u64(&writer, evidence->prepared_bytes);
    esk_write_u64(&writer, evidence->next_file);
    esk_store_u32(bytes + 12, esk_crc32c(0, bytes + FIELDS_AT, ESKI_EVIDENCE_BYTES - FIELDS_AT));
}

bool eski_evidence_decode(struct esk_slice bytes, struct eski_evidence *evidence) {
    struct esk_reader reader = esk_reader(bytes);
    if (bytes.size < ESKI_EVIDENCE_BYTES || esk_read_u64(&reader) != MAGIC ||
        esk_read_u32(&reader) != VERSION ||
        esk_read_u32(&reader) !=
            esk_crc32c(0, bytes.data + FIELDS_AT, ESKI_EVIDENCE_BYTES - FIELDS_AT)) {
        return false;
    }
    evidence->sequence = esk_read_u64(&reader);
    evidence->generation = esk_read_u64(&reader);
    evidence->current_file = esk_read_u64(&reader);
    evidence->prepared_bytes = esk_read_u64(&reader);
    evidence->next_file = esk_read_u64(&reader);
    return true;
}

static char *evidence_path(const char *folder) {
    return esk_text_format("%s/" ESKI_EVIDENCE_NAME, folder);
}

bool esk_journal_has_stopped_cleanly(struct esk_platform *platform, const char *folder) {
    ESK_CLEANUP_FREE char *path = evidence_path(folder);
    struct eski_evidence evidence;
    ESK_CLEANUP_FREE uint8_t *bytes = nullptr;
    size_t size = 0;
    return esk_file_load(platform, path, ESKI_BLOCK_BYTES, &bytes, &size, nullptr) == ESK_OK &&
           eski_evidence_decode(esk_slice(bytes, size), &evidence) && evidence.generation == 0;
}

/* --- Checking a recovered journal against the evidence --- */

static enum esk_err load_evidence(struct esk_journal_recovery *recovery,
                                  struct eski_evidence *evidence, struct esk_error *error) {
    char *path = evidence_path(recovery->folder);
    uint8_t *bytes;
    size_t size;
    enum esk_err err =
        esk_file_load(recovery->platform, path, ESKI_BLOCK_BYTES, &bytes, &size, error);
    recovery->has_evidence = err != ESK_ERR_NOT_FOUND;
    if (err == ESK_OK) {
        if (size > 0 && !eski_evidence_decode(esk_slice(bytes, size), evidence)) {
            ESK_LOG(recovery->log, ESK_LOG_WARN, "journal-evidence-damaged",
                    "the evidence file is damaged, so this start cannot check whether the "
                    "journal has lost its end",
                    esk_field_text("file", path));
        }
        free(bytes);
    }
    free(path);
    return err == ESK_ERR_NOT_FOUND || err == ESK_ERR_TOO_LARGE ? ESK_OK : err;
}

/* Returns ESK_ERR_CORRUPT if the last file was truncated where frames newer than the evidence could
 * have been. A truncation that removed only unused space after the last frame is harmless. */
static enum esk_err check_size(const struct esk_journal_recovery *recovery,
                               const struct eski_evidence *evidence, struct esk_error *error) {
    const struct eski_file *last = recovery->files[recovery->file_count - 1];
    if (last->number != evidence->current_file || evidence->prepared_bytes == 0) {
        return ESK_OK;
    }
    struct eski_read_window window;
    struct eski_frame_header header;
    const uint8_t *block = nullptr;
    enum esk_err err = eski_read_window_open(&window, recovery->platform, recovery->folder,
                                             last->number, ESKI_BLOCK_BYTES, error);
    if (err != ESK_OK) {
        return err;
    }
    err = eski_read_window_get(&window, last->position, ESKI_BLOCK_BYTES, &block, error);
    bool reaches_cut = block == nullptr ||
                       (eski_frame_header_decode(block, &header) && header.file == last->number &&
                        last->position + header.size > window.file_bytes);
    if (err == ESK_OK && reaches_cut && window.file_bytes < evidence->prepared_bytes) {
        err = esk_fail(error, ESK_ERR_CORRUPT,
                       "%s was truncated: it has %" PRIu64 " of its %" PRIu64 " bytes", window.path,
                       window.file_bytes, evidence->prepared_bytes);
    }
    eski_read_window_close(&window);
    return err;
}

enum esk_err eski_evidence_check(struct esk_journal_recovery *recovery, struct esk_error *error) {
    struct eski_evidence evidence = {0};
    enum esk_err err = load_evidence(recovery, &evidence, error);
    if (err != ESK_OK || ESK_MUTATED(EVIDENCE_IGNORED)) {
        return err;
    }
    /* An older release, which does not update the evidence, may have run since. */
    bool names_files = evidence.generation >= recovery->generation;
    uint64_t newest_file = evidence.next_file != 0 ? evidence.next_file : evidence.current_file;
    if (names_files && newest_file > recovery->number_max) {
        return esk_fail(error, ESK_ERR_CORRUPT, "%s: file %016" PRIx64 ".journal is missing",
                        recovery->folder, newest_file);
    }
    if (recovery->sequence < evidence.sequence) {
        const struct eski_file *last =
            recovery->file_count > 0 ? recovery->files[recovery->file_count - 1] : nullptr;
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "%s: durable frames %" PRIu64 " to %" PRIu64
                        " are missing; the journal ends in %016" PRIx64 ".journal at %" PRIu64,
                        recovery->folder, recovery->sequence + 1, evidence.sequence,
                        last != nullptr ? last->number : 0, last != nullptr ? last->position : 0);
    }
    return names_files && recovery->file_count > 0 ? check_size(recovery, &evidence, error)
                                                   : ESK_OK;
}

/* --- Writing the evidence file (these calls block) --- */

/* Writes and syncs the evidence file. If the disk is full, the old evidence normally remains valid.
 * With `withdraws` it does not, because a journal file that it describes is about to be shortened
 * or dropped. The evidence file is then truncated to zero, which needs no space. */
static enum esk_err store_evidence(struct esk_platform *platform, const char *folder,
                                   struct eski_evidence_writer *writer,
                                   const struct eski_evidence *evidence, bool withdraws,
                                   struct esk_error *error) {
    uint8_t bytes[ESKI_EVIDENCE_BYTES] = {0};
    const struct esk_slice slice = esk_slice(bytes, sizeof(bytes));
    bool is_first = writer->file == nullptr;
    enum esk_err err = ESK_OK;
    if (is_first) {
        char *path = evidence_path(folder);
        err = esk_file_open(platform, path, ESK_FILE_WRITE | ESK_FILE_CREATE, &writer->file, error);
        free(path);
    }
    if (err != ESK_OK) {
        writer->file = nullptr;
        return err;
    }
    eski_evidence_encode(evidence, bytes);
    err = esk_file_write(writer->file, &slice, 1, 0, error);
    if (eski_is_resource_shortage(err) && withdraws) {
        err = esk_file_truncate(writer->file, 0, error);
    }
    if (err == ESK_OK && esk_file_sync(writer->file, error) != ESK_OK) {
        return ESK_ERR_IO;
    }
    return err == ESK_OK && is_first ? eski_folder_sync(platform, folder, error) : err;
}

enum esk_err eski_evidence_drop_files(const struct esk_journal_recovery *recovery,
                                      struct esk_error *error) {
    struct eski_evidence_writer writer = {0};
    const struct eski_evidence evidence = {.sequence = recovery->sequence};
    enum esk_err err = recovery->has_evidence ? store_evidence(recovery->platform, recovery->folder,
                                                               &writer, &evidence, true, error)
                                              : ESK_OK;
    esk_file_close(writer.file);
    return err;
}

enum esk_err eski_evidence_reset(struct esk_journal *journal, uint64_t sequence,
                                 struct esk_error *error) {
    if (!journal->evidence.is_enabled) {
        return ESK_OK;
    }
    journal->evidence.requested = (struct eski_evidence){.sequence = sequence};
    enum esk_err err =
        store_evidence(journal->options.platform, journal->folder, &journal->evidence,
                       &journal->evidence.requested, true, error);
    return err == ESK_ERR_NO_SPACE ? ESK_OK : err;
}

/* --- Updating the evidence while the journal runs --- */

struct evidence_write {
    struct esk_mail mail;
    struct esk_journal *journal;
    struct eski_evidence evidence;
    bool withdraws;
    enum esk_err result;
    struct esk_error error;
};

static void write_ended(struct esk_mail *mail) {
    struct evidence_write *write = ESK_CONTAINER(mail, struct evidence_write, mail);
    struct esk_journal *journal = write->journal;
    journal->evidence.writes_out--;
    if (write->result != ESK_OK && !eski_is_resource_shortage(write->result)) {
        eski_journal_fail(journal, &write->error);
    } else if (write->result != ESK_OK && !eski_journal_is_closing(journal)) {
        journal->evidence.requested.sequence = 0; /* Forces another write. */
    }
    free(write);
    eski_journal_advance(journal);
}

static void write_in_worker(struct esk_mail *mail) {
    struct evidence_write *write = ESK_CONTAINER(mail, struct evidence_write, mail);
    struct eski_evidence_writer *writer = &write->journal->evidence;
    write->result = store_evidence(write->journal->options.platform, write->journal->folder, writer,
                                   &write->evidence, write->withdraws, &write->error);
    if (write->result != ESK_OK && !eski_is_resource_shortage(write->result)) {
        atomic_store(&writer->has_failed, true);
    }
    atomic_fetch_add(&writer->withdrawals_done, write->withdraws);
    mail->run = write_ended;
    esk_post(&write->journal->options.loop->executor, mail);
}

/* Returns the evidence to record now. At shutdown the durable frame sequence number is exact, so no
 * journal files are recorded. */
static struct eski_evidence current_evidence(const struct esk_journal *journal) {
    const struct eski_file *current = journal->rotation.current;
    struct eski_evidence evidence = {.sequence = journal->commit.durable_sequence};
    if (ESK_MUTATED(EVIDENCE_AHEAD)) {
        evidence.sequence = journal->commit.sequence_next - 1;
    }
    if (!eski_journal_is_closing(journal)) {
        bool is_shortened = journal->evidence.withdrawn_file == current->number;
        evidence.generation = journal->rotation.header.generation;
        evidence.current_file = current->number;
        evidence.prepared_bytes = is_shortened ? 0 : current->prepared_bytes;
        evidence.next_file = journal->rotation.next != nullptr ? journal->rotation.next->number : 0;
    }
    return evidence;
}

static void begin_write(struct esk_journal *journal, bool withdraws) {
    struct eski_evidence_writer *writer = &journal->evidence;
    struct evidence_write *write = esk_alloc(sizeof(*write));
    *write = (struct evidence_write){.mail.run = write_in_worker,
                                     .journal = journal,
                                     .evidence = current_evidence(journal),
                                     .withdraws = withdraws};
    if (writer->worker == nullptr) {
        writer->worker = esk_worker_create(journal->options.platform, "evidence", 1);
    }
    writer->requested = write->evidence;
    writer->next_write_ns = esk_loop_now_ns(journal->options.loop) + INTERVAL_NS;
    writer->writes_out++;
    atomic_fetch_add(&writer->withdrawals, withdraws);
    esk_post(writer->worker, &write->mail);
}

uint64_t eski_evidence_due_ns(const struct esk_journal *journal) {
    const struct eski_evidence_writer *writer = &journal->evidence;
    if (writer->writes_out > 0 || !journal->evidence.is_enabled) {
        return UINT64_MAX;
    }
    const struct eski_evidence now = current_evidence(journal);
    if (memcmp(&now, &writer->requested, sizeof(now)) == 0) {
        return UINT64_MAX;
    }
    return eski_journal_is_closing(journal) ? 0 : writer->next_write_ns;
}

void eski_evidence_write_if_due(struct esk_journal *journal) {
    if ((eski_journal_is_closing(journal) ||
         esk_loop_now_ns(journal->options.loop) >= journal->evidence.next_write_ns) &&
        eski_evidence_due_ns(journal) != UINT64_MAX) {
        begin_write(journal, false);
    }
}

void eski_evidence_withdraw(struct esk_journal *journal) {
    if (journal->cut.is_running) {
        journal->evidence.withdrawn_file = journal->rotation.current->number;
    }
    if (journal->evidence.is_enabled) {
        begin_write(journal, true);
    }
}

bool eski_evidence_await(struct esk_journal *journal) {
    struct eski_evidence_writer *writer = &journal->evidence;
    uint64_t wanted = atomic_load(&writer->withdrawals);
    while (atomic_load(&writer->withdrawals_done) < wanted) {
        esk_pause(journal->options.platform, POLL_NS);
    }
    return !atomic_load(&writer->has_failed);
}

void eski_evidence_fini(struct esk_journal *journal) {
    if (journal->evidence.worker != nullptr) {
        esk_worker_destroy(journal->options.platform, journal->evidence.worker);
    }
    esk_file_close(journal->evidence.file);
}
