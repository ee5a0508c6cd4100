/* SPDX-License-Identifier: Apache-2.0 */
/* Sends the requests of `esk produce` and tracks their outcome. A signal may end the process at any
 * time, so the message that reports the progress is always kept up to date. */
#include "base/min_max.h"
#include "esk/cli/binary.h"
#include "esk/cli/interrupt.h"
#include "esk/commands/produce/produce_private.h"
#include "esk/http/refusal.h"
#include "model/limits.h"
#include "wire/es01/protocol.h"

#include <esker/records.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define NAME_BYTES 104 /* A file name plus a suffix; longer names are truncated. */
#define LINES_TEXT_BYTES 320
#define WARNING_TIMEOUT_MS 1000
/* In place of an enum esk_exit: */
#define SPLIT (-1) /* The batches must be sent singly. */
#define AGAIN (-2) /* The request must be sent again without sequences. */

/* --- progress messages --- */

/* Returns the file name followed by `behind`, or "" for standard input. */
static const char *name_of(const struct eski_input_line *place, const char *behind, char *text,
                           size_t size) {
    if (strcmp(place->name, "standard input") == 0) {
        return "";
    }
    snprintf(text, size, "%.100s%s", place->name, behind);
    return text;
}

/* Formats a range such as "events.txt, lines 3 to 5". */
static void describe_lines(const struct eski_input_line *first, const struct eski_input_line *last,
                           char *text) {
    char name[NAME_BYTES];
    char other[NAME_BYTES];
    if (strcmp(first->name, last->name) != 0) {
        snprintf(text, LINES_TEXT_BYTES, "%sline %" PRIu64 " to %sline %" PRIu64,
                 name_of(first, ", ", name, sizeof(name)), first->line,
                 name_of(last, ", ", other, sizeof(other)), last->line);
    } else if (first->line == last->line) {
        snprintf(text, LINES_TEXT_BYTES, "%sline %" PRIu64,
                 name_of(first, ", ", name, sizeof(name)), first->line);
    } else {
        snprintf(text, LINES_TEXT_BYTES, "%slines %" PRIu64 " to %" PRIu64,
                 name_of(first, ", ", name, sizeof(name)), first->line, last->line);
    }
}

/* Formats a summary such as "12 records were written, up to events.txt, line 12". */
static void describe_done(const struct eski_produce_state *producer, char *text, size_t size) {
    char place[LINES_TEXT_BYTES] = "";
    if (producer->done.name) {
        describe_lines(&producer->done, &producer->done, place);
    }
    snprintf(text, size, "%" PRIu64 " record%s written%s%s", producer->records,
             producer->records == 1 ? " was" : "s were", *place ? ", up to " : "", place);
}

void eski_produce_print_progress(const struct eski_produce_state *producer, const char *event) {
    char done[LINES_TEXT_BYTES * 2];
    describe_done(producer, done, sizeof(done));
    (void)esk_print_error(0, "%s: %s; nothing after that was sent", event, done);
}

static void advise_resuming(const struct eski_produce_state *producer,
                            struct eski_input_line next) {
    const bool has_several = producer->lines.path_count > 1;
    if (producer->key_prefix != nullptr && producer->is_resumable) {
        (void)esk_print_error(0,
                              "to resume, run the same command again within the topic's "
                              "idempotency_window_ms of its first start, or later with "
                              "--from-line %" PRIu64,
                              next.line);
    } else if (producer->offers_from_line && producer->done.name != nullptr) {
        (void)esk_print_error(0, "to resume, send the input again with --from-line %" PRIu64 "%s%s",
                              next.line, has_several ? ", and without any files before " : "",
                              has_several ? next.name : "");
    }
}

int eski_produce_stop(const struct eski_produce_state *producer, const char *event) {
    eski_produce_print_progress(producer, event);
    advise_resuming(producer,
                    (struct eski_input_line){producer->done.name, producer->done.line + 1});
    return ESK_EXIT_FAILED;
}

