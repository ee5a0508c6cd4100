/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies the copy of each chosen replica, and adds the pieces that other sources have
 * (restore_plan.h). A piece that fills a hole is written into its segment, over damaged bytes only,
 * and the copy is then verified again. The pieces that extend a log go into a file for merge.c. */
#include "broker/lifecycle/copies/collector_private.h"

#include "base/min_max.h"
#include "journal/journal.h"
#include "model/batch_cursor.h"
#include "model/offset_set.h"

#include <inttypes.h>
#include <stdlib.h>

#define READ_BYTES_MAX (4u << 20)

/* --- Verifying the copies --- */

static const char *folder_if_unverified(void *context, uint64_t group_id) {
    const struct eski_audit_scope *scope = context;
    const struct eski_choice *choice = esk_u64_map_get(&scope->collector->choices, group_id);
    bool is_due = choice != nullptr && choice->chosen == scope->source &&
                  (choice->is_patched || choice->audits[ESKI_COPY] == nullptr);
    return is_due ? scope->collector->groups_folder : nullptr;
}

static enum esk_err verify_part(struct eski_collector *collector, size_t index) {
    ESK_CLEANUP_FREE char *part = eski_parts_path(collector, "%zu", index);
    struct eski_audit_scope scope = {index, index == ESKI_OWN ? collector->folder : part,
                                     folder_if_unverified, collector};
    bool has_any = false;
    ESKI_CHOICES_EACH (choice, collector) {
        has_any |= folder_if_unverified(&scope, choice->group_id) != nullptr;
    }
    return has_any ? eski_source_audit(scope, ESKI_COPY, "verifying the collected segments")
                   : ESK_OK;
}

enum esk_err eski_copies_verify(struct eski_collector *collector) {
    enum esk_err err = ESK_OK;
    ESKI_CHOICES_EACH (choice, collector) { /* A plan copies no bytes, so none can go wrong. */
        if (choice->audits[ESKI_COPY] == nullptr &&
            (choice->chosen == ESKI_OWN || collector->options.only_plans)) {
            choice->audits[ESKI_COPY] = choice->audits[choice->chosen];
        }
    }
    for (size_t i = 0; i < collector->source_count && err == ESK_OK; i++) {
        err = verify_part(collector, i);
    }
    ESKI_CHOICES_EACH (choice, collector) {
        if (choice->audits[ESKI_COPY] == nullptr && err == ESK_OK) {
            err = esk_fail(collector->error, ESK_ERR_CORRUPT,
                           "the journal that was fetched from %s lacks Raft group %" PRIu64,
                           collector->sources[choice->chosen].folder, choice->group_id);
        }
    }
    return err;
}

/* --- Copying pieces --- */

static struct esk_storage storage_of(const struct eski_collector *collector,
                                     const struct eski_choice *choice, size_t index) {
    const bool is_held = index == ESKI_OWN && choice->holds_own;
    return (struct esk_storage){.platform = collector->platform,
                                .folder = is_held ? collector->held_folder
                                          : index == ESKI_COPY
                                              ? collector->groups_folder
                                              : collector->sources[index].groups_folder,
                                .is_incoming = choice->audits[index]->is_incoming && !is_held};
}

static enum esk_err read_part(struct eski_collector *collector, const struct eski_choice *choice,
                              size_t index, const struct esk_run *part, struct esk_buffer *buffer) {
    const struct eski_source *source = &collector->sources[index];
    const struct esk_storage storage = storage_of(collector, choice, index);
    const uint32_t shard = (uint32_t)(choice->group_id % source->layout.journal_count);
    ESK_CLEANUP_FREE char *folder =
        eski_layout_journal(source->folder, source->layout.layout, shard);
    const struct esk_journal_options journal = {
        .platform = collector->platform, .folder = folder, .shard = shard};
    buffer->size = 0;
    return esk_run_read(&journal, &storage, choice->group_id, part, buffer, collector->error);
}

