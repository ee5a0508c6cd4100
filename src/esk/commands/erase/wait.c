/* SPDX-License-Identifier: Apache-2.0 */
/* Repeats POST /admin/run-erasure until all nodes are done, or only obstacles have remained for the
 * time of --wait. */
#include "base/min_max.h"
#include "esk/cli/nodes.h"
#include "esk/cli/random.h"
#include "esk/cli/timestamp.h"
#include "esk/command_rows.h"
#include "esk/commands/erase/erase_private.h"

/* The pause between requests is an eighth of the time so far, within these bounds. */
#define PAUSE_MS_MIN 100
#define PAUSE_MS_MAX 5000
#define FIRST_REPORT_MS 3000 /* Further reports follow whenever the time has doubled. */
/* A segment that is being sealed looks like an obstacle, so one response does not decide. */
#define BLOCKED_RESPONSES_MIN 5

static void begin_request(const struct eski_erase *erase) {
    esk_call_begin(erase->session, &esk_route_run_erasure);
    esk_call_add_number(erase->session, "topic_id", erase->topic_id);
}

int eski_erase_check(struct eski_erase *erase) {
    struct esk_json_value root;
    begin_request(erase);
    const int code = esk_retry_send(&erase->retry, &root);
    if (code == ESK_EXIT_DONE) {
        erase->topic_id = esk_json_field_number(&root, "topic_id");
    }
    return code;
}

static bool has_work(const struct esk_json_value *root) {
    struct esk_json_iterator each = esk_json_field_elements(root, "waits");
    for (struct esk_json_value wait; esk_json_next_element(&each, &wait);) {
        if (!esk_json_field_bool(&wait, "blocked")) {
            return true;
        }
    }
    return false;
}

static void print_waits(struct esk_session *session, const struct esk_json_value *root,
                        const char *lead) {
    struct esk_json_iterator each = esk_json_field_elements(root, "waits");
    for (struct esk_json_value wait; esk_json_next_element(&each, &wait);) {
        const struct esk_slice text = esk_json_field_text(&wait, "text");
        (void)esk_print_error(
            0, "%s %s: %.*s", lead,
            esk_session_node_label(session, esk_json_field_number(&wait, "node")).text,
            (int)text.size, (const char *)text.data);
    }
}

static int poll_until_erased(struct eski_erase *erase, struct esk_slice body) {
    struct esk_session *session = erase->session;
    const uint64_t begun_ms = esk_steady_ms();
    const uint64_t wait_ms = esk_arguments_number(session->arguments, "wait");
    uint64_t worked_ms = 0, report_ms = FIRST_REPORT_MS, blocked_count = 0;
    int code = ESK_EXIT_DONE;
    while (code == ESK_EXIT_DONE) {
        struct esk_json_value root;
        code = esk_retry_call(&erase->retry, "POST", session->call.path, body, &root);
        if (code != ESK_EXIT_DONE || esk_json_field_bool(&root, "done")) {
            return code;
        }
        const uint64_t elapsed_ms = esk_steady_ms() - begun_ms;
        if (has_work(&root)) {
            worked_ms = elapsed_ms;
            blocked_count = 0;
        } else if (++blocked_count >= BLOCKED_RESPONSES_MIN && elapsed_ms >= worked_ms + wait_ms) {
            print_waits(session, &root, "blocked on");
            return ESK_EXIT_FAILED;
        }
        if (elapsed_ms >= report_ms) {
            print_waits(session, &root, "waiting for");
            report_ms = 2 * elapsed_ms;
        }
        const uint64_t pause_ms = ESK_MAX(elapsed_ms / 8, PAUSE_MS_MIN);
        code = esk_session_pause(session, (int)ESK_MIN(pause_ms, PAUSE_MS_MAX));
    }
    return code;
}

int eski_erase_wait(struct eski_erase *erase) {
    begin_request(erase);
    esk_call_add_number(erase->session, "run", esk_random_id() >> 1);
    struct esk_json_writer *writer = esk_call_open_field(erase->session, "start_offsets");
    esk_json_open_array(writer);
    for (uint32_t i = 0; i < erase->partition_count; i++) {
        esk_json_write_uint64(writer, erase->partitions[i].start);
    }
    esk_json_close_array(writer);
    esk_json_open_array(esk_call_open_field(erase->session, "offsets"));
    for (uint32_t i = 0; i < erase->partition_count; i++) {
        esk_json_write_uint64(writer, erase->partitions[i].target);
    }
    esk_json_close_array(writer);
    return poll_until_erased(erase, esk_call_end(erase->session));
}
