/* SPDX-License-Identifier: Apache-2.0 */
/* An expiry that also passes when the key that has signed its token is withdrawn (expiry.c). */
#pragma once

#include "security/expiry.h"

struct esk_token_signer {
    bool (*is_published)(void *provider, uint64_t key); /* Called in the loop, once a second. */
    void *provider;                                     /* Must outlive the expiry. */
    uint64_t key;
};

/* Works like esk_expiry_create. */
struct esk_expiry *esk_expiry_create_signed(struct esk_loop *loop, uint64_t due_ns,
                                            const struct esk_token_signer *signer);
