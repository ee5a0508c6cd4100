/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk mirror status`, `verify`, `promote` and `failover`. */
#include "base/min_max.h"
#include "esk/commands/commands.h"
#include "esk/http/retry.h"
#include "esk/output/listing.h"
#include "esk/output/progress.h"
#include "esk/output/sanitize.h"

#include <inttypes.h>
#include <stdlib.h>

#define POLL_MS 200
/* While producers run, a copy is never complete in all partitions at once. It counts as current if
 * it was complete this recently. */
#define CURRENT_MS 1000

struct summary {
    uint64_t failed, lagging, copied_offsets, source_offsets;
};

static bool has_state(const struct esk_json_value *row, const char *state) {
    return esk_slice_equal(esk_json_field_text(row, "state"), esk_slice_text(state));
}

static struct summary summarize(const struct esk_json_value *root) {
    struct summary summary = {0};
    struct esk_json_iterator rows = esk_json_field_elements(root, "partitions");
    for (struct esk_json_value row; esk_json_next_element(&rows, &row);) {
        summary.failed += has_state(&row, "failed");
        if (has_state(&row, "following")) {
            summary.lagging += esk_json_field_number(&row, "lag_ms") > CURRENT_MS ||
                               esk_json_field_text(&row, "error").size > 0;
            summary.copied_offsets += esk_json_field_number(&row, "copied_offset");
            summary.source_offsets += esk_json_field_number(&row, "source_end_offset");
        }
    }
    return summary;
}

static uint64_t print_some_warnings(struct esk_buffer *out, struct esk_json_iterator *warnings,
                                    uint64_t count_max) {
    uint64_t count = 0;
    for (struct esk_json_value warning;
         count < count_max && esk_json_next_element(warnings, &warning) &&
         warning.type == ESK_JSON_STRING;
         count++) {
        esk_buffer_append_text(out, "warning: ");
        esk_sanitize_append(out, warning.string, ESK_SANITIZE_LINE);
        esk_buffer_u8(out, '\n');
    }
    return count;
}

static void print_warnings(struct esk_buffer *out, const struct esk_json_value *root) {
    struct esk_json_iterator warnings = esk_json_field_elements(root, "warnings");
    struct esk_json_iterator groups = esk_json_field_elements(root, "warning_groups");
    for (struct esk_json_value group; esk_json_next_element(&groups, &group);) {
        uint64_t count = esk_json_field_number(&group, "count");
        esk_buffer_u8(out, '\n');
        esk_sanitize_append(out, esk_json_field_text(&group, "heading"), ESK_SANITIZE_LINE);
        esk_buffer_format(out, " (%" PRIu64 "):\n", count);
        uint64_t listed =
            print_some_warnings(out, &warnings, esk_json_field_number(&group, "listed"));
        if (count > listed) {
            esk_buffer_format(out, "and %" PRIu64 " more\n", count - listed);
        }
    }
}

static int print_status(struct esk_session *session, const struct esk_json_value *root) {
    uint64_t failed = summarize(root).failed;
    if (!session->is_json) {
        esk_listing_print(&session->out, root, &esk_listing_mirror_status_partitions);
        print_warnings(&session->out, root);
    }
    int code = session->is_json ? esk_session_print_answer(session) : esk_session_flush(session);
    if (code == ESK_EXIT_DONE && failed == 0 && has_state(root, "failed")) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "the mirror has failed; the first warning says why");
    }
    return code != ESK_EXIT_DONE || failed == 0
               ? code
               : esk_print_error(ESK_EXIT_FAILED,
                                 "%" PRIu64 " partition%s failed; the column ERROR says why",
                                 failed, failed == 1 ? " has" : "s have");
}

/* Pauses before the next poll. A status with a partition's error counts as a failed attempt. */
static int pause_after(struct esk_retry *errors, const struct esk_json_value *root) {
    struct esk_json_iterator rows = esk_json_field_elements(root, "partitions");
    for (struct esk_json_value row; esk_json_next_element(&rows, &row);) {
        const struct esk_slice topic = esk_json_field_text(&row, "topic");
        const struct esk_slice error = esk_json_field_text(&row, "error");
        if (has_state(&row, "following") && error.size > 0) {
            char *cause =
                esk_text_format("%.*s/%" PRIu64 " is not being copied: %.*s", (int)topic.size,
                                (const char *)topic.data, esk_json_field_number(&row, "partition"),
                                (int)error.size, (const char *)error.data);
            int code = esk_retry_pause(errors, cause, POLL_MS)
                           ? ESK_EXIT_DONE
                           : esk_print_error(ESK_EXIT_FAILED, "%s", cause);
            free(cause);
            return code;
        }
    }
    esk_retry_reset(errors);
    return esk_session_pause(errors->session, POLL_MS);
}

/* Returns whether each partition is copied up to its item of `ends`, which is the source's end in
 * the first refreshed status. A small lag is no proof, because a new partition's begins at 0. */
static bool has_reached(const struct esk_json_value *root, uint64_t *ends, bool is_refreshed) {
    bool is_reached = true;
    struct esk_json_iterator rows = esk_json_field_elements(root, "partitions");
    for (struct esk_json_value row, end; esk_json_next_element(&rows, &row); ends++) {
        bool is_known = esk_json_find(&row, "source_end_offset", &end) && end.type != ESK_JSON_NULL;
        uint64_t end_offset = esk_json_field_number(&row, "source_end_offset");
        if (is_known && is_refreshed && esk_json_field_text(&row, "error").size == 0) {
            *ends = ESK_MIN(*ends, end_offset);
        }
        uint64_t due_offset = *ends == UINT64_MAX ? 0 : *ends;
        is_reached &= !has_state(&row, "following") || esk_json_field_number(&row, "lag_ms") == 0 ||
                      (is_known && esk_json_field_number(&row, "copied_offset") >= due_offset);
    }
    return is_reached;
}

/* Waits until the copy is current after two metadata rounds in a row. The first finds new topics
 * and reads the source's ends. Only the second can raise the committed offsets to those ends. */
static int await_copy(struct esk_session *session, struct esk_json_value *root) {
    struct esk_retry retry = esk_retry_of(session), errors = retry;
    struct esk_progress progress = esk_progress_begin(session->shows_progress, 0, 0);
    size_t partition_count = 0;
    uint64_t *ends = nullptr;
    int code = ESK_EXIT_DONE;
    for (bool was_current = false, was_confirmed = false; code == ESK_EXIT_DONE;) {
        struct esk_json_value partitions;
        esk_call_begin(session, &esk_route_mirror_describe);
        esk_call_add_text(session, "refresh", was_current ? "true" : nullptr);
        code = esk_retry_send(&retry, root);
        if (code != ESK_EXIT_DONE || !esk_json_find(root, "partitions", &partitions)) {
            break;
        }
        bool has_grown = esk_json_count(&partitions) != partition_count;
        if (has_grown) {
            partition_count = esk_json_count(&partitions);
            free(ends);
            ends = esk_alloc_zeroed(partition_count + 1, sizeof(*ends));
            memset(ends, 0xff, partition_count * sizeof(*ends));
        }
        const struct summary summary = summarize(root);
        bool is_current = has_reached(root, ends, was_current) && summary.lagging == 0;
        if (summary.failed > 0 || has_state(root, "failed") ||
            (is_current && was_confirmed && !has_grown)) {
            break;
        }
        was_confirmed = is_current && was_current;
        was_current = is_current;
        if (!is_current) {
            progress.before = progress.total == 0 ? summary.copied_offsets : progress.before;
            progress.total = summary.source_offsets;
            esk_progress_show(&progress, summary.copied_offsets, 0, 0);
            code = pause_after(&errors, root);
        }
    }
    esk_progress_clear();
    free(ends);
    return code;
}

static bool has_warning(const struct esk_json_value *status, const char *kind) {
    struct esk_json_iterator groups = esk_json_field_elements(status, "warning_groups");
    for (struct esk_json_value group; esk_json_next_element(&groups, &group);) {
        if (esk_slice_equal(esk_json_field_text(&group, "kind"), esk_slice_text(kind))) {
            return true;
        }
    }
    return false;
}

static int require_free_names(const struct esk_json_value *status) {
    return has_warning(status, "name_taken")
               ? esk_print_error(ESK_EXIT_FAILED,
                                 "the copy lacks topics whose names are taken here")
               : ESK_EXIT_DONE;
}

/* A mirror that has never reached its source has no partition that could show the error. */
static int require_copying(const struct esk_json_value *status) {
    struct esk_json_iterator rows = esk_json_field_elements(status, "partitions");
    bool has_partitions = false;
    for (struct esk_json_value row; esk_json_next_element(&rows, &row); has_partitions = true) {
        if (has_state(&row, "following") && esk_json_field_text(&row, "error").size > 0) {
            return esk_print_error(ESK_EXIT_FAILED,
                                   "a partition is not being copied; the column ERROR says why");
        }
    }
    return !has_partitions && has_warning(status, "error")
               ? esk_print_error(ESK_EXIT_FAILED, "nothing is being copied; the warnings say why")
               : ESK_EXIT_DONE;
}

int esk_mirror_status(struct esk_session *session) {
    const bool waits = esk_arguments_given(session->arguments, "wait");
    struct esk_json_value root;
    int code =
        waits ? await_copy(session, &root) : esk_call(session, &esk_route_mirror_describe, &root);
    code = code ? code : print_status(session, &root);
    return code ? code : waits ? require_free_names(&root) : require_copying(&root);
}

/* A script must not take a mirror without topics for a finished copy. */
static int require_topics(const struct esk_session *session, const struct esk_json_value *status) {
    struct esk_json_value partitions;
    return esk_json_find(status, "partitions", &partitions) && esk_json_count(&partitions) > 0
               ? ESK_EXIT_DONE
               : esk_print_error(
                     ESK_EXIT_FAILED,
                     "mirror '%s' has no topics; see its warnings with esk mirror status",
                     session->arguments->arguments[0]);
}

static int print_faults(struct esk_session *session, const struct esk_json_value *root,
                        uint64_t *count) {
    struct esk_json_iterator faults = esk_json_field_elements(root, "faults");
    for (struct esk_json_value fault; esk_json_next_element(&faults, &fault); ++*count) {
        const struct esk_slice topic = esk_json_field_text(&fault, "topic");
        if (!session->is_json) {
            esk_buffer_format(&session->out, "%.*s/%" PRIu64 " differs at offset %" PRIu64 "\n",
                              (int)topic.size, (const char *)topic.data,
                              esk_json_field_number(&fault, "partition"),
                              esk_json_field_number(&fault, "offset"));
        }
    }
    esk_progress_clear();
    return session->is_json ? esk_session_print_answer(session) : esk_session_flush(session);
}

/* Names what a verification has not covered, because it is not copied. */
static int print_omissions(struct esk_session *session) {
    struct esk_json_value status;
    const int code = esk_call(session, &esk_route_mirror_describe, &status);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    struct esk_json_iterator warnings = esk_json_field_elements(&status, "warnings");
    for (struct esk_json_value warning;
         esk_json_next_element(&warnings, &warning) && warning.type == ESK_JSON_STRING;) {
        struct esk_buffer text = {0};
        esk_sanitize_append(&text, warning.string, ESK_SANITIZE_LINE);
        esk_buffer_u8(&text, 0);
        (void)esk_print_error(0, "warning: %s", (const char *)text.data);
        esk_buffer_fini(&text);
    }
    const struct summary summary = summarize(&status);
    if (summary.lagging + summary.failed > 0) {
        (void)esk_print_error(0,
                              "warning: the copy is incomplete in %" PRIu64
                              " of the mirror's partitions; see esk mirror status",
                              summary.lagging + summary.failed);
    }
    return require_topics(session, &status);
}

int esk_mirror_verify(struct esk_session *session) {
    struct esk_retry retry = esk_retry_of(session);
    struct esk_progress progress = esk_progress_begin(session->shows_progress, 0, 0);
    struct esk_slice cursor = {0};
    uint64_t records = 0, faults = 0;
    int code;
    do {
        struct esk_json_value root;
        esk_call_begin(session, &esk_route_mirror_verify);
        if (cursor.size > 0) {
            esk_json_write_string(esk_call_open_field(session, "cursor"), cursor);
        }
        code = esk_retry_send(&retry, &root);
        if (code == ESK_EXIT_DONE) {
            cursor = esk_json_field_text(&root, "cursor");
            records += esk_json_field_number(&root, "records");
            code = print_faults(session, &root, &faults);
            esk_progress_show(&progress, records, records, 0);
        }
    } while (code == ESK_EXIT_DONE && cursor.size > 0);
    esk_progress_clear();
    code = code ? code : print_omissions(session);
    if (code != ESK_EXIT_DONE || faults > 0) {
        return code ? code
                    : esk_print_error(ESK_EXIT_FAILED, "the copy differs from the source; delete "
                                                       "the named topics here to copy them again");
    }
    if (!session->is_json) {
        esk_buffer_format(&session->out, "%" PRIu64 " record%s equal on both sides\n", records,
                          records == 1 ? " is" : "s are");
    }
    return esk_session_flush(session);
}

/* Asks for the command's promotion or failover. */
static int request_switch(struct esk_session *session, struct esk_json_value *root) {
    const char *offsets = esk_arguments_text(session->arguments, "offsets");
    struct esk_retry retry = esk_retry_of(session);
    esk_call_begin(session, session->row->route);
    esk_call_add_text(session, "offsets", strcmp(offsets, "refuse") != 0 ? offsets : nullptr);
    return esk_retry_send(&retry, root);
}

static int switch_topics(struct esk_session *session) {
    struct esk_json_value root;
    int code = request_switch(session, &root);
    code = code ? code : print_status(session, &root);
    return code ? code : require_topics(session, &root);
}

static int rehearse(struct esk_session *session) {
    struct esk_json_value root, worst;
    int code = request_switch(session, &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    struct esk_json_iterator groups = esk_json_field_elements(&root, "warning_groups");
    bool is_refused =
        esk_json_next_element(&groups, &worst) &&
        esk_slice_equal(esk_json_field_text(&worst, "severity"), esk_slice_text("refused"));
    if (!session->is_json) {
        esk_buffer_format(&session->out, "Nothing has been promoted. The promotion would %s.\n",
                          is_refused ? "be refused" : "succeed");
        print_warnings(&session->out, &root);
    }
    code = session->is_json ? esk_session_print_answer(session) : esk_session_flush(session);
    return code ? code : is_refused ? ESK_EXIT_FAILED : ESK_EXIT_DONE;
}

int esk_mirror_promote(struct esk_session *session) {
    return esk_arguments_given(session->arguments, "dry-run") ? rehearse(session)
                                                              : switch_topics(session);
}

int esk_mirror_failover(struct esk_session *session) {
    const int code = esk_row_confirm(session);
    return code ? code : switch_topics(session);
}
