/* SPDX-License-Identifier: Apache-2.0 */
/* Uploads copies of the catalogue and the committed offsets, for restores. A copy is a sequence of
 * size-prefixed entries that recreate the state. API keys, group owners, members and nodes are not
 * copied. The catalogue's copy also has its next Raft group id and its revision, by which a
 * recovery tells whether the copy has known a backup's topics. These two entries need no feature
 * level: release 0.11 has both kinds in its snapshots, and its restore skips them. */
#include "broker/tier/tier_manager_private.h"

#include "base/hash.h"
#include "base/time_units.h"

#include <stdlib.h>

/* Unchanged copies are uploaded again this many times per delete_delay_ms (hourly by default),
 * since a delayed older PUT may have replaced them. */
#define REWRITES_PER_DELAY 24

static void append_if_restored(void *out, struct esk_slice payload) {
    if (esk_catalogue_kinds[payload.data[0]].is_restored ||
        payload.data[0] == ESK_CATALOGUE_NEXT_GROUP) {
        esk_buffer_u32(out, (uint32_t)payload.size);
        esk_buffer_append(out, payload.data, payload.size);
    }
}

struct catalogue_copy {
    struct esk_buffer bytes;
    size_t hashed_size; /* A new revision alone is not worth an upload. */
    struct eski_listed *listed;
};

static void encode_catalogue(struct esk_broker_shard *shard0, void *context) {
    struct catalogue_copy *copy = context;
    shard0->catalogue.machine.ops->snapshot(&shard0->catalogue.machine, append_if_restored,
                                            &copy->bytes);
    struct esk_block *revision = esk_catalogue_payload(
        &(struct esk_catalogue_change){.kind = ESK_CATALOGUE_REVISION_REACHED,
                                       .revision_reached = {shard0->catalogue.revision, 0}});
    copy->hashed_size = copy->bytes.size;
    esk_buffer_u32(&copy->bytes, (uint32_t)revision->size);
    esk_buffer_append(&copy->bytes, revision->data, revision->size);
    esk_block_release(revision);
    copy->listed = eski_listed_collect(&shard0->catalogue);
}

/* Uploads `bytes` unless the hash of their first hashed_size equals *hash, and frees them. */
static enum esk_err put_if_changed(struct esk_tier *tier, enum esk_tier_duty duty,
                                   struct esk_remote_path path, struct esk_buffer *bytes,
                                   size_t hashed_size, uint64_t *hash, struct esk_error *error) {
    uint64_t new_hash = esk_hash64(bytes->data, hashed_size);
    enum esk_err err = new_hash == *hash
                           ? ESK_OK
                           : esk_tier_put_manifest(tier, path, (uint64_t)esk_tier_stamp_ms(tier),
                                                   esk_buffer_slice(bytes), error);
    *hash = err == ESK_OK ? new_hash : 0;
    esk_buffer_fini(bytes);
    return esk_tier_record_duty(tier, duty, err);
}

static enum esk_err copy_commits(struct eski_tier_manager *tier_manager, struct esk_uuid cluster,
                                 struct esk_error *error) {
    struct esk_buffer bytes = {0};
    for (uint32_t i = 0; i < tier_manager->shard0->broker->options.offset_partitions; i++) {
        struct esk_arena arena;
        esk_arena_init(&arena, 0);
        struct eski_tier_rpc rpc = {
            .rpc = {.group_id = ESK_FIRST_OFFSET_GROUP + i, .arena = &arena},
            .request = ESKI_TIER_RPC_COMMITS};
        enum esk_err err = eski_tier_manager_call(tier_manager, &rpc, error);
        esk_buffer_append(&bytes, rpc.answer.data, rpc.answer.size);
        esk_arena_fini(&arena);
        if (err != ESK_OK) {
            esk_wrap(error, "copy the commits");
            esk_buffer_fini(&bytes);
            return err;
        }
    }
    return put_if_changed(tier_manager->tier, ESK_TIER_DUTY_COPY_COMMITS,
                          esk_remote_cluster_path(cluster, ESK_REMOTE_COMMITS), &bytes, bytes.size,
                          &tier_manager->commits_hash, error);
}

/* The view is taken before the catalogue is encoded, so the uploaded copy reflects every topic
 * creation and deletion in due_rows. */
enum esk_err eski_tier_manager_copy(struct eski_tier_manager *tier_manager,
                                    struct esk_error *error) {
    struct esk_tier *tier = tier_manager->tier;
    int64_t began_ms = esk_wall_ms(tier->platform);
    struct eski_catalogue_view catalogue_view = eski_tier_manager_view(tier_manager);
    tier_manager->copied_ns = esk_monotonic_ns(tier->platform);
    if ((tier_manager->copied_ns - tier_manager->rewritten_ns) / ESK_NS_PER_MS >
        tier->options.delete_delay_ms / REWRITES_PER_DELAY) {
        tier_manager->rewritten_ns = tier_manager->copied_ns;
        tier_manager->catalogue_hash = tier_manager->commits_hash = 0;
    }
    enum esk_err err = ESK_OK;
    if (tier_manager->catalogue_hash == 0 ||
        catalogue_view.revision != tier_manager->copied_revision) {
        struct catalogue_copy copy = {0};
        tier_manager->copied_revision = catalogue_view.revision;
        eski_tier_manager_run_in_loop(tier_manager, encode_catalogue, &copy);
        err = put_if_changed(tier, ESK_TIER_DUTY_COPY_CATALOGUE,
                             esk_remote_cluster_path(catalogue_view.cluster, ESK_REMOTE_CATALOGUE),
                             &copy.bytes, copy.hashed_size, &tier_manager->catalogue_hash, error);
        if (err == ESK_OK) {
            eski_listed_publish(tier_manager, copy.listed);
        }
        free(copy.listed);
    }
    const struct esk_tier_topic *rows = (const void *)catalogue_view.due_rows.data;
    for (size_t i = 0; i < catalogue_view.due_rows.size / sizeof(*rows) && err == ESK_OK; i++) {
        err = eski_tier_manager_set_row(tier_manager, rows[i], error);
    }
    if (err == ESK_OK) {
        err = copy_commits(tier_manager, catalogue_view.cluster, error);
    } else {
        /* The stored catalogue's topics still get their newest offsets. */
        (void)copy_commits(tier_manager, catalogue_view.cluster, &(struct esk_error){0});
    }
    if (err == ESK_OK) {
        atomic_store(&tier_manager->copied_ms, began_ms);
    }
    eski_catalogue_view_fini(&catalogue_view);
    return err;
}
