/* SPDX-License-Identifier: Apache-2.0 */
/* Serves the atlas, the reference of Kafka's wire format, at /kafka, and the decoder that its page
 * calls. Each page is rendered on the helper thread for each request, and is not cached.
 * ESKI_PAGE_POLICY restricts a page to this broker. */
#include "server/http/calls/api_status.h"
#include "server/http/calls/calls_private.h"

#include "atlas/capture.h"
#include "atlas/hex.h"
#include "atlas/page.h"
#include "atlas/row.h"
#include "atlas/site.h"
#include "atlas/tree.h"
#include "wire/json/base64.h"

#include <stdlib.h>

#define PAGE_BYTES (1u << 20) /* An upper bound for the size of the atlas's largest web page. */
#define INPUT_BYTES_MAX 65536
/* The decoder adds no more messages once its output exceeds this size. Each one-byte value of the
 * input yields about 200 bytes. */
#define ANSWER_BYTES_MAX (32u << 20)

struct atlas_call {
    struct esk_request *request;
    char *bytes; /* Hex or base64. All these strings are in the request's arena. */
    char *type;  /* nullptr to detect the message type from the bytes or their caption. */
    char *name;
    int version;
    bool is_hex;
    bool is_found; /* The requested page exists. */
};

static struct esk_executor *loop_of(const struct esk_request *request) {
    return &esk_broker_shard_loop(request->broker)->executor;
}

static void to_helper(struct esk_request *request, void (*run)(struct esk_mail *mail)) {
    request->mail.run = run;
    esk_request_to_helper(request, ESK_WORK_ADMIN, &request->mail);
}

/* --- Serving the atlas's pages --- */

/* Redirects to /kafka/, because the pages' links are relative to that path. */
void eski_atlas_root_run(struct esk_request *request) {
    request->response.more = "\r\nLocation: /kafka/";
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_close_object(&writer);
    esk_respond(request, 308);
}

static void page_made(struct esk_mail *mail) {
    struct esk_request *request = ESK_CONTAINER(mail, struct esk_request, mail);
    struct atlas_call *call = esk_request_call(request, sizeof *call);
    if (!call->is_found) {
        request->response.content_type = nullptr;
        esk_respond_error_text(request, ESK_ERR_NOT_FOUND, "no such path");
        return;
    }
    request->response.more = ESKI_PAGE_POLICY;
    esk_respond(request, 200);
}

static void make_page(struct esk_mail *mail) {
    struct esk_request *request = ESK_CONTAINER(mail, struct esk_request, mail);
    struct atlas_call *call = esk_request_call(request, sizeof *call);
    struct esk_atlas_sink sink;
    esk_atlas_sink_init(&sink, nullptr);
    call->is_found = esk_atlas_file(request->parameters[0], &sink, &request->response.content_type);
    (void)esk_respond_begin(request);
    esk_buffer_append(&request->text, sink.buffer.data, sink.buffer.size);
    esk_atlas_sink_fini(&sink);
    request->mail.run = page_made;
    esk_post(loop_of(request), &request->mail);
}

void eski_atlas_page_run(struct esk_request *request) {
    if (esk_request_charge(request, 2 * PAGE_BYTES)) {
        to_helper(request, make_page);
    }
}

/* --- Decoding Kafka messages for the atlas --- */

enum esk_err eski_atlas_decode_prepare(struct esk_request *request, struct esk_error *error) {
    struct atlas_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_atlas_decode *input = esk_input_atlas_decode(request);
    if (input->has_hex == input->has_base64) {
        return esk_fail(error, ESK_ERR_INVALID, "one of hex and base64 is required");
    }
    if (input->has_type && (!input->has_name || !input->has_version)) {
        return esk_fail(error, ESK_ERR_INVALID, "name and version are required with type");
    }
    call->is_hex = input->has_hex;
    call->bytes = esk_arena_text(&request->arena, input->has_hex ? input->hex : input->base64);
    if (input->has_type) {
        call->type = esk_arena_text(&request->arena, input->type);
        call->name = esk_arena_text(&request->arena, input->name);
        call->version = (int)input->version;
    }
    return call->bytes == nullptr || (input->has_type && (!call->type || !call->name))
               ? esk_request_out_of_memory(error)
               : ESK_OK;
}

