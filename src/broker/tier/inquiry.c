/* SPDX-License-Identifier: Apache-2.0 */
/* Tells a copy of a data directory from its original; see inquiry_private.h.
 *
 * A cluster that was recovered has a new id, and so claims of its own, but
 * shares its ancestors' objects. It therefore asks its relatives: those ancestors, and the clusters
 * that have taken over from them. To stop a cluster means to write a claim that it does not know.
 */
#include "broker/tier/inquiry_private.h"

#include "broker/tier/place.h"

#include <inttypes.h>
#include <stdlib.h>

/* A claim's number with all these bits is an inquiry. */
#define INQUIRY_BITS UINT64_C(0xffffffffff000000)
#define TAKEOVER "takeover"
#define ADOPTION                                                                                   \
    "heir-" /* The mark of an adoption by releases up to 0.11, before the cluster's id.            \
             */
#define NUMBER_DIGITS 16
#define RELATIVES_MAX 32
#define TAKEOVERS_KEPT 32 /* Each reboot of a whole cluster leaves a mark. */

/* --- The objects in claims/ --- */

/* Reads `prefix` and a hexadecimal number, and advances *text past them. */
static bool read_number(const char **text, const char *prefix, uint64_t *number) {
    size_t size = strlen(prefix);
    if (strncmp(*text, prefix, size) != 0 ||
        strspn(*text + size, "0123456789abcdef") != NUMBER_DIGITS) {
        return false;
    }
    *number = strtoull(*text + size, nullptr, 16);
    *text += size + NUMBER_DIGITS;
    return true;
}

static bool is_inquiry(uint64_t claim) {
    return (claim & INQUIRY_BITS) == INQUIRY_BITS;
}

static void add_name(struct eski_claims_listing *listing, const char *name) {
    uint64_t claim, high, low, inquiry;
    struct eski_takeover adoption = {0};
    if (strcmp(name, ESKI_OBJECTION_NAME) == 0) {
        listing->has_objection = true;
    } else if (strncmp(name, ADOPTION, strlen(ADOPTION)) == 0 &&
               esk_uuid_parse(name + strlen(ADOPTION), &adoption.cluster)) {
        esk_buffer_append(&listing->takeovers, &adoption, sizeof(adoption));
    } else if (read_number(&name, "", &claim) && name[0] == '\0') {
        esk_buffer_u64(is_inquiry(claim) ? &listing->inquiries : &listing->claims, claim);
    } else if (read_number(&name, TAKEOVER "-", &high) && read_number(&name, "-", &low) &&
               read_number(&name, "-", &claim) && read_number(&name, "-", &inquiry) &&
               name[0] == '\0') {
        const struct eski_takeover takeover = {esk_uuid(high, low), claim, inquiry};
        esk_buffer_append(&listing->takeovers, &takeover, sizeof(takeover));
    }
}

enum esk_err eski_claims_list(struct esk_tier *tier, struct eski_claims_listing *listing,
                              struct esk_error *error) {
    const struct esk_remote_path folder =
        esk_remote_cluster_path(listing->cluster, ESK_STORE_CLAIMS);
    struct esk_buffer names = {0};
    enum esk_err err = esk_tier_list(tier, folder.text, &names, error);
    listing->claims.size = listing->inquiries.size = listing->takeovers.size = 0;
    listing->has_objection = false;
    for (size_t at = 0; at < names.size; at += sizeof(folder)) {
        add_name(listing, (const char *)names.data + at + strlen(folder.text));
    }
    esk_buffer_fini(&names);
    return err;
}

void eski_claims_listing_fini(struct eski_claims_listing *listing) {
    esk_buffer_fini(&listing->claims);
    esk_buffer_fini(&listing->inquiries);
    esk_buffer_fini(&listing->takeovers);
}

uint64_t eski_claims_sum(const struct esk_buffer *claims) {
    uint64_t sum = 0;
    for (size_t at = 0; at < claims->size; at += sizeof(uint64_t)) {
        sum += esk_load_u64(claims->data + at);
    }
    return sum;
}

