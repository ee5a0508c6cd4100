/* SPDX-License-Identifier: Apache-2.0 */
/* The owners of consumer groups: the part of the catalogue that group_owned and group_released
 * entries build. A group without a row belongs to the anonymous owner, so nothing is written here
 * while auth is off. Each copy is used by one thread only. */
#pragma once

#include "base/map.h"
#include "base/memory.h"
#include "model/entries.h"
#include "model/owner.h"

struct esk_owners {
    struct esk_map groups;
};

void esk_owners_init(struct esk_owners *owners);
void esk_owners_fini(struct esk_owners *owners);

/* Returns the group's owner, or 0 for the anonymous owner or an unknown group. */
uint64_t esk_owners_find(const struct esk_owners *owners, struct esk_slice group);
/* Returns whether the group has a row. A group with ESK_OWNER_AWAITED has a row, but no owner. */
static inline bool esk_owners_has_row(const struct esk_owners *owners, struct esk_slice group) {
    return esk_map_get(&owners->groups, group) != nullptr;
}
/* Returns whether the group had state before its owner claimed it. Such an owner may use the group,
 * but may neither seek nor delete it. */
bool esk_owners_is_adopted(const struct esk_owners *owners, struct esk_slice group);
typedef void esk_owner_visit(void *context, struct esk_slice group, uint64_t owner);
/* Visits the next few rows, as esk_map_scan does. Returns false after the last. */
bool esk_owners_scan(const struct esk_owners *owners, uint64_t *cursor, esk_owner_visit *visit,
                     void *context);

/* These return ESK_ERR_CORRUPT if the entry is invalid or inconsistent with the state. */
enum esk_err esk_owners_apply_owned(struct esk_owners *owners,
                                    const struct esk_catalogue_group_owned *owned,
                                    struct esk_error *error);
enum esk_err esk_owners_apply_released(struct esk_owners *owners, struct esk_slice group,
                                       struct esk_error *error);
/* Emits the payloads that recreate the rows, in the order of the group names. */
void esk_owners_snapshot(const struct esk_owners *owners,
                         void (*emit)(void *context, struct esk_slice payload), void *context);
