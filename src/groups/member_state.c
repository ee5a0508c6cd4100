/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes member states and group metadata, and looks up members that have a state. */
#include "groups/member_state.h"

#include "base/hash.h"
#include "base/serde.h"

#include <stdlib.h>

/* The memory charged per member state for the member's struct, its session and their map slots. */
#define MEMBER_STATE_OVERHEAD_BYTES 256

/* The fields up to the partitions that the member holds. */
static void serde_holdings(struct esk_serde *serde, struct esk_member_state *member_state) {
    esk_serde_view(serde, &member_state->name);
    ESK_SERDE(serde, member_state->group_protocol);
    ESK_SERDE(serde, member_state->epoch);
    ESK_SERDE(serde, member_state->known_epoch);
    ESK_SERDE(serde, member_state->loss_epoch);
    ESK_SERDE(serde, member_state->trusted_epoch);
    ESK_SERDE(serde, member_state->holds_target);
    ESK_SERDE(serde, member_state->has_left_temporarily);
    ESK_SERDE(serde, member_state->session_timeout_ms);
    ESK_SERDE(serde, member_state->rebalance_timeout_ms);
    esk_serde_view(serde, &member_state->assigned);
    esk_serde_view(serde, &member_state->revoking);
}

static void serde_member_state(struct esk_serde *serde, struct esk_member_state *member_state) {
    serde_holdings(serde, member_state);
    esk_serde_view(serde, &member_state->standby_target);
    for (size_t i = 0; i < ESK_ATTRIBUTE_COUNT; i++) {
        esk_serde_view(serde, &member_state->attributes[i]);
    }
    esk_serde_require(serde, member_state->group_protocol <= ESK_GROUP_PROTOCOL_STREAMS);
}

static void serde_group_metadata(struct esk_serde *serde,
                                 struct esk_group_metadata *group_metadata) {
    ESK_SERDE(serde, group_metadata->is_streams);
    ESK_SERDE(serde, group_metadata->assigns_ranges);
    ESK_SERDE(serde, group_metadata->topology_epoch);
    ESK_SERDE(serde, group_metadata->streams_status);
    ESK_SERDE(serde, group_metadata->first_join_ms);
    ESK_SERDE(serde, group_metadata->standby_count);
    ESK_SERDE(serde, group_metadata->endpoints_epoch);
    ESK_SERDE(serde, group_metadata->is_shutting_down);
    esk_serde_view(serde, &group_metadata->topology);
    esk_serde_view(serde, &group_metadata->layout);
    esk_serde_view(serde, &group_metadata->streams_status_text);
}

static struct esk_slice block_bytes(const struct esk_block *block) {
    return block == nullptr ? esk_slice("", 0) : esk_slice(block->data, block->size);
}

/* Returns a reference to a block with the buffer's bytes, reusing `old` if equal. Frees the
 * buffer. */
static struct esk_block *block_of(struct esk_buffer *bytes, struct esk_block *old) {
    struct esk_block *block = esk_slice_equal(esk_buffer_slice(bytes), block_bytes(old))
                                  ? esk_block_retain(old)
                                  : esk_block_copy(esk_buffer_slice(bytes));
    esk_buffer_fini(bytes);
    return block;
}

struct esk_block *esk_member_state_pack(const struct esk_member_state *member_state,
                                        struct esk_block *old) {
    struct esk_buffer bytes = {0};
    struct esk_member_state carried = *member_state;
    serde_member_state(&(struct esk_serde){.out = &bytes}, &carried);
    return block_of(&bytes, old);
}

struct esk_block *esk_group_metadata_pack(const struct esk_group_metadata *group_metadata,
                                          struct esk_block *old) {
    struct esk_buffer bytes = {0};
    struct esk_group_metadata carried = *group_metadata;
    serde_group_metadata(&(struct esk_serde){.out = &bytes}, &carried);
    return block_of(&bytes, old);
}

struct esk_member_state esk_member_state_of(const struct esk_group_member *member) {
    struct esk_member_state member_state = {0};
    if (member->member_state != nullptr) {
        serde_member_state(&(struct esk_serde){.in = esk_reader(block_bytes(member->member_state))},
                           &member_state);
    }
    return member_state;
}

