/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the partitions and start offsets for `esk consume` and `esk topic tail`, and writes the
 * offsets at which a later run starts. */
#include "base/min_max.h"
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/commands/consume/consume_private.h"
#include "esk/commands/open_transactions.h"
#include "esk/output/file.h"
#include "model/limits.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define COUNTED_EVERY_MS 5000

/* The parsed value of --offset. */
struct start {
    enum { AT_START, AT_OFFSET, BEFORE_END, AT_TIME } kind;
    uint64_t number;
};

/* Moves the cursor to the first record with a timestamp of at least `ms`, or to the end if there is
 * none. */
static int find_by_time(const struct eski_consume_state *consumer, uint64_t ms,
                        struct eski_cursor *cursor) {
    struct esk_json_value root;
    struct esk_json_value record;
    char query[128];
    snprintf(query, sizeof(query),
             "/consume?partition=%" PRIu32 "&timestamp_ms=%" PRIu64
             "&max_records=1&encoding=base64",
             cursor->partition, ms);
    char *path = esk_path("/topics/", consumer->topic, query);
    int code = eski_consume_get(consumer->session, path, &root);
    free(path);
    if (code == ESK_EXIT_DONE) {
        struct esk_json_iterator each = esk_json_field_elements(&root, "records");
        cursor->offset = esk_json_next_element(&each, &record)
                             ? esk_json_field_number(&record, "offset")
                             : esk_json_field_number(&root, "next_offset");
        cursor->end = esk_json_field_number(&root, "high_watermark");
    }
    return code;
}

/* Queries each requested partition separately. Describing a topic fails while any partition has no
 * leader, but the other partitions can still be read. */
static int find_one_by_one(struct eski_consume_state *consumer,
                           const struct esk_tool_value *asked) {
    int code = ESK_EXIT_DONE;
    consumer->cursors = esk_alloc_zeroed(asked->count, sizeof(*consumer->cursors));
    for (uint32_t i = 0; code == ESK_EXIT_DONE && i < asked->count; i++) {
        struct eski_cursor *cursor = &consumer->cursors[consumer->cursor_count++];
        uint64_t number = 0;
        (void)esk_number_read(asked->texts[i], ESK_TOOL_INTEGER, &number);
        cursor->partition = (uint32_t)number;
        code = find_by_time(consumer, INT64_MAX, cursor);
        cursor->offset = 0;
        cursor->until = UINT64_MAX;
    }
    return code;
}

/* Creates cursors, with their high watermarks, for all partitions or at least for those in
 * `asked`. */
static int find_partitions(struct eski_consume_state *consumer,
                           const struct esk_tool_value *asked) {
    struct esk_session *session = consumer->session;
    struct esk_json_value root;
    struct esk_json_value partitions;
    struct esk_json_value partition;
    /* A command that keeps running would never read a partition that it left out. */
    const struct esk_tool_command *command = session->arguments->command;
    bool is_partial = asked->count == 0 && !consumer->group &&
                      (command == &esk_tool_commands[ESK_TOOL_SEARCH] ||
                       (command == &esk_tool_commands[ESK_TOOL_CONSUME] &&
                        !esk_arguments_number(session->arguments, "follow")));
    char *path = esk_path("/topics/", consumer->topic, is_partial ? "?partial=true" : "");
    int code = esk_session_exchange(session, "GET", path, esk_slice(nullptr, 0));
    free(path);
    if (code == ESK_EXIT_DONE && session->client.answer.status == 503 && asked->count > 0) {
        return find_one_by_one(consumer, asked);
    }
    code = code == ESK_EXIT_DONE ? esk_session_read(session, &session->client.answer, &root) : code;
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    if (!esk_json_find(&root, "partitions", &partitions) || partitions.type != ESK_JSON_ARRAY) {
        return esk_print_error(ESK_EXIT_FAILED, "the broker's answer has no partitions for the "
                                                "topic; check that --server names an Esker broker");
    }
    consumer->has_stopped |= esk_warn_of_partitions(&root);
    consumer->blocked.size = 0;
    esk_blocked_partitions_read(&root, &consumer->blocked);
    consumer->cursors =
        esk_alloc_zeroed(esk_json_count(&partitions) + 1, sizeof(*consumer->cursors));
    struct esk_json_iterator each = esk_json_each(&partitions);
    while (esk_json_next_element(&each, &partition)) {
        consumer->cursors[consumer->cursor_count++] = (struct eski_cursor){
            .partition = (uint32_t)esk_json_field_number(&partition, "partition"),
            .end = esk_json_field_number(&partition, "high_watermark"),
            .start = esk_json_field_number(&partition, "start_offset"),
            .until = UINT64_MAX,
            .gaps = esk_gaps_read(&partition),
        };
        const struct eski_cursor *cursor = &consumer->cursors[consumer->cursor_count - 1];
        consumer->log_starts[cursor->partition % ESK_TOPIC_PARTITIONS_MAX] = cursor->start;
    }
    return ESK_EXIT_DONE;
}

