/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the reader of a PKCS #12 store's trusted entries. The seeds' password is "hidden". */
#include "fuzz.h"

#include "security/key_store_private.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esk_buffer pem = {0};
    (void)eski_trusted_entries_to_pem(esk_slice(data, size), "hidden", &pem);
    esk_buffer_fini(&pem);
    return 0;
}