/* Returns the listing's takeover mark with this number, or nullptr after the last. */
static const struct eski_takeover *takeover_at(const struct eski_claims_listing *listing,
                                               size_t number) {
    const struct eski_takeover *all = (const void *)listing->takeovers.data;
    return number < listing->takeovers.size / sizeof(*all) ? &all[number] : nullptr;
}

/* Returns whether the object is gone. A store that refuses deletions must not block an inquiry. */
static bool try_delete(struct esk_tier *tier, struct esk_remote_path path) {
    struct esk_error error;
    enum esk_err err = esk_tier_delete(tier, path.text, &error);
    if (err != ESK_OK) {
        esk_tier_report_failure(tier, &error);
    }
    return err == ESK_OK;
}

static struct esk_remote_path takeover_path(struct esk_uuid cluster,
                                            const struct eski_takeover *takeover) {
    struct esk_remote_path path = esk_remote_cluster_path(cluster, ESK_STORE_CLAIMS TAKEOVER);
    esk_remote_path_append(&path, "-%016" PRIx64 "-%016" PRIx64 "-%016" PRIx64 "-%016" PRIx64,
                           esk_uuid_high(takeover->cluster), esk_uuid_low(takeover->cluster),
                           takeover->last_claim, takeover->inquiry);
    return path;
}

static enum esk_err stop_cluster(struct esk_tier *tier, struct esk_uuid cluster,
                                 struct esk_error *error) {
    uint64_t claim;
    esk_random_bytes(tier->platform, &claim, sizeof(claim));
    return eski_claim_write(tier, cluster, claim, error);
}

/* --- The other clusters that may use the same objects --- */

struct relatives {
    struct esk_uuid own;
    struct eski_claims_listing listings[RELATIVES_MAX];
    size_t count;
};

static bool is_newly_restored(const struct eski_catalogue_view *view) {
    return !view->has_claimed && esk_tier_state_cluster_count(&view->tier_state) > 0;
}

static void add_relative(struct relatives *relatives, struct esk_uuid cluster) {
    bool is_known = esk_tier_same_uuid(cluster, relatives->own);
    for (size_t i = 0; i < relatives->count; i++) {
        is_known |= esk_tier_same_uuid(cluster, relatives->listings[i].cluster);
    }
    if (!is_known && relatives->count < RELATIVES_MAX) {
        relatives->listings[relatives->count++].cluster = cluster;
    }
}

static void add_successors(struct relatives *relatives, const struct eski_claims_listing *listing) {
    const struct eski_takeover *takeover;
    for (size_t i = 0; (takeover = takeover_at(listing, i)) != nullptr; i++) {
        add_relative(relatives, takeover->cluster);
    }
}

static enum esk_err list_relatives(struct esk_tier *tier, const struct eski_catalogue_view *view,
                                   const struct eski_claims_listing *own,
                                   struct relatives *relatives, struct esk_error *error) {
    const struct esk_tier_state *state = &view->tier_state;
    enum esk_err err = ESK_OK;
    *relatives = (struct relatives){.own = view->cluster};
    add_successors(relatives, own);
    /* An unadopted restore has left its original running, so the last ancestor is not enough. */
    const bool takes_all = state->phase == ESK_TIER_STATE_OWN;
    for (size_t i = 0;
         i < esk_tier_state_cluster_count(state) && (i == 0 || takes_all) && i < RELATIVES_MAX / 2;
         i++) {
        add_relative(relatives, esk_tier_state_cluster(state, i));
    }
    for (size_t i = 0; i < relatives->count && err == ESK_OK; i++) {
        err = eski_claims_list(tier, &relatives->listings[i], error);
        add_successors(relatives, &relatives->listings[i]);
    }
    return esk_tier_record_duty(tier, ESK_TIER_DUTY_LIST_CLAIMS, err);
}