/* Writes the piece at `position` of the file. Sets *is_intact to whether its batches still were. */
static enum esk_err copy_piece(struct eski_collector *collector, const struct eski_choice *choice,
                               const struct eski_piece *piece, struct esk_file *file,
                               uint64_t position, bool *is_intact) {
    struct esk_batch_stream stream = {.cursor = {.end_position = piece->part.bytes,
                                                 .next_offset = piece->part.start_offset,
                                                 .end_offset = piece->part.end_offset}};
    struct esk_buffer buffer = {0};
    enum esk_err err = ESK_OK;
    for (uint64_t done = 0; done < piece->part.bytes && err == ESK_OK && stream.fault == nullptr;
         done += READ_BYTES_MAX) {
        struct esk_run part = piece->part;
        part.position += done;
        part.bytes = ESK_MIN(part.bytes - done, (uint64_t)READ_BYTES_MAX);
        err = read_part(collector, choice, piece->replica, &part, &buffer);
        const struct esk_slice bytes = esk_buffer_slice(&buffer);
        if (err == ESK_OK) {
            esk_batch_stream_feed(&stream, bytes);
        }
        if (err == ESK_OK && stream.fault == nullptr && bytes.size > 0) {
            err = esk_file_write(file, &bytes, 1, position + done, collector->error);
        }
    }
    esk_buffer_fini(&buffer);
    *is_intact = stream.fault == nullptr && stream.cursor.position == piece->part.bytes &&
                 stream.cursor.next_offset == piece->part.end_offset;
    if (err == ESK_OK && *is_intact) {
        ESK_LOG(collector->options.log, ESK_LOG_INFO, "copy-repaired",
                piece->extends ? "the chosen replica lacked its last records, which another has"
                               : "damaged records of the chosen replica are taken from another",
                esk_field_u64("group", choice->group_id),
                esk_field_u64("start", piece->part.start_offset),
                esk_field_u64("end", piece->part.end_offset),
                esk_field_text("source", collector->sources[piece->replica].folder));
    }
    return err;
}

/* --- Filling the holes --- */

/* Writes the piece into the run's file. Without a piece, only makes that file loadable. */
static enum esk_err patch_file(struct eski_collector *collector, struct eski_choice *choice,
                               const struct esk_run *run, const struct eski_piece *piece) {
    const struct esk_storage storage = storage_of(collector, choice, ESKI_COPY);
    struct esk_file *file;
    bool is_intact; /* The next audit finds out. */
    enum esk_err err = esk_run_file_mend(&storage, choice->group_id, run, &file, collector->error);
    if (err == ESK_OK && piece != nullptr) {
        err = copy_piece(collector, choice, piece, file, ESK_SEGMENT_HEADER_BYTES + run->position,
                         &is_intact);
    }
    err = err == ESK_OK ? esk_file_sync(file, collector->error) : err;
    esk_file_close(file);
    choice->is_patched = true;
    return err;
}

/* Fetches the source's sealed segment that the run lies in. */
static enum esk_err fetch_segment(struct eski_collector *collector, struct eski_choice *choice,
                                  size_t index, const struct esk_run *run) {
    const struct esk_storage source = storage_of(collector, choice, index);
    const struct esk_storage own = storage_of(collector, choice, ESKI_COPY);
    ESK_CLEANUP_FREE char *from = esk_run_path(&source, choice->group_id, run);
    ESK_CLEANUP_FREE char *to = esk_run_path(&own, choice->group_id, run);
    choice->is_patched = true; /* The start rebuilds the index. */
    return eski_file_fetch(collector, from, to);
}

/* Gives the copy the sealed segments of a source, of whose offsets it has none. */
static enum esk_err fetch_missing(struct eski_collector *collector, struct eski_choice *choice,
                                  const struct eski_restore_plan *plan, size_t index,
                                  struct esk_offset_set *present) {
    const struct esk_replica_audit *audit = choice->audits[index],
                                   *copy = choice->audits[ESKI_COPY];
    const uint64_t end_max = ESK_MIN(plan->replicas[index].superseded_offset, copy->written_end);
    enum esk_err err = ESK_OK;
    for (size_t first = 0, next; first < audit->run_count && err == ESK_OK; first = next) {
        const struct esk_run *run = &audit->runs[first];
        bool is_intact = true;
        for (next = first;
             next < audit->run_count && audit->runs[next].segment_offset == run->segment_offset;
             next++) {
            is_intact &= audit->runs[next].kind == ESK_RUN_SEGMENT;
        }
        const uint64_t end = audit->runs[next - 1].end_offset;
        if (is_intact && run->segment_offset < audit->end_segment_offset && end <= end_max &&
            end > copy->files_start &&
            esk_offset_set_count_in(present, run->start_offset, end) == 0) {
            esk_offset_set_add(present, run->start_offset, end);
            err = fetch_segment(collector, choice, index, run);
        }
    }
    return err;
}

