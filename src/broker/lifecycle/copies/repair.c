/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies the collector's copy of each chosen replica, and adds the pieces that other volumes have
 * (restore_plan.h). A piece that fills a hole is written into its segment, over damaged bytes only,
 * and the copy is then verified again. The pieces that extend a log go into a file for merge.c.
 *
 * What each volume must set aside follows from the last audit of the copy, never from a plan. */
#include "broker/lifecycle/copies/collector_private.h"

#include "base/min_max.h"
#include "model/batch_cursor.h"

#include <inttypes.h>
#include <stdlib.h>

/* --- Verifying the copies --- */

struct verification {
    struct eski_collector *collector;
    size_t source;
};

static const char *folder_if_unverified(void *context, uint64_t group_id) {
    const struct verification *verification = context;
    const struct eski_collector *collector = verification->collector;
    const struct eski_choice *choice = esk_u64_map_get(&collector->choices, group_id);
    bool is_due = choice != nullptr && choice->chosen == verification->source &&
                  (choice->is_patched ||
                   (choice->chosen != ESKI_OWN && choice->audits[ESKI_COPY] == nullptr));
    return is_due ? collector->declaring->groups_folder : nullptr;
}

static enum esk_err verify_part(struct eski_collector *collector, size_t index) {
    const struct eski_source *source = &collector->sources[index];
    struct verification verification = {collector, index};
    struct eski_audits audits;
    bool has_any = false;
    ESKI_CHOICES_EACH (choice, collector) {
        has_any |= folder_if_unverified(&verification, choice->group_id) != nullptr;
    }
    if (!has_any) {
        return ESK_OK;
    }
    char *part = eski_part_folder(collector, source);
    const struct eski_audit_scope scope = {index == ESKI_OWN ? collector->declaring->folder : part,
                                           folder_if_unverified, &verification};
    esk_progress_begin("verifying the collected segments",
                       eski_inventory_segment_bytes(&source->inventory, &scope));
    enum esk_err err = eski_volume_audit(collector->declaring, &scope, &audits, collector->error);
    esk_progress_end();
    eski_choices_add_audits(collector, ESKI_COPY, &audits);
    free(part);
    return err;
}

enum esk_err eski_copies_verify(struct eski_collector *collector) {
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < collector->source_count && err == ESK_OK; i++) {
        err = verify_part(collector, i);
    }
    ESKI_CHOICES_EACH (choice, collector) {
        if (choice->audits[ESKI_COPY] == nullptr && choice->chosen == ESKI_OWN) {
            choice->audits[ESKI_COPY] = choice->audits[ESKI_OWN];
        } else if (choice->audits[ESKI_COPY] == nullptr && err == ESK_OK) {
            err = esk_fail(collector->error, ESK_ERR_CORRUPT,
                           "the journal that was fetched from node %u lacks Raft group %" PRIu64,
                           collector->sources[choice->chosen].node, choice->group_id);
        }
    }
    return err;
}

/* --- Copying pieces --- */

/* Returns a part of at most ESKI_COPY_READ_BYTES_MAX. `buffer` may hold the result. */
static enum esk_err read_part(struct eski_collector *collector, const struct eski_choice *choice,
                              size_t index, const struct esk_run *part, struct esk_buffer *buffer,
                              struct esk_slice *bytes) {
    const struct eski_declaring *declaring = collector->declaring;
    bool is_incoming = choice->audits[index]->is_incoming;
    if (index != ESKI_OWN && index != ESKI_COPY) {
        const struct eski_copy_request request = {.verb = ESKI_COPY_READ_RUN,
                                                  .position = part->position,
                                                  .size = part->bytes,
                                                  .group_id = choice->group_id,
                                                  .segment_offset = part->segment_offset,
                                                  .is_in_journal = part->kind == ESK_RUN_JOURNAL,
                                                  .is_incoming = is_incoming};
        *bytes = eski_collector_call(collector, collector->sources[index].peer, request);
        bytes->size = ESK_MIN(bytes->size, part->bytes);
        return ESK_OK;
    }
    const struct esk_storage storage = {.platform = declaring->platform,
                                        .folder = choice->holds_own ? declaring->held_folder
                                                                    : declaring->groups_folder,
                                        .is_incoming = is_incoming && !choice->holds_own};
    buffer->size = 0;
    enum esk_err err =
        eski_volume_read(declaring, &storage, choice->group_id, part, buffer, collector->error);
    *bytes = esk_buffer_slice(buffer);
    return err;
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
         done += ESKI_COPY_READ_BYTES_MAX) {
        struct esk_run part = piece->part;
        struct esk_slice bytes;
        part.position += done;
        part.bytes = ESK_MIN(part.bytes - done, (uint64_t)ESKI_COPY_READ_BYTES_MAX);
        err = read_part(collector, choice, piece->replica, &part, &buffer, &bytes);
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
        ESK_LOG(collector->declaring->port.options->log, ESK_LOG_INFO, "copy-repaired",
                piece->extends ? "the chosen replica lacked its last records, which another has"
                               : "damaged records of the chosen replica are taken from another",
                esk_field_u64("group", choice->group_id),
                esk_field_u64("start", piece->part.start_offset),
                esk_field_u64("end", piece->part.end_offset),
                esk_field_u64("node", collector->sources[piece->replica].node));
    }
    return err;
}

