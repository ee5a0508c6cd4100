/* SPDX-License-Identifier: Apache-2.0 */
/* The object store's copy of a cluster's catalogue. Any thread may use these functions. */
#pragma once

#include "catalogue/catalogue.h"
#include "tier/tier.h"

struct esk_stored_catalogue {
    struct esk_uuid cluster;
    uint64_t time_ms;          /* When the copy was uploaded. */
    struct esk_buffer entries; /* Each has a u32 size. */
    struct esk_catalogue catalogue;
};

/* Downloads and applies the copy, or returns ESK_ERR_NOT_FOUND. Blocks. The caller finishes
 * `stored` after a failure too. */
enum esk_err esk_stored_catalogue_fetch(struct esk_tier *tier, struct esk_uuid cluster,
                                        struct esk_stored_catalogue *stored,
                                        struct esk_error *error);
/* Takes a zeroed struct too, and leaves one. */
void esk_stored_catalogue_fini(struct esk_stored_catalogue *stored);
