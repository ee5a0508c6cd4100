/* SPDX-License-Identifier: Apache-2.0 */
/* Authorizes topics and transactional ids for Kafka requests, and writes the audit trail. */
#include "server/kafka/protocol/server_private.h"

static struct esk_audit_line line_of(const struct eski_kafka_request *request,
                                     const struct esk_peer *peer, struct esk_slice target,
                                     enum esk_err err) {
    return (struct esk_audit_line){
        .caller = request->call.caller,
        .peer = peer->bytes,
        .operation = request->client->shard->kafka->by_key[request->key]->name,
        .target = target,
        .status = err == ESK_OK ? 200 : esk_err_http_status(err),
    };
}

void esk_kafka_audit(struct esk_kafka_call *call, struct esk_slice target, enum esk_err err) {
    struct eski_kafka_request *request = eski_kafka_request_of(call);
    const struct esk_peer peer = esk_connection_peer(call->session->connection);
    const struct esk_audit_line line = line_of(request, &peer, target, err);
    struct eski_kafka_shard *shard = request->client->shard;
    request->is_audited = true;
    request->has_audited_refusal |= err == ESK_ERR_FORBIDDEN;
    if (esk_audit_is_refusal(&line)) {
        esk_audit_refusal(&shard->refusals, &line, esk_loop_now_ns(shard->loop),
                          call->options->log);
    } else {
        esk_audit_action(&line, call->options->log);
    }
}

void eski_kafka_audit_refusal(struct eski_kafka_request *request) {
    struct eski_kafka_shard *shard = request->client->shard;
    const struct esk_peer peer = esk_connection_peer(request->client->session.connection);
    const struct esk_audit_line line =
        line_of(request, &peer, request->refused_name, ESK_ERR_FORBIDDEN);
    esk_audit_refusal(&shard->refusals, &line, esk_loop_now_ns(shard->loop),
                      request->call.options->log);
}

void esk_kafka_note_refused(struct esk_kafka_call *call, struct esk_slice name) {
    struct eski_kafka_request *request = eski_kafka_request_of(call);
    if (request->refused_name.size == 0) {
        request->refused_name = esk_arena_copy(&call->arena, name);
    }
}

enum esk_err esk_kafka_authorize_topic(struct esk_kafka_call *call, struct esk_slice topic,
                                       struct esk_error *error) {
    enum esk_err err = esk_need_check_topic(call->need, call->caller, topic, error);
    if (err != ESK_OK) {
        esk_kafka_note_refused(call, topic);
    }
    return err;
}

enum esk_rule esk_kafka_authorize_transactional_id(struct esk_kafka_call *call, struct esk_slice id,
                                                   struct esk_error *error) {
    const enum esk_acl_operation operation = call->need->transactional_id;
    enum esk_rule rule =
        esk_authorize(call->caller, operation, ESK_RESOURCE_TRANSACTIONAL_ID, id, nullptr);
    if (esk_rule_refuses(rule)) {
        esk_kafka_note_refused(call, id);
        /* The rule reports the refusal. */
        (void)esk_rule_refuse(rule, call->caller, operation, ESK_RESOURCE_TRANSACTIONAL_ID, error);
    }
    return rule;
}
