/* SPDX-License-Identifier: Apache-2.0 */
/* Expires idle producers. Every shard records which producers it has served. Shard 0 periodically
 * starts a round, which collects the used producers whose last use in the catalogue is old, writes
 * the new use to the catalogue, and then removes the producers unused for options.producer_idle_ms.
 * The catalogue keeps producers in order of last use, so a round examines only those that expire.
 *
 * A producer's use is written at most once per eski_producer_report_interval_ms, so expiry is
 * delayed by that interval. A use after a long pause is written immediately, so that a crash or
 * stop before the next round cannot expire a producer that was just used. Times come from the
 * catalogue's clock, so changing the machine's clock cannot expire such a producer either. */
#include "broker/produce/producers_private.h"

#include "base/mutation.h"
#include "base/time_units.h"

#include <stdlib.h>
#include <string.h>

/* The most producer ids that one round collects per shard, and that one catalogue entry removes.
 * Such an entry takes about 0.5 ms to apply. */
#define IDS_MAX 2000

struct share {
    uint64_t *ids;
    size_t count;
};

struct round {
    struct esk_broker_shard *shard0;
    struct esk_change change;
    struct eski_producer_expiry expiry;
    uint64_t *ids; /* First the ids to record as used, later the ids to expire. */
    size_t count, capacity;
    uint8_t *id_bytes;
    struct eski_visits visits;
    struct share shares[];
};

static void arm(struct esk_broker_shard *shard0) {
    shard0->producers_armed = true;
    uint64_t interval_ns = shard0->broker->options.producer_interval_ms * ESK_NS_PER_MS;
    esk_timer_start(shard0->loop, &shard0->producers_timer,
                    esk_loop_now_ns(shard0->loop) + interval_ns);
}

static void round_end(struct round *round) {
    struct esk_broker_shard *shard0 = round->shard0;
    free(round->ids);
    free(round->id_bytes);
    free(round);
    eski_operation_end(shard0);
    if (!shard0->stopping) {
        arm(shard0);
    }
}

static void add_id(struct round *round, uint64_t id) {
    if (round->count == round->capacity) {
        round->capacity = round->capacity * 2 + 64;
        round->ids = esk_realloc(round->ids, round->capacity * sizeof(*round->ids));
    }
    round->ids[round->count++] = id;
}

/* Encodes the round's ids for a catalogue entry. The round owns the bytes. */
static struct esk_slice encode_ids(struct round *round) {
    round->id_bytes = esk_realloc(round->id_bytes, round->count * 8);
    for (size_t i = 0; i < round->count; i++) {
        esk_store_u64(round->id_bytes + i * 8, round->ids[i]);
    }
    return esk_slice(round->id_bytes, round->count * 8);
}

/* --- Expiring idle producers --- */

static void forget_next(struct round *round);

static enum esk_err decide_forgotten(struct esk_change *change,
                                     const struct esk_catalogue *catalogue,
                                     struct esk_catalogue_change *entry, struct esk_error *) {
    struct round *round = ESK_CONTAINER(change, struct round, change);
    const struct esk_broker *broker = round->shard0->broker;
    int64_t oldest_ms = eski_producers_time_ms(broker) - (int64_t)broker->options.producer_idle_ms -
                        eski_producer_report_interval_ms(broker);
    const struct esk_link *head = &catalogue->producers.recent;
    round->count = 0;
    for (const struct esk_link *link = head->next; link != head && round->count < IDS_MAX;
         link = link->next) {
        const struct esk_producer *producer = ESK_CONTAINER(link, struct esk_producer, recent);
        if (producer->used_ms > oldest_ms) {
            break;
        }
        add_id(round, producer->id);
    }
    if (round->count > 0) {
        entry->kind = ESK_CATALOGUE_PRODUCERS_FORGOTTEN;
        entry->producers_forgotten.ids = encode_ids(round);
    }
    return ESK_OK;
}

static void windows_gone(struct eski_producer_expiry *expiry) {
    struct round *round = ESK_CONTAINER(expiry, struct round, expiry);
    ESK_REACHED(PRODUCER_EXPIRED);
    if (round->count == IDS_MAX && !round->shard0->stopping) {
        forget_next(round);
        return;
    }
    round_end(round);
}

static void forgotten(struct esk_change *change, enum esk_err err) {
    struct round *round = ESK_CONTAINER(change, struct round, change);
    if (err != ESK_OK || round->count == 0) { /* After an error, the next round tries again. */
        round_end(round);
        return;
    }
    round->expiry = (struct eski_producer_expiry){
        .home = round->shard0, .done = windows_gone, .ids = round->ids, .count = round->count};
    eski_producer_expiry_start(&round->expiry);
}

