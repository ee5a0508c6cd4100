/* SPDX-License-Identifier: Apache-2.0 */
/* The codec of inventories, and the order of replicas; see inventory.h. */
#include "broker/cluster/copies/inventory.h"

#include <stdckdint.h>

static bool is_valid_path(const struct eski_volume_file *file) {
    if (file->group_id == ESKI_INVENTORY_ALL_GROUPS && strcmp(file->path, "esker.meta") == 0) {
        return true;
    }
    const char *folder = file->group_id == ESKI_INVENTORY_ALL_GROUPS ? "journal/" : "groups/";
    return strncmp(file->path, folder, strlen(folder)) == 0 && strstr(file->path, "/.") == nullptr;
}

bool eski_inventory_serde(struct esk_serde *serde, struct eski_inventory *inventory) {
    ESK_SERDE_ARRAY(serde, inventory->members, inventory->member_count);
    for (size_t i = 0; i < inventory->member_count; i++) {
        ESK_SERDE(serde, inventory->members[i]);
    }
    ESK_SERDE_ARRAY(serde, inventory->replicas, inventory->replica_count);
    for (size_t i = 0; i < inventory->replica_count; i++) {
        struct eski_volume_replica *replica = &inventory->replicas[i];
        ESK_SERDE(serde, replica->group_id);
        ESK_SERDE(serde, replica->last_term);
        ESK_SERDE(serde, replica->last_index);
        ESK_SERDE(serde, replica->is_lost);
        ESK_SERDE(serde, replica->awaits_snapshot);
        ESK_SERDE(serde, replica->may_be_salvaged);
        ESK_SERDE(serde, replica->voter_count);
    }
    uint64_t position = 0;
    ESK_SERDE_ARRAY(serde, inventory->files, inventory->file_count);
    for (size_t i = 0; i < inventory->file_count; i++) {
        struct eski_volume_file *file = &inventory->files[i];
        esk_serde_text(serde, &file->path);
        ESK_SERDE(serde, file->group_id);
        ESK_SERDE(serde, file->size);
        file->position = position;
        bool overflows = ckd_add(&position, position, file->size);
        esk_serde_require(serde, !overflows && is_valid_path(file));
    }
    return !serde->in.failed;
}

bool eski_volume_replica_is_better(const struct eski_volume_replica *one,
                                   const struct eski_volume_replica *other) {
    if (one->awaits_snapshot != other->awaits_snapshot) {
        return other->awaits_snapshot;
    }
    if (one->last_term != other->last_term) {
        return one->last_term > other->last_term;
    }
    if (one->last_index != other->last_index) {
        return one->last_index > other->last_index;
    }
    return other->is_lost && !one->is_lost;
}

/* A majority has stored each committed entry, so an intact replica has it unless a majority is
 * salvaged. */
bool eski_salvaged_replica_is_needed(const struct eski_volume_replica *salvaged,
                                     uint32_t salvaged_count,
                                     const struct eski_volume_replica *intact) {
    return intact->awaits_snapshot ||
           (salvaged_count > salvaged->voter_count / 2 &&
            salvaged->last_index > intact->last_index && salvaged->last_term >= intact->last_term);
}
