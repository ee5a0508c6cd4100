/* SPDX-License-Identifier: Apache-2.0 */
/* Prints what an erasure would do or has done, and what it cannot reach. */
#include "esk/cli/timestamp.h"
#include "esk/commands/erase/erase_private.h"
#include "esk/output/table.h"
#include "wire/json/members.h"

#include <inttypes.h>

#define NAMED_KEYS_MAX 10
#define YEAR_10000_MS INT64_C(253402300800000)

static const char *const out_of_reach[] = {
    "the key itself, which stays in its tombstone for tombstone_retention_ms or longer",
    "earlier backups, and the disks of removed nodes",
    "mirrors, and copies in other topics or applications",
    "blocks that the file system has freed but not overwritten",
    nullptr,
};

static const char *plural(uint64_t count) {
    return count == 1 ? "" : "s";
}

static void name_key(struct esk_buffer *names, size_t *count, const struct eski_erased_key *key) {
    if (++*count <= NAMED_KEYS_MAX) {
        esk_buffer_format(names, "%s'%.100s'", *count > 1 ? ", " : "", key->text);
    } else if (*count == NAMED_KEYS_MAX + 1) {
        esk_buffer_append_text(names, ", ...");
    }
}

void eski_erase_warn_of_keys(const struct eski_erase *erase) {
    struct esk_buffer names = {0};
    size_t count = 0;
    for (size_t i = 0; i < erase->key_count; i++) {
        if (!erase->keys[i].is_found) {
            name_key(&names, &count, &erase->keys[i]);
        }
    }
    if (count > 0) {
        (void)esk_print_error(0,
                              "no record was found for %zu key%s: %.*s; unless that is expected, "
                              "check the spelling and --key-format",
                              count, plural(count), (int)names.size, (const char *)names.data);
    }
    names.size = count = 0;
    for (size_t i = 0; i < erase->place_count; i++) {
        if (erase->places[i]->ends_in_value &&
            !eski_place_needs_tombstone(erase, erase->places[i])) {
            name_key(&names, &count, erase->places[i]->key);
        }
    }
    if (count > 0) {
        (void)esk_print_error(
            0, "values that were written after the erasure began stay, for %zu key%s: %.*s", count,
            plural(count), (int)names.size, (const char *)names.data);
    }
    esk_buffer_fini(&names);
}

static uint64_t count_found_keys(const struct eski_erase *erase) {
    uint64_t count = 0;
    for (size_t i = 0; i < erase->key_count; i++) {
        count += erase->keys[i].is_found;
    }
    return count;
}

/* Returns when the place's last record passes the retention time, or -1 if it never does. */
static int64_t expiry_ms(const struct eski_erase *erase, const struct eski_key_place *place) {
    bool expires = erase->retention_ms >= 0 && erase->retention_ms < YEAR_10000_MS &&
                   place->last_timestamp_ms < YEAR_10000_MS;
    return expires ? place->last_timestamp_ms + erase->retention_ms : -1;
}

static void write_key_text(struct esk_json_writer *writer, const struct eski_erased_key *key) {
    const struct esk_slice text = esk_slice_text(key->text);
    esk_json_write_string(writer,
                          esk_key_format_fits(ESK_KEY_TEXT, text) ? text : esk_slice(nullptr, 0));
}

static void write_place(struct esk_json_writer *writer, const struct eski_erase *erase,
                        const struct eski_key_place *place) {
    esk_json_open_object(writer);
    esk_json_write_key(writer, "key");
    write_key_text(writer, place->key);
    esk_json_add_uint64(writer, "partition", place->partition);
    esk_json_add_uint64(writer, "values", place->value_count);
    esk_json_add_uint64(writer, "last_offset", place->last_offset);
    if (!erase->is_compacted && expiry_ms(erase, place) >= 0) {
        esk_json_add_uint64(writer, "expires_ms", (uint64_t)expiry_ms(erase, place));
    }
    esk_json_close_object(writer);
}