void esk_member_state_holdings(const struct esk_group_member *member,
                               struct esk_member_state *member_state) {
    serde_holdings(&(struct esk_serde){.in = esk_reader(block_bytes(member->member_state))},
                   member_state);
}

struct esk_group_metadata esk_group_metadata_of(const struct esk_membership *membership) {
    struct esk_group_metadata group_metadata = {0};
    if (membership->group_metadata != nullptr) {
        serde_group_metadata(
            &(struct esk_serde){.in = esk_reader(block_bytes(membership->group_metadata))},
            &group_metadata);
    }
    return group_metadata;
}

/* --- Looking up members and their partitions --- */

uint64_t esk_member_state_preferred_id(struct esk_slice name) {
    return esk_hash64(name.data, name.size) | 1;
}

static bool has_name(const struct esk_group_member *member, struct esk_slice name) {
    struct esk_slice own;
    esk_serde_view(&(struct esk_serde){.in = esk_reader(block_bytes(member->member_state))}, &own);
    return own.size > 0 && esk_slice_equal(own, name);
}

uint32_t esk_member_state_find(const struct esk_membership *membership, struct esk_slice name) {
    uint32_t at = esk_membership_find(membership, esk_member_state_preferred_id(name));
    if (at < membership->member_count && has_name(&membership->members[at], name)) {
        return at;
    }
    /* Search linearly: a restarted static member has a new name but keeps its numeric id. */
    at = 0;
    while (at < membership->member_count && !has_name(&membership->members[at], name)) {
        at++;
    }
    return at;
}

struct esk_slice esk_membership_target_of(const struct esk_membership *membership,
                                          uint32_t position, struct esk_arena *arena) {
    const struct esk_group_member *member = &membership->members[position];
    struct esk_buffer heap = {0};
    for (uint32_t i = 0; i < member->topic_count; i++) {
        const struct esk_group_topic *topic = &membership->topics[member->topics[i]];
        for (uint32_t p = 0; p < topic->partition_count; p++) {
            if (topic->owners[p] == position) {
                esk_partition_set_add(&heap, topic->id, p);
            }
        }
    }
    return esk_partition_set_seal(&heap, arena);
}

struct esk_slice *esk_membership_targets(const struct esk_membership *membership,
                                         struct esk_arena *arena) {
    struct esk_slice *shares =
        esk_arena_alloc_array(arena, membership->member_count, sizeof(*shares));
    struct esk_buffer *heaps = esk_alloc_zeroed(membership->member_count, sizeof(*heaps));
    for (uint32_t t = 0; t < membership->topic_count; t++) {
        const struct esk_group_topic *topic = &membership->topics[t];
        for (uint32_t p = 0; p < topic->partition_count; p++) {
            if (topic->owners[p] != ESK_NO_OWNER) {
                esk_partition_set_add(&heaps[topic->owners[p]], topic->id, p);
            }
        }
    }
    for (uint32_t m = 0; m < membership->member_count; m++) {
        shares[m] = esk_partition_set_seal(&heaps[m], arena);
    }
    free(heaps);
    return shares;
}

uint16_t *esk_membership_owner(const struct esk_membership *membership, uint64_t topic_partition) {
    uint32_t at = esk_membership_topic(membership, esk_topic_partition_topic(topic_partition));
    return at < membership->topic_count && esk_topic_partition_index(topic_partition) <
                                               membership->topics[at].partition_count
               ? &membership->topics[at].owners[esk_topic_partition_index(topic_partition)]
               : nullptr;
}

size_t esk_member_states_bytes(const struct esk_membership *membership) {
    size_t bytes = block_bytes(membership->group_metadata).size;
    for (uint32_t m = 0; membership->group_metadata != nullptr && m < membership->member_count;
         m++) {
        const struct esk_group_member *member = &membership->members[m];
        bytes += MEMBER_STATE_OVERHEAD_BYTES + block_bytes(member->member_state).size;
    }
    return bytes;
}

/* --- encoding for log entries --- */

