/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk queue redrive`. A dry run in the broker shows whether another group would see
 * the jobs, so that the command can ask before it sends anything. */
#include "esk/commands/commands.h"
#include "esk/http/refusal.h"
#include "esk/output/terminal.h"

#include <inttypes.h>
#include <stdlib.h>

struct totals {
    uint64_t sent, lost, kept, foreign;
    bool has_doubtful;
};

struct redrive {
    struct esk_session *session;
    struct esk_arena arena;
    const char *letter_topic; /* nullptr until the broker has responded in this pass. */
    bool needs_force;
    struct totals totals;
};

/* --- Calling the broker --- */

static int call(struct redrive *redrive, bool is_dry_run, struct esk_slice cursor,
                struct esk_json_value *root) {
    struct esk_session *session = redrive->session;
    esk_call_begin(session, &esk_route_redrive);
    esk_call_add_flag(session, "dry_run", is_dry_run);
    if (redrive->needs_force && !is_dry_run) {
        esk_call_add_flag(session, "force", true);
    }
    if (cursor.size > 0) {
        esk_json_write_string(esk_call_open_field(session, "cursor"), cursor);
    }
    return esk_call_send(session, root);
}

static void count_unsent(struct redrive *redrive, const struct esk_json_value *row, bool prints) {
    const struct esk_slice outcome = esk_json_field_text(row, "outcome");
    const struct esk_slice message = esk_json_field_text(row, "message");
    uint64_t count = esk_json_field_number(row, "count");
    bool is_kept = esk_slice_equal(outcome, esk_slice_text("kept"));
    redrive->totals.lost += esk_slice_equal(outcome, esk_slice_text("lost")) ? count : 0;
    redrive->totals.kept += is_kept ? count : 0;
    redrive->totals.has_doubtful |=
        is_kept && esk_slice_equal(esk_json_field_text(row, "reason"), esk_slice_text("doubtful"));
    if (!prints) {
        return;
    }
    (void)esk_print_error(
        0, "%.*s %" PRIu64 " %s offset %" PRIu64 " of %s/%" PRIu64 ": %.*s", (int)outcome.size,
        (const char *)outcome.data, count, count == 1 ? "letter at" : "letters from",
        esk_json_field_number(row, "offset"), redrive->letter_topic,
        esk_json_field_number(row, "partition"), (int)message.size, (const char *)message.data);
}

static int read_report(struct redrive *redrive, const struct esk_json_value *root, bool prints) {
    struct esk_json_value value;
    redrive->letter_topic = esk_arena_text(&redrive->arena, esk_json_field_text(root, "from"));
    redrive->totals.sent += esk_json_field_number(root, "sent");
    redrive->totals.foreign += esk_json_field_number(root, "other_groups");
    const struct esk_slice needs_force = esk_json_field_text(root, "needs_force");
    if (needs_force.size > 0 && !redrive->needs_force) {
        redrive->needs_force = true;
        (void)esk_print_error(0, "%.*s", (int)needs_force.size, (const char *)needs_force.data);
    }
    struct esk_json_iterator each = esk_json_field_elements(root, "unsent");
    while (esk_json_next_element(&each, &value)) {
        count_unsent(redrive, &value, prints);
    }
    uint64_t pause_s = esk_json_field_number(root, "retry_after_s");
    return pause_s == 0
               ? ESK_EXIT_DONE
               : esk_session_pause(redrive->session, pause_s < 60 ? (int)pause_s * 1000 : 60000);
}

/* Goes through all letters once. With `prints`, names those whose jobs are not sent. */
static int run_pass(struct redrive *redrive, bool is_dry_run, bool prints) {
    struct esk_slice cursor = {0};
    int code;
    redrive->totals = (struct totals){0};
    redrive->letter_topic = nullptr;
    do {
        struct esk_json_value root = {0}, unsent;
        code = call(redrive, is_dry_run, cursor, &root);
        /* An error after the first letter comes with a report. */
        if (root.type == ESK_JSON_OBJECT && esk_json_find(&root, "unsent", &unsent)) {
            const int read = read_report(redrive, &root, prints);
            code = code ? code : read;
        }
        cursor = code ? esk_slice(nullptr, 0) : esk_json_field_text(&root, "cursor");
    } while (cursor.size > 0);
    return code;
}

/* --- Asking first --- */

static int confirm(const struct redrive *redrive) {
    if (!esk_arguments_given(redrive->session->arguments, "yes") && !esk_terminal_exists()) {
        return esk_print_error(ESK_EXIT_FAILED, "nothing was sent; --yes sends the jobs anyway");
    }
    return esk_confirm(redrive->session, "Send the jobs?");
}

/* --- The command --- */

static int print_totals(const struct redrive *redrive, bool is_dry_run) {
    struct esk_session *session = redrive->session;
    const struct totals *totals = &redrive->totals;
    if (totals->foreign > 0) {
        (void)esk_print_error(0, "ignored %" PRIu64 " letter%s of other groups", totals->foreign,
                              totals->foreign == 1 ? "" : "s");
    }
    if (totals->kept > 0) {
        (void)esk_print_error(
            0, "the next run tries the kept letters again; %s--discard gives them up",
            totals->has_doubtful ? "--include-doubtful sends the doubtful ones, and " : "");
    }
    if (session->is_json) {
        esk_buffer_format(&session->out,
                          "{\"jobs\":%" PRIu64 ",\"lost\":%" PRIu64 ",\"kept\":%" PRIu64
                          ",\"dry_run\":%s}\n",
                          totals->sent, totals->lost, totals->kept, is_dry_run ? "true" : "false");
    } else {
        esk_buffer_format(&session->out, "%s %" PRIu64 " job%s back from %s\n",
                          is_dry_run ? "dry run: would send" : "sent", totals->sent,
                          totals->sent == 1 ? "" : "s", redrive->letter_topic);
    }
    int code = esk_session_flush(session);
    return !is_dry_run && totals->lost + totals->kept > 0 ? ESK_EXIT_FAILED : code;
}

static int redrive_jobs(struct redrive *redrive) {
    bool is_dry_run = esk_arguments_given(redrive->session->arguments, "dry-run");
    int code = run_pass(redrive, true, is_dry_run);
    code = code || is_dry_run || !redrive->needs_force ? code : confirm(redrive);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    code = is_dry_run ? code : run_pass(redrive, false, true);
    int printed = redrive->letter_topic != nullptr ? print_totals(redrive, is_dry_run) : code;
    return code ? code : printed;
}

int esk_queue_redrive(struct esk_session *session) {
    struct redrive redrive = {.session = session};
    esk_arena_init(&redrive.arena, 0);
    int code = redrive_jobs(&redrive);
    esk_arena_fini(&redrive.arena);
    return code;
}
