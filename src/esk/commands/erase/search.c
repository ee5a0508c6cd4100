/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the committed records of all keys in one pass over the topic. The broker does the
 * filtering. Aborted records need no search, because compaction removes them all. */
#include "base/min_max.h"
#include "esk/commands/erase/erase_private.h"
#include "esk/commands/unreadable.h"
#include "esk/output/listing.h"
#include "esk/output/progress.h"
#include "model/limits.h"

#include <inttypes.h>
#include <stdlib.h>

#define PREVIEW_BYTES 256 /* Enough for most keys. The values are not needed. */

/* A key that is also searched as an integer, in case the user has forgotten --key-format. */
struct integer_key {
    const char *text;
    enum esk_key_format format;
};

struct search {
    struct eski_erase *erase;
    struct esk_buffer body, places;
    struct esk_buffer integer_keys; /* In the request, they follow the keys to erase. */
    struct esk_map by_key; /* The current partition's places, by their stored keys in base64. */
    uint64_t preview_bytes;
    struct esk_progress progress;
    uint64_t scanned, scanned_bytes, found;
    bool has_undecoded_keys;
};

static void add_integer_keys(struct search *search, struct esk_json_writer *writer,
                             enum esk_key_format format) {
    struct eski_erase *erase = search->erase;
    for (size_t i = 0; i < erase->key_count; i++) {
        const struct integer_key key = {erase->keys[i].text, format};
        struct esk_slice bytes;
        if (esk_key_format_parse(format, erase->keys[i].bytes, &erase->arena, &bytes)) {
            esk_json_write_base64(writer, bytes);
            esk_buffer_append(&search->integer_keys, &key, sizeof key);
        }
    }
}

/* Returns nullptr unless the record has matched one of the integer keys. */
static const struct integer_key *integer_key_of(const struct search *search,
                                                const struct esk_json_value *record) {
    const struct integer_key *keys = (const void *)search->integer_keys.data;
    const uint64_t index = esk_json_field_number(record, "key_index");
    const size_t first = search->erase->key_count;
    if (index < first || index - first >= search->integer_keys.size / sizeof *keys) {
        return nullptr;
    }
    return &keys[index - first];
}

static int refuse_integer_key(const struct integer_key *key) {
    esk_progress_clear();
    return esk_print_error(
        ESK_EXIT_FAILED,
        "the topic has '%.100s' as an integer key, whose values would stay; add --key-format %s to "
        "erase them, or --key-format text to erase only text keys",
        key->text, esk_key_format_name(key->format));
}

/* The headers of a tombstone may hold data too. */
static bool has_value(const struct esk_json_value *record) {
    return esk_listing_find(record, "value").type != ESK_JSON_NULL ||
           esk_json_field_number(record, "header_count") > 0;
}

static int take_record(struct search *search, uint32_t number,
                       const struct esk_json_value *record) {
    struct eski_erase *erase = search->erase;
    struct eski_erased_partition *partition = &erase->partitions[number];
    const struct esk_slice key = esk_json_field_text(record, "key");
    const uint64_t offset = esk_json_field_number(record, "offset");
    struct eski_key_place *place = esk_map_get(&search->by_key, key);
    const bool had_later_record = place != nullptr && place->last_offset >= partition->cutoff;
    if (place == nullptr) {
        const struct esk_json_value field = esk_listing_find(record, "key_index");
        uint64_t index;
        place = esk_arena_alloc(&erase->arena, sizeof *place);
        if (!esk_json_uint64(&field, &index) || index >= erase->key_count ||
            !esk_key_format_parse(ESK_KEY_BASE64, key, &erase->arena, &place->stored_key)) {
            return esk_print_error(ESK_EXIT_FAILED,
                                   "the broker has returned a record of another key; check that "
                                   "--server names an Esker broker");
        }
        erase->keys[index].is_found = true;
        place->key = &erase->keys[index];
        place->partition = number;
        esk_map_put(&search->by_key, key, place);
        esk_buffer_append(&search->places, (const void *)&place, sizeof(void *));
    }
    place->ends_in_value = has_value(record);
    place->value_count += place->ends_in_value && offset < partition->cutoff;
    place->last_offset = offset;
    place->last_timestamp_ms = (int64_t)esk_json_field_number(record, "timestamp_ms");
    /* Even if the leader has no older value, a follower may need this record to remove one. */
    if (!had_later_record || !place->ends_in_value) {
        partition->target = ESK_MAX(partition->target, offset + 1);
    }
    search->found++;
    return ESK_EXIT_DONE;
}

