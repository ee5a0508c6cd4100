/* SPDX-License-Identifier: Apache-2.0 */
/* Claims detect a second cluster with the same identity, such as a restored backup that runs next
 * to the original. A claim is a random number that is committed to the catalogue first and written
 * to the object store second. A claim in the store that is not in the catalogue therefore belongs
 * to another cluster. Each writer lists the claims after its write, so of two concurrent writers at
 * least one sees the other, without a conditional write. A cluster that sees a foreign claim
 * beforehand writes nothing, and so does not stop the cluster that was there first.
 * inquiry_private.h covers a copy that is so fresh that it knows all claims.
 *
 * Each node makes its own claims. Its catalogue may lag, so a node treats a claim as foreign only
 * after committing a catalogue entry of its own since the listing. */
#include "broker/tier/inquiry_private.h"

#include "base/min_max.h"
#include "base/mutation.h"

#include <inttypes.h>
#include <stdlib.h>

/* This many of the newest claims stay in the catalogue even if the store's listing lacks them,
 * because their PUTs may be delayed. */
#define RECENT_CLAIMS 64
#define CLAIM_BYTES sizeof(uint64_t)
/* A renewal stops deleting old claims after this many failures. */
#define FAILED_DELETIONS_MAX 4

struct claiming {
    struct eski_tier_manager *tier_manager;
    struct eski_catalogue_view catalogue_view;
    bool takes;
    struct eski_claims_listing listing;
    uint64_t claim; /* The new claim. */
    uint64_t rival; /* A listed claim that is not in the catalogue; 0 if none. */
    struct esk_buffer entry;
    struct esk_error *error;
};

bool eski_claims_have(const struct esk_buffer *claims, uint64_t claim) {
    for (size_t at = 0; at < claims->size; at += CLAIM_BYTES) {
        if (esk_load_u64(claims->data + at) == claim) {
            return true;
        }
    }
    return false;
}

static uint64_t first_unknown(const struct esk_buffer *listed, const struct esk_buffer *known) {
    for (size_t at = 0; at < listed->size && !ESK_MUTATED(TIER_CLAIMS_IGNORED); at += CLAIM_BYTES) {
        if (!eski_claims_have(known, esk_load_u64(listed->data + at))) {
            return esk_load_u64(listed->data + at);
        }
    }
    return 0;
}

enum esk_err eski_claim_write(struct esk_tier *tier, struct esk_uuid cluster, uint64_t claim,
                              struct esk_error *error) {
    return esk_tier_put(tier, esk_remote_claim_path(cluster, claim).text,
                        esk_slice_text("An Esker cluster keeps its records here.\n"), error);
}

static void delete_claims(const struct claiming *claiming, const struct esk_buffer *claims) {
    struct esk_tier *tier = claiming->tier_manager->tier;
    for (size_t at = 0, failures = 0; at < claims->size && failures < FAILED_DELETIONS_MAX;
         at += CLAIM_BYTES) {
        const struct esk_remote_path path = esk_remote_claim_path(claiming->catalogue_view.cluster,
                                                                  esk_load_u64(claims->data + at));
        if (esk_tier_delete(tier, path.text, claiming->error) != ESK_OK) {
            esk_tier_report_failure(tier, claiming->error);
            failures++;
        }
    }
}

/* --- Recording claims in the catalogue --- */

static void keep_listed(struct claiming *claiming, const struct esk_buffer *listed,
                        const struct esk_buffer *known) {
    for (size_t at = 0; at < listed->size; at += CLAIM_BYTES) {
        uint64_t claim = esk_load_u64(listed->data + at);
        if ((claiming->takes || eski_claims_have(known, claim)) &&
            !eski_claims_have(&claiming->entry, claim)) {
            esk_buffer_u64(&claiming->entry, claim);
        }
    }
}

/* Builds the catalogue's new list of claims. A takeover adds the foreign claims too, so that other
 * nodes do not report them as rivals before they are deleted. */
