/* SPDX-License-Identifier: Apache-2.0 */
/* The GUIDs of schemas. As in Confluent's registry, a GUID is the MD5 hash of the text and of each
 * reference's name, subject and version. An imported schema therefore keeps the GUID that its
 * records carry. GUIDs are not stored, so this rule must never change. */
#include "catalogue/schemas/schemas_private.h"

#include "base/assert.h"

#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>

static struct esk_slice key_of(const uint8_t *guid) {
    return esk_slice(guid, ESK_SCHEMA_GUID_BYTES);
}

static void compute_guid(struct esk_schema *schema) {
    struct esk_slice links = schema->links;
    gnutls_hash_hd_t hash;
    GNUTLS_FIPS140_SET_LAX_MODE(); /* The hash is only a name, and protects nothing. */
    int result = gnutls_hash_init(&hash, GNUTLS_DIG_MD5);
    GNUTLS_FIPS140_SET_STRICT_MODE();
    ESK_ASSERT(result == 0);
    (void)gnutls_hash(hash, schema->text->data, schema->text->size);
    for (struct esk_schema_link link; esk_schema_link_next(&links, &link);) {
        uint8_t version[sizeof link.version];
        esk_store_u32(version, link.version);
        (void)gnutls_hash(hash, link.name.data, link.name.size);
        (void)gnutls_hash(hash, link.subject.data, link.subject.size);
        (void)gnutls_hash(hash, version, sizeof version);
    }
    gnutls_hash_deinit(hash, schema->guid);
}

const struct esk_schema *esk_schemas_with_guid(const struct esk_schemas *schemas,
                                               const uint8_t *guid) {
    return esk_map_get(&schemas->by_guid, key_of(guid));
}

void eski_schemas_add_guid(struct esk_schemas *schemas, struct esk_schema *schema) {
    const struct esk_schema *first = esk_schemas_find(schemas, schema->id);
    if (first != schema && first->text == schema->text &&
        esk_slice_equal(first->links, schema->links)) {
        memcpy(schema->guid, first->guid, sizeof schema->guid);
    } else {
        compute_guid(schema);
    }
    schema->next_with_guid = esk_map_put(&schemas->by_guid, key_of(schema->guid), schema);
}

void eski_schemas_remove_guid(struct esk_schemas *schemas, struct esk_schema *schema) {
    struct esk_schema *head = esk_map_remove(&schemas->by_guid, key_of(schema->guid));
    struct esk_schema **at = &head;
    while (*at != schema) {
        at = &(*at)->next_with_guid;
    }
    *at = schema->next_with_guid;
    if (head != nullptr) {
        esk_map_put(&schemas->by_guid, key_of(schema->guid), head);
    }
}
