/* SPDX-License-Identifier: Apache-2.0 */
/* Implements review.h with two passes over the groups, each in steps of bounded size. The first
 * finds the members whose fetches matter. When these have been listed, the second judges. */
#include "broker/report/groups/review.h"

#include "broker/core/broker_private.h"
#include "broker/core/steps.h"
#include "broker/report/groups/wording_private.h"
#include "broker/report/health_private.h"
#include "model/limits.h"

#include <stdlib.h>

struct job {
    struct esk_broker_shard *home;
    struct esk_group_review *review;
    struct esk_fetch_listing fetches;
    struct esk_u64_map firsts; /* Maps a reader to the first of its positions, which are sorted. */
    struct eski_group_wording wording;
    struct esk_offload sorting;
    struct esk_mail next_step;
    size_t next, step_count;
};

static struct esk_group_facts next_facts(struct job *job) {
    const struct esk_group_review *review = job->review;
    const struct esk_group_view *view = &review->views[job->next];
    job->step_count += 1 + view->offset_count + view->signs.reader_count;
    return (struct esk_group_facts){view, &review->lags[job->next],
                                    .stuck_after_ms = review->stuck_after_ms,
                                    .silences = &job->home->catalogue.silences};
}

/* Visits some groups, and returns true after the last. Until then, it posts `again`. */
static bool run_step(struct job *job, void (*visit)(struct job *job),
                     void (*again)(struct esk_mail *mail)) {
    for (job->step_count = 0; job->next < job->review->count; job->next++) {
        if (job->step_count >= ESK_STEP_ENTRIES) {
            eski_post(job->home, &job->next_step, again);
            return false;
        }
        visit(job);
    }
    job->next = 0;
    return true;
}

/* --- The second pass --- */

static int compare_texts(const void *a, const void *b) {
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Appends a struct esk_group_fetch for each of the reader's positions in the group's topics. */
static void append_fetches(struct job *job, const struct esk_group_view *view,
                           const struct esk_fetch_position *first, struct esk_buffer *out) {
    const void *end = job->fetches.positions.data + job->fetches.positions.size;
    for (const struct esk_fetch_position *each = first;
         each != end && each->reader == first->reader; each++) {
        const struct esk_topic *topic =
            esk_catalogue_topic_of(&job->home->catalogue, each->group_id);
        const char *name = topic != nullptr && !topic->deleted ? topic->name : nullptr;
        const char *const *own = name == nullptr ? nullptr
                                                 : bsearch(&name, view->topics, view->topic_count,
                                                           sizeof(name), compare_texts);
        job->step_count++;
        if (own != nullptr) {
            struct esk_group_fetch fetch = {.topic = *own, .position = each};
            esk_group_partition(&topic->groups, each->group_id, &fetch.partition);
            esk_buffer_append(out, &fetch, sizeof(fetch));
        }
    }
}

static void judge_group(struct job *job) {
    struct esk_group_facts facts = next_facts(job);
    const struct esk_group_view *view = facts.view;
    struct esk_buffer fetches = {0};
    struct esk_u64_map seen = {0};
    for (size_t i = 0; view->topic_count > 0 && i < view->signs.reader_count; i++) {
        void *first = esk_u64_map_get(&job->firsts, view->signs.readers[i]);
        if (first != nullptr && esk_u64_map_put(&seen, view->signs.readers[i], first) == nullptr) {
            append_fetches(job, view, first, &fetches);
        }
    }
    if (fetches.size > 0) {
        facts.fetches = (const void *)fetches.data;
        facts.fetch_count = fetches.size / sizeof(*facts.fetches);
        qsort(fetches.data, facts.fetch_count, sizeof(*facts.fetches), esk_group_fetch_compare);
    }
    const struct esk_group_diagnosis diagnosis = esk_group_diagnose(&facts);
    eski_group_wording_add(&job->wording, view, &diagnosis);
    if (job->review->judged != nullptr) {
        job->review->judged(job->review, view, &diagnosis);
    }
    esk_u64_map_fini(&seen);
    esk_buffer_fini(&fetches);
    if (job->review->has_warnings != nullptr) {
        job->review->has_warnings[job->next] = esk_group_has_warnings(&diagnosis);
    }
    if (view->member_count > ESK_GROUP_MEMBERS_MAX / 2) {
        char *subject = esk_text_format("the group %s", view->name);
        eski_warn_of_limit(job->review->problems, ESK_LIMIT_GROUP_MEMBERS, view->member_count,
                           ESK_GROUP_MEMBERS_MAX, subject, view->name);
        free(subject);
    }
}

static void judge_groups(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, next_step);
    struct esk_group_review *review = job->review;
    if (run_step(job, judge_group, judge_groups)) {
        eski_group_wording_end(&job->wording);
        esk_u64_map_fini(&job->firsts);
        esk_buffer_fini(&job->fetches.readers);
        esk_buffer_fini(&job->fetches.positions);
        eski_operation_end(job->home);
        free(job);
        review->done(review);
    }
}