static void relatives_fini(struct relatives *relatives) {
    for (size_t i = 0; i < relatives->count; i++) {
        eski_claims_listing_fini(&relatives->listings[i]);
    }
}

/* --- The place of the data directory --- */

/* If the write fails, the next start merely makes an inquiry. */
static void record_place(struct eski_tier_manager *tier_manager, struct esk_tier_place place) {
    struct eski_inquiry *inquiry = &tier_manager->inquiry;
    inquiry->is_original = place.in_boot != 0;
    if (memcmp(&place, &inquiry->recorded, sizeof(place)) != 0) {
        inquiry->recorded = place;
        (void)!esk_tier_place_store(tier_manager->tier->platform,
                                    tier_manager->shard0->broker->data_folder, place,
                                    &(struct esk_error){0});
    }
}

bool eski_inquiry_is_needed(struct eski_tier_manager *tier_manager,
                            const struct eski_catalogue_view *view) {
    const struct esk_broker *broker = tier_manager->shard0->broker;
    const struct esk_tier *tier = tier_manager->tier;
    struct eski_inquiry *inquiry = &tier_manager->inquiry;
    if (tier->options.locate == nullptr) {
        return false;
    }
    if (inquiry->place.in_boot == 0) {
        inquiry->place = tier->options.locate(tier->platform, broker->data_folder,
                                              broker->options.cluster_address);
        inquiry->has_file =
            eski_tier_place_load(tier->platform, broker->data_folder, &inquiry->recorded);
        inquiry->is_original = inquiry->recorded.in_boot == inquiry->place.in_boot;
    }
    /* A directory without the file was stopped cleanly by an earlier release, or without --tier. */
    return is_newly_restored(view) ||
           (view->has_claimed && inquiry->has_file && !inquiry->is_original);
}

static bool has_moved_here(const struct eski_inquiry *inquiry) {
    return inquiry->recorded.on_host == eski_tier_place_moved(inquiry->place);
}

static bool is_on_recorded_host(const struct eski_inquiry *inquiry) {
    return inquiry->recorded.on_host == inquiry->place.on_host || has_moved_here(inquiry);
}

static bool resumes(const struct eski_inquiry *inquiry) {
    return inquiry->recorded.in_boot != 0 && is_on_recorded_host(inquiry);
}

/* Every start writes a claim. If a single broker was stopped cleanly and still knows all claims, no
 * other process has run on its data since, so nobody could answer. A directory in another place
 * waits nevertheless, because its original may be about to start. */
static bool is_clean_reboot(const struct eski_inquiry *inquiry,
                            const struct eski_catalogue_view *view) {
    return !view->has_peers && resumes(inquiry);
}

/* --- Taking over from a cluster that does not answer --- */

/* `known` has the newest claim first. A listed claim that it lacks is newer still. */
static uint64_t newest_claim(const struct esk_buffer *listed, const struct esk_buffer *known) {
    for (size_t at = 0; at < listed->size; at += sizeof(uint64_t)) {
        if (!eski_claims_have(known, esk_load_u64(listed->data + at))) {
            return esk_load_u64(listed->data + at);
        }
    }
    for (size_t at = 0; at < known->size; at += sizeof(uint64_t)) {
        if (eski_claims_have(listed, esk_load_u64(known->data + at))) {
            return esk_load_u64(known->data + at);
        }
    }
    return 0;
}

static void delete_surplus_marks(struct esk_tier *tier, const struct eski_catalogue_view *view,
                                 const struct eski_claims_listing *own) {
    const struct eski_takeover *takeover;
    for (size_t i = TAKEOVERS_KEPT; (takeover = takeover_at(own, i)) != nullptr; i++) {
        if (!eski_claims_have(&view->tier_state.claims, takeover->inquiry) &&
            !try_delete(tier, takeover_path(own->cluster, takeover))) {
            return;
        }
    }
}

