/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and writes ES01 queries and replies, driven by a table of each opcode's fields. */
#include "wire/es01/query.h"

#include "base/assert.h"

/* The optional fields. The functions below have their order. */
enum part {
    TOPIC = 1 << 0,
    MORE_TOPICS = 1 << 1,
    GROUP = 1 << 2,
    MEMBER = 1 << 3,
    GENERATION = 1 << 4,
    DURATION = 1 << 5,
    PLACE = 1 << 6, /* partition and offset */
    PARTITIONER = 1 << 7,
    STATUS = 1 << 8,
    ROW_TOPIC = 1 << 9,
    ROW_PARTITION = 1 << 10,
    ROW_OFFSET = 1 << 11,
    ROW_END = 1 << 12,
    ROW_TOPIC_ID = 1 << 13,
    RELEASED = 1 << 14,
    LEASE = 1 << 15,
    LEASE_MS = 1 << 16,
    LIMITS = 1 << 17, /* max_records and max_bytes */
    ACTION = 1 << 18, /* action and delay_ms */
    TEXT = 1 << 19,
    SOFTWARE = 1 << 20,
    PARTITION_COUNT = 1 << 21,
    ACKS = 1 << 22,
    JOB_STATE = 1 << 23,
    ATTEMPTS = 1 << 24, /* attempts and next_attempt_ms */
    ONE_ACK = LEASE | LEASE_MS | ACTION | TEXT | ROW_PARTITION | ROW_OFFSET,
};

static const struct {
    uint32_t query;
    uint32_t reply;
} forms[] = {
    [ESK_ES01_DESCRIBE] = {TOPIC, PARTITIONER | ROW_OFFSET | ROW_END},
    [ESK_ES01_WATCH] = {TOPIC | MORE_TOPICS | DURATION | ROW_TOPIC | ROW_PARTITION | ROW_OFFSET,
                        ROW_END},
    [ESK_ES01_COMMIT] = {TOPIC | GROUP | PLACE, 0},
    [ESK_ES01_OFFSETS] = {TOPIC | GROUP, ROW_PARTITION | ROW_OFFSET},
    [ESK_ES01_JOIN] = {TOPIC | MORE_TOPICS | GROUP | MEMBER,
                       MEMBER | GENERATION | DURATION | ROW_TOPIC | ROW_PARTITION},
    [ESK_ES01_HEARTBEAT] = {GROUP | MEMBER | GENERATION, STATUS},
    [ESK_ES01_LEAVE] = {GROUP | MEMBER, 0},
    [ESK_ES01_LAYOUT] = {TOPIC, PARTITIONER | PARTITION_COUNT},
    [ESK_ES01_SYNC] = {TOPIC | MORE_TOPICS | GROUP | MEMBER | GENERATION | RELEASED,
                       STATUS | ROW_TOPIC_ID},
    [ESK_ES01_MEMBER_COMMIT] = {TOPIC | MORE_TOPICS | GROUP | MEMBER | ROW_TOPIC | ROW_PARTITION |
                                    ROW_OFFSET | ROW_TOPIC_ID,
                                0},
    [ESK_ES01_NAME] = {TEXT | SOFTWARE, 0},
    /* The jobs follow these fields of the reply. */
    [ESK_ES01_TAKE] = {TOPIC | GROUP | LEASE_MS | DURATION | LIMITS, LEASE | LEASE_MS},
    [ESK_ES01_ACK] = {TOPIC | GROUP | ONE_ACK, 0},
    /* The jobs and the errors follow these fields of the reply. */
    [ESK_ES01_ACK_AND_TAKE] = {TOPIC | GROUP | LEASE_MS | LIMITS | ACKS, LEASE | LEASE_MS},
    [ESK_ES01_JOB] = {TOPIC | GROUP | PLACE, JOB_STATE | ATTEMPTS},
    [ESK_ES01_CANCEL] = {TOPIC | GROUP | PLACE, JOB_STATE},
};

static unsigned parts_of(enum esk_es01_opcode opcode) {
    uint8_t request = opcode & 0x7f;
    ESK_ASSERT(esk_es01_is_query(request));
    return opcode == request ? forms[request].query : forms[request].reply;
}

static size_t row_bytes(unsigned parts) {
    return (parts & ROW_TOPIC ? 2 : 0) + (parts & ROW_PARTITION ? 4 : 0) +
           (parts & ROW_OFFSET ? 8 : 0) + (parts & ROW_END ? 8 : 0) +
           (parts & ROW_TOPIC_ID ? 8 : 0);
}

