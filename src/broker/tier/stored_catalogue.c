/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks which partitions the store's copy of the catalogue lists. A restore finds no others, so
 * only these may upload. The node that uploads the copy knows them, and the others download it. */
#include "broker/tier/stored_catalogue.h"
#include "broker/tier/tier_manager_private.h"

#include "base/counted_by.h"
#include "base/hash.h"
#include "base/time_units.h"

#include <stdlib.h>

struct listed_topic {
    struct esk_uuid uuid;
    uint32_t partition_count;
};

struct eski_listed {
    size_t count;
    struct listed_topic topics[] ESK_COUNTED_BY(count); /* Sorted by uuid. */
};

static int compare_uuids(const void *a, const void *b) {
    return memcmp(a, b, ESK_UUID_BYTES);
}

static size_t size_for(size_t count) {
    return sizeof(struct eski_listed) + count * sizeof(struct listed_topic);
}

struct eski_listed *eski_listed_collect(const struct esk_catalogue *catalogue) {
    struct eski_listed *listed = esk_alloc(size_for(catalogue->by_uuid.count));
    size_t position = 0;
    for (void *value; esk_map_next(&catalogue->by_uuid, &position, nullptr, &value);) {
        const struct esk_topic *topic = value;
        if (topic->config.tiered ||
            esk_tier_state_find(&catalogue->tier_state, topic->uuid) != nullptr) {
            const size_t index = listed->count++;
            listed->topics[index] = (struct listed_topic){topic->uuid, topic->groups.count};
        }
    }
    qsort(listed->topics, listed->count, sizeof(*listed->topics), compare_uuids);
    return listed;
}

uint32_t eski_listed_count(const struct eski_listed *listed, struct esk_uuid topic) {
    const struct listed_topic *row =
        listed != nullptr
            ? bsearch(&topic, listed->topics, listed->count, sizeof(*row), compare_uuids)
            : nullptr;
    return row != nullptr ? row->partition_count : 0;
}

void eski_listed_publish(struct eski_tier_manager *tier_manager, const struct eski_listed *listed) {
    size_t size = size_for(listed->count);
    tier_manager->listed_hash = esk_hash64(listed, size);
    for (uint32_t i = 0; i < tier_manager->shard0->broker->journal_count; i++) {
        struct eski_listed *copy = memcpy(esk_alloc(size), listed, size);
        free(atomic_exchange(&tier_manager->listed_copies[i].news, copy));
    }
}

const struct eski_listed *eski_listed_of(const struct esk_broker_shard *shard) {
    struct eski_listed_copy *copy = &shard->broker->tier_manager->listed_copies[shard->index];
    if (atomic_load(&copy->news) != nullptr) {
        free(copy->current);
        copy->current = atomic_exchange(&copy->news, nullptr);
    }
    return copy->current;
}

enum esk_err esk_stored_catalogue_fetch(struct esk_tier *tier, struct esk_uuid cluster,
                                        struct esk_stored_catalogue *stored,
                                        struct esk_error *error) {
    *stored = (struct esk_stored_catalogue){.cluster = cluster};
    esk_catalogue_init(&stored->catalogue, ESK_FIRST_OFFSET_GROUP);
    enum esk_err err =
        esk_tier_get_manifest(tier, esk_remote_cluster_path(cluster, ESK_REMOTE_CATALOGUE),
                              &stored->time_ms, &stored->entries, error);
    for (struct esk_reader reader = esk_reader(esk_buffer_slice(&stored->entries));
         err == ESK_OK && esk_reader_left(&reader) > 0;) {
        err = esk_catalogue_apply(&stored->catalogue,
                                  esk_read_bytes(&reader, esk_read_u32(&reader)), nullptr, error);
    }
    return err;
}

void esk_stored_catalogue_fini(struct esk_stored_catalogue *stored) {
    esk_catalogue_fini(&stored->catalogue);
    esk_buffer_fini(&stored->entries);
    *stored = (struct esk_stored_catalogue){0};
}

enum esk_err eski_listed_download(struct esk_tier *tier, struct esk_uuid cluster,
                                  struct eski_listed **listed, struct esk_error *error) {
    ESK_CLEANUP(esk_stored_catalogue_fini) struct esk_stored_catalogue stored = {0};
    enum esk_err err = esk_stored_catalogue_fetch(tier, cluster, &stored, error);
    *listed = err == ESK_OK ? eski_listed_collect(&stored.catalogue) : nullptr;
    return err;
}

enum esk_err eski_tier_manager_learn_listed(struct eski_tier_manager *tier_manager,
                                            const struct eski_catalogue_view *catalogue_view,
                                            struct esk_error *error) {
    struct esk_tier *tier = tier_manager->tier;
    const struct esk_remote_path path =
        esk_remote_cluster_path(catalogue_view->cluster, ESK_REMOTE_CATALOGUE);
    struct eski_listed *listed;
    uint64_t old_hash = tier_manager->listed_hash;
    enum esk_err err = eski_listed_download(tier, catalogue_view->cluster, &listed, error);
    if (err == ESK_OK) {
        eski_listed_publish(tier_manager, listed);
    }
    free(listed);
    tier_manager->learned_ns = esk_monotonic_ns(tier->platform);
    if (tier_manager->listed_hash != old_hash || tier_manager->unlisted_since_ns == 0) {
        tier_manager->unlisted_since_ns = tier_manager->learned_ns;
    }
    if (err != ESK_OK && err != ESK_ERR_NOT_FOUND) {
        return err;
    }
    uint64_t waited_ms =
        (tier_manager->learned_ns - tier_manager->unlisted_since_ns) / ESK_NS_PER_MS;
    return waited_ms <= tier->options.interval_ms + tier->options.timeout_ms
               ? ESK_OK
               : esk_fail(error, ESK_ERR_COLD_STORAGE,
                          "some partitions cannot upload, because %s does not list them; run esk "
                          "tier check on the catalogue's leader, and restart it if that passes",
                          path.text);
}
