/* SPDX-License-Identifier: Apache-2.0 */
/* Warns of a share group whose jobs wait without being delivered. HTTP workers are not members, so
 * a worker is whoever asks for jobs or holds some. */
#include "broker/report/group_warnings_private.h"

#include "base/min_max.h"

#include <stdio.h>

/* Returns for how long a job has waited without any delivery from the partition, or 0. */
static uint64_t waiting_ms(const struct eski_group_check *check, size_t index) {
    const struct esk_partition_signs *signs = check->view->offsets[index].signs;
    uint64_t age_ms = (uint64_t)check->lag->commits[index].undelivered_age_ms;
    return signs->available > 0 ? signs->delivered_age_ms
                                : ESK_MIN(age_ms, signs->delivered_age_ms);
}

static void warn_of_full(const struct eski_group_check *check, size_t index, uint64_t age_ms) {
    const struct esk_offset_view *commit = &check->view->offsets[index];
    const struct esk_partition_signs *signs = commit->signs;
    char states[80];
    snprintf(states, sizeof(states), "%u in flight, %u delayed", signs->held, signs->delayed);
    eski_group_warn(
        check, ESK_REASON_QUEUE_STOPPED, age_ms, commit, 0,
        (struct esk_problem_values){.time = esk_time_in_words(age_ms).text, .outcome = states});
}

static void warn_of_dead_letters(const struct eski_group_check *check, uint64_t archiving) {
    struct esk_buffer error = {0};
    esk_buffer_append(&error, check->view->signs.dead_letter_error.data,
                      check->view->signs.dead_letter_error.size);
    eski_group_warn(check, ESK_REASON_DEAD_LETTERS_BLOCKED, archiving, NULL, archiving,
                    (struct esk_problem_values){.detail = esk_problem_text(&error)});
    esk_buffer_fini(&error);
}

struct finding {
    size_t index;
    uint64_t age_ms; /* 0 if nothing was found. */
};

static void keep_older(struct finding *finding, size_t index, uint64_t age_ms) {
    *finding = age_ms > finding->age_ms ? (struct finding){index, age_ms} : *finding;
}

void eski_check_queue(const struct eski_group_check *check) {
    const struct esk_group_view *view = check->view;
    uint64_t stuck_after_ms = check->checks->query->stuck_after_ms, held = 0, archiving = 0;
    struct finding full = {0}, unasked = {0};
    bool is_asked = false;
    for (size_t i = 0; i < view->offset_count; i++) {
        const struct esk_partition_signs *signs = view->offsets[i].signs;
        if (signs == NULL) {
            continue;
        }
        held += signs->held;
        archiving += signs->archiving;
        is_asked |= signs->asked_age_ms < stuck_after_ms;
        if (signs->is_full) {
            keep_older(&full, i, waiting_ms(check, i));
        } else {
            keep_older(&unasked, i, ESK_MIN(waiting_ms(check, i), signs->asked_age_ms));
        }
    }
    if (archiving > 0 && view->signs.dead_letter_error.size > 0) {
        warn_of_dead_letters(check, archiving);
    } else if (full.age_ms >= stuck_after_ms) {
        warn_of_full(check, full.index, full.age_ms);
    }
    /* Workers that are all busy with long jobs ask for none. */
    if (unasked.age_ms >= stuck_after_ms && (held == 0 || is_asked)) {
        eski_group_warn(
            check, ESK_REASON_QUEUE_WITHOUT_WORKERS, unasked.age_ms, NULL, 0,
            (struct esk_problem_values){.detail = view->offsets[unasked.index].topic,
                                        .time = esk_time_in_words(unasked.age_ms).text});
    }
}
