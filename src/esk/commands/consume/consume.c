/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk consume`, which reads one partition at a time. For --follow and `esk topic tail`,
 * follow.c reads all partitions concurrently. */
#include "base/min_max.h"
#include "esk/cli/binary.h"
#include "esk/cli/interrupt.h"
#include "esk/commands/commands.h"
#include "esk/commands/consume/consume_private.h"
#include "esk/commands/open_transactions.h"
#include "esk/commands/unreadable.h"
#include "model/limits.h"
#include "wire/json/source.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define ANSWER_RECORDS_MAX 10000
#define HTTP_THROTTLED 429
#define HTTP_NOT_TEXT 422

char *eski_consume_path(const struct eski_consume_state *consumer, const struct eski_cursor *cursor,
                        uint32_t wait_ms) {
    uint64_t most = ESK_MIN(consumer->left, ANSWER_RECORDS_MAX);
    most = ESK_MIN(most, cursor->until - cursor->offset);
    char query[256];
    snprintf(query, sizeof(query),
             "/consume?partition=%" PRIu32 "&offset=%" PRIu64 "&max_records=%" PRIu64
             "&with_topic_id=1&encoding=%s&wait_ms=%" PRIu32 "%s%s",
             cursor->partition, cursor->offset, most,
             cursor->reads_base64 ? "base64" : consumer->printer.encoding, wait_ms,
             esk_isolation_query(consumer->session),
             consumer->session->is_json ? "&mark_empty=1" : "");
    return esk_path("/topics/", consumer->topic, query);
}

int eski_consume_print(struct eski_consume_state *consumer, struct eski_cursor *cursor,
                       const struct esk_tool_record *record) {
    uint64_t offset = (uint64_t)record->offset;
    if (consumer->is_stepwise && esk_interrupted()) {
        return ESK_EXIT_FAILED;
    }
    if (consumer->is_stepwise && eski_member_is_outdated(consumer->member)) {
        return ESKI_CONSUME_OUTDATED;
    }
    if (offset < cursor->offset) {
        const bool has_records = false;
        eski_consume_advance(consumer, cursor, offset, has_records);
    }
    if (offset >= cursor->until) {
        return ESK_EXIT_DONE;
    }
    const char *fault = esk_printer_find_fault(&consumer->printer, record);
    if (fault != nullptr) {
        cursor->offset = offset;
        cursor->is_stopped = consumer->has_stopped = true;
        (void)esk_print_error(ESK_EXIT_FAILED,
                              "partition %" PRIu32 " is read up to offset %" PRIu64
                              ": the next record %s",
                              cursor->partition, offset, fault);
        return ESK_EXIT_DONE;
    }
    int code = ESK_EXIT_DONE;
    if (consumer->csv != nullptr) {
        code = eski_csv_output_put(consumer->csv, record);
    } else {
        esk_printer_put(&consumer->printer, record);
    }
    if (code == ESK_EXIT_DONE) {
        code = eski_consume_deliver(consumer, cursor);
    }
    if (code == ESK_EXIT_DONE) {
        cursor->offset = offset + 1;
        consumer->left--;
        consumer->printed++;
    }
    return code;
}

static int print_records(struct eski_consume_state *consumer, struct eski_cursor *cursor,
                         const struct esk_json_value *root, struct esk_slice body) {
    struct esk_json_value records;
    struct esk_json_value element;
    if (!esk_json_find(root, "records", &records) || records.type != ESK_JSON_ARRAY) {
        return esk_print_error(
            ESK_EXIT_FAILED,
            "the broker's answer has no records; check that --server names an Esker broker");
    }
    struct esk_json_iterator each = esk_json_each(&records);
    bool has_records = esk_json_count(&records) > 0;
    if (has_records && !eski_member_confirm(consumer->member)) {
        return ESKI_CONSUME_OUTDATED;
    }
    bool decodes = consumer->printer.decodes;
    struct esk_slice sources = body;
    if (decodes) {
        sources = esk_json_source_open(esk_json_source_field(body, root, "records"));
    }
    while (consumer->left && esk_json_next_element(&each, &element)) {
        struct esk_slice source = esk_slice(nullptr, 0);
        if (decodes) {
            source = esk_json_source_next(&sources);
        }
        struct esk_tool_record record;
        int code =
            esk_printer_read(&consumer->printer, &element, source, cursor->reads_base64, &record);
        if (code == ESK_EXIT_DONE) {
            code = eski_consume_print(consumer, cursor, &record);
        }
        if (code != ESK_EXIT_DONE || cursor->is_stopped) {
            return code;
        }
    }
    struct esk_json_value next;
    uint64_t next_offset;
    if (consumer->left && esk_json_find(root, "next_offset", &next) &&
        esk_json_uint64(&next, &next_offset)) {
        eski_consume_advance(consumer, cursor, next_offset, has_records);
    }
    return ESK_EXIT_DONE;
}

void eski_consume_advance(const struct eski_consume_state *consumer, struct eski_cursor *cursor,
                          uint64_t next_offset, bool has_records) {
    if (next_offset < cursor->offset && !has_records) {
        (void)esk_print_error(0,
                              "%s/%" PRIu32 " ends at offset %" PRIu64 ", but %" PRIu64
                              " was requested; reading continues from the end",
                              consumer->topic, cursor->partition, next_offset, cursor->offset);
        cursor->committed = next_offset; /* Suppresses offset commits until a record is printed. */
    } else if (next_offset < cursor->offset) {
        return;
    }
    cursor->offset = next_offset;
}

int eski_consume_commit(struct eski_consume_state *consumer, struct eski_cursor *cursor) {
    if (!consumer->group || consumer->is_outdated || cursor->offset == cursor->committed) {
        return ESK_EXIT_DONE;
    }
    int code = esk_commit(consumer->session, consumer->group, consumer->topic, cursor->partition,
                          cursor->offset);
    if (code == ESK_EXIT_DONE) {
        cursor->committed = cursor->offset;
    }
    return code;
}

static int check_topic_id(struct eski_consume_state *consumer, const struct esk_json_value *root) {
    uint64_t topic_id = esk_json_field_number(root, "topic_id"); /* 0 over ES01. */
    if (consumer->topic_id == 0) {
        consumer->topic_id = topic_id;
    }
    if (topic_id != 0 && topic_id != consumer->topic_id) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "the topic %s was deleted meanwhile; run the command again to read "
                               "the new topic of that name",
                               consumer->topic);
    }
    return ESK_EXIT_DONE;
}

int eski_consume_get(struct esk_session *session, const char *path, struct esk_json_value *root) {
    const struct esk_http_answer *answer = &session->client.answer;
    bool waits = session->arguments->command != &esk_tool_commands[ESK_TOOL_CONSUME] ||
                 esk_arguments_number(session->arguments, "follow");
    int code = ESK_EXIT_DONE;
    while (code == ESK_EXIT_DONE &&
           (code = esk_session_exchange(session, "GET", path, esk_slice(nullptr, 0))) ==
               ESK_EXIT_DONE) {
        if (answer->status != HTTP_THROTTLED || !waits) {
            return esk_session_read(session, answer, root);
        }
        code = esk_session_pause(session, (int)answer->retry_after_s * 1000 + 100);
    }
    return code;
}

int eski_consume_check_topic(struct eski_consume_state *consumer,
                             const struct eski_cursor *cursor) {
    struct esk_session *session = consumer->session;
    struct esk_json_value root;
    struct esk_error error;
    bool was_sent;
    char *query =
        esk_text_format("/consume?partition=%" PRIu32 "&offset=%" PRId64 "&with_topic_id=1",
                        cursor->partition, INT64_MAX);
    char *path = esk_path("/topics/", consumer->topic, query);
    enum esk_err err =
        esk_session_try(session, "GET", path, esk_slice(nullptr, 0), &was_sent, &error);
    free(path);
    free(query);
    if (err == ESK_OK) {
        err = esk_json_document_parse(
            session->document, esk_buffer_slice(&session->client.answer.body), &root, &error);
    }
    /* A refusal, such as that of a quota, says nothing about the topic. */
    if (err != ESK_OK || session->client.answer.status != 200) {
        return ESK_EXIT_DONE;
    }
    return check_topic_id(consumer, &root);
}

/* Reads on where the consume route has refused a record. The route of a search returns any record,
 * even one with a header whose name is not UTF-8, but it cannot wait for new records. */
static int read_past_refusal(struct eski_consume_state *consumer, struct eski_cursor *cursor) {
    struct esk_json_value root;
    char *query = esk_text_format(
        "/records?order=oldest&partition=%" PRIu32 "&offset=%" PRIu64 "&max_records=%" PRIu64
        "&preview_bytes=%u%s",
        cursor->partition, cursor->offset, ESK_MIN(consumer->left, ANSWER_RECORDS_MAX),
        (unsigned)ESK_PREVIEW_WHOLE, esk_isolation_query(consumer->session));
    char *path = esk_path("/topics/", consumer->topic, query);
    int code = eski_consume_get(consumer->session, path, &root);
    free(path);
    free(query);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    cursor->reads_base64 = true;
    cursor->end = ESK_MAX(cursor->end, esk_json_field_number(&root, "next_offset") +
                                           esk_json_field_number(&root, "remaining"));
    return eski_consume_take_records(consumer, cursor, &root);
}

int eski_consume_take(struct eski_consume_state *consumer, struct eski_cursor *cursor,
                      const struct esk_http_answer *answer) {
    struct esk_json_value root;
    if (answer->status == HTTP_NOT_TEXT) {
        return read_past_refusal(consumer, cursor);
    }
    int code = esk_session_read(consumer->session, answer, &root);
    if (code != ESK_EXIT_DONE) {
        esk_explain_unreadable(answer, consumer->topic, cursor->partition, cursor->offset);
        return code;
    }
    if ((code = check_topic_id(consumer, &root)) != ESK_EXIT_DONE) {
        return code;
    }
    cursor->end = esk_json_field_number(&root, "high_watermark");
    return eski_consume_finish(
        consumer, cursor, print_records(consumer, cursor, &root, esk_buffer_slice(&answer->body)));
}

int eski_consume_take_records(struct eski_consume_state *consumer, struct eski_cursor *cursor,
                              const struct esk_json_value *root) {
    struct esk_slice body = esk_buffer_slice(&consumer->session->client.answer.body);
    return eski_consume_finish(consumer, cursor, print_records(consumer, cursor, root, body));
}

int eski_consume_finish(struct eski_consume_state *consumer, struct eski_cursor *cursor, int code) {
    /* If each record was flushed separately, the cursor is accurate even if printing failed. */
    bool is_exact = consumer->is_stepwise;
    int written = is_exact ? ESK_EXIT_DONE : esk_session_flush(consumer->session);
    code = code == ESK_EXIT_DONE ? written : code;
    if (consumer->shows_progress) {
        fprintf(stderr, "\r%" PRIu64 " records", consumer->printed);
    }
    if (code != ESK_EXIT_DONE && !is_exact) {
        return code;
    }
    int committed = eski_consume_commit(consumer, cursor);
    return code != ESK_EXIT_DONE ? code : esk_interrupted() ? ESK_EXIT_FAILED : committed;
}

/* Sends one read request and handles the response. */
static int read_next(struct eski_consume_state *consumer, struct eski_cursor *cursor) {
    if (consumer->binary) {
        return eski_consume_binary(consumer, cursor);
    }
    char *path = eski_consume_path(consumer, cursor, 0);
    int code = esk_session_exchange(consumer->session, "GET", path, esk_slice(nullptr, 0));
    free(path);
    return code == ESK_EXIT_DONE
               ? eski_consume_take(consumer, cursor, &consumer->session->client.answer)
               : code;
}

/* Reads a partition until the cursor reaches the high watermark that the first response
 * reported. */
static int read_partition(struct eski_consume_state *consumer, struct eski_cursor *cursor) {
    uint64_t end = UINT64_MAX;
    while (consumer->left && cursor->offset < end && cursor->offset < cursor->until &&
           !cursor->is_stopped) {
        uint64_t before = cursor->offset;
        int code = read_next(consumer, cursor);
        if (code != ESK_EXIT_DONE) {
            return code;
        }
        if (end == UINT64_MAX) {
            end = cursor->end;
        }
        if (cursor->offset == before) {
            break; /* The broker returned nothing further. */
        }
    }
    return ESK_EXIT_DONE;
}

static void warn_of_transactions(struct eski_consume_state *consumer) {
    struct esk_blocked_partition *rows = (void *)consumer->blocked.data;
    size_t kept = 0;
    for (size_t i = 0; i < consumer->blocked.size / sizeof *rows; i++) {
        for (size_t r = 0; r < consumer->cursor_count; r++) {
            const struct eski_cursor *cursor = &consumer->cursors[r];
            if (cursor->partition == rows[i].partition && cursor->offset >= rows[i].stable_offset &&
                cursor->until > rows[i].stable_offset && cursor->end == rows[i].stable_offset) {
                rows[kept++] = rows[i];
                break;
            }
        }
    }
    consumer->blocked.size = kept * sizeof *rows;
    (void)esk_blocked_partitions_warn(consumer->session, consumer->topic, &consumer->blocked,
                                      "read");
}

int eski_consume_read(struct eski_consume_state *consumer) {
    if (esk_arguments_number(consumer->session->arguments, "follow")) {
        return eski_consume_follow(consumer);
    }
    int code = ESK_EXIT_DONE;
    for (size_t i = 0; code == ESK_EXIT_DONE && i < consumer->cursor_count; i++) {
        code = read_partition(consumer, &consumer->cursors[i]);
    }
    if (code == ESK_EXIT_DONE && consumer->left > 0) {
        warn_of_transactions(consumer);
    }
    return code;
}

/* Reads with --group. With --partition the command uses the group's offsets but does not join, so
 * the partitions are not subject to rebalancing. */
static int read_for_group(struct eski_consume_state *consumer) {
    if (!esk_arguments_given(consumer->session->arguments, "partition")) {
        return eski_consume_as_member(consumer);
    }
    struct esk_retry never = {.session = consumer->session};
    int code = eski_consume_from_commits(consumer, &never);
    return code == ESK_EXIT_DONE ? eski_consume_read(consumer) : code;
}

int esk_consume(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    struct eski_consume_state consumer;
    struct stat out;
    int code = esk_binary_check(arguments);
    code = code == ESK_EXIT_DONE ? eski_csv_output_check(arguments) : code;
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    if (esk_arguments_number(arguments, "binary") && *esk_isolation_query(session) != '\0') {
        return esk_print_error(ESK_EXIT_USAGE,
                               "--isolation read_uncommitted cannot be used with --binary");
    }
    if (esk_arguments_number(arguments, "binary") && esk_arguments_number(arguments, "decode")) {
        return esk_print_error(ESK_EXIT_USAGE, "--decode cannot be used with --binary");
    }
    if (esk_arguments_given(arguments, "until") &&
        (esk_arguments_given(arguments, "follow") || esk_arguments_given(arguments, "group"))) {
        return esk_print_error(ESK_EXIT_USAGE, "--until cannot be used with --follow or --group");
    }
    if (esk_arguments_given(arguments, "write-offsets") &&
        (esk_arguments_given(arguments, "follow") || esk_arguments_given(arguments, "group"))) {
        return esk_print_error(ESK_EXIT_USAGE,
                               "--write-offsets cannot be used with --follow or --group");
    }
    code = eski_consume_init(&consumer, session, esk_arguments_text(arguments, "group"));
    code = code == ESK_EXIT_DONE ? eski_csv_output_begin(&consumer) : code;
    /* Show progress only if stdout is a file, because a pipe's output could end up on the same
     * terminal. */
    consumer.shows_progress =
        session->shows_progress && fstat(STDOUT_FILENO, &out) == 0 && S_ISREG(out.st_mode);
    if (code == ESK_EXIT_DONE && esk_arguments_number(arguments, "binary")) {
        consumer.binary = esk_binary_open(session, nullptr);
        code = consumer.binary ? code : ESK_EXIT_FAILED;
    }
    eski_consume_deliver_begin(&consumer);
    if (code == ESK_EXIT_DONE) {
        code = consumer.group ? read_for_group(&consumer) : eski_consume_read(&consumer);
    }
    eski_consume_deliver_end(&consumer);
    code = eski_csv_output_end(consumer.csv, code);
    code = code == ESK_EXIT_DONE ? eski_consume_write_offsets(&consumer) : code;
    if (consumer.shows_progress) {
        fputs("\r\x1b[K", stderr);
    }
    esk_client_close(consumer.binary);
    return eski_consume_fini(&consumer, code);
}

int esk_topic_tail(struct esk_session *session) {
    struct eski_consume_state consumer;
    int code = eski_consume_init(&consumer, session, nullptr);
    code = code == ESK_EXIT_DONE ? eski_consume_follow(&consumer) : code;
    return eski_consume_fini(&consumer, code);
}
