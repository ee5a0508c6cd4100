/* SPDX-License-Identifier: Apache-2.0 */
/* Runs `esk consume` as a group member: joins, reads the assigned partitions until a rebalance, and
 * rejoins.
 *
 * The broker reassigns a partition immediately, while the previous owner may still be printing. A
 * member therefore confirms its assignment with a heartbeat before it prints each response, and a
 * member that gains partitions pauses so that the others can notice and commit. */
#include "esk/cli/interrupt.h"
#include "esk/commands/consume/consume_private.h"
#include "model/limits.h"

#include <stdlib.h>
#include <unistd.h>

#define HAND_OVER_MS (4 * ESKI_MEMBER_HEARTBEAT_MS)

/* Replaces the cursors with those of the new assignment, keeping the positions of retained
 * partitions. Returns the number of partitions gained. */
static size_t take_assignment(struct eski_consume_state *consumer,
                              const struct esk_json_value *root) {
    struct eski_cursor *cursors = esk_alloc_zeroed(ESK_TOPIC_PARTITIONS_MAX, sizeof(*cursors));
    struct esk_json_iterator each = esk_json_field_elements(root, "assignment");
    struct esk_json_value place;
    size_t count = 0;
    size_t gained = 0;
    size_t old = 0; /* Both lists are sorted by partition. */
    while (count < ESK_TOPIC_PARTITIONS_MAX && esk_json_next_element(&each, &place)) {
        uint32_t partition = (uint32_t)esk_json_field_number(&place, "partition");
        while (old < consumer->cursor_count && consumer->cursors[old].partition < partition) {
            old++;
        }
        bool is_kept =
            old < consumer->cursor_count && consumer->cursors[old].partition == partition;
        cursors[count++] = is_kept
                               ? consumer->cursors[old]
                               : (struct eski_cursor){.partition = partition, .until = UINT64_MAX};
        gained += !is_kept;
    }
    free(consumer->cursors);
    consumer->cursors = cursors;
    consumer->cursor_count = count;
    consumer->is_outdated = false;
    return gained;
}

static int join(struct eski_consume_state *consumer, struct esk_retry *retry,
                size_t partition_count) {
    struct esk_json_value root;
    int code = eski_member_join(consumer->member, retry, consumer->topic, &root);
    if (code == ESK_EXIT_DONE && take_assignment(consumer, &root) > 0 &&
        consumer->cursor_count != partition_count) {
        code = esk_session_pause(consumer->session, HAND_OVER_MS);
    }
    code = code == ESK_EXIT_DONE ? eski_consume_from_commits(consumer, retry) : code;
    for (size_t i = 0; i < consumer->cursor_count && code == ESK_EXIT_DONE; i++) {
        code = eski_consume_commit(consumer, &consumer->cursors[i]);
    }
    return code;
}

/* Reports an empty assignment and, with --follow, waits for the next rebalance. */
static int wait_for_assignment(struct eski_consume_state *consumer, bool follows) {
    struct pollfd pollers[] = {{.fd = STDOUT_FILENO}, eski_member_poller(consumer->member)};
    (void)esk_print_error(0, "other members of %s have all partitions of %s%s", consumer->group,
                          consumer->topic, follows ? "; waiting for one" : "");
    if (follows && esk_interrupt_poll(pollers, 2, -1) < 0) {
        return ESK_EXIT_FAILED;
    }
    return pollers[0].revents ? esk_session_stdout_closed(consumer->session) : ESK_EXIT_DONE;
}

int eski_consume_as_member(struct eski_consume_state *consumer) {
    bool follows = esk_arguments_number(consumer->session->arguments, "follow") != 0;
    struct esk_retry retry = {.session = consumer->session, .count_max = follows ? UINT64_MAX : 0};
    size_t partition_count = consumer->cursor_count;
    consumer->cursor_count = 0;
    consumer->member = eski_member_create(consumer->session, consumer->group);
    if (!consumer->member) {
        return ESK_EXIT_FAILED;
    }
    int code = ESKI_CONSUME_OUTDATED;
    while (code == ESKI_CONSUME_OUTDATED) {
        code = join(consumer, &retry, partition_count);
        if (code == ESK_EXIT_DONE) {
            code = consumer->cursor_count ? eski_consume_read(consumer)
                                          : wait_for_assignment(consumer, follows);
        }
        /* Rejoin if a commit was skipped because of a rebalance, or if a departed member may have
         * left unread partitions. */
        if (code == ESK_EXIT_DONE &&
            (consumer->is_outdated || (consumer->left && !eski_member_confirm(consumer->member)))) {
            code = ESKI_CONSUME_OUTDATED;
        }
    }
    eski_member_destroy(consumer->member);
    consumer->member = nullptr;
    return code;
}
