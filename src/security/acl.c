/* SPDX-License-Identifier: Apache-2.0 */
/* Names, validates, filters and encodes single ACLs; see acl.h. */
#include "security/acl.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#define VALUES_MAX 16

static const char *const field_names[] = {"resource type", "pattern type", "operation",
                                          "permission"};
static const char *const value_names[][VALUES_MAX] = {
    [ESK_ACL_FIELD_RESOURCE] = {nullptr, "any", "topic", "group", "cluster", "transactional_id",
                                "delegation_token", "user", "subject"},
    [ESK_ACL_FIELD_PATTERN] = {nullptr, "any", "match", "literal", "prefixed"},
    [ESK_ACL_FIELD_OPERATION] = {nullptr, "any", "all", "read", "write", "create", "delete",
                                 "alter", "describe", "cluster_action", "describe_configs",
                                 "alter_configs", "idempotent_write", "create_tokens",
                                 "describe_tokens", "two_phase_commit"},
    [ESK_ACL_FIELD_PERMISSION] = {nullptr, "any", "deny", "allow"},
};

const char *esk_acl_value_name(enum esk_acl_field field, int value) {
    return value >= 0 && value < VALUES_MAX ? value_names[field][value] : nullptr;
}

static bool is_spelling_of(struct esk_slice text, const char *name) {
    for (size_t i = 0; i < text.size; i++) {
        name += *name == '_';
        if (text.data[i] == '_' || text.data[i] == '-') {
            continue;
        }
        if (*name == '\0' || tolower(text.data[i]) != *name++) {
            return false;
        }
    }
    return *name == '\0';
}

int esk_acl_value_parse(enum esk_acl_field field, struct esk_slice text) {
    for (int value = 0; value < VALUES_MAX; value++) {
        if (value_names[field][value] != nullptr &&
            is_spelling_of(text, value_names[field][value])) {
            return value;
        }
    }
    return 0;
}

void esk_acl_format(const struct esk_acl *acl, char text[ESK_ACL_FORMATTED_BYTES]) {
    (void)snprintf(text, ESK_ACL_FORMATTED_BYTES, "%s %.*s %s on %s %s %.*s from %.*s",
                   value_names[ESK_ACL_FIELD_PERMISSION][acl->permission], (int)acl->principal.size,
                   (const char *)acl->principal.data,
                   value_names[ESK_ACL_FIELD_OPERATION][acl->operation],
                   value_names[ESK_ACL_FIELD_PATTERN][acl->pattern],
                   value_names[ESK_ACL_FIELD_RESOURCE][acl->resource], (int)acl->name.size,
                   (const char *)acl->name.data, (int)acl->host.size, (const char *)acl->host.data);
}

/* --- Validating ACLs and filters --- */

static enum esk_err check_values(const struct esk_acl *acl, bool is_filter,
                                 struct esk_error *error) {
    const int values[] = {(int)acl->resource, (int)acl->pattern, (int)acl->operation,
                          (int)acl->permission};
    for (enum esk_acl_field field = 0; field <= ESK_ACL_FIELD_PERMISSION; field++) {
        const char *name = esk_acl_value_name(field, values[field]);
        if (name == nullptr) {
            return esk_fail(error, ESK_ERR_INVALID, "%d is not a valid %s", values[field],
                            field_names[field]);
        }
        if (!is_filter && (values[field] == ESK_ACL_ANY ||
                           (field == ESK_ACL_FIELD_PATTERN && acl->pattern == ESK_PATTERN_MATCH))) {
            return esk_fail(error, ESK_ERR_INVALID, "the %s '%s' is valid only in a filter",
                            field_names[field], name);
        }
    }
    return ESK_OK;
}

static enum esk_err check_text(struct esk_slice text, const char *what, struct esk_error *error) {
    if (text.size == 0 || text.size > ESK_ACL_TEXT_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "the %s must have 1 to %d bytes, not %zu", what,
                        ESK_ACL_TEXT_BYTES_MAX, text.size);
    }
    if (!esk_text_is_printable(text)) {
        return esk_fail(error, ESK_ERR_INVALID, "the %s must be UTF-8 without control characters",
                        what);
    }
    return ESK_OK;
}

