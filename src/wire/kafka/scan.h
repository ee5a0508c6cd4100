/* SPDX-License-Identifier: Apache-2.0 */
/* Scans an encoded Kafka message and reports each part, with its byte range, to a visitor. It
 * builds no tree, so its memory does not grow with the message. It accepts exactly the messages
 * that esk_kafka_decode accepts, and additionally parses their records: batches and message sets,
 * including compressed ones.
 *
 * Callers typically scan once to validate, for which the visitor may be nullptr, and again to
 * print. Does no I/O and may run on any thread. */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "wire/kafka/schema.h"

/* The limit for one decompressed batch; a larger batch is rejected. */
#define ESK_KAFKA_INFLATED_BYTES_MAX (24U << 20)

enum esk_kafka_part {
    ESK_KAFKA_PART_FIELD,   /* a field of a message, header, batch or record */
    ESK_KAFKA_PART_ELEMENT, /* an element of an array */
    ESK_KAFKA_PART_LENGTH,  /* the length before an array's elements or before records */
    ESK_KAFKA_PART_PRESENT, /* the presence marker before a nullable struct */
    ESK_KAFKA_PART_TAGS,    /* the tagged section of a struct; a leaf if it is empty */
    ESK_KAFKA_PART_TAG,     /* one tagged field: its tag, its size and its value */
    ESK_KAFKA_PART_TAG_ID,
    ESK_KAFKA_PART_TAG_SIZE,
    ESK_KAFKA_PART_UNKNOWN, /* bytes of an unknown tagged field */
    ESK_KAFKA_PART_BATCH,   /* a batch of records */
    ESK_KAFKA_PART_RECORD,  /* a record in a batch */
    ESK_KAFKA_PART_HEADER,  /* a header of a record */
    ESK_KAFKA_PART_MESSAGE, /* an entry of a message set v0 or v1 */
    /* Compressed records. The children's positions are offsets in the decompressed data. */
    ESK_KAFKA_PART_INFLATED,
    ESK_KAFKA_PART_CONTROL, /* the decoded key or value of a control record */
    ESK_KAFKA_PART_PARTIAL, /* a truncated batch at the end of a fetch response */
    /* The remaining parts surround a message. They are reported by callers that scan whole
     * frames. */
    ESK_KAFKA_PART_ROOT,
    ESK_KAFKA_PART_FRAME,
    ESK_KAFKA_PART_FRAME_SIZE,
    ESK_KAFKA_PART_RPC_HEADER,
    ESK_KAFKA_PART_BODY,
    /* the int16 version or record type before a coordinator record or other non-RPC data */
    ESK_KAFKA_PART_PREFIX,
    ESK_KAFKA_PART_TRAILING, /* bytes after the body */
};

/* Extends enum esk_kafka_kind with the wire types that occur only in records. */
enum esk_kafka_record_kind {
    ESK_KAFKA_UVARINT = ESK_KAFKA_STRUCT + 1,
    ESK_KAFKA_VARINT,
    ESK_KAFKA_VARLONG,
    ESK_KAFKA_VARINT_STRING,
    ESK_KAFKA_VARINT_BYTES,
    ESK_KAFKA_RAW, /* bytes without a length prefix */
};

struct esk_kafka_scan_node {
    const struct esk_kafka_scan_node *parent; /* nullptr at the root */
    enum esk_kafka_part part;
    uint8_t kind; /* The value's enum esk_kafka_kind or enum esk_kafka_record_kind. */
    bool nullable;
    bool null;
    bool last;                           /* The node is its parent's last child. */
    bool inflated;                       /* `position` is an offset in the decompressed records. */
    const struct esk_kafka_field *field; /* nullptr for parts that are not defined fields. */
    const struct esk_kafka_op *op;       /* nullptr if the node does not come from a layout. */
    const struct esk_kafka_layout *layout; /* For a tagged section, the layout of its struct. */
    int64_t index;                         /* The index of an element, record or batch. */
    /* For a legacy message's Offset field, the absolute offset; `integer` may be relative. */
    int64_t offset;
    size_t position;
    /* The node's size in bytes. In open(), it is reliable only if the visitor sets `measure`. */
    size_t size;
    int64_t integer;        /* The value of a number, boolean, tag or length (-1 for null). */
    double real;            /* The value of a float64. */
    struct esk_slice bytes; /* The value of a string, bytes, UUID, records or unknown tag. */
};

