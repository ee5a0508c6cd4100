/* SPDX-License-Identifier: Apache-2.0 */
/* Warns of a member that keeps making its group rebalance; see groups/rebalance_history.h. */
#include "broker/report/group_warnings_private.h"

#include "base/min_max.h"

/* The sentences use the syntax of definitions/health.toml. */
static const struct {
    const char *outcome, *advice;
} texts[ESK_REBALANCE_CAUSE_COUNT] = {
    [ESK_REBALANCE_LEFT] = {"left the group[ ({detail})], and is replaced each time",
                            "Find out why its process keeps restarting. With a "
                            "`group.instance.id`, a quick restart causes no rebalance."},
    [ESK_REBALANCE_LEFT_AND_RETURNED] =
        {"left the group[ ({detail})] and came back without a restart",
         "A consumer does that if it does not poll within `max.poll.interval.ms`[, which is "
         "{time}]. Raise that setting, or process fewer records between polls."},
    [ESK_REBALANCE_SESSION_EXPIRED] =
        {"sent no heartbeat within its session timeout[ of {time}]",
         "Check whether its process crashes or pauses, or loses its network. For pauses, raise the "
         "session timeout: `session.timeout.ms` of a classic member, the group's "
         "`consumer.session.timeout.ms`, or `--coord-member-timeout` for HTTP and ES01."},
    [ESK_REBALANCE_TOO_SLOW] = {"did not take part in a rebalance in time[ ({time})]",
                                "Raise its `max.poll.interval.ms`, or process fewer records "
                                "between polls."},
    [ESK_REBALANCE_REQUESTED] = {"asked for a rebalance[ ({detail})]",
                                 "Check whether it keeps changing its subscription, or whether "
                                 "topics that match it keep being created."},
};

bool eski_check_rebalances(const struct eski_group_check *check) {
    const struct esk_group_signs *signs = &check->view->signs;
    const struct esk_rebalance_event *event = signs->rebalances;
    if (signs->rebalance_count == 0 || event->repeat_count < 2 ||
        texts[event->cause].outcome == NULL) {
        return false;
    }
    /* The trouble is over once it has not recurred for three of its periods. */
    uint64_t age_ms = (uint64_t)ESK_MAX(signs->now_ms - event->time_ms, 0);
    if (age_ms > ESK_MAX(3 * (event->span_ms / (event->repeat_count - 1)),
                         check->checks->query->stuck_after_ms)) {
        return false;
    }
    struct esk_buffer member = {0}, reason = {0}, outcome = {0}, advice = {0};
    const struct esk_time_in_words timeout = esk_time_in_words(event->timeout_ms);
    esk_buffer_append(&reason, event->reason.data, event->reason.size);
    const struct esk_problem_values values = {.detail = esk_problem_text(&reason),
                                              .time = event->timeout_ms > 0 ? timeout.text : NULL};
    esk_sentences_append(&outcome, texts[event->cause].outcome, &values);
    esk_sentences_append(&advice, texts[event->cause].advice, &values);
    eski_group_warn(check, ESK_REASON_GROUP_REBALANCING, event->repeat_count, NULL,
                    event->repeat_count,
                    (struct esk_problem_values){
                        .detail = esk_client_in_words(event->client_id.size > 0 ? event->client_id
                                                                                : event->member_id,
                                                      event->host, &member),
                        .time = esk_time_in_words(event->span_ms).text,
                        .outcome = esk_problem_text(&outcome),
                        .advice = esk_problem_text(&advice)});
    esk_buffer_fini(&member);
    esk_buffer_fini(&reason);
    esk_buffer_fini(&outcome);
    esk_buffer_fini(&advice);
    return true;
}
