/* SPDX-License-Identifier: Apache-2.0 */
/* Tells a copy of a data directory from its original; see inquiry_private.h.
 *
 * A cluster that was restored from disks or a backup has a new id, and so claims of its own, but
 * shares its ancestor's objects. It therefore asks its relatives: that ancestor, and the clusters
 * that have taken over from it. To stop a cluster means to write a claim that it does not know. */
#include "broker/tier/inquiry_private.h"

#include "broker/tier/place.h"

#include <inttypes.h>
#include <stdlib.h>

#define INQUIRY "inquiry"
#define TAKEOVER "takeover"
#define NUMBER_DIGITS 16
#define RELATIVES_MAX 32
/* A running cluster lists its claims once per interval. An inquiry waits for two, and this long. */
#define MARGIN_MS 2000

/* --- The objects in claims/ --- */

/* Reads `prefix` and a hexadecimal number, and advances *text past them. */
static bool read_number(const char **text, const char *prefix, uint64_t *number) {
    size_t size = strlen(prefix);
    if (strncmp(*text, prefix, size) != 0 ||
        strspn(*text + size, "0123456789abcdef") != NUMBER_DIGITS) {
        return false;
    }
    *number = strtoull(*text + size, NULL, 16);
    *text += size + NUMBER_DIGITS;
    return true;
}

static void add_name(struct eski_claims_listing *listing, const char *name) {
    uint64_t claim, high, low, place;
    if (strcmp(name, INQUIRY) == 0) {
        listing->has_inquiry = true;
    } else if (read_number(&name, "", &claim) && name[0] == '\0') {
        esk_buffer_u64(&listing->claims, claim);
    } else if (read_number(&name, TAKEOVER "-", &high) && read_number(&name, "-", &low) &&
               read_number(&name, "-", &place) && name[0] == '\0') {
        const struct eski_takeover takeover = {esk_uuid(high, low), place};
        esk_buffer_append(&listing->takeovers, &takeover, sizeof(takeover));
    }
}

enum esk_err eski_claims_list(struct esk_tier *tier, struct eski_claims_listing *listing,
                              struct esk_error *error) {
    const struct esk_remote_path folder =
        esk_remote_cluster_path(listing->cluster, ESK_STORE_CLAIMS);
    struct esk_buffer names = {0};
    enum esk_err err = esk_tier_list(tier, folder.text, &names, error);
    listing->claims.size = listing->takeovers.size = 0;
    listing->has_inquiry = false;
    for (size_t at = 0; at < names.size; at += sizeof(folder)) {
        add_name(listing, (const char *)names.data + at + strlen(folder.text));
    }
    esk_buffer_fini(&names);
    return err;
}

void eski_claims_listing_fini(struct eski_claims_listing *listing) {
    esk_buffer_fini(&listing->claims);
    esk_buffer_fini(&listing->takeovers);
}

/* Returns the listing's takeover mark with this number, or NULL after the last. */
static const struct eski_takeover *takeover_at(const struct eski_claims_listing *listing,
                                               size_t number) {
    const struct eski_takeover *all = (const void *)listing->takeovers.data;
    return number < listing->takeovers.size / sizeof(*all) ? &all[number] : NULL;
}

static struct esk_remote_path inquiry_path(struct esk_uuid cluster) {
    return esk_remote_cluster_path(cluster, ESK_STORE_CLAIMS INQUIRY);
}

static struct esk_remote_path takeover_path(struct esk_uuid cluster,
                                            const struct eski_takeover *takeover) {
    struct esk_remote_path path = esk_remote_cluster_path(cluster, ESK_STORE_CLAIMS TAKEOVER);
    esk_remote_path_append(&path, "-%016" PRIx64 "-%016" PRIx64 "-%016" PRIx64,
                           esk_uuid_high(takeover->cluster), esk_uuid_low(takeover->cluster),
                           takeover->former_place);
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
    return !view->has_claimed && eski_tier_state_cluster_count(&view->tier_state) > 0;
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
    for (size_t i = 0; (takeover = takeover_at(listing, i)) != NULL; i++) {
        add_relative(relatives, takeover->cluster);
    }
}

static enum esk_err list_relatives(struct esk_tier *tier, const struct eski_catalogue_view *view,
                                   const struct eski_claims_listing *own,
                                   struct relatives *relatives, struct esk_error *error) {
    const struct esk_tier_state *state = &view->tier_state;
    enum esk_err err = ESK_OK;
    *relatives = (struct relatives){.own = view->cluster};
    if (is_newly_restored(view)) {
        add_relative(relatives, eski_tier_state_cluster(state, 0));
    } else if (state->phase == ESK_TIER_STATE_OWN && eski_tier_state_cluster_count(state) > 1) {
        add_relative(relatives, eski_tier_state_cluster(state, 1));
    }
    add_successors(relatives, own);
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
    if (tier->options.locate == NULL) {
        return false;
    }
    if (inquiry->place.in_boot == 0) {
        inquiry->place = tier->options.locate(tier->platform, broker->data_folder,
                                              broker->options.cluster_address);
        inquiry->has_file =
            eski_tier_place_load(tier->platform, broker->data_folder, &inquiry->recorded);
        inquiry->is_original = inquiry->recorded.in_boot == inquiry->place.in_boot;
    }
    /* A node without the file has just joined, or comes from a release that answers no inquiry. */
    return is_newly_restored(view) ||
           (view->has_claimed && inquiry->has_file && !inquiry->is_original);
}

/* --- Asking, and acting on the outcome --- */