/* The mark precedes the claim, so that the original never sees the claim alone. */
static enum esk_err take_over(struct eski_tier_manager *tier_manager,
                              const struct eski_catalogue_view *view,
                              const struct eski_claims_listing *silent, struct esk_error *error) {
    struct esk_tier *tier = tier_manager->tier;
    const struct eski_inquiry *inquiry = &tier_manager->inquiry;
    bool is_own_cluster = esk_tier_same_uuid(view->cluster, silent->cluster);
    if (is_own_cluster && has_moved_here(inquiry)) {
        return ESK_OK;
    }
    uint64_t last_claim = newest_claim(&silent->claims, &view->tier_state.claims);
    const struct eski_takeover takeover = {
        .cluster = view->cluster,
        .last_claim = is_own_cluster && resumes(inquiry) ? ~last_claim : last_claim,
        .inquiry = inquiry->number};
    enum esk_err err =
        esk_tier_put(tier, takeover_path(silent->cluster, &takeover).text,
                     esk_slice_text("Nobody answered, so a broker has taken over.\n"), error);
    if (err == ESK_OK && is_own_cluster) {
        delete_surplus_marks(tier, view, silent);
    } else if (err == ESK_OK) {
        err = stop_cluster(tier, silent->cluster, error);
    }
    return esk_tier_record_duty(tier, ESK_TIER_DUTY_WRITE_CLAIM, err);
}

/* --- Asking, and acting on the outcome --- */

uint64_t eski_inquiry_draw_number(struct eski_tier_manager *tier_manager) {
    uint64_t *number = &tier_manager->inquiry.number;
    esk_random_bytes(tier_manager->tier->platform, number, sizeof(*number));
    *number |= INQUIRY_BITS;
    return *number;
}

static enum esk_err write_inquiry(struct eski_tier_manager *tier_manager,
                                  const struct eski_claims_listing *asked, size_t count,
                                  struct esk_error *error) {
    struct eski_inquiry *inquiry = &tier_manager->inquiry;
    struct esk_tier *tier = tier_manager->tier;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < count && err == ESK_OK; i++) {
        err =
            esk_tier_put(tier, esk_remote_claim_path(asked[i].cluster, inquiry->number).text,
                         esk_slice_text("A broker asks whether this cluster still runs.\n"), error);
    }
    inquiry->is_withdrawn = false;
    inquiry->deadline_ns = esk_monotonic_ns(tier->platform) +
                           tier->options.interval_ms * ESK_NS_PER_MS * 3 / 2 +
                           ESKI_INQUIRY_MARGIN_NS;
    return esk_tier_record_duty(tier, ESK_TIER_DUTY_WRITE_CLAIM, err);
}

/* Deletes the inquiries of other nodes and runs too, because each keeps an earlier release paused.
 * Returns whether it has deleted any. */
static bool withdraw_all(struct esk_tier *tier, const struct eski_claims_listing *asked,
                         size_t count) {
    bool has_deleted = false;
    for (size_t i = 0; i < count; i++) {
        for (size_t at = 0; at < asked[i].inquiries.size; at += sizeof(uint64_t)) {
            uint64_t number = esk_load_u64(asked[i].inquiries.data + at);
            has_deleted |= try_delete(tier, esk_remote_claim_path(asked[i].cluster, number));
        }
    }
    return has_deleted;
}

static void withdraw_own(struct eski_tier_manager *tier_manager,
                         const struct eski_claims_listing *asked) {
    uint64_t number = tier_manager->inquiry.number;
    if (eski_claims_have(&asked->inquiries, number)) {
        (void)try_delete(tier_manager->tier, esk_remote_claim_path(asked->cluster, number));
    }
}

/* The deletion of an old claim is no answer, because it does not show who has deleted it. */
static bool has_new_claim(const struct eski_inquiry *inquiry,
                          const struct eski_claims_listing *asked, size_t count) {
    for (size_t i = 0; i < count; i++) {
        for (size_t at = 0; at < asked[i].claims.size; at += sizeof(uint64_t)) {
            uint64_t claim = esk_load_u64(asked[i].claims.data + at);
            if (!eski_claims_have(&inquiry->earlier_claims, claim)) {
                return true;
            }
        }
    }
    return false;
}