/* --- Parsing a query or reply --- */

static struct esk_slice read_text(struct esk_reader *r) {
    return esk_read_bytes(r, esk_read_u16(r));
}

/* Reads the fields from the group to the rows. */
static void read_fields(unsigned parts, struct esk_reader *r, struct esk_es01_query *query) {
    query->group = parts & GROUP ? read_text(r) : esk_slice(nullptr, 0);
    query->member_id = parts & MEMBER ? read_text(r) : esk_slice(nullptr, 0);
    query->generation = parts & GENERATION ? esk_read_u64(r) : 0;
    query->released_generation = parts & RELEASED ? esk_read_u64(r) : 0;
    query->lease = parts & LEASE ? esk_read_u64(r) : 0;
    query->lease_ms = parts & LEASE_MS ? esk_read_u32(r) : 0;
    query->duration_ms = parts & DURATION ? esk_read_u32(r) : 0;
    query->max_records = parts & LIMITS ? esk_read_u32(r) : 0;
    query->max_bytes = parts & LIMITS ? esk_read_u32(r) : 0;
    query->action = parts & ACTION ? esk_read_u8(r) : 0;
    query->delay_ms = parts & ACTION ? esk_read_u32(r) : 0;
    query->text = parts & TEXT ? read_text(r) : esk_slice(nullptr, 0);
    query->software = parts & SOFTWARE ? read_text(r) : esk_slice(nullptr, 0);
    query->partition = parts & PLACE ? esk_read_u32(r) : 0;
    query->offset = parts & PLACE ? esk_read_u64(r) : 0;
    query->partitioner = parts & PARTITIONER ? esk_read_u8(r) : 0;
    query->status = parts & STATUS ? esk_read_u8(r) : 0;
    query->job_state = parts & JOB_STATE ? esk_read_u8(r) : 0;
    query->attempts = parts & ATTEMPTS ? esk_read_u8(r) : 0;
    query->next_attempt_ms = parts & ATTEMPTS ? esk_read_i64(r) : 0;
    query->partition_count = parts & PARTITION_COUNT ? esk_read_u32(r) : 0;
    query->row_count = row_bytes(parts) ? esk_read_u32(r) : 0;
    query->rows = esk_read_bytes(r, (uint64_t)query->row_count * row_bytes(parts)).data;
}

void esk_es01_ack_read(struct esk_reader *acks, struct esk_es01_query *ack) {
    *ack = (struct esk_es01_query){.opcode = ESK_ES01_ACK, .topic_count = 1};
    read_fields(ONE_ACK, acks, ack);
}

enum esk_err esk_es01_query_parse(enum esk_es01_opcode opcode, struct esk_slice payload,
                                  struct esk_es01_query *query, struct esk_error *error) {
    unsigned parts = parts_of(opcode);
    struct esk_reader r = esk_reader(payload);
    *query = (struct esk_es01_query){.opcode = opcode};
    if (parts & TOPIC) {
        query->topics[query->topic_count++] = read_text(&r);
    }
    uint32_t more = parts & MORE_TOPICS ? esk_read_u16(&r) : 0;
    if (more >= ESK_MEMBER_TOPICS_MAX) {
        return esk_fail(error, ESK_ERR_TOO_LARGE, "a request may name at most %d topics",
                        ESK_MEMBER_TOPICS_MAX);
    }
    for (uint32_t i = 0; i < more; i++) {
        query->topics[query->topic_count++] = read_text(&r);
    }
    read_fields(parts, &r, query);
    if (parts & ACKS) {
        query->ack_count = esk_read_u32(&r);
        query->acks = esk_slice(r.at, esk_reader_left(&r));
        for (uint32_t i = 0; i < query->ack_count && !r.failed; i++) {
            struct esk_es01_query ack;
            esk_es01_ack_read(&r, &ack);
        }
    }
    if (r.failed || esk_reader_left(&r) > 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the lengths do not fit the payload of opcode 0x%02x", opcode);
    }
    return ESK_OK;
}