/* Returns a number that changes when one of these clusters writes a claim; 0 without claims. */
static uint64_t sum_of_claims(const struct eski_claims_listing *listings, size_t count) {
    uint64_t sum = 0;
    for (size_t i = 0; i < count; i++) {
        for (size_t at = 0; at < listings[i].claims.size; at += sizeof(uint64_t)) {
            sum += esk_load_u64(listings[i].claims.data + at);
        }
    }
    return sum;
}

static enum esk_err write_inquiry(struct esk_tier *tier, const struct eski_claims_listing *listing,
                                  struct esk_error *error) {
    if (listing->has_inquiry) {
        return ESK_OK;
    }
    return esk_tier_put(tier, inquiry_path(listing->cluster).text,
                        esk_slice_text("A broker asks whether this cluster still runs.\n"), error);
}

/* The mark precedes the claim, so that the original never sees the claim alone. */
static enum esk_err take_over(struct eski_tier_manager *tier_manager, struct esk_uuid own,
                              struct esk_uuid silent, struct esk_error *error) {
    const struct eski_inquiry *inquiry = &tier_manager->inquiry;
    uint64_t former_place = inquiry->recorded.on_host;
    const struct eski_takeover takeover = {
        own, former_place != inquiry->place.on_host ? former_place : 0};
    enum esk_err err =
        esk_tier_put(tier_manager->tier, takeover_path(silent, &takeover).text,
                     esk_slice_text("Nobody answered, so a broker has taken over.\n"), error);
    if (err == ESK_OK && !esk_tier_same_uuid(own, silent)) {
        err = stop_cluster(tier_manager->tier, silent, error);
    }
    return err;
}

/* Sets *is_answered if one of the clusters has written a claim since the inquiry began. */
static enum esk_err await_answer(struct eski_tier_manager *tier_manager, struct esk_uuid own,
                                 const struct eski_claims_listing *asked, size_t count,
                                 bool *is_answered, struct esk_error *error) {
    struct eski_inquiry *inquiry = &tier_manager->inquiry;
    struct esk_tier *tier = tier_manager->tier;
    uint64_t sum = sum_of_claims(asked, count);
    bool has_begun = inquiry->deadline_ns != 0;
    bool is_over = has_begun && esk_monotonic_ns(tier->platform) >= inquiry->deadline_ns;
    enum esk_err err = ESK_OK;
    *is_answered = has_begun && sum != inquiry->sum_of_claims;
    if (*is_answered || sum == 0) { /* Without claims, these clusters use another store. */
        return ESK_OK;
    }
    for (size_t i = 0; i < count && err == ESK_OK; i++) {
        if (is_over) {
            err = take_over(tier_manager, own, asked[i].cluster, error);
        } else {
            err = write_inquiry(tier, &asked[i], error);
        }
    }
    if (esk_tier_record_duty(tier, ESK_TIER_DUTY_WRITE_CLAIM, err) != ESK_OK || is_over) {
        return err;
    }
    if (!has_begun) {
        inquiry->sum_of_claims = sum;
        inquiry->deadline_ns = esk_monotonic_ns(tier->platform) +
                               (2 * tier->options.interval_ms + MARGIN_MS) * ESK_NS_PER_MS;
    }
    return ESK_ERR_AGAIN;
}

enum esk_err eski_inquiry_advance(struct eski_tier_manager *tier_manager,
                                  const struct eski_catalogue_view *view,
                                  const struct eski_claims_listing *own, struct esk_error *error) {
    bool is_answered = false;
    if (!is_newly_restored(view)) { /* An answer that is not foreign comes from a peer. */
        return await_answer(tier_manager, view->cluster, own, 1, &is_answered, error);
    }
    struct relatives relatives;
    enum esk_err err = list_relatives(tier_manager->tier, view, own, &relatives, error);
    if (err == ESK_OK) {
        err = await_answer(tier_manager, view->cluster, relatives.listings, relatives.count,
                           &is_answered, error);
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
    for (size_t i = 0; err == ESK_OK && (takeover = takeover_at(own, i)) != NULL; i++) {
        err = esk_tier_delete(tier, takeover_path(own->cluster, takeover).text, error);
    }
    relatives_fini(&relatives);
    return err;
}

void eski_inquiry_on_claimed(struct eski_tier_manager *tier_manager, struct esk_uuid cluster,
                             bool is_answer) {
    struct esk_error error;
    record_place(tier_manager, tier_manager->inquiry.place);
    if (is_answer &&
        esk_tier_delete(tier_manager->tier, inquiry_path(cluster).text, &error) != ESK_OK) {
        esk_tier_report_failure(tier_manager->tier, &error);
    }
}

void eski_inquiry_on_contested(struct eski_tier_manager *tier_manager,
                               const struct eski_claims_listing *own) {
    const struct eski_inquiry *inquiry = &tier_manager->inquiry;
    const struct eski_takeover *takeover;
    struct esk_error error;
    for (size_t i = 0; (takeover = takeover_at(own, i)) != NULL; i++) {
        bool was_copied_from_here = takeover->former_place == inquiry->place.on_host &&
                                    inquiry->recorded.on_host == inquiry->place.on_host;
        if ((inquiry->is_original || was_copied_from_here) &&
            stop_cluster(tier_manager->tier, takeover->cluster, &error) != ESK_OK) {
            esk_tier_report_failure(tier_manager->tier, &error);
            return; /* The next round tries again. */
        }
    }
    record_place(tier_manager, (struct esk_tier_place){0});
}
