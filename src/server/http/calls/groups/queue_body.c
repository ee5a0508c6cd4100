/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the bodies of take and ack. */
#include "server/http/calls/groups/queue_private.h"

#include "broker/queues/call.h"
#include "model/names.h"

bool eski_body_reader_find(struct eski_body_reader *reader, const char *name, bool is_required,
                           struct esk_json_value *value) {
    bool is_found = reader->err == ESK_OK && esk_json_find(reader->object, name, value);
    if (reader->err == ESK_OK && !is_found && is_required) {
        reader->err = esk_body_missing(name, reader->error);
    }
    return is_found && (is_required || value->type != ESK_JSON_NULL);
}

int64_t eski_body_reader_number(struct eski_body_reader *reader, const char *name, int64_t low,
                                int64_t high, int64_t absent) {
    struct esk_json_value value;
    int64_t number = absent;
    if (eski_body_reader_find(reader, name, absent == ESKI_REQUIRED, &value)) {
        reader->err = esk_body_integer(name, &value, low, high, &number, reader->error);
    }
    return number;
}

struct esk_slice eski_body_reader_text(struct eski_body_reader *reader, const char *name) {
    struct esk_json_value value;
    struct esk_slice text = {0};
    if (eski_body_reader_find(reader, name, true, &value)) {
        reader->err = esk_body_text(name, &value, &text, reader->error);
        reader->err =
            reader->err ? reader->err : esk_request_keep(reader->request, &text, reader->error);
    }
    return text;
}

unsigned eski_body_reader_choice(struct eski_body_reader *reader, const char *name,
                                 const char *choices) {
    struct esk_json_value value;
    if (!eski_body_reader_find(reader, name, false, &value)) {
        return 0;
    }
    const char *word = choices;
    for (unsigned position = 1; *word != '\0' && value.type == ESK_JSON_STRING; position++) {
        size_t size = strcspn(word, ",");
        if (esk_slice_equal(value.string, esk_slice(word, size))) {
            return position;
        }
        word += size + strspn(word + size, ", ");
    }
    reader->err = esk_fail(reader->error, ESK_ERR_INVALID, "%s must be one of %s", name, choices);
    return 0;
}

enum esk_err eski_queue_topic(struct esk_request *request, struct esk_slice name,
                              struct esk_topic_view *topic, struct esk_error *error) {
    enum esk_err err = esk_topic_name_check(name, error);
    err = err ? err : esk_request_check_topic(request, name, error);
    return err || esk_broker_topic_find(request->broker, name, topic)
               ? err
               : esk_fail(error, ESK_ERR_NOT_FOUND, "topic '%.*s' does not exist", (int)name.size,
                          (const char *)name.data);
}