static void forget_next(struct round *round) {
    round->change.decide = decide_forgotten;
    round->change.done = forgotten;
    round->change.frees_room = true;
    esk_change_submit(round->shard0, &round->change);
}

/* --- Recording the producers' last uses in the catalogue --- */

static enum esk_err decide_used(struct esk_change *change, const struct esk_catalogue *catalogue,
                                struct esk_catalogue_change *entry, struct esk_error *) {
    struct round *round = ESK_CONTAINER(change, struct round, change);
    size_t kept = 0;
    for (size_t i = 0; i < round->count; i++) {
        if (esk_producer_by_id(&catalogue->producers, round->ids[i]) != nullptr) {
            round->ids[kept++] = round->ids[i];
        }
    }
    round->count = kept;
    if (kept > 0) {
        entry->kind = ESK_CATALOGUE_PRODUCERS_USED;
        entry->producers_used.used_ms = eski_producers_time_ms(round->shard0->broker);
        entry->producers_used.ids = encode_ids(round);
    }
    return ESK_OK;
}

static void use_recorded(struct esk_change *change, enum esk_err err) {
    struct round *round = ESK_CONTAINER(change, struct round, change);
    if (err != ESK_OK || round->shard0->stopping) {
        round_end(round);
        return;
    }
    forget_next(round);
}

static enum eski_visited take_touched(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct share *share = &ESK_CONTAINER(visits, struct round, visits)->shares[shard->index];
    struct esk_producers *producers = &shard->catalogue.producers;
    struct esk_link *link;
    share->ids = esk_alloc(IDS_MAX * sizeof(*share->ids));
    while (share->count < IDS_MAX && (link = esk_list_first(&producers->touched)) != nullptr) {
        esk_list_remove(link);
        share->ids[share->count++] = ESK_CONTAINER(link, struct esk_producer, touched)->id;
    }
    return ESKI_VISIT_DONE;
}

static void report_used(struct eski_visits *visits) {
    struct round *round = ESK_CONTAINER(visits, struct round, visits);
    for (uint32_t s = 0; s < round->shard0->broker->shard_count; s++) {
        struct share *share = &round->shares[s];
        for (size_t i = 0; i < share->count; i++) {
            add_id(round, share->ids[i]);
        }
        free(share->ids);
    }
    round->change.decide = decide_used;
    round->change.done = use_recorded;
    esk_change_submit(round->shard0, &round->change);
}

static void timer_run(struct esk_timer *timer) {
    struct esk_broker_shard *shard0 =
        ESK_CONTAINER(timer, struct esk_broker_shard, producers_timer);
    struct esk_broker *broker = shard0->broker;
    shard0->producers_armed = false;
    struct round *round =
        esk_alloc_zeroed(1, sizeof(*round) + broker->shard_count * sizeof(struct share));
    eski_operation_begin(shard0);
    round->shard0 = shard0;
    round->visits.home = shard0;
    round->visits.visit = take_touched;
    round->visits.done = report_used;
    round->visits.reaches_all = true;
    eski_visits_start(&round->visits);
}

static void expedite_back(struct esk_mail *mail) {
    struct esk_broker_shard *shard =
        ESK_CONTAINER(mail, struct esk_broker_shard, producers_expedite);
    shard->is_expediting = false;
    eski_operation_end(shard);
}

/* Fires the round timer now, in shard 0. If a round is running, the timer is not armed and the next
 * round starts on schedule. */
static void expedite_run(struct esk_mail *mail) {
    struct esk_broker_shard *shard =
        ESK_CONTAINER(mail, struct esk_broker_shard, producers_expedite);
    struct esk_broker_shard *shard0 = &shard->broker->shards[0];
    if (shard0->producers_armed && !shard0->stopping) {
        esk_timer_start(shard0->loop, &shard0->producers_timer, esk_loop_now_ns(shard0->loop));
    }
    eski_post(shard, mail, expedite_back);
}

void eski_producers_expedite(struct esk_broker_shard *shard) {
    if (!shard->is_expediting) {
        shard->is_expediting = true;
        eski_operation_begin(shard);
        eski_post(&shard->broker->shards[0], &shard->producers_expedite, expedite_run);
    }
}

void eski_producers_start(struct esk_broker_shard *shard0) {
    eski_publish_catalogue_clock(shard0);
    shard0->producers_timer.run = timer_run;
    arm(shard0);
}
