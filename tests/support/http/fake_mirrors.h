/* SPDX-License-Identifier: Apache-2.0 */
/* The fake broker has no mirrors. */
#pragma once

#include "broker/mirror/control/mirrors.h"

const struct esk_mirrors *esk_broker_mirrors(const struct esk_broker_shard *) {
    static const struct esk_mirrors none;
    return &none;
}
void esk_broker_mirror(struct esk_broker_shard *, struct esk_mirror_operation *operation) {
    operation->done(operation,
                    operation->verb == ESK_MIRROR_LIST
                        ? ESK_OK
                        : esk_fail(&operation->error, ESK_ERR_NOT_FOUND, "no such mirror"));
}
