/* SPDX-License-Identifier: Apache-2.0 */
/* The evidence file records how far a journal was durable and which files it had at that time.
 *
 * A journal alone cannot distinguish a lost end from a torn write, because both leave a last good
 * frame with nothing after it. The evidence file is separate, so it survives the loss of that end.
 * It records only what was durable before it was written, so a power cut cannot make it claim too
 * much. A separate thread writes it, and no acknowledgement waits for that write.
 * docs/internals/format-journal.md describes the bytes. */
#pragma once

#include "journal/files_private.h"

#include <stdatomic.h>

#define ESKI_EVIDENCE_NAME "evidence"
#define ESKI_EVIDENCE_BYTES 56u /* Fits in one sector, so a write cannot be torn. */

struct eski_evidence {
    uint64_t sequence;       /* Frames up to and including this sequence number were durable. */
    uint64_t generation;     /* The journal generation to which the next three fields apply. */
    uint64_t current_file;   /* The number of the journal file being written; 0 if not recorded. */
    uint64_t prepared_bytes; /* The size of current_file; 0 if it is growing or being shortened. */
    uint64_t next_file; /* The number of the file prepared to follow current_file; 0 if none. */
};

/* Encodes `evidence` into the ESKI_EVIDENCE_BYTES at `bytes`. Pure. */
void eski_evidence_encode(const struct eski_evidence *evidence, uint8_t *bytes);
bool eski_evidence_decode(struct esk_slice bytes, struct eski_evidence *evidence);

/* --- Checking and resetting the evidence during recovery (these calls block) --- */

/* Reads the evidence file and checks the recovered journal against it. Returns ESK_ERR_CORRUPT,
 * with a description, if frames or files are missing. A missing or damaged evidence file skips the
 * check and is rewritten later. */
enum esk_err eski_evidence_check(struct esk_journal_recovery *recovery, struct esk_error *error);
/* Removes the files and their sizes from the evidence of a journal that is not open yet. */
enum esk_err eski_evidence_drop_files(const struct esk_journal_recovery *recovery,
                                      struct esk_error *error);
/* Writes evidence that records only a durable sequence and no files. A full disk is not an
 * error. */
enum esk_err eski_evidence_reset(struct esk_journal *journal, uint64_t sequence,
                                 struct esk_error *error);

/* --- Updating the evidence while the journal runs --- */

struct eski_evidence_writer {
    bool is_enabled;
    struct esk_executor *worker;
    struct esk_file *file;          /* Used only by `worker`, which opens it for the first write. */
    struct eski_evidence requested; /* The contents of the most recently started write. */
    uint64_t next_write_ns;
    /* The number of a journal file that is being shortened, so that the evidence omits its size. */
    uint64_t withdrawn_file;
    unsigned writes_out;
    /* The numbers of started and of finished writes by eski_evidence_withdraw. The helper thread
     * waits until the two are equal. */
    atomic_uint_fast64_t withdrawals, withdrawals_done;
    atomic_bool has_failed;
};

/* Returns the monotonic time at which the next evidence write is due, or UINT64_MAX if none is
 * needed now. Call it only in the journal's loop. */
uint64_t eski_evidence_due_ns(const struct esk_journal *journal);
void eski_evidence_write_if_due(struct esk_journal *journal);
/* Starts a write that removes the current file's size or the next file from the evidence. Call it
 * in the loop before the helper thread shortens the current file or drops the next file. */
void eski_evidence_withdraw(struct esk_journal *journal);
/* Blocks the helper thread until all writes started by eski_evidence_withdraw are durable. Returns
 * false if a write failed. */
bool eski_evidence_await(struct esk_journal *journal);
void eski_evidence_fini(struct esk_journal *journal);
