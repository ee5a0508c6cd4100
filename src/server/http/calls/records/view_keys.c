/* SPDX-License-Identifier: Apache-2.0 */
/* Searches for many keys in one pass. The keys are sorted, so a record costs one binary search. */
#include "server/http/calls/records/records_private.h"

#include "schema/search_text.h"
#include "wire/json/base64.h"

#include <stdlib.h>

struct eski_listed_key {
    struct esk_slice bytes;
    size_t index;
};

static int compare_keys(const void *one, const void *other) {
    return esk_slice_compare(((const struct eski_listed_key *)one)->bytes,
                             ((const struct eski_listed_key *)other)->bytes);
}

enum esk_err eski_record_view_read_keys(struct esk_request *request, struct eski_record_view *view,
                                        const struct esk_json_value *list,
                                        struct esk_error *error) {
    if (list->type != ESK_JSON_ARRAY) {
        return esk_fail(error, ESK_ERR_INVALID, "keys must be an array of strings in base64");
    }
    const size_t count = esk_json_count(list);
    view->keys = esk_arena_alloc_array(&request->arena, count + 1, sizeof *view->keys);
    if (view->keys == nullptr) {
        return esk_request_out_of_memory(error);
    }
    struct esk_json_iterator each = esk_json_each(list);
    struct esk_json_value key;
    for (size_t i = 0; i < count && esk_json_next_element(&each, &key); i++) {
        size_t size = key.type == ESK_JSON_STRING ? esk_base64_decoded_max(key.string.size) : 0;
        uint8_t *bytes = esk_arena_alloc(&request->arena, size + 1);
        if (bytes == nullptr) {
            return esk_request_out_of_memory(error);
        }
        if (key.type != ESK_JSON_STRING || !esk_base64_decode(key.string, bytes, &size)) {
            return esk_fail(error, ESK_ERR_INVALID, "keys[%zu] must be a string in base64", i);
        }
        view->keys[view->key_count++] = (struct eski_listed_key){esk_slice(bytes, size), i};
    }
    return ESK_OK;
}

static int64_t index_of_key(const struct eski_record_view *view, struct esk_slice bytes) {
    const struct eski_listed_key wanted = {.bytes = bytes};
    const struct eski_listed_key *found =
        bsearch(&wanted, view->keys, view->key_count, sizeof wanted, compare_keys);
    return found != nullptr ? (int64_t)found->index : -1;
}

/* A small integer begins like a key with the schema id 0, which no registry assigns. */
static bool names_a_schema(struct esk_schema_part key) {
    struct esk_schema_frame frame;
    return esk_schema_frame_read(key, &frame, nullptr) == ESK_OK &&
           (frame.guid != nullptr || frame.id != 0);
}

int64_t eski_record_view_find_key(struct eski_record_view *view, const struct esk_record *record) {
    struct esk_buffer *json = &view->decoder.json;
    const bool is_key = true;
    uint32_t id;
    if (record->key.data == nullptr) {
        return -1;
    }
    if (!view->are_keys_sorted) { /* In the event loop, sorting would delay other requests. */
        qsort(view->keys, view->key_count, sizeof *view->keys, compare_keys);
        view->are_keys_sorted = true;
    }
    int64_t index = index_of_key(view, record->key);
    if (index >= 0) {
        return index;
    }
    const struct esk_schema_part key = esk_schema_part_of(record, is_key);
    json->size = 0;
    if (esk_schema_set_decode(&view->decoder.schemas, key, json, &id, nullptr) != ESK_OK) {
        view->has_undecoded_keys |= record->value.data != nullptr && names_a_schema(key);
        return -1;
    }
    index = index_of_key(view, esk_buffer_slice(json));
    if (index < 0 && json->size > 2 && json->data[0] == '"') {
        view->plain_text.size = 0;
        esk_search_text_unescape(esk_slice(json->data + 1, json->size - 2), &view->plain_text);
        index = index_of_key(view, esk_buffer_slice(&view->plain_text));
    }
    return index;
}
