/* SPDX-License-Identifier: Apache-2.0 */
/* The codec of join requests and their responses; see join_message.h. */
#include "broker/cluster/joining/join_message.h"

#include "platform/network.h"

bool eski_join_params_serde(struct esk_serde *serde, struct eski_join_params *params) {
    ESK_SERDE(serde, params->token);
    ESK_SERDE(serde, params->level);
    esk_serde_text(serde, &params->address);
    ESK_SERDE(serde, params->first_later_id);
    esk_serde_text(serde, &params->name);
    esk_serde_text(serde, &params->list);
    esk_serde_fixed(serde, &params->promised, sizeof(params->promised));
    ESK_SERDE(serde, params->step);
    if (!esk_serde_is_decoding(serde) || esk_reader_left(&serde->in) > 0) { /* 0.11 omits it. */
        ESK_SERDE(serde, params->has_data);
    }
    return esk_serde_require(serde, strlen(params->address) <= ESK_ADDRESS_BYTES_MAX);
}

bool eski_join_response_serde(struct esk_serde *serde, struct eski_join_response *response) {
    esk_serde_err(serde, &response->err);
    esk_serde_text(serde, &response->text);
    esk_serde_fixed(serde, &response->uuid, sizeof(response->uuid));
    ESK_SERDE(serde, response->replica);
    ESK_SERDE(serde, response->offset_partitions);
    ESK_SERDE(serde, response->next_node);
    ESK_SERDE(serde, response->agrees);
    return esk_serde_require(serde, response->offset_partitions > 0);
}
