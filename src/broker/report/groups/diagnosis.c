/* SPDX-License-Identifier: Apache-2.0 */
/* Implements diagnosis.h in two steps. The `find` functions note all that the facts show. Then
 * `choose_findings` keeps the findings that explain the others. */
#include "broker/report/groups/diagnosis.h"

#include "base/min_max.h"
#include "broker/groups/redrive_groups.h"
#include "groups/consumer_protocol.h"
#include "model/timeline.h"
#include "queues/window.h"

#define RETENTION_PERCENT_MAX 80
#define DELAYED_WARNING_MIN (ESK_QUEUE_DELAYED_MAX / 5 * 4)
#define HOT_LAG_MIN 100 /* A few records say nothing about a partition's traffic. */
#define REFETCHES_MIN 3
#define UNCOMMITTED_RESTARTS_MIN 5
/* librdkafka also fetches for an application that hangs. So fetches excuse a missing commit only
 * for twice its usual interval, and at most for this time, which suffices for a sink that commits
 * hourly. A very short stuck_after_ms lowers it to that time multiplied by the factor. */
#define RARE_COMMIT_MS_MAX 7200000
#define RARE_COMMIT_FACTOR 100
/* The rate of a consumer that keeps committing one offset only approaches 0. */
#define IDLE_OFFSETS_PER_S 0.01
#define RATE_AGE_MS_MAX (UINT64_C(2) * ESK_RATE_WINDOW_MS)
/* Within this time after a rebalance began, members have moved to their new partitions. */
#define HANDOVER_MS 20000
/* The fetches are listed after the view, so their ages can be higher by about this time. */
#define LISTING_MS 500
#define BUSY_READERS_MAX 256 /* The partitions of further readers are judged one by one. */
/* Kafka's console consumer makes up such a group, and commits nothing for it. */
#define CONSOLE_GROUP_PREFIX "console-consumer-"

/* --- Reading the facts --- */

static uint64_t age_of(const struct esk_group_facts *facts, int64_t time_ms) {
    int64_t now_ms = facts->view->signs.now_ms;
    return now_ms > time_ms ? (uint64_t)now_ms - (uint64_t)time_ms : 0;
}

static bool is_judged(const struct esk_group_facts *facts, size_t index) {
    return facts->lag->commits[index].is_known && !facts->view->offsets[index].is_unsubscribed;
}

static uint64_t unchanged_ms(const struct esk_group_facts *facts,
                             const struct esk_offset_view *commit) {
    return ESK_MAX(commit->unchanged_ms, age_of(facts, commit->time_ms));
}

/* However short stuck_after_ms is, a commit that still has a rate is advancing. */
static bool is_advancing(const struct esk_group_facts *facts,
                         const struct esk_offset_view *commit) {
    uint64_t still_ms = unchanged_ms(facts, commit);
    return !facts->view->has_rates || still_ms < facts->stuck_after_ms ||
           (commit->offsets_per_s >= IDLE_OFFSETS_PER_S && still_ms <= RATE_AGE_MS_MAX);
}

/* Returns for how long the commit has stood before a record that could be read, or 0. */
static uint64_t waited_ms(const struct esk_group_facts *facts, size_t index) {
    const struct esk_commit_lag *own = &facts->lag->commits[index];
    return is_judged(facts, index) && own->has_readable && own->lag.records > 0
               ? ESK_MIN(unchanged_ms(facts, &facts->view->offsets[index]),
                         (uint64_t)own->lag.age_ms)
               : 0;
}

/* Returns whether a commit has been missing for longer than any fetches excuse. */
static bool outlasts_fetches(const struct esk_group_facts *facts, uint64_t age_ms) {
    return age_ms >= RARE_COMMIT_MS_MAX || age_ms / RARE_COMMIT_FACTOR >= facts->stuck_after_ms;
}

static bool is_commit_overdue(const struct esk_group_facts *facts,
                              const struct esk_offset_view *commit, uint64_t age_ms) {
    return (commit->interval_ms > 0 && age_ms / 2 >= commit->interval_ms) ||
           outlasts_fetches(facts, age_ms);
}

static bool is_expected_to_commit(const struct esk_group_view *view) {
    return strncmp(view->name, CONSOLE_GROUP_PREFIX, strlen(CONSOLE_GROUP_PREFIX)) != 0;
}

/* Trouble is over once it has not recurred for three of its periods. */
static bool recurs(const struct esk_group_facts *facts, int64_t last_ms, uint64_t period_ms) {
    return age_of(facts, last_ms) <= ESK_MAX(3 * period_ms, facts->stuck_after_ms);
}

static struct esk_finding at_commit(const struct esk_offset_view *commit, uint64_t count,
                                    uint64_t age_ms) {
    return (struct esk_finding){true,           commit->topic, commit->partition,
                                commit->offset, count,         age_ms};
}

static void keep_older(struct esk_finding *kept, struct esk_finding finding) {
    if (!kept->is_found || finding.age_ms > kept->age_ms) {
        *kept = finding;
    }
}

/* --- Silences --- */