/* Keeps only the cursors of the partitions in `asked`, in that order. */
static int choose_partitions(struct eski_consume_state *consumer,
                             const struct esk_tool_value *asked) {
    if (asked->count == 0) {
        return ESK_EXIT_DONE;
    }
    struct eski_cursor *chosen = esk_alloc_zeroed(asked->count, sizeof(*chosen));
    size_t count = 0;
    int code = ESK_EXIT_DONE;
    for (uint32_t i = 0; i < asked->count; i++) {
        uint64_t number = 0;
        size_t at = 0;
        (void)esk_number_read(asked->texts[i], ESK_TOOL_INTEGER, &number);
        while (at < consumer->cursor_count && consumer->cursors[at].partition != number) {
            at++;
        }
        if (at == consumer->cursor_count) {
            code = esk_print_error(ESK_EXIT_FAILED,
                                   "%s has no partition %" PRIu64
                                   "; esk topic describe lists its partitions",
                                   consumer->topic, number);
            break;
        }
        size_t known = 0;
        while (known < count && chosen[known].partition != number) {
            known++;
        }
        chosen[known] = consumer->cursors[at];
        count += known == count;
    }
    free(consumer->cursors);
    consumer->cursors = chosen;
    consumer->cursor_count = count;
    return code;
}

/* Returns the topic's partition count, or 0 if the request fails. The reads will report such a
 * failure. */
static size_t count_partitions(const struct eski_consume_state *consumer) {
    struct esk_session *session = consumer->session;
    struct esk_json_value root;
    struct esk_json_value partitions;
    struct esk_error error;
    bool was_sent;
    char *path = esk_path("/topics/", consumer->topic, "");
    enum esk_err err =
        esk_session_try(session, "GET", path, esk_slice(nullptr, 0), &was_sent, &error);
    free(path);
    err = err ? err
              : esk_json_document_parse(session->document,
                                        esk_buffer_slice(&session->client.answer.body), &root,
                                        &error);
    return err == ESK_OK && esk_json_find(&root, "partitions", &partitions)
               ? esk_json_count(&partitions)
               : 0;
}

bool eski_consume_add_new_partitions(struct eski_consume_state *consumer) {
    if (consumer->group || esk_steady_ms() < consumer->counted_ms + COUNTED_EVERY_MS ||
        esk_arguments_given(consumer->session->arguments, "partition")) {
        return false;
    }
    size_t count = count_partitions(consumer);
    consumer->counted_ms = esk_steady_ms();
    if (count <= consumer->cursor_count) {
        return false;
    }
    consumer->cursors = esk_realloc(consumer->cursors, count * sizeof(*consumer->cursors));
    for (size_t i = consumer->cursor_count; i < count; i++) {
        consumer->cursors[i] = (struct eski_cursor){.partition = (uint32_t)i, .until = UINT64_MAX};
    }
    consumer->cursor_count = count;
    return true;
}

/* Returns whether the cursor's offset has been deleted, and then says so. */
static bool report_deleted(const struct eski_consume_state *consumer,
                           const struct eski_cursor *cursor) {
    const uint64_t start = consumer->log_starts[cursor->partition % ESK_TOPIC_PARTITIONS_MAX];
    if (cursor->offset < start) {
        (void)esk_print_error(0,
                              "%s/%" PRIu32 ": offsets %" PRIu64 " to %" PRIu64
                              " have been deleted; reading continues at offset %" PRIu64,
                              consumer->topic, cursor->partition, cursor->offset, start - 1, start);
    }
    return cursor->offset < start;
}

