/* SPDX-License-Identifier: Apache-2.0 */
/* Implements check=schema: a stored record is checked as full validation would check it now. */
#include "server/http/calls/records/records_private.h"

void eski_record_view_prepare_check(struct eski_record_view *view) {
    struct esk_broker_shard *shard = view->decoder.schemas.shard;
    struct esk_topic_view topic;
    if (!esk_broker_topic_find(shard, view->browse.topic, &topic)) {
        return;
    }
    if (esk_schema_is_expected(shard, topic.name, &topic.config, true)) {
        topic.config.key_schema_validation = ESK_VALIDATION_FULL;
    }
    if (esk_schema_is_expected(shard, topic.name, &topic.config, false)) {
        topic.config.schema_validation = ESK_VALIDATION_FULL;
    }
    view->is_compacted = topic.config.cleanup_policy & ESK_CLEANUP_COMPACT;
    view->validator = esk_schema_validator_acquire(shard, topic.name, &topic.config);
}

void eski_record_view_check(struct eski_record_view *view, struct esk_json_writer *writer,
                            struct esk_schema_part part) {
    struct eski_decoder *decoder = &view->decoder;
    struct esk_error violation, undecoded;
    uint32_t id;
    if ((view->is_compacted && !part.is_key && part.bytes.size == 0) ||
        esk_schema_validator_check(view->validator, &decoder->schemas.workspace, part,
                                   &violation) == ESK_OK) {
        return;
    }
    /* The validator's reason names fields, so it is only for a caller who may use the schema. */
    decoder->json.size = 0;
    enum esk_err err =
        esk_schema_set_decode(&decoder->schemas, part, &decoder->json, &id, &undecoded);
    const char *reason = undecoded.text;
    if (err == ESK_OK) {
        reason = violation.text;
    } else if (err == ESK_ERR_NOT_FOUND) {
        reason = "it has no schema id";
    }
    esk_json_add_text(writer, part.is_key ? "key_violation" : "value_violation", reason);
}
