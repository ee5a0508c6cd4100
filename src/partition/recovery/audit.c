/* SPDX-License-Identifier: Apache-2.0 */
/* Audits replicas without recovering them; see partition/audit.h. The journal's entries are
 * followed from each checkpoint, to find where a replay would put each batch. The segments must
 * hold the batches up to the checkpoint or the last batch reference, and later bytes are ignored.
 */
#include "partition/audit.h"

#include "base/min_max.h"
#include "partition/log/write/batch_reference.h"
#include "partition/producers/manifest.h"
#include "partition/producers/mirrored_state.h"
#include "partition/recovery/recovery.h"
#include "storage/incoming.h"
#include "tier/manifest.h"

#include <inttypes.h>
#include <stdlib.h>

struct replica {
    struct esk_replica_audit audit;
    const struct esk_raft_group_state *state;
    const char *groups_folder;
    uint64_t reference_index;
    struct esk_buffer written; /* The esk_segment_summary of each segment from the checkpoint on. */
    struct esk_buffer journal_runs;
    /* For esk_run_read: the bytes that are wanted from the journal, and where they go. */
    const struct esk_run *wanted;
    struct esk_buffer *out;
};

static struct replica replica_at_checkpoint(const struct esk_journal_recovery *recovery,
                                            const struct esk_raft_group_state *state) {
    const struct esk_checkpoint *checkpoint = &state->checkpoint;
    const struct esk_segment_summary active = {.base_offset = checkpoint->segment_offset,
                                               .end_offset = checkpoint->next_offset,
                                               .bytes = checkpoint->segment_bytes};
    struct replica replica = {.audit = {.group_id = state->group_id,
                                        .term = state->term,
                                        .last_term = checkpoint->applied_term,
                                        .last_index = checkpoint->applied_index,
                                        .log_start = checkpoint->log_start_offset,
                                        .written_end = checkpoint->next_offset,
                                        .committed_end = checkpoint->next_offset,
                                        .end_offset = checkpoint->next_offset,
                                        .end_segment_offset = checkpoint->segment_offset,
                                        .end_position = checkpoint->segment_bytes,
                                        .is_lost = state->voted_for == ESK_VOTE_LOST,
                                        .may_be_salvaged = esk_state_may_be_salvaged(state),
                                        .is_loadable = true},
                              .state = state,
                              .reference_index =
                                  esk_journal_recovery_reference_index(recovery, state->group_id)};
    esk_buffer_append(&replica.written, &active, sizeof(active));
    return replica;
}

static void replica_fini(struct replica *replica) {
    esk_buffer_fini(&replica->written);
    esk_buffer_fini(&replica->journal_runs);
}

/* --- Following the journal's entries --- */

static void begin_segment(struct esk_replica_audit *audit, uint64_t offset) {
    if (audit->end_segment_offset != offset) {
        audit->end_offset = audit->end_segment_offset = offset;
        audit->end_position = 0;
    }
}

/* Records that the segment file must reach the log's present end. */
static void mark_written(struct replica *replica) {
    struct esk_replica_audit *audit = &replica->audit;
    const struct esk_segment_summary segment = {.base_offset = audit->end_segment_offset,
                                                .end_offset = audit->end_offset,
                                                .bytes = audit->end_position};
    const struct esk_segment_summary *last =
        (const void *)(replica->written.data + replica->written.size - sizeof(segment));
    replica->written.size -= last->base_offset == segment.base_offset ? sizeof(segment) : 0;
    esk_buffer_append(&replica->written, &segment, sizeof(segment));
    audit->written_end = audit->end_offset;
}

static void copy_if_wanted(const struct replica *replica, struct esk_slice batch) {
    const struct esk_run *wanted = replica->wanted;
    uint64_t position = replica->audit.end_position;
    if (wanted == nullptr || wanted->segment_offset != replica->audit.end_segment_offset) {
        return;
    }
    uint64_t from = ESK_MAX(position, wanted->position);
    uint64_t to = ESK_MIN(position + batch.size, wanted->position + wanted->bytes);
    if (from < to) {
        esk_buffer_append(replica->out, batch.data + (from - position), to - from);
    }
}

