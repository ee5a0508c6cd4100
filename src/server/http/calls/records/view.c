/* SPDX-License-Identifier: Apache-2.0 */
/* Renders a record for people to read. Each key, value and header is cut to a preview and has its
 * own encoding field, so a large or binary record cannot hide the other records. */
#include "server/http/calls/records/records_private.h"

#include "base/min_max.h"
#include "model/limits.h"
#include "model/names.h"

#define RECORDS_MAX 1000
/* Each header counts this many bytes against preview_bytes, in addition to its contents. */
#define HEADER_BYTES_LEAST 16

/* --- Query parameters of the routes that browse records --- */

enum {
    PARTITION,
    OFFSET,
    TIMESTAMP,
    ORDER,
    PARTIAL,
    KEY,
    INTEGER_KEY,
    CONTAINS,
    WHERE,
    HEADER,
    IGNORE_CASE,
    UNTIL,
    CHECK,
    MAX_RECORDS,
    PREVIEW,
    DECODE,
    ENCODING,
    UNIONS,
    ISOLATION,
    NEXT,
    LAST_EVENT,
    COUNT
};

/* Reads a parameter with two allowed values. *is_second is unchanged if the parameter is absent. */
static enum esk_err read_choice(const struct esk_query_parameter *given, const char *first,
                                const char *second, bool *is_second, struct esk_error *error) {
    if (!given->is_given) {
        return ESK_OK;
    }
    *is_second = esk_slice_equal(given->text, esk_slice_text(second));
    return *is_second || esk_slice_equal(given->text, esk_slice_text(first))
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "%s must be %s or %s", given->name, first,
                          second);
}

static enum esk_err read_encoding(const struct esk_query_parameter *given, const char *plain,
                                  struct eski_record_view *view, struct esk_error *error) {
    if (!given->is_given) {
        return ESK_OK;
    }
    view->is_base64 = esk_slice_equal(given->text, esk_slice_text("base64"));
    view->decoder.prefers_text = esk_slice_equal(given->text, esk_slice_text("schema_text"));
    view->decoder.is_plain_json = esk_slice_equal(given->text, esk_slice_text("json"));
    view->decodes = view->decoder.prefers_text || view->decoder.is_plain_json ||
                    esk_slice_equal(given->text, esk_slice_text("schema"));
    return view->is_base64 || view->decodes || esk_slice_equal(given->text, esk_slice_text(plain))
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "%s must be %s, base64, json or schema",
                          given->name, plain);
}

/* Reads the parameters whose values are words from a fixed list. */
static enum esk_err read_choices(const struct esk_query_parameter given[COUNT],
                                 struct eski_record_view *view, struct esk_error *error) {
    struct esk_browse *browse = &view->browse;
    enum esk_err err = read_choice(&given[ORDER], "oldest", "newest", &browse->newest_first, error);
    if (err == ESK_OK) {
        err = read_encoding(&given[ENCODING], "utf8", view, error);
    }
    if (err == ESK_OK) {
        err = read_encoding(&given[DECODE], "auto", view, error);
    }
    if (err == ESK_OK) {
        err = eski_decoder_read_unions(&view->decoder, &given[UNIONS], error);
    }
    if (err == ESK_OK) {
        err = esk_isolation_read(&given[ISOLATION], &browse->shows_uncommitted, error);
    }
    if (err == ESK_OK) {
        err = read_choice(&given[CHECK], "none", "schema", &view->checks, error);
    }
    view->ignores_case = given[IGNORE_CASE].number != 0;
    browse->is_partial = given[PARTIAL].number != 0;
    return err;
}