enum esk_err esk_acl_check(const struct esk_acl *acl, struct esk_error *error) {
    enum esk_err err = check_values(acl, false, error);
    err = err ? err : check_text(acl->name, "resource name", error);
    err = err ? err : check_text(acl->principal, "principal", error);
    err = err ? err : check_text(acl->host, "host", error);
    if (err != ESK_OK) {
        return err;
    }
    if (memchr(acl->principal.data, ':', acl->principal.size) == nullptr) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the principal must have a type and a name, as in User:alice");
    }
    if (memchr(acl->host.data, '/', acl->host.size) != nullptr &&
        !esk_acl_network_parse(acl->host).is_valid) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "a host with '/' must be a network, as in 10.0.0.0/8");
    }
    const unsigned of_subject = 1 << ESK_ACL_ALL | 1 << ESK_ACL_READ | 1 << ESK_ACL_WRITE |
                                1 << ESK_ACL_DELETE | 1 << ESK_ACL_ALTER_CONFIGS;
    if (acl->resource == ESK_RESOURCE_SUBJECT && !(of_subject >> acl->operation & 1)) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "the operation on a subject must be read, write, delete, alter_configs or all");
    }
    if (acl->resource == ESK_RESOURCE_CLUSTER &&
        !esk_slice_equal(acl->name, esk_slice_text(ESK_CLUSTER_RESOURCE_NAME))) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the resource name of the cluster must be " ESK_CLUSTER_RESOURCE_NAME);
    }
    return ESK_OK;
}

enum esk_err esk_acl_filter_check(const struct esk_acl *filter, struct esk_error *error) {
    return check_values(filter, true, error);
}

/* --- Matching and ordering ACLs --- */

static bool is_value_wanted(unsigned wanted, unsigned value) {
    return wanted == ESK_ACL_ANY || wanted == value;
}

static bool is_text_wanted(struct esk_slice wanted, struct esk_slice text) {
    return wanted.data == nullptr || esk_slice_equal(wanted, text);
}

static bool is_pattern_wanted(const struct esk_acl *filter, const struct esk_acl *acl) {
    if (filter->pattern != ESK_PATTERN_MATCH) {
        return is_value_wanted(filter->pattern, acl->pattern) &&
               is_text_wanted(filter->name, acl->name);
    }
    return is_text_wanted(filter->name, acl->name) || esk_acl_is_wildcard(acl) ||
           (acl->pattern == ESK_PATTERN_PREFIXED && filter->name.size > acl->name.size &&
            memcmp(filter->name.data, acl->name.data, acl->name.size) == 0);
}

bool esk_acl_filter_matches(const struct esk_acl *filter, const struct esk_acl *acl) {
    return is_value_wanted(filter->resource, acl->resource) &&
           is_value_wanted(filter->operation, acl->operation) &&
           is_value_wanted(filter->permission, acl->permission) &&
           is_text_wanted(filter->principal, acl->principal) &&
           is_text_wanted(filter->host, acl->host) && is_pattern_wanted(filter, acl);
}

bool esk_acl_has_operation(const struct esk_acl *acl, enum esk_acl_operation operation) {
    if (acl->operation == operation || acl->operation == ESK_ACL_ALL) {
        return true;
    }
    if (acl->permission == ESK_ACL_DENY) {
        return false;
    }
    if (operation == ESK_ACL_DESCRIBE) {
        return acl->operation == ESK_ACL_READ || acl->operation == ESK_ACL_WRITE ||
               acl->operation == ESK_ACL_DELETE || acl->operation == ESK_ACL_ALTER;
    }
    return operation == ESK_ACL_DESCRIBE_CONFIGS && acl->operation == ESK_ACL_ALTER_CONFIGS;
}

