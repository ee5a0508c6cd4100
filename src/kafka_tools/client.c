/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes requests, logs in, keeps a connection to each node, and retries; see client.h. */
#include "kafka_tools/client.h"

#include "base/address.h"
#include "base/assert.h"
#include "kafka_tools/link.h"
#include "security/scram_client.h"

#include <poll.h>

#define RETRY_PAUSE_MS 100
#define SILENCE_MS 3000 /* How long retries go on before a warning says why. */
#define NODES_MAX 64    /* The bootstrap servers and the brokers together. */

struct node {
    int32_t id;
    struct esk_link link;
    int64_t expiry_ms; /* When the SASL session needs a new connection (KIP-368); 0 for never. */
};

struct esk_tool_client esk_tool_client;
static struct esk_tool_login login;
static struct node nodes[NODES_MAX];
static size_t node_count, bootstrap_count;
static size_t turn; /* The node that serves as ESK_ANY_NODE until its connection fails. */

static void set_address(struct node *node, const char *host, int64_t port) {
    const char *port_text = esk_tool_format("%d", (uint16_t)port);
    if (strcmp(node->link.host, host) != 0 || strcmp(node->link.port, port_text) != 0) {
        esk_link_close(&node->link);
        (void)snprintf(node->link.host, sizeof node->link.host, "%s", host);
        (void)snprintf(node->link.port, sizeof node->link.port, "%s", port_text);
    }
}

static struct node *add_node(int32_t id) {
    if (node_count == NODES_MAX) {
        esk_tool_fail("at most %d brokers and bootstrap servers are supported", NODES_MAX);
    }
    nodes[node_count].id = id;
    return &nodes[node_count++];
}

static struct node *node_of(int32_t id) {
    for (size_t i = bootstrap_count; i < node_count; i++) {
        if (nodes[i].id == id) {
            return &nodes[i];
        }
    }
    /* After the bootstrap servers, the brokers that they have named get their turns. */
    return id == ESK_ANY_NODE ? &nodes[turn] : nullptr;
}

static void note_node(int32_t id, struct esk_slice host, int32_t port) {
    if (id >= 0) {
        set_address(node_of(id) ?: add_node(id), esk_tool_text(host), port);
    }
}

static int32_t timeout_of(const char *name, const char *otherwise) {
    return (int32_t)esk_tool_number(esk_property_value(ESK_OF_CLIENT, name, otherwise), name, 0,
                                    INT32_MAX);
}

void esk_client_configure(const char *id, const char *file_flags, const char *property_flags) {
    esk_properties_add(ESK_OF_CLIENT, file_flags, property_flags);
    const char *of_file = esk_property_value(ESK_OF_CLIENT, "bootstrap.servers", nullptr);
    const char *rest =
        esk_flag_value("bootstrap-server broker-list bootstrap_broker_list b") ?: of_file;
    for (char *address; (address = esk_tool_split(&rest, ",")) != nullptr;) {
        if (address[strspn(address, " ")] == '\0') {
            continue;
        }
        const char *scheme = strstr(address, "://");
        /* As in Java, the host may be empty, or an IPv6 address without brackets. */
        const struct esk_address split =
            esk_address_of(scheme != nullptr ? scheme + 3 : address + strspn(address, " "));
        if (split.port <= 0) {
            esk_tool_fail("--bootstrap-server needs HOST:PORT, and not '%s'", address);
        }
        set_address(add_node(ESK_ANY_NODE),
                    split.host.size > 0 ? esk_arena_text(esk_tool_arena, split.host) : "localhost",
                    split.port);
    }
    if ((bootstrap_count = node_count) == 0) {
        esk_tool_fail("--bootstrap-server is missing");
    }
    esk_tool_client.id = esk_property_value(ESK_OF_CLIENT, "client.id", id);
    esk_tool_client.timeout_ms = timeout_of("default.api.timeout.ms", "60000");
    esk_tool_client.request_timeout_ms = timeout_of("request.timeout.ms", "30000");
    login = esk_tool_login_read(esk_flag_value("security_protocol s") ?: "PLAINTEXT");
}

struct esk_status esk_status_of(int16_t code, struct esk_slice message) {
    const struct esk_kafka_error *known = esk_kafka_error_of(code);
    char *text = esk_tool_text(
        message.size > 0 ? message : esk_slice_text(known != nullptr ? known->about : ""));
    for (char *at = text; *at != '\0'; at++) {
        *at = (char)((uint8_t)*at < ' ' ? ' ' : *at);
    }
    return (struct esk_status){
        code, esk_tool_format("%s (%s)", text, known != nullptr ? known->name : "unknown error")};
}

