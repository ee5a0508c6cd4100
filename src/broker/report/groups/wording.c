/* SPDX-License-Identifier: Apache-2.0 */
/* Implements wording_private.h. The sentences here use the syntax of definitions/health.toml, which
 * has the main sentences of the warnings. */
#include "broker/report/groups/wording_private.h"

#include "base/min_max.h"

#include <inttypes.h>
#include <stdio.h>

static const char *const remarks[ESK_FINDING_COUNT] = {
    /* No fetch shows that the consumers that have ended got the same records. */
    [ESK_FINDING_ENDS_UNCOMMITTED] =
        "The group has no commit yet, and its consumers have ended {figure} times in a "
        "row. That is normal for a job that has had nothing to read. Otherwise, check "
        "their log: each may fail on the same record.",
    [ESK_FINDING_COMMITS_RARELY] =
        "The group keeps fetching from partition {partition} of {topic}, but its commit "
        "there has not advanced for {time}. The lag counts from that commit, where a "
        "restarted consumer would begin. Unless it commits that rarely, check its "
        "consumers: some clients keep fetching while the application hangs.",
    [ESK_FINDING_UNSUBSCRIBED] =
        "No member subscribes to {topic} any more, but the group's commits there still count "
        "towards its lag. If that is intended, delete them with `esk group delete-offsets "
        "{argument=GROUP} {topic_argument=TOPIC}`.[ There are {count} such topics.]",
    [ESK_FINDING_BEGAN_AT_END] =
        "The group was new and began at the end of {topic}, as with "
        "`auto.offset.reset=latest`, so it does not get the earlier records. To read them, "
        "stop its consumers and run `esk group seek {argument=GROUP} start --topic {topic}`.",
    [ESK_FINDING_IDLE_MEMBERS] =
        "The group has more members than partitions, so {figure} {member is|members are} "
        "idle. Only one member reads each partition; `esk topic add-partitions` adds more.",
    [ESK_FINDING_NEVER_COMMITS] =
        "The group {subject} has never committed an offset[ in {topic}, which it has been reading "
        "for {time}]. Unless its consumers store their offsets elsewhere, a restart or rebalance "
        "repeats or skips records according to `auto.offset.reset`.",
    [ESK_FINDING_COMMITS_LAST_READ] =
        "The group has fetched all of partition {partition} of {topic}, and its lag there stays at "
        "1. That is normal for consumers that commit the last offset that they have read, instead "
        "of the next one.",
    [ESK_FINDING_AWAITS_TURN] =
        "Partition {partition} of {topic} has waited for {time}, while its consumer works through "
        "the backlog of other partitions. With a lower `max.partition.fetch.bytes`, the consumer "
        "changes between them more often.",
    [ESK_FINDING_SILENCED] =
        "A silence hides {figure} {warning|warnings} about this group; see `esk silence list`.",
};

