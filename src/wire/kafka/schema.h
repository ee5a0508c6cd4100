/* SPDX-License-Identifier: Apache-2.0 */
/* Declares the codec's tables, which are generated from definitions/kafka. They describe each
 * message and field, and give each version a layout: the exact list of its fields on the wire. All
 * tables are constant, so any thread may read them. */
#pragma once

#include "wire/kafka/types.h"

/* The wire encoding of a value. A compact length is a uvarint of the length plus one, or 0 for
 * null. */
enum esk_kafka_kind {
    ESK_KAFKA_BOOL,
    ESK_KAFKA_INT8,
    ESK_KAFKA_INT16,
    ESK_KAFKA_UINT16,
    ESK_KAFKA_INT32,
    ESK_KAFKA_UINT32,
    ESK_KAFKA_INT64,
    ESK_KAFKA_FLOAT64,
    ESK_KAFKA_UUID,
    ESK_KAFKA_STRING,
    ESK_KAFKA_COMPACT_STRING,
    ESK_KAFKA_BYTES,
    ESK_KAFKA_COMPACT_BYTES,
    ESK_KAFKA_RECORDS,
    ESK_KAFKA_COMPACT_RECORDS,
    ESK_KAFKA_ARRAY,
    ESK_KAFKA_COMPACT_ARRAY,
    ESK_KAFKA_STRUCT,
};

#define ESK_KAFKA_NULLABLE 1 /* The value may be null on the wire. */
#define ESK_KAFKA_TAGGED 2   /* The field is in the tagged section. */
/* The C struct's member is a pointer to the nested struct, because some version allows null. */
#define ESK_KAFKA_POINTER 4

struct esk_kafka_field {
    const char *name;       /* "BrokerId" */
    const char *json_name;  /* "brokerId" */
    const char *snake_name; /* "broker_id" */
    const char *about;
    const char *default_text; /* nullptr if the definition gives no default. */
    const char *entity_type;  /* nullptr if the definition gives no entity type. */
};

struct esk_kafka_op {
    uint8_t kind;    /* enum esk_kafka_kind */
    uint8_t element; /* The kind of an array's elements. */
    uint8_t flags;
    uint8_t tag;
    uint16_t offset; /* The member's byte offset in the C struct. */
    uint16_t size;   /* The member's size in bytes. */
    uint16_t stride; /* The in-memory size of an array element in bytes. */
    const struct esk_kafka_field *field;
    /* The layout of the struct or of the array's elements. */
    const struct esk_kafka_layout *layout;
};

struct esk_kafka_layout {
    const struct esk_kafka_op *ops; /* Untagged fields in wire order, then tagged fields by tag. */
    uint16_t plain_count;
    uint16_t tagged_count;
    bool flexible; /* The struct ends with a tagged section (KIP-482). */
    /* Some members of the C struct may be absent on the wire, so decoding first sets all members to
     * their defaults. */
    bool partial;
    /* One bit for each tag that exists only in other versions and is rejected in this version. */
    uint32_t other_tags;
    uint32_t tags_offset; /* The byte offset of unknown_tags in the C struct; 0 if not flexible. */
    /* The byte range from tagged_begin to tagged_end covers all tagged members of the C struct. It
     * may include other members. */
    uint32_t tagged_begin;
    uint32_t tagged_end;
    uint32_t struct_bytes;
    const void *defaults; /* A C struct in which every member has its default value. */
    const char *name;
};

enum esk_kafka_message_type {
    ESK_KAFKA_REQUEST,
    ESK_KAFKA_RESPONSE,
    ESK_KAFKA_HEADER,
    ESK_KAFKA_DATA,
    ESK_KAFKA_COORDINATOR_KEY,
    ESK_KAFKA_COORDINATOR_VALUE,
};

#define ESK_KAFKA_LISTENERS_MAX 4 /* zkBroker, broker, controller and a terminating nullptr */