static struct esk_status find_error(const struct esk_kafka_layout *layout, const uint8_t *body) {
    struct esk_status inner = {0};
    struct esk_slice message = {0};
    int16_t code = 0;
    for (const struct esk_kafka_op *op = layout->ops; op < layout->ops + layout->plain_count;
         op++) {
        if (strcmp(op->field->name, "ErrorCode") == 0) {
            memcpy(&code, body + op->offset, sizeof code);
        } else if (strcmp(op->field->name, "ErrorMessage") == 0) {
            memcpy(&message, body + op->offset, sizeof message);
        } else if (op->layout != nullptr && op->kind != ESK_KAFKA_STRUCT) {
            struct esk_kafka_array array;
            memcpy(&array, body + op->offset, sizeof array);
            for (int32_t i = 0; i < array.count && inner.code == 0; i++) {
                inner =
                    find_error(op->layout, (const uint8_t *)array.items + (size_t)i * op->stride);
            }
        }
    }
    return code != 0 ? esk_status_of(code, message) : inner;
}

static const void *lose(struct node *node, const struct esk_error *error,
                        struct esk_status *status) {
    esk_link_close(&node->link);
    if (node == &nodes[turn]) {
        turn = turn + 1 < node_count ? turn + 1 : 0;
    }
    *status = (struct esk_status){
        ESK_KAFKA_ERR_NETWORK_EXCEPTION,
        esk_tool_format("%s:%s: %s", node->link.host, node->link.port, error->text)};
    return nullptr;
}

static const void *exchange(struct node *node, enum esk_tool_api api, const void *request,
                            struct esk_status *status) {
    const int16_t key = (int16_t)(api >> 8), version = api & 0xff;
    const struct esk_kafka_request_header header = {.request_api_key = key,
                                                    .request_api_version = version,
                                                    .client_id =
                                                        esk_slice_text(esk_tool_client.id)};
    const struct esk_kafka_message *message =
        esk_kafka_message_find(ESK_KAFKA_REQUEST, key, version);
    struct esk_buffer frame = {0};
    struct esk_error error;
    int16_t header_version;
    esk_buffer_u32(&frame, 0);
    if (esk_kafka_encode(esk_kafka_header_layout(message, version, &header_version), &header,
                         &frame, &error) != ESK_OK ||
        esk_kafka_encode(esk_kafka_layout_of(message, version), request, &frame, &error) !=
            ESK_OK) {
        esk_tool_fail("the %s cannot be encoded: %s", message->name, error.text);
    }
    esk_store_u32(frame.data, (uint32_t)frame.size - 4);
    struct esk_slice bytes;
    const enum esk_err err =
        esk_link_exchange(&node->link, esk_buffer_slice(&frame), &bytes, &error);
    esk_buffer_fini(&frame);
    if (err != ESK_OK) {
        return lose(node, &error, status);
    }
    message = esk_kafka_message_find(ESK_KAFKA_RESPONSE, key, version);
    const void *body;
    size_t used;
    if (esk_kafka_decode(esk_kafka_header_layout(message, version, &header_version), bytes,
                         esk_tool_arena, &body, &used, &error) != ESK_OK ||
        esk_kafka_decode_message(message, version, esk_slice(bytes.data + used, bytes.size - used),
                                 esk_tool_arena, &body, &used, &error) != ESK_OK) {
        esk_tool_fail("%s:%s has sent a malformed response: %s", node->link.host, node->link.port,
                      error.text);
    }
    *status = find_error(esk_kafka_layout_of(message, version), body);
    return body;
}

/* Sends a message of the login, and returns the reply, or nullptr if the connection has failed. */
static const struct esk_slice *authenticate(struct node *node, const struct esk_buffer *message,
                                            struct esk_status *status) {
    const struct esk_kafka_sasl_authenticate_request request = {.auth_bytes =
                                                                    esk_buffer_slice(message)};
    const struct esk_kafka_sasl_authenticate_response *response =
        exchange(node, ESK_API_sasl_authenticate, &request, status);
    if (response == nullptr) {
        return nullptr;
    }
    esk_client_check(status);
    const int64_t lifetime_ms = ESK_MIN(response->session_lifetime_ms, (int64_t)INT32_MAX);
    node->expiry_ms = lifetime_ms > 0 ? esk_tool_now_ms() + lifetime_ms / 4 * 3 : 0;
    return &response->auth_bytes;
}

static void log_in(struct node *node, struct esk_status *status) {
    const struct esk_kafka_sasl_handshake_request request = {.mechanism =
                                                                 esk_slice_text(login.mechanism)};
    if (exchange(node, ESK_API_sasl_handshake, &request, status) == nullptr) {
        return;
    }
    esk_client_check(status);
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer message = {0};
    if (strcmp(login.mechanism, "PLAIN") == 0) {
        esk_buffer_format(&message, "%c%s%c%s", 0, login.user, 0, login.password);
        (void)authenticate(node, &message, status);
        return;
    }
    struct esk_scram_client scram = {
        .hash = strstr(login.mechanism, "256") != nullptr ? ESK_SCRAM_SHA_256 : ESK_SCRAM_SHA_512};
    struct esk_error error;
    uint8_t bits[ESK_SCRAM_NONCE_BYTES / 4 * 3];
    esk_tool_random(bits, sizeof bits);
    esk_scram_client_begin(&scram, login.user, bits, &message);
    const struct esk_slice *reply = authenticate(node, &message, status);
    enum esk_err err = ESK_OK;
    if (reply != nullptr &&
        (err = esk_scram_client_challenge(&scram, *reply, &message, &error)) == ESK_OK) {
        esk_scram_client_prove(&scram, login.password, &message);
        reply = authenticate(node, &message, status);
        err = reply != nullptr ? esk_scram_client_verify(&scram, *reply, &error) : ESK_OK;
    }
    if (err != ESK_OK) {
        esk_tool_fail("%s:%s: %s", node->link.host, node->link.port, error.text);
    }
    esk_scram_client_fini(&scram);
}

