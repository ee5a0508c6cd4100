/* SPDX-License-Identifier: Apache-2.0 */
/* FindCoordinator (batched lookups, KIP-699). The coordinator of a group or transactional id is the
 * leader of its offset partition. The result is COORDINATOR_NOT_AVAILABLE unless that node confirms
 * that it is the leader. */
#include "broker/groups/coordinator_lookup.h"
#include "server/kafka/groups/translation_private.h"
#include "server/kafka/protocol/nodes.h"
#include "server/kafka/protocol/steps.h"
#include "server/kafka/transactions/coordinator_call.h"

#define MANY_KEYS_VERSION 4
#define LIBRDKAFKA_LOOKUPS 3 /* A request and its two retries. */

enum key_type { KEY_GROUP, KEY_TRANSACTION };

struct coordinator_call {
    struct esk_coordinator_lookup lookup;
    struct esk_kafka_call *call;
    const struct esk_kafka_nodes *nodes;
    struct esk_node_set referred; /* The nodes that the response names so far. */
    struct esk_kafka_find_coordinator_response response;
    struct esk_kafka_find_coordinator_response_coordinator *found;
};

static bool is_group_refused(struct esk_kafka_call *call, struct esk_slice group) {
    const struct esk_group_request request = eski_kafka_group_request(call, group, nullptr);
    return esk_broker_group_is_foreign(call->broker, &request);
}

static struct esk_kafka_find_coordinator_response_coordinator
find(struct coordinator_call *own, int8_t type, struct esk_slice key) {
    struct esk_kafka_call *call = own->call;
    struct esk_kafka_find_coordinator_response_coordinator found = {
        .key = key, .node_id = -1, .host = esk_slice_text(""), .port = -1};
    const struct esk_kafka_node *node =
        esk_kafka_node(own->nodes, esk_coordinator_lookup_node(&own->lookup, key));
    struct esk_error error;
    if (type != KEY_GROUP && type != KEY_TRANSACTION) {
        found.error_code = esk_kafka_fail(call, ESK_ERR_INVALID, nullptr);
        found.error_message = esk_slice_text("only groups and transactions have coordinators");
    } else if (type == KEY_GROUP && is_group_refused(call, key)) {
        found.error_code = eski_kafka_group_code(call, ESK_ERR_FORBIDDEN, nullptr);
        found.error_message = esk_slice_text(ESKI_GROUP_REFUSED);
    } else if (type == KEY_TRANSACTION &&
               esk_rule_refuses(esk_kafka_authorize_transactional_id(call, key, &error))) {
        found.error_code = esk_kafka_transaction_code(call, error.code, error.text);
        found.error_message = esk_kafka_format(call, "%s", error.text);
    } else if (node == nullptr) {
        found.error_code = eski_kafka_group_code(call, ESK_ERR_UNAVAILABLE, nullptr);
        found.error_message = esk_slice_text("the coordinator is being elected; try again");
    } else {
        found.node_id = node->id;
        found.host = node->host;
        found.port = node->port;
        found.error_message = esk_slice_text(call->version < MANY_KEYS_VERSION ? "NONE" : "");
        if (!esk_node_set_has(&own->referred, (uint32_t)node->id)) {
            esk_node_set_add(&own->referred, (uint32_t)node->id);
            esk_kafka_note_referral(call, node, ESK_REFERRAL_COORDINATOR);
        }
    }
    return found;
}

static void count_group_lookup(struct esk_kafka_call *call, int16_t error_code) {
    struct esk_kafka_session *session = call->session;
    bool has_failed = error_code == ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE;
    session->failed_lookups = has_failed ? session->failed_lookups + 1 : 0;
    if (session->failed_lookups == LIBRDKAFKA_LOOKUPS &&
        esk_kafka_has_remedy(call, ESK_REMEDY_CLOSE_AFTER_FAILED_LOOKUPS)) {
        esk_kafka_close_after_response(
            call, "a group has no coordinator; librdkafka retries only after a disconnect");
    }
}

static void find_key(void *context, int32_t index) {
    struct coordinator_call *own = context;
    const struct esk_kafka_find_coordinator_request *request = own->call->request;
    own->found[index] = find(own, request->key_type, request->coordinator_keys.items[index]);
}

static void answer_keys(void *context) {
    struct coordinator_call *own = context;
    esk_kafka_answer_entries(own->call, own->response.coordinators.count, &own->response);
}

static void answer_coordinators(struct esk_coordinator_lookup *lookup) {
    struct coordinator_call *own = ESK_CONTAINER(lookup, struct coordinator_call, lookup);
    struct esk_kafka_call *call = own->call;
    const struct esk_kafka_find_coordinator_request *request = call->request;
    struct esk_kafka_find_coordinator_response *response = &own->response;
    own->nodes = esk_kafka_nodes(call);
    if (call->version >= MANY_KEYS_VERSION) {
        response->coordinators.count = request->coordinator_keys.count;
        response->coordinators.items =
            ESK_KAFKA_NEW(call, own->found, response->coordinators.count);
        esk_kafka_each(call, response->coordinators.count, own, find_key, answer_keys);
        return;
    }
    struct esk_kafka_find_coordinator_response_coordinator one =
        find(own, request->key_type, request->key);
    response->error_code = one.error_code;
    response->error_message = one.error_message;
    response->node_id = one.node_id;
    response->host = one.host;
    response->port = one.port;
    if (request->key_type == KEY_GROUP) {
        count_group_lookup(call, one.error_code);
    }
    esk_kafka_answer(call, response);
}

void esk_kafka_find_coordinator(struct esk_kafka_call *call) {
    const struct esk_kafka_find_coordinator_request *request = call->request;
    struct coordinator_call *own = esk_kafka_alloc(call, 1, sizeof(*own));
    bool has_many = call->version >= MANY_KEYS_VERSION;
    own->call = call;
    own->lookup = (struct esk_coordinator_lookup){
        .names = has_many ? request->coordinator_keys.items : &request->key,
        .count = has_many ? (size_t)request->coordinator_keys.count : 1,
        .arena = &call->arena,
        .done = answer_coordinators};
    esk_coordinator_lookup_begin(call->broker, &own->lookup);
}
