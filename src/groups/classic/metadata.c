/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes classic metadata. Every count and length is a uvarint. */
#include "groups/classic/metadata.h"

#include "base/map.h"
#include "model/limits.h"

static void write_bytes(struct esk_buffer *out, struct esk_slice bytes) {
    esk_buffer_uvarint(out, bytes.size);
    esk_buffer_append(out, bytes.data, bytes.size);
}

static struct esk_slice read_bytes(struct esk_reader *reader) {
    return esk_read_bytes(reader, esk_read_uvarint(reader));
}

static uint32_t read_count(struct esk_reader *reader, uint32_t most) {
    uint32_t count = esk_read_uvarint32(reader);
    reader->failed |= count > most;
    return reader->failed ? 0 : count;
}

void esk_classic_metadata_write_head(struct esk_buffer *out,
                                     const struct esk_classic_metadata_head *head) {
    write_bytes(out, head->protocol_type);
    write_bytes(out, head->protocol);
    esk_buffer_uvarint(out, head->member_count);
}

struct esk_classic_metadata_head esk_classic_metadata_read_head(struct esk_reader *reader) {
    struct esk_classic_metadata_head head;
    head.protocol_type = read_bytes(reader);
    head.protocol = read_bytes(reader);
    head.member_count = read_count(reader, ESK_GROUP_MEMBERS_MAX);
    return head;
}

void esk_classic_metadata_write_member(struct esk_buffer *out,
                                       const struct esk_classic_member_metadata *member) {
    write_bytes(out, member->id);
    esk_buffer_uvarint(out, member->instance_id.data != nullptr);
    if (member->instance_id.data != nullptr) {
        write_bytes(out, member->instance_id);
    }
    write_bytes(out, member->client_id);
    write_bytes(out, member->host);
    esk_buffer_uvarint(out, member->session_timeout_ms);
    esk_buffer_uvarint(out, member->rebalance_timeout_ms);
    esk_buffer_uvarint(out, member->protocol_count);
    for (uint32_t i = 0; i < member->protocol_count; i++) {
        write_bytes(out, member->protocols[i].name);
        write_bytes(out, member->protocols[i].metadata);
    }
    write_bytes(out, member->assignment);
}

void esk_classic_metadata_read_member(struct esk_reader *reader,
                                      struct esk_classic_member_metadata *member) {
    member->id = read_bytes(reader);
    member->instance_id = read_count(reader, 1) == 1 ? read_bytes(reader) : esk_slice(nullptr, 0);
    member->client_id = read_bytes(reader);
    member->host = read_bytes(reader);
    member->session_timeout_ms = esk_read_uvarint32(reader);
    member->rebalance_timeout_ms = esk_read_uvarint32(reader);
    member->protocol_count = read_count(reader, ESK_MEMBER_PROTOCOLS_MAX);
    for (uint32_t i = 0; i < member->protocol_count; i++) {
        member->protocols[i].name = read_bytes(reader);
        member->protocols[i].metadata = read_bytes(reader);
    }
    member->assignment = read_bytes(reader);
}

const struct esk_member_protocol *
esk_classic_metadata_protocol(const struct esk_classic_member_metadata *member,
                              struct esk_slice name) {
    for (uint32_t i = 0; i < member->protocol_count; i++) {
        if (esk_slice_equal(member->protocols[i].name, name)) {
            return &member->protocols[i];
        }
    }
    return nullptr;
}

enum esk_err esk_classic_metadata_check(struct esk_slice bytes, struct esk_error *error) {
    struct esk_reader reader = esk_reader(bytes);
    struct esk_classic_metadata_head head = esk_classic_metadata_read_head(&reader);
    struct esk_map ids; /* Both maps are used as sets. */
    struct esk_map instances;
    esk_map_init(&ids);
    esk_map_init(&instances);
    bool is_sound = !reader.failed;
    for (uint32_t i = 0; is_sound && i < head.member_count; i++) {
        struct esk_classic_member_metadata member;
        esk_classic_metadata_read_member(&reader, &member);
        is_sound = !reader.failed && member.id.size > 0 &&
                   esk_classic_metadata_protocol(&member, head.protocol) != nullptr &&
                   esk_map_put(&ids, member.id, &head) == nullptr &&
                   (member.instance_id.data == nullptr ||
                    esk_map_put(&instances, member.instance_id, &head) == nullptr);
    }
    esk_map_fini(&ids);
    esk_map_fini(&instances);
    if (!is_sound || esk_reader_left(&reader) > 0) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "a classic group's metadata is truncated or inconsistent");
    }
    return ESK_OK;
}
