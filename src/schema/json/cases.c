/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the alternatives that `type` and `enum` imply as schemas, so that they can be compared
 * with the branches of an anyOf or oneOf. For example, "type":["string","null"] has the cases
 * {"type":"null"} and {"type":"string"}. Equal texts share one document, because the comparison of
 * a recursive schema ends only when it meets the same subschemas again. */
#include "schema/json/compare_private.h"

#include <stdcountof.h>
#include <stdlib.h>

static void write_types(struct esk_buffer *text, unsigned types) {
    static const char *const names[] = {"null",   "boolean", "integer", "number",
                                        "string", "array",   "object"};
    for (size_t i = 0; i < countof(names); i++) {
        if ((types >> i & 1) != 0) {
            esk_buffer_format(text, "%c{\"type\":\"%s\"}", text->size > 0 ? ',' : '[', names[i]);
        }
    }
}

static void write_values(struct esk_buffer *text, const struct esk_json_value *values) {
    struct esk_json_iterator iterator = esk_json_each(values);
    struct esk_json_value value;
    while (values->type == ESK_JSON_ARRAY && esk_json_next_element(&iterator, &value)) {
        esk_buffer_format(text, "%c{\"const\":", text->size > 0 ? ',' : '[');
        eski_json_canonical(text, &value);
        esk_buffer_u8(text, '}');
    }
}

/* Returns the parsed text, or null if it nests too deeply. */
static struct esk_json_value parse_once(struct eski_json_comparison *comparison,
                                        struct esk_slice text) {
    struct eski_json_text *parsed = esk_map_get(&comparison->cases, text);
    comparison->work += 1 + text.size / 16;
    if (parsed == nullptr) {
        parsed = esk_alloc(sizeof(*parsed));
        if (eski_json_text_init(parsed, text, nullptr) != ESK_OK) {
            parsed->root = (struct esk_json_value){.type = ESK_JSON_NULL};
        }
        esk_map_put(&comparison->cases, text, parsed);
    }
    return parsed->root;
}

struct eski_json_subschemas eski_json_cases_of(struct eski_json_comparison *comparison,
                                               const struct eski_json_subschemas *flat,
                                               bool by_value) {
    struct eski_json_subschemas cases = {0};
    const struct eski_json_subschemas enums = eski_json_collect(comparison, flat, "enum");
    struct esk_buffer text = {0};
    if (!by_value) {
        write_types(&text, eski_json_types_of(comparison, flat));
    } else if (enums.count > 0 && eski_json_collect(comparison, flat, "const").count == 0) {
        write_values(&text, &enums.items[0].value);
    }
    if (text.size > 0 && flat->count > 0) {
        esk_buffer_u8(&text, ']');
        struct esk_json_value value = parse_once(comparison, esk_buffer_slice(&text));
        struct esk_json_iterator iterator = esk_json_each(&value);
        while (esk_json_next_element(&iterator, &value)) {
            eski_json_add_subschema(comparison, &cases, &flat->items[0], &value);
        }
    }
    esk_buffer_fini(&text);
    return cases;
}

void eski_json_cases_fini(struct eski_json_comparison *comparison) {
    size_t position = 0;
    for (void *parsed; esk_map_next(&comparison->cases, &position, nullptr, &parsed);) {
        eski_json_text_fini(parsed);
        free(parsed);
    }
    esk_map_fini(&comparison->cases);
}
