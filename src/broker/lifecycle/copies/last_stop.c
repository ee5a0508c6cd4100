/* SPDX-License-Identifier: Apache-2.0 */
/* Records that a data directory was not stopped cleanly; see last_stop.h. */
#include "broker/lifecycle/copies/last_stop.h"

#include "broker/lifecycle/layout.h"
#include "broker/tier/place.h"
#include "journal/clean_stop.h"

#include <stdlib.h>

/* An empty directory gives false, because the cluster that it joins may be a copy. */
static bool has_stopped_cleanly(struct esk_platform *platform, const char *folder) {
    struct eski_layout layout;
    if (eski_layout_load(platform, folder, &layout, &(struct esk_error){0}) != ESK_OK) {
        return false;
    }
    ESK_CLEANUP_FREE char *journal = eski_layout_journal(folder, layout.layout, 0);
    return esk_journal_has_stopped_cleanly(platform, journal);
}

void eski_last_stop_record(const struct esk_broker_options *options) {
    struct esk_platform *platform = options->platform;
    const char *folder = options->data_folder;
    if (options->tier != nullptr && options->tier->locate != nullptr &&
        !has_stopped_cleanly(platform, folder)) {
        esk_tier_place_record_crash(
            platform, folder, options->tier->locate(platform, folder, options->cluster_address));
    }
}