enum esk_reason esk_finding_reason(const struct esk_group_view *view, enum esk_finding_kind kind) {
    static const enum esk_reason reasons[ESK_FINDING_FIRST_REMARK] = {
        [ESK_FINDING_REFETCHES] = ESK_REASON_GROUP_REFETCHING,
        [ESK_FINDING_RESTARTS] = ESK_REASON_GROUP_RESTARTING,
        [ESK_FINDING_REBALANCES] = ESK_REASON_GROUP_REBALANCING,
        [ESK_FINDING_WITHOUT_MEMBERS] = ESK_REASON_GROUP_WITHOUT_MEMBERS,
        [ESK_FINDING_STUCK] = ESK_REASON_GROUP_STUCK,
        [ESK_FINDING_HOT_PARTITION] = ESK_REASON_PARTITION_HOT,
        [ESK_FINDING_OVERTAKEN] = ESK_REASON_GROUP_OVERTAKEN,
        [ESK_FINDING_NEAR_RETENTION] = ESK_REASON_GROUP_NEAR_RETENTION,
        [ESK_FINDING_DEAD_LETTERS_BLOCKED] = ESK_REASON_DEAD_LETTERS_BLOCKED,
        [ESK_FINDING_QUEUE_FULL] = ESK_REASON_QUEUE_STOPPED,
        [ESK_FINDING_WITHOUT_WORKERS] = ESK_REASON_QUEUE_WITHOUT_WORKERS,
        [ESK_FINDING_MANY_DELAYED] = ESK_REASON_QUEUE_NEAR_DELAY_LIMIT,
        [ESK_FINDING_FAILING_JOB] = ESK_REASON_QUEUE_JOB_FAILING,
        [ESK_FINDING_GIVEN_UP] = ESK_REASON_JOBS_GIVEN_UP,
        [ESK_FINDING_BEYOND_END] = ESK_REASON_GROUP_BEYOND_END,
    };
    return kind == ESK_FINDING_OVERTAKEN && view->kind == ESK_GROUP_SHARE
               ? ESK_REASON_QUEUE_OVERTAKEN
               : reasons[kind];
}

/* `topic` is nullptr for a finding about the whole group. */
static bool is_silenced(const struct esk_group_facts *facts, enum esk_finding_kind kind,
                        const char *topic) {
    const struct esk_problem_objects about = {.group = facts->view->name, .topic = topic};
    return kind < ESK_FINDING_FIRST_REMARK &&
           esk_warning_is_silenced(facts->silences, esk_finding_reason(facts->view, kind), &about);
}

/* Keeps the oldest finding of its kind that is not silenced. */
static void keep_unless_silenced(const struct esk_group_facts *facts, enum esk_finding_kind kind,
                                 struct esk_finding finding, struct esk_finding *found) {
    if (!is_silenced(facts, kind, finding.topic)) {
        keep_older(&found[kind], finding);
    }
}

/* --- What the members' fetches show --- */

int esk_group_fetch_compare(const void *a, const void *b) {
    const struct esk_group_fetch *left = a, *right = b;
    int order = strcmp(left->topic, right->topic);
    return order != 0 ? order
                      : (left->partition > right->partition) - (left->partition < right->partition);
}

struct reading {
    bool is_reading;     /* A member keeps asking for the records after those that it got. */
    uint64_t reading_ms; /* The time since it first got some. */
    const struct esk_fetch_position *refetch; /* A member keeps going back to one offset. */
    const struct esk_fetch_position *latest;  /* Of the connection that asked last, or nullptr. */
};

static bool was_handed_over(const struct esk_group_facts *facts,
                            const struct esk_fetch_position *position) {
    uint64_t rebalanced_ms = age_of(facts, facts->view->signs.rebalanced_ms);
    return position->asked_ms >= facts->stuck_after_ms && position->opened_ms > rebalanced_ms &&
           position->asked_ms + HANDOVER_MS > rebalanced_ms;
}

/* A static member restarts without a rebalance. Each new process begins at the commit and fetches
 * ahead, even if it then fails. A consumer that has only reconnected continues after the commit. */
static bool has_just_restarted(const struct esk_group_facts *facts,
                               const struct esk_fetch_position *position, uint64_t committed) {
    return position->first_offset == committed && position->opened_ms < facts->stuck_after_ms &&
           position->opened_ms + HANDOVER_MS < age_of(facts, facts->view->signs.rebalanced_ms);
}

/* Judges the fetches of one partition, and advances *next past them. Another application on a
 * member's host can have the same client id, such as "rdkafka", so only what holds for all such
 * connections counts. `committed` is ESK_NO_COMMIT if there is no commit. */
