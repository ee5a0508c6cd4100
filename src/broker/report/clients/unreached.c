/* SPDX-License-Identifier: Apache-2.0 */
/* Implements unreached.h. A client is listed if it keeps asking for a node without arriving, or if
 * it has arrived nowhere: many clients ask once, and then retry the advertised address forever.
 *
 * An idle producer and a health check do the same, so a warning needs more. Either the client keeps
 * asking for its coordinator, or it works with other nodes and asks faster than a periodic refresh
 * would, while nobody arrives at this one. */
#include "broker/report/clients/unreached.h"

#include "base/min_max.h"
#include "broker/report/problems.h"

#include <stdlib.h>

#define REPEATS_MIN 5
/* Java and librdkafka ask about once a second while they cannot reach a leader. */
#define RETRY_GAP_MS_MAX 2000
#define NAMESAKES_MAX 64 /* The most that are examined for one client. */

struct evidence {
    const struct esk_referral_report *reports;
    size_t count;
    const struct esk_referral_report *source,
        *target; /* The referral leads from one to the other. */
    struct esk_client_hashes client;
};

static int compare_numbers(uint64_t a, uint64_t b) {
    return (a > b) - (a < b);
}

static int compare_names(struct esk_client_hashes a, struct esk_client_hashes b) {
    return a.stem != b.stem ? compare_numbers(a.stem, b.stem) : compare_numbers(a.host, b.host);
}

static int compare_sightings(const void *left, const void *right) {
    const struct esk_sighting *a = left, *b = right;
    int order = compare_numbers(a->client.listener, b->client.listener);
    return order ? order : compare_names(a->client, b->client);
}