static enum esk_err read_hex(const char *text, struct esk_buffer *bytes, struct esk_error *error) {
    struct esk_hex_problem problem;
    if (esk_hex_read(esk_slice(text, strlen(text)), INPUT_BYTES_MAX, bytes, &problem)) {
        return ESK_OK;
    }
    if (problem.is_long) {
        return esk_fail(error, ESK_ERR_TOO_LARGE, "the input to decode is over %d bytes",
                        INPUT_BYTES_MAX);
    }
    return problem.is_digits
               ? esk_fail(error, ESK_ERR_INVALID, "hex is invalid after byte %zu", problem.byte)
               : esk_fail(error, ESK_ERR_INVALID, "hex: %s", problem.text);
}

static enum esk_err read_base64(const char *text, struct esk_buffer *bytes,
                                struct esk_error *error) {
    size_t size = strlen(text);
    uint8_t *room = esk_buffer_grow(bytes, esk_base64_decoded_max(size) + 1);
    if (!esk_base64_decode(esk_slice(text, size), room, &bytes->size)) {
        return esk_fail(error, ESK_ERR_INVALID, "the field base64 is not valid base64");
    }
    return bytes->size <= INPUT_BYTES_MAX
               ? ESK_OK
               : esk_fail(error, ESK_ERR_TOO_LARGE, "the input to decode is over %d bytes",
                          INPUT_BYTES_MAX);
}

struct output {
    struct esk_json_writer messages;
    struct esk_buffer notes;
};

static void write_sink(struct esk_json_writer *writer, struct esk_atlas_sink *sink) {
    esk_buffer_u8(&sink->buffer, '\0');
    esk_json_write_text(writer, (const char *)sink->buffer.data);
    sink->buffer.size = 0;
}

static void write_lines(struct esk_json_writer *writer, struct esk_atlas_sink *sink) {
    char *save = nullptr;
    esk_buffer_u8(&sink->buffer, '\0');
    esk_json_open_array(writer);
    for (char *line = strtok_r((char *)sink->buffer.data, "\n", &save); line != nullptr;
         line = strtok_r(nullptr, "\n", &save)) {
        esk_json_write_text(writer, line);
    }
    esk_json_close_array(writer);
}

static void on_message(void *context, const struct esk_atlas_input *input) {
    struct output *output = context;
    struct esk_json_writer *writer = &output->messages;
    struct esk_atlas_problem problem;
    struct esk_atlas_sink sink;
    char title[200];
    if (writer->buffer->size > ANSWER_BYTES_MAX) {
        return;
    }
    esk_atlas_sink_init(&sink, nullptr);
    esk_atlas_input_title(input, title, sizeof title);
    esk_json_open_object(writer);
    esk_json_write_key(writer, "title");
    esk_json_write_text(writer, title);
    esk_json_write_key(writer, "bytes");
    esk_json_write_uint64(writer, input->bytes.size);
    esk_json_write_key(writer, "tree");
    bool is_legal = esk_atlas_tree(input, ESK_ATLAS_VALUE_CHARS, &sink, &problem);
    write_sink(writer, &sink);
    esk_json_write_key(writer, "warnings");
    esk_atlas_warnings(input, "", &sink);
    write_lines(writer, &sink);
    esk_json_write_key(writer, "error");
    if (is_legal) {
        esk_json_write_null(writer);
    } else {
        esk_json_open_object(writer);
        esk_json_write_key(writer, "offset");
        esk_json_write_uint64(writer, problem.offset);
        esk_json_write_key(writer, "text");
        esk_json_write_text(writer, problem.text);
        esk_json_close_object(writer);
    }
    esk_json_close_object(writer);
    esk_atlas_sink_fini(&sink);
}

