/* SPDX-License-Identifier: Apache-2.0 */
/* FindCoordinator: the leader of the key's offset partition. */
#include "server/kafka/groups/terms_private.h"
#include "server/kafka/protocol/nodes.h"

#define MANY_KEYS_VERSION 4

enum key_type { KEY_GROUP, KEY_TRANSACTION };

static struct esk_kafka_find_coordinator_response_coordinator
find(struct esk_kafka_call *call, int8_t type, struct esk_slice key) {
    struct esk_kafka_find_coordinator_response_coordinator found = {
        .key = key, .node_id = -1, .host = esk_slice_text(""), .port = -1};
    const struct esk_kafka_node *node =
        esk_kafka_node(call->state, esk_broker_coordinator(call->broker, key));
    const struct esk_group_request request = eski_kafka_group_request(call, key, NULL);
    if (type != KEY_GROUP && type != KEY_TRANSACTION) {
        found.error_code = esk_kafka_fail(call, ESK_ERR_INVALID, NULL);
        found.error_message = esk_slice_text("this broker coordinates groups and transactions");
    } else if (type == KEY_GROUP && esk_broker_group_is_foreign(call->broker, &request)) {
        found.error_code = eski_kafka_group_code(call, ESK_ERR_FORBIDDEN, NULL);
        found.error_message = esk_slice_text("the group belongs to another key");
    } else if (node == NULL) {
        found.error_code = eski_kafka_group_code(call, ESK_ERR_UNAVAILABLE, NULL);
        found.error_message = esk_slice_text("its coordinator is being elected");
    } else {
        found.node_id = node->id;
        found.host = node->host;
        found.port = node->port;
        found.error_message = esk_slice_text(call->version < MANY_KEYS_VERSION ? "NONE" : "");
    }
    return found;
}

void esk_kafka_find_coordinator(struct esk_kafka_call *call) {
    const struct esk_kafka_find_coordinator_request *request = call->request;
    struct esk_kafka_find_coordinator_response response = {0};
    call->state = (void *)esk_kafka_nodes(call);
    if (call->version < MANY_KEYS_VERSION) {
        struct esk_kafka_find_coordinator_response_coordinator one =
            find(call, request->key_type, request->key);
        response.error_code = one.error_code;
        response.error_message = one.error_message;
        response.node_id = one.node_id;
        response.host = one.host;
        response.port = one.port;
    } else {
        struct esk_kafka_find_coordinator_response_coordinator *all;
        response.coordinators.count = request->coordinator_keys.count;
        response.coordinators.items = ESK_KAFKA_NEW(call, all, response.coordinators.count);
        for (int32_t i = 0; i < response.coordinators.count; i++) {
            all[i] = find(call, request->key_type, request->coordinator_keys.items[i]);
        }
    }
    esk_kafka_answer(call, &response);
}