int eski_consume_from_commits(struct eski_consume_state *consumer, struct esk_retry *retry) {
    struct esk_json_value root;
    struct esk_json_value topics;
    struct esk_json_value commits;
    char *path = esk_path("/groups/", consumer->group, "/offsets");
    int code = esk_retry_call(retry, "GET", path, esk_slice(nullptr, 0), &root);
    free(path);
    if (code != ESK_EXIT_DONE || !esk_json_find(&root, "offsets", &topics) ||
        !esk_json_find(&topics, consumer->topic, &commits)) {
        return code;
    }
    for (size_t i = 0; i < consumer->cursor_count; i++) {
        struct eski_cursor *cursor = &consumer->cursors[i];
        char partition[16];
        snprintf(partition, sizeof(partition), "%" PRIu32, cursor->partition);
        cursor->committed = esk_json_field_number(&commits, partition);
        if (cursor->offset < cursor->committed) {
            cursor->offset = cursor->committed;
        }
        if (esk_json_find(&commits, partition, &root)) {
            (void)report_deleted(consumer, cursor);
        }
    }
    return code;
}

static bool read_start(const char *text, struct start *start) {
    if (*text == '@') {
        int64_t ms = 0;
        bool is_time = esk_timestamp_read(text, esk_now_ms(), &ms);
        *start = (struct start){AT_TIME, (uint64_t)ms};
        return is_time;
    }
    text = esk_offset_keyword(text);
    if (strcmp(text, "start") == 0) {
        *start = (struct start){AT_START, 0};
        return true;
    }
    text = strcmp(text, "end") == 0 ? "-0" : text;
    start->kind = *text == '-' ? BEFORE_END : AT_OFFSET;
    return esk_number_read(text + (*text == '-'), ESK_TOOL_INTEGER, &start->number) &&
           start->number <= INT64_MAX;
}

static int read_place(const struct esk_arguments *arguments, const char *option,
                      struct start *place) {
    const char *text = esk_arguments_text(arguments, option);
    return read_start(text, place)
               ? ESK_EXIT_DONE
               : esk_print_error(ESK_EXIT_USAGE,
                                 "--%s '%s': expected a number, start or end; -5 for the last "
                                 "five; or a time, as @2026-12-24T08:00 or @-1h%s",
                                 option, text, esk_timestamp_hint(text));
}

static int move_to(const struct eski_consume_state *consumer, struct start place,
                   struct eski_cursor *cursor) {
    if (place.kind == AT_TIME) {
        return find_by_time(consumer, place.number, cursor);
    }
    cursor->offset = place.kind != BEFORE_END ? place.number
                     : place.number < cursor->end
                         ? esk_offset_before(&cursor->gaps, cursor->end, place.number)
                         : 0;
    return ESK_EXIT_DONE;
}

/* --- An offset for each partition, as in 0=12,1=40, and optionally @ and the topic's id --- */

static int read_list(struct eski_consume_state *consumer, const char *text) {
    char *copy = esk_text_copy(text), *uuid = copy, *rest = strsep(&uuid, "@");
    bool is_valid = true;
    consumer->listed_uuid = uuid != nullptr ? esk_text_copy(uuid) : nullptr;
    consumer->listed = esk_alloc_zeroed(ESK_TOPIC_PARTITIONS_MAX, sizeof *consumer->listed);
    for (char *item; is_valid && (item = strsep(&rest, ",")) != nullptr;) {
        uint64_t partition, offset;
        is_valid = esk_number_read(strsep(&item, "="), ESK_TOOL_INTEGER, &partition) &&
                   partition < ESK_TOPIC_PARTITIONS_MAX && consumer->listed[partition] == 0 &&
                   item != nullptr && esk_number_read(item, ESK_TOOL_INTEGER, &offset) &&
                   offset <= INT64_MAX;
        if (is_valid) {
            consumer->listed[partition] = offset + 1;
        }
    }
    free(copy);
    return is_valid ? ESK_EXIT_DONE
                    : esk_print_error(ESK_EXIT_USAGE,
                                      "--offset '%s': expected PARTITION=OFFSET once for each "
                                      "partition, as in 0=12,1=40",
                                      text);
}

