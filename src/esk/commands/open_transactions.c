/* SPDX-License-Identifier: Apache-2.0 */
/* The list of open transactions does not include their partitions, so the oldest transactions are
 * described one by one. If a request fails, the warning merely omits the transactional id. */
#include "esk/commands/open_transactions.h"

#include "esk/cli/timestamp.h"

#include <inttypes.h>
#include <stdlib.h>

#define PATH "/admin/transactions"
#define POLL_MS 200
#define PARTITIONS_NAMED_MAX 10
#define TRANSACTIONS_NAMED_MAX 5
#define TRANSACTIONS_DESCRIBED_MAX 200

struct transaction {
    char *id;
    uint64_t open_ms;
};

void esk_blocked_partitions_read(const struct esk_json_value *topic, struct esk_buffer *blocked) {
    struct esk_json_iterator each = esk_json_field_elements(topic, "partitions");
    struct esk_json_value stable;
    for (struct esk_json_value partition; esk_json_next_element(&each, &partition);) {
        if (esk_json_find(&partition, "stable_offset", &stable)) {
            const struct esk_blocked_partition row = {
                (uint32_t)esk_json_field_number(&partition, "partition"),
                esk_json_field_number(&partition, "stable_offset"),
                esk_json_field_number(&partition, "high_watermark"),
            };
            esk_buffer_append(blocked, &row, sizeof row);
        }
    }
}

static int compare_ages(const void *a, const void *b) {
    const struct transaction *left = a;
    const struct transaction *right = b;
    return left->open_ms > right->open_ms ? -1 : left->open_ms < right->open_ms;
}

/* Fills `list` with a struct transaction for each open transaction, oldest first. Returns false if
 * this API key may not list them or a request fails. */
static bool list_transactions(struct esk_session *session, struct esk_buffer *list) {
    struct esk_json_value root;
    struct esk_json_value value;
    if (!esk_session_is_admin(session) || !esk_session_try_get(session, PATH, &root)) {
        return false;
    }
    struct esk_json_iterator each = esk_json_field_elements(&root, "transactions");
    while (esk_json_next_element(&each, &value)) {
        struct esk_slice id = esk_json_field_text(&value, "transactional_id");
        if (id.size > 0) {
            const struct transaction one = {
                esk_text_format("%.*s", (int)id.size, (const char *)id.data),
                esk_json_field_number(&value, "open_ms")};
            esk_buffer_append(list, &one, sizeof one);
        }
    }
    if (list->size > 0) {
        qsort(list->data, list->size / sizeof(struct transaction), sizeof(struct transaction),
              compare_ages);
    }
    return true;
}

static int compare_partitions(const void *a, const void *b) {
    const struct esk_blocked_partition *left = a;
    const struct esk_blocked_partition *right = b;
    return left->partition < right->partition ? -1 : left->partition > right->partition;
}

/* A partition that `topic` lacks has no leader, and stays blocked. */
static void keep_still_blocked(const struct esk_json_value *topic, struct esk_buffer *blocked) {
    struct esk_blocked_partition *rows = (void *)blocked->data;
    const size_t count = blocked->size / sizeof *rows;
    struct esk_json_iterator each = esk_json_field_elements(topic, "partitions");
    for (struct esk_json_value partition, stable; esk_json_next_element(&each, &partition);) {
        const struct esk_blocked_partition key = {
            .partition = (uint32_t)esk_json_field_number(&partition, "partition")};
        struct esk_blocked_partition *row =
            bsearch(&key, rows, count, sizeof key, compare_partitions);
        if (row != nullptr) {
            row->stable_offset = esk_json_field_number(
                &partition, esk_json_find(&partition, "stable_offset", &stable) ? "stable_offset"
                                                                                : "high_watermark");
        }
    }
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        rows[kept] = rows[i];
        kept += rows[i].stable_offset < rows[i].high_watermark;
    }
    blocked->size = kept * sizeof *rows;
}

