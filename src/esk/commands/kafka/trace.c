/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk kafka trace`. The broker streams raw frames, which are decoded and printed
 * here. */
#include "atlas/row.h"
#include "atlas/tree.h"
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/output/sanitize.h"
#include "wire/json/base64.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>

/* The broker's interval between keep-alive comments. A read of the stream waits for this time plus
 * the request timeout. */
#define SILENCE_MS 15000
#define DATA "data: "

static void append_field(struct esk_buffer *out, const struct esk_json_value *event,
                         const char *key) {
    esk_sanitize_append(out, esk_json_field_text(event, key), ESK_SANITIZE_LINE);
}

static bool is_of_type(const struct esk_json_value *event, const char *type) {
    return esk_slice_equal(esk_json_field_text(event, "type"), esk_slice_text(type));
}

static void append_headline(struct esk_buffer *out, const struct esk_json_value *event) {
    char time[ESK_TIMESTAMP_TEXT_BYTES];
    bool is_response = is_of_type(event, "response");
    esk_buffer_format(out, "%s ",
                      esk_timestamp_text((int64_t)esk_json_field_number(event, "time_ms"), time));
    append_field(out, event, "client_id");
    esk_buffer_u8(out, '@');
    append_field(out, event, "host");
    esk_buffer_format(out, "/%" PRIu64 " %s ", esk_json_field_number(event, "connection"),
                      is_response ? "<-" : "->");
    append_field(out, event, "api");
    esk_buffer_format(out, " v%" PRIu64 " #%" PRIu64 ", %" PRIu64 " bytes",
                      esk_json_field_number(event, "version"),
                      esk_json_field_number(event, "correlation_id"),
                      esk_json_field_number(event, "size_bytes"));
    if (is_response) {
        esk_buffer_format(out, ", after %.2f ms",
                          (double)esk_json_field_number(event, "duration_us") / 1000);
    }
    if (esk_json_field_text(event, "note").size > 0) {
        esk_buffer_append_text(out, "; ");
        append_field(out, event, "note");
    }
    esk_buffer_u8(out, '\n');
}

/* Prints a frame's tree directly to stdout, because a small compressed batch can have a very long
 * tree. */
static void print_tree(const struct esk_json_value *event, size_t value_chars_max) {
    struct esk_slice text = esk_json_field_text(event, "frame");
    struct esk_slice api = esk_json_field_text(event, "api");
    if (text.size == 0 || api.size == 0) {
        return;
    }
    char *name = esk_text_format("%.*s", (int)api.size, (const char *)api.data);
    uint8_t *frame = esk_alloc_uninitialized(esk_base64_decoded_max(text.size));
    struct esk_atlas_input input = {.bytes.data = frame};
    struct esk_atlas_problem problem = {.text = "the frame is not base64"};
    struct esk_atlas_sink sink;
    esk_atlas_sink_init(&sink, stdout);
    if (esk_base64_decode(text, frame, &input.bytes.size) &&
        esk_atlas_input_named(&input, is_of_type(event, "response") ? "response" : "request", name,
                              (int)esk_json_field_number(event, "version"), &problem) &&
        esk_atlas_tree(&input, value_chars_max, &sink, &problem)) {
        esk_atlas_warnings(&input, "warning: ", &sink);
    } else {
        esk_atlas_text(&sink, "error: ");
        esk_sanitize_append(&sink.buffer, esk_slice_text(problem.text), ESK_SANITIZE_LINE);
        esk_atlas_text(&sink, "\n");
    }
    esk_atlas_text(&sink, "\n");
    esk_atlas_sink_fini(&sink);
    (void)fflush(stdout);
    free(frame);
    free(name);
}

static int print_event(struct esk_session *session, struct esk_slice json, uint64_t *left) {
    const struct esk_arguments *arguments = session->arguments;
    struct esk_json_value event;
    struct esk_error error;
    if (esk_json_document_parse(session->document, json, &event, &error) != ESK_OK) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "an event of the broker's trace is not valid JSON: %s", error.text);
    }
    if (is_of_type(&event, "skipped")) {
        return esk_print_error(
            ESK_EXIT_DONE, "%" PRIu64 " requests were skipped; narrow the trace, or raise --rate",
            esk_json_field_number(&event, "count"));
    }
    --*left;
    if (session->is_json) {
        esk_buffer_append(&session->out, json.data, json.size);
        esk_buffer_u8(&session->out, '\n');
        return esk_session_flush(session);
    }
    append_headline(&session->out, &event);
    int code = esk_session_flush(session);
    if (code == ESK_EXIT_DONE && !esk_arguments_given(arguments, "brief")) {
        print_tree(&event, esk_arguments_given(arguments, "full") ? ESK_ATLAS_VALUE_CHARS_FULL
                                                                  : ESK_ATLAS_VALUE_CHARS);
    }
    return code;
}

/* Prints the complete lines in `body` and removes them. The body must be followed by JSON
 * padding. */
static int print_lines(struct esk_session *session, struct esk_buffer *body, uint64_t *left) {
    const uint8_t *line = body->data;
    const uint8_t *end = body->data + body->size;
    const uint8_t *feed;
    int code = ESK_EXIT_DONE;
    while (code == ESK_EXIT_DONE && *left > 0 &&
           (feed = memchr(line, '\n', (size_t)(end - line)))) {
        if (memcmp(line, DATA, strlen(DATA)) == 0) {
            line += strlen(DATA);
            code = print_event(session, esk_slice(line, (size_t)(feed - line)), left);
        }
        line = feed + 1;
    }
    body->size = (size_t)(end - line);
    memmove(body->data, line, body->size);
    return code;
}

static enum esk_err request_trace(struct esk_session *session, struct esk_error *error) {
    static const char *const filters[] = {"api", "client", "topic"};
    struct esk_buffer path = {0};
    esk_buffer_format(&path, "/kafka/trace?rate=%" PRIu64,
                      esk_arguments_number(session->arguments, "rate"));
    for (size_t i = 0; i < countof(filters); i++) {
        if (esk_arguments_given(session->arguments, filters[i])) {
            esk_buffer_format(&path, "&%s=", filters[i]);
            esk_http_append_encoded(&path, esk_arguments_text(session->arguments, filters[i]));
        }
    }
    esk_buffer_u8(&path, 0);
    enum esk_err err = esk_http_client_send(&session->client, "GET", (const char *)path.data,
                                            esk_slice(nullptr, 0), error);
    esk_buffer_fini(&path);
    return err;
}

int esk_kafka_trace(struct esk_session *session) {
    struct esk_http_answer *answer = &session->client.answer;
    struct esk_error error;
    struct esk_json_value root;
    uint64_t left = esk_arguments_given(session->arguments, "max")
                        ? esk_arguments_number(session->arguments, "max")
                        : UINT64_MAX;
    enum esk_err err = request_trace(session, &error);
    for (err = err ? err : ESK_ERR_AGAIN; err == ESK_ERR_AGAIN;) {
        err =
            esk_http_client_pull(&session->client, session->client.timeout_ms + SILENCE_MS, &error);
        memset(esk_buffer_grow(&answer->body, ESK_JSON_PADDING), 0, ESK_JSON_PADDING);
        if (answer->status != 200) {
            continue;
        }
        if (!session->was_reached) {
            session->was_reached = true;
            (void)esk_print_error(0, "tracing Kafka's clients; Ctrl-C ends it");
        }
        int code = print_lines(session, &answer->body, &left);
        if (code != ESK_EXIT_DONE || left == 0) {
            return code;
        }
    }
    if (err != ESK_OK) {
        return esk_session_print_error(session, err, &error);
    }
    return answer->status == 200
               ? esk_print_error(
                     ESK_EXIT_FAILED,
                     "the broker ended the trace; run the command again to continue tracing")
               : esk_session_read(session, answer, &root);
}