struct esk_kafka_message {
    const char *name;     /* "FetchRequest" */
    const char *api_name; /* "Fetch"; equal to `name` for data that is not an RPC. */
    enum esk_kafka_message_type type;
    bool removed;    /* The message exists only in Kafka releases before 4.0. */
    int16_t api_key; /* -1 if the message has no API key. */
    int16_t version_min;
    int16_t version_max;
    int16_t version_stable;    /* The highest version that is not marked unstable. */
    int16_t flexible_min;      /* The first flexible version, or -1 if there is none. */
    const char *flexible_text; /* "9+", "none" */
    const char *valid_text;    /* "3-13" */
    const char *listeners[ESK_KAFKA_LISTENERS_MAX];
    const struct esk_kafka_layout *const *layouts; /* Indexed by version - version_min. */
    const char *schema; /* The source text of the message's definition. */
};

struct esk_kafka_error {
    int16_t code;
    const char *name;
    bool retriable;
    const char *about;
};

/* The versions of one request that a Kafka release supports, including both ends of the range. */
struct esk_kafka_version_range {
    int16_t api_key;
    int16_t version_min;
    int16_t version_max;
};

struct esk_kafka_release {
    const char *name; /* "4.4" */
    const struct esk_kafka_version_range *spans;
    uint32_t span_count;
};

extern const struct esk_kafka_field *const esk_kafka_batch_fields; /* in wire order */
/* A record's fields, followed by a record header's key and value. */
extern const struct esk_kafka_field *const esk_kafka_record_fields;
extern const struct esk_kafka_field *const esk_kafka_message_set_fields;

/* Returns all messages: first those of Kafka 4.4.0, then the removed messages. */
const struct esk_kafka_message *esk_kafka_messages(size_t *count);
/* Returns the message with this definition name, or nullptr. Returns a removed message only if no
 * current message has the version. If none has the version, returns the first message with the
 * name. */
const struct esk_kafka_message *esk_kafka_message_named(const char *name, int16_t version);
/* Returns the request or response, possibly a removed one, with this API key and version, or
 * nullptr. */
const struct esk_kafka_message *esk_kafka_message_find(enum esk_kafka_message_type type,
                                                       int16_t api_key, int16_t version);
/* Returns the request or response with this API name, ignoring case, or nullptr. `removed` selects
 * whether the removed or the current messages are searched. */
const struct esk_kafka_message *esk_kafka_api_find(const char *api_name,
                                                   enum esk_kafka_message_type type, bool removed);
static inline bool esk_kafka_has_version(const struct esk_kafka_message *message, int32_t version) {
    return version >= message->version_min && version <= message->version_max;
}
static inline const struct esk_kafka_layout *
esk_kafka_layout_of(const struct esk_kafka_message *message, int16_t version) {
    return message->layouts[version - message->version_min];
}
/* Returns the layout of the header for a request or response, and stores the header's version.
 * ClientId is never compact. ApiVersions responses always use header v0. ControlledShutdown v0
 * requests use header v0, which lacks ClientId. */
const struct esk_kafka_layout *esk_kafka_header_layout(const struct esk_kafka_message *message,
                                                       int16_t version, int16_t *header_version);
/* Returns whether the encoding of this message, such as a coordinator record, is preceded by an
 * int16, and stores that value in *prefix. A coordinator key is preceded by its record type. Other
 * non-RPC data is preceded by its version, unless the version is one of its fields. */
bool esk_kafka_prefix(const struct esk_kafka_message *message, int16_t version, int16_t *prefix);
/* Returns the Kafka releases from 3.5 onwards, in ascending order. */
const struct esk_kafka_release *esk_kafka_releases(size_t *count);
/* Returns all errors in the order of their codes, starting with UNKNOWN_SERVER_ERROR. */
const struct esk_kafka_error *esk_kafka_errors(size_t *count);
/* Returns nullptr for an unknown code. */
const struct esk_kafka_error *esk_kafka_error_of(int16_t code);