const void *esk_client_call(int32_t id, enum esk_tool_api api, const void *request,
                            struct esk_status *status) {
    esk_flags_check_used();
    struct node *node = node_of(id);
    if (node == nullptr) {
        *status = esk_status_of(ESK_KAFKA_ERR_LEADER_NOT_AVAILABLE, esk_slice_text(""));
        return nullptr;
    }
    if (node->expiry_ms != 0 && esk_tool_now_ms() > node->expiry_ms) {
        esk_link_close(&node->link);
    }
    node->link.deadline_ms = esk_tool_now_ms() + esk_tool_client.request_timeout_ms;
    if (!node->link.is_open) {
        struct esk_error error;
        if (esk_link_open(&node->link, login.tls, &error) != ESK_OK) {
            return lose(node, &error, status);
        }
        if (login.mechanism != nullptr) {
            log_in(node, status);
        }
    }
    if (api == ESK_API_join_group) { /* Its response waits for the other members. */
        node->link.deadline_ms +=
            ((const struct esk_kafka_join_group_request *)request)->rebalance_timeout_ms;
    }
    return node->link.is_open ? exchange(node, api, request, status) : nullptr;
}

void esk_client_check(const struct esk_status *status) {
    if (status->code != ESK_KAFKA_ERR_NONE) {
        esk_tool_fail("%s", status->text);
    }
}

bool esk_client_retries(const struct esk_status *status, int64_t *since_ms) {
    const struct esk_kafka_error *known = esk_kafka_error_of(status->code);
    if (known == nullptr || !known->retriable) {
        return false;
    }
    *since_ms = *since_ms ?: esk_tool_now_ms();
    /* Every bootstrap server gets its turn, however short the timeout is. */
    const bool has_untried = status->code == ESK_KAFKA_ERR_NETWORK_EXCEPTION && turn > 0 &&
                             turn < bootstrap_count && !nodes[turn].link.is_open;
    if (esk_tool_client.stop_signal != 0 ||
        (esk_tool_now_ms() - *since_ms >= esk_tool_client.timeout_ms && !has_untried)) {
        esk_tool_fail("Timed out waiting for the broker: %s", status->text);
    }
    static bool has_warned;
    if (!has_warned && esk_tool_now_ms() - *since_ms >= SILENCE_MS) {
        has_warned = true;
        fprintf(stderr, "Warning: %s; trying again.\n", status->text);
    }
    (void)poll(nullptr, 0, RETRY_PAUSE_MS);
    return true;
}

const void *esk_client_ask(const char *group, enum esk_tool_api api, const void *request,
                           struct esk_status *status) {
    for (int64_t since_ms = esk_tool_now_ms();;) {
        struct esk_status got;
        const int32_t node =
            group != nullptr ? esk_client_coordinator(group)->node_id : ESK_ANY_NODE;
        const void *response = esk_client_call(node, api, request, &got);
        const bool is_passing = response == nullptr || got.code == ESK_KAFKA_ERR_NOT_CONTROLLER ||
                                got.code == ESK_KAFKA_ERR_NOT_COORDINATOR ||
                                got.code == ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE ||
                                got.code == ESK_KAFKA_ERR_COORDINATOR_LOAD_IN_PROGRESS ||
                                got.code == ESK_KAFKA_ERR_UNSTABLE_OFFSET_COMMIT;
        if (is_passing && esk_client_retries(&got, &since_ms)) {
            continue;
        }
        if (status == nullptr || response == nullptr) {
            esk_client_check(&got);
        } else {
            *status = got;
        }
        ESK_ASSERT(response != nullptr);
        return response;
    }
}

const struct esk_kafka_metadata_response *esk_client_metadata(const struct esk_texts *topics,
                                                              bool may_create) {
    struct esk_kafka_metadata_request request = {.topics.count = topics != nullptr ? 0 : -1,
                                                 .allow_auto_topic_creation = may_create};
    for (int32_t i = 0; topics != nullptr && i < topics->count; i++) {
        ESK_ADD(request.topics, {.name = esk_slice_text(topics->items[i])});
    }
    struct esk_status status;
    auto const response = ESK_ASK(nullptr, metadata, &request, &status);
    ESK_EACH(broker, response->brokers) {
        note_node(broker->node_id, broker->host, broker->port);
    }
    return response;
}

const struct esk_kafka_find_coordinator_response *esk_client_coordinator(const char *group) {
    const struct esk_kafka_find_coordinator_request request = {.key = esk_slice_text(group)};
    auto const response = ESK_ASK(nullptr, find_coordinator, &request, nullptr);
    note_node(response->node_id, response->host, response->port);
    return response;
}
