/* SPDX-License-Identifier: Apache-2.0 */
/* Prints responses as tables and lines. */
#include "esk/output/listing.h"

#include "esk/output/table.h"
#include "esk/output/terminal.h"

#include <inttypes.h>
#include <time.h>
#include <unistd.h>

/* Objects with up to this many fields are printed without field names. */
#define SHORT_FIELDS_MAX 3
#define DEPTH_MAX 4 /* Values nested deeper in a cell are printed as "...". */

static void append_value(struct esk_buffer *out, const struct esk_json_value *value, int depth) {
    struct esk_json_iterator each = esk_json_each(value);
    struct esk_json_value part;
    struct esk_slice key;
    size_t count = 0;
    bool is_long;
    if (depth > DEPTH_MAX) {
        esk_buffer_append_text(out, "...");
        return;
    }
    switch (value->type) {
    case ESK_JSON_NULL:
        esk_buffer_append_text(out, "-");
        break;
    case ESK_JSON_BOOL:
        esk_buffer_append_text(out, value->boolean ? "yes" : "no");
        break;
    case ESK_JSON_INT64:
        esk_buffer_format(out, "%" PRId64, value->int64);
        break;
    case ESK_JSON_UINT64:
        esk_buffer_format(out, "%" PRIu64, value->uint64);
        break;
    case ESK_JSON_REAL:
        esk_buffer_format(out, "%g", value->real);
        break;
    case ESK_JSON_STRING:
        esk_buffer_append(out, value->string.data, value->string.size);
        break;
    case ESK_JSON_ARRAY:
        while (esk_json_next_element(&each, &part)) {
            esk_buffer_append_text(out, count++ ? "," : "");
            append_value(out, &part, depth + 1);
        }
        esk_buffer_append_text(out, count ? "" : "-");
        break;
    case ESK_JSON_OBJECT:
        is_long = esk_json_count(value) > SHORT_FIELDS_MAX;
        while (esk_json_next_field(&each, &key, &part)) {
            esk_buffer_append_text(out, count++ == 0 ? "" : is_long ? " " : ":");
            if (is_long) {
                esk_buffer_append(out, key.data, key.size);
                esk_buffer_append_text(out, "=");
            }
            append_value(out, &part, depth + 1);
        }
        break;
    }
}

struct esk_json_value esk_listing_find(const struct esk_json_value *object, const char *name) {
    struct esk_json_value value;
    return esk_json_find(object, name, &value) ? value
                                               : (struct esk_json_value){.type = ESK_JSON_NULL};
}

void esk_listing_value(struct esk_buffer *out, const struct esk_json_value *value) {
    append_value(out, value, 0);
}

void esk_listing_field(struct esk_buffer *out, struct esk_slice name,
                       const struct esk_json_value *value) {
    uint64_t bytes;
    if (memmem(name.data, name.size, "bytes", 5) && esk_json_uint64(value, &bytes) &&
        isatty(STDOUT_FILENO)) {
        esk_buffer_append_text(out, esk_formatted_size(bytes).text);
    } else {
        append_value(out, value, 0);
    }
}

static void append_time(struct esk_buffer *out, const struct esk_json_value *value) {
    uint64_t ms;
    struct tm parts;
    if (!esk_json_uint64(value, &ms)) {
        append_value(out, value, 0);
        return;
    }
    time_t seconds = (time_t)(ms / 1000);
    char text[32];
    if (!gmtime_r(&seconds, &parts) ||
        !strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", &parts)) {
        append_value(out, value, 0);
        return;
    }
    esk_buffer_append_text(out, text);
}

void esk_listing_duration(struct esk_buffer *out, const struct esk_json_value *value) {
    uint64_t ms;
    if (!esk_json_uint64(value, &ms)) {
        append_value(out, value, 0);
        return;
    }
    const struct esk_formatted duration = esk_formatted_duration(ms);
    for (const char *at = duration.text; *at != '\0'; at++) {
        esk_buffer_append(out, at, *at != ' ');
    }
}

void esk_listing_print(struct esk_buffer *out, const struct esk_json_value *root,
                       const struct esk_listing *listing) {
    const struct esk_column *columns = listing->columns;
    const char *heads[ESK_TABLE_COLUMNS_MAX + 1] = {nullptr};
    struct esk_table table;
    struct esk_json_value list = {0};
    struct esk_json_value element;
    struct esk_buffer cell;
    for (size_t i = 0; columns[i].head; i++) {
        heads[i] = columns[i].head;
    }
    esk_table_init(&table, heads);
    esk_buffer_init(&cell);
    if (esk_json_find(root, listing->array, &list) && list.type == ESK_JSON_ARRAY) {
        struct esk_json_iterator each = esk_json_each(&list);
        while (esk_json_next_element(&each, &element)) {
            for (size_t i = 0; columns[i].head; i++) {
                const struct esk_json_value value = esk_listing_find(&element, columns[i].field);
                cell.size = 0;
                if (columns[i].is_time && columns[i].head[0] == '>') {
                    esk_listing_duration(&cell, &value);
                } else if (columns[i].is_time) {
                    append_time(&cell, &value);
                } else {
                    esk_listing_field(&cell, esk_slice_text(columns[i].field), &value);
                }
                esk_table_text(&table, esk_buffer_slice(&cell));
            }
        }
    }
    esk_table_print(&table, out);
    esk_buffer_fini(&cell);
    esk_table_fini(&table);
}

void esk_listing_print_further(struct esk_buffer *out, const struct esk_json_value *root,
                               const struct esk_listing *listing) {
    const struct esk_json_value list = esk_listing_find(root, listing->array);
    if (list.type == ESK_JSON_ARRAY && esk_json_count(&list) > 0) {
        esk_buffer_u8(out, '\n');
        esk_listing_print(out, root, listing);
    }
}

void esk_listing_print_fields(struct esk_buffer *out, const struct esk_json_value *root) {
    struct esk_json_iterator each = esk_json_each(root);
    struct esk_json_value value;
    struct esk_slice key;
    while (root->type == ESK_JSON_OBJECT && esk_json_next_field(&each, &key, &value)) {
        esk_buffer_format(out, "%-22.*s  ", (int)key.size, (const char *)key.data);
        esk_listing_field(out, key, &value);
        esk_buffer_append_text(out, "\n");
    }
}
