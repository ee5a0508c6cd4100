/* SPDX-License-Identifier: Apache-2.0 */
/* GET /topics/:topic/schemas names the schemas with which a produce encodes by default. */
#include "broker/registry/schemas.h"
#include "broker/registry/records.h"
#include "server/http/calls/api_topics.h"
#include "server/http/calls/calls_private.h"

/* Fills *schema and returns it, or returns nullptr if records need no schema. */
static const struct esk_output_topic_schema *find_schema(struct esk_schema_set *schemas,
                                                         const struct esk_topic_config *config,
                                                         bool is_key,
                                                         struct esk_output_topic_schema *schema) {
    struct esk_schema_view view;
    if (!esk_schema_is_expected(schemas->shard, schemas->topic, config, is_key)) {
        return nullptr;
    }
    uint32_t id = esk_schema_set_add_newest(schemas, is_key);
    if (id != 0 && esk_broker_schema_find(schemas->shard, id, &view)) {
        *schema = (struct esk_output_topic_schema){.id = {true, id},
                                                   .type = esk_schema_type_name(view.type)};
    }
    return schema;
}

void eski_topic_schemas_run(struct esk_request *request) {
    struct esk_topic_view topic;
    if (!eski_topic_find_or_refuse(request, request->parameters[0], &topic)) {
        return;
    }
    struct esk_schema_set schemas = {
        .shard = request->broker, .caller = &request->caller, .topic = topic.name};
    struct esk_output_topic_schema key = {0}, value = {0};
    const struct esk_output_topic_schemas_response response = {
        .key = find_schema(&schemas, &topic.config, true, &key),
        .value = find_schema(&schemas, &topic.config, false, &value),
    };
    esk_schema_set_clear(&schemas);
    ESK_RESPOND(request, 200, topic_schemas_response, response);
}
