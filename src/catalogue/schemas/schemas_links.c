/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes, resolves and indexes references between schemas. A schema refers only to versions that
 * existed before it, so there are no cycles. */
#include "catalogue/schemas/schemas_private.h"

#include <stdlib.h>

bool esk_schema_link_next(struct esk_slice *links, struct esk_schema_link *link) {
    struct esk_reader reader = esk_reader(*links);
    link->name = esk_read_bytes(&reader, esk_read_u16(&reader));
    link->subject = esk_read_bytes(&reader, esk_read_u16(&reader));
    link->version = esk_read_u32(&reader);
    if (links->size == 0 || reader.failed) {
        return false;
    }
    size_t left = esk_reader_left(&reader);
    *links = esk_slice(links->data + links->size - left, left);
    return true;
}

void esk_schema_link_append(struct esk_buffer *links, const struct esk_schema_link *link) {
    esk_buffer_u16(links, (uint16_t)link->name.size);
    esk_buffer_append(links, link->name.data, link->name.size);
    esk_buffer_u16(links, (uint16_t)link->subject.size);
    esk_buffer_append(links, link->subject.data, link->subject.size);
    esk_buffer_u32(links, link->version);
}

/* A schema whose references are being resolved. The stack is explicit, because a chain may be
 * ESK_SCHEMA_REFERENCES_MAX long. */
struct pending {
    struct esk_slice links; /* The schema's remaining references. */
    struct esk_slice name;  /* The name by which the schema is referenced. */
    struct esk_slice text;
};

struct walk {
    const struct esk_schemas *schemas;
    enum esk_schema_type type;
    struct esk_map seen; /* The reference names visited so far. */
    struct pending stack[ESK_SCHEMA_REFERENCES_MAX + 1];
    size_t depth;
    struct esk_schema_reference *found;
    size_t count;
};

static enum esk_err enter(struct walk *walk, const struct esk_schema_link *link,
                          struct esk_error *error) {
    const struct esk_subject *subject = esk_schemas_subject(walk->schemas, link->subject);
    const struct esk_schema *schema = esk_subject_version(subject, link->version, true);
    if (schema == nullptr) {
        return esk_fail(
            error, ESK_ERR_INVALID, "reference '%.*s': subject '%.*s' has no version %u",
            link->name.size > 100 ? 100 : (int)link->name.size, (const char *)link->name.data,
            link->subject.size > 100 ? 100 : (int)link->subject.size,
            (const char *)link->subject.data, link->version);
    }
    if (schema->type != walk->type) {
        return esk_fail(error, ESK_ERR_INVALID, "reference '%.*s' is of type %s, not %s",
                        link->name.size > 100 ? 100 : (int)link->name.size,
                        (const char *)link->name.data, esk_schema_type_name(schema->type),
                        esk_schema_type_name(walk->type));
    }
    if (walk->seen.count == ESK_SCHEMA_REFERENCES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the schema has over %d references, including indirect ones",
                        ESK_SCHEMA_REFERENCES_MAX);
    }
    esk_map_put(&walk->seen, link->name, walk);
    walk->stack[walk->depth++] = (struct pending){
        schema->links, link->name, esk_slice(schema->text->data, schema->text->size)};
    return ESK_OK;
}

enum esk_err esk_schemas_resolve(const struct esk_schemas *schemas, enum esk_schema_type type,
                                 struct esk_slice links, struct esk_schema_reference **references,
                                 size_t *count, struct esk_error *error) {
    *references = nullptr;
    *count = 0;
    if (links.size == 0) {
        return ESK_OK;
    }
    struct walk *walk = esk_alloc_zeroed(1, sizeof(*walk));
    enum esk_err err = ESK_OK;
    walk->schemas = schemas;
    walk->type = type;
    esk_map_init(&walk->seen);
    walk->found = esk_alloc(ESK_SCHEMA_REFERENCES_MAX * sizeof(*walk->found));
    walk->stack[walk->depth++] = (struct pending){.links = links};
    while (walk->depth > 0 && err == ESK_OK) {
        struct pending *top = &walk->stack[walk->depth - 1];
        struct esk_schema_link link;
        if (!esk_schema_link_next(&top->links, &link)) {
            if (--walk->depth > 0) { /* A schema is listed after everything that it refers to. */
                walk->found[walk->count++] = (struct esk_schema_reference){top->name, top->text};
            }
        } else if (esk_map_get(&walk->seen, link.name) == nullptr) {
            err = enter(walk, &link, error);
        }
    }
    if (err == ESK_OK) {
        *references = walk->found;
        *count = walk->count;
    } else {
        free(walk->found);
    }
    esk_map_fini(&walk->seen);
    free(walk);
    return err;
}