/* Sends one request, and advances *offset. */
static int search_page(struct search *search, uint32_t number, uint64_t *offset) {
    struct eski_erase *erase = search->erase;
    const uint64_t end = erase->partitions[number].end;
    struct esk_json_value root, record;
    char *query = esk_text_format(
        "/records/more?order=oldest&encoding=base64&max_records=1000&partition=%" PRIu32
        "&offset=%" PRIu64 "&until_offset=%" PRIu64 "&preview_bytes=%" PRIu64,
        number, *offset, end, search->preview_bytes);
    char *path = esk_path("/topics/", erase->topic, query);
    int code = esk_retry_call(&erase->retry, "POST", path, esk_buffer_slice(&search->body), &root);
    free(path);
    free(query);
    if (code != ESK_EXIT_DONE) {
        esk_explain_unreadable(&erase->session->client.answer, erase->topic, number, *offset);
    }
    if (code != ESK_EXIT_DONE || erase->session->is_unconfirmed) {
        return ESK_EXIT_FAILED;
    }
    search->scanned_bytes += esk_json_field_number(&root, "scanned_bytes");
    search->has_undecoded_keys |= esk_listing_find(&root, "undecoded_keys").type == ESK_JSON_BOOL;
    struct esk_json_iterator each = esk_json_field_elements(&root, "records");
    while (code == ESK_EXIT_DONE && esk_json_next_element(&each, &record)) {
        const uint64_t key_bytes = esk_json_field_number(&record, "key_bytes");
        if (key_bytes > search->preview_bytes && search->preview_bytes < ESK_PREVIEW_WHOLE) {
            search->preview_bytes = ESK_MIN(2 * key_bytes, ESK_PREVIEW_WHOLE);
            *offset = esk_json_field_number(&record, "offset");
            return ESK_EXIT_DONE;
        }
        const struct integer_key *integer_key = integer_key_of(search, &record);
        if (integer_key == nullptr) {
            code = take_record(search, number, &record);
        } else if (has_value(&record)) {
            code = refuse_integer_key(integer_key);
        }
    }
    const bool is_done = esk_json_field_number(&root, "remaining") == 0;
    *offset = is_done ? end : esk_json_field_number(&root, "next_offset");
    return code;
}

static int search_partition(struct search *search, uint32_t number) {
    const struct eski_erased_partition *partition = &search->erase->partitions[number];
    int code = ESK_EXIT_DONE;
    esk_map_init(&search->by_key);
    for (uint64_t offset = partition->start; code == ESK_EXIT_DONE && offset < partition->end;) {
        const uint64_t before = offset;
        code = search_page(search, number, &offset);
        search->scanned += offset - before;
        esk_progress_show(&search->progress, search->scanned, search->found, search->scanned_bytes);
    }
    esk_map_fini(&search->by_key);
    return code;
}

int eski_erase_search(struct eski_erase *erase) {
    const bool has_format = esk_arguments_given(erase->session->arguments, "key-format");
    struct search search = {.erase = erase, .preview_bytes = PREVIEW_BYTES};
    struct esk_json_writer writer = esk_json_writer(&search.body);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "keys");
    esk_json_open_array(&writer);
    for (size_t i = 0; i < erase->key_count; i++) {
        esk_json_write_base64(&writer, erase->keys[i].bytes);
    }
    if (!has_format) {
        add_integer_keys(&search, &writer, ESK_KEY_INT32);
        add_integer_keys(&search, &writer, ESK_KEY_INT64);
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    uint64_t total = 0;
    for (uint32_t i = 0; i < erase->partition_count; i++) {
        total += erase->partitions[i].end - erase->partitions[i].start;
    }
    search.progress = esk_progress_begin(erase->session->shows_progress, 0, total);
    int code = ESK_EXIT_DONE;
    for (uint32_t i = 0; code == ESK_EXIT_DONE && i < erase->partition_count; i++) {
        code = search_partition(&search, i);
    }
    esk_progress_clear();
    esk_buffer_fini(&search.body);
    esk_buffer_fini(&search.integer_keys);
    erase->places = (struct eski_key_place **)(void *)search.places.data;
    erase->place_count = search.places.size / sizeof(void *);
    if (code == ESK_EXIT_DONE && search.has_undecoded_keys && !has_format) {
        return esk_print_error(
            ESK_EXIT_FAILED,
            "%s has keys that cannot be compared with text, because they are binary, or because "
            "their schema is unknown or hidden from you; get Read on the schema's subject, give "
            "the keys' bytes with --key-format, or skip those records with --key-format text",
            erase->topic);
    }
    return code;
}