static struct esk_block *seek_member_state(const struct esk_membership *membership, uint32_t *at,
                                           uint64_t id) {
    const struct esk_group_member *member = esk_membership_seek(membership, at, id);
    return member != nullptr ? member->member_state : nullptr;
}

void esk_member_states_encode(const struct esk_membership *membership,
                              const struct esk_membership *before, struct esk_buffer *out) {
    for (uint32_t m = 0, at = 0; m < membership->member_count; m++) {
        const struct esk_group_member *member = &membership->members[m];
        if (member->member_state != seek_member_state(before, &at, member->id)) {
            esk_buffer_u64(out, member->id);
            esk_texts_add(out, block_bytes(member->member_state));
        }
    }
}

/* Reads the next of the encoded states if it belongs to the member, and otherwise returns nullptr
 * data. A malformed state makes the reader fail. */
static struct esk_slice read_state_of(struct esk_reader *reader, uint64_t id) {
    if (esk_reader_left(reader) < sizeof(id) || esk_load_u64(reader->at) != id) {
        return esk_slice(nullptr, 0);
    }
    (void)esk_read_u64(reader);
    const struct esk_slice given = esk_read_bytes(reader, esk_read_uvarint(reader));
    struct esk_serde serde = {.in = esk_reader(given)};
    serde_member_state(&serde, &(struct esk_member_state){0});
    reader->failed |= serde.in.failed;
    return given;
}

static bool are_states_sound(struct esk_slice member_states, struct esk_slice group_metadata,
                             const struct esk_membership *before,
                             const struct esk_membership *membership) {
    struct esk_serde serde = {.in = esk_reader(group_metadata.size > 0
                                                   ? group_metadata
                                                   : block_bytes(before->group_metadata))};
    serde_group_metadata(&serde, &(struct esk_group_metadata){0});
    struct esk_reader reader = esk_reader(member_states);
    for (uint32_t m = 0, at = 0; m < membership->member_count && !reader.failed; m++) {
        const uint64_t id = membership->members[m].id;
        if (read_state_of(&reader, id).size == 0 && seek_member_state(before, &at, id) == nullptr) {
            return false;
        }
    }
    return !serde.in.failed && !reader.failed && esk_reader_left(&reader) == 0;
}

/* Sets *block to a copy of `given`, or if that is empty moves *before to it. `before` may be
 * `block` itself, and may be nullptr if `given` is not empty. */
static void replace_block(struct esk_block **block, struct esk_slice given,
                          struct esk_block **before) {
    if (given.size > 0) {
        esk_block_release(*block);
        *block = esk_block_copy(given);
    } else if (block != before) {
        *block = *before;
        *before = nullptr;
    }
}

enum esk_err esk_member_states_decode(struct esk_slice member_states,
                                      struct esk_slice group_metadata,
                                      struct esk_membership *before,
                                      struct esk_membership *membership, struct esk_error *error) {
    if (!are_states_sound(member_states, group_metadata, before, membership)) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "a group's member states are truncated or do not match its members");
    }
    struct esk_reader reader = esk_reader(member_states);
    replace_block(&membership->group_metadata, group_metadata, &before->group_metadata);
    for (uint32_t m = 0, at = 0; m < membership->member_count; m++) {
        struct esk_group_member *member = &membership->members[m];
        struct esk_group_member *former = esk_membership_seek(before, &at, member->id);
        replace_block(&member->member_state, read_state_of(&reader, member->id),
                      former != nullptr ? &former->member_state : nullptr);
    }
    return ESK_OK;
}

/* --- Lists of strings --- */

void esk_texts_add(struct esk_buffer *list, struct esk_slice text) {
    esk_buffer_uvarint(list, text.size);
    esk_buffer_append(list, text.data, text.size);
}

bool esk_texts_next(struct esk_slice *list, struct esk_slice *text) {
    struct esk_reader reader = esk_reader(*list);
    *text = esk_read_bytes(&reader, esk_read_uvarint(&reader));
    *list = esk_read_bytes(&reader, esk_reader_left(&reader));
    return !reader.failed;
}
