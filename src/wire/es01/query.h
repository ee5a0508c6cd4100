/* SPDX-License-Identifier: Apache-2.0 */
/* Queries: the requests that carry no records (describe, watch, commit, offsets, join, heartbeat,
 * leave), and their replies. All have one form, of which a table gives each opcode some parts: a
 * head of fields, then perhaps a list of rows. Values are not judged here. */
#ifndef ESK_WIRE_ES01_QUERY_H
#define ESK_WIRE_ES01_QUERY_H

#include "base/memory.h"
#include "wire/es01/protocol.h"

#define ESK_ES01_WATCHED_MAX 512
/* The longest query: a watch of that many rows, with the most and longest topics. */
#define ESK_ES01_QUERY_BYTES_MAX                                                                   \
    (ESK_MEMBER_TOPICS_MAX * (2 + ESK_TOPIC_NAME_BYTES_MAX) + 10 + ESK_ES01_WATCHED_MAX * 14)

enum esk_es01_member_status {
    ESK_ES01_MEMBER_OK = 0,
    ESK_ES01_MEMBER_REBALANCE_REQUIRED = 1,
    ESK_ES01_MEMBER_UNKNOWN = 2,
};

/* A query or a reply; fields that its opcode does not have are zero. Slices borrow. */
struct esk_es01_query {
    uint8_t opcode; /* a reply's has 0x80 set */
    struct esk_slice topics[ESK_MEMBER_TOPICS_MAX];
    uint32_t topic_count;
    struct esk_slice group;
    struct esk_slice member_id; /* empty: none yet */
    uint64_t generation;
    uint32_t duration_ms; /* watch: how long to wait. Reply to join: how long one may be silent */
    uint32_t partition;
    uint64_t offset;
    bool is_murmur2;
    uint8_t status; /* enum esk_es01_member_status */
    uint32_t row_count;
    const uint8_t *rows; /* set by parsing */
};

struct esk_es01_row {
    uint16_t topic; /* its place among the query's topics */
    uint32_t partition;
    uint64_t offset;
    uint64_t high_watermark;
};

/* The opcode is that of a query or of a reply. ESK_ERR_INVALID: the payload is not just that.
 * ESK_ERR_TOO_LARGE: more than ESK_MEMBER_TOPICS_MAX topics. */
enum esk_err esk_es01_query_parse(uint8_t opcode, struct esk_slice payload,
                                  struct esk_es01_query *query, struct esk_error *error);
/* Of one that was parsed; number is below its row_count. */
struct esk_es01_row esk_es01_query_row(const struct esk_es01_query *query, uint32_t number);

/* Appends the head; row_count rows are to follow. Texts have at most 65,535 bytes. */
void esk_es01_query_write(const struct esk_es01_query *query, struct esk_buffer *out);
void esk_es01_row_write(uint8_t opcode, const struct esk_es01_row *row, struct esk_buffer *out);

#endif
