/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the stored form of ACLs. Each decoded ACL must encode to the same bytes, and a table must
 * be empty again after all of them are removed. */
#include "fuzz.h"

#include "base/assert.h"
#include "security/acl_table.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const uint8_t address[ESK_CLIENT_ADDRESS_BYTES] = {[15] = 1};
    const struct esk_acl_client client = {.name = esk_slice_text("alice"), .address = address};
    struct esk_acl_table *table = esk_acl_table_create();
    struct esk_buffer encoded = {0};
    struct esk_acl acl;
    for (struct esk_reader reader = esk_reader(esk_slice(data, size));
         esk_acl_decode(&reader, &acl);) {
        esk_acl_encode(&acl, &encoded);
        esk_acl_table_add(table, &acl);
        ESK_ASSERT(esk_acl_table_has(table, &acl));
        (void)esk_acl_table_match(table, &client, acl.operation, acl.resource, acl.name, nullptr);
    }
    ESK_ASSERT(encoded.size == 0 || memcmp(encoded.data, data, encoded.size) == 0);
    for (struct esk_reader reader = esk_reader(esk_slice(data, size));
         esk_acl_decode(&reader, &acl);) {
        esk_acl_table_remove(table, &acl);
    }
    ESK_ASSERT(esk_acl_table_count(table) == 0);
    esk_acl_table_destroy(table);
    esk_buffer_fini(&encoded);
    return 0;
}