static const struct {
    const char *outcome, *advice;
} rebalance_texts[ESK_REBALANCE_CAUSE_COUNT] = {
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

/* The values for the sentences of one finding, and the memory that they point to. */
struct words {
    struct esk_problem_values values;
    struct esk_time_in_words time;
    char figure[24];
    struct esk_buffer detail, outcome, advice;
};

static void words_init(struct words *words, const char *group, const struct esk_finding *finding) {
    *words = (struct words){.time = esk_time_in_words(finding->age_ms)};
    snprintf(words->figure, sizeof(words->figure), "%" PRIu64, finding->count);
    words->values =
        (struct esk_problem_values){.subject = group,
                                    .time = finding->age_ms > 0 ? words->time.text : nullptr,
                                    .figure = words->figure,
                                    .count = finding->count,
                                    .is_plural = finding->count != 1,
                                    .partition = finding->partition,
                                    .offset = finding->offset,
                                    .about = {.group = group, .topic = finding->topic}};
}

static const struct esk_problem_values *values_of(struct words *words) {
    words->values.detail = esk_problem_text(&words->detail);
    words->values.outcome = esk_problem_text(&words->outcome);
    words->values.advice = esk_problem_text(&words->advice);
    return &words->values;
}

static void words_fini(struct words *words) {
    esk_buffer_fini(&words->detail);
    esk_buffer_fini(&words->outcome);
    esk_buffer_fini(&words->advice);
}

static void describe_rebalance(struct words *words, const struct esk_rebalance_event *event,
                               bool quotes_client) {
    struct esk_buffer reason = {0};
    const struct esk_time_in_words timeout = esk_time_in_words(event->timeout_ms);
    esk_buffer_append(&reason, event->reason.data, quotes_client ? event->reason.size : 0);
    const struct esk_problem_values values = {.detail = esk_problem_text(&reason),
                                              .time =
                                                  event->timeout_ms > 0 ? timeout.text : nullptr};
    esk_sentences_append(&words->outcome, rebalance_texts[event->cause].outcome, &values);
    esk_sentences_append(&words->advice, rebalance_texts[event->cause].advice, &values);
    esk_client_in_words(event->client_id.size > 0 ? event->client_id : event->member_id,
                        event->host, &words->detail);
    words->time = esk_time_in_words(event->span_ms);
    words->values.time = words->time.text;
    esk_buffer_fini(&reason);
}

static void describe_full_queue(struct words *words, const struct esk_partition_signs *signs) {
    esk_buffer_format(&words->outcome, "%u in flight, %u delayed", signs->held, signs->delayed);
    if (signs->delayed > signs->held) {
        esk_buffer_append_text(&words->advice,
                               "Find out why the workers release or postpone their jobs");
    }
}

static void add_warning(struct eski_group_wording *wording, const struct esk_group_view *view,
                        const struct esk_group_diagnosis *diagnosis, enum esk_finding_kind kind,
                        struct words *words) {
    const struct esk_finding *finding = &diagnosis->findings[kind];
    enum esk_reason reason = esk_finding_reason(view, kind);
    words->values.count = diagnosis->stalled_count;
    if (kind == ESK_FINDING_REBALANCES) {
        describe_rebalance(words, diagnosis->rebalance, wording->is_for_admin);
        if (view->signs.is_new && view->signs.restarts.count > 0) {
            esk_buffer_append_text(
                &words->advice,
                " The group has no commit yet, so each new process may fail on the same record.");
        }
    } else if (kind == ESK_FINDING_QUEUE_FULL) {
        describe_full_queue(
            words,
            esk_group_view_offset(view, esk_slice_text(finding->topic), finding->partition)->signs);
    } else if (kind == ESK_FINDING_DEAD_LETTERS_BLOCKED && wording->is_for_admin) {
        esk_buffer_append(&words->detail, view->signs.dead_letter_error.data,
                          view->signs.dead_letter_error.size);
    }
    /* A group that has been stuck for weeks must not hide one that has just stopped. */
    uint64_t weight = kind == ESK_FINDING_STUCK ? UINT64_MAX - finding->age_ms
                                                : ESK_MAX(finding->age_ms, finding->count);
    esk_problems_add_case(wording->problems, reason, weight, values_of(words));
}

static void add_empty_group(struct eski_group_wording *wording, const char *name,
                            const struct esk_group_diagnosis *diagnosis) {
    const struct esk_finding *finding = &diagnosis->findings[ESK_FINDING_WITHOUT_MEMBERS];
    size_t at = ESK_MIN(wording->empty_count, (uint64_t)ESKI_NAMED_GROUPS_MAX);
    for (; at > 0 && wording->empty[at - 1].finding.age_ms > finding->age_ms; at--) {
        wording->empty[at] = wording->empty[at - 1];
    }
    wording->empty[at] = (struct eski_empty_group){name, *finding};
    wording->empty_count++;
    wording->empty_removed_count += finding->count;
    wording->is_empty_near_retention |= diagnosis->included_near_retention.is_found;
}

void eski_group_wording_add(struct eski_group_wording *wording, const struct esk_group_view *view,
                            const struct esk_group_diagnosis *diagnosis) {
    for (enum esk_finding_kind kind = 0; kind < ESK_FINDING_FIRST_REMARK; kind++) {
        wording->problems->by_reason[esk_finding_reason(view, kind)].silenced_count +=
            diagnosis->is_silenced[kind];
    }
    for (enum esk_finding_kind kind = 0; kind < ESK_FINDING_COUNT; kind++) {
        const struct esk_finding *finding = &diagnosis->findings[kind];
        if (!finding->is_found ||
            !esk_problems_selects(wording->problems,
                                  &(struct esk_problem_objects){.topic = finding->topic})) {
            continue;
        }
        struct words words;
        words_init(&words, view->name, finding);
        if (kind == ESK_FINDING_WITHOUT_MEMBERS) {
            add_empty_group(wording, view->name, diagnosis);
        } else if (kind < ESK_FINDING_FIRST_REMARK) {
            add_warning(wording, view, diagnosis, kind, &words);
        } else if (wording->remarks != nullptr) {
            esk_sentences_append(&words.outcome, remarks[kind], &words.values);
            esk_buffer_append(wording->remarks, words.outcome.data, words.outcome.size);
            esk_buffer_u8(wording->remarks, 0);
        }
        words_fini(&words);
    }
}

void eski_group_wording_end(struct eski_group_wording *wording) {
    size_t named = ESK_MIN(wording->empty_count, (uint64_t)ESKI_NAMED_GROUPS_MAX);
    if (named == 0) {
        return;
    }
    struct words words;
    words_init(&words, wording->empty[0].name, &wording->empty[0].finding);
    words.values.is_plural = named > 1;
    for (size_t i = 0; i < named; i++) {
        esk_enumeration_append(&words.detail, i, wording->empty_count, wording->empty[i].name);
    }
    if (wording->empty_count > named) {
        esk_buffer_format(&words.detail, " and %" PRIu64 " more", wording->empty_count - named);
    }
    if (wording->empty_removed_count > 0) {
        esk_buffer_format(&words.outcome,
                          "Retention or a trim has already deleted %" PRIu64 " of them.",
                          wording->empty_removed_count);
    } else if (wording->is_empty_near_retention) {
        esk_buffer_append_text(&words.outcome, "Some have used over 80 % of their retention.");
    }
    struct esk_problem problem =
        esk_problem_create(ESK_REASON_GROUP_WITHOUT_MEMBERS, 0, values_of(&words));
    for (size_t i = 1; i < named; i++) {
        esk_buffer_append(&problem.groups, wording->empty[i].name,
                          strlen(wording->empty[i].name) + 1);
    }
    esk_problems_take(wording->problems, ESK_REASON_GROUP_WITHOUT_MEMBERS, &problem);
    words_fini(&words);
}
