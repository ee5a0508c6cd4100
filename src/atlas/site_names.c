/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the names that a page shows, so that the search of the index can find the page by them.
 * The list is text in which a blank precedes and follows each name. */
#include "atlas/row.h"
#include "atlas/site_private.h"
#include "atlas/smallest.h"

#include <ctype.h>
#include <stdcountof.h>
#include <string.h>

/* Adds the identifiers of a text that the list does not have yet. */
static void add_identifiers(struct esk_buffer *names, struct esk_slice text) {
    if (names->size == 0) {
        esk_buffer_u8(names, ' ');
    }
    for (size_t at = 0, end = 0; at < text.size; at = ++end) {
        while (end < text.size && (isalnum(text.data[end]) || text.data[end] == '_')) {
            end++;
        }
        if (!isalpha(text.data[at])) {
            continue;
        }
        const size_t before = names->size;
        esk_buffer_append(names, text.data + at, end - at);
        esk_buffer_u8(names, ' ');
        if (memmem(names->data, before, names->data + before - 1, end - at + 2) != nullptr) {
            names->size = before;
        }
    }
}

struct collection {
    const struct esk_atlas_input *input;
    struct esk_buffer *names;
    struct esk_buffer row;
};

static void on_row(void *context, const struct esk_kafka_scan_node *node) {
    struct collection *collection = context;
    collection->row.size = 0;
    esk_atlas_row_name(collection->input, node, &collection->row);
    esk_buffer_u8(&collection->row, ' ');
    esk_atlas_row_type(collection->input, node, &collection->row);
    add_identifiers(collection->names, esk_buffer_slice(&collection->row));
}

void eski_site_tree_names(const struct esk_atlas_input *input, struct esk_buffer *names) {
    struct collection collection = {.input = input, .names = names};
    struct esk_kafka_visitor visitor = {.context = &collection, .open = on_row, .value = on_row};
    esk_atlas_walk(input, &visitor, nullptr);
    esk_buffer_fini(&collection.row);
}

/* The schema also has the tagged fields, which no example has, and the names of the structs. */
static void add_schema(const char *schema, struct esk_buffer *names) {
    static const char *const members[] = {"\"name\"", "\"type\"", "\"entityType\""};
    for (size_t i = 0; i < countof(members); i++) {
        for (const char *at = schema; (at = strstr(at, members[i])) != nullptr;) {
            at += strlen(members[i]);
            at += strspn(at, " :\"");
            add_identifiers(names, esk_slice(at, strcspn(at, "\"\n")));
        }
    }
}

void eski_site_message_names(const struct esk_kafka_message *message, struct esk_buffer *names) {
    struct esk_buffer bytes = {0};
    for (int16_t version = message->version_min; version <= message->version_max; version++) {
        bytes.size = 0;
        esk_atlas_smallest(message, version, &bytes);
        const struct esk_atlas_input input = {message, version, esk_buffer_slice(&bytes)};
        eski_site_tree_names(&input, names);
    }
    add_schema(message->schema, names);
    esk_buffer_fini(&bytes);
}

void eski_site_error_names(struct esk_buffer *names) {
    size_t count;
    const struct esk_kafka_error *errors = esk_kafka_errors(&count);
    for (size_t i = 0; i < count; i++) {
        add_identifiers(names, esk_slice_text(errors[i].name));
    }
}