static struct reading reading_of(const struct esk_group_facts *facts,
                                 const struct esk_group_fetch *partition, uint64_t committed,
                                 size_t *next) {
    struct reading all = {.is_reading = true, .reading_ms = UINT64_MAX};
    size_t count = 0, refetch_count = 0;
    for (int order; *next < facts->fetch_count &&
                    (order = esk_group_fetch_compare(&facts->fetches[*next], partition)) <= 0;
         ++*next) {
        const struct esk_fetch_position *each = facts->fetches[*next].position;
        uint64_t from = committed != ESK_NO_COMMIT ? committed : each->first_offset;
        if (order < 0 || each->ended_count > 0 || each->next_offset < from ||
            was_handed_over(facts, each)) {
            continue;
        }
        bool refetches = each->repeat_count >= REFETCHES_MIN && each->repeated_offset >= from &&
                         each->repeated_ms < facts->stuck_after_ms;
        count++;
        refetch_count += refetches;
        all.refetch = each;
        if (all.latest == nullptr || each->asked_ms < all.latest->asked_ms) {
            all.latest = each;
        }
        all.is_reading &= !refetches && each->asked_offset > from &&
                          each->asked_ms < facts->stuck_after_ms &&
                          !has_just_restarted(facts, each, committed);
        all.reading_ms = ESK_MIN(all.reading_ms, each->served_ms);
    }
    all.is_reading &= count > 0;
    /* A client that has once committed may read for another group by now. */
    if (refetch_count != count || facts->view->member_count == 0) {
        all.refetch = nullptr;
    }
    return all;
}

/* Commits must be passed in ascending order, with the same *next. */
static struct reading reading_at(const struct esk_group_facts *facts, size_t index, size_t *next) {
    const struct esk_offset_view *commit = &facts->view->offsets[index];
    const struct esk_group_fetch partition = {.topic = commit->topic,
                                              .partition = commit->partition};
    return reading_of(facts, &partition, commit->offset, next);
}

/* Some consumers commit the last offset that they have read, and so have a lag of 1 at the end. */
static bool commits_last_read(const struct esk_group_facts *facts, size_t index,
                              const struct reading *reading) {
    return facts->lag->commits[index].lag.records == 1 && reading->is_reading &&
           reading->latest->next_offset == reading->latest->asked_offset;
}

/* Topics must be passed in ascending order, with the same *next. */
static bool has_commits(const struct esk_group_view *view, const char *topic, size_t *next) {
    while (*next < view->offset_count && strcmp(view->offsets[*next].topic, topic) < 0) {
        ++*next;
    }
    return *next < view->offset_count && strcmp(view->offsets[*next].topic, topic) == 0;
}

static void find_uncommitted(const struct esk_group_facts *facts, struct esk_finding *found) {
    const struct esk_group_view *view = facts->view;
    uint64_t stable_ms = age_of(facts, view->signs.rebalanced_ms);
    if (view->member_count == 0 || stable_ms < facts->stuck_after_ms ||
        !is_expected_to_commit(view)) {
        return;
    }
    for (size_t next = 0, commit = 0; next < facts->fetch_count;) {
        const struct esk_group_fetch *fetch = &facts->fetches[next];
        const struct reading reading = reading_of(facts, fetch, ESK_NO_COMMIT, &next);
        struct esk_finding finding = {.is_found = true,
                                      .topic = fetch->topic,
                                      .partition = fetch->partition,
                                      .age_ms = reading.reading_ms};
        if (reading.reading_ms < facts->stuck_after_ms) {
            continue;
        }
        if (reading.is_reading && !has_commits(view, fetch->topic, &commit)) {
            keep_older(&found[ESK_FINDING_NEVER_COMMITS], finding);
        } else if (reading.refetch != nullptr &&
                   esk_group_view_offset(view, esk_slice_text(fetch->topic), fetch->partition) ==
                       nullptr) {
            finding.offset = reading.refetch->repeated_offset;
            finding.count = reading.refetch->repeat_count;
            keep_unless_silenced(facts, ESK_FINDING_REFETCHES, finding, found);
        }
    }
}

/* Only connections that began to read just after a join without commits are evidence. */
static void find_start_at_end(const struct esk_group_facts *facts, struct esk_finding *found) {
    uint64_t joined_ms = age_of(facts, facts->view->signs.rebalanced_ms);
    for (size_t next = 0; facts->view->signs.is_new && next < facts->fetch_count;) {
        const struct esk_group_fetch *first = &facts->fetches[next];
        struct esk_finding finding = {.topic = first->topic, .partition = first->partition};
        bool all_agree = true;
        for (; next < facts->fetch_count &&
               esk_group_fetch_compare(&facts->fetches[next], first) == 0;
             next++) {
            const struct esk_fetch_position *each = facts->fetches[next].position;
            if (facts->view->member_count > 0 && each->ended_count == 0 &&
                each->opened_ms <= joined_ms + LISTING_MS &&
                each->opened_ms + HANDOVER_MS > joined_ms) {
                finding.is_found = true;
                finding.offset = each->first_offset;
                all_agree &= each->began_at_end && each->asked_offset >= each->first_offset;
            }
        }
        if (finding.is_found && all_agree) {
            keep_older(&found[ESK_FINDING_BEGAN_AT_END], finding);
        }
    }
}

bool esk_group_needs_fetches(const struct esk_group_facts *facts) {
    const struct esk_group_view *view = facts->view;
    bool needs = view->signs.restarts.count > 0 || (view->signs.is_new && view->members != nullptr);
    for (size_t t = 0, commit = 0; t < view->topic_count; t++) {
        needs |= !has_commits(view, view->topics[t], &commit);
    }
    for (size_t i = 0; i < view->offset_count; i++) {
        needs |= waited_ms(facts, i) >= facts->stuck_after_ms;
        const struct esk_lag *lag = &facts->lag->commits[i].lag;
        needs |= is_judged(facts, i) && lag->records == 1 &&
                 lag->retention_percent >= RETENTION_PERCENT_MAX;
    }
    return needs && view->signs.reader_count > 0;
}

