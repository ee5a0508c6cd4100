/* SPDX-License-Identifier: Apache-2.0 */
#include "groups/offsets/staged.h"

#include "base/mutation.h"
#include "model/names.h"

#include <stdlib.h>

/* Returns the stage (one transaction's commits for one group) after `link`, or nullptr at the end.
 * Pass the list's head to get the first stage. */
static struct esk_staged_commits *stage_after(const struct esk_staged *staged,
                                              const struct esk_link *link) {
    return link->next == &staged->stages
               ? nullptr
               : ESK_CONTAINER(link->next, struct esk_staged_commits, link);
}
#define EACH_STAGE(stage, staged)                                                                  \
    for (struct esk_staged_commits * (stage) = stage_after(staged, &(staged)->stages);             \
         (stage) != nullptr; (stage) = stage_after(staged, &(stage)->link))

static bool is_of_group(const struct esk_staged_commits *stage, struct esk_slice group) {
    return esk_slice_equal(esk_slice(stage->group, stage->group_size), group);
}

static size_t bytes_of_stage(const struct esk_staged_commits *stage) {
    return sizeof(*stage) + stage->group_size + stage->commits.metadata_bytes +
           stage->commits.count * sizeof(struct esk_committed);
}

/* Frees the stage and returns the next stage. */
static struct esk_staged_commits *destroy_stage(struct esk_staged *staged,
                                                struct esk_staged_commits *stage) {
    struct esk_staged_commits *next = stage_after(staged, &stage->link);
    staged->bytes -= bytes_of_stage(stage);
    esk_list_remove(&stage->link);
    esk_commits_fini(&stage->commits);
    free(stage);
    return next;
}

void esk_staged_init(struct esk_staged *staged) {
    esk_list_init(&staged->stages);
    esk_participants_init(&staged->ended);
    staged->bytes = 0;
}

void esk_staged_fini(struct esk_staged *staged) {
    for (struct esk_staged_commits *stage = stage_after(staged, &staged->stages);
         stage != nullptr;) {
        stage = destroy_stage(staged, stage);
    }
    esk_participants_fini(&staged->ended);
}

/* --- Applying log entries to the staged commits --- */

static bool is_of_change(const struct esk_staged_commits *stage,
                         const struct esk_offsets_offsets_staged *change) {
    return stage->producer_id == change->producer_id && stage->serial == change->serial &&
           is_of_group(stage, change->group);
}

static void remove_commits(struct esk_staged *staged, struct esk_staged_commits *stage,
                           const struct esk_committed *named, size_t count) {
    staged->bytes -= bytes_of_stage(stage);
    esk_commits_remove(&stage->commits, named, count);
    staged->bytes += bytes_of_stage(stage);
}

/* Removes what the transaction has staged for these partitions before, so that its stages need no
 * more memory than a single one. */
static void forget_own(struct esk_staged *staged, const struct esk_offsets_offsets_staged *change,
                       const struct esk_committed *named, size_t count) {
    for (struct esk_staged_commits *stage = stage_after(staged, &staged->stages);
         stage != nullptr;) {
        bool is_own = is_of_change(stage, change);
        if (is_own) {
            remove_commits(staged, stage, named, count);
        }
        stage = is_own && stage->commits.count == 0 ? destroy_stage(staged, stage)
                                                    : stage_after(staged, &stage->link);
    }
}

static struct esk_staged_commits *obtain_stage(struct esk_staged *staged,
                                               const struct esk_offsets_offsets_staged *change,
                                               bool is_in_order) {
    struct esk_staged_commits *own = nullptr;
    EACH_STAGE(stage, staged) {
        if (is_of_change(stage, change) && (stage->is_in_order || !is_in_order)) {
            own = stage;
        } else if (is_in_order && is_of_group(stage, change->group)) {
            own = nullptr;
        }
    }
    if (own != nullptr) {
        return own;
    }
    struct esk_staged_commits *stage = esk_alloc_zeroed(1, sizeof(*stage) + change->group.size);
    stage->producer_id = change->producer_id;
    stage->serial = change->serial;
    stage->is_in_order = is_in_order;
    stage->group_size = change->group.size;
    memcpy(stage->group, change->group.data, change->group.size);
    esk_list_append(&staged->stages, &stage->link);
    staged->bytes += bytes_of_stage(stage);
    return stage;
}

