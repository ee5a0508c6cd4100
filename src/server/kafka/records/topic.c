/* SPDX-License-Identifier: Apache-2.0 */
/* Topic lookup for Produce and Fetch. A name is authorized before it is looked up, so the error
 * does not reveal whether the topic exists. */
#include "server/kafka/records/topic_private.h"

#include "server/kafka/protocol/topic_lookup.h"

int16_t eski_kafka_open_topic(struct esk_kafka_call *call, struct esk_slice name,
                              const struct esk_kafka_uuid *id, struct esk_topic_view *view) {
    bool has_id = call->version >= ESKI_KAFKA_TOPIC_ID_VERSION;
    struct esk_error error;
    if (has_id && !esk_kafka_find_topic_uuid(call, id->bytes, view)) {
        (void)esk_kafka_fail(call, ESK_ERR_NOT_FOUND, nullptr);
        return ESK_KAFKA_ERR_UNKNOWN_TOPIC_ID;
    }
    if (esk_kafka_authorize_topic_or_view(call, has_id ? view->name : name, &error) != ESK_OK) {
        return esk_kafka_fail(call, error.code, error.text);
    }
    if (!has_id && !esk_kafka_find_topic(call, name, view)) {
        return esk_kafka_fail(call, ESK_ERR_NOT_FOUND, nullptr);
    }
    return ESK_KAFKA_ERR_NONE;
}

/* Returns the Kafka error for a partition. Uses only errors that Kafka itself returns for a
 * partition in this version, because clients treat other errors as fatal. */
int16_t eski_kafka_partition_code(struct esk_kafka_call *call, enum esk_err err) {
    int16_t code = esk_kafka_fail(call, err, nullptr);
    if (err == ESK_ERR_CORRUPT || err == ESK_ERR_VERSION || err == ESK_ERR_LIMIT ||
        err == ESK_ERR_TRANSACTION_BUSY) {
        code = ESK_KAFKA_ERR_KAFKA_STORAGE_ERROR;
    }
    if (err == ESK_ERR_UNAVAILABLE ||
        (code == ESK_KAFKA_ERR_KAFKA_STORAGE_ERROR && call->version < 4)) {
        return ESK_KAFKA_ERR_NOT_LEADER_OR_FOLLOWER;
    }
    return code;
}