/* --- The first pass, and the listing of fetches --- */

static int compare_readers(const void *a, const void *b) {
    const struct esk_fetch_position *left = a, *right = b;
    return (left->reader > right->reader) - (left->reader < right->reader);
}

static void sort_positions(struct esk_offload *offload) {
    struct job *job = ESK_CONTAINER(offload, struct job, sorting);
    struct esk_fetch_position *positions = (void *)job->fetches.positions.data;
    size_t count = job->fetches.positions.size / sizeof(*positions);
    if (count > 0) {
        qsort(positions, count, sizeof(*positions), compare_readers);
    }
    while (count-- > 0) {
        esk_u64_map_put(&job->firsts, positions[count].reader, &positions[count]);
    }
}

static void on_sorted(struct esk_offload *offload) {
    judge_groups(&ESK_CONTAINER(offload, struct job, sorting)->next_step);
}

static void on_fetches(struct esk_fetch_listing *fetches) {
    struct job *job = ESK_CONTAINER(fetches, struct job, fetches);
    job->sorting = (struct esk_offload){.work = sort_positions, .done = on_sorted};
    esk_offload_run(job->home, &job->sorting,
                    fetches->positions.size / sizeof(struct esk_fetch_position));
}

static void prepare_group(struct job *job) {
    const struct esk_group_facts facts = next_facts(job);
    struct esk_group_view *view = &job->review->views[job->next];
    if (view->signs.now_ms == 0) { /* The coordinator has sent no signs. */
        view->signs.now_ms = esk_wall_ms(job->home->broker->options.platform);
    }
    for (size_t i = 0; i < view->offset_count; i++) {
        /* The consumers of a mirror's copy still read its source, where their lag is unknown. */
        const struct esk_topic *topic =
            eski_serving_topic(job->home, esk_slice_text(view->offsets[i].topic));
        facts.lag->commits[i].is_known &= topic != nullptr && !esk_topic_is_following(topic);
    }
    if (!esk_group_needs_fetches(&facts)) {
        view->signs.reader_count = 0;
    }
    esk_buffer_append(&job->fetches.readers, view->signs.readers,
                      view->signs.reader_count * sizeof(*view->signs.readers));
}

static void prepare_groups(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, next_step);
    if (run_step(job, prepare_group, prepare_groups)) {
        esk_broker_list_fetches(job->home, &job->fetches);
    }
}

void esk_broker_review_groups(struct esk_broker_shard *shard, struct esk_group_review *review) {
    struct job *job = esk_alloc(sizeof(*job));
    *job = (struct job){.home = shard,
                        .review = review,
                        .fetches.done = on_fetches,
                        .wording = {.problems = review->problems,
                                    .remarks = review->remarks,
                                    .is_for_admin = review->is_for_admin}};
    eski_operation_begin(shard);
    eski_post(shard, &job->next_step, prepare_groups);
}
