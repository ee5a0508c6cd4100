/* SPDX-License-Identifier: Apache-2.0 */
/* Warns of a slow disk. */
#include "broker/core/broker_private.h"
#include "broker/report/health_private.h"
#include "broker/report/history.h"

#include <stdlib.h>

#define SLOW_FLUSH_US 200000
#define SLOW_FLUSHES_MIN 5 /* One pause of the disk does not make it slow. */

struct job {
    struct eski_checks *checks;
    struct esk_history history;
};

/* The reason disk_slow compares nodes, so it misses a single broker and equally slow disks. */
static void on_history(struct esk_history *history) {
    struct job *job = ESK_CONTAINER(history, struct job, history);
    const struct esk_health_reason *reasons = job->checks->query->health.reasons;
    const struct esk_history_point *last =
        history->count > 0 ? &history->points[history->count - 1] : NULL;
    uint32_t node = esk_broker_node(job->checks->home);
    if (last != NULL && last->flushes >= SLOW_FLUSHES_MIN && last->flush_mean_us > SLOW_FLUSH_US &&
        !esk_node_set_has(&reasons[ESK_REASON_DISK_SLOW].nodes, node) &&
        !esk_node_set_has(&reasons[ESK_REASON_DISK_STALLED].nodes, node)) {
        const struct esk_node_label label = esk_broker_node_label(job->checks->home, node);
        const struct esk_time_in_words time = esk_time_in_words(last->flush_mean_us / 1000);
        const struct esk_problem_values values = {
            .subject = esk_broker_is_standalone(job->checks->home) ? "the broker" : label.text,
            .time = time.text};
        esk_problems_add(&job->checks->query->problems, ESK_REASON_FLUSHES_SLOW, &values);
    }
    eski_check_end(job->checks, NULL);
    free(job);
}

void eski_check_nodes(struct eski_checks *checks) {
    struct job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->checks = checks;
    job->history.done = on_history;
    esk_broker_history(checks->home, &job->history);
}
