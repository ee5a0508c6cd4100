/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and resolves references between schemas. A schema refers only to versions that existed
 * before it, so there are no cycles. */
#include "catalogue/schemas.h"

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
    if (schema == NULL) {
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
    *references = NULL;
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
        } else if (esk_map_get(&walk->seen, link.name) == NULL) {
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

const struct esk_schema *esk_schemas_referrer(const struct esk_schemas *schemas,
                                              const struct esk_schema *schema, bool with_deleted,
                                              const struct esk_subject *apart) {
    struct esk_slice name = esk_slice(schema->subject->name, schema->subject->name_size);
    for (struct esk_link *at = schemas->versions.next; at != &schemas->versions; at = at->next) {
        const struct esk_schema *other = ESK_CONTAINER(at, struct esk_schema, link);
        struct esk_slice links = other->links;
        struct esk_schema_link link;
        if (other->subject == apart || (other->is_deleted && !with_deleted)) {
            continue;
        }
        while (esk_schema_link_next(&links, &link)) {
            if (link.version == schema->version && esk_slice_equal(link.subject, name)) {
                return other;
            }
        }
    }
    return NULL;
}