/* These two functions set the progress message for an immediate exit by signal. */
static void set_interrupt_message_in_flight(const struct eski_produce_state *producer) {
    char done[LINES_TEXT_BYTES * 2];
    char lines[LINES_TEXT_BYTES];
    describe_done(producer, done, sizeof(done));
    describe_lines(&producer->first, &producer->last, lines);
    esk_interrupt_set_message("esk: interrupted: %s; %s may have been written or not\n", done,
                              lines);
}

static void set_interrupt_message_idle(const struct eski_produce_state *producer) {
    char done[LINES_TEXT_BYTES * 2];
    describe_done(producer, done, sizeof(done));
    esk_interrupt_set_message("esk: interrupted: %s; nothing after that was sent\n", done);
}

/* Makes a message of the broker name the refused record's place in the input: "records[276].value"
 * becomes "line 777, value". Returns false if the request has no record with that index. */
static bool name_line(const struct eski_produce_state *producer, int64_t index, char *text,
                      size_t size) {
    char line[LINES_TEXT_BYTES], element[32];
    if (index < 0 || (uint64_t)index >= producer->request.record_count) {
        return false;
    }
    const struct eski_input_line *origin = &producer->request.records[index].origin;
    describe_lines(origin, origin, line);
    snprintf(element, sizeof element, "records[%" PRId64 "]", index);
    const char *start = strstr(text, element);
    const char *rest = start != nullptr ? start + strlen(element) : text;
    bool has_field = start != nullptr && *rest == '.';
    const char *between = start == nullptr ? ": " : has_field ? ", " : "";
    char *named = esk_text_format("%.*s%s%s%s", start != nullptr ? (int)(start - text) : 0, text,
                                  line, between, rest + has_field);
    snprintf(text, size, "%s", named);
    free(named);
    return true;
}

/* --- Sending requests and counting their results --- */

void eski_produce_fetch_warning(struct eski_produce_state *producer) {
    struct esk_session *session = producer->session;
    if (!producer->has_sent_binary_key || !eski_produce_knows_http_server(producer)) {
        return;
    }
    struct esk_error error;
    bool was_sent;
    char *path = esk_path("/topics/", producer->topic, "/produce");
    session->client.timeout_ms = WARNING_TIMEOUT_MS;
    if (esk_session_try(session, "POST", path, esk_slice_text("{\"records\":[]}"), &was_sent,
                        &error) == ESK_OK) {
        esk_session_print_warning(session, &session->client.answer);
    }
    free(path);
}

static void count_result(struct eski_produce_state *producer, uint64_t partition, uint64_t offset) {
    producer->records++;
    if (partition < ESK_TOPIC_PARTITIONS_MAX) {
        struct eski_destination *destination = &producer->destinations[partition];
        if (destination->records++ == 0) {
            destination->first_offset = offset;
        }
        destination->last_offset = offset;
    }
}

/* A conditional append needs no producer id, because the first attempt spoils its condition. */
static bool may_duplicate(const struct eski_produce_state *producer) {
    return !eski_produce_is_idempotent(producer) && !producer->request.is_conditional;
}

/* Returns the headers of each record in the request's arena, or nullptr if there are none. */
static const struct esk_client_headers *binary_headers(struct esk_produce_request *request) {
    if (request->header_count == 0) {
        return nullptr;
    }
    struct esk_client_headers *all =
        esk_arena_alloc_array(&request->arena, request->record_count, sizeof(*all));
    const struct esk_tool_record *first = &request->records[0].record;
    struct esk_client_header *items =
        esk_arena_alloc_array(&request->arena, first->header_count, sizeof(*items));
    for (size_t i = 0; i < first->header_count; i++) {
        const struct esk_record_header *header = &first->headers[i];
        items[i] = (struct esk_client_header){(const char *)header->name.data, header->name.size,
                                              header->value.data, header->value.size};
    }
    for (size_t i = 0; i < request->record_count; i++) { /* All have those of --header. */
        all[i] = (struct esk_client_headers){items, first->header_count};
    }
    return all;
}