/* --- Partitions that wait while their consumer reads a backlog ---
 *
 * A client hands out all records of one fetch before those of the next. Java's consumer fetches 1
 * MiB from each partition, so at 10 small records a second, each partition's turn takes 15 minutes.
 * A partition is stuck only if its consumer has no such backlog, or has passed over it. */

/* The readers that advance in a partition whose records have waited for stuck_after_ms. */
struct busy_readers {
    struct busy_reader {
        uint64_t key;
        uint64_t asked_ms; /* The age of the oldest fetch on which it is working. */
        double turn_ms;    /* The time that it needs for the records of one fetch. */
    } items[BUSY_READERS_MAX];
    size_t count;
};

static size_t busy_index(const struct busy_readers *busy, uint64_t key) {
    size_t at = 0;
    while (at < busy->count && busy->items[at].key != key) {
        at++;
    }
    return at;
}

static void find_busy_readers(const struct esk_group_facts *facts, struct busy_readers *busy) {
    busy->count = 0;
    for (size_t i = 0, next = 0; i < facts->view->offset_count && busy->count < BUSY_READERS_MAX;
         i++) {
        const struct esk_offset_view *commit = &facts->view->offsets[i];
        const struct esk_lag *lag = &facts->lag->commits[i].lag;
        const struct esk_fetch_position *position = reading_at(facts, i, &next).latest;
        if (position == nullptr || !is_judged(facts, i) || lag->records <= 0 ||
            (uint64_t)lag->age_ms < facts->stuck_after_ms || !is_advancing(facts, commit)) {
            continue;
        }
        size_t at = busy_index(busy, position->reader);
        if (at == busy->count) {
            busy->items[busy->count++] = (struct busy_reader){.key = position->reader};
        }
        struct busy_reader *reader = &busy->items[at];
        reader->asked_ms = ESK_MAX(reader->asked_ms, position->asked_ms);
        if (commit->offsets_per_s >= IDLE_OFFSETS_PER_S) {
            double fetched = (double)(position->next_offset - position->asked_offset);
            reader->turn_ms = ESK_MAX(reader->turn_ms, 1000 * fetched / commit->offsets_per_s);
        }
    }
}

static bool awaits_turn(const struct esk_group_facts *facts, const struct busy_readers *busy,
                        const struct reading *reading, uint64_t age_ms) {
    const struct esk_fetch_position *position = reading->latest;
    if (position == nullptr || (reading->is_reading && outlasts_fetches(facts, age_ms))) {
        return false;
    }
    size_t at = busy_index(busy, position->reader);
    if (at == busy->count) {
        return false;
    }
    /* A client may fetch a partition again just before the next one's turn begins. */
    double partitions = (double)facts->fetch_count / ESK_MAX(facts->view->member_count, 1U);
    return position->asked_ms <= busy->items[at].asked_ms + facts->stuck_after_ms / 2 ||
           (double)position->asked_ms <= (partitions + 1) * busy->items[at].turn_ms;
}

/* --- Consumer groups --- */

static void find_rebalances(const struct esk_group_facts *facts,
                            struct esk_group_diagnosis *diagnosis) {
    const struct esk_group_signs *signs = &facts->view->signs;
    for (size_t i = 0; i < signs->rebalance_count && diagnosis->rebalance == nullptr; i++) {
        const struct esk_rebalance_event *event = &signs->rebalances[i];
        if (event->repeat_count >= 2 && event->cause != ESK_REBALANCE_JOINED &&
            event->cause != ESK_REBALANCE_TOPICS_CHANGED &&
            recurs(facts, event->time_ms, event->span_ms / (event->repeat_count - 1))) {
            diagnosis->rebalance = event;
        }
    }
}

/* Returns the time that covers the whole lives of the last two consumers of a current series of
 * restarts, or UINT64_MAX. A commit that is this old has been tried twice. */
static uint64_t two_attempts_ms(const struct esk_group_facts *facts) {
    const struct esk_restarts *restarts = &facts->view->signs.restarts;
    uint64_t since_ms = age_of(facts, restarts->since_ms);
    uint64_t span_ms = since_ms - ESK_MIN(since_ms, age_of(facts, restarts->last_ms));
    return restarts->count > 0 && recurs(facts, restarts->last_ms, span_ms / 2) ? since_ms
                                                                                : UINT64_MAX;
}

static bool fetches_got_nothing(const struct esk_group_facts *facts) {
    bool got_nothing = facts->fetch_count > 0;
    for (size_t i = 0; i < facts->fetch_count; i++) {
        const struct esk_fetch_position *each = facts->fetches[i].position;
        got_nothing &= each->next_offset == each->first_offset;
    }
    return got_nothing;
}

