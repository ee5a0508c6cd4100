/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the offsets view, and authorizes requests for it; see topic_lookup.h. */
#include "server/kafka/protocol/topic_lookup.h"

#include "broker/access/authorizer.h"
#include "broker/access/needs.h"

bool esk_kafka_find_offsets_view(const struct esk_kafka_call *call, struct esk_slice name,
                                 struct esk_topic_view *view) {
    const struct esk_topic_groups groups = esk_offsets_view_groups(call->broker, name);
    if (groups.count == 0) {
        return false;
    }
    *view = (struct esk_topic_view){.name = esk_slice_text(ESK_OFFSETS_VIEW_NAME),
                                    .partition_count = groups.count,
                                    .groups = groups};
    memcpy(view->uuid.bytes, ESK_OFFSETS_VIEW_UUID, ESK_UUID_BYTES);
    esk_topic_config_init(&view->config);
    view->config.cleanup_policy = ESK_CLEANUP_COMPACT;
    return true;
}

bool esk_kafka_find_topic(const struct esk_kafka_call *call, struct esk_slice name,
                          struct esk_topic_view *view) {
    return esk_broker_topic_find(call->broker, name, view) ||
           esk_kafka_find_offsets_view(call, name, view);
}

bool esk_kafka_find_topic_uuid(const struct esk_kafka_call *call,
                               const uint8_t uuid[ESK_UUID_BYTES], struct esk_topic_view *view) {
    return esk_broker_topic_find_uuid(call->broker, uuid, view) ||
           (memcmp(uuid, ESK_OFFSETS_VIEW_UUID, ESK_UUID_BYTES) == 0 &&
            esk_kafka_find_offsets_view(call, esk_slice_text(ESK_OFFSETS_VIEW_NAME), view));
}

enum esk_err esk_kafka_check_offsets_view(const struct esk_kafka_call *call,
                                          enum esk_acl_operation operation, struct esk_slice topic,
                                          struct esk_error *error) {
    if (call->caller->admin || esk_offsets_view_groups(call->broker, topic).count == 0) {
        return ESK_OK;
    }
    return esk_caller_has_literal_allow(call->caller, operation, topic)
               ? ESK_OK
               : esk_fail(error, ESK_ERR_FORBIDDEN,
                          "this topic needs an admin key, or an ACL with the literal name "
                          "%s",
                          ESK_OFFSETS_VIEW_NAME);
}

enum esk_err esk_kafka_authorize_topic_or_view(struct esk_kafka_call *call, struct esk_slice topic,
                                               struct esk_error *error) {
    enum esk_err err = esk_kafka_authorize_topic(call, topic, error);
    if (err == ESK_OK) {
        err = esk_kafka_check_offsets_view(call, call->need->topic, topic, error);
        if (err != ESK_OK) {
            esk_kafka_note_refused(call, topic);
        }
    }
    return err;
}
