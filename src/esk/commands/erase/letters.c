/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the copies of erased values that queues have put into dead-letter topics. A queue may have
 * been deleted since, so every topic that can take dead letters is searched. */
#include "esk/commands/erase/erase_private.h"
#include "esk/output/listing.h"
#include "esk/output/record.h"
#include "model/limits.h"

#include <inttypes.h>
#include <stdlib.h>

#define TOPIC_HEADER "__dlq.errors.topic"
#define KEY_HEADER                                                                                 \
    "__dlq.errors.key" /* In a compacted topic, a letter's key is in this header.                  \
                        */

struct letter_search {
    struct eski_erase *erase;
    struct esk_map keys; /* The set of the erased keys, as they are stored. */
    struct esk_arena arena;
    bool has_found;
};

static bool holds_value(struct letter_search *search, const struct esk_json_value *element) {
    struct esk_tool_record letter;
    struct esk_error error;
    esk_arena_reset(&search->arena);
    if (esk_tool_record_read(element, true, &search->arena, &letter, &error) != ESK_OK) {
        return true; /* An unreadable letter may hold anything. */
    }
    struct esk_slice key = letter.key;
    for (size_t i = 0; i < letter.header_count; i++) {
        if (esk_slice_equal(letter.headers[i].name, esk_slice_text(KEY_HEADER))) {
            key = letter.headers[i].value;
        }
    }
    return letter.value.data != nullptr && key.data != nullptr &&
           esk_map_get(&search->keys, key) != nullptr;
}

/* A refusal for lack of a right is no error, and leaves *root null. Takes `route`. */
static int get(struct eski_erase *erase, const char *topic, char *route,
               struct esk_json_value *root) {
    const struct esk_http_answer *answer = &erase->session->client.answer;
    char *path = esk_path("/topics/", topic, route);
    const int code = esk_retry_exchange(&erase->retry, "GET", path, esk_slice(nullptr, 0));
    free(path);
    free(route);
    *root = (struct esk_json_value){.type = ESK_JSON_NULL};
    return code != ESK_EXIT_DONE || answer->status == 403 || answer->status == 404
               ? code
               : esk_session_read(erase->session, answer, root);
}

static int search_partition(struct letter_search *search, const char *topic, uint64_t partition) {
    struct esk_json_value root, element;
    uint64_t offset = 0, count = 0, last_offset = 0;
    do {
        char *route = esk_text_format(
            "/records?order=oldest&encoding=base64&max_records=1000&partition=%" PRIu64
            "&offset=%" PRIu64 "&preview_bytes=%u&header=" TOPIC_HEADER "%%3D%s",
            partition, offset, (unsigned)ESK_PREVIEW_WHOLE, search->erase->topic);
        const int code = get(search->erase, topic, route, &root);
        if (code != ESK_EXIT_DONE) {
            return code;
        }
        if (search->erase->session->client.answer.status == 403 && partition == 0) {
            (void)esk_print_error(0, "%s was not searched for dead letters: you may not read it",
                                  topic);
        }
        for (struct esk_json_iterator each = esk_json_field_elements(&root, "records");
             esk_json_next_element(&each, &element);) {
            if (holds_value(search, &element)) {
                count++;
                last_offset = esk_json_field_number(&element, "offset");
            }
        }
        offset = esk_json_field_number(&root, "next_offset");
    } while (esk_json_field_number(&root, "remaining") > 0);
    if (count > 0) {
        search->has_found = true;
        (void)esk_print_error(0,
                              "%s/%" PRIu64 " has values of these keys in %" PRIu64
                              " dead letter%s, up to offset %" PRIu64,
                              topic, partition, count, count == 1 ? "" : "s", last_offset);
    }
    return ESK_EXIT_DONE;
}

static int search_topic(struct letter_search *search, const char *topic) {
    struct esk_json_value root;
    int code = get(search->erase, topic, esk_text_copy("/config"), &root);
    if (code != ESK_EXIT_DONE ||
        !esk_json_field_bool(&root, "errors_deadletterqueue_group_enable")) {
        return code;
    }
    code = get(search->erase, topic, esk_text_copy(""), &root);
    const struct esk_json_value partitions = esk_listing_find(&root, "partitions");
    const size_t count = esk_json_count(&partitions);
    for (size_t i = 0; code == ESK_EXIT_DONE && i < count; i++) {
        code = search_partition(search, topic, i);
    }
    return code;
}

int eski_erase_find_letters(struct eski_erase *erase, bool *has_letters) {
    struct letter_search search = {.erase = erase};
    struct esk_buffer names = {0};
    struct esk_json_value root, row;
    int code = esk_retry_call(&erase->retry, "GET", "/topics", esk_slice(nullptr, 0), &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    for (struct esk_json_iterator each = esk_json_field_elements(&root, "topics");
         esk_json_next_element(&each, &row);) {
        const struct esk_slice name = esk_json_field_text(&row, "name");
        esk_buffer_append(&names, name.data, name.size);
        esk_buffer_u8(&names, '\0');
    }
    for (size_t i = 0; i < erase->key_count; i++) {
        esk_map_put(&search.keys, erase->keys[i].bytes, erase);
    }
    for (size_t i = 0; i < erase->place_count; i++) {
        esk_map_put(&search.keys, erase->places[i]->stored_key, erase);
    }
    for (size_t at = 0; code == ESK_EXIT_DONE && at < names.size;) {
        const char *topic = (const char *)names.data + at;
        code = search_topic(&search, topic);
        at += strlen(topic) + 1;
    }
    esk_buffer_fini(&names);
    esk_map_fini(&search.keys);
    esk_arena_fini(&search.arena);
    *has_letters = search.has_found;
    return code;
}
