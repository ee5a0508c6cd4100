/* SPDX-License-Identifier: Apache-2.0 */
/* Builds excerpts of Kafka messages. Fields of type bytes are hidden unless they are listed as
 * harmless, so that a secret in a new API is hidden by default. */
#include "server/trace/excerpt.h"

#include "base/min_max.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

/* Each array entry counts this many bytes towards the excerpt's size limit. */
#define ENTRY_BYTES 32
#define HIDDEN "[hidden]"

static const char *const harmless_bytes[] = {"Metadata",         "Assignment", "MemberMetadata",
                                             "MemberAssignment", "Metrics",    nullptr};
/* A config's value is hidden if its name contains one of these words. */
static const char *const secret_words[] = {"password", "secret",     "jaas",      "key",
                                           "token",    "credential", "user.info", nullptr};

static bool is_array(uint8_t kind) {
    return kind == ESK_KAFKA_ARRAY || kind == ESK_KAFKA_COMPACT_ARRAY;
}

static bool is_string(uint8_t kind) {
    return kind == ESK_KAFKA_STRING || kind == ESK_KAFKA_COMPACT_STRING;
}

static bool is_records(uint8_t kind) {
    return kind == ESK_KAFKA_RECORDS || kind == ESK_KAFKA_COMPACT_RECORDS;
}

static bool is_bytes(uint8_t kind) {
    return kind == ESK_KAFKA_BYTES || kind == ESK_KAFKA_COMPACT_BYTES;
}

static const struct esk_kafka_op *ops_end(const struct esk_kafka_layout *layout) {
    return layout->ops + layout->plain_count + layout->tagged_count;
}

static bool has_secret_word(const struct esk_slice *name) {
    for (const char *const *word = secret_words; *word != nullptr; word++) {
        size_t size = strlen(*word);
        for (size_t at = 0; at + size <= name->size; at++) {
            if (strncasecmp((const char *)name->data + at, *word, size) == 0) {
                return true;
            }
        }
    }
    return false;
}

static bool is_secret(const struct esk_kafka_layout *layout, const struct esk_kafka_op *op,
                      const uint8_t *body) {
    if (is_bytes(op->kind)) {
        const char *const *name = harmless_bytes;
        while (*name != nullptr && strcmp(*name, op->field->name) != 0) {
            name++;
        }
        return *name == nullptr;
    }
    /* A config is recognized as a struct that has a "Value" and begins with a string, its name. */
    return is_string(op->kind) && strcmp(op->field->name, "Value") == 0 &&
           is_string(layout->ops->kind) &&
           has_secret_word((const void *)(body + layout->ops->offset));
}

static void *copy_of(struct esk_excerpt *excerpt, const void *bytes, size_t size) {
    return memcpy(esk_arena_alloc_uninitialized(&excerpt->arena, size), bytes, size);
}

static void trim_struct(struct esk_excerpt *excerpt, const struct esk_kafka_layout *layout,
                        uint8_t *body);

static void trim_value(struct esk_excerpt *excerpt, const struct esk_kafka_op *op, uint8_t kind,
                       void *value) {
    struct esk_slice *slice = value;
    if (kind == ESK_KAFKA_STRUCT) {
        trim_struct(excerpt, op->layout, value);
    } else if (is_string(kind)) {
        excerpt->bytes += slice->size;
    } else if (is_bytes(kind) || is_records(kind)) {
        if ((is_records(kind) && excerpt->lacks_records) ||
            excerpt->bytes + slice->size > ESK_EXCERPT_BYTES_MAX) {
            excerpt->omitted_bytes += slice->size;
            slice->size = 0;
        }
        excerpt->bytes += slice->size;
    }
}

static void trim_array(struct esk_excerpt *excerpt, const struct esk_kafka_op *op, void *member) {
    const int32_t most = ESK_EXCERPT_BYTES_MAX / ENTRY_BYTES;
    struct esk_kafka_array array;
    memcpy(&array, member, sizeof array);
    if (array.count <= 0) {
        return;
    }
    uint8_t *items = copy_of(excerpt, array.items, (size_t)ESK_MIN(array.count, most) * op->stride);
    int32_t kept = 0;
    for (; kept < array.count && excerpt->bytes < ESK_EXCERPT_BYTES_MAX; kept++) {
        excerpt->bytes += ENTRY_BYTES;
        trim_value(excerpt, op, op->element, items + (size_t)kept * op->stride);
    }
    excerpt->omitted_entries += (uint64_t)(array.count - kept);
    memcpy(member, &(struct esk_kafka_array){items, kept}, sizeof array);
}

