/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk topic trim`. A dry run settles the extent before the confirmation, and a second
 * request deletes it. So the command can name the extent even if that request gets no response. */
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/output/terminal.h"

#include <inttypes.h>
#include <string.h>

/* Translates --before into a field of the request and the start of the question. Returns false
 * unless `before` is "end", an offset or a time. */
static bool add_position(struct esk_session *session, const char *before,
                         struct esk_buffer *question) {
    char timestamp[ESK_TIMESTAMP_TEXT_BYTES];
    uint64_t offset;
    int64_t time_ms;
    if (strcmp(before, "end") == 0) {
        esk_call_add_flag(session, "all", true);
        esk_buffer_append_text(question, "Delete all records");
    } else if (esk_number_read(before, ESK_TOOL_INTEGER, &offset)) {
        esk_call_add_number(session, "offset", offset);
        esk_buffer_format(question, "Delete the records before offset %" PRIu64, offset);
    } else if (esk_timestamp_read(before, esk_now_ms(), &time_ms)) {
        esk_json_write_int64(esk_call_open_field(session, "timestamp_ms"), time_ms);
        esk_buffer_format(question, "Delete the records before %s",
                          esk_timestamp_text(time_ms, timestamp));
    } else {
        return false;
    }
    return true;
}

void esk_topic_trim_print(struct esk_session *session, const struct esk_json_value *root) {
    esk_listing_print(&session->out, root, &esk_listing_topic_trim_partitions);
    const struct esk_slice extent = esk_json_field_text(root, "extent");
    if (extent.size > 0) {
        esk_buffer_format(&session->out,
                          "\nNothing was deleted. To delete these records, use --extent %.*s\n",
                          (int)extent.size, (const char *)extent.data);
    }
}

static int delete_extent(struct esk_session *session, const char *question, const char *extent) {
    esk_call_begin(session, &esk_route_topic_trim);
    esk_call_clear_body(session); /* The extent names the partitions. */
    esk_call_add_text(session, "extent", extent);
    int code = esk_confirm(session, question);
    code = code ? code : esk_row_send(session);
    if (session->is_unreachable || session->client.answer.status >= 500) {
        esk_print_error(code,
                        "to finish this trim and keep all newer records, run: esk topic trim %s "
                        "--extent %s",
                        session->arguments->arguments[0], extent);
    }
    return code;
}

static int trim_before(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    const char *topic = arguments->arguments[0], *before = esk_arguments_text(arguments, "before");
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer question = {0};
    esk_call_begin(session, &esk_route_topic_trim);
    esk_call_add_flag(session, "dry_run", true);
    if (!before || !add_position(session, before, &question)) {
        return esk_print_error(
            ESK_EXIT_USAGE,
            "--before must be an offset, end, or a time such as @2026-12-24T08:00 or @-1h%s",
            before ? esk_timestamp_hint(before) : "");
    }
    if (esk_arguments_given(arguments, "partition")) {
        esk_buffer_format(&question, " in partition %" PRIu64 " of %s?",
                          esk_arguments_number(arguments, "partition"), topic);
    } else {
        esk_buffer_format(&question, " in all partitions of %s?", topic);
    }
    esk_buffer_u8(&question, '\0');
    struct esk_json_value root;
    const int code = esk_call_send(session, &root);
    if (code != ESK_EXIT_DONE || esk_arguments_given(arguments, "dry-run")) {
        return code ? code : esk_row_print(session, &root);
    }
    const struct esk_slice found = esk_json_field_text(&root, "extent");
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer extent = {0};
    esk_buffer_append(&extent, found.data, found.size);
    esk_buffer_u8(&extent, '\0');
    return delete_extent(session, (const char *)question.data, (const char *)extent.data);
}

int esk_topic_trim(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    const char *extent = esk_arguments_text(arguments, "extent");
    if (extent == nullptr) {
        return trim_before(session);
    }
    if (esk_arguments_given(arguments, "before") || esk_arguments_given(arguments, "partition") ||
        esk_arguments_given(arguments, "dry-run")) {
        return esk_print_error(ESK_EXIT_USAGE, "--extent already names the partitions and offsets; "
                                               "leave out --before, --partition and --dry-run");
    }
    return delete_extent(session, "Delete the records of this extent?", extent);
}
