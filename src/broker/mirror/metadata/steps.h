/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of a mirror's metadata round that mirror ACLs and schemas. Each does nothing unless
 * the mirror needs it. */
#pragma once

#include "broker/mirror/step.h"

void esk_mirror_sync_acls(struct esk_mirror_step *step);
void esk_mirror_sync_schemas(struct esk_mirror_step *step);
/* Keeps local schemas away from the ids in the records of a mirror that copies no schemas. */
void esk_mirror_reserve_schema_ids(struct esk_mirror_step *step);
