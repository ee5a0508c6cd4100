/* SPDX-License-Identifier: Apache-2.0 */
/* A fresh copy of a data directory knows all of its original's claims, so claims alone cannot tell
 * the two apart. A directory that may be a copy therefore makes an inquiry before its first claim:
 * it asks whether the original still runs, and waits. A running cluster answers with a new claim,
 * which makes the copy stale. Without an answer, the directory claims the store, and leaves a
 * takeover mark. If the original returns after all, the mark lets it stop that cluster too.
 *
 * A directory that was stopped cleanly and starts in its recorded place *resumes*: it is almost
 * always the original after a reboot. A directory that comes second with the same credentials is
 * then almost always a stale clone, and so only holds off deletions (objections.c). A declared move
 * leaves no mark, because the operator has said which directory continues.
 *
 * An inquiry has the name of a claim, with a reserved number. Releases up to 0.8 therefore take it
 * for a foreign claim, pause, and write a new claim once it is withdrawn, which is an answer too.
 * Like a claim, it enters the catalogue first, where the node's own peers see it and answer at
 * once.
 *
 * All functions block, and run in the tier manager's `worker`. */
#pragma once

#include "broker/tier/tier_manager_private.h"

#define ESKI_OBJECTION_NAME "objection"
/* A cluster lists its claims once per interval, and within this many ticks while it is paused. */
#define ESKI_INQUIRY_RESUME_TICKS 5
#define ESKI_INQUIRY_MARGIN_NS                                                                     \
    UINT64_C(2000000000) /* Is added to waits, for the store's latency. */

struct eski_takeover {
    struct esk_uuid cluster; /* The cluster that has claimed the objects without an answer. */
    /* The silent cluster's newest claim at that time. It is inverted if the directory has resumed,
     * so that a clone with release 0.9 does not recognize it either. */
    uint64_t last_claim;
    uint64_t inquiry; /* The number of the unanswered inquiry. */
};

/* The objects in a cluster's claims/. */
struct eski_claims_listing {
    struct esk_uuid cluster;
    struct esk_buffer claims;    /* Encoded as in the catalogue. */
    struct esk_buffer inquiries; /* Encoded like the claims. */
    struct esk_buffer takeovers; /* Each is a struct eski_takeover. */
    bool has_objection;
};

/* Fills in the listing of listing->cluster, and replaces its earlier contents. */
enum esk_err eski_claims_list(struct esk_tier *tier, struct eski_claims_listing *listing,
                              struct esk_error *error);
void eski_claims_listing_fini(struct eski_claims_listing *listing);
bool eski_claims_have(const struct esk_buffer *claims, uint64_t claim);
uint64_t eski_claims_sum(const struct esk_buffer *claims);

/* Returns true once for each inquiry that a peer has entered in the catalogue. */
bool eski_inquiry_poll_peers(struct eski_tier_manager *tier_manager);

/* Returns whether this node must make an inquiry before it may claim. Call it first. */
bool eski_inquiry_is_needed(struct eski_tier_manager *tier_manager,
                            const struct eski_catalogue_view *view);
/* Draws the number of the next inquiry, which the caller enters in the catalogue. */
uint64_t eski_inquiry_draw_number(struct eski_tier_manager *tier_manager);
/* Begins or continues the inquiry. `own` is this cluster's listing, which has no foreign claim.
 * Returns ESK_ERR_AGAIN until the node may claim. */
enum esk_err eski_inquiry_advance(struct eski_tier_manager *tier_manager,
                                  const struct eski_catalogue_view *view,
                                  const struct eski_claims_listing *own, struct esk_error *error);
/* Prepares `esk tier claim`, by which the operator decides instead. */
enum esk_err eski_inquiry_override(struct eski_tier_manager *tier_manager,
                                   const struct eski_catalogue_view *view,
                                   const struct eski_claims_listing *own, struct esk_error *error);
/* Called after each new claim of this node. */
void eski_inquiry_on_claimed(struct eski_tier_manager *tier_manager);
/* Called after a foreign claim was found. If this directory may be the original, stops the clusters
 * that have taken over. It does so only once, so that `esk tier claim` there settles the matter. */
void eski_inquiry_on_contested(struct eski_tier_manager *tier_manager,
                               const struct eski_claims_listing *own);

/* --- Objections (objections.c). `own` is this cluster's latest listing. --- */

/* Called in each round by a directory that has yielded the store, but may be the original. */
void eski_objection_raise(struct esk_tier *tier, const struct eski_claims_listing *own);
/* Called whenever this node has confirmed its claim. Updates the tier's is_objected_to. */
void eski_objection_heed(struct eski_tier_manager *tier_manager,
                         const struct eski_claims_listing *own);
/* Prepares `esk tier claim`. */
enum esk_err eski_objection_dismiss(struct eski_tier_manager *tier_manager,
                                    const struct eski_claims_listing *own, struct esk_error *error);