static enum esk_err follow_batch(struct replica *replica, const struct esk_entry *entry,
                                 struct esk_error *error) {
    struct esk_replica_audit *audit = &replica->audit;
    struct eski_batch_reference reference = {.kind = entry->kind};
    struct esk_batch_header header;
    bool is_reference = entry->kind == ESK_ENTRY_BATCH_REFERENCE;
    enum esk_err err = is_reference ? eski_batch_reference_decode(entry->payload, &reference, error)
                                    : esk_batch_parse(entry->payload, &header, error);
    if (err != ESK_OK) {
        return err;
    }
    if (is_reference) {
        ESK_ASSERT(esk_batch_parse_stored(reference.head.data, UINT32_MAX, &header) == nullptr);
    }
    if ((uint64_t)header.base_offset != audit->end_offset) { /* An empty log was moved. */
        begin_segment(audit, (uint64_t)header.base_offset);
    }
    if (!is_reference) {
        esk_runs_add_batch(&replica->journal_runs, ESK_RUN_JOURNAL, audit->end_segment_offset,
                           audit->end_position, &header);
        copy_if_wanted(replica, esk_slice(entry->payload.data, header.size_bytes));
    }
    audit->is_mirrored |= reference.kind == ESK_ENTRY_MIRRORED_BATCH;
    audit->end_offset = esk_batch_end_offset(&header);
    audit->end_position += header.size_bytes;
    if (entry->index <= replica->reference_index) {
        mark_written(replica);
    }
    return ESK_OK;
}

static enum esk_err follow_entry(void *by_group, uint64_t group_id, const struct esk_entry *entry,
                                 struct esk_error *error) {
    struct replica *replica = esk_u64_map_get(by_group, group_id);
    struct esk_reader reader = esk_reader(entry->payload);
    struct esk_manifest_entry change;
    enum esk_err err = ESK_OK;
    if (replica == nullptr) {
        return ESK_OK;
    }
    struct esk_replica_audit *audit = &replica->audit;
    if (esk_entry_has_batch(entry->kind) || entry->kind == ESK_ENTRY_BATCH_REFERENCE) {
        err = follow_batch(replica, entry, error);
    } else if (entry->kind == ESK_ENTRY_SEGMENT_ROLL) {
        begin_segment(audit, esk_read_u64(&reader));
    } else if (entry->kind == ESK_ENTRY_LOG_START) {
        uint64_t offset = esk_read_u64(&reader);
        audit->log_start = ESK_MAX(audit->log_start, ESK_MIN(offset, audit->end_offset));
    } else if (entry->kind == ESK_ENTRY_MANIFEST &&
               esk_manifest_entry_decode(entry->payload, &change, error) == ESK_OK &&
               change.verb == ESK_MANIFEST_RELEASED) {
        audit->files_start = ESK_MAX(audit->files_start, change.offset);
    }
    audit->is_mirrored |= entry->kind == ESK_ENTRY_MIRRORED_STATE;
    audit->may_be_salvaged = audit->is_lost && entry->index == replica->state->configuration.index;
    audit->last_term = entry->term;
    audit->last_index = entry->index;
    if (entry->index <= replica->state->commit_index) {
        audit->committed_end = audit->end_offset;
    }
    return err;
}

/* --- Verifying the files --- */

