/* SPDX-License-Identifier: Apache-2.0 */
/* The state of a request to /admin/mirrors. */
#pragma once

#include "broker/mirror/control/mirrors.h"
#include "server/http/calls/api_mirrors.h"
#include "server/http/calls/calls_private.h"

struct eski_mirror_call {
    struct esk_request *request;
    struct esk_mirror_operation operation;
};

static inline struct esk_mirror_operation *eski_mirror_operation(struct esk_request *request) {
    struct eski_mirror_call *call = esk_request_call(request, sizeof(*call));
    return &call->operation;
}
