/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the lost cluster's catalogue. A listing is used only to find the clusters, and everything
 * else comes from the uploaded copy. The copy is first applied to a scratch catalogue, so that
 * nothing invalid enters this cluster's catalogue. */
#include "broker/tier/restore_private.h"

#include <inttypes.h>

/* Downloads the catalogue copy of the cluster whose uuid is given as text. */
static enum esk_err get_catalogue(struct eski_restore *restore, const char *cluster) {
    struct esk_remote_path path = {0};
    uint64_t time_ms;
    esk_remote_path_append(&path, "%.*s" ESK_REMOTE_CATALOGUE, ESK_UUID_TEXT_BYTES - 1, cluster);
    enum esk_err err = esk_tier_get_manifest(restore->tier_manager->tier, path, &time_ms,
                                             &restore->entries, restore->error);
    restore->operation->copied_ms =
        err == ESK_OK ? (int64_t)time_ms : restore->operation->copied_ms;
    return err;
}

static bool is_unadopted(const struct esk_buffer *entries) {
    struct esk_catalogue stored;
    struct esk_error error;
    esk_catalogue_init(&stored, ESK_FIRST_OFFSET_GROUP);
    bool is_borrowed =
        eski_stored_catalogue_apply(&stored, esk_buffer_slice(entries), &error) == ESK_OK &&
        stored.tier_state.phase != ESK_TIER_STATE_OWN;
    esk_catalogue_fini(&stored);
    return is_borrowed;
}

/* Downloads the catalogue copy of the cluster `wanted` or, if `wanted` is empty, of the only other
 * cluster that has a copy. */
static enum esk_err choose_catalogue(struct eski_restore *restore, struct esk_slice wanted) {
    struct esk_tier *tier = restore->tier_manager->tier;
    const struct esk_remote_path own =
        esk_remote_cluster_path(restore->catalogue_view.cluster, "/");
    struct esk_buffer names = {0}, found = {0};
    size_t count = 0;
    enum esk_err err = esk_tier_list(tier, "", &names, restore->error);
    for (size_t at = 0; at < names.size && (!err || err == ESK_ERR_NOT_FOUND); at += sizeof(own)) {
        const char *name = (const char *)names.data + at;
        if (strlen(name) == ESK_UUID_TEXT_BYTES && strcmp(name, own.text) != 0 &&
            (wanted.size == 0 ||
             esk_slice_equal(wanted, esk_slice(name, ESK_UUID_TEXT_BYTES - 1))) &&
            (err = get_catalogue(restore, name)) == ESK_OK) {
            esk_buffer_format(&found, "%s%.22s (copied %" PRId64 " s ago%s)", count++ ? ", " : "",
                              name,
                              (esk_tier_stamp_ms(tier) - restore->operation->copied_ms) / 1000,
                              is_unadopted(&restore->entries) ? ", an unadopted restore" : "");
        }
    }
    err = err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
    if (err == ESK_OK && count == 0) {
        err = esk_fail(restore->error, ESK_ERR_NOT_FOUND,
                       "%s has no copy of %s cluster; check --tier and the cluster's id",
                       tier->options.store->location, wanted.size > 0 ? "that" : "another");
    } else if (err == ESK_OK && count > 1) {
        err = esk_fail(restore->error, ESK_ERR_INVALID,
                       "the store has several clusters; name one: %.*s", (int)found.size,
                       (const char *)found.data);
    }
    esk_buffer_fini(&names);
    esk_buffer_fini(&found);
    return err;
}

/* Collects the source and those of its ancestors that have claims in this store. An ancestor may
 * have been deleted by hand, or have used another store. */
static enum esk_err find_lineage(struct eski_restore *restore) {
    const struct esk_tier_state *tier_state = &restore->source.tier_state;
    struct esk_buffer claims = {0};
    enum esk_err err = ESK_OK;
    esk_buffer_append(&restore->lineage.clusters, tier_state->clusters.data, ESK_UUID_BYTES);
    for (size_t i = 1; i < eski_tier_state_cluster_count(tier_state) && err == ESK_OK; i++) {
        const struct esk_uuid cluster = eski_tier_state_cluster(tier_state, i);
        err = esk_tier_list(restore->tier_manager->tier,
                            esk_remote_cluster_path(cluster, ESK_STORE_CLAIMS).text, &claims,
                            restore->error);
        if (claims.size > 0) {
            esk_buffer_append(&restore->lineage.clusters, cluster.bytes, ESK_UUID_BYTES);
        }
    }
    esk_buffer_fini(&claims);
    return err;
}

