/* SPDX-License-Identifier: Apache-2.0 */
/* The ids of the schema registry. Imported ids may be far apart, so they are kept in a sorted
 * array. A second index, by the hash of the canonical form, finds a schema that is registered again
 * without a walk over all of them. */
#include "catalogue/schemas/schemas_private.h"

#include <stdlib.h>

/* Returns the position of the first id at or above `id`. */
static size_t place_of(const struct esk_schemas *schemas, uint32_t id) {
    size_t low = 0, high = schemas->id_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (schemas->ids[middle]->id < id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const struct esk_schema *esk_schemas_find_from(const struct esk_schemas *schemas, uint32_t id) {
    size_t place = place_of(schemas, id);
    return place < schemas->id_count ? schemas->ids[place]->first : nullptr;
}

const struct esk_schema *esk_schemas_find(const struct esk_schemas *schemas, uint32_t id) {
    const struct esk_schema *schema = esk_schemas_find_from(schemas, id);
    return schema != nullptr && schema->id == id ? schema : nullptr;
}

const struct esk_schema_id *esk_schemas_with_fingerprint(const struct esk_schemas *schemas,
                                                         uint64_t fingerprint) {
    return esk_u64_map_get(&schemas->by_fingerprint, fingerprint);
}

void eski_schemas_add_id(struct esk_schemas *schemas, struct esk_schema *schema) {
    size_t place = place_of(schemas, schema->id);
    if (place < schemas->id_count && schemas->ids[place]->id == schema->id) {
        schemas->ids[place]->last->next_same = schema;
        schemas->ids[place]->last = schema;
        return;
    }
    if (schemas->id_count == schemas->id_capacity) {
        schemas->id_capacity = schemas->id_capacity == 0 ? 8 : 2 * schemas->id_capacity;
        schemas->ids =
            esk_realloc(schemas->ids, schemas->id_capacity * sizeof(struct esk_schema_id *));
    }
    struct esk_schema_id *added = esk_alloc(sizeof(*added));
    *added = (struct esk_schema_id){
        .id = schema->id, .fingerprint = schema->fingerprint, .first = schema, .last = schema};
    added->next_with_fingerprint =
        esk_u64_map_put(&schemas->by_fingerprint, added->fingerprint, added);
    memmove(schemas->ids + place + 1, schemas->ids + place,
            (schemas->id_count++ - place) * sizeof(struct esk_schema_id *));
    schemas->ids[place] = added;
}

static void remove_from_fingerprints(struct esk_schemas *schemas, struct esk_schema_id *removed) {
    struct esk_schema_id *head = esk_u64_map_remove(&schemas->by_fingerprint, removed->fingerprint);
    struct esk_schema_id **at = &head;
    while (*at != removed) {
        at = &(*at)->next_with_fingerprint;
    }
    *at = removed->next_with_fingerprint;
    if (head != nullptr) {
        esk_u64_map_put(&schemas->by_fingerprint, removed->fingerprint, head);
    }
}

void eski_schemas_remove_id(struct esk_schemas *schemas, struct esk_schema *schema) {
    size_t place = place_of(schemas, schema->id);
    struct esk_schema_id *id = schemas->ids[place];
    struct esk_schema **at = &id->first, *before = nullptr;
    while (*at != schema) {
        before = *at;
        at = &before->next_same;
    }
    *at = schema->next_same;
    id->last = id->last == schema ? before : id->last;
    if (id->first == nullptr) {
        remove_from_fingerprints(schemas, id);
        memmove(schemas->ids + place, schemas->ids + place + 1,
                (--schemas->id_count - place) * sizeof(struct esk_schema_id *));
        free(id);
    }
}

void eski_schemas_clear_ids(struct esk_schemas *schemas) {
    while (schemas->id_count > 0) {
        free(schemas->ids[--schemas->id_count]);
    }
    free(schemas->ids);
    schemas->ids = nullptr;
    schemas->id_capacity = 0;
    esk_u64_map_fini(&schemas->by_fingerprint);
    esk_u64_map_init(&schemas->by_fingerprint);
}
