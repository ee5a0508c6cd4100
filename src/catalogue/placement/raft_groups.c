/* SPDX-License-Identifier: Apache-2.0 */
/* The catalogue's Raft groups and their placements. Placements stay in their encoded form, about 15
 * bytes each, because every shard stores all of them. */
#include "catalogue/placement/raft_groups_private.h"

#include "catalogue/nodes/node_security.h"

#include <stdlib.h>

#define SNAPSHOT_PART_BYTES (64u << 10)

/* Returns how many id ranges begin at or before group_id. */
static size_t blocks_up_to(const struct esk_catalogue *catalogue, uint64_t group_id) {
    size_t low = 0, high = catalogue->block_count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (catalogue->blocks[middle].first <= group_id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

void eski_raft_group_block_add(struct esk_catalogue *catalogue, uint64_t first,
                               struct esk_topic *topic) {
    size_t at = blocks_up_to(catalogue, first);
    size_t count = catalogue->block_count++;
    if ((count & (count + 1)) == 0) { /* Doubles the capacity. */
        catalogue->blocks =
            esk_realloc(catalogue->blocks, 2 * (count + 1) * sizeof(*catalogue->blocks));
    }
    memmove(catalogue->blocks + at + 1, catalogue->blocks + at,
            (count - at) * sizeof(*catalogue->blocks));
    catalogue->blocks[at] = (struct esk_raft_group_block){first, topic};
}

/* Adds a stored placement to the loads of its nodes (sign 1), or takes it off them (sign -1). */
static void count_load(struct esk_catalogue *catalogue, const struct esk_block *stored, int sign) {
    struct esk_reader reader = esk_reader(esk_slice(stored->data, stored->size));
    struct esk_placement placement;
    ESK_ASSERT(esk_placement_read(&reader, &placement));
    for (uint32_t i = 0; i < placement.count; i++) {
        const struct esk_placed_replica *replica = &placement.replicas[i];
        struct esk_node_load *load = esk_u64_map_get(&catalogue->loads, replica->node);
        if (load == nullptr) {
            load = esk_alloc_zeroed(1, sizeof(*load));
            esk_u64_map_put(&catalogue->loads, replica->node, load);
        }
        load->held += (uint32_t)sign;
        load->replicas += replica->is_leaving ? 0 : (uint32_t)sign;
        load->leaders += i == 0 ? (uint32_t)sign : 0;
        if (load->held == 0) {
            free(esk_u64_map_remove(&catalogue->loads, replica->node));
        }
    }
}

/* Releases a stored placement and subtracts its load. `stored` may be nullptr. */
static void release_placement(struct esk_catalogue *catalogue, struct esk_block *stored) {
    if (stored != nullptr) {
        count_load(catalogue, stored, -1);
        esk_block_release(stored);
    }
}

struct esk_node_load esk_catalogue_node_load(const struct esk_catalogue *catalogue, uint32_t node) {
    const struct esk_node_load *stored = esk_u64_map_get(&catalogue->loads, node);
    struct esk_node_load load = stored != nullptr ? *stored : (struct esk_node_load){0};
    if (node == ESK_FIRST_NODE) { /* Groups without a stored placement are on the first node. */
        uint32_t unplaced = (uint32_t)(catalogue->first_topic_group + catalogue->partition_count -
                                       catalogue->placements.count);
        load.held += unplaced;
        load.replicas += unplaced;
        load.leaders += unplaced;
    }
    return load;
}

void eski_raft_group_blocks_remove(struct esk_catalogue *catalogue, const struct esk_topic *topic) {
    size_t kept = 0;
    for (size_t i = 0; i < catalogue->block_count; i++) {
        if (catalogue->blocks[i].topic != topic) {
            catalogue->blocks[kept++] = catalogue->blocks[i];
        }
    }
    catalogue->block_count = kept;
    for (uint32_t i = 0; i < topic->groups.count; i++) {
        release_placement(catalogue, esk_u64_map_remove(&catalogue->placements,
                                                        esk_partition_group(&topic->groups, i)));
    }
}

struct esk_topic *esk_catalogue_topic_of(const struct esk_catalogue *catalogue, uint64_t group_id) {
    size_t count = blocks_up_to(catalogue, group_id);
    struct esk_topic *topic = count > 0 ? catalogue->blocks[count - 1].topic : nullptr;
    uint32_t partition;
    return topic != nullptr && esk_group_partition(&topic->groups, group_id, &partition) ? topic
                                                                                         : nullptr;
}

bool esk_catalogue_has_raft_group(const struct esk_catalogue *catalogue, uint64_t group_id) {
    return group_id < catalogue->first_topic_group ||
           esk_catalogue_topic_of(catalogue, group_id) != nullptr;
}

uint64_t esk_catalogue_next_group(const struct esk_catalogue *catalogue, uint64_t group_id) {
    if (esk_catalogue_has_raft_group(catalogue, group_id + 1)) {
        return group_id + 1;
    }
    size_t next = blocks_up_to(catalogue, group_id);
    return next < catalogue->block_count ? catalogue->blocks[next].first : ESK_NO_GROUP;
}

struct esk_placement esk_catalogue_placement(const struct esk_catalogue *catalogue,
                                             uint64_t group_id) {
    struct esk_placement placement = {.group_id = group_id};
    const struct esk_block *stored = esk_u64_map_get(&catalogue->placements, group_id);
    if (stored != nullptr) {
        struct esk_reader reader = esk_reader(esk_slice(stored->data, stored->size));
        ESK_ASSERT(esk_placement_read(&reader, &placement));
    } else if (esk_catalogue_has_raft_group(catalogue, group_id)) {
        placement.is_initial = true;
        placement.replicas[placement.count++] =
            (struct esk_placed_replica){.node = ESK_FIRST_NODE, .votes = true};
    }
    return placement;
}

enum esk_err eski_placements_apply(struct esk_catalogue *catalogue, struct esk_slice placements,
                                   struct esk_error *error) {
    struct esk_reader reader = esk_reader(placements);
    struct esk_placement placement;
    for (const uint8_t *from = reader.at; esk_placement_read(&reader, &placement);
         from = reader.at) {
        if (!esk_catalogue_has_raft_group(catalogue, placement.group_id)) {
            reader.failed = true;
            break;
        }
        struct esk_block *stored = esk_block_copy(esk_slice(from, (size_t)(reader.at - from)));
        count_load(catalogue, stored, 1);
        release_placement(catalogue,
                          esk_u64_map_put(&catalogue->placements, placement.group_id, stored));
    }
    return reader.failed
               ? esk_fail(
                     error, ESK_ERR_CORRUPT,
                     "the catalogue entry is inconsistent: a Raft group's placement is invalid")
               : ESK_OK;
}

void eski_cluster_dissolve(struct esk_catalogue *catalogue) {
    size_t position = 0;
    void *stored;
    while (esk_u64_map_next(&catalogue->placements, &position, nullptr, &stored)) {
        release_placement(catalogue, stored);
    }
    esk_u64_map_fini(&catalogue->loads);
    esk_u64_map_fini(&catalogue->placements);
    esk_u64_map_init(&catalogue->placements);
    for (uint32_t i = 0; i < catalogue->nodes.count; i++) {
        esk_broker_settings_remove_node(&catalogue->broker_settings, catalogue->nodes.all[i].id);
    }
    esk_nodes_fini(&catalogue->nodes);
    esk_nodes_init(&catalogue->nodes);
}

/* --- Writing the cluster's nodes and placements to a snapshot --- */

static void emit_change(struct esk_catalogue_change change,
                        void (*emit)(void *context, struct esk_slice payload), void *context) {
    struct esk_block *payload = esk_catalogue_payload(&change);
    emit(context, esk_slice(payload->data, payload->size));
    esk_block_release(payload);
}

static void emit_placements(const struct esk_catalogue *catalogue,
                            void (*emit)(void *context, struct esk_slice payload), void *context) {
    struct esk_buffer part;
    esk_buffer_init(&part);
    size_t left = catalogue->placements.count;
    for (uint64_t id = 0; left > 0; id = esk_catalogue_next_group(catalogue, id)) {
        const struct esk_block *stored = esk_u64_map_get(&catalogue->placements, id);
        if (stored == nullptr) {
            continue;
        }
        esk_buffer_append(&part, stored->data, stored->size);
        if (--left == 0 || part.size >= SNAPSHOT_PART_BYTES) {
            emit_change((struct esk_catalogue_change){.kind = ESK_CATALOGUE_GROUPS_PLACED,
                                                      .groups_placed = {esk_buffer_slice(&part)}},
                        emit, context);
            part.size = 0;
        }
    }
    esk_buffer_fini(&part);
}

void eski_cluster_snapshot(const struct esk_catalogue *catalogue,
                           void (*emit)(void *context, struct esk_slice payload), void *context) {
    const struct esk_nodes *nodes = &catalogue->nodes;
    const struct esk_catalogue_change level = {.kind = ESK_CATALOGUE_LEVEL_RAISED,
                                               .level_raised = {nodes->level}};
    const struct esk_catalogue_change revision = {
        .kind = ESK_CATALOGUE_REVISION_REACHED,
        .revision_reached = {catalogue->revision, nodes->next_id}};
    if (nodes->level > 0) {
        emit_change(level, emit, context);
    }
    if (nodes->rebuild_after_ms > 0) {
        emit_change((struct esk_catalogue_change){.kind = ESK_CATALOGUE_CLUSTER_FOUNDED,
                                                  .cluster_founded = {nodes->rebuild_after_ms}},
                    emit, context);
    }
    for (uint32_t i = 0; i < nodes->count; i++) {
        emit_change(esk_node_description(&nodes->all[i]), emit, context);
        if (nodes->all[i].listeners[0] != '\0') {
            emit_change(esk_node_listeners_entry(nodes->all[i].id, nodes->all[i].listeners), emit,
                        context);
        }
        if (nodes->all[i].security != nullptr) {
            emit_change(
                esk_node_security_entry(nodes->all[i].id, esk_slice_text(nodes->all[i].security)),
                emit, context);
        }
        if (nodes->all[i].version != nullptr) {
            const struct esk_node *node = &nodes->all[i];
            emit_change(
                esk_node_version_entry(node->id, node->version, node->commit, node->memory_bytes),
                emit, context);
        }
        if (nodes->all[i].name != nullptr) {
            const struct esk_catalogue_change named = {
                .kind = ESK_CATALOGUE_NODE_NAMED,
                .node_named = {nodes->all[i].id, esk_slice_text(nodes->all[i].name)}};
            emit_change(named, emit, context);
        }
    }
    if (nodes->stop_reservation.node != 0) {
        emit_change((struct esk_catalogue_change){.kind = ESK_CATALOGUE_STOP_RESERVED,
                                                  .stop_reserved = nodes->stop_reservation},
                    emit, context);
    }
    emit_placements(catalogue, emit, context);
    if (catalogue->revision > 0) {
        emit_change(revision, emit, context);
    }
}