/* Returns the options of each record in the request's arena, or nullptr if no value is null. */
static const struct esk_client_record_options *
binary_options(struct esk_produce_request *request, const struct esk_client_headers *headers) {
    bool has_null = false;
    for (size_t i = 0; i < request->record_count; i++) {
        has_null |= request->records[i].record.value.data == nullptr;
    }
    if (!has_null) {
        return nullptr;
    }
    struct esk_client_record_options *all =
        esk_arena_alloc_array(&request->arena, request->record_count, sizeof(*all));
    for (size_t i = 0; i < request->record_count; i++) {
        all[i] = (struct esk_client_record_options){
            .headers = headers != nullptr ? headers[i] : (struct esk_client_headers){0},
            .is_null = request->records[i].record.value.data == nullptr};
    }
    return all;
}

/* The caller frees the result. */
static struct esk_client_record *binary_records(struct eski_produce_state *producer) {
    const bool has_sequences = producer->producer_id[0] != '\0';
    const size_t count = producer->request.record_count;
    struct esk_client_record *records = esk_alloc_zeroed(count, sizeof(*records));
    for (size_t i = 0; i < count; i++) {
        const struct esk_tool_record *record = &producer->request.records[i].record;
        producer->has_sent_binary_key |= record->key.size > 0;
        records[i] = (struct esk_client_record){
            .key = record->key.data,
            .key_size = record->key.size,
            .value = record->value.data,
            .value_size = record->value.size,
            .partition =
                record->partition < 0 ? ESK_CLIENT_PARTITION_ANY : (int32_t)record->partition,
            .sequence =
                has_sequences ? producer->request.records[i].sequence : ESK_CLIENT_SEQUENCE_NONE,
        };
    }
    return records;
}

/* libesker itself repeats a request with sequences, so a refusal may concern a second attempt. */
static bool leaves_doubt(const struct eski_produce_state *producer,
                         const struct esk_client_error *error) {
    return error->code == ESK_CLIENT_LOST || error->code == ESK_CLIENT_TIMEOUT ||
           esk_es01_error_written(esk_slice_text(error->text)) != ESK_ES01_WRITTEN_NOTHING ||
           (producer->producer_id[0] != '\0' &&
            (esk_client_code_retriable(error->code) || error->code == ESK_CLIENT_SEQUENCE_TOO_LOW));
}

static int send_binary(struct eski_produce_state *producer) {
    struct esk_retry *retry = &producer->retry;
    const size_t count = producer->request.record_count;
    struct esk_client_record *records = binary_records(producer);
    struct esk_client_written *written = esk_alloc_zeroed(count, sizeof(*written));
    const struct esk_client_append_request append = {
        .topic = producer->topic,
        .partition = (uint32_t)producer->request.records[0].record.partition,
        .expected_offset = producer->request.expected_offset,
        .records = records,
        .headers = binary_headers(&producer->request),
        .count = count,
    };
    const struct esk_client_record_options *options =
        binary_options(&producer->request, append.headers);
    struct esk_client_error error;
    enum esk_client_code result;
    esk_retry_reset(retry);
    retry->may_duplicate = may_duplicate(producer);
    do {
        if (producer->request.is_conditional) {
            result = esk_client_append(producer->binary, &append, written, nullptr, &error);
        } else if (options != nullptr) {
            result = esk_client_produce_with_options(producer->binary, producer->topic, records,
                                                     options, count, written, &error);
        } else {
            result = esk_client_produce_with_headers(producer->binary, producer->topic, records,
                                                     append.headers, count, written, &error);
        }
        retry->is_in_doubt |= result != ESK_CLIENT_OK && leaves_doubt(producer, &error);
    } while (result != ESK_CLIENT_OK && esk_client_code_retriable(result) &&
             esk_retry_pause(retry, error.text, 0));
    for (size_t i = 0; i < count && result == ESK_CLIENT_OK; i++) {
        count_result(producer, written[i].partition, written[i].offset);
    }
    producer->requests += result == ESK_CLIENT_OK;
    free(records);
    free(written);
    if (result == ESK_CLIENT_OK) {
        return ESK_EXIT_DONE;
    }
    if (result == ESK_CLIENT_FORBIDDEN && eski_produce_give_up_id(producer)) {
        return eski_produce_reconnect(producer) == ESK_EXIT_DONE ? AGAIN : ESK_EXIT_FAILED;
    }
    /* An error of ES01 has only a message, before which libesker may put words of its own. */
    const char *element = strstr(error.text, "records[");
    if (element != nullptr) {
        (void)name_line(producer, esk_refused_record_of(element).index, error.text,
                        sizeof error.text);
    }
    return esk_binary_print_error(producer->session, &error);
}

