/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the payloads of an offset partition's entries; see offsets.h. */
#include "groups/offsets/offsets.h"

#include "groups/member_state.h"

static struct esk_block *payload_of(const struct esk_offsets_change *change) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer payload = {0};
    esk_offsets_encode(&payload, change);
    return esk_block_copy(esk_buffer_slice(&payload));
}

struct esk_block *esk_offsets_commit_payload(struct esk_slice group,
                                             const struct esk_committed *changes, size_t count) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer bytes = {0};
    esk_commits_encode(changes, count, &bytes);
    return payload_of(&(struct esk_offsets_change){
        .kind = ESK_OFFSETS_OFFSETS_COMMITTED,
        .offsets_committed = {group, esk_buffer_slice(&bytes)},
    });
}

struct esk_block *esk_offsets_copy_payload(struct esk_slice group,
                                           const struct esk_committed *changes, size_t count) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer bytes = {0};
    esk_commits_encode(changes, count, &bytes);
    return payload_of(&(struct esk_offsets_change){
        .kind = ESK_OFFSETS_OFFSETS_COPIED,
        .offsets_copied = {group, esk_buffer_slice(&bytes)},
    });
}

struct esk_block *esk_offsets_override_payload(struct esk_slice group,
                                               const struct esk_committed *changes, size_t count) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer bytes = {0};
    esk_commits_encode(changes, count, &bytes);
    return payload_of(&(struct esk_offsets_change){
        .kind = ESK_OFFSETS_OFFSETS_OVERRIDDEN,
        .offsets_overridden = {group, esk_buffer_slice(&bytes)},
    });
}

struct esk_block *esk_offsets_topic_started_payload(struct esk_slice group, bool is_queue,
                                                    uint64_t topic, uint32_t partition_count) {
    if (!is_queue) {
        return payload_of(&(struct esk_offsets_change){
            .kind = ESK_OFFSETS_CONSUMER_TOPIC_STARTED,
            .consumer_topic_started = {topic, partition_count, group},
        });
    }
    return payload_of(&(struct esk_offsets_change){
        .kind = ESK_OFFSETS_SHARE_TOPIC_STARTED,
        .share_topic_started = {topic, partition_count, group},
    });
}

struct esk_block *esk_offsets_classic_metadata_payload(struct esk_slice group, uint32_t generation,
                                                       int64_t time_ms,
                                                       struct esk_slice classic_metadata) {
    return payload_of(&(struct esk_offsets_change){
        .kind = ESK_OFFSETS_CLASSIC_STORED,
        .classic_stored = {generation, time_ms, group, classic_metadata},
    });
}

struct esk_block *esk_offsets_drop_payload(uint64_t topic) {
    return payload_of(&(struct esk_offsets_change){
        .kind = ESK_OFFSETS_TOPIC_DROPPED,
        .topic_dropped = {topic},
    });
}

struct esk_block *esk_offsets_named_drop_payload(uint64_t topic, struct esk_slice name) {
    return payload_of(&(struct esk_offsets_change){
        .kind = ESK_OFFSETS_NAMED_TOPIC_DROPPED,
        .named_topic_dropped = {topic, name, .is_awaited = true},
    });
}

struct esk_block *esk_offsets_assign_payload(struct esk_slice group, uint64_t generation,
                                             const struct esk_membership *membership) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer bytes = {0};
    esk_membership_encode(membership, &bytes);
    return payload_of(&(struct esk_offsets_change){
        .kind = ESK_OFFSETS_GROUP_ASSIGNED,
        .group_assigned = {generation, group, esk_buffer_slice(&bytes)},
    });
}

struct esk_block *esk_offsets_server_assigned_payload(struct esk_slice group, uint64_t generation,
                                                      int64_t time_ms,
                                                      const struct esk_membership *membership,
                                                      const struct esk_membership *before,
                                                      bool is_new_generation) {
    const struct esk_block *group_metadata = membership->group_metadata;
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer target = {0};
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer member_states = {0};
    if (is_new_generation) {
        esk_membership_encode(membership, &target);
    }
    esk_member_states_encode(membership, before, &member_states);
    return payload_of(&(struct esk_offsets_change){
        .kind = ESK_OFFSETS_SERVED_CHANGED,
        .served_changed = {generation, time_ms, group, esk_buffer_slice(&target),
                           esk_slice(group_metadata->data, group_metadata == before->group_metadata
                                                               ? 0
                                                               : group_metadata->size),
                           esk_buffer_slice(&member_states)},
    });
}

struct esk_block *esk_offsets_delete_payload(struct esk_slice group) {
    return payload_of(&(struct esk_offsets_change){
        .kind = ESK_OFFSETS_GROUP_DELETED,
        .group_deleted = {group},
    });
}

struct esk_block *esk_offsets_purge_payload(struct esk_slice group) {
    return payload_of(&(struct esk_offsets_change){
        .kind = ESK_OFFSETS_GROUP_PURGED,
        .group_purged = {group},
    });
}

struct esk_block *esk_offsets_reset_payload(uint64_t topic, const uint64_t *starts,
                                            uint32_t count) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer bytes = {0};
    for (uint32_t i = 0; i < count; i++) {
        esk_buffer_u64(&bytes, starts[i]);
    }
    return payload_of(&(struct esk_offsets_change){
        .kind = ESK_OFFSETS_COMMITS_RESET,
        .commits_reset = {topic, esk_buffer_slice(&bytes)},
    });
}

struct esk_block *esk_offsets_expiry_started_payload(int64_t time_ms) {
    return payload_of(&(struct esk_offsets_change){
        .kind = ESK_OFFSETS_EXPIRY_STARTED,
        .expiry_started = {time_ms},
    });
}

struct esk_block *esk_offsets_expired_payload(struct esk_slice group,
                                              const struct esk_committed *commits, size_t count) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer bytes = {0};
    esk_commits_encode(commits, count, &bytes);
    return payload_of(&(struct esk_offsets_change){
        .kind = ESK_OFFSETS_OFFSETS_EXPIRED,
        .offsets_expired = {group, esk_buffer_slice(&bytes)},
    });
}
