/* SPDX-License-Identifier: Apache-2.0 */
/* Builds a batch of catalogue changes; see change_batch.h. */
#include "broker/metadata/change_batch.h"

#include "base/hash.h"
#include "broker/core/broker_private.h"
#include "model/limits.h"

/* Every node applies a batch in one loop iteration, so a batch ends at either of these sizes, or
 * at ESK_BATCHED_CHANGES_MAX. */
#define BYTES_MAX (128u << 10)
#define PARTITIONS_MAX ESK_TOPIC_PARTITIONS_MAX

#define WHOLE_OBJECT UINT64_MAX

struct claim {
    uint64_t object; /* A hash. A collision only postpones a change. */
    uint64_t part;
};

bool esk_change_postpone(struct esk_change *change) {
    change->batch->is_postponed = change->batch->count > 0;
    return change->batch->is_postponed;
}

bool esk_change_postpone_at_limit(struct esk_change *change, uint64_t used, uint64_t max) {
    return used + change->batch->count >= max && esk_change_postpone(change);
}

static bool claim_part(struct esk_change_batch *batch, enum esk_claim_kind kind,
                       struct esk_slice name, uint64_t part) {
    const struct claim claim = {esk_hash64(name.data, name.size) + kind, part};
    const struct claim *earlier = (const void *)batch->claims.data;
    for (size_t i = 0; i < batch->claim_count; i++) {
        batch->is_postponed |=
            earlier[i].object == claim.object &&
            (earlier[i].part == part || earlier[i].part == WHOLE_OBJECT || part == WHOLE_OBJECT);
    }
    esk_buffer_append(&batch->claims, &claim, sizeof claim);
    return !batch->is_postponed;
}

bool esk_change_claim(struct esk_change *change, enum esk_claim_kind kind, struct esk_slice name) {
    return claim_part(change->batch, kind, name, WHOLE_OBJECT);
}

bool esk_change_claim_partition(struct esk_change *change, struct esk_slice topic,
                                uint32_t partition) {
    return claim_part(change->batch, ESK_CLAIM_TOPIC, topic, partition);
}

void esk_change_batch_copy_loads(const struct esk_change_batch *batch, struct esk_plan *plan) {
    for (uint32_t i = 0; i < plan->count; i++) {
        plan->nodes[i].held = batch->loads.nodes[i].held;
        plan->nodes[i].replicas = batch->loads.nodes[i].replicas;
        plan->nodes[i].leaders = batch->loads.nodes[i].leaders;
    }
}

uint32_t esk_change_batch_voter_count(const struct esk_change_batch *batch, uint64_t group_id) {
    const uint8_t *factor = esk_u64_map_get(&batch->factors, group_id);
    return factor != nullptr ? *factor : esk_plan_voter_count(batch->loads.catalogue, group_id);
}

void esk_change_batch_init(struct esk_change_batch *batch, const struct esk_catalogue *catalogue,
                           uint64_t proposal) {
    *batch = (struct esk_change_batch){.next_group = catalogue->next_group,
                                       .next_producer_id = catalogue->producers.next_id,
                                       .proposal = proposal};
    esk_plan_init(&batch->loads, catalogue);
}

static void count_placements(struct esk_change_batch *batch, struct esk_slice placements) {
    struct esk_reader reader = esk_reader(placements);
    for (struct esk_placement placement; esk_placement_read(&reader, &placement);) {
        esk_plan_assume(&batch->loads, &placement);
        if (placement.replication_factor != 0) {
            uint8_t *factor = esk_arena_alloc(&batch->arena, sizeof *factor);
            *factor = placement.replication_factor;
            esk_u64_map_put(&batch->factors, placement.group_id, factor);
        }
    }
}

void esk_change_batch_add(struct esk_change_batch *batch, const struct esk_catalogue_change *entry,
                          struct esk_slice placements) {
    struct claim *claims = (void *)batch->claims.data;
    for (; batch->claim_count < batch->claims.size / sizeof *claims; batch->claim_count++) {
        if (entry->kind != 0) {
            claims[batch->claim_count].part = WHOLE_OBJECT;
        }
    }
    count_placements(batch, placements);
    batch->count++;
    struct esk_buffer inner = {0};
    if (entry->kind != 0) {
        esk_catalogue_encode(&inner, entry);
    }
    const struct esk_catalogue_change revision = {
        .kind = ESK_CATALOGUE_REVISED,
        .revised = {.revision = batch->loads.catalogue->revision + batch->count,
                    .proposal = batch->proposal,
                    .change = esk_buffer_slice(&inner),
                    .placements = placements}};
    struct esk_buffer *payloads = &batch->payloads;
    esk_buffer_u32(payloads, 0);
    size_t start = payloads->size;
    esk_catalogue_encode(payloads, &revision);
    esk_store_u32(payloads->data + start - sizeof(uint32_t), (uint32_t)(payloads->size - start));
    esk_buffer_fini(&inner);
}

void esk_change_batch_omit(struct esk_change_batch *batch) {
    batch->claims.size = batch->claim_count * sizeof(struct claim);
}

bool esk_change_batch_is_full(const struct esk_change_batch *batch) {
    return batch->count >= ESK_BATCHED_CHANGES_MAX || batch->payloads.size >= BYTES_MAX ||
           batch->partition_count >= PARTITIONS_MAX;
}

struct esk_block *esk_change_batch_finish(struct esk_change_batch *batch) {
    const struct esk_slice payloads = esk_buffer_slice(&batch->payloads);
    struct esk_block *payload = nullptr;
    if (batch->count == 1) {
        payload = esk_block_copy(
            esk_slice(payloads.data + sizeof(uint32_t), payloads.size - sizeof(uint32_t)));
    } else if (batch->count > 1) {
        payload = esk_catalogue_payload(&(struct esk_catalogue_change){
            .kind = ESK_CATALOGUE_REVISED,
            .revised = {.revision = batch->loads.catalogue->revision + 1,
                        .proposal = batch->proposal,
                        .batch = payloads}});
    }
    esk_buffer_fini(&batch->claims);
    esk_buffer_fini(&batch->payloads);
    esk_u64_map_fini(&batch->factors);
    esk_arena_fini(&batch->arena);
    return payload;
}
