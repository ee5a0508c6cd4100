/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk group describe` and `esk group seek`. */
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/http/refusal.h"
#include "esk/output/listing.h"
#include "esk/output/sanitize.h"
#include "esk/output/table.h"
#include "esk/output/terminal.h"
#include "wire/json/copy.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>

#define RETENTION_WARNING_PERCENT 80 /* As in the alert EskerGroupNearRetention. */

/* --- esk group describe --- */

/* Appends the part of the lag that is in partitions for which the group has no committed offset. It
 * is shown separately because the client chooses where to start in such partitions. */
static void print_uncommitted(struct esk_buffer *out, const struct esk_json_value *root) {
    struct esk_json_iterator each = esk_json_field_elements(root, "partitions");
    struct esk_json_value partition;
    uint64_t count = 0;
    while (esk_json_next_element(&each, &partition)) {
        if (esk_listing_find(&partition, "committed").type == ESK_JSON_NULL) {
            count += esk_json_field_number(&partition, "lag");
        }
    }
    if (count > 0) {
        esk_buffer_format(out, ", of which %" PRIu64 " in partitions without a commit", count);
    }
}

/* The lags decide, because the warning about such a commit may be silenced or absent. */
static bool has_commit_beyond_end(const struct esk_json_value *group) {
    struct esk_json_iterator each = esk_json_field_elements(group, "partitions");
    for (struct esk_json_value partition; esk_json_next_element(&each, &partition);) {
        const struct esk_json_value field = esk_listing_find(&partition, "lag");
        int64_t lag;
        if (esk_json_int64(&field, &lag) && lag < 0) {
            return true;
        }
    }
    return false;
}

/* The figures include topics that the group no longer reads, and silenced ones. */
static bool is_judged_healthy(const struct esk_json_value *group) {
    struct esk_json_value value;
    if (esk_json_find(group, "has_warnings", &value)) {
        return !value.boolean;
    }
    return esk_json_find(group, "remarks", &value) && !esk_json_find(group, "problems", &value);
}

void esk_warn_of_lag(const struct esk_json_value *group) {
    struct esk_slice name = esk_json_field_text(group, "group");
    uint64_t count = esk_json_field_number(group, "unavailable_partitions");
    if (count > 0) {
        (void)esk_print_error(0, "the lag of %.*s leaves out %" PRIu64 " unreadable partition%s",
                              (int)name.size, (const char *)name.data, count,
                              count == 1 ? "" : "s");
    }
    if (is_judged_healthy(group)) {
        return;
    }
    uint64_t percent = esk_json_field_number(group, "retention_percent");
    if (percent >= RETENTION_WARNING_PERCENT) {
        (void)esk_print_error(0,
                              "retention may soon delete records that %.*s has not read: they have "
                              "used %" PRIu64 "%% of their retention time or size",
                              (int)name.size, (const char *)name.data, percent);
    }
    uint64_t removed = esk_json_field_number(group, "removed_records");
    if (removed > 0) {
        (void)esk_print_error(0, "%" PRIu64 " record%s deleted before %.*s had read %s", removed,
                              removed == 1 ? " was" : "s were", (int)name.size,
                              (const char *)name.data, removed == 1 ? "it" : "them");
    }
}

/* Prints nothing if the broker does not report times. */
static void print_pace(struct esk_buffer *out, const struct esk_json_value *root) {
    const struct esk_json_value age = esk_listing_find(root, "lag_ms"),
                                left = esk_listing_find(root, "catch_up_ms");
    const struct esk_json_value produced = esk_listing_find(root, "produced_per_s");
    const struct esk_json_value consumed = esk_listing_find(root, "consumed_per_s");
    if (age.type == ESK_JSON_NULL) {
        return;
    }
    esk_buffer_format(out, "%-12s", "age");
    esk_listing_duration(out, &age);
    esk_buffer_format(out, "\n%-12s", "produced/s");
    esk_listing_value(out, &produced);
    esk_buffer_format(out, "\n%-12s", "consumed/s");
    esk_listing_value(out, &consumed);
    esk_buffer_format(out, "\n%-12s", "caught up");
    if (esk_json_field_number(root, "unavailable_partitions") > 0) {
        esk_buffer_append_text(out, "unknown");
    } else if (has_commit_beyond_end(root)) {
        esk_buffer_append_text(out, "unknown, because a commit is beyond the end of the log");
    } else if (esk_json_field_number(root, "lag") == 0) {
        esk_buffer_append_text(out, "yes");
    } else if (left.type == ESK_JSON_NULL && consumed.type != ESK_JSON_NULL) {
        esk_buffer_append_text(out, "not at these rates");
    } else {
        esk_buffer_append_text(out, left.type == ESK_JSON_NULL ? "" : "in ");
        esk_listing_duration(out, &left);
    }
    esk_buffer_append_text(out, "\n");
}

static void print_summary(struct esk_buffer *out, const struct esk_json_value *root) {
    static const char *const names[] = {"group", "state", "kind", "protocol", "generation", "lag"};
    for (size_t i = 0; i < countof(names); i++) {
        struct esk_json_value value = esk_listing_find(root, names[i]);
        esk_buffer_format(out, "%-12s", names[i]);
        esk_listing_value(out, &value);
        if (strcmp(names[i], "lag") == 0) {
            print_uncommitted(out, root);
        }
        esk_buffer_append_text(out, "\n");
    }
    print_pace(out, root);
    esk_buffer_append_text(out, "\n");
}

static void print_sentences(struct esk_buffer *out, const char *label, struct esk_slice text) {
    esk_buffer_format(out, "%-12s", label);
    esk_sanitize_append(out, text, ESK_SANITIZE_CELL);
    esk_buffer_u8(out, '\n');
}

static void print_diagnosis(struct esk_buffer *out, const struct esk_json_value *root) {
    struct esk_json_iterator each = esk_json_field_elements(root, "problems");
    struct esk_json_value item;
    while (esk_json_next_element(&each, &item)) {
        esk_buffer_u8(out, '\n');
        print_sentences(out, "warning", esk_json_field_text(&item, "cause"));
        print_sentences(out, "effect", esk_json_field_text(&item, "effect"));
        print_sentences(out, "remedy", esk_json_field_text(&item, "remedy"));
    }
    for (each = esk_json_field_elements(root, "remarks");
         esk_json_next_element(&each, &item) && item.type == ESK_JSON_STRING;) {
        esk_buffer_u8(out, '\n');
        print_sentences(out, "remark", item.string);
    }
}

static void print_members(struct esk_buffer *out, const struct esk_json_value *members) {
    static const char *const names[] = {"member_id", "instance_id", "client_id", "host"};
    struct esk_table table;
    esk_table_init(&table, (const char *const[]){"MEMBER", "INSTANCE", "CLIENT", "HOST",
                                                 ">PARTITIONS", nullptr});
    struct esk_json_iterator each = esk_json_each(members);
    struct esk_json_value member;
    while (esk_json_next_element(&each, &member)) {
        for (size_t i = 0; i < countof(names); i++) {
            struct esk_slice text = esk_json_field_text(&member, names[i]);
            esk_table_text(&table, text.size > 0 ? text : esk_slice_text("-"));
        }
        struct esk_json_value assignment = esk_listing_find(&member, "assignment");
        esk_table_number(&table, esk_json_count(&assignment));
    }
    esk_table_print(&table, out);
    esk_table_fini(&table);
    esk_buffer_append_text(out, "\n");
}

void esk_group_describe_print(struct esk_session *session, const struct esk_json_value *root) {
    struct esk_buffer *out = &session->out;
    struct esk_json_value members = esk_listing_find(root, "members");
    esk_warn_of_lag(root);
    print_summary(out, root);
    if (members.type == ESK_JSON_ARRAY && esk_json_count(&members) > 0) {
        print_members(out, &members);
    }
    esk_listing_print(out, root, &esk_listing_group_describe_partitions);
    if (esk_listing_find(root, "rebalances").type == ESK_JSON_ARRAY) {
        esk_buffer_u8(out, '\n');
        esk_listing_print(out, root, &esk_listing_group_describe_rebalances);
    }
    print_diagnosis(out, root);
}

/* --- esk group seek --- */

static int add_target(struct esk_session *session, const char *place) {
    uint64_t offset;
    int64_t time_ms;
    if (strcmp(place, "start") == 0 || strcmp(place, "end") == 0) {
        esk_call_add_text(session, "to", place);
    } else if (esk_number_read(place, ESK_TOOL_INTEGER, &offset)) {
        esk_call_add_text(session, "to", "offset");
        esk_call_add_number(session, "offset", offset);
    } else if (esk_timestamp_read(place, esk_now_ms(), &time_ms)) {
        esk_call_add_text(session, "to", "time");
        esk_json_write_int64(esk_call_open_field(session, "timestamp_ms"), time_ms);
    } else {
        return esk_print_error(
            ESK_EXIT_USAGE,
            "place '%s': not start, end, an offset, or a time such as @2026-12-24T08:00 or @-1h%s",
            place, esk_timestamp_hint(place));
    }
    return ESK_EXIT_DONE;
}

static int exchange_seek(struct esk_session *session, bool is_dry_run, bool creates) {
    const struct esk_arguments *arguments = session->arguments;
    if (esk_arguments_given(arguments, "partition") && !esk_arguments_given(arguments, "topic")) {
        return esk_print_error(ESK_EXIT_USAGE, "--partition needs --topic");
    }
    esk_call_begin(session, &esk_route_group_seek);
    esk_call_add_flag(session, "dry_run", is_dry_run);
    if (creates) {
        esk_call_add_flag(session, "create", true);
    }
    const int code = add_target(session, esk_offset_keyword(arguments->arguments[1]));
    return code ? code : esk_call_exchange(session);
}

static int confirm_seek(const struct esk_session *session, bool creates) {
    const char **arguments = session->arguments->arguments;
    char *question =
        esk_text_format(creates ? "Create the group %s at %s?" : "Move the group %s to %s?",
                        arguments[0], arguments[1]);
    const int code = esk_confirm(session, question);
    free(question);
    return code;
}

/* Prints the offset changes from a dry run of the seek, asks for confirmation, and then applies
 * exactly those changes. */
static int confirm_moves(struct esk_session *session, const struct esk_json_value *preview) {
    const char *group = session->arguments->arguments[0];
    struct esk_json_value moves = esk_listing_find(preview, "moves");
    if (esk_json_count(&moves) == 0) {
        return esk_print_error(ESK_EXIT_FAILED, "%s has no commits: name a topic with --topic",
                               group);
    }
    bool creates = esk_listing_find(preview, "created").type == ESK_JSON_BOOL;
    esk_listing_print(&session->out, preview, &esk_listing_group_seek_moves);
    if (esk_arguments_given(session->arguments, "dry-run")) {
        esk_buffer_format(&session->out, "dry run: %s was not %s\n", group,
                          creates ? "created" : "moved");
        return esk_session_flush(session);
    }
    int code = esk_session_flush(session);
    code = code == ESK_EXIT_DONE ? confirm_seek(session, creates) : code;
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    esk_call_begin(session, &esk_route_group_seek);
    esk_call_clear_body(session); /* The moves name the topics and the partitions. */
    if (creates) {
        esk_call_add_flag(session, "create", true);
    }
    esk_json_copy(esk_call_open_field(session, "moves"), &moves, ESK_JSON_AS_READ);
    return esk_row_send_and_say(session, "%s %s", group,
                                creates ? "did not exist, and was created" : "moved");
}

static bool lacks_group(struct esk_session *session) {
    return esk_http_was_refused(session, ESK_ERR_NOT_FOUND, ESK_REFUSED_GROUP);
}

/* A time in milliseconds is a valid offset, which would skip the whole backlog. */
static void warn_of_clamping(const char *place, const struct esk_json_value *root) {
    struct esk_json_iterator each = esk_json_field_elements(root, "moves");
    uint64_t offset = 0, count = 0;
    (void)esk_number_read(place, ESK_TOOL_INTEGER, &offset);
    for (struct esk_json_value move; esk_json_next_element(&each, &move);) {
        count += esk_json_field_number(&move, "to") < offset;
    }
    if (count > 0) {
        (void)esk_print_error(0,
                              "offset %s is beyond the end of %" PRIu64
                              " partition%s, where the group skips all records; for a time in "
                              "milliseconds, write @%s",
                              place, count, count == 1 ? "" : "s", place);
    }
}

int esk_group_seek(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    const struct esk_http_answer *answer = &session->client.answer;
    bool previews = !session->is_json || esk_arguments_given(arguments, "dry-run");
    struct esk_json_value root;
    int code = previews ? ESK_EXIT_DONE : confirm_seek(session, false);
    code = code ? code : exchange_seek(session, previews, false);
    /* Only a missing group makes esk send `create`. */
    if (code == ESK_EXIT_DONE && esk_arguments_given(arguments, "topic") && lacks_group(session)) {
        code = exchange_seek(session, previews, true);
    }
    code = code == ESK_EXIT_DONE ? esk_session_read(session, answer, &root) : code;
    if (code == ESK_EXIT_DONE) {
        warn_of_clamping(arguments->arguments[1], &root);
        code = session->is_json ? esk_session_print_answer(session) : confirm_moves(session, &root);
    } else if (lacks_group(session)) {
        (void)esk_print_error(code, "to create the group, name a topic with --topic");
    }
    return code;
}
