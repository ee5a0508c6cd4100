/* SPDX-License-Identifier: Apache-2.0 */
/* Compares what was read from a source's registry with the catalogue. A plan fills *entry
 * with the next change, or leaves it zeroed if none is needed. */
#ifndef ESK_BROKER_MIRROR_COPIES_SCHEMA_PLAN_PRIVATE_H
#define ESK_BROKER_MIRROR_COPIES_SCHEMA_PLAN_PRIVATE_H

#include "broker/mirror/copies/registry.h"
#include "catalogue/mirror_copies.h"

/* Returns ESK_ERR_CONFLICT if the version cannot be copied now. Without `may_remove`, a copy that
 * is not soft-deleted is never removed. */
enum esk_err eski_schema_plan_version(const struct esk_catalogue *catalogue, uint64_t mirror_id,
                                      const struct esk_registry_version *version, bool may_remove,
                                      struct esk_catalogue_change *entry, struct esk_error *error);
void eski_schema_plan_settings(const struct esk_catalogue *catalogue,
                               const struct esk_registry_subject *subject,
                               struct esk_catalogue_change *entry);

/* Returns whether the version was read again, and still equals its copy. */
bool eski_schema_is_unchanged(const struct esk_catalogue *catalogue,
                              const struct esk_registry_version *version);

#endif
