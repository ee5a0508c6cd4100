/* SPDX-License-Identifier: Apache-2.0 */
/* The end of the session that a token has opened. It is to a token what revocation is to an API
 * key: a mark that protocol servers check, and watches that end waiting requests. An expiry belongs
 * to one loop, and only that loop may use it. */
#pragma once

#include "platform/executor.h"
#include "security/key.h"

struct esk_expiry {
    bool has_passed;
    uint64_t due_ns; /* On the loop's clock. */
    /* Internal state: */
    uint32_t uses;
    struct esk_loop *loop;
    struct esk_timer timer;
    struct esk_link watches;
};

/* Creates an expiry with one reference. */
struct esk_expiry *esk_expiry_create(struct esk_loop *loop, uint64_t due_ns);
void esk_expiry_retain(struct esk_expiry *expiry);  /* Does nothing for nullptr. */
void esk_expiry_release(struct esk_expiry *expiry); /* Does nothing for nullptr. */
/* Like esk_key_watch, with the expiry in place of a revocation. */
void esk_expiry_watch(struct esk_expiry *expiry, struct esk_key_watch *watch);