enum esk_err eski_record_view_read(struct esk_request *request, struct eski_record_view *view,
                                   struct esk_error *error) {
    struct esk_browse *browse = &view->browse;
    struct esk_query_parameter given[COUNT] = {
        [PARTITION] = {.name = "partition", .high = INT32_MAX, .number = -1},
        [OFFSET] = {.name = "offset", .high = INT64_MAX, .number = -1},
        [TIMESTAMP] = {.name = "timestamp_ms", .high = INT64_MAX - 1, .number = -1},
        [ORDER] = {.name = "order", .is_text = true},
        [PARTIAL] = {.name = "partial", .is_flag = true},
        [KEY] = {.name = "key", .is_text = true, .may_repeat = true},
        [INTEGER_KEY] = {.name = "integer_key", .is_text = true, .may_repeat = true},
        [CONTAINS] = {.name = "contains", .is_text = true, .may_repeat = true},
        [WHERE] = {.name = "where", .is_text = true, .may_repeat = true},
        [HEADER] = {.name = "header", .is_text = true, .may_repeat = true},
        [IGNORE_CASE] = {.name = "ignore_case", .is_flag = true, .number = view->ignores_case},
        [UNTIL] = {.name = "until_offset", .high = INT64_MAX},
        [CHECK] = {.name = "check", .is_text = true},
        [MAX_RECORDS] = {.name = "max_records",
                         .low = 1,
                         .high = INT64_MAX,
                         .number = browse->records_max},
        [PREVIEW] = {.name = "preview_bytes",
                     .high = ESK_PREVIEW_WHOLE,
                     .number = (int64_t)view->preview_bytes},
        [DECODE] = {.name = "decode", .is_text = true},
        /* The consume route's name for "decode". */
        [ENCODING] = {.name = "encoding", .is_text = true},
        [UNIONS] = {.name = "unions", .is_text = true},
        [ISOLATION] = {.name = "isolation", .is_text = true},
        [NEXT] = {.name = "next", .is_text = true},
        [LAST_EVENT] = {.name = "lastEventId", .is_text = true}, /* Only a tail takes it. */
    };
    enum esk_err err = esk_request_topic(request, error);
    if (err == ESK_OK) {
        err = esk_query_read(request, given, COUNT, error);
    }
    if (err == ESK_OK) {
        err = read_choices(given, view, error);
    }
    if (err == ESK_OK && given[OFFSET].is_given && given[TIMESTAMP].is_given) {
        err = esk_fail(error, ESK_ERR_INVALID, "give offset or timestamp_ms, not both");
    }
    int64_t records_max = given[MAX_RECORDS].number;
    browse->topic = request->parameters[0];
    browse->caller = &request->caller;
    browse->partition = (int32_t)given[PARTITION].number;
    browse->offset = given[OFFSET].number;
    browse->timestamp_ms = given[TIMESTAMP].number;
    browse->has_until = given[UNTIL].is_given;
    browse->until_offset = (uint64_t)given[UNTIL].number;
    browse->cursor = given[NEXT].text;
    browse->records_max = records_max < RECORDS_MAX ? (uint32_t)records_max : RECORDS_MAX;
    view->preview_bytes =
        given[PREVIEW].number == ESK_PREVIEW_WHOLE ? UINT64_MAX : (uint64_t)given[PREVIEW].number;
    if (err != ESK_OK) {
        return err;
    }
    return eski_record_view_search(request, view, error);
}

void eski_record_view_refuse(struct esk_request *request, const struct eski_record_view *view,
                             enum esk_err err) {
    request->response.retry_after_s = err == ESK_ERR_THROTTLED ? view->browse.retry_after_s : 0;
    esk_respond_error(request, err, &view->browse.error);
}

void eski_record_view_fini(struct eski_record_view *view) {
    esk_buffer_fini(&view->browse.records);
    esk_reservation_release(&view->browse.memory);
    esk_buffer_fini(&view->browse.next);
    esk_buffer_fini(&view->browse.unavailable);
    esk_buffer_fini(&view->deferred);
    eski_record_view_clear(view);
}

