/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk queue redrive`. A dry run in the broker finds the topics that would get jobs, so
 * that the command can name the other groups that read them before it sends anything. */
#include "base/map.h"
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
    const char *group;
    struct esk_arena arena;
    const char *letter_topic; /* nullptr until the broker has responded in this pass. */
    struct esk_map topics;    /* The set of the names of the topics that get jobs. */
    struct totals totals;
};

/* --- Calling the broker --- */

static int call(struct redrive *redrive, bool is_dry_run, struct esk_slice cursor,
                struct esk_json_value *root) {
    const struct esk_arguments *arguments = redrive->session->arguments;
    struct esk_buffer body = {0};
    struct esk_json_writer writer = esk_json_writer(&body);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "dry_run");
    esk_json_write_bool(&writer, is_dry_run);
    esk_json_write_key(&writer, "include_doubtful");
    esk_json_write_bool(&writer, esk_arguments_given(arguments, "include-doubtful"));
    esk_json_write_key(&writer, "discard");
    esk_json_write_bool(&writer, esk_arguments_given(arguments, "discard"));
    if (esk_arguments_given(arguments, "from")) {
        esk_json_write_key(&writer, "from");
        esk_json_write_text(&writer, esk_arguments_text(arguments, "from"));
    }
    if (cursor.size > 0) {
        esk_json_write_key(&writer, "cursor");
        esk_json_write_string(&writer, cursor);
    }
    esk_json_close_object(&writer);
    char *path = esk_path("/groups/", redrive->group, "/redrive");
    int code = esk_session_call(redrive->session, "POST", path, esk_buffer_slice(&body), root);
    free(path);
    esk_buffer_fini(&body);
    return code;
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
    struct esk_json_iterator each = esk_json_field_elements(root, "topics");
    while (esk_json_next_element(&each, &value) && value.type == ESK_JSON_STRING) {
        esk_map_put(&redrive->topics, value.string, redrive);
    }
    each = esk_json_field_elements(root, "unsent");
    while (esk_json_next_element(&each, &value)) {
        count_unsent(redrive, &value, prints);
    }
    const struct esk_slice error = esk_json_field_text(root, "error");
    if (error.size > 0) {
        return esk_print_error(ESK_EXIT_FAILED, "the redrive stopped before the last letter: %.*s",
                               (int)error.size, (const char *)error.data);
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
        struct esk_json_value root;
        code = call(redrive, is_dry_run, cursor, &root);
        code = code ? code : read_report(redrive, &root, prints);
        cursor = code ? esk_slice(nullptr, 0) : esk_json_field_text(&root, "cursor");
    } while (cursor.size > 0);
    return code;
}

/* --- Asking first --- */

static bool gets_jobs(const struct redrive *redrive, const struct esk_json_value *group) {
    struct esk_json_iterator each = esk_json_field_elements(group, "topics");
    struct esk_json_value name;
    while (esk_json_next_element(&each, &name)) {
        if (name.type == ESK_JSON_STRING && esk_map_get(&redrive->topics, name.string) != nullptr) {
            return true;
        }
    }
    return false;
}

/* Names the other groups that would get the jobs. Sets *affects_others if there may be any. */
static int warn_of_groups(struct redrive *redrive, bool *affects_others) {
    struct esk_json_value root, value;
    int code = esk_session_get(redrive->session, "/groups", &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    struct esk_json_iterator each = esk_json_field_elements(&root, "groups");
    while (esk_json_next_element(&each, &value)) {
        struct esk_slice name = esk_json_field_text(&value, "group");
        if (!esk_slice_equal(name, esk_slice_text(redrive->group)) && gets_jobs(redrive, &value)) {
            *affects_others = true;
            (void)esk_print_error(0, "the group %.*s would also see the jobs again", (int)name.size,
                                  (const char *)name.data);
        }
    }
    code = esk_session_get(redrive->session, "/whoami", &root);
    if (code == ESK_EXIT_DONE && esk_json_find(&root, "admin", &value) &&
        value.type == ESK_JSON_BOOL && !value.boolean) {
        *affects_others = true;
        (void)esk_print_error(
            0, "other groups, which this key cannot list, may also see the jobs again");
    }
    return code;
}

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
    bool affects_others = false;
    int code = run_pass(redrive, true, is_dry_run);
    code = code || redrive->totals.sent + redrive->totals.kept == 0
               ? code
               : warn_of_groups(redrive, &affects_others);
    code = code || is_dry_run || !affects_others ? code : confirm(redrive);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    code = is_dry_run ? code : run_pass(redrive, false, true);
    int printed = redrive->letter_topic != nullptr ? print_totals(redrive, is_dry_run) : code;
    return code ? code : printed;
}

int esk_queue_redrive(struct esk_session *session) {
    struct redrive redrive = {session, .group = session->arguments->arguments[0]};
    esk_arena_init(&redrive.arena, 0);
    int code = redrive_jobs(&redrive);
    esk_map_fini(&redrive.topics);
    esk_arena_fini(&redrive.arena);
    return code;
}