/* Trims `body` in place. The struct is already a copy, but the data that it points to is still the
 * original's. */
static void trim_struct(struct esk_excerpt *excerpt, const struct esk_kafka_layout *layout,
                        uint8_t *body) {
    if (layout->flexible) {
        memset(body + layout->tags_offset, 0, sizeof(void *));
    }
    for (const struct esk_kafka_op *op = layout->ops; op < ops_end(layout); op++) {
        void *member = body + op->offset;
        if (is_array(op->kind)) {
            trim_array(excerpt, op, member);
        } else if (is_secret(layout, op, body)) {
            *(struct esk_slice *)member = esk_slice_text(HIDDEN);
            excerpt->hides_secret = true;
        } else if (!(op->flags & ESK_KAFKA_POINTER)) {
            trim_value(excerpt, op, op->kind, member);
        } else if (*(void **)member != nullptr) {
            *(void **)member = copy_of(excerpt, *(void **)member, op->layout->struct_bytes);
            trim_struct(excerpt, op->layout, *(void **)member);
        }
    }
}

enum esk_err esk_excerpt_encode(struct esk_excerpt *excerpt, const struct esk_kafka_layout *layout,
                                const void *body, struct esk_buffer *out) {
    esk_arena_init(&excerpt->arena, 0);
    uint8_t *copy = copy_of(excerpt, body, layout->struct_bytes);
    trim_struct(excerpt, layout, copy);
    enum esk_err err = esk_kafka_encode(layout, copy, out, nullptr);
    esk_arena_fini(&excerpt->arena);
    return err;
}

void esk_excerpt_explain(const struct esk_excerpt *excerpt, char *text, size_t size) {
    char bytes[64] = "";
    char entries[64] = "";
    char all[160];
    if (excerpt->omitted_bytes > 0) {
        (void)snprintf(bytes, sizeof bytes, ", %" PRIu64 " bytes of payload",
                       excerpt->omitted_bytes);
    }
    if (excerpt->omitted_entries > 0) {
        (void)snprintf(entries, sizeof entries, ", %" PRIu64 " entries of lists",
                       excerpt->omitted_entries);
    }
    text[0] = '\0';
    if (snprintf(all, sizeof all, "%s%s%s", excerpt->hides_secret ? ", secrets" : "", bytes,
                 entries) > 0) {
        (void)snprintf(text, size, "shown without%s", all + 1);
    }
}

/* --- Finding a topic in a message --- */

static bool value_names_topic(const struct esk_kafka_op *op, uint8_t kind, const void *value,
                              struct esk_slice name, const uint8_t *uuid) {
    if (kind == ESK_KAFKA_STRUCT) {
        return value != nullptr && esk_message_names_topic(op->layout, value, name, uuid);
    }
    if (kind == ESK_KAFKA_UUID) {
        return uuid != nullptr && memcmp(value, uuid, sizeof(struct esk_kafka_uuid)) == 0;
    }
    const char *entity = op->field->entity_type;
    return is_string(kind) && esk_slice_equal(*(const struct esk_slice *)value, name) &&
           ((entity != nullptr && strcmp(entity, "topicName") == 0) ||
            strcmp(op->field->name, "ResourceName") == 0);
}

bool esk_message_names_topic(const struct esk_kafka_layout *layout, const void *body,
                             struct esk_slice name, const uint8_t *uuid) {
    for (const struct esk_kafka_op *op = layout->ops; op < ops_end(layout); op++) {
        const void *member = (const uint8_t *)body + op->offset;
        if (!is_array(op->kind)) {
            const void *value =
                op->flags & ESK_KAFKA_POINTER ? *(const void *const *)member : member;
            if (value_names_topic(op, op->kind, value, name, uuid)) {
                return true;
            }
            continue;
        }
        struct esk_kafka_array array;
        memcpy(&array, member, sizeof array);
        for (int32_t i = 0; i < array.count; i++) {
            if (value_names_topic(op, op->element,
                                  (const uint8_t *)array.items + (size_t)i * op->stride, name,
                                  uuid)) {
                return true;
            }
        }
    }
    return false;
}
