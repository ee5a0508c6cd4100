/* SPDX-License-Identifier: Apache-2.0 */
/* The requests of esk produce, and what is known of them. A signal may end the process at any time,
 * so what there is to say of it is kept ready. */
#include "esk/binary.h"
#include "esk/interrupt.h"
#include "esk/produce_private.h"
#include "model/limits.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define NAME_BYTES 104 /* of a file, with what follows; longer ones are cut */
#define LINES_TEXT_BYTES 320

void eski_produce_show_progress(const struct eski_producing *producing, bool is_last) {
    if (!producing->session->shows_progress || isatty(STDIN_FILENO)) {
        return; /* who types sees it among the lines */
    }
    if (is_last) {
        fputs("\r\x1b[K", stderr);
    } else {
        fprintf(stderr, "\r%" PRIu64 " record%s", producing->records,
                producing->records == 1 ? "" : "s");
    }
}

/* --- lines, for people --- */

/* Of standard input alone the name says nothing. */
static const char *name_of(const struct eski_place *place, const char *behind, char *text,
                           size_t size) {
    if (strcmp(place->name, "standard input") == 0) {
        return "";
    }
    snprintf(text, size, "%.100s%s", place->name, behind);
    return text;
}

/* "events.txt, lines 3 to 5" */
static void describe_lines(const struct eski_place *first, const struct eski_place *last,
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

/* "12 records were written, up to events.txt, line 12" */
static void describe_done(const struct eski_producing *producing, char *text, size_t size) {
    char place[LINES_TEXT_BYTES] = "";
    if (producing->done.name) {
        describe_lines(&producing->done, &producing->done, place);
    }
    snprintf(text, size, "%" PRIu64 " record%s written%s%s", producing->records,
             producing->records == 1 ? " was" : "s were", *place ? ", up to " : "", place);
}

void eski_produce_say_how_far(const struct eski_producing *producing) {
    char done[LINES_TEXT_BYTES * 2];
    describe_done(producing, done, sizeof(done));
    (void)esk_complain(0, "interrupted: %s; nothing behind that was sent", done);
}

/* Leaves the same for a signal that does not wait. */
static void prepare_to_end(const struct eski_producing *producing, bool is_out) {
    char done[LINES_TEXT_BYTES * 2];
    char lines[LINES_TEXT_BYTES] = "";
    describe_done(producing, done, sizeof(done));
    if (is_out) {
        describe_lines(&producing->first, &producing->last, lines);
    }
    esk_interrupt_say("esk: interrupted: %s; %s%s\n", done, is_out ? lines : "nothing behind that",
                      is_out ? " may have been written or not" : " was sent");
}

/* --- requests --- */

static void count_result(struct eski_producing *producing, uint64_t partition, uint64_t offset) {
    if (partition < ESK_TOPIC_PARTITIONS_MAX) {
        struct eski_destination *destination = &producing->destinations[partition];
        if (destination->records++ == 0) {
            destination->first_offset = offset;
        }
        destination->last_offset = offset;
    }
}

static void count_request(struct eski_producing *producing) {
    producing->records += producing->request.record_count;
    producing->requests++;
    eski_produce_show_progress(producing, false);
}

static int send_binary(struct eski_producing *producing) {
    const struct esk_produce_request *request = &producing->request;
    size_t count = request->record_count;
    struct esk_client_record *records = esk_alloc_zeroed(count, sizeof(*records));
    struct esk_client_written *written = esk_alloc_zeroed(count, sizeof(*written));
    struct esk_client_error error;
    for (size_t i = 0; i < count; i++) {
        const struct esk_input_record *record = &request->records[i];
        const uint8_t *bytes = request->bytes.size ? request->bytes.data : (const uint8_t *)"";
        const uint8_t *at = bytes + record->begin;
        records[i] = (struct esk_client_record){
            .key = !record->has_key   ? NULL
                   : record->key_size ? at
                                      : (const uint8_t *)"",
            .key_size = record->key_size,
            .value = at + record->key_size,
            .value_size = record->value_size,
            .partition =
                request->partition < 0 ? ESK_CLIENT_PARTITION_ANY : (int32_t)request->partition,
            .sequence = ESK_CLIENT_SEQUENCE_NONE,
        };
    }
    const char *topic = producing->session->arguments->arguments[0];
    int code = ESK_EXIT_DONE;
    if (esk_client_produce(producing->binary, topic, records, count, written, &error) !=
        ESK_CLIENT_OK) {
        code = esk_binary_complain(producing->session, &error);
    }
    for (size_t i = 0; i < count && code == ESK_EXIT_DONE; i++) {
        count_result(producing, written[i].partition, written[i].offset);
    }
    if (code == ESK_EXIT_DONE) {
        count_request(producing);
    }
    free(records);
    free(written);
    return code;
}

static int count_results(struct eski_producing *producing, const struct esk_json_value *root) {
    struct esk_json_value results;
    struct esk_json_value result;
    size_t expected = producing->request.record_count;
    bool is_found = esk_json_find(root, "results", &results) && results.type == ESK_JSON_ARRAY;
    if (!is_found || esk_json_count(&results) != expected) {
        return esk_complain(ESK_EXIT_FAILED, "the broker's answer has not one result a record");
    }
    struct esk_json_iterator each = esk_json_each(&results);
    while (esk_json_next_element(&each, &result)) {
        count_result(producing, esk_json_field_number(&result, "partition"),
                     esk_json_field_number(&result, "offset"));
    }
    count_request(producing);
    return ESK_EXIT_DONE;
}

static int send_http(struct eski_producing *producing) {
    struct esk_json_value root;
    int code = esk_session_call(producing->session, "POST", producing->path,
                                esk_produce_request_body(&producing->request), &root);
    return code == ESK_EXIT_DONE ? count_results(producing, &root) : code;
}

int eski_produce_send(struct eski_producing *producing) {
    size_t count = producing->request.record_count;
    if (count == 0) {
        return ESK_EXIT_DONE;
    }
    prepare_to_end(producing, true);
    int code = producing->binary ? send_binary(producing) : send_http(producing);
    if (code != ESK_EXIT_DONE) {
        char lines[LINES_TEXT_BYTES];
        describe_lines(&producing->first, &producing->last, lines);
        return esk_complain(code, "%s %s not acknowledged, and those behind %s were not sent",
                            lines, count == 1 ? "was" : "were", count == 1 ? "it" : "them");
    }
    producing->done = producing->last;
    prepare_to_end(producing, false);
    esk_produce_request_clear(&producing->request);
    return ESK_EXIT_DONE;
}
