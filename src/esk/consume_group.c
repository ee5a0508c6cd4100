/* SPDX-License-Identifier: Apache-2.0 */
/* esk consume as a member: joins, reads what it is given until the group changes, and joins again.
 *
 * The broker moves a partition at once, while its last member may still be printing. So a member
 * asks before each answer that it prints whether its assignment stands, and one that gains
 * partitions gives the others time to notice and commit. */
#include "esk/consume_private.h"
#include "esk/interrupt.h"
#include "model/limits.h"

#include <stdlib.h>
#include <unistd.h>

#define HAND_OVER_MS (4 * ESKI_MEMBER_BEAT_MS)

/* Makes the readings those of the assignment; what it had before goes on where it was. Returns how
 * many are new. */
static size_t take_assignment(struct eski_consuming *consuming, const struct esk_json_value *root) {
    struct eski_reading *readings = esk_alloc_zeroed(ESK_TOPIC_PARTITIONS_MAX, sizeof(*readings));
    struct esk_json_iterator each = esk_json_field_elements(root, "assignment");
    struct esk_json_value place;
    size_t count = 0;
    size_t gained = 0;
    size_t old = 0; /* both lists ascend */
    while (count < ESK_TOPIC_PARTITIONS_MAX && esk_json_next_element(&each, &place)) {
        uint32_t partition = (uint32_t)esk_json_field_number(&place, "partition");
        while (old < consuming->reading_count && consuming->readings[old].partition < partition) {
            old++;
        }
        bool is_kept =
            old < consuming->reading_count && consuming->readings[old].partition == partition;
        readings[count++] =
            is_kept ? consuming->readings[old] : (struct eski_reading){.partition = partition};
        gained += !is_kept;
    }
    free(consuming->readings);
    consuming->readings = readings;
    consuming->reading_count = count;
    consuming->is_outdated = false;
    return gained;
}

static int join(struct eski_consuming *consuming, struct esk_retry *retry, size_t partition_count) {
    struct esk_json_value root;
    int code = eski_member_join(consuming->member, retry, consuming->topic, &root);
    if (code == ESK_EXIT_DONE && take_assignment(consuming, &root) > 0 &&
        consuming->reading_count != partition_count) {
        code = esk_session_pause(consuming->session, HAND_OVER_MS);
    }
    code = code == ESK_EXIT_DONE ? eski_consume_from_commits(consuming, retry) : code;
    for (size_t i = 0; i < consuming->reading_count && code == ESK_EXIT_DONE; i++) {
        code = eski_consume_commit(consuming, &consuming->readings[i]);
    }
    return code;
}

/* With no partition of its own. */
static int stand_by(struct eski_consuming *consuming, bool follows) {
    struct pollfd pollers[] = {{.fd = STDOUT_FILENO}, eski_member_poller(consuming->member)};
    (void)esk_complain(0, "other members of %s have all partitions of %s%s", consuming->group,
                       consuming->topic, follows ? "; waiting for one" : "");
    if (follows && esk_interrupt_poll(pollers, 2, -1) < 0) {
        return ESK_EXIT_FAILED;
    }
    return pollers[0].revents ? esk_session_lose_reader(consuming->session) : ESK_EXIT_DONE;
}

int eski_consume_as_member(struct eski_consuming *consuming) {
    bool follows = esk_arguments_number(consuming->session->arguments, "follow") != 0;
    struct esk_retry retry = {.session = consuming->session, .count_max = follows ? UINT64_MAX : 0};
    size_t partition_count = consuming->reading_count;
    consuming->reading_count = 0;
    consuming->member = eski_member_create(consuming->session, consuming->group);
    if (!consuming->member) {
        return ESK_EXIT_FAILED;
    }
    int code = ESKI_CONSUME_OUTDATED;
    while (code == ESKI_CONSUME_OUTDATED) {
        code = join(consuming, &retry, partition_count);
        if (code == ESK_EXIT_DONE) {
            code = consuming->reading_count ? eski_consume_read(consuming)
                                            : stand_by(consuming, follows);
        }
        /* A commit was held back, or one who has left may have left work. */
        if (code == ESK_EXIT_DONE &&
            (consuming->is_outdated ||
             (consuming->left && !eski_member_confirm(consuming->member)))) {
            code = ESKI_CONSUME_OUTDATED;
        }
    }
    eski_member_destroy(consuming->member);
    consuming->member = NULL;
    return code;
}