int esk_acl_compare(const struct esk_acl *a, const struct esk_acl *b) {
    int order = (int)a->resource - (int)b->resource;
    order = order != 0 ? order : esk_slice_compare(a->name, b->name);
    order = order != 0 ? order : (int)a->pattern - (int)b->pattern;
    order = order != 0 ? order : esk_slice_compare(a->principal, b->principal);
    order = order != 0 ? order : esk_slice_compare(a->host, b->host);
    order = order != 0 ? order : (int)a->operation - (int)b->operation;
    return order != 0 ? order : (int)a->permission - (int)b->permission;
}

/* --- The stored form --- */

static void encode_text(struct esk_slice text, struct esk_buffer *out) {
    esk_buffer_u16(out, (uint16_t)text.size);
    esk_buffer_append(out, text.data, text.size);
}

void esk_acl_encode(const struct esk_acl *acl, struct esk_buffer *out) {
    esk_buffer_u8(out, (uint8_t)acl->resource);
    esk_buffer_u8(out, (uint8_t)acl->pattern);
    esk_buffer_u8(out, (uint8_t)acl->operation);
    esk_buffer_u8(out, (uint8_t)acl->permission);
    encode_text(acl->name, out);
    encode_text(acl->principal, out);
    encode_text(acl->host, out);
}

bool esk_acl_decode(struct esk_reader *reader, struct esk_acl *acl) {
    acl->resource = (enum esk_acl_resource)esk_read_u8(reader);
    acl->pattern = (enum esk_acl_pattern)esk_read_u8(reader);
    acl->operation = (enum esk_acl_operation)esk_read_u8(reader);
    acl->permission = (enum esk_acl_permission)esk_read_u8(reader);
    acl->name = esk_read_bytes(reader, esk_read_u16(reader));
    acl->principal = esk_read_bytes(reader, esk_read_u16(reader));
    acl->host = esk_read_bytes(reader, esk_read_u16(reader));
    return !reader->failed && esk_acl_check(acl, nullptr) == ESK_OK;
}

struct esk_acl esk_acl_copy(const struct esk_acl *acl, struct esk_arena *arena) {
    struct esk_acl copy = *acl;
    copy.name = esk_arena_copy(arena, acl->name);
    copy.principal = esk_arena_copy(arena, acl->principal);
    copy.host = esk_arena_copy(arena, acl->host);
    return copy;
}

/* --- Hosts --- */

/* Parses the digits after a network's '/'. Returns -1 unless they are a number up to `most`. */
static int parse_prefix_bits(const char *digits, int most) {
    char *end;
    long bits = strtol(digits, &end, 10);
    return isdigit((unsigned char)*digits) && *end == '\0' && bits <= most ? (int)bits : -1;
}

struct esk_acl_network esk_acl_network_parse(struct esk_slice host) {
    struct esk_acl_network network = {.is_valid = esk_slice_equal(host, esk_slice_text("*"))};
    char text[INET6_ADDRSTRLEN + sizeof "/128"] = "";
    if (network.is_valid || host.size == 0 || host.size >= sizeof text) {
        return network;
    }
    memcpy(text, host.data, host.size);
    char *slash = strchr(text, '/');
    if (slash != nullptr) {
        *slash = '\0';
    }
    int width = 128;
    if (inet_pton(AF_INET, text, network.address + 12) == 1) {
        network.address[10] = network.address[11] = 0xff;
        width = 32;
    } else if (inet_pton(AF_INET6, text, network.address) != 1) {
        return network;
    }
    int bits = slash != nullptr ? parse_prefix_bits(slash + 1, width) : width;
    network.is_valid = bits >= 0;
    network.prefix_bits = (uint8_t)(128 - width + bits);
    return network;
}

bool esk_acl_network_contains(const struct esk_acl_network *network,
                              const uint8_t address[ESK_CLIENT_ADDRESS_BYTES]) {
    size_t whole = network->prefix_bits / 8;
    unsigned rest = network->prefix_bits % 8;
    return network->is_valid && memcmp(network->address, address, whole) == 0 &&
           (rest == 0 || (network->address[whole] ^ address[whole]) >> (8 - rest) == 0);
}
