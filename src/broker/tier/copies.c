/* SPDX-License-Identifier: Apache-2.0 */
/* Copies of the catalogue and of the commits, for a restore: entries that make them anew, each
 * behind its size. Keys, owners, members and nodes stay at home. */
#include "broker/tier/archivist_private.h"

#include "base/hash.h"

#define REWRITES_PER_DELAY                                                                         \
    24 /* hourly though nothing changed: an older one may have landed late                         \
        */

static const bool is_copied[UINT8_MAX + 1] = {
    [ESK_CATALOGUE_TOPIC_DEFINED] = true,  [ESK_CATALOGUE_PARTITIONS_ADDED] = true,
    [ESK_CATALOGUE_TOPIC_DELETED] = true,  [ESK_CATALOGUE_PRODUCER_IDS] = true,
    [ESK_CATALOGUE_SCHEMA_VERSION] = true, [ESK_CATALOGUE_SCHEMA_DELETED] = true,
    [ESK_CATALOGUE_SCHEMA_NEXT_ID] = true, [ESK_CATALOGUE_SCHEMA_SETTINGS] = true,
    [ESK_CATALOGUE_GROUP_SETTINGS] = true, [ESK_CATALOGUE_TIER_STATE] = true,
    [ESK_CATALOGUE_TIER_TOPIC] = true,
};

static void append_if_copied(void *out, struct esk_slice payload) {
    if (is_copied[payload.data[0]]) {
        esk_buffer_u32(out, (uint32_t)payload.size);
        esk_buffer_append(out, payload.data, payload.size);
    }
}

static void encode_catalogue(struct esk_broker_shard *zero, void *out) {
    zero->catalogue.machine.ops->snapshot(&zero->catalogue.machine, append_if_copied, out);
}

/* Frees the bytes. */
static enum esk_err put_if_changed(struct esk_tier *tier, struct esk_cold_path path,
                                   struct esk_buffer *bytes, uint64_t *hash,
                                   struct esk_error *error) {
    uint64_t new_hash = esk_hash64(bytes->data, bytes->size);
    enum esk_err err = new_hash == *hash
                           ? ESK_OK
                           : esk_tier_put_copy(tier, path, (uint64_t)esk_tier_stamp_ms(tier),
                                               esk_buffer_slice(bytes), error);
    *hash = err == ESK_OK ? new_hash : 0;
    esk_buffer_fini(bytes);
    return err;
}

static enum esk_err copy_commits(struct eski_archivist *archivist, struct esk_uuid cluster,
                                 struct esk_error *error) {
    struct esk_buffer bytes = {0};
    for (uint32_t i = 0; i < archivist->zero->broker->options.offset_partitions; i++) {
        struct esk_arena arena;
        esk_arena_init(&arena, 0);
        struct eski_tier_ask ask = {
            .ask = {.group_id = ESK_FIRST_OFFSET_GROUP + i, .arena = &arena},
            .question = ESKI_ASK_COMMITS};
        enum esk_err err = eski_archivist_ask(archivist, &ask, error);
        esk_buffer_append(&bytes, ask.answer.data, ask.answer.size);
        esk_arena_fini(&arena);
        if (err != ESK_OK) {
            esk_wrap(error, "copy the commits");
            esk_buffer_fini(&bytes);
            return err;
        }
    }
    return put_if_changed(archivist->tier, esk_cold_cluster_path(cluster, ESK_COLD_COMMITS), &bytes,
                          &archivist->commits_hash, error);
}

/* The facts are older than the copy, so that has every topic that came by then, and none that went.
 */
enum esk_err eski_archivist_copy(struct eski_archivist *archivist, struct esk_error *error) {
    struct esk_tier *tier = archivist->tier;
    int64_t began_ms = esk_wall_ms(tier->platform);
    struct eski_facts facts = eski_archivist_facts(archivist);
    archivist->copied_ns = esk_monotonic_ns(tier->platform);
    if ((archivist->copied_ns - archivist->rewritten_ns) / ESK_TIER_NS_PER_MS >
        tier->options.delete_delay_ms / REWRITES_PER_DELAY) {
        archivist->rewritten_ns = archivist->copied_ns;
        archivist->catalogue_hash = archivist->commits_hash = 0;
    }
    enum esk_err err = esk_archive_check_settled(&facts.archive, error);
    if (err == ESK_OK &&
        (archivist->catalogue_hash == 0 || facts.revision != archivist->copied_revision)) {
        struct esk_buffer bytes = {0};
        archivist->copied_revision = facts.revision;
        eski_archivist_look(archivist, encode_catalogue, &bytes);
        err = put_if_changed(tier, esk_cold_cluster_path(facts.cluster, ESK_COLD_CATALOGUE), &bytes,
                             &archivist->catalogue_hash, error);
    }
    const struct esk_archived_topic *rows = (const void *)facts.due_rows.data;
    for (size_t i = 0; i < facts.due_rows.size / sizeof(*rows) && err == ESK_OK; i++) {
        err = eski_archivist_set_row(archivist, rows[i], error);
    }
    err = err == ESK_OK ? copy_commits(archivist, facts.cluster, error) : err;
    if (err == ESK_OK) {
        atomic_store(&archivist->copied_ms, began_ms);
    }
    eski_facts_fini(&facts);
    return err;
}