/* --- Filling the holes --- */

/* Writes the piece into the run's file. Without a piece, only makes that file loadable. */
static enum esk_err patch_file(struct eski_collector *collector, struct eski_choice *choice,
                               const struct esk_run *run, const struct eski_piece *piece) {
    const struct esk_storage storage = {.platform = collector->declaring->platform,
                                        .folder = collector->declaring->groups_folder,
                                        .is_incoming = choice->audits[ESKI_COPY]->is_incoming};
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

static enum esk_err patch_copy(struct eski_collector *collector, struct eski_choice *choice) {
    const struct esk_replica_audit *copy = choice->audits[ESKI_COPY];
    struct eski_restore_plan plan;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < copy->run_count && err == ESK_OK; i++) {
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

/* --- Extending the logs, and listing what is left --- */

/* Returns the path of the group's name in the folder of the completions, which the caller frees. */
static char *completion_path(const struct eski_collector *collector,
                             const struct eski_choice *choice, const char *suffix) {
    const struct eski_declaring *declaring = collector->declaring;
    return esk_text_format("%s/" ESKI_COLLECTED_PARTS_FOLDER "/%" PRIu64 "/" ESKI_COMPLETIONS_FOLDER
                           "/%016" PRIx64 "%s",
                           declaring->folder, declaring->layout.layout, choice->group_id, suffix);
}

static enum esk_err store_completion(struct eski_collector *collector,
                                     const struct eski_choice *choice,
                                     const struct eski_restore_plan *plan) {
    const struct eski_declaring *declaring = collector->declaring;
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
        err = esk_file_open(declaring->platform, path,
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
                           "the records of Raft group %" PRIu64 " on node %u have changed since "
                           "they were verified; check that node's disk, and restart all nodes",
                           choice->group_id, collector->sources[pieces[i].replica].node);
        }
        position += pieces[i].part.bytes;
    }
    err = err == ESK_OK ? esk_file_sync(file, collector->error) : err;
    esk_file_close(file);
    free(path);
    return err;
}

static enum esk_err complete_copy(struct eski_collector *collector,
                                  const struct eski_choice *choice) {
    struct eski_restore_plan plan;
    eski_restore_plan_init(&plan, choice->audits);
    eski_restore_plan_build(&plan, ESKI_COPY, 0, ~(UINT32_C(1) << ESKI_COPY));
    /* A trim stays in effect if the replica that has stored it is passed over. */
    bool lacks_trim =
        choice->chosen != choice->best && choice->audits[ESKI_COPY]->log_start < plan.log_start;
    enum esk_err err =
        plan.pieces.size > 0 || lacks_trim ? store_completion(collector, choice, &plan) : ESK_OK;
    for (size_t i = 0; i < collector->source_count; i++) {
        if (i != ESKI_OWN || choice->holds_own) {
            eski_restore_plan_list_left(&plan, i, &collector->sources[i].left);
        }
    }
    eski_restore_plan_fini(&plan);
    return err;
}

enum esk_err eski_copies_complete(struct eski_collector *collector) {
    const struct eski_declaring *declaring = collector->declaring;
    enum esk_err err = ESK_OK;
    esk_progress_begin("completing the collected logs", 0);
    ESKI_CHOICES_EACH (choice, collector) {
        if (choice->audits[ESKI_COPY] != nullptr && err == ESK_OK) {
            err = complete_copy(collector, choice);
        }
        if (eski_choice_is_uncertain(choice) && err == ESK_OK) {
            char *path = completion_path(collector, choice, ESKI_UNCERTAIN_SUFFIX "/");
            err = eski_collector_make_folders(collector, path);
            free(path);
        }
    }
    if (err == ESK_OK) { /* Makes all new and removed names durable. */
        err = esk_path_sync_all(declaring->platform, declaring->folder, collector->error);
    }
    esk_progress_end();
    return err;
}
