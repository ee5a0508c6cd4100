/* SPDX-License-Identifier: Apache-2.0 */
/* A deleted topic's lists went with its partitions, so here alone a listing says what to delete:
 * its uuid is never used again. That begins a day after a copy of the catalogue was without it, and
 * its row stays until its prefix was listed empty twice, a day apart. */
#include "broker/tier/archivist_private.h"

#include "base/mutation.h"

/* Deletes what one listing shows, while there is time: copies must not wait. */
static enum esk_err clear_prefix(struct esk_tier *tier, struct esk_cold_path prefix,
                                 uint64_t until_ns, bool *was_empty, struct esk_error *error) {
    struct esk_buffer names = {0};
    enum esk_err err = esk_tier_list(tier, prefix.text, &names, error);
    *was_empty &= names.size == 0;
    for (size_t at = 0; at < names.size && err == ESK_OK; at += sizeof(prefix)) {
        err = esk_tier_delete(tier, (const char *)names.data + at, error);
        esk_tier_count(&tier->metrics.deletions, err == ESK_OK);
        if (esk_monotonic_ns(tier->platform) > until_ns) {
            break;
        }
    }
    esk_buffer_fini(&names);
    return err;
}

static enum esk_err clear_topic(struct eski_archivist *archivist, const struct esk_archive *archive,
                                struct esk_archived_topic row, uint64_t until_ns,
                                struct esk_error *error) {
    enum esk_err err = ESK_OK;
    bool was_empty = true;
    for (size_t i = 0; i < eski_archive_cluster_count(archive) && err == ESK_OK; i++) {
        err = clear_prefix(archivist->tier,
                           esk_cold_topic_path(eski_archive_cluster(archive, i), row.uuid),
                           until_ns, &was_empty, error);
    }
    if (err != ESK_OK || (!was_empty && row.stage == ESK_ARCHIVE_DELETED)) {
        return err;
    }
    ESK_REACHED(COLD_TOPIC_CLEARED);
    row.stage = !was_empty                         ? ESK_ARCHIVE_DELETED
                : row.stage == ESK_ARCHIVE_DELETED ? ESK_ARCHIVE_EMPTY
                                                   : ESK_ARCHIVE_NOTHING;
    return eski_archivist_set_row(archivist, row, error);
}

enum esk_err eski_archivist_clear_deleted(struct eski_archivist *archivist,
                                          const struct eski_facts *facts, struct esk_error *error) {
    const struct esk_archive *archive = &facts->archive;
    struct esk_tier *tier = archivist->tier;
    int64_t horizon_ms = esk_tier_horizon_ms(tier, tier->options.delete_delay_ms);
    uint64_t until_ns = 0;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < archive->topic_count && archive->phase == ESK_ARCHIVE_OWN && !err; i++) {
        if (archive->topics[i].stage == ESK_ARCHIVE_LISTED ||
            archive->topics[i].since_ms > horizon_ms) {
            continue;
        }
        if (until_ns == 0) {
            err = eski_archivist_claim(archivist, ESKI_CLAIM_RENEW, error);
            until_ns = archivist->checked_ns + tier->options.interval_ms * ESK_TIER_NS_PER_MS / 2;
        } else if (esk_monotonic_ns(tier->platform) > until_ns) {
            break;
        }
        err = err == ESK_OK ? clear_topic(archivist, archive, archive->topics[i], until_ns, error)
                            : err;
    }
    return err;
}