enum esk_err eski_restore_read_source(struct eski_restore *restore) {
    const struct esk_tier_state *tier_state = &restore->catalogue_view.tier_state;
    bool goes_on = tier_state->phase != ESK_TIER_STATE_OWN && restore->operation->name.size == 0;
    enum esk_err err =
        goes_on
            ? get_catalogue(restore, esk_remote_cluster_path(
                                         eski_tier_state_cluster(tier_state, restore->ancestor), "")
                                         .text)
            : choose_catalogue(restore, restore->operation->name);
    if (err == ESK_OK) {
        err = eski_stored_catalogue_apply(&restore->source, esk_buffer_slice(&restore->entries),
                                          restore->error);
    }
    if (err == ESK_OK && restore->source.tier_state.clusters.size == 0) {
        return esk_fail(
            restore->error, ESK_ERR_CORRUPT,
            "the store's copy of the catalogue names no cluster, so it cannot be restored");
    }
    if (err == ESK_OK) {
        restore->operation->cluster = eski_tier_state_cluster(&restore->source.tier_state, 0);
        err = find_lineage(restore);
    }
    return err;
}

/* --- Importing catalogue entries --- */

static bool lacks_version(const struct esk_schemas *schemas,
                          const struct esk_catalogue_schema_version *version) {
    return esk_subject_version(esk_schemas_subject(schemas, version->subject), version->version,
                               true) == nullptr;
}

/* Returns whether this catalogue needs the source's entry, and adjusts the entry for the
 * restore. */
static bool fit_entry(const struct esk_catalogue *catalogue, struct esk_catalogue_change *entry) {
    const struct esk_schemas *schemas = &catalogue->schemas;
    switch (entry->kind) {
    case ESK_CATALOGUE_SCHEMA_VERSION:
        return lacks_version(schemas, &entry->schema_version);
    case ESK_CATALOGUE_SCHEMA_DELETED:
        return !entry->schema_deleted.permanent &&
               esk_subject_version(esk_schemas_subject(schemas, entry->schema_deleted.subject),
                                   entry->schema_deleted.version, false) != nullptr;
    case ESK_CATALOGUE_SCHEMA_NEXT_ID:
        entry->schema_next_id.next_id += ESK_RECOVERY_SCHEMA_ID_GAP;
        return entry->schema_next_id.next_id > schemas->next_id &&
               entry->schema_next_id.next_id <= INT32_MAX;
    case ESK_CATALOGUE_PRODUCER_IDS:
        entry->producer_ids = (struct esk_catalogue_producer_ids){
            entry->producer_ids.next_block + ESK_RECOVERY_PRODUCER_ID_GAP,
            catalogue->producers.next_id, catalogue->producers.end_id};
        return entry->producer_ids.next_block > catalogue->producers.next_block &&
               entry->producer_ids.next_block <= INT64_MAX;
    /* If the topic is deleted, this cluster's next catalogue upload restarts the deletion delay. */
    case ESK_CATALOGUE_TIER_TOPIC:
        entry->tier_topic.stage = ESK_TIERED_TOPIC_LISTED;
        return true;
    /* The restored topics need the source's defaults, such as its retention. */
    case ESK_CATALOGUE_BROKER_SETTINGS:
        return entry->broker_settings.node == ESK_WHOLE_CLUSTER;
    /* Other steps of the restore take these. */
    case ESK_CATALOGUE_TOPIC_DEFINED:
    case ESK_CATALOGUE_PARTITIONS_ADDED:
    case ESK_CATALOGUE_TOPIC_DELETED:
    case ESK_CATALOGUE_TIER_STATE:
        return false;
    default:
        return esk_catalogue_kinds[entry->kind].is_restored;
    }
}

struct taking {
    const struct esk_broker *broker;
    struct esk_slice payload;
};

static enum esk_err decide_taking(void *context, const struct esk_catalogue *catalogue,
                                  struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct taking *taking = context;
    enum esk_err err = esk_catalogue_decode(taking->payload, entry, error);
    if (err != ESK_OK || catalogue->tier_state.phase != ESK_TIER_STATE_RESTORING ||
        !fit_entry(catalogue, entry)) {
        entry->kind = 0;
    }
    return err;
}

enum esk_err eski_restore_registry(struct eski_restore *restore) {
    struct esk_reader reader = esk_reader(esk_buffer_slice(&restore->entries));
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && esk_reader_left(&reader) > 0) {
        struct taking taking = {restore->tier_manager->shard0->broker,
                                esk_read_bytes(&reader, esk_read_u32(&reader))};
        err =
            eski_tier_manager_change(restore->tier_manager, decide_taking, &taking, restore->error);
    }
    return err;
}