static enum esk_err patch_copy(struct eski_collector *collector, struct eski_choice *choice) {
    const struct esk_replica_audit *copy = choice->audits[ESKI_COPY];
    struct eski_restore_plan plan;
    ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set present = {0};
    const struct esk_storage storage = storage_of(collector, choice, ESKI_COPY);
    bool lacks_segments = !copy->is_loadable;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < copy->run_count && err == ESK_OK; i++) {
        bool is_removed = false;
        if (esk_run_is_placeholder(&copy->runs[i])) {
            err = esk_placeholder_remove(&storage, choice->group_id, &copy->runs[i], &is_removed,
                                         collector->error);
        }
        if (is_removed) {
            lacks_segments = choice->is_patched = true;
            continue;
        }
        esk_offset_set_add(&present, copy->runs[i].start_offset, copy->runs[i].end_offset);
        if (esk_run_is_damage(&copy->runs[i])) {
            err = patch_file(collector, choice, &copy->runs[i], nullptr);
        }
    }
    eski_restore_plan_init(&plan, choice->audits);
    eski_restore_plan_build(&plan, ESKI_COPY, ~(UINT32_C(1) << ESKI_COPY), 0);
    const struct eski_piece *pieces = (const void *)plan.pieces.data;
    for (size_t i = 0; i < plan.pieces.size / sizeof(*pieces) && err == ESK_OK; i++) {
        err = patch_file(collector, choice, &pieces[i].part, &pieces[i]);
    }
    for (size_t i = 0; i < collector->source_count && err == ESK_OK && lacks_segments; i++) {
        if (choice->audits[i] != nullptr && !plan.replicas[i].is_given_up) {
            err = fetch_missing(collector, choice, &plan, i, &present);
        }
    }
    eski_restore_plan_fini(&plan);
    return err;
}

enum esk_err eski_copies_patch(struct eski_collector *collector) {
    enum esk_err err = ESK_OK;
    esk_progress_begin("repairing the collected segments", 0);
    ESKI_CHOICES_EACH (choice, collector) {
        if (choice->audits[ESKI_COPY] != nullptr && err == ESK_OK) {
            err = patch_copy(collector, choice);
        }
    }
    esk_progress_end();
    return err;
}

/* --- Extending the logs, and noting what is left --- */

/* Returns the path of the group's name in the folder of the completions, which the caller frees. */
static char *completion_path(const struct eski_collector *collector,
                             const struct eski_choice *choice, const char *suffix) {
    return eski_parts_path(collector, ESKI_COMPLETIONS_FOLDER "/%016" PRIx64 "%s", choice->group_id,
                           suffix);
}

static enum esk_err store_completion(struct eski_collector *collector,
                                     const struct eski_choice *choice,
                                     const struct eski_restore_plan *plan) {
    const struct eski_piece *pieces = (const void *)plan->pieces.data;
    char *path = completion_path(collector, choice, "");
    uint8_t head[16];
    uint64_t position = sizeof(head), epoch_max = 0;
    struct esk_file *file = nullptr;
    for (size_t i = 0; i < plan->pieces.size / sizeof(*pieces); i++) {
        epoch_max = ESK_MAX(epoch_max, pieces[i].part.epoch);
    }
    esk_store_u64(head, plan->log_start);
    esk_store_u64(head + 8, epoch_max);
    enum esk_err err = eski_collector_make_folders(collector, path);
    if (err == ESK_OK) {
        err = esk_file_open(collector->platform, path,
                            ESK_FILE_WRITE | ESK_FILE_CREATE | ESK_FILE_EXCLUSIVE, &file,
                            collector->error);
    }
    if (err == ESK_OK) {
        err = esk_file_write(file, &(struct esk_slice){head, position}, 1, 0, collector->error);
    }
    for (size_t i = 0; i < plan->pieces.size / sizeof(*pieces) && err == ESK_OK; i++) {
        bool is_intact;
        err = copy_piece(collector, choice, &pieces[i], file, position, &is_intact);
        if (err == ESK_OK && !is_intact) {
            err = esk_fail(collector->error, ESK_ERR_CONFLICT,
                           "the records of Raft group %" PRIu64 " in %s have changed since they "
                           "were verified; check that disk, and repeat the command",
                           choice->group_id, collector->sources[pieces[i].replica].folder);
        }
        position += pieces[i].part.bytes;
    }
    err = err == ESK_OK ? esk_file_sync(file, collector->error) : err;
    esk_file_close(file);
    free(path);
    return err;
}

