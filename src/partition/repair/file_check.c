/* SPDX-License-Identifier: Apache-2.0 */
/* Implements partition/file_check.h. The check holds no reference to a partition, so a file may
 * fail only because retention has just removed it. A failed file is therefore reported as suspect,
 * and the repair decides whether it is damaged. */
#include "partition/file_check.h"

#include "base/time_units.h"
#include "journal/check.h"
#include "partition/cleaning/residue_private.h"
#include "partition/repair/repair_private.h"
#include "storage/repair/audit.h"
#include "storage/repair/patch.h"

#define POLL_NS (10 * ESK_NS_PER_MS)
/* The check stops waiting for a snapshot file's repair after more than this many failed attempts.
 * Retries are needed because the repair fails while a checkpoint replaces the snapshot. */
#define SNAPSHOT_FAILURES_MAX 2
/* A shard reads the headers and indexes of this many segments, and for at most this long. Of
 * further segments it checks only the file's size, which its inode has. Reading ten terabytes'
 * indexes would outlast the backup's wait for the check. */
#define READ_SEGMENTS_MAX 4096
#define READ_NS (20 * ESK_NS_PER_S)
/* For this long, it also verifies the batches of segments without an index. `esk backup` verifies
 * the others in the archive, where nothing says at which byte an active segment ends. */
#define VERIFY_NS (10 * ESK_NS_PER_S)
/* The files that one job checks. Produces and reads use the helpers too. */
#define FILES_PER_JOB 32

struct checked_file {
    struct eski_file_name name;
    uint64_t size_bytes; /* The size of a segment's batches. */
    uint64_t end_offset;
    bool has_index;
    bool is_read; /* The segment's header and index are read. */
    bool has_failed, has_damaged_batch;
};

struct check {
    struct eski_pass pass;
    struct esk_buffer files;    /* A struct checked_file for each file of the current partition. */
    struct esk_buffer failures; /* A struct eski_file_name for each file that failed the check. */
    size_t next_file;
    uint64_t segment_count; /* The segments that were listed so far. */
    uint64_t began_ns;
    uint64_t deadline_ns;
    struct esk_buffer damaged;
    struct esk_journal_check journal;
    struct esk_error journal_error;
    struct eski_residue residue;
};

/* --- Checking files on a helper thread --- */

static bool is_segment_loadable(const struct esk_storage *storage,
                                const struct checked_file *file) {
    const struct eski_file_name *name = &file->name;
    struct esk_segment *segment = nullptr;
    struct esk_error error;
    uint8_t last_byte;
    size_t got = 1;
    if (!file->is_read) {
        return esk_segment_file_holds(storage, name->group_id, name->number, name->revision,
                                      file->size_bytes);
    }
    enum esk_err err = esk_segment_open_revision(storage, name->group_id, name->number,
                                                 name->revision, &segment, &error);
    if (err != ESK_OK) {
        return false;
    }
    if (file->size_bytes > 0) {
        err = esk_segment_read(segment, &last_byte, 1, file->size_bytes - 1, file->size_bytes, 0,
                               &got, &error);
    }
    esk_segment_release(segment);
    if (err == ESK_OK && file->has_index) {
        err =
            esk_segment_check_index(storage, name->group_id, name->number, name->revision, &error);
    }
    return err == ESK_OK && got == 1;
}

static bool has_damaged_batch(const struct esk_storage *storage, const struct checked_file *file) {
    struct esk_buffer runs = {0};
    struct esk_error error;
    const struct esk_segment_audit audit = {
        .storage = storage, .group_id = file->name.group_id, .runs = &runs};
    const struct esk_segment_summary summary = {.base_offset = file->name.number,
                                                .end_offset = file->end_offset,
                                                .bytes = file->size_bytes,
                                                .revision = file->name.revision};
    bool is_damaged = esk_segment_audit(&audit, &summary, &error) != ESK_OK;
    for (size_t i = 0; i < runs.size / sizeof(struct esk_run); i++) {
        is_damaged |= esk_run_is_damage((const struct esk_run *)(const void *)runs.data + i);
    }
    esk_buffer_fini(&runs);
    return is_damaged;
}