/* --- Finding the versions that refer to a version --- */

#define KEY_BYTES_MAX (sizeof(uint32_t) + ESK_SCHEMA_SUBJECT_BYTES_MAX + 1)

/* A name that is too long for a subject is cut, and still matches no subject. */
static struct esk_slice key_of(struct esk_slice subject, uint32_t version, uint8_t *key) {
    size_t size = subject.size <= ESK_SCHEMA_SUBJECT_BYTES_MAX ? subject.size
                                                               : ESK_SCHEMA_SUBJECT_BYTES_MAX + 1;
    esk_store_u32(key, version);
    memcpy(key + sizeof version, subject.data, size);
    return esk_slice(key, sizeof version + size);
}

void eski_schemas_add_edges(struct esk_schemas *schemas, struct esk_schema *schema) {
    struct esk_schema_link link;
    size_t count = 0;
    for (struct esk_slice rest = schema->links; esk_schema_link_next(&rest, &link);) {
        count++;
    }
    struct esk_schema_edge *edge = count > 0 ? esk_alloc_zeroed(count, sizeof *edge) : nullptr;
    schema->edges = edge;
    for (struct esk_slice rest = schema->links; count-- > 0 && esk_schema_link_next(&rest, &link);
         edge++) {
        uint8_t bytes[KEY_BYTES_MAX];
        const struct esk_slice key = key_of(link.subject, link.version, bytes);
        struct esk_link *head = esk_map_get(&schemas->referrers, key);
        if (head == nullptr) {
            head = esk_alloc(sizeof *head);
            esk_list_init(head);
            esk_map_put(&schemas->referrers, key, head);
        }
        edge->from = schema;
        esk_list_append(head, &edge->link);
    }
}

void eski_schemas_remove_edges(struct esk_schemas *schemas, struct esk_schema *schema) {
    struct esk_schema_link link;
    struct esk_schema_edge *edge = schema->edges;
    for (struct esk_slice rest = schema->links; esk_schema_link_next(&rest, &link); edge++) {
        uint8_t bytes[KEY_BYTES_MAX];
        const struct esk_slice key = key_of(link.subject, link.version, bytes);
        esk_list_remove(&edge->link);
        if (esk_list_empty(esk_map_get(&schemas->referrers, key))) {
            free(esk_map_remove(&schemas->referrers, key));
        }
    }
}

void eski_schemas_clear_edges(struct esk_schemas *schemas) {
    void *head;
    for (size_t at = 0; esk_map_next(&schemas->referrers, &at, nullptr, &head);) {
        free(head);
    }
    esk_map_fini(&schemas->referrers);
    esk_map_init(&schemas->referrers);
}

const struct esk_link *esk_schemas_edges_to(const struct esk_schemas *schemas,
                                            const struct esk_schema *schema) {
    static struct esk_link none = {&none, &none};
    uint8_t bytes[KEY_BYTES_MAX];
    const struct esk_slice name = esk_slice(schema->subject->name, schema->subject->name_size);
    const struct esk_link *head =
        esk_map_get(&schemas->referrers, key_of(name, schema->version, bytes));
    return head != nullptr ? head : &none;
}

const struct esk_schema *esk_schemas_referrer(const struct esk_schemas *schemas,
                                              const struct esk_schema *schema, bool with_deleted,
                                              const struct esk_subject *apart) {
    const struct esk_link *head = esk_schemas_edges_to(schemas, schema);
    for (struct esk_link *at = head->next; at != head; at = at->next) {
        const struct esk_schema *other = ESK_CONTAINER(at, struct esk_schema_edge, link)->from;
        if (other->subject != apart && (!other->is_deleted || with_deleted)) {
            return other;
        }
    }
    return nullptr;
}
