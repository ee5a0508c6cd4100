/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the addresses of the source's brokers, and gives each call to its broker's connection. */
#include "broker/source/source_private.h"

#include "base/address.h"
#include "wire/kafka/schema.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#define BROKERS_MAX 1024
#define HOST_BYTES_MAX 253
#define SEPARATORS ", "

const char *esk_source_error_name(int16_t code) {
    const struct esk_kafka_error *known = esk_kafka_error_of(code);
    return known != nullptr ? known->name : "an unknown error code";
}

struct esk_source_refusal esk_source_refusal(int16_t code) {
    const char *remedy = "check the source's brokers if this lasts";
    if (code == ESK_KAFKA_ERR_TOPIC_AUTHORIZATION_FAILED) {
        remedy = "allow the mirror's user Read and DescribeConfigs on the topic";
    } else if (code == ESK_KAFKA_ERR_GROUP_AUTHORIZATION_FAILED) {
        remedy = "allow the mirror's user Describe on the group";
    }
    struct esk_source_refusal refusal;
    snprintf(refusal.text, sizeof refusal.text, "the source responds with %s; %s",
             esk_source_error_name(code), remedy);
    return refusal;
}

void esk_source_copy_text(struct esk_slice text, char *copy, size_t copy_bytes) {
    size_t size = text.size < copy_bytes ? text.size : copy_bytes - 1;
    for (size_t i = 0; i < size; i++) {
        copy[i] = (char)(text.data[i] >= ' ' && text.data[i] <= '~' ? text.data[i] : '?');
    }
    copy[size] = '\0';
}

/* --- Addresses --- */

/* Appends a broker, unless its address is malformed. */
static bool add_broker(struct esk_buffer *brokers, int32_t node, struct esk_slice host, long port) {
    if (host.size > 2 && host.data[0] == '[' && host.data[host.size - 1] == ']') {
        host = esk_slice(host.data + 1, host.size - 2);
    }
    bool is_valid = host.size > 0 && host.size <= HOST_BYTES_MAX && port > 0 && port <= UINT16_MAX;
    for (size_t i = 0; is_valid && i < host.size; i++) {
        is_valid = isalnum(host.data[i]) || memchr(".-_:%", host.data[i], 5) != nullptr;
    }
    if (is_valid) {
        struct eski_source_broker broker = {.node = node};
        snprintf(broker.address, sizeof broker.address,
                 memchr(host.data, ':', host.size) ? "[%.*s]:%ld" : "%.*s:%ld", (int)host.size,
                 (const char *)host.data, port);
        esk_buffer_append(brokers, &broker, sizeof broker);
    }
    return is_valid;
}

static bool add_servers(struct esk_buffer *brokers, const char *text) {
    while (*(text += strspn(text, SEPARATORS)) != '\0') {
        size_t size = strcspn(text, SEPARATORS);
        const struct esk_address address = esk_address_split(esk_slice(text, size));
        if (!address.is_valid || !add_broker(brokers, ESK_SOURCE_ANY, address.host, address.port)) {
            return false;
        }
        text += size;
    }
    return brokers->size > 0;
}

enum esk_err esk_source_check_servers(const char *bootstrap_servers, struct esk_error *error) {
    struct esk_buffer brokers = {0};
    bool is_valid = add_servers(&brokers, bootstrap_servers);
    esk_buffer_fini(&brokers);
    return is_valid ? ESK_OK
                    : esk_fail(error, ESK_ERR_INVALID,
                               "bootstrap_servers must be a list of HOST:PORT without a protocol, "
                               "such as a:9092,b:9092");
}

size_t eski_source_broker_count(const struct esk_source *source) {
    return source->brokers.size / sizeof(struct eski_source_broker);
}

const char *eski_source_address(const struct esk_source *source, int32_t node) {
    const struct eski_source_broker *brokers = (const void *)source->brokers.data;
    size_t count = eski_source_broker_count(source);
    if (node == ESK_SOURCE_ANY && count > 0) {
        return brokers[source->turn % count].address;
    }
    for (size_t i = source->bootstrap_count; i < count; i++) {
        if (brokers[i].node == node) {
            return brokers[i].address;
        }
    }
    return nullptr;
}

static struct eski_source_connection *connection_at(struct esk_link *link) {
    return ESK_CONTAINER(link, struct eski_source_connection, link);
}

void eski_source_learn(struct esk_source *source,
                       const struct esk_kafka_metadata_response *metadata) {
    source->brokers.size = source->bootstrap_count * sizeof(struct eski_source_broker);
    for (int32_t i = 0; i < metadata->brokers.count && i < BROKERS_MAX; i++) {
        const struct esk_kafka_metadata_response_metadata_response_broker *broker =
            &metadata->brokers.items[i];
        (void)add_broker(&source->brokers, broker->node_id, broker->host, broker->port);
    }
    for (struct esk_link *link = source->connections.next; link != &source->connections;) {
        struct eski_source_connection *connection = connection_at(link);
        link = link->next;
        if (esk_list_empty(&connection->queued) && esk_list_empty(&connection->finished) &&
            connection->resume_ns + connection->pause_ns < esk_loop_now_ns(source->shard->loop) &&
            eski_source_address(source, connection->node) == nullptr) {
            eski_source_connection_destroy(connection);
        }
    }
}

/* --- The client --- */

struct esk_source *esk_source_create(struct esk_broker_shard *shard, const char *bootstrap_servers,
                                     const char *credentials) {
    struct esk_source *source = esk_alloc_zeroed(1, sizeof *source);
    source->shard = shard;
    source->credentials = esk_text_copy(credentials != nullptr ? credentials : "");
    (void)add_servers(&source->brokers, bootstrap_servers);
    source->bootstrap_count = eski_source_broker_count(source);
    /* A client that replaces another must not repeat its connections' numbers. */
    source->connection_serial = esk_loop_now_ns(shard->loop);
    esk_list_init(&source->connections);
    return source;
}

void esk_source_destroy(struct esk_source *source) {
    if (source == nullptr) {
        return;
    }
    while (!esk_list_empty(&source->connections)) {
        eski_source_connection_destroy(connection_at(source->connections.next));
    }
    esk_buffer_fini(&source->brokers);
    eski_source_token_fini(&source->token);
    free(source->credentials);
    free(source);
}

void esk_source_send(struct esk_source *source, struct esk_source_call *call) {
    ESK_ASSERT(call->api < ESK_SOURCE_API_VERSIONS);
    esk_source_release(call);
    struct esk_link *link = source->connections.next;
    while (link != &source->connections &&
           (connection_at(link)->node != call->node || connection_at(link)->queue != call->queue)) {
        link = link->next;
    }
    struct eski_source_connection *connection =
        link != &source->connections ? connection_at(link)
                                     : eski_source_connection_create(source, call->node);
    connection->queue = call->queue;
    call->internal.owner = connection;
    esk_list_append(&connection->queued, &call->internal.link);
    eski_source_connection_wake(connection);
}