static enum esk_err decide_claims(void *context, const struct esk_catalogue *catalogue,
                                  struct esk_catalogue_change *entry, struct esk_error *) {
    struct claiming *claiming = context;
    const struct esk_buffer *known = &catalogue->tier_state.claims;
    claiming->rival = claiming->takes ? 0 : first_unknown(&claiming->listing.claims, known);
    claiming->entry.size = 0;
    esk_buffer_u64(&claiming->entry, claiming->claim);
    esk_buffer_append(&claiming->entry, known->data,
                      ESK_MIN(known->size, RECENT_CLAIMS * CLAIM_BYTES));
    keep_listed(claiming, &claiming->listing.claims, known);
    /* Releases up to 0.8 would take an inquiry that the catalogue lacks for a foreign claim. */
    keep_listed(claiming, &claiming->listing.inquiries, known);
    *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_TIER_CLAIMS,
                                           .tier_claims = {esk_buffer_slice(&claiming->entry)}};
    return ESK_OK;
}

static enum esk_err decide_first(void *context, const struct esk_catalogue *catalogue,
                                 struct esk_catalogue_change *entry, struct esk_error *) {
    struct esk_buffer *clusters = &((struct claiming *)context)->entry;
    const struct esk_tier_state *tier_state = &catalogue->tier_state;
    if (tier_state->clusters.size == 0 ||
        !esk_tier_same_uuid(esk_tier_state_cluster(tier_state, 0), catalogue->uuid)) {
        clusters->size = 0;
        esk_buffer_append(clusters, catalogue->uuid.bytes, ESK_UUID_BYTES);
        /* A recovery may have put a successor in front of this cluster's id. */
        for (size_t i = 0; i < esk_tier_state_cluster_count(tier_state); i++) {
            const struct esk_uuid cluster = esk_tier_state_cluster(tier_state, i);
            if (!esk_tier_same_uuid(cluster, catalogue->uuid)) {
                esk_buffer_append(clusters, cluster.bytes, ESK_UUID_BYTES);
            }
        }
        *entry = (struct esk_catalogue_change){
            .kind = ESK_CATALOGUE_TIER_STATE,
            .tier_state = {(uint8_t)tier_state->phase, esk_buffer_slice(clusters)}};
    }
    return ESK_OK;
}

/* --- Checking and renewing this node's claim on the object store --- */

static void set_claim_state(struct esk_tier *tier, enum esk_tier_claim_state claim_state,
                            const char *why) {
    static const char *const events[] = {"", "tier-claimed", "tier-contested", "tier-missing",
                                         "tier-inquiring"};
    bool is_fault = claim_state == ESK_TIER_CONTESTED || claim_state == ESK_TIER_MISSING;
    esk_counter_set(&tier->metrics.is_writable, claim_state == ESK_TIER_CLAIMED);
    if (atomic_exchange(&tier->claim_state, claim_state) != claim_state) {
        ESK_LOG(tier->log, is_fault ? ESK_LOG_ERROR : ESK_LOG_INFO, events[claim_state], why,
                esk_field_text("store", tier->options.store->location));
    }
}

/* If the bucket is gone, local files are the last copies. The state changes before the failure is
 * recorded, so that local retention never takes that for an outage. */
static enum esk_err list_claims(struct claiming *claiming) {
    struct esk_tier *tier = claiming->tier_manager->tier;
    claiming->listing.cluster = claiming->catalogue_view.cluster;
    enum esk_err err = eski_claims_list(tier, &claiming->listing, claiming->error);
    if (err == ESK_ERR_NOT_FOUND) {
        err = claiming->error->code = ESK_ERR_UNAVAILABLE;
        if (esk_tier_state_cluster_count(&claiming->catalogue_view.tier_state) > 0) {
            set_claim_state(tier, ESK_TIER_MISSING, claiming->error->text);
        }
    }
    return esk_tier_record_duty(tier, ESK_TIER_DUTY_LIST_CLAIMS, err);
}

