/* SPDX-License-Identifier: Apache-2.0 */
#include "security/expiry.h"

#include "base/memory.h"

#include <stdlib.h>

static void on_due(struct esk_timer *timer) {
    struct esk_expiry *expiry = ESK_CONTAINER(timer, struct esk_expiry, timer);
    expiry->has_passed = true;
    esk_expiry_retain(expiry); /* A callback may release the last other reference. */
    for (struct esk_link *link; (link = esk_list_first(&expiry->watches)) != nullptr;) {
        struct esk_key_watch *watch = ESK_CONTAINER(link, struct esk_key_watch, link);
        esk_list_remove(link);
        watch->revoked(watch);
    }
    esk_expiry_release(expiry);
}

struct esk_expiry *esk_expiry_create(struct esk_loop *loop, uint64_t due_ns) {
    struct esk_expiry *expiry = esk_alloc(sizeof *expiry);
    *expiry = (struct esk_expiry){.due_ns = due_ns, .uses = 1, .loop = loop, .timer.run = on_due};
    esk_list_init(&expiry->watches);
    esk_timer_start(loop, &expiry->timer, due_ns);
    return expiry;
}

void esk_expiry_retain(struct esk_expiry *expiry) {
    if (expiry != nullptr) {
        expiry->uses++;
    }
}

void esk_expiry_release(struct esk_expiry *expiry) {
    if (expiry != nullptr && --expiry->uses == 0) {
        esk_timer_stop(expiry->loop, &expiry->timer);
        free(expiry);
    }
}

void esk_expiry_watch(struct esk_expiry *expiry, struct esk_key_watch *watch) {
    esk_list_init(&watch->link);
    if (expiry->has_passed) {
        watch->revoked(watch);
    } else {
        esk_list_append(&expiry->watches, &watch->link);
    }
}