/* Finds the offset from which the last consumers all got records before they ended. */
static struct esk_finding repeated_start(const struct esk_group_facts *facts,
                                         uint64_t attempts_ms) {
    struct esk_finding oldest = {0};
    for (size_t next = 0; next < facts->fetch_count;) {
        const struct esk_group_fetch *first = &facts->fetches[next];
        struct esk_finding finding = {true, first->topic, first->partition,
                                      .count = facts->view->signs.restarts.count};
        uint64_t ended_count = 0;
        for (; next < facts->fetch_count &&
               esk_group_fetch_compare(&facts->fetches[next], first) == 0;
             next++) {
            const struct esk_fetch_position *each = facts->fetches[next].position;
            if (each->ended_count > 0 && each->opened_ms <= attempts_ms + LISTING_MS) {
                finding.is_found &= ended_count == 0 || finding.offset == each->first_offset;
                finding.offset = each->first_offset;
                finding.age_ms = ESK_MAX(finding.age_ms, each->served_ms);
                ended_count += each->ended_count;
            }
        }
        if (finding.is_found && ended_count >= 2) {
            keep_older(&oldest, finding);
        }
    }
    return oldest;
}

/* Before the group's first commit, only fetches tell a crash loop from a job with nothing to read.
 * Groups of other protocol types, such as Kafka Connect's workers, have nothing to commit. */
static void find_uncommitted_restarts(const struct esk_group_facts *facts,
                                      struct esk_group_diagnosis *diagnosis) {
    const struct esk_group_view *view = facts->view;
    const struct esk_restarts *restarts = &view->signs.restarts;
    uint64_t attempts_ms = two_attempts_ms(facts);
    if (!view->signs.is_new || view->offset_count > 0 || attempts_ms == UINT64_MAX ||
        !esk_slice_equal(view->protocol_type, esk_slice_text(ESK_CONSUMER_PROTOCOL_TYPE)) ||
        !is_expected_to_commit(view) || fetches_got_nothing(facts)) {
        return;
    }
    /* The length of the series is estimated from its last two consumers. */
    uint64_t span_ms = attempts_ms - ESK_MIN(attempts_ms, age_of(facts, restarts->last_ms));
    bool lasts = span_ms * restarts->count / 2 >= facts->stuck_after_ms;
    const struct esk_finding start = repeated_start(facts, attempts_ms);
    if (start.is_found && (lasts || diagnosis->rebalance != nullptr)) {
        keep_unless_silenced(facts, ESK_FINDING_RESTARTS, start, diagnosis->findings);
    } else if (lasts && restarts->count >= UNCOMMITTED_RESTARTS_MIN) {
        diagnosis->findings[ESK_FINDING_ENDS_UNCOMMITTED] =
            (struct esk_finding){.is_found = true, .count = restarts->count};
    }
}

/* Returns the commit that has changed last, or nullptr. */
static const struct esk_offset_view *last_changed(const struct esk_group_facts *facts) {
    const struct esk_offset_view *last = nullptr;
    for (size_t i = 0; i < facts->view->offset_count; i++) {
        const struct esk_offset_view *each = &facts->view->offsets[i];
        last =
            last == nullptr || unchanged_ms(facts, each) < unchanged_ms(facts, last) ? each : last;
    }
    return last;
}

/* A partition is hot if it gets half of its topic's records, and far more than an even share. It
 * must also hold most of the lag, because producers send records without a key in bursts. */
static void find_hot_partition(const struct esk_group_facts *facts, size_t index,
                               struct esk_finding *found) {
    const struct esk_commit_lag *own = &facts->lag->commits[index];
    if (facts->lag->unavailable_partitions > 0 || own->partition_count < 2 ||
        own->topic_produced_per_s <= 0 || own->lag.records < HOT_LAG_MIN ||
        own->lag.records <= facts->lag->total.records / 2 ||
        (uint64_t)own->lag.age_ms < facts->stuck_after_ms) {
        return;
    }
    double share = own->lag.produced_per_s / own->topic_produced_per_s;
    if (share >= ESK_MAX(0.5, ESK_MIN(0.8, 2.0 / own->partition_count))) {
        keep_unless_silenced(facts, ESK_FINDING_HOT_PARTITION,
                             at_commit(&facts->view->offsets[index], (uint64_t)(100 * share + 0.5),
                                       (uint64_t)own->lag.age_ms),
                             found);
    }
}