static void check_files(struct eski_job *job) {
    struct check *check = ESK_CONTAINER(job, struct check, pass.job);
    const struct esk_log_shard *shard = check->pass.shard;
    const struct esk_storage *storage = shard->options.storage;
    struct checked_file *files = (void *)check->files.data;
    size_t count = check->files.size / sizeof(*files);
    size_t end =
        count - check->next_file < FILES_PER_JOB ? count : check->next_file + FILES_PER_JOB;
    for (size_t i = check->next_file; i < end; i++) {
        struct esk_error error;
        uint64_t bytes;
        const uint64_t taken_ns = esk_monotonic_ns(shard->platform) - check->began_ns;
        files[i].is_read &= taken_ns < READ_NS;
        files[i].has_failed =
            files[i].name.is_snapshot
                ? eski_snapshot_verify(storage, files[i].name, &bytes, &error) != ESK_OK
                : !is_segment_loadable(storage, &files[i]);
        files[i].has_damaged_batch = !files[i].has_index && files[i].size_bytes > 0 &&
                                     taken_ns < VERIFY_NS && has_damaged_batch(storage, &files[i]);
    }
    check->next_file = end;
}

/* --- Visiting each partition and reporting its failed files --- */

static void report_failures(struct eski_job *job) {
    struct check *check = ESK_CONTAINER(job, struct check, pass.job);
    const struct checked_file *files = (const void *)check->files.data;
    if (check->next_file < check->files.size / sizeof(*files) &&
        !eski_cleaning_is_stopping(check->pass.shard)) {
        eski_job_start(job, job->shard->options.helpers, check_files, report_failures);
        return;
    }
    for (size_t i = 0; i < check->files.size / sizeof(*files); i++) {
        if (files[i].has_failed || files[i].has_damaged_batch) {
            (void)eski_damage_report(check->pass.shard, files[i].name);
        }
        if (files[i].has_failed) {
            esk_buffer_append(&check->failures, &files[i].name, sizeof(files[i].name));
        }
    }
    eski_pass_walk_on(&check->pass);
}

static void list_files(struct check *check, const struct esk_partition *partition) {
    struct esk_buffer *files = &check->files;
    if (partition->checkpoint.snapshot_index > 0) {
        const struct checked_file file = {.name = {.group_id = partition->group_id,
                                                   .number = partition->checkpoint.snapshot_index,
                                                   .is_snapshot = true}};
        esk_buffer_append(files, &file, sizeof(file));
    }
    for (size_t i = 0; partition->machine == nullptr && i < partition->segment_count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        const struct checked_file file = {.name = {.group_id = partition->group_id,
                                                   .number = segment->base_offset,
                                                   .revision = segment->revision},
                                          .size_bytes = segment->written,
                                          .end_offset = segment->end_offset,
                                          .has_index = segment->stored,
                                          .is_read = check->segment_count < READ_SEGMENTS_MAX};
        if (eski_segment_named(partition, file.name) != nullptr) {
            check->segment_count++;
            esk_buffer_append(files, &file, sizeof(file));
        }
    }
}

static bool visit(struct eski_pass *pass, struct esk_partition *partition) {
    struct check *check = (struct check *)pass;
    check->files.size = check->next_file = 0;
    if (eski_is_serving(partition)) {
        list_files(check, partition);
    }
    if (check->files.size > 0) {
        eski_job_start(&pass->job, pass->shard->options.helpers, check_files, report_failures);
    }
    return check->files.size == 0;
}

/* --- Waiting for the repairs of damaged files --- */

static bool has_failed_check(const struct check *check, const struct eski_damage *damage) {
    const struct eski_file_name *names = (const void *)check->failures.data;
    for (size_t i = 0; i < check->failures.size / sizeof(*names); i++) {
        if (names[i].group_id == damage->file.group_id && names[i].number == damage->file.number) {
            return true;
        }
    }
    return damage->file.is_snapshot;
}

static bool may_be_repaired_soon(const struct eski_damage *damage) {
    return damage->is_awaited ||
           damage->failures <= (damage->file.is_snapshot ? SNAPSHOT_FAILURES_MAX : 0);
}