static enum esk_err stop_writing_to_store(const struct claiming *claiming) {
    claiming->tier_manager->rival = claiming->rival;
    if (claiming->rival != 0) {
        ESK_REACHED(TIER_CONTESTED);
        esk_error_set(
            claiming->error, ESK_ERR_CONFLICT,
            "another broker with this cluster's identity has used the store, or has taken over "
            "its objects (claim %016" PRIx64
            "), so uploads and deletions have stopped. If one is a copy of the other, stop "
            "the wrong one, and run esk tier claim against the one that remains",
            claiming->rival);
    } else {
        esk_error_set(
            claiming->error, ESK_ERR_CONFLICT,
            "the store has no claim of this cluster, so nothing is written to it. Check that "
            "it is mounted, and that all nodes use the right store. To use it anyway, run esk "
            "tier claim");
    }
    set_claim_state(claiming->tier_manager->tier,
                    claiming->rival ? ESK_TIER_CONTESTED : ESK_TIER_MISSING, claiming->error->text);
    if (claiming->rival != 0) {
        eski_inquiry_on_contested(claiming->tier_manager, &claiming->listing);
    }
    return ESK_ERR_CONFLICT;
}

/* Commits the new claim to the catalogue, and checks the last listing against the up-to-date
 * catalogue. */
static enum esk_err enter_claim(struct claiming *claiming) {
    enum esk_err err =
        eski_tier_manager_change(claiming->tier_manager, decide_claims, claiming, claiming->error);
    claiming->takes = false;
    if (err == ESK_OK && claiming->rival != 0) {
        return stop_writing_to_store(claiming);
    }
    return err;
}

static enum esk_err make_claim(struct claiming *claiming) {
    struct esk_tier *tier = claiming->tier_manager->tier;
    uint64_t began_ns = esk_monotonic_ns(tier->platform);
    struct esk_buffer earlier = {0};
    esk_buffer_append(&earlier, claiming->listing.claims.data, claiming->listing.claims.size);
    esk_buffer_append(&earlier, claiming->listing.inquiries.data, claiming->listing.inquiries.size);
    uint64_t answered_sum = eski_claims_sum(&claiming->listing.inquiries);
    enum esk_err err = enter_claim(claiming);
    if (err == ESK_OK) {
        err = eski_claim_write(tier, claiming->catalogue_view.cluster, claiming->claim,
                               claiming->error);
        err = esk_tier_record_duty(tier, ESK_TIER_DUTY_WRITE_CLAIM, err);
    }
    if (err == ESK_OK) {
        err = list_claims(claiming);
    }
    if (err == ESK_OK && first_unknown(&claiming->listing.claims, &claiming->entry) != 0) {
        err = enter_claim(claiming);
    }
    if (err == ESK_OK && !claiming->catalogue_view.has_claimed) {
        err = eski_tier_manager_change(claiming->tier_manager, decide_first, claiming,
                                       claiming->error);
    }
    if (err == ESK_OK) {
        eski_objection_heed(claiming->tier_manager, &claiming->listing);
        eski_inquiry_on_claimed(claiming->tier_manager);
        claiming->tier_manager->inquiry.answered_sum = answered_sum;
        atomic_store(&tier->claim, claiming->claim);
        atomic_store(&tier->claimed_ns, began_ns);
        atomic_store(&tier->wants_claim, false);
        set_claim_state(tier, ESK_TIER_CLAIMED, "tiered storage is in use");
        delete_claims(claiming, &earlier);
    }
    esk_buffer_fini(&earlier);
    return err;
}

