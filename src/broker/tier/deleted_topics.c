/* SPDX-License-Identifier: Apache-2.0 */
/* Removes the objects of deleted topics. Their manifests were deleted with the partitions, so this
 * is the only code that deletes what a listing returns. That is safe because a topic's uuid is
 * never reused. Deletion begins a day after a catalogue without the topic was uploaded. The topic's
 * row stays until its prefix was found empty twice, a day apart.
 *
 * The store may refuse to delete any object. A round goes on after a failure, and begins at a
 * random topic and object, so that such objects cannot use up the time of every round. */
#include "broker/tier/tier_manager_private.h"

#include "base/mutation.h"
#include "base/time_units.h"
#include "broker/tier/manifest_rebuild.h"

struct clearing {
    struct esk_tier *tier;
    uint64_t until_ns; /* The round stops then, so that metadata copies are not delayed. */
    bool is_cut_short;
    enum esk_err err; /* The store's last failure. */
};

static size_t random_start(const struct esk_tier *tier) {
    uint32_t number;
    esk_random_bytes(tier->platform, &number, sizeof(number));
    return number;
}

static bool has_time(struct clearing *clearing) {
    clearing->is_cut_short = esk_monotonic_ns(clearing->tier->platform) > clearing->until_ns ||
                             esk_tier_is_closing(clearing->tier);
    return !clearing->is_cut_short;
}

static bool succeeds(struct clearing *clearing, enum esk_err err, const struct esk_error *error) {
    if (err != ESK_OK) {
        clearing->err = err;
        esk_tier_report_failure(clearing->tier, error);
    }
    return err == ESK_OK;
}

/* Deletes the objects of one listing. Returns false if the listing failed. */
static bool clear_prefix(struct clearing *clearing, const struct esk_tier_state *tier_state,
                         size_t number, struct esk_uuid topic, bool *was_empty) {
    const struct esk_remote_path prefix =
        esk_remote_topic_path(esk_tier_state_cluster(tier_state, number), topic);
    struct esk_tier *tier = clearing->tier;
    struct esk_buffer names = {0};
    struct esk_error error;
    /* After a failure, a short listing might have only objects that cannot be deleted. */
    enum esk_err err = atomic_load(&tier->has_failed[ESK_TIER_DUTY_CLEAR_TOPICS])
                           ? esk_tier_list_all(tier, prefix.text, &names, &error)
                           : esk_tier_list(tier, prefix.text, &names, &error);
    err = esk_tier_unless_ancestor_is_gone(tier, tier_state, number, err);
    const struct esk_remote_path *paths = (const void *)names.data;
    size_t count = names.size / sizeof(*paths), first = random_start(tier);
    bool is_listed = count > 0 || succeeds(clearing, err, &error);
    *was_empty &= count == 0;
    for (size_t i = 0; i < count && (i == 0 || has_time(clearing)); i++) {
        err = esk_tier_delete(tier, paths[(first + i) % count].text, &error);
        esk_tier_count(&tier->metrics.deletions, succeeds(clearing, err, &error));
    }
    esk_buffer_fini(&names);
    return is_listed;
}

/* Returns only the catalogue's errors. */
static enum esk_err clear_topic(struct eski_tier_manager *tier_manager, struct clearing *clearing,
                                const struct esk_tier_state *tier_state, struct esk_tier_topic row,
                                struct esk_error *error) {
    bool was_empty = true, is_listed = true;
    for (size_t i = 0; i < esk_tier_state_cluster_count(tier_state); i++) {
        is_listed &= clear_prefix(clearing, tier_state, i, row.uuid, &was_empty);
    }
    if (!is_listed || (!was_empty && row.stage == ESK_TIERED_TOPIC_DELETED)) {
        return ESK_OK;
    }
    ESK_REACHED(TIER_TOPIC_CLEARED);
    row.stage = !was_empty                              ? ESK_TIERED_TOPIC_DELETED
                : row.stage == ESK_TIERED_TOPIC_DELETED ? ESK_TIERED_TOPIC_EMPTY
                                                        : ESK_TIERED_TOPIC_NONE;
    return eski_tier_manager_set_row(tier_manager, row, error);
}

void eski_tier_manager_clear_deleted(struct eski_tier_manager *tier_manager,
                                     const struct eski_catalogue_view *catalogue_view) {
    const struct esk_tier_state *tier_state = &catalogue_view->tier_state;
    struct esk_tier *tier = tier_manager->tier;
    if (tier_state->phase != ESK_TIER_STATE_OWN || atomic_load(&tier->is_objected_to) ||
        esk_monotonic_ns(tier->platform) < tier_manager->clear_retry_ns) {
        return;
    }
    int64_t horizon_ms = esk_tier_horizon_ms(tier, tier->options.delete_delay_ms);
    uint64_t round_ns = tier->options.interval_ms * ESK_NS_PER_MS / 2;
    struct clearing clearing = {.tier = tier};
    struct esk_error error;
    enum esk_err err = ESK_OK;
    size_t first = random_start(tier);
    for (size_t i = 0; i < tier_state->topic_count && err == ESK_OK; i++) {
        const struct esk_tier_topic row = tier_state->topics[(first + i) % tier_state->topic_count];
        if (row.stage == ESK_TIERED_TOPIC_LISTED || row.since_ms > horizon_ms) {
            continue;
        }
        if (clearing.until_ns == 0) {
            err = eski_tier_manager_claim(tier_manager, ESKI_CLAIM_RENEW, &error);
            clearing.until_ns = tier_manager->checked_ns + round_ns;
        } else if (!has_time(&clearing)) {
            break;
        }
        if (atomic_load(&tier->is_objected_to)) {
            break;
        }
        err = err ? err : clear_topic(tier_manager, &clearing, tier_state, row, &error);
    }
    if (err != ESK_OK) {
        esk_tier_report_failure(tier, &error);
    } else if (clearing.err != ESK_OK || !clearing.is_cut_short) {
        clearing.err = esk_tier_record_duty(tier, ESK_TIER_DUTY_CLEAR_TOPICS, clearing.err);
    }
    tier_manager->clear_retry_ns = clearing.err != ESK_OK ? clearing.until_ns + round_ns : 0;
}
