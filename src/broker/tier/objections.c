/* SPDX-License-Identifier: Apache-2.0 */
/* Two directories from one clean stop may both start in the recorded place, after a reboot or on
 * another device. Nothing shows which of them is the original, and the first has taken the store.
 * Stopping both would let any stale clone end production's uploads, and ignoring the second would
 * let a clone delete its original's objects. The second therefore keeps an *objection* in the store
 * for as long as it runs, and the first uploads but deletes nothing meanwhile.
 *
 * The first cluster removes the objection now and then, to see whether it returns. It does so
 * rarely enough for all its nodes to list the objection in between. */
#include "broker/tier/inquiry_private.h"

static struct esk_remote_path objection_path(struct esk_uuid cluster) {
    return esk_remote_cluster_path(cluster, ESK_STORE_CLAIMS ESKI_OBJECTION_NAME);
}

void eski_objection_raise(struct esk_tier *tier, const struct eski_claims_listing *own) {
    struct esk_error error;
    if (!own->has_objection &&
        esk_tier_put(tier, objection_path(own->cluster).text,
                     esk_slice_text("A broker that may be the original asks to delete nothing.\n"),
                     &error) != ESK_OK) {
        esk_tier_report_failure(tier, &error);
    }
}

void eski_objection_heed(struct eski_tier_manager *tier_manager,
                         const struct eski_claims_listing *own) {
    struct eski_inquiry *inquiry = &tier_manager->inquiry;
    struct esk_tier *tier = tier_manager->tier;
    uint64_t now_ns = esk_monotonic_ns(tier->platform);
    uint64_t period_ns = 2 * tier->options.interval_ms * ESK_NS_PER_MS +
                         ESKI_INQUIRY_RESUME_TICKS * esk_tier_tick_ns(tier) +
                         ESKI_INQUIRY_MARGIN_NS;
    struct esk_error error;
    if (!own->has_objection) {
        inquiry->objection_first_ns = 0;
        if (now_ns - inquiry->objection_last_ns >= period_ns &&
            atomic_exchange(&tier->is_objected_to, false)) {
            ESK_LOG(tier->log, ESK_LOG_INFO, "tier-objection-ended",
                    "the other broker has stopped, so objects are deleted again",
                    esk_field_text("store", tier->options.store->location));
        }
        return;
    }
    inquiry->objection_last_ns = now_ns;
    if (!atomic_exchange(&tier->is_objected_to, true)) {
        ESK_LOG(tier->log, ESK_LOG_WARN, "tier-objection",
                "another broker runs on an earlier state of this data directory, and may be its "
                "original. Uploads continue, but no object is deleted while that broker runs. Stop "
                "the wrong one; if that is this one, run esk tier claim against the other",
                esk_field_text("store", tier->options.store->location));
    }
    if (inquiry->objection_first_ns == 0) {
        inquiry->objection_first_ns = now_ns;
    } else if (now_ns - inquiry->objection_first_ns >= period_ns) {
        inquiry->objection_first_ns = 0;
        if (esk_tier_delete(tier, objection_path(own->cluster).text, &error) != ESK_OK) {
            esk_tier_report_failure(tier, &error);
        }
    }
}

enum esk_err eski_objection_dismiss(struct eski_tier_manager *tier_manager,
                                    const struct eski_claims_listing *own,
                                    struct esk_error *error) {
    atomic_store(&tier_manager->tier->is_objected_to, false);
    return own->has_objection
               ? esk_tier_delete(tier_manager->tier, objection_path(own->cluster).text, error)
               : ESK_OK;
}
