/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes ES01 queries and their replies. A query is a request without records, such as
 * a describe or a commit. All share one layout, header fields
 * followed by an optional list of rows, and a table selects the fields of each opcode. Field values
 * are not validated here. */
#pragma once

#include "base/memory.h"
#include "wire/es01/protocol.h"

#define ESK_ES01_WATCHED_MAX 512
/* The size of the longest query: a member's commit with ESK_ES01_WATCHED_MAX rows and the maximum
 * number of topics, where all names have the maximum length. */
#define ESK_ES01_QUERY_BYTES_MAX                                                                   \
    (ESK_MEMBER_TOPICS_MAX * (2 + ESK_TOPIC_NAME_BYTES_MAX) + 2 * (2 + ESK_ID_BYTES_MAX) + 6 +     \
     ESK_ES01_WATCHED_MAX * 22)

#define ESK_ES01_ACKS_BYTES_MAX 32768 /* Of the acknowledgements in one take. */

enum esk_es01_member_status : uint8_t {
    ESK_ES01_MEMBER_OK = 0,
    ESK_ES01_MEMBER_REBALANCE_REQUIRED = 1,
    ESK_ES01_MEMBER_UNKNOWN = 2,
    ESK_ES01_MEMBER_HANDOVER = 3, /* Only in the reply to a sync. */
};

enum esk_es01_action : uint8_t {
    ESK_ES01_ACCEPT = 1,
    ESK_ES01_RELEASE = 2,
    ESK_ES01_REJECT = 3,
    ESK_ES01_RENEW = 4,
    ESK_ES01_POSTPONE = 5,
};
#define ESK_ES01_DELAY_NONE UINT32_MAX

/* A query or a reply. Fields that the opcode does not use are zero. Slices point into the
 * payload. */
struct esk_es01_query {
    enum esk_es01_opcode opcode; /* Has 0x80 set in a reply. */
    struct esk_slice topics[ESK_MEMBER_TOPICS_MAX];
    uint32_t topic_count;
    struct esk_slice group;
    struct esk_slice member_id; /* Empty if the member has no id yet. */
    uint64_t generation;
    uint64_t released_generation;
    uint64_t lease;
    uint32_t lease_ms;
    /* In a watch, how long the broker may wait for new records. In a join reply, the member's
     * session timeout. */
    uint32_t duration_ms;
    uint32_t max_records, max_bytes;
    enum esk_es01_action action;
    uint32_t delay_ms;
    struct esk_slice text; /* A client's name, or the reason in an ack. */
    struct esk_slice software;
    uint32_t partition_count;
    uint32_t partition;
    uint64_t offset;
    uint8_t partitioner; /* An enum esk_partitioner, or one of a later release. */
    enum esk_es01_member_status status;
    uint8_t job_state; /* An enum esk_job_state. */
    uint8_t attempts;
    int64_t next_attempt_ms;
    uint32_t ack_count;
    struct esk_slice acks; /* Encoded; see esk_es01_ack_read. */
    uint32_t row_count;
    const uint8_t *rows; /* The encoded rows; set by esk_es01_query_parse. */
};

struct esk_es01_row {
    uint16_t topic; /* An index into the query's topics. */
    uint32_t partition;
    uint64_t offset;
    uint64_t high_watermark;
    uint64_t topic_id;
};

/* Parses a payload. `opcode` must belong to a query or a reply. Returns ESK_ERR_INVALID unless the
 * payload has exactly that opcode's layout, and ESK_ERR_TOO_LARGE for more than
 * ESK_MEMBER_TOPICS_MAX topics. */
enum esk_err esk_es01_query_parse(enum esk_es01_opcode opcode, struct esk_slice payload,
                                  struct esk_es01_query *query, struct esk_error *error);
/* Returns a row of a parsed query. `number` must be below row_count. */
struct esk_es01_row esk_es01_query_row(const struct esk_es01_query *query, uint32_t number);

/* Reads the next of a parsed query's `acks`, which is an ack without its topic and group. */
void esk_es01_ack_read(struct esk_reader *acks, struct esk_es01_query *ack);

/* Appends the header fields. The caller must then append row_count rows. Strings must not exceed
 * 65,535 bytes. */
void esk_es01_query_write(const struct esk_es01_query *query, struct esk_buffer *out);
void esk_es01_row_write(enum esk_es01_opcode opcode, const struct esk_es01_row *row,
                        struct esk_buffer *out);