static void find_stalls(const struct esk_group_facts *facts,
                        struct esk_group_diagnosis *diagnosis) {
    const struct esk_group_view *view = facts->view;
    const struct esk_offset_view *last = last_changed(facts);
    struct esk_finding *found = diagnosis->findings;
    uint64_t attempts_ms = two_attempts_ms(facts);
    struct busy_readers busy;
    find_busy_readers(facts, &busy);
    for (size_t i = 0, next = 0; last != nullptr && i < view->offset_count; i++) {
        const struct esk_offset_view *commit = &view->offsets[i];
        uint64_t age_ms = waited_ms(facts, i);
        if (!is_judged(facts, i) || !facts->lag->commits[i].has_readable) {
            continue;
        }
        const struct reading reading = reading_at(facts, i, &next);
        struct esk_finding finding = at_commit(commit, 0, age_ms);
        finding.offset = ESK_MAX(commit->offset, facts->lag->commits[i].start_offset);
        bool is_late = age_ms >= facts->stuck_after_ms;
        /* A job that a timer starts restarts too, and may have given up this topic. */
        bool reads_other_topic = view->member_count == 0 &&
                                 unchanged_ms(facts, last) < attempts_ms &&
                                 strcmp(last->topic, commit->topic) != 0;
        bool has_steady_reader = reading.is_reading && reading.reading_ms >= attempts_ms;
        enum esk_finding_kind kind = ESK_FINDING_STUCK;
        if (is_late && reading.refetch != nullptr) {
            kind = ESK_FINDING_REFETCHES;
            finding.offset = reading.refetch->repeated_offset;
            finding.count = reading.refetch->repeat_count;
        } else if (age_ms >= attempts_ms && (is_late || diagnosis->rebalance != nullptr) &&
                   !reads_other_topic && !has_steady_reader) {
            kind = ESK_FINDING_RESTARTS;
            finding.count = view->signs.restarts.count;
        } else if (!is_late || is_advancing(facts, commit)) {
            find_hot_partition(facts, i, found);
            continue;
        } else if (commits_last_read(facts, i, &reading)) {
            kind = ESK_FINDING_COMMITS_LAST_READ;
        } else if (awaits_turn(facts, &busy, &reading, age_ms)) {
            kind = ESK_FINDING_AWAITS_TURN;
        } else if (reading.is_reading && !is_commit_overdue(facts, commit, age_ms)) {
            kind = ESK_FINDING_COMMITS_RARELY;
        }
        if (!is_silenced(facts, kind, commit->topic)) {
            diagnosis->stalled_count += kind < ESK_FINDING_FIRST_REMARK;
            keep_older(&found[kind], finding);
        }
    }
}

static void find_commits_beyond_end(const struct esk_group_facts *facts,
                                    struct esk_finding *found) {
    for (size_t i = 0; i < facts->view->offset_count && !facts->lag->is_unconfirmed; i++) {
        if (is_judged(facts, i) && facts->lag->commits[i].lag.records < 0) {
            keep_unless_silenced(facts, ESK_FINDING_BEYOND_END,
                                 at_commit(&facts->view->offsets[i], 0, 0), found);
        }
    }
}

static void find_unsubscribed(const struct esk_group_view *view, struct esk_finding *finding) {
    for (size_t i = view->offset_count; i-- > 0;) {
        const struct esk_offset_view *commit = &view->offsets[i];
        if (commit->is_unsubscribed && commit->topic != finding->topic) {
            *finding = at_commit(commit, finding->count + 1, 0);
        }
    }
}

static void find_idle_members(const struct esk_group_view *view, struct esk_finding *idle) {
    uint64_t assigned = 0;
    for (uint32_t m = 0; view->members != nullptr && m < view->member_count; m++) {
        uint64_t count = 0;
        for (struct esk_consumer_topics held =
                 esk_consumer_assignment(view->protocol_type, view->members[m].assignment);
             esk_consumer_topics_next(&held);) {
            count += held.partition_count;
        }
        assigned += count;
        idle->count += count == 0;
    }
    idle->is_found = view->phase == ESK_GROUP_STABLE && view->topic_count > 0 && assigned > 0 &&
                     assigned < view->member_count;
}

/* --- Retention --- */

/* Returns the unread offsets that were deleted lately. A new coordinator has no count, but a group
 * that stays before the log start is proof too, unless only a transaction's marker lies between. */
static uint64_t removed_in(const struct esk_group_facts *facts, size_t index) {
    const struct esk_offset_view *commit = &facts->view->offsets[index];
    const struct esk_partition_signs *signs = commit->signs;
    bool is_share = facts->view->kind == ESK_GROUP_SHARE;
    uint64_t next = is_share && signs != nullptr ? signs->next_offset : commit->offset;
    uint64_t start = facts->lag->commits[index].start_offset;
    uint64_t passed = start > next ? esk_offset_distance_estimate(next, start) : 0;
    bool is_proof = passed > 1 && (is_share ? signs != nullptr
                                            : waited_ms(facts, index) >= facts->stuck_after_ms);
    bool is_recent = signs != nullptr && signs->removed_age_ms / 3 < facts->stuck_after_ms;
    uint64_t counted = is_recent ? signs->removed_count : 0;
    return is_proof ? ESK_MAX(counted, passed) : counted;
}

/* A delayed job is meant to be old. It counts only if it has failed, or if due jobs wait. */
static uint32_t retention_percent_of(const struct esk_group_facts *facts, size_t index) {
    const struct esk_partition_signs *signs = facts->view->offsets[index].signs;
    const struct esk_commit_lag *own = &facts->lag->commits[index];
    return signs != nullptr && signs->has_delays && !signs->starts_with_retry &&
                   signs->due_age_ms < facts->stuck_after_ms
               ? own->undelivered_retention_percent
               : own->lag.retention_percent;
}