void eski_record_view_clear(struct eski_record_view *view) {
    eski_decoder_clear(&view->decoder);
    eski_record_view_clear_search(view);
    esk_schema_validator_release(view->validator);
    view->validator = nullptr;
}

/* --- Rendering a record as JSON --- */

struct part_names {
    const char *bytes, *encoding, *size;
};
static const struct part_names key_names = {"key", "key_encoding", "key_bytes"};
static const struct part_names name_names = {"name", "name_encoding", "name_bytes"};
static const struct part_names value_names = {"value", "value_encoding", "value_bytes"};

/* Writes a preview with its encoding and full size, and returns the number of bytes shown. Text is
 * cut at a character boundary. */
static size_t write_part(struct esk_json_writer *writer, const struct eski_record_view *view,
                         const struct part_names *names, struct esk_slice whole) {
    struct esk_slice shown = whole;
    shown.size = ESK_MIN(whole.size, view->preview_bytes);
    bool is_text = !view->is_base64 && (whole.size == 0 || esk_utf8_valid(whole));
    esk_json_write_key(writer, names->bytes);
    if (is_text) {
        shown.size = shown.size < whole.size ? esk_utf8_valid_size(shown) : shown.size;
        esk_json_write_string(writer, shown);
    } else {
        esk_json_write_base64(writer, shown);
    }
    esk_json_add_text(writer, names->encoding, is_text ? "utf8" : "base64");
    esk_json_add_uint64(writer, names->size, whole.size);
    return shown.size;
}

static void write_headers(struct esk_json_writer *writer, const struct eski_record_view *view,
                          struct esk_record record) {
    struct esk_record_header header;
    esk_json_add_uint64(writer, "header_count", (uint64_t)record.header_count);
    esk_json_write_key(writer, "headers");
    esk_json_open_array(writer);
    for (uint64_t shown = 0;
         shown < view->preview_bytes && esk_record_header_next(&record, &header);
         shown += HEADER_BYTES_LEAST) {
        esk_json_open_object(writer);
        shown += write_part(writer, view, &name_names, header.name);
        shown += write_part(writer, view, &value_names, header.value);
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
}

void eski_record_view_render(const struct esk_browse *browse, const struct esk_consume_walk *walk,
                             struct esk_buffer *out) {
    struct eski_record_view *view = ESK_CONTAINER(browse, struct eski_record_view, browse);
    struct esk_json_writer writer = esk_json_writer(out);
    esk_json_open_object(&writer);
    esk_json_add_uint64(&writer, "partition", walk->consume->partition);
    esk_json_add_uint64(&writer, "offset", walk->record_offset);
    esk_json_write_key(&writer, "timestamp_ms");
    esk_json_write_int64(&writer, esk_record_timestamp_ms(&walk->batch, &walk->record));
    esk_json_add_uint64(&writer, "size_bytes", esk_record_size(&walk->record));
    if (view->keys != nullptr) {
        esk_json_write_key(&writer, "key_index");
        esk_json_write_int64(&writer, eski_record_view_find_key(view, &walk->record));
    }
    const bool of_key = true, of_value = false;
    if (view->decodes) {
        eski_record_view_write_decoded(view, &writer, esk_schema_part_of(&walk->record, of_key));
        eski_record_view_write_decoded(view, &writer, esk_schema_part_of(&walk->record, of_value));
    } else {
        write_part(&writer, view, &key_names, walk->record.key);
        write_part(&writer, view, &value_names, walk->record.value);
    }
    if (esk_record_keeps_empty(&walk->record)) {
        esk_json_write_key(&writer, "keep_empty");
        esk_json_write_bool(&writer, true);
    }
    if (view->validator != nullptr) {
        eski_record_view_check(view, &writer, esk_schema_part_of(&walk->record, of_key));
        eski_record_view_check(view, &writer, esk_schema_part_of(&walk->record, of_value));
    }
    write_headers(&writer, view, walk->record);
    esk_json_close_object(&writer);
}