static void read_snapshot_parts(struct esk_replica_audit *audit, struct esk_slice payload) {
    struct esk_reader reader = esk_reader(payload);
    while (!reader.failed && esk_reader_left(&reader) > 0) {
        const struct esk_slice part = esk_read_bytes(&reader, esk_read_u32(&reader));
        struct eski_producers state = {0};
        struct esk_error ignored; /* The recovery reports a snapshot that it cannot decode. */
        uint8_t kind = part.size > 0 ? part.data[0] : 0;
        audit->is_mirrored |= kind == ESKI_COPY_KIND;
        if (kind == ESKI_MANIFEST_KIND && eski_manifest_decode(&state, part, &ignored) == ESK_OK) {
            /* A salvage also releases missing segments that no object may have. */
            const uint64_t listed =
                audit->is_lost ? eski_listed_end(state.manifest, 0) : UINT64_MAX;
            audit->files_start =
                ESK_MAX(audit->files_start, ESK_MIN(state.manifest->released_offset, listed));
        }
        esk_manifest_destroy(state.manifest);
    }
}

static enum esk_err audit_snapshot(struct replica *replica, const struct esk_storage *storage,
                                   bool has_records, struct esk_error *error) {
    uint64_t index = replica->state->checkpoint.snapshot_index;
    uint8_t *payload = nullptr;
    size_t size = 0;
    enum esk_err err = index > 0 ? esk_snapshot_load(storage, replica->audit.group_id, index,
                                                     &payload, &size, error)
                                 : ESK_OK;
    if (err == ESK_OK && has_records && size > 0) {
        read_snapshot_parts(&replica->audit, esk_slice(payload, size));
    }
    free(payload);
    replica->audit.is_loadable &= err == ESK_OK;
    return err == ESK_ERR_CORRUPT || err == ESK_ERR_NOT_FOUND || err == ESK_ERR_VERSION ? ESK_OK
                                                                                        : err;
}

static enum esk_err audit_segments(struct replica *replica, const struct esk_segment_audit *files,
                                   struct esk_error *error) {
    struct esk_replica_audit *audit = &replica->audit;
    const struct esk_segment_summary *written = (const void *)replica->written.data;
    audit->files_start = ESK_MAX(audit->files_start, audit->log_start);
    enum esk_err err = esk_sealed_segments_audit(files, audit->files_start, written->base_offset,
                                                 &audit->is_loadable, error);
    for (size_t i = 0; i < replica->written.size / sizeof(*written) && err == ESK_OK; i++) {
        err = written[i].bytes > 0 ? esk_segment_audit(files, &written[i], error) : ESK_OK;
    }
    return err;
}

static enum esk_err audit_files(const struct esk_journal_audit *request, struct replica *replica,
                                struct esk_error *error) {
    struct esk_replica_audit *audit = &replica->audit;
    struct esk_storage storage = {.platform = request->journal.platform,
                                  .folder = replica->groups_folder};
    const struct esk_storage incoming = esk_incoming_storage(&storage);
    struct esk_buffer runs = {0};
    const struct esk_segment_audit files = {&storage, audit->group_id, &runs, request->advance,
                                            .context = request->context};
    bool has_records = audit->group_id >= request->first_topic_group;
    uint64_t index = 0;
    enum esk_err err = has_records && replica->state->install_index != 0
                           ? esk_snapshot_newest(&incoming, audit->group_id, &index, error)
                           : ESK_OK;
    storage.is_incoming = audit->is_incoming = index != 0 && index == replica->state->install_index;
    err = err == ESK_OK ? audit_snapshot(replica, &storage, has_records, error) : err;
    err = err == ESK_OK && has_records ? audit_segments(replica, &files, error) : err;
    esk_buffer_append(&runs, replica->journal_runs.data, replica->journal_runs.size);
    audit->run_count = runs.size / sizeof(*audit->runs);
    audit->runs = esk_arena_alloc_array(request->arena, audit->run_count, sizeof(*audit->runs));
    for (size_t i = 0; i < audit->run_count; i++) {
        audit->runs[i] = ((const struct esk_run *)(const void *)runs.data)[i];
        /* No checksum covers an epoch, and a damaged one must not outrank the other replicas. */
        audit->runs[i].epoch = ESK_MIN(audit->runs[i].epoch, audit->term);
    }
    esk_buffer_fini(&runs);
    return err;
}

