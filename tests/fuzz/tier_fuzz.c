/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the inputs of tiered storage: object store responses, manifest pages, indexes and manifest
 * copies, and manifest entries that are each preceded by a size byte. An accepted manifest copy
 * must remain decodable after it is inherited and encoded. */
#include "fuzz.h"

#include "base/assert.h"
#include "tier/manifest.h"
#include "tier/object.h"
#include "tier/store/credentials_private.h"

static bool check_name(struct esk_store_call *call, struct esk_slice name) {
    ESK_ASSERT(name.size < ESK_STORE_NAME_BYTES && memcmp(name.data, call->name, 2) == 0);
    return true;
}

static void read_as_answer(struct esk_slice bytes) {
    struct esk_store_call call = {.method = ESK_STORE_LIST, .name = "c/", .receive = check_name};
    struct eski_head head = {0};
    struct esk_error error;
    (void)eski_refusal(&head, bytes, &call, &error);
    for (int is_azure = 0; is_azure < 2; is_azure++) {
        const struct eski_address address = {
            .service = is_azure ? &eski_azure_service : &eski_s3_service, .prefix = "p/"};
        struct eski_listing listing = {0};
        (void)eski_listing_read(bytes, &address, &call, &listing, &error);
        esk_buffer_fini(&listing.token);
    }
    struct eski_keys keys;
    char code[ESKI_XML_CODE_BYTES];
    (void)eski_access_token_parse(bytes, 1, &keys, &error);
    eski_oauth_error_code(bytes, code);
}

static void read_as_list(struct esk_slice bytes) {
    struct esk_uploaded_manifest copy;
    struct esk_buffer again = {0};
    if (esk_uploaded_manifest_decode(bytes, &copy, nullptr) != ESK_OK) {
        return;
    }
    uint64_t end = copy.manifest->end_offset > copy.start_offset ? copy.manifest->end_offset
                                                                 : copy.start_offset;
    if (esk_manifest_inherit(&copy, end + ESK_RESTORE_GAP, nullptr) == ESK_OK) {
        esk_uploaded_manifest_encode(&copy, &again);
        esk_manifest_destroy(copy.manifest);
        ESK_ASSERT(esk_uploaded_manifest_decode(esk_buffer_slice(&again), &copy, nullptr) ==
                   ESK_OK);
    }
    esk_manifest_destroy(copy.manifest);
    esk_buffer_fini(&again);
}

static void read_as_entries(struct esk_slice bytes) {
    struct esk_manifest *manifest = esk_alloc_zeroed(1, sizeof(*manifest));
    struct esk_reader reader = esk_reader(bytes);
    struct esk_manifest_entry entry;
    while (!esk_manifest_entry_decode(esk_read_bytes(&reader, esk_read_u8(&reader)), &entry,
                                      nullptr)) {
        esk_manifest_apply(manifest, &entry);
        esk_manifest_sum(manifest, entry.offset, &(uint64_t){0}, &(uint64_t){0});
    }
    esk_manifest_destroy(manifest);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct esk_manifest_item item = {.end_offset = 6};
    struct esk_manifest_items objects = {0};
    read_as_answer(esk_slice(data, size));
    read_as_list(esk_slice(data, size));
    read_as_entries(esk_slice(data, size));
    (void)esk_object_index_fits(esk_slice(data, size), &item);
    (void)esk_manifest_page_decode(esk_slice(data, size), &item, &objects, nullptr);
    esk_manifest_items_fini(&objects);
    return 0;
}
