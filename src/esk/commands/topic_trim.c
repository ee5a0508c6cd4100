/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk topic trim`. A dry run settles the extent before the confirmation, and a second
 * request deletes it. So the command can name the extent even if that request gets no response. */
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/output/listing.h"
#include "esk/output/terminal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* Translates --before into the start of the request body and of the confirmation prompt. Returns
 * false unless `before` is "end", an offset or a time. */
static bool describe_position(const char *before, struct esk_buffer *body,
                              struct esk_buffer *question) {
    char timestamp[ESK_TIMESTAMP_TEXT_BYTES];
    uint64_t offset;
    int64_t time_ms;
    if (strcmp(before, "end") == 0) {
        esk_buffer_append_text(body, "{\"all\":true");
        esk_buffer_append_text(question, "Delete all records");
    } else if (esk_number_read(before, ESK_TOOL_INTEGER, &offset)) {
        esk_buffer_format(body, "{\"offset\":%" PRIu64, offset);
        esk_buffer_format(question, "Delete the records before offset %" PRIu64, offset);
    } else if (esk_timestamp_read(before, esk_now_ms(), &time_ms)) {
        esk_buffer_format(body, "{\"timestamp_ms\":%" PRId64, time_ms);
        esk_buffer_format(question, "Delete the records before %s",
                          esk_timestamp_text(time_ms, timestamp));
    } else {
        return false;
    }
    return true;
}

static int print_ranges(struct esk_session *session, const struct esk_json_value *root) {
    static const struct esk_column columns[] = {
        {.head = ">PARTITION", .field = "partition"},
        {.head = ">START", .field = "start_offset"},
        {.head = ">END", .field = "high_watermark"},
        {0},
    };
    if (session->is_json) {
        return esk_session_print_answer(session);
    }
    esk_listing_table(&session->out, root, "partitions", columns);
    const struct esk_slice extent = esk_json_field_text(root, "extent");
    if (extent.size > 0) {
        esk_buffer_format(&session->out,
                          "\nNothing was deleted. To delete these records, use --extent %.*s\n",
                          (int)extent.size, (const char *)extent.data);
    }
    return esk_session_flush(session);
}

static int confirm_and_send(struct esk_session *session, const char *path, const char *question,
                            struct esk_slice body) {
    struct esk_json_value root;
    int code = esk_confirm(session, question);
    if (code == ESK_EXIT_DONE) {
        code = esk_session_call(session, "POST", path, body, &root);
    }
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    return print_ranges(session, &root);
}

static int delete_extent(struct esk_session *session, const char *path, const char *question,
                         const char *extent) {
    struct esk_buffer body = {0};
    struct esk_json_writer writer = esk_json_writer(&body);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "extent");
    esk_json_write_text(&writer, extent);
    esk_json_close_object(&writer);
    int code = confirm_and_send(session, path, question, esk_buffer_slice(&body));
    if (session->is_unreachable || session->client.answer.status >= 500) {
        esk_print_error(code,
                        "to finish this trim and keep all newer records, run: esk topic trim %s "
                        "--extent %s",
                        session->arguments->arguments[0], extent);
    }
    esk_buffer_fini(&body);
    return code;
}

/* `body` lacks its closing brace. */
static int settle_and_delete(struct esk_session *session, const char *path, const char *question,
                             struct esk_buffer *body) {
    const bool is_dry_run = esk_arguments_given(session->arguments, "dry-run");
    struct esk_json_value root;
    esk_buffer_append_text(body, ",\"dry_run\":true}");
    int code = esk_session_exchange(session, "POST", path, esk_buffer_slice(body));
    if (code == ESK_EXIT_DONE) {
        code = esk_session_read(session, &session->client.answer, &root);
    }
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    if (is_dry_run) {
        return print_ranges(session, &root);
    }
    const struct esk_slice found = esk_json_field_text(&root, "extent");
    struct esk_buffer extent = {0};
    esk_buffer_append(&extent, found.data, found.size);
    esk_buffer_u8(&extent, '\0');
    code = delete_extent(session, path, question, (const char *)extent.data);
    esk_buffer_fini(&extent);
    return code;
}

static int trim_before(struct esk_session *session, const char *path) {
    const struct esk_arguments *arguments = session->arguments;
    const char *topic = arguments->arguments[0];
    struct esk_buffer body = {0}, question = {0};
    const char *before = esk_arguments_text(arguments, "before");
    if (!before || !describe_position(before, &body, &question)) {
        return esk_print_error(
            ESK_EXIT_USAGE,
            "--before must be an offset, end, or a time such as @2026-12-24T08:00 or @-1h%s",
            before ? esk_timestamp_hint(before) : "");
    }
    if (esk_arguments_given(arguments, "partition")) {
        uint64_t partition = esk_arguments_number(arguments, "partition");
        esk_buffer_format(&body, ",\"partition\":%" PRIu64, partition);
        esk_buffer_format(&question, " in partition %" PRIu64 " of %s?", partition, topic);
    } else {
        esk_buffer_format(&question, " in all partitions of %s?", topic);
    }
    esk_buffer_u8(&question, '\0');
    int code = settle_and_delete(session, path, (const char *)question.data, &body);
    esk_buffer_fini(&body);
    esk_buffer_fini(&question);
    return code;
}

int esk_topic_trim(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    const char *extent = esk_arguments_text(arguments, "extent");
    char *path = esk_path("/topics/", arguments->arguments[0], "/trim");
    int code;
    if (extent == nullptr) {
        code = trim_before(session, path);
    } else if (esk_arguments_given(arguments, "before") ||
               esk_arguments_given(arguments, "partition") ||
               esk_arguments_given(arguments, "dry-run")) {
        code = esk_print_error(ESK_EXIT_USAGE, "--extent already names the partitions and offsets; "
                                               "leave out --before, --partition and --dry-run");
    } else {
        code = delete_extent(session, path, "Delete the records of this extent?", extent);
    }
    free(path);
    return code;
}