static int count_results(struct eski_produce_state *producer, const struct esk_json_value *root) {
    struct esk_json_value results;
    struct esk_json_value result;
    size_t expected = producer->request.record_count;
    bool is_found = esk_json_find(root, "results", &results) && results.type == ESK_JSON_ARRAY;
    if (!is_found || esk_json_count(&results) != expected) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "the broker's answer does not have one result for each record");
    }
    struct esk_json_iterator each = esk_json_each(&results);
    while (esk_json_next_element(&each, &result)) {
        struct esk_json_value duplicate;
        if (producer->first_place == 0) {
            const uint64_t offset = esk_json_field_number(&result, "offset");
            producer->first_place =
                offset * ESK_TOPIC_PARTITIONS_MAX + esk_json_field_number(&result, "partition") + 1;
        }
        if (!producer->retry.is_in_doubt &&
            (producer->is_resumable || esk_produce_request_has_keys(&producer->request)) &&
            esk_json_find(&result, "duplicate", &duplicate)) {
            producer->known++;
            continue;
        }
        count_result(producer, esk_json_field_number(&result, "partition"),
                     esk_json_field_number(&result, "offset"));
    }
    producer->requests++;
    return ESK_EXIT_DONE;
}

/* Returns whether the last response may be due to the merging of batches. A request in doubt must
 * be repeated whole, but nothing that is too large can have been written. */
static bool needs_split(const struct eski_produce_state *producer) {
    const int status = producer->session->client.answer.status;
    return producer->retry.can_split &&
           (status == 413 || (status == 429 && !producer->retry.is_in_doubt));
}

static int send_http(struct eski_produce_state *producer) {
    struct esk_session *session = producer->session;
    struct esk_json_value root;
    char route[48] = "/produce";
    if (producer->request.is_conditional) {
        snprintf(route, sizeof(route), "/partitions/%" PRId64 "/append",
                 producer->request.records[0].record.partition);
    } else if (producer->is_import) {
        /* The topic's own size limit then applies. */
        snprintf(route, sizeof(route), "/produce?import=true");
    }
    int code;
    do {
        eski_produce_drop_known(producer);
        if (producer->request.record_count == 0) {
            return ESK_EXIT_DONE;
        }
        char *path = esk_path("/topics/", producer->topic, route);
        producer->retry.can_split =
            producer->merges_batches && producer->request.record_count > producer->batch;
        producer->retry.is_idempotent = eski_produce_is_idempotent(producer);
        producer->retry.may_duplicate = may_duplicate(producer);
        code =
            esk_retry_exchange(&producer->retry, "POST", path,
                               esk_produce_request_body(&producer->request, producer->producer_id));
        free(path);
    } while (code == ESK_EXIT_DONE && eski_produce_adjust_for_retry(producer));
    const bool splits = code == ESK_EXIT_DONE && needs_split(producer);
    producer->retry.can_split = false;
    if (splits) {
        return SPLIT;
    }
    if (code == ESK_EXIT_DONE && session->client.answer.status / 100 == 4) {
        struct esk_http_refusal refusal = esk_http_refusal_of(session);
        if (name_line(producer, refusal.record.index, refusal.error.text,
                      sizeof refusal.error.text)) {
            return esk_print_error(ESK_EXIT_FAILED, "the broker answered %d: %s",
                                   session->client.answer.status, refusal.error.text);
        }
    }
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    code = esk_session_read(session, &session->client.answer, &root);
    if (code == ESK_EXIT_DONE) {
        code = count_results(producer, &root);
    }
    /* A success whose body is unreadable says nothing about the records. */
    producer->retry.is_in_doubt |=
        code != ESK_EXIT_DONE && session->client.answer.status / 100 == 2;
    return code;
}