/* The merge replaces the journals, which may have records that do not fit the chosen log. */
static enum esk_err preserve_own_journal(struct eski_collector *collector, uint32_t shard) {
    const struct eski_source *own = &collector->sources[ESKI_OWN];
    ESK_CLEANUP_FREE char *folder = eski_layout_journal(own->folder, own->layout.layout, shard);
    ESK_CLEANUP_FREE char *target = esk_text_format("%s/lost/journal-%u-%" PRId64, own->folder,
                                                    shard, esk_wall_ms(collector->platform));
    const struct esk_journal_options options = {
        .platform = collector->platform, .folder = folder, .shard = shard};
    struct esk_journal_recovery *recovery = nullptr;
    enum esk_err err = eski_collector_make_folders(collector, target);
    err = err ? err : esk_journal_recover(&options, &recovery, collector->error);
    err = err ? err : esk_journal_recovery_preserve(recovery, target, collector->error);
    esk_journal_recovery_destroy(recovery);
    return err;
}

/* Returns whether the source has records that the log lacks. */
static bool note_left(struct eski_collector *collector, const struct eski_restore_plan *plan,
                      size_t index) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer left = {0};
    eski_restore_plan_list_left(plan, index, &left);
    const struct eski_record_range *ranges = (const void *)left.data;
    for (size_t i = 0; i < left.size / sizeof(*ranges); i++) {
        esk_plan_note(collector->options.plan,
                      "The offsets %" PRIu64 "-%" PRIu64 " of Raft group %" PRIu64
                      " in %s do not fit the log, and %s.",
                      ranges[i].start_offset, ranges[i].end_offset - 1, ranges[i].group_id,
                      collector->sources[index].folder,
                      index == ESKI_OWN ? "go to lost/" : "stay there");
    }
    return left.size > 0;
}

static enum esk_err complete_copy(struct eski_collector *collector,
                                  const struct eski_choice *choice, bool *has_left_own) {
    const struct esk_replica_audit *copy = choice->audits[ESKI_COPY];
    struct eski_restore_plan plan;
    bool is_damaged = !copy->is_loadable;
    eski_restore_plan_init(&plan, choice->audits);
    eski_restore_plan_build(&plan, ESKI_COPY, 0, ~(UINT32_C(1) << ESKI_COPY));
    /* A trim stays in effect if the replica that has stored it is passed over. */
    bool lacks_trim = choice->chosen != choice->best && copy->log_start < plan.log_start;
    enum esk_err err =
        plan.pieces.size > 0 || lacks_trim ? store_completion(collector, choice, &plan) : ESK_OK;
    for (size_t i = 0; i < collector->source_count; i++) {
        if (i != choice->chosen && note_left(collector, &plan, i)) {
            *has_left_own |= i == ESKI_OWN;
        }
    }
    eski_restore_plan_fini(&plan);
    for (size_t i = 0; i < copy->run_count; i++) {
        is_damaged |= esk_run_is_damage(&copy->runs[i]);
    }
    ESK_CLEANUP_FREE char *mark = completion_path(collector, choice, ESKI_DAMAGED_SUFFIX "/");
    return err == ESK_OK && is_damaged ? eski_collector_make_folders(collector, mark) : err;
}

enum esk_err eski_copies_complete(struct eski_collector *collector) {
    enum esk_err err = ESK_OK;
    bool has_left_own = false;
    esk_progress_begin("completing the collected logs", 0);
    ESKI_CHOICES_EACH (choice, collector) {
        err = err ? err : complete_copy(collector, choice, &has_left_own);
    }
    for (uint32_t i = 0; has_left_own && i < collector->sources[ESKI_OWN].layout.journal_count;
         i++) {
        err = err || collector->options.only_plans ? err : preserve_own_journal(collector, i);
    }
    /* Makes all new and removed names durable. */
    return err ? err : esk_path_sync_all(collector->platform, collector->folder, collector->error);
}