static void on_note(void *context, const char *text, bool) {
    struct output *output = context;
    struct esk_json_writer notes = esk_json_writer(&output->notes);
    if (output->notes.size < ANSWER_BYTES_MAX) {
        notes.comma = output->notes.size > 0;
        esk_json_write_text(&notes, text);
    }
}

static enum esk_err decode_bytes(struct esk_request *request, struct esk_buffer *bytes,
                                 struct output *output, struct esk_error *error) {
    struct atlas_call *call = esk_request_call(request, sizeof *call);
    struct esk_capture_visitor visitor = {
        .context = output, .message = on_message, .note = on_note};
    struct esk_atlas_problem problem;
    struct esk_atlas_input input;
    struct esk_hex_caption caption = {};
    if (call->is_hex) {
        esk_hex_read_caption(esk_slice_text(call->bytes), &caption);
    }
    if (call->type == nullptr && caption.type == nullptr) {
        struct esk_slice all = esk_buffer_slice(bytes);
        if (esk_capture_is(all)) {
            esk_capture_walk(all, &visitor);
        } else {
            esk_capture_requests(all, &visitor);
        }
        return ESK_OK;
    }
    if (call->type != nullptr
            ? !esk_atlas_input_named(&input, call->type, call->name, call->version, &problem)
            : !esk_atlas_input_named(&input, caption.type, caption.name, caption.version,
                                     &problem)) {
        return esk_fail(error, ESK_ERR_INVALID, "%s", problem.text);
    }
    if (esk_capture_is(esk_buffer_slice(bytes))) {
        esk_capture_payload(bytes);
    }
    input.bytes = esk_buffer_slice(bytes);
    esk_atlas_input_resolve_version(&input);
    on_message(output, &input);
    return ESK_OK;
}

static enum esk_err decode(struct esk_request *request, struct output *output,
                           struct esk_error *error) {
    struct atlas_call *call = esk_request_call(request, sizeof *call);
    struct esk_buffer bytes;
    esk_buffer_init(&bytes);
    enum esk_err err = call->is_hex ? read_hex(call->bytes, &bytes, error)
                                    : read_base64(call->bytes, &bytes, error);
    if (err == ESK_OK) {
        err = decode_bytes(request, &bytes, output, error);
    }
    esk_buffer_fini(&bytes);
    return err;
}

static void decoded(struct esk_mail *mail) {
    struct esk_request *request = ESK_CONTAINER(mail, struct esk_request, mail);
    if (request->read_result) {
        esk_respond_error(request, request->read_result, &request->error);
    } else {
        esk_respond(request, 200);
    }
}

static void decode_here(struct esk_mail *mail) {
    struct esk_request *request = ESK_CONTAINER(mail, struct esk_request, mail);
    struct output output = {.messages = esk_respond_begin(request)};
    struct esk_json_writer *writer = &output.messages;
    esk_buffer_init(&output.notes);
    esk_json_open_object(writer);
    esk_json_write_key(writer, "messages");
    esk_json_open_array(writer);
    request->error.text[0] = '\0';
    request->read_result = decode(request, &output, &request->error);
    esk_json_close_array(writer);
    esk_json_write_key(writer, "notes");
    esk_json_open_array(writer);
    if (output.notes.size > 0) {
        esk_json_write_raw(writer, esk_buffer_slice(&output.notes));
    }
    esk_json_close_array(writer);
    esk_json_close_object(writer);
    esk_buffer_fini(&output.notes);
    request->mail.run = decoded;
    esk_post(loop_of(request), &request->mail);
}

void eski_atlas_decode_run(struct esk_request *request) {
    if (esk_request_charge(request, 2 * ANSWER_BYTES_MAX)) {
        to_helper(request, decode_here);
    }
}
