/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes the stored metadata of a classic group: its protocol, and its members with their
 * assignments, the leader first. The bytes, a header followed by the members, are the field
 * `roster` of the entry classic_stored (docs/internals/format-groups.md). Decoded values borrow
 * from the bytes. The functions are pure. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

#define ESK_MEMBER_PROTOCOLS_MAX 16 /* Real clients offer one to four. */

/* An assignment protocol that a member supports, with the metadata that the leader needs for it. */
struct esk_member_protocol {
    struct esk_slice name;
    struct esk_slice metadata;
};

struct esk_classic_metadata_head {
    struct esk_slice protocol_type;
    struct esk_slice protocol; /* Empty if the group has no members. */
    uint32_t member_count;
};

struct esk_classic_member_metadata {
    struct esk_slice id;
    struct esk_slice instance_id; /* nullptr data unless the member is static. */
    struct esk_slice client_id;
    struct esk_slice host;
    uint32_t session_timeout_ms;
    uint32_t rebalance_timeout_ms;
    uint32_t protocol_count;
    struct esk_member_protocol protocols[ESK_MEMBER_PROTOCOLS_MAX]; /* In order of preference. */
    struct esk_slice assignment;
};

void esk_classic_metadata_write_head(struct esk_buffer *out,
                                     const struct esk_classic_metadata_head *head);
void esk_classic_metadata_write_member(struct esk_buffer *out,
                                       const struct esk_classic_member_metadata *member);
/* Both decode the next part of the metadata, and mark the reader as failed if it is malformed. */
struct esk_classic_metadata_head esk_classic_metadata_read_head(struct esk_reader *reader);
void esk_classic_metadata_read_member(struct esk_reader *reader,
                                      struct esk_classic_member_metadata *member);

/* Returns the member's protocol with this name, or nullptr if the member does not offer it. */
const struct esk_member_protocol *
esk_classic_metadata_protocol(const struct esk_classic_member_metadata *member,
                              struct esk_slice name);

/* Validates encoded metadata. Returns ESK_ERR_CORRUPT for a wrong length, an exceeded limit, a
 * duplicate id, or a member that does not support the group's protocol. */
enum esk_err esk_classic_metadata_check(struct esk_slice bytes, struct esk_error *error);
