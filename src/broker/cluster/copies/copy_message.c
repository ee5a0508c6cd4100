/* SPDX-License-Identifier: Apache-2.0 */
/* The codec of the messages about copies; see copy_message.h. */
#include "broker/cluster/copies/copy_message.h"

/* A join message begins with a varint, which these bytes overflow. The last one is the version. */
static const uint8_t prefix[] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1};

static void serde_prefix(struct esk_serde *serde) {
    uint8_t bytes[sizeof(prefix)];
    memcpy(bytes, prefix, sizeof(prefix));
    esk_serde_fixed(serde, bytes, sizeof(bytes));
    esk_serde_require(serde, memcmp(bytes, prefix, sizeof(prefix)) == 0);
}

/* Each message has three numbers with which release 0.11 restores volumes. */
static void serde_retired(struct esk_serde *serde) {
    for (int i = 0; i < 3; i++) {
        (void)esk_serde_number(serde, 0);
    }
}

bool eski_copy_request_serde(struct esk_serde *serde, struct eski_copy_request *request) {
    serde_prefix(serde);
    ESK_SERDE(serde, request->verb);
    esk_serde_text(serde, &request->declaration);
    serde_retired(serde);
    ESK_SERDE(serde, request->node);
    ESK_SERDE(serde, request->is_renamed);
    return esk_serde_require(serde, request->verb == ESKI_COPY_DESCRIBE ||
                                        request->verb == ESKI_COPY_COUNTERS);
}

bool eski_copy_response_serde(struct esk_serde *serde, struct eski_copy_response *response) {
    serde_prefix(serde);
    ESK_SERDE(serde, response->role);
    ESK_SERDE(serde, response->has_declaration);
    ESK_SERDE(serde, response->has_new_address);
    esk_serde_fixed(serde, &response->cluster, sizeof(response->cluster));
    ESK_SERDE(serde, response->node);
    ESK_SERDE(serde, response->token);
    serde_retired(serde);
    esk_serde_text(serde, &response->failure);
    esk_serde_view(serde, &response->payload);
    return esk_serde_require(serde, response->role <= ESKI_COPY_MEMBER);
}