static int check_listed(const struct eski_consume_state *consumer) {
    const bool knows_all = consumer->listed != nullptr && !consumer->has_stopped;
    for (size_t i = consumer->cursor_count; knows_all && i < ESK_TOPIC_PARTITIONS_MAX; i++) {
        if (consumer->listed[i] > 0) {
            return esk_print_error(ESK_EXIT_FAILED, "%s has no partition %zu, which --offset names",
                                   consumer->topic, i);
        }
    }
    return ESK_EXIT_DONE;
}

/* Offsets mean nothing in another topic of the same name. The later reads check `topic_id`. */
static int identify_topic(struct eski_consume_state *consumer) {
    struct esk_json_value root;
    char query[128];
    snprintf(query, sizeof(query),
             "/consume?partition=%" PRIu32 "&offset=%" PRId64 "&with_topic_id=1",
             consumer->cursors[0].partition, INT64_MAX);
    char *path = esk_path("/topics/", consumer->topic, query);
    int code = eski_consume_get(consumer->session, path, &root);
    free(path);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    const struct esk_slice uuid = esk_json_field_text(&root, "topic_uuid");
    consumer->topic_id = esk_json_field_number(&root, "topic_id");
    if (consumer->listed_uuid == nullptr && uuid.size > 0) {
        consumer->listed_uuid = esk_text_format("%.*s", (int)uuid.size, (const char *)uuid.data);
    }
    return uuid.size == 0 || esk_slice_equal(uuid, esk_slice_text(consumer->listed_uuid))
               ? ESK_EXIT_DONE
               : esk_print_error(ESK_EXIT_FAILED,
                                 "--offset has the offsets of another topic named %s; if the topic "
                                 "was created anew, begin with --offset start, and if it is a "
                                 "mirrored copy, remove the @ and the id",
                                 consumer->topic);
}

/* Continuing from the end would skip what a recreated topic has got so far. */
static int move_to_listed(struct eski_consume_state *consumer, struct eski_cursor *cursor) {
    const uint64_t listed = consumer->listed[cursor->partition % ESK_TOPIC_PARTITIONS_MAX];
    if (listed == 0) {
        return ESK_EXIT_DONE;
    }
    cursor->offset = listed - 1;
    consumer->has_stopped |= report_deleted(consumer, cursor);
    return cursor->offset <= cursor->end
               ? ESK_EXIT_DONE
               : esk_print_error(ESK_EXIT_FAILED,
                                 "%s/%" PRIu32 " ends at offset %" PRIu64 ", before %" PRIu64
                                 "; if the topic was created anew, begin with --offset start",
                                 consumer->topic, cursor->partition, cursor->end, cursor->offset);
}

/* A listed partition that was not read keeps its offset. */
int eski_consume_write_offsets(struct eski_consume_state *consumer) {
    const char *path = esk_arguments_text(consumer->session->arguments, "write-offsets");
    if (path == nullptr) {
        return ESK_EXIT_DONE;
    }
    if (consumer->listed == nullptr) {
        consumer->listed = esk_alloc_zeroed(ESK_TOPIC_PARTITIONS_MAX, sizeof *consumer->listed);
    }
    for (size_t i = 0; i < consumer->cursor_count; i++) {
        const struct eski_cursor *cursor = &consumer->cursors[i];
        uint64_t *listed = &consumer->listed[cursor->partition % ESK_TOPIC_PARTITIONS_MAX];
        const uint64_t reached = ESK_MIN(cursor->offset, cursor->until);
        const uint64_t next = ESK_MAX(reached, cursor->start);
        *listed = ESK_MAX(*listed, next + 1);
    }
    struct esk_buffer text = {0};
    for (uint32_t i = 0; i < ESK_TOPIC_PARTITIONS_MAX; i++) {
        if (consumer->listed[i] > 0) {
            esk_buffer_format(&text, "%s%" PRIu32 "=%" PRIu64, text.size > 0 ? "," : "", i,
                              consumer->listed[i] - 1);
        }
    }
    if (consumer->listed_uuid != nullptr) {
        esk_buffer_format(&text, "@%s", consumer->listed_uuid);
    }
    esk_buffer_u8(&text, '\n');
    struct esk_output_file file;
    int code = esk_output_file_open(&file, path, 0666);
    code = code == ESK_EXIT_DONE ? esk_output_file_keep(&file, 0) : code;
    code = code == ESK_EXIT_DONE ? esk_output_file_write(&file, esk_buffer_slice(&text)) : code;
    code = code == ESK_EXIT_DONE ? esk_output_file_finish(&file) : code;
    esk_output_file_close(&file, false);
    esk_buffer_fini(&text);
    return code;
}