static void poll_repairs(struct esk_timer *timer) {
    struct check *check = ESK_CONTAINER(timer, struct check, pass.timer);
    struct esk_log_shard *shard = check->pass.shard;
    struct esk_link *damages = &shard->repairs->damages;
    uint64_t now_ns = esk_loop_now_ns(shard->loop);
    bool may_wait = now_ns < check->deadline_ns && !eski_cleaning_is_stopping(shard);
    check->journal_error.code = ESK_OK;
    bool awaits_repair = !eski_cleaning_is_stopping(shard) &&
                         esk_journal_check_result(&check->journal, shard->journal,
                                                  &check->journal_error) == ESK_ERR_CORRUPT;
    for (struct esk_link *link = damages->next; link != damages; link = link->next) {
        awaits_repair |= may_be_repaired_soon(ESK_CONTAINER(link, struct eski_damage, link));
    }
    if (may_wait && awaits_repair) {
        esk_timer_start(shard->loop, timer, now_ns + POLL_NS);
        return;
    }
    for (struct esk_link *link = damages->next; link != damages; link = link->next) {
        const struct eski_damage *damage = ESK_CONTAINER(link, struct eski_damage, link);
        const struct esk_damaged_replica replica = {damage->file.group_id,
                                                    !has_failed_check(check, damage)};
        esk_buffer_append(&check->damaged, &replica, sizeof(replica));
    }
    /* Copied, because eski_pass_finish frees `check`. */
    struct esk_buffer damaged = check->damaged;
    esk_buffer_fini(&check->files);
    esk_buffer_fini(&check->failures);
    esk_journal_check_fini(&check->journal);
    eski_pass_finish(&check->pass);
    esk_buffer_fini(&damaged);
}

static void await_repairs(struct eski_pass *pass) {
    struct esk_log_shard *shard = pass->shard;
    struct esk_link *damages = &shard->repairs->damages;
    for (struct esk_link *link = damages->next; link != damages; link = link->next) {
        eski_damage_await(shard, ESK_CONTAINER(link, struct eski_damage, link));
    }
    ((struct check *)pass)->deadline_ns =
        esk_loop_now_ns(shard->loop) + ESK_FILE_CHECK_REPAIR_MS * ESK_NS_PER_MS;
    poll_repairs(&pass->timer);
}

/* --- Checking the journal, after the partitions --- */

static void on_residue_cleared(struct eski_residue *residue) {
    await_repairs(&ESK_CONTAINER(residue, struct check, residue)->pass);
}

static void repair_journal(struct eski_job *job) {
    struct check *check = ESK_CONTAINER(job, struct check, pass.job);
    if (!eski_cleaning_is_stopping(check->pass.shard)) {
        esk_journal_check_repair(&check->journal, check->pass.shard->journal);
    }
    check->residue.done = on_residue_cleared;
    eski_residue_clear(&check->residue, check->pass.shard);
}

static void read_journal(struct eski_job *job) {
    struct check *check = ESK_CONTAINER(job, struct check, pass.job);
    esk_journal_check_run(&check->journal);
}

static void check_journal(struct eski_pass *pass) {
    if (eski_cleaning_is_stopping(pass->shard)) {
        await_repairs(pass);
        return;
    }
    esk_journal_check_init(&((struct check *)pass)->journal, pass->shard->journal);
    eski_job_start(&pass->job, pass->shard->options.helpers, read_journal, repair_journal);
}

/* --- The file check as a pass over the shard --- */

static bool is_requested(const struct esk_link *) {
    return true;
}

static void begin_check(struct eski_pass *pass) {
    ((struct check *)pass)->began_ns = esk_monotonic_ns(pass->shard->platform);
    pass->timer.run = poll_repairs;
}

static void answer(const struct eski_pass *pass, struct esk_link *asked) {
    const struct esk_buffer *damaged = &((const struct check *)pass)->damaged;
    struct esk_file_check *waiter = ESK_CONTAINER(asked, struct esk_file_check, link);
    esk_buffer_append(&waiter->damaged, damaged->data, damaged->size);
    waiter->journal_error = ((const struct check *)pass)->journal_error;
    waiter->is_complete = !eski_cleaning_is_stopping(pass->shard);
    waiter->done(waiter);
}

static const struct eski_pass_kind check_kind = {
    .size = sizeof(struct check),
    .wants_everything = is_requested,
    .begin = begin_check,
    .visit = visit,
    .walked = check_journal,
    .answer = answer,
};

void eski_file_checks_init(struct esk_log_shard *shard) {
    struct eski_passes *checks = &shard->repairs->file_checks;
    checks->kind = &check_kind;
    esk_list_init(&checks->waiting);
    esk_list_init(&checks->served);
}

void esk_log_shard_check_files(struct esk_log_shard *shard, struct esk_file_check *check) {
    eski_pass_request(&shard->repairs->file_checks, shard, &check->link);
}
