/* SPDX-License-Identifier: Apache-2.0 */
/* A copy is one block of memory: the struct, then its array of topics, then all strings. */
#include "queues/members.h"

size_t esk_queue_member_bytes(const struct esk_queue_member *member) {
    size_t bytes = sizeof *member + member->id.size + member->rack.size + member->client_id.size +
                   member->host.size;
    for (int32_t i = 0; i < member->topic_count; i++) {
        bytes += sizeof(struct esk_slice) + member->topics[i].size;
    }
    return bytes;
}

static struct esk_slice copy_text(struct esk_slice text, uint8_t **at) {
    if (text.data != nullptr) {
        text.data = memcpy(*at, text.data, text.size);
        *at += text.size;
    }
    return text;
}

struct esk_queue_member *esk_queue_member_copy(const struct esk_queue_member *member, void *room) {
    struct esk_queue_member *copy = room;
    struct esk_slice *topics = (void *)(copy + 1);
    uint8_t *at = (void *)(topics + member->topic_count);
    *copy = *member;
    copy->id = copy_text(member->id, &at);
    copy->rack = copy_text(member->rack, &at);
    copy->client_id = copy_text(member->client_id, &at);
    copy->host = copy_text(member->host, &at);
    copy->topics = topics;
    for (int32_t i = 0; i < member->topic_count; i++) {
        topics[i] = copy_text(member->topics[i], &at);
    }
    return copy;
}
