/* SPDX-License-Identifier: Apache-2.0 */
/* Changes the silences, with which operators hide warnings about groups, topics and clients.
 * catalogue/settings/silences.h stores them, and definitions/health.toml says which warnings they
 * can hide. */
#pragma once

#include "broker/metadata/changes.h"

/* Returns this shard's copy of the silences. */
const struct esk_silences *esk_broker_silences(const struct esk_broker_shard *shard);

struct esk_silence_change {
    struct esk_change change; /* The caller sets change.done. */
    struct esk_catalogue_silence_set values;
    bool deletes;                    /* Only values.name is set. */
    const struct esk_broker *broker; /* Internal. */
};
/* Creates, replaces or deletes a silence. Fails with ESK_ERR_INVALID for an invalid value or too
 * many silences, and with ESK_ERR_NOT_FOUND if there is none to delete. */
void esk_broker_change_silence(struct esk_broker_shard *shard, struct esk_silence_change *change);
