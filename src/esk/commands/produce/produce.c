/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk produce`, which turns input lines into records. A line that cannot be parsed is
 * reported and skipped, and the other lines are sent. */
#include "base/list.h"
#include "esk/cli/binary.h"
#include "esk/cli/json_path.h"
#include "esk/cli/text.h"
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/commands/produce/csv_private.h"
#include "model/idempotency.h"
#include "model/limits.h"
#include "model/names.h"

#include <inttypes.h>
#include <stdcountof.h>

#define LISTED_MAX 20 /* At most this many rejected lines are reported individually. */

static const char *const union_forms[] = {"strict", "plain",
                                          "named"}; /* The choices of --unions. */

struct command {
    struct eski_produce_state producer;
    struct eski_produce_hints hints;
    struct eski_csv_input *csv; /* nullptr without --csv */
    /* At most one of `separator`, record_key, key_field and takes_records is set. */
    const char *separator;
    const char *record_key;
    const char *key_field;
    const char *null_text; /* nullptr without --null */
    bool takes_records;
    bool keeps_partitions;
    bool drops_failure_headers;
    const char *partition_header; /* nullptr without --partition-header */
    bool is_undecided;            /* The first non-blank line will decide takes_records. */
    int64_t partition;            /* -1 without --partition */
    uint64_t from_line;
    uint64_t empty; /* The blank lines that were skipped. */
    struct eski_input_line first_empty;
    uint64_t comments; /* The lines of comments and fences that were skipped in JSON Lines. */
    struct eski_input_line first_comment;
    uint64_t preamble_lines;  /* In the current file, the lines before the first line of JSON. */
    struct esk_buffer object; /* With takes_records: the lines so far of an indented record. */
    struct eski_input_line object_origin;
    bool takes_plain_lines; /* No option specifies the line format. */
    bool is_json_lines;     /* The current file begins with a line of JSON. */
    bool has_asked_policy, is_uncompacted;
    bool has_warned_text;
    bool has_warned_bytes;
    bool has_warned_attempts;
};

/* Warns once that byte order marks and CRs are removed, and once that invalid UTF-8 is sent
 * unchanged. */
static void warn_of_text(struct command *command, struct esk_slice line) {
    const struct eski_produce_state *producer = &command->producer;
    if (!producer->lines.is_text) {
        return;
    }
    const char *name = esk_lines_name(&producer->lines);
    if (!command->has_warned_text) {
        command->has_warned_text = true;
        (void)esk_print_error(0,
                              "%s is a Windows text file: the byte order mark and CR at line ends "
                              "are removed; --raw keeps them",
                              name);
    }
    if (!command->has_warned_bytes && !esk_utf8_valid(line)) {
        command->has_warned_bytes = true;
        (void)esk_print_error(0, "%s, line %" PRIu64 " is not UTF-8; such lines are sent unchanged",
                              name, producer->lines.number);
    }
}

static enum esk_err split(const char *separator, struct esk_slice line,
                          struct esk_tool_record *record, struct esk_error *error) {
    size_t size = strlen(separator);
    const uint8_t *found = line.size ? memmem(line.data, line.size, separator, size) : nullptr;
    if (!found) {
        return esk_fail(error, ESK_ERR_INVALID, "no '%s' between key and value",
                        strcmp(separator, "\t") == 0 ? "\\t" : separator);
    }
    record->key = esk_slice(line.data, (size_t)(found - line.data));
    record->value = esk_slice(found + size, line.size - record->key.size - size);
    return ESK_OK;
}

/* Asks once, and over HTTP, because ES01 does not describe a topic's settings. */
static bool may_be_compacted(struct command *command) {
    struct eski_produce_state *producer = &command->producer;
    if (!command->has_asked_policy && eski_produce_knows_http_server(producer)) {
        ESK_CLEANUP_FREE char *path = esk_path("/topics/", producer->topic, "?partial=true");
        struct esk_json_value root, config;
        command->is_uncompacted = esk_session_try_get(producer->session, path, &root) &&
                                  esk_json_find(&root, "config", &config) &&
                                  esk_slice_equal(esk_json_field_text(&config, "cleanup_policy"),
                                                  esk_slice_text("delete"));
    }
    command->has_asked_policy = true;
    return !command->is_uncompacted;
}

/* Refuses a value that ES01 would change. */
static enum esk_err check_binary_value(struct command *command,
                                       const struct esk_tool_record *record,
                                       struct esk_error *error) {
    if (record->value.data == nullptr && command->producer.request.is_conditional) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "with --binary, --expected-offset can send no null value; leave out --binary");
    }
    if (record->keeps_empty && may_be_compacted(command)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "with --binary, an empty value is a tombstone unless --server shows that "
                        "the topic is not compacted; leave out --binary");
    }
    return ESK_OK;
}

/* `esk consume` prints null as empty by default, so only --null can tell which is meant. With
 * --encode, an empty key is null, and JSON spells the rest. */
static enum esk_err read_nulls(struct command *command, struct esk_tool_record *record,
                               struct esk_error *error) {
    if (command->producer.request.encodes) {
        return ESK_OK;
    }
    if (command->null_text == nullptr) {
        return record->key.size > 0 && record->value.size > 0
                   ? ESK_OK
                   : esk_fail(error, ESK_ERR_INVALID,
                              "the empty %s may stand for null; add --null '' if it does, or "
                              "--null NULL to keep it empty",
                              record->key.size == 0 ? "key" : "value");
    }
    if (esk_slice_equal(record->key, esk_slice_text(command->null_text))) {
        record->key = esk_slice(nullptr, 0);
    }
    if (esk_slice_equal(record->value, esk_slice_text(command->null_text))) {
        record->value = esk_slice(nullptr, 0);
    }
    record->keeps_empty = record->key.data && record->value.data && record->value.size == 0;
    return command->producer.binary != nullptr ? check_binary_value(command, record, error)
                                               : ESK_OK;
}

/* Returns whether the object has all the fields that `esk consume --json` writes for a record. */
static bool is_consumed(const struct esk_json_value *root) {
    static const char *const fields[] = {"partition", "offset", "timestamp_ms", "key", "value"};
    struct esk_json_value value;
    bool has_all = true;
    for (size_t i = 0; has_all && i < countof(fields); i++) {
        has_all = esk_json_find(root, fields[i], &value);
    }
    return has_all;
}

/* With --json, decides from the first non-blank line whether the lines are JSON records. */
static void look_for_records(struct command *command, struct esk_slice line) {
    struct eski_produce_state *producer = &command->producer;
    struct esk_json_value root;
    if (command->is_undecided && !esk_text_is_blank(line)) {
        command->is_undecided = false;
        command->takes_records =
            esk_json_document_parse(producer->document, line, &root, nullptr) == ESK_OK &&
            is_consumed(&root);
    }
}

static enum esk_err read_line(struct command *command, struct esk_slice line,
                              struct esk_tool_record *record, struct esk_error *error) {
    struct eski_produce_state *producer = &command->producer;
    struct esk_json_value root;
    *record = ESK_TOOL_RECORD_EMPTY;
    record->value = line;
    if (command->record_key) {
        record->key = esk_slice_text(command->record_key);
    }
    if (command->separator) {
        const enum esk_err err = split(command->separator, line, record, error);
        return err ? err : read_nulls(command, record, error);
    }
    if (!command->key_field && !command->takes_records) {
        return ESK_OK;
    }
    enum esk_err err = esk_json_document_parse(producer->document, line, &root, error);
    if (err != ESK_OK) {
        return err;
    }
    return command->key_field ? esk_json_path_text(command->key_field, line, &root,
                                                   &producer->arena, &record->key, error)
                              : esk_tool_record_read_input(&root, &producer->arena, record, error);
}

/* A JSON Schema may accept any object, so a whole printed record must not pass for a value. */
static enum esk_err check_value(struct eski_produce_state *producer, struct esk_slice json,
                                struct esk_error *error) {
    struct esk_json_value root, encoding;
    enum esk_err err = esk_json_document_parse(producer->document, json, &root, error);
    if (err == ESK_OK && is_consumed(&root) && esk_json_find(&root, "value_encoding", &encoding)) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "--encode takes values, but this is a whole record; consume without --json");
    }
    return err;
}

/* With --encode, checks that the value is a JSON text and that the key is text. */
static enum esk_err check_for_encoding(struct eski_produce_state *producer,
                                       const struct esk_tool_record *record,
                                       struct esk_error *error) {
    if (!producer->request.encodes) {
        return ESK_OK;
    }
    if (!esk_utf8_valid(record->key)) {
        return esk_fail(error, ESK_ERR_INVALID, "the key is not UTF-8, which --encode requires");
    }
    return check_value(producer, record->value, error);
}

/* Applies --partition-header. Each failure appends its headers to a dead letter, so the last one
 * counts. */
static enum esk_err read_partition_header(struct command *command, struct esk_tool_record *record,
                                          struct esk_error *error) {
    const char *name = command->partition_header;
    struct esk_slice value = {0}, parsed;
    if (name == nullptr) {
        return ESK_OK;
    }
    for (size_t i = 0; i < record->header_count; i++) {
        if (esk_slice_equal(record->headers[i].name, esk_slice_text(name))) {
            value = record->headers[i].value;
        }
    }
    if (esk_key_format_parse(ESK_KEY_INT32, value, &command->producer.arena, &parsed)) {
        value = parsed;
    }
    if (value.size != sizeof(uint32_t) || esk_load_u32(value.data) >= ESK_TOPIC_PARTITIONS_MAX) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the record has no header %s with the number of a partition", name);
    }
    record->partition = esk_load_u32(value.data);
    record->offset = -1;
    return ESK_OK;
}

/* Returns whether a framework keeps its account of a dead letter in this header. console/letters.js
 * has the same list. */
static bool is_failure_header(struct esk_slice name) {
    static const char *const prefixes[] = {
        "kafka_dlt-",
        "kafka_original-",
        "kafka_exception-",
        "kafka_key-exception-",
        "kafka_deliveryAttempt",
        "retry_topic-",
        "springDeserializerException",
        "x-original-topic",
        "x-original-partition",
        "x-original-offset",
        "x-original-timestamp",
        "x-exception-",
        "__connect.errors.",
        "__streams.errors.",
    };
    for (size_t i = 0; i < countof(prefixes); i++) {
        const size_t size = strlen(prefixes[i]);
        if (name.size >= size && memcmp(name.data, prefixes[i], size) == 0) {
            return true;
        }
    }
    return false;
}

/* Applies --drop-failure-headers, or else suggests it once if a letter returns with its attempts.
 */
static void drop_failure_headers(struct command *command, struct esk_tool_record *record) {
    size_t kept = 0;
    for (size_t i = 0; i < record->header_count; i++) {
        const struct esk_slice name = record->headers[i].name;
        if (command->drops_failure_headers && is_failure_header(name)) {
            continue;
        }
        if (command->partition_header != nullptr && !command->has_warned_attempts &&
            esk_slice_equal(name, esk_slice_text("retry_topic-attempts"))) {
            command->has_warned_attempts = true;
            (void)esk_print_error(0, "Spring will not retry records that keep the header "
                                     "retry_topic-attempts; --drop-failure-headers removes it");
        }
        record->headers[kept++] = record->headers[i];
    }
    record->header_count = kept;
}

/* Adds the record of a line or of a row of CSV, or reports why it has none. */
static int take_record(struct eski_produce_state *producer, struct esk_slice line,
                       const char *fault) {
    struct command *command = ESK_CONTAINER(producer, struct command, producer);
    struct esk_tool_record record;
    struct esk_error error;
    bool has_text = command->csv != nullptr ? line.size > 0
                                            : !(command->is_json_lines && esk_text_is_blank(line));
    if (has_text && read_line(command, line, &record, &error) == ESK_OK &&
        read_partition_header(command, &record, &error) == ESK_OK &&
        check_for_encoding(producer, &record, &error) == ESK_OK) {
        if (command->takes_records) {
            drop_failure_headers(command, &record);
        }
        if (command->partition >= 0) {
            record.partition = command->partition;
            record.offset = -1;
        }
        if (command->keeps_partitions && record.partition >= 0) {
            record.offset = -1; /* Such a record names the partition that it is for. */
        }
        return eski_produce_add(producer, &record);
    }
    struct eski_input_line place = producer->origin;
    if (fault == nullptr && (!has_text || esk_text_is_blank(line))) {
        if (command->empty == 0) {
            command->first_empty = place;
        }
        command->empty++;
    } else if (producer->refused++ < LISTED_MAX) {
        (void)esk_print_error(0, "%s, line %" PRIu64 ": %s; it was not sent", place.name,
                              place.line, fault != nullptr ? fault : error.text);
    }
    return ESK_EXIT_DONE;
}

/* Adds the record whose lines have been collected, if there is one. */
static int take_object(struct eski_produce_state *producer) {
    struct command *command = ESK_CONTAINER(producer, struct command, producer);
    const size_t size = command->object.size;
    if (size == 0) {
        return ESK_EXIT_DONE;
    }
    memset(esk_buffer_grow(&command->object, ESK_JSON_PADDING), 0, ESK_JSON_PADDING);
    command->object.size = 0;
    producer->origin = command->object_origin;
    if (producer->lines.path_index == 1 && producer->origin.line < command->from_line) {
        return ESK_EXIT_DONE;
    }
    return take_record(producer, esk_slice(command->object.data, size), nullptr);
}

static bool opens_object(struct esk_slice line) {
    return line.size > 0 && line.data[0] == '{' &&
           esk_text_is_blank(esk_slice(line.data + 1, line.size - 1));
}

/* rpk and jq print a record's own braces on lines without indentation. */
static int take_part_of_object(struct command *command, struct esk_slice line) {
    struct eski_produce_state *producer = &command->producer;
    if (command->object.size == 0) {
        command->object_origin = producer->origin;
    }
    esk_buffer_append(&command->object, line.data, line.size);
    esk_buffer_u8(&command->object, '\n');
    return (line.size > 0 && line.data[0] == '}') || command->object.size > ESK_LINE_BYTES_MAX
               ? take_object(producer)
               : ESK_EXIT_DONE;
}

/* With --key-separator, a key may begin like a comment. */
static bool skip_comment(struct command *command, struct esk_slice line) {
    const struct eski_produce_state *producer = &command->producer;
    if (!command->is_json_lines || command->separator != nullptr || esk_text_is_blank(line) ||
        (producer->lines.number > command->preamble_lines && !eski_is_comment_line(line))) {
        return false;
    }
    if (command->comments++ == 0) {
        command->first_comment = producer->origin;
    }
    return true;
}

static int take_line(struct eski_produce_state *producer, struct esk_slice line) {
    struct command *command = ESK_CONTAINER(producer, struct command, producer);
    if (command->takes_records && !producer->binary &&
        (command->object.size > 0 || opens_object(line))) {
        return take_part_of_object(command, line);
    }
    if (producer->lines.gives_files && producer->request.encodes) {
        const size_t mark = esk_text_bom_size(line);
        line = esk_slice(line.data + mark, line.size - mark);
    }
    if (producer->lines.number == 1 && !producer->lines.keeps_bytes) {
        const struct esk_buffer *read = &producer->lines.buffer;
        const struct esk_slice start =
            esk_slice(line.data, (size_t)(read->data + read->size - line.data));
        command->is_json_lines = eski_begins_json_lines(start);
        command->preamble_lines = command->is_json_lines ? eski_count_preamble_lines(start) : 0;
    }
    if (skip_comment(command, line)) {
        return ESK_EXIT_DONE;
    }
    look_for_records(command, line); /* A resumed run must read the lines as the first run did. */
    if (producer->lines.path_index == 1 && producer->lines.number < command->from_line) {
        return ESK_EXIT_DONE;
    }
    warn_of_text(command, line);
    if (command->takes_plain_lines && !command->takes_records) {
        eski_hint_at_plain_line(&command->hints, producer, line);
    }
    if (command->takes_records && producer->binary) {
        return esk_print_error(
            ESK_EXIT_USAGE,
            "--binary would lose the times and headers of these records; leave out --binary");
    }
    return take_record(producer, line, nullptr);
}

static int take_csv_line(struct eski_produce_state *producer, struct esk_slice line) {
    return eski_csv_input_take(ESK_CONTAINER(producer, struct command, producer)->csv, line);
}

static int take_csv_end(struct eski_produce_state *producer) {
    return eski_csv_input_end(ESK_CONTAINER(producer, struct command, producer)->csv);
}

/* Reports the skipped lines. Returns ESK_EXIT_FAILED if any non-blank line was rejected. */
static int report_skipped_lines(const struct command *command) {
    uint64_t refused = command->producer.refused;
    if (command->empty) {
        (void)esk_print_error(0, "%" PRIu64 " empty line%s skipped, the first is %s, line %" PRIu64,
                              command->empty, command->empty == 1 ? " was" : "s were",
                              command->first_empty.name, command->first_empty.line);
    }
    if (command->comments) {
        (void)esk_print_error(0,
                              "%" PRIu64 " line%s of comments or fences %s skipped, the first is "
                              "%s, line %" PRIu64,
                              command->comments, command->comments == 1 ? "" : "s",
                              command->comments == 1 ? "was" : "were", command->first_comment.name,
                              command->first_comment.line);
    }
    if (refused > 1 && command->csv != nullptr) {
        (void)esk_print_error(0, "%" PRIu64 " rows were not sent", refused);
    } else if (refused > 1 &&
               (command->partition_header != nullptr || command->separator != nullptr)) {
        (void)esk_print_error(0, "%" PRIu64 " lines were not sent", refused);
    } else if (refused > 1) {
        (void)esk_print_error(0, "%" PRIu64 " lines without a %s were not sent", refused,
                              command->takes_records ? "record" : "JSON value");
    }
    return refused ? ESK_EXIT_FAILED : ESK_EXIT_DONE;
}

static bool wants_encoding(const struct esk_arguments *arguments) {
    return esk_arguments_number(arguments, "encode") ||
           esk_arguments_given(arguments, "schema-id") ||
           esk_arguments_given(arguments, "schema-message") ||
           esk_arguments_given(arguments, "key-schema-message");
}

static int check_partition_options(const struct esk_arguments *arguments) {
    if (esk_arguments_given(arguments, "expected-offset") &&
        (!esk_arguments_given(arguments, "partition") || esk_arguments_given(arguments, "batch"))) {
        return esk_print_error(
            ESK_EXIT_USAGE, "--expected-offset needs --partition, and cannot be used with --batch");
    }
    if (esk_arguments_given(arguments, "keep-partitions") &&
        (esk_arguments_given(arguments, "partition") ||
         !(esk_arguments_given(arguments, "records") || esk_arguments_given(arguments, "json")))) {
        return esk_print_error(
            ESK_EXIT_USAGE,
            "--keep-partitions needs --records, and cannot be used with --partition");
    }
    if (esk_arguments_given(arguments, "partition-header") &&
        (!esk_arguments_given(arguments, "records") ||
         esk_arguments_given(arguments, "partition") ||
         esk_arguments_given(arguments, "keep-partitions"))) {
        return esk_print_error(ESK_EXIT_USAGE, "--partition-header needs --records, and cannot be "
                                               "used with --partition or --keep-partitions");
    }
    if (esk_arguments_given(arguments, "drop-failure-headers") &&
        !esk_arguments_given(arguments, "records")) {
        return esk_print_error(ESK_EXIT_USAGE, "--drop-failure-headers needs --records");
    }
    return ESK_EXIT_DONE;
}

#define LINE_SUFFIX_BYTES 21 /* A colon and a line number. */

static int check_delay_options(const struct esk_arguments *arguments) {
    const char *time = esk_arguments_text(arguments, "deliver-at");
    int64_t time_ms;
    if (esk_arguments_given(arguments, "delay") + (time != nullptr) +
            (esk_arguments_number(arguments, "binary") != 0) >
        1) {
        return esk_print_error(ESK_EXIT_USAGE,
                               "--delay, --deliver-at and --binary cannot be used together");
    }
    if (time != nullptr && !esk_timestamp_read(time, esk_now_ms(), &time_ms)) {
        return esk_print_error(ESK_EXIT_USAGE,
                               "--deliver-at '%s': expected a time such as 2026-12-24T08:00%s",
                               time, esk_timestamp_hint(time));
    }
    return ESK_EXIT_DONE;
}

static int check_record_options(const struct esk_arguments *arguments) {
    const char *key = esk_arguments_text(arguments, "idempotency-key");
    if (key != nullptr && (esk_arguments_number(arguments, "binary") || arguments->count > 2)) {
        return esk_print_error(ESK_EXIT_USAGE,
                               "--idempotency-key cannot be used with --binary or several files");
    }
    if (key != nullptr && (*key == '\0' || !esk_utf8_valid(esk_slice_text(key)) ||
                           strlen(key) > ESK_IDEMPOTENCY_KEY_BYTES_MAX - LINE_SUFFIX_BYTES)) {
        return esk_print_error(ESK_EXIT_USAGE, "--idempotency-key must be 1 to %d bytes of UTF-8",
                               ESK_IDEMPOTENCY_KEY_BYTES_MAX - LINE_SUFFIX_BYTES);
    }
    if (esk_arguments_given(arguments, "whole") &&
        (esk_arguments_given(arguments, "csv") || esk_arguments_given(arguments, "from-line"))) {
        return esk_print_error(ESK_EXIT_USAGE, "--whole cannot be used with --csv or --from-line");
    }
    return check_delay_options(arguments);
}

static void read_record_options(const struct esk_arguments *arguments,
                                struct esk_produce_request *request) {
    const char *time = esk_arguments_text(arguments, "deliver-at");
    const struct esk_tool_value *headers = esk_arguments_value(arguments, "header");
    request->headers = headers->texts;
    request->header_count = headers->count;
    request->encodes = wants_encoding(arguments);
    request->unions = union_forms[esk_arguments_number(arguments, "unions")];
    request->message = esk_arguments_text(arguments, "schema-message");
    request->key_message = esk_arguments_text(arguments, "key-schema-message");
    request->schema_id = esk_arguments_given(arguments, "schema-id")
                             ? (uint32_t)esk_arguments_number(arguments, "schema-id")
                             : 0;
    request->is_conditional = esk_arguments_given(arguments, "expected-offset");
    request->expected_offset = esk_arguments_number(arguments, "expected-offset");
    if (esk_arguments_given(arguments, "delay")) {
        request->delay_ms = (int64_t)esk_arguments_number(arguments, "delay");
    } else if (time != nullptr) {
        (void)esk_timestamp_read(time, esk_now_ms(), &request->deliver_at_ms);
    }
}

static int check_options(const struct esk_arguments *arguments) {
    const struct esk_tool_value *headers = esk_arguments_value(arguments, "header");
    const char *separator = esk_arguments_text(arguments, "key-separator");
    for (uint32_t i = 0; i < headers->count; i++) {
        const char *equals = strchr(headers->texts[i], '=');
        if (!equals || equals == headers->texts[i]) {
            return esk_print_error(ESK_EXIT_USAGE, "--header '%s': expected NAME=VALUE",
                                   headers->texts[i]);
        }
        if (wants_encoding(arguments) && !esk_utf8_valid(esk_slice_text(equals))) {
            return esk_print_error(ESK_EXIT_USAGE,
                                   "--header: with --encode, its value must be UTF-8");
        }
        if (!esk_utf8_valid(esk_slice(headers->texts[i], (size_t)(equals - headers->texts[i])))) {
            return esk_print_error(ESK_EXIT_USAGE, "--header: its name is not UTF-8");
        }
    }
    if (check_partition_options(arguments) != ESK_EXIT_DONE ||
        check_record_options(arguments) != ESK_EXIT_DONE) {
        return ESK_EXIT_USAGE;
    }
    if (separator && !*separator) {
        return esk_print_error(ESK_EXIT_USAGE, "--key-separator must not be empty");
    }
    const char *field = esk_arguments_text(arguments, "key-field");
    if (field && !esk_json_path_is_valid(field)) {
        return esk_print_error(
            ESK_EXIT_USAGE,
            "--key-field '%s': expected a path such as .user.id, .items[0] or .\"a.b\"", field);
    }
    int key_sources =
        (separator != nullptr) + (field != nullptr) + esk_arguments_given(arguments, "records");
    if (key_sources > 1) {
        return esk_print_error(
            ESK_EXIT_USAGE, "--key-separator, --key-field and --records cannot be used together");
    }
    if (key_sources > 0 && esk_arguments_given(arguments, "record-key")) {
        return esk_print_error(
            ESK_EXIT_USAGE,
            "--record-key cannot be used with --key-separator, --key-field or --records");
    }
    if (wants_encoding(arguments) &&
        (esk_arguments_given(arguments, "records") || esk_arguments_number(arguments, "binary") ||
         esk_arguments_number(arguments, "raw") || esk_arguments_given(arguments, "null"))) {
        return esk_print_error(ESK_EXIT_USAGE,
                               "--encode cannot be used with --records, --binary, --null or --raw");
    }
    if (esk_arguments_given(arguments, "unions") && !wants_encoding(arguments)) {
        return esk_print_error(ESK_EXIT_USAGE, "--unions needs --encode");
    }
    return esk_binary_check(arguments);
}

static int run(struct command *command) {
    struct eski_produce_state *producer = &command->producer;
    int code = ESK_EXIT_DONE;
    if (esk_arguments_given(producer->session->arguments, "csv")) {
        producer->take_line = take_csv_line;
        producer->take_end = take_csv_end;
        code = eski_csv_input_create(producer, take_record, &command->csv);
    }
    if (code == ESK_EXIT_DONE) {
        if (producer->request.is_conditional) {
            code = eski_produce_append(producer);
        } else {
            code = eski_produce_run(producer);
        }
    }
    if (code == ESK_EXIT_DONE) {
        eski_produce_fetch_warning(producer);
    }
    int skipped_code = report_skipped_lines(command);
    eski_csv_input_destroy(command->csv);
    esk_buffer_fini(&command->object);
    return eski_produce_finish(producer, code == ESK_EXIT_DONE ? skipped_code : code);
}

int esk_produce(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    int code = eski_csv_check_options(arguments, wants_encoding(arguments));
    if (code == ESK_EXIT_DONE) {
        code = check_options(arguments);
    }
    if (code == ESK_EXIT_DONE) {
        code = esk_check_key_option(
            session,
            "set the records' key; for that use --record-key, --key-separator or --key-field");
    }
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    struct esk_error error;
    bool keeps_bytes = esk_arguments_number(arguments, "raw") ||
                       esk_arguments_number(arguments, "csv") ||
                       esk_arguments_number(arguments, "whole");
    if (esk_lines_check(arguments->arguments + 1, arguments->count - 1, keeps_bytes, &error) !=
        ESK_OK) {
        return esk_print_error(ESK_EXIT_FAILED, "%s; nothing was sent", error.text);
    }
    struct esk_client *binary = nullptr;
    if (esk_arguments_number(arguments, "binary") &&
        !(binary = esk_binary_open(session, nullptr))) {
        return ESK_EXIT_FAILED;
    }
    session->was_reached = binary != nullptr;
    const struct esk_tool_value *partition = esk_arguments_value(arguments, "partition");
    struct command command = {
        .separator = esk_separator(arguments),
        .record_key = esk_arguments_text(arguments, "record-key"),
        .key_field = esk_arguments_text(arguments, "key-field"),
        .null_text = esk_arguments_text(arguments, "null"),
        .takes_records = esk_arguments_given(arguments, "records"),
        .keeps_partitions = esk_arguments_given(arguments, "keep-partitions"),
        .drops_failure_headers = esk_arguments_given(arguments, "drop-failure-headers"),
        .partition_header = esk_arguments_text(arguments, "partition-header"),
        .partition = partition->count ? (int64_t)partition->number : -1,
        .from_line = esk_arguments_number(arguments, "from-line"),
    };
    command.takes_plain_lines = !keeps_bytes && !command.separator && !command.record_key &&
                                !command.key_field && !command.takes_records &&
                                !wants_encoding(arguments);
    command.is_undecided = session->is_json && command.takes_plain_lines;
    struct eski_produce_state *producer = &command.producer;
    eski_produce_init(producer, session, arguments->arguments + 1, arguments->count - 1);
    producer->topic = arguments->arguments[0];
    producer->take_line = take_line;
    producer->binary = binary;
    producer->merges_batches = !esk_arguments_given(arguments, "batch");
    producer->take_end = take_object;
    producer->key_prefix = esk_arguments_text(arguments, "idempotency-key");
    producer->lines.offers_raw = true;
    producer->lines.keeps_bytes = keeps_bytes;
    producer->lines.gives_files = esk_arguments_number(arguments, "whole");
    producer->offers_from_line = !producer->lines.gives_files;
    if (!keeps_bytes) {
        producer->lines.inspect_start =
            command.takes_records ? eski_refuse_array : eski_refuse_document;
    }
    read_record_options(arguments, &producer->request);
    return run(&command);
}