/* Sets *is_answered if one of the clusters has written a claim since the inquiry began. */
static enum esk_err await_answer(struct eski_tier_manager *tier_manager,
                                 const struct eski_catalogue_view *view,
                                 const struct eski_claims_listing *asked, size_t count,
                                 bool *is_answered, struct esk_error *error) {
    struct eski_inquiry *inquiry = &tier_manager->inquiry;
    struct esk_tier *tier = tier_manager->tier;
    enum esk_err err = ESK_OK;
    if (inquiry->deadline_ns == 0) {
        inquiry->earlier_claims.size = 0;
        for (size_t i = 0; i < count; i++) {
            esk_buffer_append(&inquiry->earlier_claims, asked[i].claims.data, asked[i].claims.size);
        }
    }
    *is_answered = has_new_claim(inquiry, asked, count);
    /* Without claims, these clusters use another store. */
    if (*is_answered || inquiry->earlier_claims.size == 0) {
        return ESK_OK;
    }
    if (inquiry->deadline_ns == 0) {
        err = write_inquiry(tier_manager, asked, count, error);
        return err == ESK_OK ? ESK_ERR_AGAIN : err;
    }
    bool is_due = esk_monotonic_ns(tier->platform) >= inquiry->deadline_ns;
    if (!is_due && !inquiry->is_withdrawn) {
        return ESK_ERR_AGAIN;
    }
    if (withdraw_all(tier, asked, count) || !inquiry->is_withdrawn) {
        inquiry->is_withdrawn = true;
        inquiry->deadline_ns = esk_monotonic_ns(tier->platform) +
                               ESKI_INQUIRY_RESUME_TICKS * esk_tier_tick_ns(tier) +
                               ESKI_INQUIRY_MARGIN_NS;
        return ESK_ERR_AGAIN;
    }
    if (!is_due) {
        return ESK_ERR_AGAIN;
    }
    for (size_t i = 0; i < count && err == ESK_OK; i++) {
        err = take_over(tier_manager, view, &asked[i], error);
    }
    return err;
}

enum esk_err eski_inquiry_advance(struct eski_tier_manager *tier_manager,
                                  const struct eski_catalogue_view *view,
                                  const struct eski_claims_listing *own, struct esk_error *error) {
    bool is_answered = false;
    if (!is_newly_restored(view)) {
        if (is_clean_reboot(&tier_manager->inquiry, view)) {
            return take_over(tier_manager, view, own, error);
        }
        /* An answer that is not foreign comes from a peer. */
        return await_answer(tier_manager, view, own, 1, &is_answered, error);
    }
    struct relatives relatives;
    enum esk_err err = list_relatives(tier_manager->tier, view, own, &relatives, error);
    if (err == ESK_OK) {
        err = await_answer(tier_manager, view, relatives.listings, relatives.count, &is_answered,
                           error);
    }
    for (size_t i = 0; is_answered && i < relatives.count; i++) {
        withdraw_own(tier_manager, &relatives.listings[i]);
    }
    relatives_fini(&relatives);
    if (!is_answered) {
        return err;
    }
    /* From the next round on, all nodes of this cluster yield, also after a restart. */
    err = stop_cluster(tier_manager->tier, view->cluster, error);
    return err == ESK_OK ? ESK_ERR_AGAIN : err;
}

