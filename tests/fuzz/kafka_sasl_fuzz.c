/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the SASL mechanisms with one token per line. The fake broker has one key with an unknown
 * password, so no SCRAM exchange may succeed. The broker's nonce is all zeroes. */
#include "fuzz.h"

#include "base/assert.h"
#include "broker/access/namesakes.h"
#include "server/kafka/access/sasl_private.h"
#include "server/kafka/protocol/server.h"

#include <stdlib.h>

static struct esk_buffer allocations; /* Separate allocations let a sanitizer detect overruns. */

void *esk_kafka_alloc(struct esk_kafka_call *, size_t count, size_t size) {
    void *room = esk_alloc_zeroed(count, size);
    esk_buffer_append(&allocations, &room, sizeof room);
    return room;
}

struct esk_slice esk_kafka_format(struct esk_kafka_call *, const char *format, ...) {
    return esk_slice_text(format);
}

static struct esk_key only = {
    .about = {.id = 1, .verifiers = {{.iterations = ESK_SCRAM_ITERATIONS_MIN}}}};

struct esk_key *esk_namesakes_find_login(const struct esk_broker_shard *, struct esk_slice user,
                                         unsigned) {
    return user.size > 0 ? &only : nullptr;
}

struct esk_key *esk_namesakes_find_prover(const struct esk_broker_shard *, struct esk_slice,
                                          enum esk_scram_hash hash, struct esk_slice transcript,
                                          struct esk_slice proof) {
    return esk_scram_is_proof(hash, &only.about.verifiers[hash], transcript, proof) ? &only
                                                                                    : nullptr;
}

struct esk_caller esk_broker_caller_of(const struct esk_broker_shard *, struct esk_key *key) {
    return (struct esk_caller){.key = key};
}

static void zero_bytes(struct esk_platform *, void *bytes, size_t size) {
    memset(bytes, 0, size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct esk_platform_ops ops = {.random_bytes = zero_bytes};
    struct esk_platform platform = {.ops = &ops};
    const struct esk_kafka_options options = {.platform = &platform};
    struct esk_kafka_call call = {.options = &options};
    struct eski_scram scram = {0};
    for (struct esk_slice rest = esk_slice(data, size); rest.size > 0;) {
        struct eski_sasl_step step = {
            .call = &call, .token = eski_sasl_take_field(&rest, '\n'), .scram = &scram};
        (void)eski_sasl_scram(&step);
        ESK_ASSERT(!step.is_last);
        /* Success with an empty secret would admit the client without any check. */
        ESK_ASSERT(eski_sasl_plain(&step) != ESK_OK || step.secret.size > 0);
        step.secret = esk_slice(nullptr, 0);
        ESK_ASSERT(eski_sasl_bearer(&step) != ESK_OK || step.secret.size > 0);
    }
    void **rooms = (void *)allocations.data;
    for (size_t i = 0; i < allocations.size / sizeof *rooms; i++) {
        free(rooms[i]);
    }
    allocations.size = 0;
    return 0;
}