struct esk_kafka_visitor {
    void *context;
    /* The scanner computes a node's size before open(), which costs a second pass over its
     * bytes. */
    bool measure;
    /* The scanner reports a records field as one value without parsing its batches. */
    bool opaque_records;
    void (*open)(void *context, const struct esk_kafka_scan_node *node);
    void (*close)(void *context, const struct esk_kafka_scan_node *node);
    void (*value)(void *context, const struct esk_kafka_scan_node *node);
    /* Reports an encoding that Kafka tolerates but that Kafka's clients never write. */
    void (*warn)(void *context, const struct esk_kafka_scan_node *parent,
                 const struct esk_kafka_field *field, size_t position, const char *text);
};

#define ESK_KAFKA_PROBLEM_BYTES 480

struct esk_kafka_scan {
    const uint8_t *start; /* Positions are relative to this address. */
    const uint8_t *at;
    const uint8_t *end;
    const struct esk_kafka_visitor *visitor; /* nullptr to validate only. */
    bool inflated;
    int64_t base_offset;  /* Added to the offsets of the messages inside a compressed message. */
    bool partial_batches; /* The records may end inside a batch, as in fetch responses. */
    bool shallow_records; /* Skips the validation of records, as esk_kafka_decode does. */
    bool failed;
    size_t problem_position;
    /* For example "Topics[0].Name: expected 7 bytes, 3 are left". */
    char problem[ESK_KAFKA_PROBLEM_BYTES];
    struct esk_buffer scratch; /* Holds the decompressed records. */
};

void esk_kafka_scan_init(struct esk_kafka_scan *scan, struct esk_slice bytes,
                         const struct esk_kafka_visitor *visitor);
void esk_kafka_scan_fini(struct esk_kafka_scan *scan);

/* Scans the fields of a struct at scan->at and reports them as the final children of `parent`,
 * which may be nullptr. On failure, returns false and sets `failed`, `problem` and
 * `problem_position`. */
bool esk_kafka_scan_struct(struct esk_kafka_scan *scan, const struct esk_kafka_layout *layout,
                           const struct esk_kafka_scan_node *parent);

/* Scans the tagged section of a struct with this layout. */
bool esk_kafka_scan_tags(struct esk_kafka_scan *scan, const struct esk_kafka_layout *layout,
                         const struct esk_kafka_scan_node *parent);

/* Scans record batches and message sets up to scan->end. */
bool esk_kafka_scan_records(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *parent);

/* Returns the name of a control record type, such as "commit" or "leader change", or nullptr if the
 * type is unknown. */
const char *esk_kafka_control_name(int64_t type);
/* Reads the type from a control record's key. Returns false if the key is too short. */
bool esk_kafka_control_type(struct esk_slice key, int16_t *type);
/* Reads the coordinator epoch from the value of a commit or abort marker. Returns false for any
 * other type or a value that is too short. */
bool esk_kafka_control_epoch(int16_t type, struct esk_slice value, int32_t *coordinator_epoch);

/* Writes the path of a field below `parent`, such as "Topics[0].Partitions[2].Records", in at most
 * `size` bytes including the NUL. */
void esk_kafka_path(const struct esk_kafka_scan_node *parent, const struct esk_kafka_field *field,
                    char *text, size_t size);

/* Rescans bytes that failed to decode and returns ESK_ERR_CORRUPT, with the field path and offset
 * of the failure in `error`. */
enum esk_err eski_scan_explain(const struct esk_kafka_layout *layout, struct esk_slice bytes,
                               struct esk_error *error);
