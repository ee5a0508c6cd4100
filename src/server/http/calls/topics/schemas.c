/* SPDX-License-Identifier: Apache-2.0 */
/* GET /topics/:topic/schemas names the schemas with which a produce encodes by default. */
#include "broker/registry/schemas.h"
#include "broker/registry/records.h"
#include "server/http/calls/calls_private.h"

static void write_schema(struct esk_json_writer *writer, struct esk_schema_set *schemas,
                         const struct esk_topic_config *config, bool is_key) {
    struct esk_schema_view view;
    esk_json_write_key(writer, is_key ? "key" : "value");
    if (!esk_schema_is_expected(schemas->shard, schemas->topic, config, is_key)) {
        esk_json_write_null(writer);
        return;
    }
    uint32_t id = esk_schema_set_add_newest(schemas, is_key);
    esk_json_open_object(writer);
    if (id != 0 && esk_broker_schema_find(schemas->shard, id, &view)) {
        esk_json_add_uint64(writer, "id", id);
        esk_json_add_text(writer, "type", esk_schema_type_name(view.type));
    }
    esk_json_close_object(writer);
}

void eski_topic_schemas_run(struct esk_request *request) {
    struct esk_topic_view topic;
    if (!eski_topic_find_or_refuse(request, request->parameters[0], &topic)) {
        return;
    }
    struct esk_schema_set schemas = {
        .shard = request->broker, .caller = &request->caller, .topic = topic.name};
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    write_schema(&writer, &schemas, &topic.config, true);
    write_schema(&writer, &schemas, &topic.config, false);
    esk_json_close_object(&writer);
    esk_schema_set_clear(&schemas);
    esk_respond(request, 200);
}
