/* SPDX-License-Identifier: Apache-2.0 */
/* An ACL as Kafka defines it (KIP-11, KIP-140, KIP-290): it allows or denies one operation on a
 * resource pattern to a principal that connects from a host. The enums have Kafka's wire values.
 * The functions are pure, and any thread may call them. */
#pragma once

#include "base/memory.h"
#include "security/principal.h"

#define ESK_ACL_ANY 1 /* In a filter, this value of each enum matches all values. */

enum esk_acl_resource : int8_t {
    ESK_RESOURCE_TOPIC = 2,
    ESK_RESOURCE_GROUP,
    ESK_RESOURCE_CLUSTER,
    ESK_RESOURCE_TRANSACTIONAL_ID,
    ESK_RESOURCE_DELEGATION_TOKEN, /* ACLs of this type and the next are stored but never used. */
    ESK_RESOURCE_USER,
    ESK_RESOURCE_SUBJECT, /* A schema subject. Kafka lacks this type, so its APIs never show it. */
};

enum esk_acl_pattern : int8_t {
    ESK_PATTERN_MATCH = 2, /* Only in a filter: selects the ACLs that apply to a name. */
    ESK_PATTERN_LITERAL,
    ESK_PATTERN_PREFIXED,
};

enum esk_acl_operation : int8_t {
    ESK_ACL_NONE = 0, /* No ACL has this operation, and only an admin key may perform it. */
    ESK_ACL_ALL = 2,
    ESK_ACL_READ,
    ESK_ACL_WRITE,
    ESK_ACL_CREATE,
    ESK_ACL_DELETE,
    ESK_ACL_ALTER,
    ESK_ACL_DESCRIBE,
    ESK_ACL_CLUSTER_ACTION,
    ESK_ACL_DESCRIBE_CONFIGS,
    ESK_ACL_ALTER_CONFIGS,
    ESK_ACL_IDEMPOTENT_WRITE,
    ESK_ACL_CREATE_TOKENS,
    ESK_ACL_DESCRIBE_TOKENS,
    ESK_ACL_TWO_PHASE_COMMIT,
};

enum esk_acl_permission : int8_t { ESK_ACL_DENY = 2, ESK_ACL_ALLOW };

#define ESK_CLUSTER_RESOURCE_NAME "kafka-cluster"
#define ESK_USER_PREFIX "User:"
#define ESK_USER_GROUP_PREFIX "Group:"
#define ESK_ACL_TEXT_BYTES_MAX 1100 /* The longest name, principal or host. */

/* An ACL, or a filter for ACLs. In a filter, a nullptr slice and ESK_ACL_ANY match everything. */
struct esk_acl {
    enum esk_acl_resource resource;
    enum esk_acl_pattern pattern;
    enum esk_acl_operation operation;
    enum esk_acl_permission permission;
    struct esk_slice name;      /* The literal name "*" stands for every name. */
    struct esk_slice principal; /* Such as "User:alice"; "User:*" stands for every user. */
    /* "*", an IP address or a network such as "10.0.0.0/8". Other texts match no client. */
    struct esk_slice host;
};

/* The filter that matches every ACL. */
#define ESK_ACL_FILTER_ALL                                                                         \
    ((struct esk_acl){.resource = ESK_ACL_ANY,                                                     \
                      .pattern = ESK_ACL_ANY,                                                      \
                      .operation = ESK_ACL_ANY,                                                    \
                      .permission = ESK_ACL_ANY})

enum esk_acl_field {
    ESK_ACL_FIELD_RESOURCE,
    ESK_ACL_FIELD_PATTERN,
    ESK_ACL_FIELD_OPERATION,
    ESK_ACL_FIELD_PERMISSION,
};
/* Returns the name of an enum's value, such as "transactional_id", "prefixed", "describe_configs",
 * "allow" or "any". Returns nullptr if the field has no such value. */
const char *esk_acl_value_name(enum esk_acl_field field, int value);
/* Returns the value with this name, or 0 if there is none. Case, '_' and '-' are ignored, so
 * Kafka's spellings "DescribeConfigs" and "DESCRIBE_CONFIGS" are accepted too. */
int esk_acl_value_parse(enum esk_acl_field field, struct esk_slice text);

#define ESK_ACL_FORMATTED_BYTES (3 * ESK_ACL_TEXT_BYTES_MAX + 100)
/* Writes a valid ACL as in "allow User:alice read on prefixed topic orders from *". */
void esk_acl_format(const struct esk_acl *acl, char text[ESK_ACL_FORMATTED_BYTES]);

/* Validate an ACL and a filter. They return ESK_ERR_INVALID with a message that names the field.
 * `error` may be nullptr. */
enum esk_err esk_acl_check(const struct esk_acl *acl, struct esk_error *error);
enum esk_err esk_acl_filter_check(const struct esk_acl *filter, struct esk_error *error);

bool esk_acl_filter_matches(const struct esk_acl *filter, const struct esk_acl *acl);
/* Returns whether the ACL is about `operation`. An ALLOW of Read, Write, Delete or Alter includes
 * Describe, and an ALLOW of AlterConfigs includes DescribeConfigs. A DENY implies nothing. */
bool esk_acl_has_operation(const struct esk_acl *acl, enum esk_acl_operation operation);
static inline bool esk_acl_is_wildcard(const struct esk_acl *acl) {
    return acl->pattern == ESK_PATTERN_LITERAL && acl->name.size == 1 && acl->name.data[0] == '*';
}
/* Orders ACLs by resource type, name and pattern type, and then by the other fields. */
int esk_acl_compare(const struct esk_acl *a, const struct esk_acl *b);

/* Appends the stored form: the four enums as one byte each, and then the name, the principal and
 * the host, each with a u16 length. The ACL must be valid. */
void esk_acl_encode(const struct esk_acl *acl, struct esk_buffer *out);
/* Reads one ACL, which borrows from the reader's bytes. Returns false if it is cut or invalid. */
bool esk_acl_decode(struct esk_reader *reader, struct esk_acl *acl);
/* Returns a copy whose texts are in the arena. */
struct esk_acl esk_acl_copy(const struct esk_acl *acl, struct esk_arena *arena);

/* The client addresses that an ACL's host stands for. */
struct esk_acl_network {
    bool is_valid;                             /* False for a host name, which matches no client. */
    uint8_t prefix_bits;                       /* 0 for "*", and 128 for one address. */
    uint8_t address[ESK_CLIENT_ADDRESS_BYTES]; /* IPv4 addresses are IPv4-mapped. */
};
struct esk_acl_network esk_acl_network_parse(struct esk_slice host);
bool esk_acl_network_contains(const struct esk_acl_network *network,
                              const uint8_t address[ESK_CLIENT_ADDRESS_BYTES]);
