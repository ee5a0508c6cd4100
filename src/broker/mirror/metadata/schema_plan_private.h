/* SPDX-License-Identifier: Apache-2.0 */
/* Compares what was read from a source's registry with the catalogue. A plan fills *entry
 * with the next change, or leaves it zeroed if none is needed. */
#pragma once

#include "broker/mirror/metadata/registry.h"
#include "catalogue/mirrors/mirrored_metadata.h"

struct eski_schema_plan {
    const struct esk_catalogue *catalogue;
    uint64_t mirror_id;
    const struct esk_registry_reading *reading;
    bool keeps_all; /* The source has lost its data, so no mirrored version is changed. */
    /* The last planned version is readable by its id, but has no place in its subject. */
    bool is_left_out;
    struct esk_buffer subject, links; /* The last entry borrows them. */
};

void eski_schema_plan_fini(struct eski_schema_plan *plan);

/* Returns ESK_ERR_CONFLICT if the source has evidently lost its data. */
enum esk_err eski_schema_plan_check_source(const struct eski_schema_plan *plan,
                                           struct esk_error *error);
/* Returns ESK_ERR_CONFLICT if the version cannot be mirrored now. */
enum esk_err eski_schema_plan_version(struct eski_schema_plan *plan,
                                      const struct esk_registry_version *version,
                                      struct esk_catalogue_change *entry, struct esk_error *error);
void eski_schema_plan_settings(const struct eski_schema_plan *plan,
                               const struct esk_registry_subject *subject,
                               struct esk_catalogue_change *entry);
/* Returns whether the subject is named after a topic that the mirror has promoted. */
bool eski_subject_is_promoted(const struct esk_catalogue *catalogue, uint64_t mirror_id,
                              struct esk_slice subject);