static void find_losses(const struct esk_group_facts *facts, struct esk_finding *found) {
    struct esk_finding *lost = &found[ESK_FINDING_OVERTAKEN],
                       *near = &found[ESK_FINDING_NEAR_RETENTION];
    uint64_t total = 0;
    for (size_t i = 0, next = 0; i < facts->view->offset_count; i++) {
        const struct esk_offset_view *commit = &facts->view->offsets[i];
        const struct esk_lag *lag = &facts->lag->commits[i].lag;
        if (!is_judged(facts, i)) {
            continue;
        }
        uint64_t count = removed_in(facts, i);
        if (count > 0 && !is_silenced(facts, ESK_FINDING_OVERTAKEN, commit->topic)) {
            total += count;
            if (count > lost->count) {
                *lost = at_commit(commit, count, 0);
            }
        }
        const struct reading reading = reading_at(facts, i, &next);
        const uint32_t percent = retention_percent_of(facts, i);
        if (lag->records > 0 && percent >= RETENTION_PERCENT_MAX && percent > near->count &&
            !commits_last_read(facts, i, &reading) &&
            !is_silenced(facts, ESK_FINDING_NEAR_RETENTION, commit->topic)) {
            *near = at_commit(commit, percent, 0);
        }
    }
    lost->count = total;
    near->is_found &= !lost->is_found;
}

/* --- Share groups: a worker is whoever asks for jobs or holds some, as HTTP has no members --- */

static void find_given_up(const struct esk_group_facts *facts, struct esk_finding *finding) {
    uint64_t total = 0;
    for (size_t i = 0; i < facts->view->offset_count; i++) {
        const struct esk_offset_view *commit = &facts->view->offsets[i];
        const struct esk_partition_signs *signs = commit->signs;
        if (signs != nullptr && signs->given_up_age_ms / 3 < facts->stuck_after_ms &&
            !is_silenced(facts, ESK_FINDING_GIVEN_UP, commit->topic)) {
            total += signs->given_up_count;
            if (signs->given_up_count > finding->count) {
                *finding = at_commit(commit, signs->given_up_count, 0);
                finding->offset = signs->given_up_offset;
            }
        }
    }
    finding->count = total;
}

static void find_failing_jobs(const struct esk_group_facts *facts, struct esk_finding *finding) {
    for (size_t i = 0; i < facts->view->offset_count; i++) {
        const struct esk_offset_view *commit = &facts->view->offsets[i];
        if (commit->signs != nullptr && commit->signs->failing_count > finding->count &&
            !is_silenced(facts, ESK_FINDING_FAILING_JOB, commit->topic)) {
            *finding = at_commit(commit, commit->signs->failing_count, 0);
            finding->offset = commit->signs->failing_offset;
        }
    }
}

static void find_waiting_jobs(const struct esk_group_facts *facts, struct esk_finding *found) {
    const struct esk_group_view *view = facts->view;
    uint64_t held = 0, archiving = 0;
    bool is_asked = false;
    for (size_t i = 0; i < view->offset_count; i++) {
        const struct esk_partition_signs *signs = view->offsets[i].signs;
        if (signs == nullptr) {
            continue;
        }
        held += signs->held;
        archiving += signs->archiving;
        is_asked |= signs->asked_age_ms < facts->stuck_after_ms;
        /* A job has waited this long without any delivery from its partition. */
        uint64_t age_ms = signs->available > 0
                              ? signs->delivered_age_ms
                              : ESK_MIN((uint64_t)facts->lag->commits[i].undelivered_age_ms,
                                        signs->delivered_age_ms);
        if (!signs->is_full) {
            age_ms = ESK_MIN(age_ms, signs->asked_age_ms);
        }
        if (is_judged(facts, i) && age_ms >= facts->stuck_after_ms) {
            keep_unless_silenced(
                facts, signs->is_full ? ESK_FINDING_QUEUE_FULL : ESK_FINDING_WITHOUT_WORKERS,
                at_commit(&view->offsets[i], 0, age_ms), found);
        }
        if (signs->delayed >= DELAYED_WARNING_MIN &&
            signs->delayed > found[ESK_FINDING_MANY_DELAYED].count &&
            !is_silenced(facts, ESK_FINDING_MANY_DELAYED, view->offsets[i].topic)) {
            found[ESK_FINDING_MANY_DELAYED] = at_commit(&view->offsets[i], signs->delayed, 0);
        }
    }
    if (archiving > 0 && view->signs.dead_letter_error.size > 0) {
        keep_unless_silenced(facts, ESK_FINDING_DEAD_LETTERS_BLOCKED,
                             (struct esk_finding){.is_found = true, .count = archiving}, found);
        found[ESK_FINDING_QUEUE_FULL].is_found = false;
    }
    found[ESK_FINDING_MANY_DELAYED].is_found &= !found[ESK_FINDING_QUEUE_FULL].is_found;
    /* Workers that are all busy with long jobs ask for none. */
    found[ESK_FINDING_WITHOUT_WORKERS].is_found &= held == 0 || is_asked;
}

/* --- Choosing among the findings of a consumer group --- */