static enum esk_err add_commits(struct esk_staged *staged,
                                const struct esk_offsets_offsets_staged *change, bool is_in_order,
                                struct esk_error *error) {
    struct esk_committed *changes = nullptr;
    size_t count;
    if (esk_id_check(change->group, "group", nullptr) != ESK_OK) {
        return esk_fail(error, ESK_ERR_CORRUPT, "a staged commit's group has no valid name");
    }
    enum esk_err err = esk_commits_decode(change->commits, &changes, &count, error);
    if (err == ESK_OK &&
        !esk_participants_have_ended(&staged->ended, change->producer_id, change->serial)) {
        if (is_in_order) {
            forget_own(staged, change, changes, count);
        }
        struct esk_staged_commits *stage = obtain_stage(staged, change, is_in_order);
        staged->bytes -= bytes_of_stage(stage);
        esk_commits_change(&stage->commits, changes, count);
        staged->bytes += bytes_of_stage(stage);
    }
    free(changes);
    return err;
}

enum esk_err esk_staged_add(struct esk_staged *staged, const struct esk_offsets_change *entry,
                            struct esk_error *error) {
    if (entry->kind == ESK_OFFSETS_OFFSETS_STAGED) {
        return add_commits(staged, &entry->offsets_staged, false, error);
    }
    const struct esk_offsets_offsets_staged_in_order *fields = &entry->offsets_staged_in_order;
    const struct esk_offsets_offsets_staged change = {fields->producer_id, fields->serial,
                                                      fields->group, fields->commits};
    return add_commits(staged, &change, true, error);
}

/* Of two transactions that commit a partition's offset, the one that wrote last wins. */
static void supersede_earlier(struct esk_staged *staged, const struct esk_staged_commits *winner) {
    for (struct esk_staged_commits *stage = stage_after(staged, &staged->stages);
         winner->is_in_order && stage != winner; stage = stage_after(staged, &stage->link)) {
        if (is_of_group(stage, esk_slice(winner->group, winner->group_size))) {
            remove_commits(staged, stage, winner->commits.items, winner->commits.count);
        }
    }
}

void esk_staged_end(struct esk_staged *staged, const struct esk_offsets_offsets_marked *change,
                    void (*commit)(struct esk_staged *staged,
                                   const struct esk_staged_commits *stage)) {
    if (esk_participants_have_ended(&staged->ended, change->producer_id, change->serial)) {
        return;
    }
    const struct esk_participant row = {.producer_id = change->producer_id,
                                        .serial = change->serial,
                                        .has_committed = change->commits,
                                        .changed_ms = change->time_ms};
    esk_participants_put(&staged->ended, &row);
    for (struct esk_staged_commits *stage = stage_after(staged, &staged->stages);
         stage != nullptr;) {
        bool ends = stage->producer_id == change->producer_id && stage->serial <= change->serial;
        if (ends && change->commits && stage->serial == change->serial) {
            supersede_earlier(staged, stage);
            commit(staged, stage);
        }
        stage = ends ? destroy_stage(staged, stage) : stage_after(staged, &stage->link);
    }
}

void esk_staged_drop_topic(struct esk_staged *staged, uint64_t topic) {
    EACH_STAGE(stage, staged) {
        staged->bytes -= bytes_of_stage(stage);
        esk_commits_drop_topic(&stage->commits, topic);
        staged->bytes += bytes_of_stage(stage);
    }
}