/* Returns the index of the first sighting that does not precede the client's. */
static size_t lower_bound(const struct esk_referral_report *report,
                          struct esk_client_hashes client) {
    const struct esk_sighting key = {.client = client};
    size_t low = 0, high = report->sighting_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare_sightings(&report->sightings[middle], &key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static const struct esk_sighting *sighting_of(const struct esk_referral_report *report,
                                              struct esk_client_hashes client) {
    size_t at = lower_bound(report, client);
    return at < report->sighting_count &&
                   memcmp(&report->sightings[at].client, &client, sizeof client) == 0
               ? &report->sightings[at]
               : nullptr;
}

static struct esk_sighting sighting_anywhere(const struct evidence *evidence,
                                             struct esk_client_hashes client) {
    struct esk_sighting sum = {.arrival_age_ms = ESK_AGE_NEVER};
    for (size_t i = 0; i < evidence->count; i++) {
        const struct esk_sighting *found = sighting_of(&evidence->reports[i], client);
        if (found != nullptr) {
            sum.was_referred |= found->was_referred;
            sum.arrival_age_ms = ESK_MIN(sum.arrival_age_ms, found->arrival_age_ms);
        }
    }
    return sum;
}

static bool has_anybody_arrived(const struct evidence *evidence) {
    const struct esk_referral_report *target = evidence->target;
    const struct esk_client_hashes first = {.listener = evidence->client.listener};
    for (size_t i = lower_bound(target, first);
         i < target->sighting_count && target->sightings[i].client.listener == first.listener;
         i++) {
        if (target->sightings[i].arrival_age_ms != ESK_AGE_NEVER) {
            return true;
        }
    }
    return false;
}

/* One client can have two hosts. Behind a load balancer for bootstrapping, it arrives from a host
 * that has never asked. Behind NAT, each of two nodes sees only one of its hosts. */
static bool may_have_other_host(const struct evidence *evidence, uint64_t within_ms) {
    const struct esk_referral_report *target = evidence->target;
    const struct esk_client_hashes client = evidence->client;
    size_t first = lower_bound(target, (struct esk_client_hashes){client.listener, client.stem, 0});
    for (size_t i = first; i < ESK_MIN(target->sighting_count, first + NAMESAKES_MAX); i++) {
        const struct esk_client_hashes other = target->sightings[i].client;
        if (other.listener == client.listener && other.stem == client.stem &&
            other.host != client.host && target->sightings[i].arrival_age_ms <= within_ms &&
            (!sighting_anywhere(evidence, other).was_referred ||
             (sighting_of(evidence->source, other) == nullptr &&
              sighting_of(target, client) == nullptr))) {
            return true;
        }
    }
    return false;
}

static uint64_t futile_ms_of(const struct evidence *evidence, const struct esk_referral *referral) {
    const struct esk_sighting *seen = sighting_of(evidence->target, evidence->client);
    uint64_t absent_ms = seen != nullptr ? seen->arrival_age_ms : ESK_AGE_NEVER;
    absent_ms -= ESK_MIN(absent_ms, ESK_ARRIVAL_INTERVAL_MS);
    uint64_t began_ms = ESK_MIN(referral->first_age_ms, evidence->target->complete_ms);
    began_ms = ESK_MIN(began_ms, absent_ms);
    if (referral->kind == ESK_REFERRAL_BROKER || began_ms <= referral->last_age_ms ||
        referral->last_age_ms > ESK_REFERRAL_PAUSE_MS_MAX) {
        return 0;
    }
    /* The streak's referrals are taken to be evenly spread. */
    uint64_t futile_ms = began_ms - referral->last_age_ms;
    uint64_t streak_ms = referral->first_age_ms - referral->last_age_ms;
    return referral->count * futile_ms / streak_ms >= REPEATS_MIN ? futile_ms : 0;
}

/* The client may spread its requests over all nodes that it has asked. */
static bool asks_like_retry(const struct evidence *evidence, const struct esk_referral *referral) {
    uint64_t count = 0;
    for (size_t i = 0; i < evidence->count; i++) {
        const struct esk_sighting *found = sighting_of(&evidence->reports[i], evidence->client);
        count += found != nullptr && found->was_referred ? referral->count - 1 : 0;
    }
    return referral->first_age_ms - referral->last_age_ms < count * RETRY_GAP_MS_MAX;
}

/* Returns whether the client is to be listed. */
static bool judge(const struct evidence *evidence, const struct esk_referral *referral,
                  struct esk_unreached *found) {
    bool works = sighting_anywhere(evidence, evidence->client).arrival_age_ms != ESK_AGE_NEVER;
    *found = (struct esk_unreached){.client = evidence->client,
                                    .node = referral->node,
                                    .futile_ms = futile_ms_of(evidence, referral)};
    if (found->futile_ms == 0) {
        return !works && referral->last_age_ms < evidence->target->complete_ms;
    }
    found->is_warning =
        referral->kind == ESK_REFERRAL_COORDINATOR
            ? !may_have_other_host(evidence, found->futile_ms + referral->last_age_ms)
            : works && asks_like_retry(evidence, referral) && !has_anybody_arrived(evidence);
    return true;
}

static int compare_cases(const struct esk_unreached *a, const struct esk_unreached *b) {
    int order = compare_names(a->client, b->client);
    return order ? order : compare_numbers(a->node, b->node);
}

static int compare_strongest_first(const void *left, const void *right) {
    const struct esk_unreached *a = left, *b = right;
    int order = compare_cases(a, b);
    order = order ? order : compare_numbers(b->is_warning, a->is_warning);
    return order ? order : compare_numbers(b->futile_ms, a->futile_ms);
}

static struct esk_unreached_list keep_strongest(struct esk_unreached_list all) {
    struct esk_unreached_list kept = {all.items, 0};
    qsort(all.items, all.count, sizeof *all.items, compare_strongest_first);
    for (size_t i = 0; i < all.count; i++) {
        if (kept.count == 0 || compare_cases(&kept.items[kept.count - 1], &all.items[i]) != 0) {
            kept.items[kept.count++] = all.items[i];
        }
    }
    return kept;
}

struct esk_unreached_list esk_unreached_find(struct esk_referral_report *reports, size_t count,
                                             struct esk_arena *arena) {
    struct esk_unreached_list all = {0};
    size_t referral_count = 0;
    for (size_t n = 0; n < count; n++) {
        referral_count += reports[n].referral_count;
        if (reports[n].sighting_count > 1) {
            qsort(reports[n].sightings, reports[n].sighting_count, sizeof *reports->sightings,
                  compare_sightings);
        }
    }
    all.items = esk_arena_alloc_array(arena, referral_count + 1, sizeof *all.items);
    for (size_t n = 0; n < count; n++) {
        for (size_t i = 0; i < reports[n].referral_count; i++) {
            const struct esk_referral *referral = &reports[n].referrals[i];
            struct evidence evidence = {reports, count, &reports[n], reports,
                                        esk_client_hashes_of(&referral->client)};
            while (evidence.target < reports + count && evidence.target->node != referral->node) {
                evidence.target++;
            }
            struct esk_unreached *found = &all.items[all.count];
            if (evidence.target < reports + count && judge(&evidence, referral, found)) {
                found->client_id = esk_arena_text(arena, referral->client.id);
                found->host = esk_arena_text(arena, referral->client.host);
                found->address = esk_arena_text(arena, referral->address);
                all.count++;
            }
        }
    }
    return keep_strongest(all);
}

struct esk_unreached_list esk_unreached_of_row(struct esk_unreached_list all,
                                               const struct esk_clients_row *row) {
    const struct esk_client_hashes client = esk_client_hashes_of(&(struct esk_referred_client){
        .id = esk_slice_text(row->client_id), .host = esk_slice_text(row->address)});
    struct esk_unreached_list own = {0};
    size_t count = strcmp(row->protocol, "kafka") == 0 ? all.count : 0;
    for (size_t i = 0; i < count; i++) {
        if (compare_names(all.items[i].client, client) == 0 && own.count++ == 0) {
            own.items = &all.items[i];
        }
    }
    return own;
}

void esk_unreached_explain(struct esk_buffer *out, const struct esk_unreached *unreached) {
    const struct esk_time_in_words time = esk_time_in_words(unreached->futile_ms);
    const struct esk_problem_values values = {
        .figure = unreached->address,
        .time = unreached->futile_ms > 0 ? time.text : nullptr,
        .outcome = unreached->is_warning ? nullptr : "An idle client looks the same."};
    esk_sentences_append(out,
                         "The client has been sent to {figure}[ again and again for {time}], but "
                         "has not arrived there.[ {outcome}] If it times out, run `esk cluster "
                         "nodes --try-kafka` on its host.",
                         &values);
}