enum esk_err esk_journal_audit(const struct esk_journal_audit *request, struct esk_buffer *audits,
                               struct esk_error *error) {
    struct esk_journal_recovery *recovery;
    enum esk_err err = esk_journal_recover(&request->journal, &recovery, error);
    if (err != ESK_OK) {
        return err;
    }
    size_t count = 0, stored_count = esk_journal_recovery_count(recovery);
    struct replica *replicas = esk_alloc_zeroed(stored_count + 1, sizeof(*replicas));
    struct esk_u64_map by_group;
    esk_u64_map_init(&by_group);
    for (size_t i = 0; i < stored_count; i++) {
        const struct esk_raft_group_state *state = esk_journal_recovery_state(recovery, i);
        const char *folder = request->groups_folder_of(request->context, state->group_id);
        if (folder != nullptr) {
            replicas[count] = replica_at_checkpoint(recovery, state);
            replicas[count].groups_folder = folder;
            esk_u64_map_put(&by_group, state->group_id, &replicas[count++]);
        }
    }
    err = esk_journal_recovery_replay(recovery, UINT64_MAX, follow_entry, &by_group, error);
    for (size_t i = 0; i < count; i++) {
        err = err == ESK_OK ? audit_files(request, &replicas[i], error) : err;
        esk_buffer_append(audits, &replicas[i].audit, sizeof(replicas[i].audit));
        replica_fini(&replicas[i]);
    }
    esk_u64_map_fini(&by_group);
    free(replicas);
    esk_journal_recovery_destroy(recovery);
    return err;
}

/* --- Reading a run --- */

static enum esk_err read_from_journal(const struct esk_journal_options *journal, uint64_t group_id,
                                      const struct esk_run *part, struct esk_buffer *out,
                                      struct esk_error *error) {
    struct esk_journal_recovery *recovery;
    enum esk_err err = esk_journal_recover(journal, &recovery, error);
    if (err != ESK_OK) {
        return err;
    }
    const struct esk_raft_group_state *state = esk_journal_recovery_find(recovery, group_id);
    if (state != nullptr) {
        struct replica replica = replica_at_checkpoint(recovery, state);
        struct esk_u64_map by_group;
        replica.wanted = part;
        replica.out = out;
        esk_u64_map_init(&by_group);
        esk_u64_map_put(&by_group, group_id, &replica);
        err = esk_journal_recovery_replay(recovery, group_id, follow_entry, &by_group, error);
        esk_u64_map_fini(&by_group);
        replica_fini(&replica);
    }
    esk_journal_recovery_destroy(recovery);
    return err;
}

static enum esk_err read_from_segment(const struct esk_storage *storage, uint64_t group_id,
                                      const struct esk_run *part, struct esk_buffer *out,
                                      struct esk_error *error) {
    char *path = esk_run_path(storage, group_id, part);
    struct esk_file *file = nullptr;
    size_t got = 0;
    enum esk_err err = esk_file_open(storage->platform, path, ESK_FILE_READ, &file, error);
    if (err == ESK_OK) {
        err = esk_file_read(file, esk_buffer_grow(out, part->bytes), part->bytes,
                            ESK_SEGMENT_HEADER_BYTES + part->position, ESK_READ_FILL_UNREADABLE,
                            &got, error);
    }
    out->size += err == ESK_OK ? got : 0;
    esk_file_close(file);
    free(path);
    return err;
}

enum esk_err esk_run_read(const struct esk_journal_options *journal,
                          const struct esk_storage *storage, uint64_t group_id,
                          const struct esk_run *part, struct esk_buffer *out,
                          struct esk_error *error) {
    size_t old_size = out->size;
    enum esk_err err = part->kind == ESK_RUN_JOURNAL
                           ? read_from_journal(journal, group_id, part, out, error)
                           : read_from_segment(storage, group_id, part, out, error);
    if (err == ESK_OK && out->size - old_size != part->bytes) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "segment %" PRIu64 " of Raft group %" PRIu64 " has changed since it was "
                        "verified",
                        part->segment_offset, group_id);
    }
    return err;
}