struct esk_es01_row esk_es01_query_row(const struct esk_es01_query *query, uint32_t number) {
    ESK_ASSERT(number < query->row_count);
    unsigned parts = parts_of(query->opcode);
    size_t size = row_bytes(parts);
    struct esk_reader r = esk_reader(esk_slice(query->rows + number * size, size));
    struct esk_es01_row row;
    row.topic = parts & ROW_TOPIC ? esk_read_u16(&r) : 0;
    row.partition = parts & ROW_PARTITION ? esk_read_u32(&r) : 0;
    row.offset = parts & ROW_OFFSET ? esk_read_u64(&r) : 0;
    row.high_watermark = parts & ROW_END ? esk_read_u64(&r) : 0;
    row.topic_id = parts & ROW_TOPIC_ID ? esk_read_u64(&r) : 0;
    return row;
}

/* --- Writing a query or reply --- */

static void write_text(struct esk_slice text, struct esk_buffer *out) {
    ESK_ASSERT(text.size <= UINT16_MAX);
    esk_buffer_u16(out, (uint16_t)text.size);
    esk_buffer_append(out, text.data, text.size);
}

/* Writes the fields from the lease to the software. */
static void write_middle(const struct esk_es01_query *query, unsigned parts,
                         struct esk_buffer *out) {
    if (parts & LEASE) {
        esk_buffer_u64(out, query->lease);
    }
    if (parts & LEASE_MS) {
        esk_buffer_u32(out, query->lease_ms);
    }
    if (parts & DURATION) {
        esk_buffer_u32(out, query->duration_ms);
    }
    if (parts & LIMITS) {
        esk_buffer_u32(out, query->max_records);
        esk_buffer_u32(out, query->max_bytes);
    }
    if (parts & ACTION) {
        esk_buffer_u8(out, query->action);
        esk_buffer_u32(out, query->delay_ms);
    }
    if (parts & TEXT) {
        write_text(query->text, out);
    }
    if (parts & SOFTWARE) {
        write_text(query->software, out);
    }
}

void esk_es01_query_write(const struct esk_es01_query *query, struct esk_buffer *out) {
    unsigned parts = parts_of(query->opcode);
    if (parts & TOPIC) {
        ESK_ASSERT(query->topic_count > 0);
        write_text(query->topics[0], out);
    }
    if (parts & MORE_TOPICS) {
        esk_buffer_u16(out, (uint16_t)(query->topic_count - 1));
        for (uint32_t i = 1; i < query->topic_count; i++) {
            write_text(query->topics[i], out);
        }
    }
    if (parts & GROUP) {
        write_text(query->group, out);
    }
    if (parts & MEMBER) {
        write_text(query->member_id, out);
    }
    if (parts & GENERATION) {
        esk_buffer_u64(out, query->generation);
    }
    if (parts & RELEASED) {
        esk_buffer_u64(out, query->released_generation);
    }
    write_middle(query, parts, out);
    if (parts & PLACE) {
        esk_buffer_u32(out, query->partition);
        esk_buffer_u64(out, query->offset);
    }
    if (parts & PARTITIONER) {
        esk_buffer_u8(out, query->partitioner);
    }
    if (parts & STATUS) {
        esk_buffer_u8(out, query->status);
    }
    if (parts & JOB_STATE) {
        esk_buffer_u8(out, query->job_state);
    }
    if (parts & ATTEMPTS) {
        esk_buffer_u8(out, query->attempts);
        esk_buffer_u64(out, (uint64_t)query->next_attempt_ms);
    }
    if (parts & PARTITION_COUNT) {
        esk_buffer_u32(out, query->partition_count);
    }
    if (row_bytes(parts)) {
        esk_buffer_u32(out, query->row_count);
    }
    if (parts & ACKS) {
        esk_buffer_u32(out, query->ack_count);
        esk_buffer_append(out, query->acks.data, query->acks.size);
    }
}

void esk_es01_row_write(enum esk_es01_opcode opcode, const struct esk_es01_row *row,
                        struct esk_buffer *out) {
    unsigned parts = parts_of(opcode);
    if (parts & ROW_TOPIC) {
        esk_buffer_u16(out, row->topic);
    }
    if (parts & ROW_PARTITION) {
        esk_buffer_u32(out, row->partition);
    }
    if (parts & ROW_OFFSET) {
        esk_buffer_u64(out, row->offset);
    }
    if (parts & ROW_END) {
        esk_buffer_u64(out, row->high_watermark);
    }
    if (parts & ROW_TOPIC_ID) {
        esk_buffer_u64(out, row->topic_id);
    }
}