/* Sends the pending records, unless `code` says that they could not be routed. */
static int send_routed(struct eski_produce_state *producer, int code) {
    size_t count = producer->request.record_count;
    char lines[LINES_TEXT_BYTES];
    describe_lines(&producer->first, &producer->last, lines);
    bool is_in_doubt = false;
    if (code == ESK_EXIT_DONE) {
        set_interrupt_message_in_flight(producer);
        do {
            code = producer->binary ? send_binary(producer) : send_http(producer);
        } while (code == AGAIN);
        producer->retry.may_duplicate = false;
        is_in_doubt = producer->retry.is_in_doubt;
    }
    if (code == SPLIT) {
        return code;
    }
    if (code != ESK_EXIT_DONE && producer->request.is_conditional) {
        if (is_in_doubt) {
            return esk_print_error(
                code, "the result of an attempt is unknown, so it may have been written");
        }
        return code;
    }
    if (code != ESK_EXIT_DONE) {
        (void)esk_print_error(code, "%s %s not acknowledged%s, and those after %s were not sent",
                              lines, count == 1 ? "was" : "were",
                              is_in_doubt ? " but may have been written" : "",
                              count == 1 ? "it" : "them");
        if (is_in_doubt && may_duplicate(producer)) {
            (void)esk_print_error(code, "a retry could store records twice, so check the topic "
                                        "first; with --idempotency-key, retries are safe");
        }
        advise_resuming(producer, producer->first);
        return code;
    }
    producer->done = producer->last;
    set_interrupt_message_idle(producer);
    return ESK_EXIT_DONE;
}

/* The records keep their partitions and sequences. */
static int send_singly(struct eski_produce_state *producer) {
    struct esk_produce_request *request = &producer->request;
    struct esk_pending_record *const all = request->records;
    const size_t count = request->record_count;
    int code = ESK_EXIT_DONE;
    producer->merges_batches = false;
    for (size_t at = 0; code == ESK_EXIT_DONE && at < count; at += producer->batch) {
        request->records = all + at;
        request->record_count = ESK_MIN(count - at, producer->batch);
        producer->first = all[at].origin;
        producer->last = all[at + request->record_count - 1].origin;
        code = at > 0 && esk_interrupted() ? eski_produce_stop(producer, "interrupted")
                                           : send_routed(producer, ESK_EXIT_DONE);
    }
    request->records = all;
    return code;
}

int eski_produce_send(struct eski_produce_state *producer) {
    if (producer->request.record_count == 0) {
        return ESK_EXIT_DONE;
    }
    if (producer->requests == 0 && !producer->is_import &&
        eski_produce_check_partitioner(producer) != ESK_EXIT_DONE) {
        return esk_print_error(ESK_EXIT_FAILED, "nothing was sent");
    }
    int code = send_routed(producer, eski_produce_route(producer));
    code = code == SPLIT ? send_singly(producer) : code;
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    esk_produce_request_clear(&producer->request);
    producer->merged_bytes = 0;
    uint64_t position = producer->lines.position;
    esk_progress_show(&producer->progress, position, producer->records + producer->known, position);
    return ESK_EXIT_DONE;
}
