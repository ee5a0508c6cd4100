/* SPDX-License-Identifier: Apache-2.0 */
/* Warns about input that `esk produce` accepts but probably interprets differently than intended.
 * Scripts may rely on the current behaviour, so each case is only a warning that names the option
 * for the other interpretation. */
#include "base/command_line.h"
#include "esk/cli/text.h"
#include "esk/commands/produce/produce_private.h"

#include <inttypes.h>

#define LINES_EXAMINED_MAX 100 /* Only this many plain lines are examined. */

static const char *const record_fields[] = {"key",
                                            "value",
                                            "partition",
                                            "offset",
                                            "headers",
                                            "encoding",
                                            "timestamp_ms",
                                            "key_encoding",
                                            "key_error",
                                            "key_schema_id",
                                            "key_schema_message",
                                            "value_encoding",
                                            "value_error",
                                            "value_schema_id",
                                            "value_schema_message",
                                            "headers_encoding",
                                            "headers_error",
                                            NULL};

static bool is_record_field(struct esk_slice name) {
    const char *const *field = record_fields;
    while (*field != NULL && !esk_slice_equal(name, esk_slice_text(*field))) {
        field++;
    }
    return *field != NULL;
}

/* Returns whether the object has "value", and either has "key" or has only record fields. */
static bool looks_like_record(const struct esk_json_value *object) {
    struct esk_json_value value;
    struct esk_slice name;
    if (object->type != ESK_JSON_OBJECT || !esk_json_find(object, "value", &value)) {
        return false;
    }
    bool has_others = false;
    struct esk_json_iterator each = esk_json_each(object);
    while (esk_json_next_field(&each, &name, &value)) {
        has_others |= !is_record_field(name);
    }
    return !has_others || esk_json_find(object, "key", &value);
}

/* Returns whether the line is "[", "{" or "[{...", like the first line of pretty-printed JSON. */
static bool opens_document(struct esk_slice line) {
    char first[2] = {0};
    size_t count = 0;
    for (size_t i = 0; i < line.size && count < sizeof first; i++) {
        if (line.data[i] != ' ' && line.data[i] != '\t') {
            first[count++] = (char)line.data[i];
        }
    }
    return count == 1 ? first[0] == '[' || first[0] == '{' : first[0] == '[' && first[1] == '{';
}

/* Returns the warning for a line, or NULL if the line is not suspicious. */
static const char *advice_for(struct eski_produce_state *producer, struct esk_slice line,
                              bool is_first) {
    struct esk_json_value root;
    struct esk_json_value element;
    bool is_json = producer->session->is_json;
    if (!is_json && !(is_first && opens_document(line))) {
        return NULL;
    }
    if (esk_json_document_parse(producer->document, line, &root, NULL) != ESK_OK) {
        return is_first && opens_document(line)
                   ? "begins a JSON array or object of several lines, but each line is stored as "
                     "a record of its own, without a key; jq -c '.[]' gives one line for each "
                     "element, and --records reads such lines as records"
                   : NULL;
    }
    struct esk_json_iterator each = esk_json_each(&root);
    if (root.type == ESK_JSON_ARRAY && esk_json_next_element(&each, &element) &&
        looks_like_record(&element)) {
        return "is a JSON array of records, but it is stored as one record without a key; "
               "jq -c '.[]' gives one line for each element, and --records reads those";
    }
    return looks_like_record(&root)
               ? "looks like a record, but the whole line is stored as the value, without a key; "
                 "--records reads key and value from such lines, and --raw ends this warning"
               : NULL;
}

void eski_hint_at_plain_line(struct eski_produce_hints *hints, struct eski_produce_state *producer,
                             struct esk_slice line) {
    if (hints->has_warned || hints->line_count == LINES_EXAMINED_MAX || esk_text_is_blank(line)) {
        return;
    }
    const char *advice = advice_for(producer, line, hints->line_count++ == 0);
    if (advice != NULL) {
        hints->has_warned = true;
        (void)esk_print_error(0, "%s, line %" PRIu64 " %s", esk_lines_name(&producer->lines),
                              producer->lines.number, advice);
    }
}

static void warn_of_field(const struct eski_produce_state *producer, struct esk_slice name) {
    const char *nearest = NULL;
    unsigned best = ESK_EDIT_DISTANCE_MAX + 2;
    for (const char *const *field = record_fields; *field != NULL; field++) {
        unsigned distance = esk_edit_distance(name, *field);
        if (distance < best) {
            best = distance;
            nearest = *field;
        }
    }
    (void)esk_print_error(0, "%s, line %" PRIu64 ": the unknown field %.*s is ignored%s%s%s",
                          esk_lines_name(&producer->lines), producer->lines.number, (int)name.size,
                          (const char *)name.data, nearest ? ", perhaps " : "",
                          nearest ? nearest : "", nearest ? " is meant" : "");
}

void eski_hint_at_record(struct eski_produce_hints *hints,
                         const struct eski_produce_state *producer,
                         const struct esk_json_value *record) {
    struct esk_json_value value;
    struct esk_slice name;
    if (hints->has_warned || record->type != ESK_JSON_OBJECT ||
        !esk_json_find(record, "value", &value)) {
        return;
    }
    struct esk_json_iterator each = esk_json_each(record);
    while (esk_json_next_field(&each, &name, &value)) {
        if (!is_record_field(name)) {
            hints->has_warned = true;
            warn_of_field(producer, name);
        }
    }
}
