/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of a mirror's metadata round that mirror ACLs and schemas. Each does nothing unless the
 * mirror asks for it and still follows its source. */
#ifndef ESK_BROKER_MIRROR_METADATA_STEPS_H
#define ESK_BROKER_MIRROR_METADATA_STEPS_H

#include "broker/mirror/step.h"

void esk_mirror_sync_acls(struct esk_mirror_step *step);
void esk_mirror_sync_schemas(struct esk_mirror_step *step);

#endif
