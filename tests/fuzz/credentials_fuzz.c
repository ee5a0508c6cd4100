/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes profile files and the responses of credential providers. Accepted keys must be safe to put
 * in an HTTP header. */
#include "fuzz.h"

#include "base/assert.h"
#include "tier/store/credentials_private.h"

#include <stdlib.h>

static void check_keys(enum esk_err err, const struct eski_keys *keys) {
    if (err == ESK_OK) {
        ESK_ASSERT(keys->id[0] != '\0');
        ESK_ASSERT(strpbrk(keys->id, " \r\n") == nullptr);
        ESK_ASSERT(strpbrk(keys->token, " \r\n") == nullptr);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct eski_keys keys;
    struct eski_profile profile = {0};
    char *text = esk_text_format("%.*s", (int)size, size > 0 ? (const char *)data : "");
    check_keys(eski_keys_from_json(esk_slice(data, size), false, &keys, nullptr), &keys);
    check_keys(eski_keys_from_json(esk_slice(data, size), true, &keys, nullptr), &keys);
    check_keys(eski_keys_from_xml(esk_slice(data, size), &keys, nullptr), &keys);
    (void)eski_container_url_is_allowed(text);
    eski_profile_parse(text, "p", &profile);
    eski_profile_fini(&profile);
    free(text);
    return 0;
}
