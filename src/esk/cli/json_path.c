/* SPDX-License-Identifier: Apache-2.0 */
#include "esk/cli/json_path.h"

#include "wire/json/source.h"

#include <stdlib.h>

struct step {
    struct esk_slice name; /* name.data is nullptr for an array index. */
    uint64_t index;
};

/* Parses the first step of a path and returns the rest, or nullptr if the step is invalid. */
static const char *read_step(const char *at, struct step *step) {
    *step = (struct step){0};
    at += at[0] == '.' && at[1] == '[';
    if (at[0] == '[') {
        size_t digits = strspn(at + 1, "0123456789");
        step->index = strtoull(at + 1, nullptr, 10);
        return digits && at[1 + digits] == ']' ? at + digits + 2 : nullptr;
    }
    if (at[0] != '.') {
        return nullptr;
    }
    if (at[1] == '"') {
        step->name = esk_slice(at + 2, strcspn(at + 2, "\""));
        return at[2 + step->name.size] ? at + 3 + step->name.size : nullptr;
    }
    step->name = esk_slice(at + 1, strcspn(at + 1, ".["));
    return step->name.size ? at + 1 + step->name.size : nullptr;
}

bool esk_json_path_is_valid(const char *path) {
    struct step step;
    do {
        path = read_step(path, &step);
    } while (path && *path);
    return path != nullptr;
}

/* Replaces *value and its source text with those of the field or element that `step` selects.
 * Returns false if there is none. */
static bool descend(const struct step *step, struct esk_json_value *value,
                    struct esk_slice *source) {
    bool is_field = step->name.data != nullptr;
    if (value->type != (is_field ? ESK_JSON_OBJECT : ESK_JSON_ARRAY)) {
        return false;
    }
    struct esk_json_iterator each = esk_json_each(value);
    struct esk_slice rest = esk_json_source_open(*source);
    struct esk_slice name = {0};
    for (uint64_t i = 0;
         is_field ? esk_json_next_field(&each, &name, value) : esk_json_next_element(&each, value);
         i++) {
        *source = esk_json_source_next(&rest);
        if (is_field ? esk_slice_equal(name, step->name) : i == step->index) {
            return true;
        }
    }
    return false;
}

enum esk_err esk_json_path_text(const char *path, struct esk_slice source,
                                const struct esk_json_value *root, struct esk_arena *arena,
                                struct esk_slice *text, struct esk_error *error) {
    struct esk_json_value value = *root;
    for (const char *at = path; *at;) {
        struct step step;
        at = read_step(at, &step);
        if (!at || !descend(&step, &value, &source) || value.type == ESK_JSON_NULL) {
            return esk_fail(error, ESK_ERR_NOT_FOUND, "it has no %s, which --key-field names",
                            path);
        }
    }
    if (value.type == ESK_JSON_STRING) {
        *text = value.string;
    } else {
        uint8_t *bytes = esk_arena_alloc(arena, source.size);
        *text = esk_slice(bytes, esk_json_source_compact(source, bytes));
    }
    return ESK_OK;
}
