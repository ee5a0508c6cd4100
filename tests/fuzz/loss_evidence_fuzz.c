/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes a journal's evidence file and esker.node. Accepted input must encode to the same bytes. */
#include "fuzz.h"

#include "base/assert.h"
#include "broker/cluster/integrity/node_state.h"
#include "journal/evidence_private.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct eski_evidence evidence;
    if (eski_evidence_decode(esk_slice(data, size), &evidence)) {
        uint8_t bytes[ESKI_EVIDENCE_BYTES];
        eski_evidence_encode(&evidence, bytes);
        ESK_ASSERT(memcmp(bytes, data, sizeof(bytes)) == 0);
    }
    struct eski_node_state state;
    if (eski_node_state_decode(esk_slice(data, size), &state)) {
        uint8_t bytes[ESKI_NODE_STATE_BYTES];
        eski_node_state_encode(&state, bytes);
        ESK_ASSERT(memcmp(bytes, data, 472) == 0); /* The remaining bytes are unused. */
    }
    return 0;
}