static int print_json(const struct eski_erase *erase, const char *outcome) {
    struct esk_json_writer writer = esk_json_writer(&erase->session->out);
    esk_json_open_object(&writer);
    esk_json_add_text(&writer, "topic", erase->topic);
    esk_json_add_text(&writer, "outcome", outcome);
    esk_json_add_uint64(&writer, "keys", erase->key_count);
    esk_json_add_uint64(&writer, "keys_found", count_found_keys(erase));
    esk_json_add_uint64(&writer, "tombstones", erase->tombstone_count);
    esk_json_write_key(&writer, "found");
    esk_json_open_array(&writer);
    for (size_t i = 0; i < erase->place_count; i++) {
        write_place(&writer, erase, erase->places[i]);
    }
    esk_json_close_array(&writer);
    esk_json_write_key(&writer, "not_found");
    esk_json_open_array(&writer);
    for (size_t i = 0; i < erase->key_count; i++) {
        if (!erase->keys[i].is_found) {
            write_key_text(&writer, &erase->keys[i]);
        }
    }
    esk_json_close_array(&writer);
    esk_json_write_key(&writer, "out_of_reach");
    esk_json_open_array(&writer);
    for (const char *const *text = out_of_reach; *text != nullptr; text++) {
        esk_json_write_text(&writer, *text);
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    esk_buffer_u8(&erase->session->out, '\n');
    return esk_session_flush(erase->session);
}

static void append_limits(struct esk_buffer *out) {
    esk_buffer_append_text(out, "An erasure cannot reach:\n");
    for (const char *const *text = out_of_reach; *text != nullptr; text++) {
        esk_buffer_format(out, "  - %s\n", *text);
    }
}

int eski_erase_print_plan(const struct eski_erase *erase) {
    struct esk_buffer *out = &erase->session->out;
    if (erase->session->is_json) {
        return print_json(erase, "unchanged");
    }
    const char *const heads[] = {
        "KEY",  ">PARTITION", ">VALUES", ">LAST OFFSET", erase->is_compacted ? nullptr : "EXPIRES",
        nullptr};
    struct esk_table table;
    bool has_values = false;
    esk_table_init(&table, heads);
    for (size_t i = 0; i < erase->place_count; i++) {
        const struct eski_key_place *place = erase->places[i];
        char time[ESK_TIMESTAMP_TEXT_BYTES] = "never";
        has_values |= place->value_count > 0;
        esk_table_text(&table, esk_slice_text(place->key->text));
        esk_table_number(&table, place->partition);
        esk_table_number(&table, place->value_count);
        esk_table_number(&table, place->last_offset);
        if (expiry_ms(erase, place) >= 0) {
            (void)esk_timestamp_text(expiry_ms(erase, place), time);
        }
        if (!erase->is_compacted) {
            esk_table_text(&table, esk_slice_text(time));
        }
    }
    esk_table_print(&table, out);
    esk_table_fini(&table);
    if (erase->is_compacted) {
        esk_buffer_append_text(
            out, has_values
                     ? "These values would go, and any that are aborted or no longer readable.\n"
                     : "No value was found. An erasure would remove only those that are aborted or "
                       "no longer readable.\n");
        append_limits(out);
    } else {
        esk_buffer_append_text(out, "EXPIRES is the last record's timestamp plus retention_ms. "
                                    "Retention removes the record\n"
                                    "with its whole segment, up to segment_ms "
                                    "later, or sooner because of\nretention_bytes.\n");
    }
    return esk_session_flush(erase->session);
}

int eski_erase_print_result(const struct eski_erase *erase) {
    struct esk_buffer *out = &erase->session->out;
    const uint64_t found = count_found_keys(erase), missing = erase->key_count - found;
    if (erase->session->is_json) {
        return print_json(erase, found > 0 ? "erased" : "not_found");
    }
    esk_buffer_format(out, "%" PRIu64 " of %zu key%s found, %" PRIu64 " tombstone%s written\n",
                      found, erase->key_count, plural(erase->key_count), erase->tombstone_count,
                      plural(erase->tombstone_count));
    if (found > 0) {
        esk_buffer_format(out, "The older values%s are in no file of any node's data directory.\n",
                          missing > 0 ? " of the keys that were found" : "");
    }
    if (missing > 0) {
        esk_buffer_format(
            out,
            "%" PRIu64
            " %s not found. If a key is stored in another spelling or format, its values remain.\n"
            "Any values that were aborted or deleted earlier have been removed from the files.\n",
            missing, missing == 1 ? "key was" : "keys were");
    }
    append_limits(out);
    return esk_session_flush(erase->session);
}