void esk_staged_drop_group(struct esk_staged *staged, struct esk_slice group) {
    for (struct esk_staged_commits *stage = stage_after(staged, &staged->stages);
         stage != nullptr;) {
        stage = is_of_group(stage, group) ? destroy_stage(staged, stage)
                                          : stage_after(staged, &stage->link);
    }
}

void esk_staged_drop_partitions(struct esk_staged *staged, struct esk_slice group,
                                const struct esk_committed *named, size_t count) {
    EACH_STAGE(stage, staged) {
        if (is_of_group(stage, group)) {
            remove_commits(staged, stage, named, count);
        }
    }
}

static struct esk_block *encode_change(const struct esk_offsets_change *change) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer payload = {0};
    esk_offsets_encode(&payload, change);
    return esk_block_copy(esk_buffer_slice(&payload));
}

struct esk_block *esk_staged_payload(uint64_t producer_id, uint64_t serial, struct esk_slice group,
                                     const struct esk_committed *changes, size_t count,
                                     bool is_in_order) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer bytes = {0};
    esk_commits_encode(changes, count, &bytes);
    const struct esk_offsets_change plain = {
        .kind = ESK_OFFSETS_OFFSETS_STAGED,
        .offsets_staged = {producer_id, serial, group, esk_buffer_slice(&bytes)},
    };
    const struct esk_offsets_change in_order = {
        .kind = ESK_OFFSETS_OFFSETS_STAGED_IN_ORDER,
        .offsets_staged_in_order = {producer_id, serial, group, esk_buffer_slice(&bytes)},
    };
    return encode_change(is_in_order ? &in_order : &plain);
}

struct esk_block *esk_staged_marker_payload(const struct esk_marker *marker, int64_t time_ms) {
    return encode_change(&(struct esk_offsets_change){
        .kind = ESK_OFFSETS_OFFSETS_MARKED,
        .offsets_marked = {marker->producer_id, marker->serial, marker->commits, time_ms},
    });
}

void esk_staged_snapshot(const struct esk_staged *staged,
                         void (*emit)(void *context, struct esk_slice payload), void *context) {
    ESK_PARTICIPANTS_EACH(row, &staged->ended.ended) {
        const struct esk_marker marker = {
            .producer_id = row->producer_id, .serial = row->serial, .commits = row->has_committed};
        struct esk_block *payload = esk_staged_marker_payload(&marker, row->changed_ms);
        emit(context, esk_slice(payload->data, payload->size));
        esk_block_release(payload);
    }
    EACH_STAGE(stage, staged) {
        struct esk_block *payload = esk_staged_payload(
            stage->producer_id, stage->serial, esk_slice(stage->group, stage->group_size),
            stage->commits.items, ESK_MUTATED(STAGED_NOT_IN_SNAPSHOT) ? 0 : stage->commits.count,
            stage->is_in_order);
        emit(context, esk_slice(payload->data, payload->size));
        esk_block_release(payload);
    }
}

/* --- Queries about the staged commits --- */

bool esk_staged_has_group(const struct esk_staged *staged, struct esk_slice group) {
    EACH_STAGE(stage, staged) {
        if (is_of_group(stage, group)) {
            return true;
        }
    }
    return false;
}

struct esk_commits esk_staged_overlay(const struct esk_staged *staged, struct esk_slice group,
                                      const struct esk_commits *commits) {
    struct esk_commits overlay = {0};
    esk_commits_change(&overlay, commits->items, commits->count);
    EACH_STAGE(stage, staged) {
        size_t count = is_of_group(stage, group) ? stage->commits.count : 0;
        esk_commits_change(&overlay, stage->commits.items, count);
        for (size_t i = 0; i < count; i++) {
            const struct esk_committed *commit = &stage->commits.items[i];
            size_t at = esk_commits_position(&overlay, commit->topic, commit->partition);
            overlay.items[at].offset = ESK_UNSTABLE_COMMIT;
            overlay.items[at].negative_offset = 0;
        }
    }
    return overlay;
}
