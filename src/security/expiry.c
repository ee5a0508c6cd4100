/* SPDX-License-Identifier: Apache-2.0 */
#include "security/expiry.h"

#include "base/memory.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "security/signed_expiry.h"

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

static void start(struct esk_expiry *expiry, struct esk_loop *loop, uint64_t due_ns,
                  void (*run)(struct esk_timer *timer), uint64_t run_ns) {
    *expiry = (struct esk_expiry){.due_ns = due_ns, .uses = 1, .loop = loop, .timer.run = run};
    esk_list_init(&expiry->watches);
    esk_timer_start(loop, &expiry->timer, run_ns);
}

struct esk_expiry *esk_expiry_create(struct esk_loop *loop, uint64_t due_ns) {
    struct esk_expiry *expiry = esk_alloc(sizeof *expiry);
    start(expiry, loop, due_ns, on_due, due_ns);
    return expiry;
}

struct signed_expiry {
    struct esk_expiry expiry; /* It is first, because esk_expiry_release frees it. */
    struct esk_token_signer signer;
};

/* The checks fall on whole seconds, so that all of them wake the loop only once a second. */
static uint64_t next_check_ns(struct esk_loop *loop, uint64_t due_ns) {
    return ESK_MIN((esk_loop_now_ns(loop) / ESK_NS_PER_S + 1) * ESK_NS_PER_S, due_ns);
}

static void on_check(struct esk_timer *timer) {
    struct signed_expiry *own = ESK_CONTAINER(timer, struct signed_expiry, expiry.timer);
    struct esk_expiry *expiry = &own->expiry;
    if (esk_loop_now_ns(expiry->loop) < expiry->due_ns &&
        own->signer.is_published(own->signer.provider, own->signer.key)) {
        esk_timer_start(expiry->loop, timer, next_check_ns(expiry->loop, expiry->due_ns));
    } else {
        on_due(timer);
    }
}

struct esk_expiry *esk_expiry_create_signed(struct esk_loop *loop, uint64_t due_ns,
                                            const struct esk_token_signer *signer) {
    struct signed_expiry *own = esk_alloc(sizeof *own);
    own->signer = *signer;
    start(&own->expiry, loop, due_ns, on_check, next_check_ns(loop, due_ns));
    return &own->expiry;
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