enum esk_err eski_inquiry_override(struct eski_tier_manager *tier_manager,
                                   const struct eski_catalogue_view *view,
                                   const struct eski_claims_listing *own, struct esk_error *error) {
    struct esk_tier *tier = tier_manager->tier;
    const struct eski_takeover *takeover;
    struct relatives relatives;
    enum esk_err err = list_relatives(tier, view, own, &relatives, error);
    for (size_t i = 0; i < relatives.count && err == ESK_OK; i++) {
        if (relatives.listings[i].claims.size > 0) {
            err = stop_cluster(tier, relatives.listings[i].cluster, error);
        }
    }
    for (size_t i = 0; err == ESK_OK && (takeover = takeover_at(own, i)) != nullptr; i++) {
        err = esk_tier_delete(tier, takeover_path(own->cluster, takeover).text, error);
    }
    relatives_fini(&relatives);
    return err == ESK_OK ? eski_objection_dismiss(tier_manager, own, error) : err;
}

void eski_inquiry_on_claimed(struct eski_tier_manager *tier_manager) {
    record_place(tier_manager, tier_manager->inquiry.place);
}

/* --- The side of the cluster that is asked --- */

static void read_newest_claim(struct esk_broker_shard *shard0, void *claim) {
    const struct esk_buffer *claims = &shard0->catalogue.tier_state.claims;
    if (claims->size > 0) {
        *(uint64_t *)claim = esk_load_u64(claims->data);
    }
}

bool eski_inquiry_poll_peers(struct eski_tier_manager *tier_manager) {
    uint64_t newest = 0;
    if (tier_manager->inquiry.is_original) {
        eski_tier_manager_run_in_loop(tier_manager, read_newest_claim, &newest);
    }
    if (!is_inquiry(newest) || newest == tier_manager->inquiry.answered_peer) {
        return false;
    }
    tier_manager->inquiry.answered_peer = newest;
    return true;
}

/* How a directory that has found a foreign claim compares with those that have taken over. */
enum standing {
    STALE,
    EQUAL, /* It was up to date when another directory resumed, and has no better credentials. */
    DISPLACED, /* It was up to date at a takeover, and may well be the original. */
};

/* After a reboot, a directory in its old place may be the original or a clone of the whole machine.
 * It is a stale copy unless it was up to date at a takeover that its own cluster did not make. */
static enum standing find_standing(struct eski_tier_manager *tier_manager,
                                   const struct eski_claims_listing *own) {
    const struct eski_inquiry *inquiry = &tier_manager->inquiry;
    if (inquiry->is_original && atomic_load(&tier_manager->tier->claim) != 0) {
        return DISPLACED; /* This very process has had the store. */
    }
    if (own->takeovers.size == 0 || !(inquiry->is_original || is_on_recorded_host(inquiry))) {
        return STALE;
    }
    struct eski_catalogue_view view = eski_tier_manager_view(tier_manager);
    const struct esk_buffer *known = &view.tier_state.claims;
    const struct eski_takeover *takeover;
    enum standing standing = STALE;
    for (size_t i = 0; standing != DISPLACED && (takeover = takeover_at(own, i)) != nullptr; i++) {
        if (eski_claims_have(known, takeover->inquiry)) {
            continue;
        }
        if (eski_claims_have(known, takeover->last_claim)) {
            standing = DISPLACED;
        } else if (eski_claims_have(known, ~takeover->last_claim)) {
            standing = inquiry->is_original ? DISPLACED : EQUAL;
        }
    }
    eski_catalogue_view_fini(&view);
    return standing;
}

void eski_inquiry_on_contested(struct eski_tier_manager *tier_manager,
                               const struct eski_claims_listing *own) {
    enum standing standing = find_standing(tier_manager, own);
    const struct eski_takeover *takeover;
    struct esk_error error;
    withdraw_own(tier_manager, own);
    if (standing == EQUAL) {
        eski_objection_raise(tier_manager->tier, own);
        return;
    }
    for (size_t i = 0; standing == DISPLACED && (takeover = takeover_at(own, i)) != nullptr; i++) {
        if (stop_cluster(tier_manager->tier, takeover->cluster, &error) != ESK_OK) {
            esk_tier_report_failure(tier_manager->tier, &error);
            return; /* The next round tries again. */
        }
    }
    record_place(tier_manager, (struct esk_tier_place){0});
}