int esk_blocked_partitions_await(struct esk_retry *retry, const char *topic, uint64_t deadline_ms,
                                 struct esk_buffer *blocked) {
    char *path = esk_path("/topics/", topic, "?partial=true");
    int code = ESK_EXIT_DONE;
    for (bool has_told = false; code == ESK_EXIT_DONE && blocked->size > 0; has_told = true) {
        struct esk_json_value root;
        code = esk_retry_call(retry, "GET", path, esk_slice(nullptr, 0), &root);
        if (code == ESK_EXIT_DONE) {
            keep_still_blocked(&root, blocked);
        }
        if (code != ESK_EXIT_DONE || blocked->size == 0 || esk_steady_ms() >= deadline_ms) {
            break;
        }
        if (!has_told) {
            (void)esk_print_error(0, "waiting for an open transaction in %s to end", topic);
        }
        code = esk_session_pause(retry->session, POLL_MS);
    }
    free(path);
    return code;
}

/* Returns whether the transaction includes one of the blocked partitions. */
static bool is_blocking(struct esk_session *session, const char *id, const char *topic,
                        const struct esk_buffer *blocked) {
    struct esk_json_value root;
    char *path = esk_path(PATH "/", id, "");
    bool is_known = esk_session_try_get(session, path, &root);
    free(path);
    if (!is_known) {
        return false;
    }
    struct esk_json_iterator topics = esk_json_field_elements(&root, "topics");
    for (struct esk_json_value one; esk_json_next_element(&topics, &one);) {
        bool is_topic = esk_slice_equal(esk_json_field_text(&one, "topic"), esk_slice_text(topic));
        struct esk_json_iterator partitions = esk_json_field_elements(&one, "partitions");
        for (struct esk_json_value value; is_topic && esk_json_next_element(&partitions, &value);) {
            uint64_t number = 0;
            (void)esk_json_uint64(&value, &number);
            const struct esk_blocked_partition key = {.partition = (uint32_t)number};
            if (bsearch(&key, blocked->data, blocked->size / sizeof key, sizeof key,
                        compare_partitions) != nullptr) {
                return true;
            }
        }
    }
    return false;
}

static void name_transactions(struct esk_session *session, const char *topic,
                              const struct esk_buffer *blocked) {
    struct esk_buffer list = {0};
    bool may_list = list_transactions(session, &list);
    struct transaction *all = (void *)list.data;
    size_t named = 0;
    for (size_t i = 0; i < list.size / sizeof *all; i++) {
        if (named < TRANSACTIONS_NAMED_MAX && i < TRANSACTIONS_DESCRIBED_MAX &&
            is_blocking(session, all[i].id, topic, blocked)) {
            named++;
            (void)esk_print_error(0,
                                  "transaction '%s' has been open for %" PRIu64
                                  " s; wait for its end, or end it with esk txn abort",
                                  all[i].id, all[i].open_ms / 1000);
        }
        free(all[i].id);
    }
    esk_buffer_fini(&list);
    if (named == 0) {
        (void)esk_print_error(0, may_list
                                     ? "it may have ended since; esk txn list shows the open ones"
                                     : "with an admin's key, esk txn list names the transaction");
    }
}

uint64_t esk_blocked_partitions_warn(struct esk_session *session, const char *topic,
                                     const struct esk_buffer *blocked, const char *done) {
    const struct esk_blocked_partition *rows = (const void *)blocked->data;
    size_t count = blocked->size / sizeof *rows;
    uint64_t offsets = 0;
    for (size_t i = 0; i < count; i++) {
        offsets += rows[i].high_watermark - rows[i].stable_offset;
        if (i < PARTITIONS_NAMED_MAX) {
            (void)esk_print_error(0,
                                  "%s/%" PRIu32 ": offsets %" PRIu64 " to %" PRIu64
                                  " were not %s: they come after an open transaction",
                                  topic, rows[i].partition, rows[i].stable_offset,
                                  rows[i].high_watermark - 1, done);
        }
    }
    if (count > PARTITIONS_NAMED_MAX) {
        (void)esk_print_error(0, "the same applies to %zu more partitions",
                              count - PARTITIONS_NAMED_MAX);
    }
    if (count > 0) {
        name_transactions(session, topic, blocked);
    }
    return offsets;
}
