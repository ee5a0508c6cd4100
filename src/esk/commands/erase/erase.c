/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk topic erase`. It says how to resume before it changes anything, so that a signal
 * or a crash may end it at any point. erase_private.h defines the cutoffs. */
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/commands/erase/erase_private.h"
#include "esk/commands/open_transactions.h"
#include "esk/output/listing.h"
#include "esk/output/terminal.h"
#include "model/limits.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

#define TRANSACTION_PAUSE_MS 200

/* --- The position of --resume: the topic's id, the cutoffs and the word end --- */

static int read_position(struct eski_erase *erase, const char *text) {
    char *end;
    erase->is_resumed = true;
    erase->topic_id = strtoull(text, &end, 10);
    for (char separator = ':'; *end == separator && isdigit((uint8_t)end[1]) &&
                               erase->partition_count < ESK_TOPIC_PARTITIONS_MAX;
         separator = ',') {
        erase->partitions[erase->partition_count++].cutoff = strtoull(end + 1, &end, 10);
    }
    /* The last word reveals a position that was copied only in part. */
    if (strcmp(end, ":end") != 0 || erase->topic_id == 0 || erase->partition_count == 0) {
        return esk_print_error(ESK_EXIT_USAGE, "--resume needs the whole position that an earlier "
                                               "run has printed, such as 17:120,98:end");
    }
    return ESK_EXIT_DONE;
}

static void advise_resuming(const struct eski_erase *erase, int code, const char *lead) {
    struct esk_buffer cutoffs = {0};
    for (uint32_t i = 0; i < erase->partition_count; i++) {
        esk_buffer_format(&cutoffs, "%s%" PRIu64, i > 0 ? "," : "", erase->partitions[i].cutoff);
    }
    (void)esk_print_error(code, "%s repeat the command with --resume %" PRIu64 ":%.*s:end", lead,
                          erase->topic_id, (int)cutoffs.size, (const char *)cutoffs.data);
    esk_buffer_fini(&cutoffs);
}

/* --- Choosing the offsets to search --- */

static int describe_topic(struct eski_erase *erase, struct esk_json_value *root) {
    esk_call_begin(erase->session, &esk_route_topic_describe);
    const int code = esk_retry_send(&erase->retry, root);
    return erase->session->is_unconfirmed ? ESK_EXIT_FAILED : code;
}

static int read_settings(struct eski_erase *erase) {
    struct esk_json_value root;
    int code = describe_topic(erase, &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    const struct esk_json_value config = esk_listing_find(&root, "config");
    const struct esk_json_value retention = esk_listing_find(&config, "retention_ms");
    const struct esk_slice policy = esk_json_field_text(&config, "cleanup_policy");
    /* If an ACL hides the policy, the broker's check decides. */
    erase->is_compacted = !esk_slice_equal(policy, esk_slice_text("delete"));
    if (policy.size == 0 && esk_arguments_given(erase->session->arguments, "dry-run")) {
        (void)esk_print_error(0,
                              "an ACL denies you DescribeConfigs on %s, so this dry run assumes "
                              "that the topic is compacted",
                              erase->topic);
    }
    if (!esk_json_int64(&retention, &erase->retention_ms)) {
        erase->retention_ms = -1;
    }
    return ESK_EXIT_DONE;
}

static int read_offsets(struct eski_erase *erase, const struct esk_json_value *topic) {
    struct esk_json_iterator each = esk_json_field_elements(topic, "partitions");
    struct esk_json_value row;
    uint32_t count = 0;
    bool has_cutoffs = true;
    while (count < ESK_TOPIC_PARTITIONS_MAX && esk_json_next_element(&each, &row)) {
        struct eski_erased_partition *partition = &erase->partitions[count++];
        partition->start = esk_json_field_number(&row, "start_offset");
        partition->end = esk_json_field_number(&row, "high_watermark");
        if (!erase->is_resumed) {
            partition->cutoff = partition->end;
        }
        partition->target = partition->cutoff;
        has_cutoffs &= partition->cutoff <= partition->end;
    }
    if (count < erase->partition_count || !has_cutoffs) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "%s ends before the position of --resume; begin a new erasure",
                               erase->topic);
    }
    erase->partition_count = count;
    return ESK_EXIT_DONE;
}

/* Lists the partitions in which an open transaction hides offsets from the search. */
static void find_blocked(const struct eski_erase *erase, const struct esk_json_value *topic,
                         struct esk_buffer *blocked) {
    size_t kept = 0;
    blocked->size = 0;
    esk_blocked_partitions_read(topic, blocked);
    struct esk_blocked_partition *rows = (void *)blocked->data;
    for (size_t i = 0; i < blocked->size / sizeof *rows; i++) {
        if (rows[i].partition < erase->partition_count &&
            rows[i].stable_offset < erase->partitions[rows[i].partition].end) {
            rows[kept++] = rows[i];
        }
    }
    blocked->size = kept * sizeof *rows;
}

static bool is_preview(const struct eski_erase *erase) {
    return !erase->is_compacted || esk_arguments_given(erase->session->arguments, "dry-run");
}

/* Takes the partitions' ends, and waits until the transactions below them have ended. */
static int choose_offsets(struct eski_erase *erase) {
    const uint64_t deadline_ms =
        esk_steady_ms() + esk_arguments_number(erase->session->arguments, "wait");
    struct esk_buffer blocked = {0};
    struct esk_json_value root;
    int code = describe_topic(erase, &root);
    if (code == ESK_EXIT_DONE) {
        code = read_offsets(erase, &root);
    }
    while (code == ESK_EXIT_DONE) {
        find_blocked(erase, &root, &blocked);
        if (blocked.size == 0 || is_preview(erase) || esk_steady_ms() >= deadline_ms) {
            break;
        }
        code = esk_session_pause(erase->session, TRANSACTION_PAUSE_MS);
        if (code == ESK_EXIT_DONE) {
            code = describe_topic(erase, &root);
        }
    }
    if (code == ESK_EXIT_DONE && blocked.size > 0) {
        (void)esk_blocked_partitions_warn(erase->session, erase->topic, &blocked, "searched");
        code = is_preview(erase) ? ESK_EXIT_DONE : ESK_EXIT_FAILED;
    }
    esk_buffer_fini(&blocked);
    return code;
}

/* --- The steps of the command --- */

static int confirm(const struct eski_erase *erase) {
    char *question = esk_text_format("Erase all values of %zu key%s from %s?", erase->key_count,
                                     erase->key_count == 1 ? "" : "s", erase->topic);
    int code = esk_confirm(erase->session, question);
    free(question);
    return code;
}

/* Runs the steps that change nothing. */
static int prepare(struct eski_erase *erase) {
    int code = read_settings(erase);
    if (code == ESK_EXIT_DONE && !is_preview(erase)) {
        code = eski_erase_check(erase);
    }
    if (code == ESK_EXIT_DONE && !is_preview(erase)) {
        code = eski_erase_check_write_access(erase);
    }
    if (code == ESK_EXIT_DONE && !is_preview(erase)) {
        code = confirm(erase);
    }
    if (code == ESK_EXIT_DONE) {
        code = choose_offsets(erase);
    }
    if (code == ESK_EXIT_DONE) {
        code = eski_erase_search(erase);
    }
    if (code == ESK_EXIT_DONE && !erase->is_resumed) {
        code = eski_erase_refuse_rows(erase);
    }
    if (code == ESK_EXIT_DONE && !is_preview(erase)) {
        code = eski_erase_check(erase); /* The topic may have changed during a long search. */
    }
    return code;
}

static int run(struct eski_erase *erase) {
    int code = prepare(erase);
    if (code != ESK_EXIT_DONE) {
        return esk_print_error(code, "this run has changed nothing");
    }
    eski_erase_warn_of_keys(erase);
    if (!erase->is_compacted) {
        (void)eski_erase_print_plan(erase);
        return esk_print_error(
            ESK_EXIT_FAILED,
            "%s is not compacted, so nothing was changed; esk topic trim deletes "
            "all records before an offset",
            erase->topic);
    }
    bool has_letters = false;
    if (is_preview(erase)) {
        code = eski_erase_find_letters(erase, &has_letters);
        return code == ESK_EXIT_DONE ? eski_erase_print_plan(erase) : code;
    }
    advise_resuming(erase, ESK_EXIT_DONE, "if this run is interrupted,");
    code = eski_erase_write_tombstones(erase);
    if (code == ESK_EXIT_DONE) {
        code = eski_erase_wait(erase);
    }
    if (code != ESK_EXIT_DONE) {
        advise_resuming(erase, code, "the values are not erased yet; remove the obstacle, and");
        return code;
    }
    code = eski_erase_find_letters(erase, &has_letters);
    if (code != ESK_EXIT_DONE || has_letters) {
        return esk_print_error(
            ESK_EXIT_FAILED, "the values are erased from %s, but %s", erase->topic,
            has_letters
                ? "remain in those dead letters; when the other letters there are no longer "
                  "needed, delete them all with esk topic trim --before end"
                : "the dead-letter topics could not be searched; repeat the command");
    }
    return eski_erase_print_result(erase);
}

int esk_topic_erase(struct esk_session *session) {
    const char *position = esk_arguments_text(session->arguments, "resume");
    struct eski_erase erase = {
        .session = session,
        .retry = esk_retry_of(session),
        .topic = session->arguments->arguments[0],
        .partitions = esk_alloc_zeroed(ESK_TOPIC_PARTITIONS_MAX, sizeof *erase.partitions),
    };
    erase.retry.is_idempotent = true;
    erase.retry.full_disk_wait_ms = esk_arguments_number(session->arguments, "wait");
    int code = esk_check_key_option(session, "name a key to erase; put such keys after the topic");
    if (code == ESK_EXIT_DONE) {
        code = eski_erase_read_keys(&erase);
    }
    if (code == ESK_EXIT_DONE && position != nullptr) {
        code = read_position(&erase, position);
    }
    if (code == ESK_EXIT_DONE) {
        code = run(&erase);
    }
    free(erase.keys);
    free((void *)erase.places);
    free(erase.partitions);
    esk_arena_fini(&erase.arena);
    return code;
}
