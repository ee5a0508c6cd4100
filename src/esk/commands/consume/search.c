/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk search`, which has the broker filter one partition after another. */
#include "base/min_max.h"
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/commands/consume/consume_private.h"
#include "esk/commands/open_transactions.h"
#include "esk/output/progress.h"
#include "model/limits.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>

#define ANSWER_RECORDS_MAX 1000
#define EXIT_NO_MATCH 1
#define EXIT_SEARCH_FAILED 3

struct search {
    struct eski_consume_state consumer;
    struct esk_buffer conditions; /* The part of the query that all requests share. */
    struct esk_progress progress;
    uint64_t scanned; /* Offsets. */
    uint64_t scanned_bytes;
    uint64_t deadline_ms;      /* For open transactions; 0 until the first is awaited. */
    struct esk_buffer blocked; /* The partitions whose transaction has not ended by then. */
};

static int write_keys(const struct esk_arguments *arguments, struct esk_buffer *query) {
    const struct esk_tool_value *keys = esk_arguments_value(arguments, "record-key");
    const enum esk_key_format format =
        (enum esk_key_format)esk_arguments_number(arguments, "key-format");
    if (format != ESK_KEY_TEXT && keys->count > 0 &&
        esk_arguments_given(arguments, "ignore-case")) {
        return esk_print_error(ESK_EXIT_USAGE,
                               "--ignore-case cannot be used with a --record-key that is not text");
    }
    struct esk_arena arena = {0};
    int code = ESK_EXIT_DONE;
    for (uint32_t i = 0; code == ESK_EXIT_DONE && i < keys->count; i++) {
        struct esk_slice key;
        esk_buffer_append_text(query, "&key=");
        if (format == ESK_KEY_TEXT) {
            esk_http_append_encoded(query, keys->texts[i]);
        } else if (esk_key_format_parse(format, esk_slice_text(keys->texts[i]), &arena, &key)) {
            for (size_t at = 0; at < key.size; at++) {
                esk_buffer_format(query, "%%%02X", key.data[at]);
            }
        } else {
            code = esk_print_error(ESK_EXIT_USAGE, "--record-key '%s' does not fit --key-format %s",
                                   keys->texts[i], esk_key_format_name(format));
        }
    }
    esk_arena_fini(&arena);
    return code;
}

static int write_conditions(const struct esk_arguments *arguments, struct esk_buffer *query) {
    static const char *const options[] = {"contains", "header", "where"};
    int code = write_keys(arguments, query);
    if (code != ESK_EXIT_DONE) {
        esk_buffer_fini(query);
        return code;
    }
    for (size_t i = 0; i < countof(options); i++) {
        const struct esk_tool_value *given = esk_arguments_value(arguments, options[i]);
        for (uint32_t t = 0; t < given->count; t++) {
            esk_buffer_format(query, "&%s=", options[i]);
            esk_http_append_encoded(query, given->texts[t]);
        }
    }
    if (query->size == 0) {
        return esk_print_error(ESK_EXIT_USAGE, "a search needs a condition: --contains TEXT, "
                                               "--record-key KEY, --header NAME=VALUE or --where");
    }
    esk_buffer_append_text(
        query, esk_arguments_given(arguments, "ignore-case") ? "&ignore_case=true" : "");
    return ESK_EXIT_DONE;
}

/* Sends one request, and waits while the key's quota is used up. */
static int ask(struct search *search, const struct eski_cursor *cursor,
               struct esk_json_value *root) {
    const struct eski_consume_state *consumer = &search->consumer;
    struct esk_session *session = consumer->session;
    char *query = esk_text_format(
        "/records?order=oldest&partition=%" PRIu32 "&offset=%" PRIu64 "&until_offset=%" PRIu64
        "&max_records=%" PRIu64 "&preview_bytes=%u&encoding=%s%s%.*s",
        cursor->partition, cursor->offset, cursor->until,
        ESK_MIN(consumer->left, ANSWER_RECORDS_MAX), (unsigned)ESK_PREVIEW_WHOLE,
        consumer->printer.encoding, esk_isolation_query(session), (int)search->conditions.size,
        (const char *)search->conditions.data);
    char *path = esk_path("/topics/", consumer->topic, query);
    int code = eski_consume_get(session, path, root);
    free(path);
    free(query);
    return code;
}

static int search_partition(struct search *search, struct eski_cursor *cursor) {
    struct eski_consume_state *consumer = &search->consumer;
    while (consumer->left > 0 && cursor->offset < cursor->until && !cursor->is_stopped) {
        struct esk_json_value root, found;
        int code = ask(search, cursor, &root);
        if (code != ESK_EXIT_DONE) {
            return code;
        }
        if (esk_json_find(&root, "records", &found) && esk_json_count(&found) > 0) {
            esk_progress_clear();
        }
        uint64_t before = cursor->offset;
        code = eski_consume_take_records(consumer, cursor, &root);
        if (code != ESK_EXIT_DONE) {
            return code;
        }
        if (esk_json_field_number(&root, "remaining") == 0) {
            cursor->offset = cursor->until;
        }
        search->scanned += esk_offset_distance(&cursor->gaps, before, cursor->offset);
        search->scanned_bytes += esk_json_field_number(&root, "scanned_bytes");
        esk_progress_show(&search->progress, search->scanned, consumer->printed,
                          search->scanned_bytes);
    }
    return ESK_EXIT_DONE;
}

/* Searches up to a transaction that was open at the start, awaits its end, and continues. */
static int search_past_transaction(struct search *search, struct eski_cursor *cursor) {
    struct eski_consume_state *consumer = &search->consumer;
    const struct esk_blocked_partition *row = (const void *)consumer->blocked.data;
    size_t left =
        *esk_isolation_query(consumer->session) ? 0 : consumer->blocked.size / sizeof *row;
    for (; left > 0 && row->partition != cursor->partition; left--) {
        row++;
    }
    const uint64_t until = cursor->until;
    if (left == 0 || until <= row->stable_offset || until <= cursor->offset) {
        return search_partition(search, cursor);
    }
    cursor->until = row->stable_offset;
    int code = search_partition(search, cursor);
    if (code != ESK_EXIT_DONE || consumer->left == 0 || cursor->is_stopped) {
        return code;
    }
    if (search->deadline_ms == 0 && !consumer->session->is_unconfirmed) {
        search->deadline_ms =
            esk_steady_ms() + esk_arguments_number(consumer->session->arguments, "wait");
    }
    struct esk_retry never = {.session = consumer->session};
    struct esk_buffer awaited = {0};
    esk_buffer_append(&awaited,
                      &(struct esk_blocked_partition){row->partition, row->stable_offset, until},
                      sizeof *row);
    code = esk_blocked_partitions_await(&never, consumer->topic, search->deadline_ms, &awaited);
    if (awaited.size > 0) {
        esk_buffer_append(&search->blocked, awaited.data, awaited.size);
    }
    esk_buffer_fini(&awaited);
    cursor->until = until;
    return code == ESK_EXIT_DONE ? search_partition(search, cursor) : code;
}

/* The fields of a record with a schema are not text, so a search of its bytes may miss them. */
static void hint_at_decoding(const struct eski_consume_state *consumer) {
    struct esk_session *session = consumer->session;
    if (esk_arguments_given(session->arguments, "decode")) {
        return;
    }
    char *path = esk_path("/topics/", consumer->topic, "/schemas");
    struct esk_json_value root, part;
    if (esk_session_exchange(session, "GET", path, esk_slice(nullptr, 0)) == ESK_EXIT_DONE &&
        session->client.answer.status == 200 &&
        esk_session_read(session, &session->client.answer, &root) == ESK_EXIT_DONE &&
        ((esk_json_find(&root, "value", &part) && part.type == ESK_JSON_OBJECT) ||
         (esk_json_find(&root, "key", &part) && part.type == ESK_JSON_OBJECT))) {
        (void)esk_print_error(0,
                              "%s has a schema; add --decode to search and print the fields of its "
                              "records instead of their bytes",
                              consumer->topic);
    }
    free(path);
}

static void hint_at_integer_keys(const struct esk_arguments *arguments) {
    const struct esk_tool_value *keys = esk_arguments_value(arguments, "record-key");
    if (keys->count == 0 || esk_arguments_given(arguments, "key-format")) {
        return;
    }
    const char *key = keys->texts[0];
    if (*key != '\0' && key[strspn(key, "-0123456789")] == '\0') {
        (void)esk_print_error(0, "--record-key was compared as text; for Java's Long or Integer, "
                                 "add --key-format int64 or int32");
    }
}

int esk_search(struct esk_session *session) {
    struct search search = {0};
    struct eski_consume_state *consumer = &search.consumer;
    int code = write_conditions(session->arguments, &search.conditions);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    code = eski_consume_init(consumer, session, nullptr);
    if (code == ESK_EXIT_DONE) {
        hint_at_decoding(consumer);
    }
    uint64_t total = 0;
    for (size_t i = 0; i < consumer->cursor_count; i++) {
        struct eski_cursor *cursor = &consumer->cursors[i];
        cursor->until = ESK_MIN(cursor->until, cursor->end);
        cursor->offset = ESK_MAX(cursor->offset, cursor->start);
        total += esk_offset_distance(&cursor->gaps, cursor->offset, cursor->until);
    }
    search.progress = esk_progress_begin(session->shows_progress, 0, total);
    for (size_t i = 0; code == ESK_EXIT_DONE && i < consumer->cursor_count; i++) {
        code = search_past_transaction(&search, &consumer->cursors[i]);
    }
    esk_progress_clear();
    if (code == ESK_EXIT_DONE && consumer->left > 0 && search.blocked.size > 0) {
        (void)esk_blocked_partitions_warn(session, consumer->topic, &search.blocked, "searched");
        code =
            esk_print_error(ESK_EXIT_FAILED, "the search is incomplete; --wait allows more time");
    }
    esk_buffer_fini(&search.blocked);
    esk_buffer_fini(&search.conditions);
    code = eski_consume_fini(consumer, code);
    if (code == ESK_EXIT_DONE && session->is_unconfirmed && consumer->left > 0) {
        return esk_print_error(EXIT_SEARCH_FAILED,
                               "the search is incomplete: it covered %" PRIu64
                               " offsets of %s, up to an unconfirmed end",
                               search.scanned, consumer->topic);
    }
    if (code == ESK_EXIT_DONE && consumer->printed == 0) {
        hint_at_integer_keys(session->arguments);
        return esk_print_error(EXIT_NO_MATCH, "no record matches in %" PRIu64 " offsets of %s",
                               search.scanned, consumer->topic);
    }
    return code == ESK_EXIT_FAILED ? EXIT_SEARCH_FAILED : code;
}
