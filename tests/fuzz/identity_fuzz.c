/* SPDX-License-Identifier: Apache-2.0 */
/* Gives the input to each decoder of src/identity: as a token, a key set, a certificate and a list
 * of mapping rules. The input cannot be both a token and a key set that verifies it. */
#include "fuzz.h"

#include "base/assert.h"
#include "base/memory.h"
#include "identity/key_set.h"
#include "identity/subject.h"
#include "identity/user_rules.h"

#include <stdlib.h>

#define NOW_MS INT64_C(1700000000000)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct esk_jwt_policy policy = {"issuer", "one,esker", "sub",
                                                 "oidc:",  "aud",       "realm.roles"};
    struct esk_slice input = esk_slice(data, size);
    struct esk_jwt jwt;
    if (esk_jwt_read(input, &policy, NOW_MS, &jwt, nullptr) == ESK_OK) {
        ESK_ASSERT(jwt.algorithm != nullptr);
        ESK_ASSERT(jwt.expires_ms > NOW_MS);
        ESK_ASSERT(strlen(jwt.user) > strlen(policy.user_prefix));
    }
    esk_jwt_fini(&jwt);

    struct esk_key_set *keys;
    if (esk_key_set_create(input, &keys, nullptr) == ESK_OK) {
        static const struct esk_jwt_algorithm algorithm = {"ES256", "P-256"};
        jwt.algorithm = &algorithm;
        ESK_ASSERT(
            !esk_key_set_verifies(keys, esk_slice_text("eyJhbGciOiJFUzI1NiJ9.e30.AAAA"), &jwt));
        esk_key_set_destroy(keys);
    }

    free(esk_certificate_subject(input));

    struct esk_user_rules *rules;
    char *text = esk_text_format("%.*s", (int)size, size > 0 ? (const char *)data : "");
    if (esk_user_rules_create(text, &rules, nullptr) == ESK_OK) {
        free(esk_user_rules_apply(rules, "CN=ann,O=Shop", "URI:spiffe://shop/ann"));
        esk_user_rules_destroy(rules);
    }
    free(text);
    return 0;
}