/* Consumers that assign partitions themselves are no members. Commits and fetches show them. */
static void choose_without_members(const struct esk_group_facts *facts,
                                   struct esk_group_diagnosis *diagnosis) {
    struct esk_finding *found = diagnosis->findings, *stuck = &found[ESK_FINDING_STUCK];
    struct esk_finding *lost = &found[ESK_FINDING_OVERTAKEN],
                       *near = &found[ESK_FINDING_NEAR_RETENTION];
    bool has_advanced = false, has_consumers = found[ESK_FINDING_COMMITS_RARELY].is_found ||
                                               found[ESK_FINDING_COMMITS_LAST_READ].is_found;
    for (size_t i = 0; i < facts->view->offset_count; i++) {
        const struct esk_offset_view *commit = &facts->view->offsets[i];
        has_advanced |= is_advancing(facts, commit);
        has_consumers |=
            commit->time_ms > facts->view->signs.rebalanced_ms &&
            (is_advancing(facts, commit) || age_of(facts, commit->time_ms) < facts->stuck_after_ms);
    }
    if (has_consumers || has_advanced) {
        stuck->is_found &= has_consumers; /* Otherwise, the members have only just left. */
        return;
    }
    const struct esk_finding *of_retention = lost->is_found ? lost : near;
    const struct esk_finding *first = stuck->is_found ? stuck : of_retention;
    if (is_silenced(facts, ESK_FINDING_WITHOUT_MEMBERS, first->topic)) {
        return;
    }
    found[ESK_FINDING_WITHOUT_MEMBERS] = *first;
    found[ESK_FINDING_WITHOUT_MEMBERS].count = lost->count;
    diagnosis->included_loss = *lost;
    diagnosis->included_near_retention = *near;
    lost->is_found = near->is_found = false;
}

static void choose_findings(const struct esk_group_facts *facts,
                            struct esk_group_diagnosis *diagnosis) {
    struct esk_finding *found = diagnosis->findings;
    if (diagnosis->rebalance != nullptr && !is_silenced(facts, ESK_FINDING_REBALANCES, nullptr)) {
        found[ESK_FINDING_REBALANCES] = found[ESK_FINDING_STUCK];
        found[ESK_FINDING_REBALANCES].is_found = true;
        found[ESK_FINDING_REBALANCES].count = diagnosis->rebalance->repeat_count;
    } else if (facts->view->member_count == 0 && !found[ESK_FINDING_RESTARTS].is_found) {
        choose_without_members(facts, diagnosis);
    }
    bool is_explained = false;
    for (size_t kind = 0; kind <= ESK_FINDING_HOT_PARTITION; kind++) {
        found[kind].is_found &= !is_explained;
        is_explained |= found[kind].is_found;
    }
    found[ESK_FINDING_COMMITS_RARELY].is_found &= !is_explained;
    found[ESK_FINDING_NEVER_COMMITS].is_found &= !is_explained;
    found[ESK_FINDING_ENDS_UNCOMMITTED].is_found &= !is_explained;
}

/* Such a group only marks where the next redrive begins. It has no consumers, and a seek would make
 * that redrive skip jobs. */
static bool is_redrive_progress(const struct esk_group_view *view) {
    return view->generation == 0 && view->kind == ESK_GROUP_NO_MEMBERS &&
           esk_redrive_group_queue(esk_slice_text(view->name)).size > 0;
}

static struct esk_group_diagnosis diagnose(const struct esk_group_facts *facts) {
    struct esk_group_diagnosis diagnosis = {0};
    if (facts->view->kind == ESK_GROUP_SHARE) {
        find_losses(facts, diagnosis.findings);
        find_given_up(facts, &diagnosis.findings[ESK_FINDING_GIVEN_UP]);
        find_failing_jobs(facts, &diagnosis.findings[ESK_FINDING_FAILING_JOB]);
        find_waiting_jobs(facts, diagnosis.findings);
    } else if (!is_redrive_progress(facts->view)) {
        find_losses(facts, diagnosis.findings);
        find_rebalances(facts, &diagnosis);
        find_stalls(facts, &diagnosis);
        find_commits_beyond_end(facts, diagnosis.findings);
        find_uncommitted(facts, diagnosis.findings);
        find_uncommitted_restarts(facts, &diagnosis);
        find_start_at_end(facts, diagnosis.findings);
        find_unsubscribed(facts->view, &diagnosis.findings[ESK_FINDING_UNSUBSCRIBED]);
        find_idle_members(facts->view, &diagnosis.findings[ESK_FINDING_IDLE_MEMBERS]);
        choose_findings(facts, &diagnosis);
    }
    return diagnosis;
}

/* A group with warnings is judged a second time with the silences, to see what they hide. */
struct esk_group_diagnosis esk_group_diagnose(const struct esk_group_facts *facts) {
    struct esk_group_facts without_silences = *facts;
    without_silences.silences = nullptr;
    const struct esk_group_diagnosis all = diagnose(&without_silences);
    if (facts->silences == nullptr || facts->silences->count == 0 ||
        !esk_group_has_warnings(&all)) {
        return all;
    }
    struct esk_group_diagnosis shown = diagnose(facts);
    struct esk_finding *remark = &shown.findings[ESK_FINDING_SILENCED];
    for (size_t kind = 0; kind < ESK_FINDING_FIRST_REMARK; kind++) {
        shown.is_silenced[kind] = all.findings[kind].is_found && !shown.findings[kind].is_found;
        remark->count += shown.is_silenced[kind];
    }
    remark->is_found = remark->count > 0;
    return shown;
}

bool esk_group_has_warnings(const struct esk_group_diagnosis *diagnosis) {
    bool is_found = false;
    for (size_t kind = 0; kind < ESK_FINDING_FIRST_REMARK; kind++) {
        is_found |= diagnosis->findings[kind].is_found;
    }
    return is_found;
}
