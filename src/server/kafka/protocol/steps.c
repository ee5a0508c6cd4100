/* SPDX-License-Identifier: Apache-2.0 */
/* Handles a request's entries in steps; see steps.h. */
#include "server/kafka/protocol/steps.h"

#include "base/list.h"
#include "broker/core/shards.h"
#include "runtime/loop.h"

#define CLOCK_EVERY 128 /* The entries between two reads of the clock. */

struct walk {
    struct esk_mail mail;
    struct esk_kafka_call *call;
    int32_t next, count;
    void *context;
    void (*visit)(void *context, int32_t index);
    void (*done)(void *context);
};

static void step(struct esk_mail *mail) {
    struct walk *walk = ESK_CONTAINER(mail, struct walk, mail);
    struct esk_loop *loop = esk_broker_shard_loop(walk->call->broker);
    while (walk->next < walk->count) {
        walk->visit(walk->context, walk->next++);
        if (walk->count > ESK_KAFKA_STEP_ENTRIES && walk->next % CLOCK_EVERY == 0 &&
            esk_loop_should_yield(loop)) {
            esk_post(&loop->executor, mail);
            return;
        }
    }
    walk->done(walk->context);
}

void esk_kafka_each(struct esk_kafka_call *call, int32_t count, void *context,
                    void (*visit)(void *context, int32_t index), void (*done)(void *context)) {
    struct walk *walk = esk_kafka_alloc(call, 1, sizeof *walk);
    *walk = (struct walk){{.run = step}, call, 0, count, context, visit, done};
    step(&walk->mail);
}

static const void *response_of(struct esk_kafka_call *call) {
    return call->state;
}

void esk_kafka_answer_entries(struct esk_kafka_call *call, int32_t count, const void *response) {
    if (count <= ESK_KAFKA_STEP_ENTRIES) {
        esk_kafka_answer(call, response);
        return;
    }
    call->expedite = nullptr;
    call->state = (void *)(uintptr_t)response;
    esk_kafka_answer_listing(call, (size_t)count, response_of);
}