static enum esk_err inquire(struct claiming *claiming) {
    enum esk_err err = ESK_OK;
    if (claiming->tier_manager->inquiry.deadline_ns == 0) {
        uint64_t claim = claiming->claim;
        claiming->claim = eski_inquiry_draw_number(claiming->tier_manager);
        err = enter_claim(claiming);
        claiming->claim = claim;
    } else if (claiming->rival != 0) { /* Only a current catalogue shows whether it is foreign. */
        err = enter_claim(claiming);
    }
    if (err == ESK_OK) {
        err = eski_inquiry_advance(claiming->tier_manager, &claiming->catalogue_view,
                                   &claiming->listing, claiming->error);
    }
    if (err == ESK_ERR_AGAIN) {
        esk_error_set(
            claiming->error, err,
            "this data directory may be a copy, so the broker asks whether its original still "
            "uses the store; that takes up to about twice --tier-interval");
        set_claim_state(claiming->tier_manager->tier, ESK_TIER_INQUIRING, claiming->error->text);
    }
    return err;
}

static enum esk_err act_on_listing(struct claiming *claiming, enum eski_claim_mode how) {
    struct eski_tier_manager *tier_manager = claiming->tier_manager;
    const struct eski_catalogue_view *view = &claiming->catalogue_view;
    bool may_be_copy = eski_inquiry_is_needed(tier_manager, view);
    bool is_missing = claiming->listing.claims.size == 0 && view->has_claimed;
    bool is_asked =
        claiming->listing.inquiries.size > 0 &&
        eski_claims_sum(&claiming->listing.inquiries) != tier_manager->inquiry.answered_sum;
    enum esk_err err = ESK_OK;
    claiming->rival = first_unknown(&claiming->listing.claims, &view->tier_state.claims);
    esk_random_bytes(tier_manager->tier->platform, &claiming->claim, sizeof(claiming->claim));
    if (claiming->takes) {
        err = eski_inquiry_override(tier_manager, view, &claiming->listing, claiming->error);
    } else if (is_missing || (claiming->rival != 0 && claiming->rival == tier_manager->rival)) {
        err = stop_writing_to_store(claiming);
    } else if (may_be_copy) {
        err = inquire(claiming);
    } else if (how == ESKI_CLAIM_CHECK && claiming->rival == 0 && !is_asked &&
               esk_tier_is_writable(tier_manager->tier)) {
        eski_objection_heed(tier_manager, &claiming->listing);
        return ESK_OK;
    }
    if (err == ESK_OK) {
        err = make_claim(claiming);
    }
    return err;
}

enum esk_err eski_tier_manager_claim(struct eski_tier_manager *tier_manager,
                                     enum eski_claim_mode how, struct esk_error *error) {
    struct claiming claiming = {.tier_manager = tier_manager,
                                .catalogue_view = eski_tier_manager_view(tier_manager),
                                .takes = how == ESKI_CLAIM_TAKE,
                                .error = error};
    enum esk_err err;
    if (tier_manager->tier->options.is_rehearsal) {
        err = esk_fail(
            error, ESK_ERR_CONFLICT,
            "this cluster is a rehearsal, and only reads the store. Only if its original is gone "
            "for good, stop all nodes, run esker recover, and remove --declare-copy. What "
            "the rehearsal has deleted or trimmed is then deleted from the original's objects too, "
            "so prefer to restore fresh copies of the snapshots");
    } else if (esk_uuid_is_none(claiming.catalogue_view.cluster.bytes)) {
        err = esk_fail(error, ESK_ERR_UNAVAILABLE,
                       "the cluster has no id yet, so it cannot claim the store; try again");
    } else {
        err = list_claims(&claiming);
    }
    if (err == ESK_OK) {
        err = act_on_listing(&claiming, how);
    }
    /* A failing store may also have kept the original from answering. */
    if (err != ESK_ERR_AGAIN) {
        tier_manager->inquiry.deadline_ns = 0;
    }
    tier_manager->checked_ns = esk_monotonic_ns(tier_manager->tier->platform);
    eski_catalogue_view_fini(&claiming.catalogue_view);
    eski_claims_listing_fini(&claiming.listing);
    esk_buffer_fini(&claiming.entry);
    return err;
}
