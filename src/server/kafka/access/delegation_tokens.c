/* SPDX-License-Identifier: Apache-2.0 */
/* The delegation token APIs (KIP-48). Esker issues no delegation tokens, and responds like a Kafka
 * broker that has no delegation.token.secret.key. The APIs are served because tools derive the
 * broker's release from the list of APIs, and every Kafka since 1.1 has them. */
#include "server/kafka/access/handlers.h"

#define NO_TIMESTAMP (-1)

/* Kafka refuses a connection that has not authenticated before it checks whether tokens are on. */
static bool is_anonymous(const struct esk_kafka_call *call) {
    return call->caller->owner == 0;
}

static int16_t refusal(const struct esk_kafka_call *call) {
    return is_anonymous(call) ? ESK_KAFKA_ERR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
                              : ESK_KAFKA_ERR_DELEGATION_TOKEN_AUTH_DISABLED;
}

/* Returns the error with which Kafka's broker refuses a creation before it asks the controller. */
static int16_t check_creation(const struct esk_kafka_call *call,
                              const struct esk_kafka_create_delegation_token_response *response) {
    const struct esk_kafka_create_delegation_token_request *request = call->request;
    const struct esk_slice user = esk_slice_text("User");
    if (is_anonymous(call)) {
        return refusal(call);
    }
    bool is_own = esk_slice_equal(response->principal_type, user) &&
                  esk_slice_equal(response->principal_name, esk_caller_name(call->caller));
    if (!is_own && !call->caller->admin) {
        return ESK_KAFKA_ERR_DELEGATION_TOKEN_AUTHORIZATION_FAILED;
    }
    for (int32_t i = 0; i < request->renewers.count; i++) {
        if (!esk_slice_equal(request->renewers.items[i].principal_type, user)) {
            return ESK_KAFKA_ERR_INVALID_PRINCIPAL_TYPE;
        }
    }
    return ESK_KAFKA_ERR_NONE;
}

void esk_kafka_create_delegation_token(struct esk_kafka_call *call) {
    const struct esk_kafka_create_delegation_token_request *request = call->request;
    struct esk_kafka_create_delegation_token_response response = {
        .principal_type = esk_slice_text("User"),
        .principal_name = esk_caller_name(call->caller),
        .token_requester_principal_type = esk_slice_text("User"),
        .token_requester_principal_name = esk_caller_name(call->caller),
        .token_id = esk_slice_text(""),
        .hmac = esk_slice_text(""),
    };
    if (request->owner_principal_name.size > 0 && request->owner_principal_type.data != nullptr) {
        response.principal_type = request->owner_principal_type;
        response.principal_name = request->owner_principal_name;
    }
    response.error_code = check_creation(call, &response);
    if (response.error_code == ESK_KAFKA_ERR_NONE) {
        response.error_code = refusal(call);
    } else {
        response.issue_timestamp_ms = NO_TIMESTAMP;
        response.expiry_timestamp_ms = NO_TIMESTAMP;
        response.max_timestamp_ms = NO_TIMESTAMP;
    }
    esk_kafka_answer(call, &response);
}

void esk_kafka_renew_delegation_token(struct esk_kafka_call *call) {
    const struct esk_kafka_renew_delegation_token_response response = {
        .error_code = refusal(call), .expiry_timestamp_ms = is_anonymous(call) ? NO_TIMESTAMP : 0};
    esk_kafka_answer(call, &response);
}

void esk_kafka_expire_delegation_token(struct esk_kafka_call *call) {
    const struct esk_kafka_expire_delegation_token_response response = {
        .error_code = refusal(call), .expiry_timestamp_ms = is_anonymous(call) ? NO_TIMESTAMP : 0};
    esk_kafka_answer(call, &response);
}

void esk_kafka_describe_delegation_token(struct esk_kafka_call *call) {
    const struct esk_kafka_describe_delegation_token_response response = {.error_code =
                                                                              refusal(call)};
    esk_kafka_answer(call, &response);
}