/* --- The start of a command --- */

static int find_starts(struct eski_consume_state *consumer) {
    const struct esk_arguments *arguments = consumer->session->arguments;
    bool has_until = arguments->command != &esk_tool_commands[ESK_TOOL_TOPIC_TAIL] &&
                     esk_arguments_given(arguments, "until");
    struct start start = {0}, until = {0};
    if (consumer->group && esk_arguments_given(arguments, "offset")) {
        return esk_print_error(ESK_EXIT_USAGE, "--offset and --group cannot be used together");
    }
    const struct esk_tool_value *asked = esk_arguments_value(arguments, "partition");
    const char *text = esk_arguments_text(arguments, "offset");
    int code = strchr(text, '=') != nullptr ? read_list(consumer, text)
                                            : read_place(arguments, "offset", &start);
    code = code == ESK_EXIT_DONE && has_until ? read_place(arguments, "until", &until) : code;
    code = code == ESK_EXIT_DONE ? find_partitions(consumer, asked) : code;
    code = code == ESK_EXIT_DONE && asked->count == 0 ? check_listed(consumer) : code;
    code = code == ESK_EXIT_DONE ? choose_partitions(consumer, asked) : code;
    bool needs_id = consumer->listed_uuid != nullptr ||
                    (arguments->command == &esk_tool_commands[ESK_TOOL_CONSUME] &&
                     esk_arguments_given(arguments, "write-offsets"));
    if (code == ESK_EXIT_DONE && needs_id && consumer->cursor_count > 0) {
        code = identify_topic(consumer);
    }
    for (size_t i = 0; code == ESK_EXIT_DONE && i < consumer->cursor_count; i++) {
        struct eski_cursor *cursor = &consumer->cursors[i];
        if (has_until) {
            code = move_to(consumer, until, cursor);
            cursor->until = cursor->offset;
        }
        code = code == ESK_EXIT_DONE ? move_to(consumer, start, cursor) : code;
        if (code == ESK_EXIT_DONE && consumer->listed != nullptr) {
            code = move_to_listed(consumer, cursor);
        } else if (start.kind == AT_OFFSET) {
            consumer->has_stopped |= report_deleted(consumer, cursor);
        }
    }
    return code;
}

int eski_consume_init(struct eski_consume_state *consumer, struct esk_session *session,
                      const char *group) {
    const struct esk_tool_value *most = esk_arguments_value(session->arguments, "max");
    *consumer = (struct eski_consume_state){
        .session = session,
        .topic = session->arguments->arguments[0],
        .group = group,
        .counted_ms = esk_steady_ms(),
        .log_starts = esk_alloc_zeroed(ESK_TOPIC_PARTITIONS_MAX, sizeof(uint64_t)),
        .left = most->count ? most->number : UINT64_MAX,
    };
    int code = esk_printer_init(&consumer->printer, session);
    if (code == ESK_EXIT_DONE) {
        code =
            esk_check_key_option(session, "select records; for that use esk search --record-key");
    }
    code = code == ESK_EXIT_DONE ? esk_printer_set_decoding(&consumer->printer) : code;
    return code == ESK_EXIT_DONE ? find_starts(consumer) : code;
}

int eski_consume_fini(struct eski_consume_state *consumer, int code) {
    esk_printer_fini(&consumer->printer);
    esk_buffer_fini(&consumer->blocked);
    free(consumer->cursors);
    free(consumer->log_starts);
    free(consumer->listed);
    free(consumer->listed_uuid);
    return consumer->has_stopped ? ESK_EXIT_FAILED : code;
}
