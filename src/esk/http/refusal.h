/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the fields of an error response on which esk bases decisions. No other code looks at the
 * words of a message in order to decide. */
#pragma once

#include "esk/cli/session.h"
#include "model/refused_record.h"

enum esk_refused_resource {
    ESK_REFUSED_OTHER,
    ESK_REFUSED_PATH, /* The broker lacks the route. */
    ESK_REFUSED_TOPIC,
    ESK_REFUSED_GROUP,
};

struct esk_http_refusal {
    /* The code is ESK_OK if the request succeeded, or if the code is unknown. */
    struct esk_error error;
    enum esk_refused_resource resource;
    bool is_maybe_written;
    struct esk_refused_record record;
};

/* Reads the session's last response, and so replaces the session's JSON document. */
struct esk_http_refusal esk_http_refusal_of(struct esk_session *session);

static inline bool esk_http_was_refused(struct esk_session *session, enum esk_err code,
                                        enum esk_refused_resource resource) {
    const struct esk_http_refusal refusal = esk_http_refusal_of(session);
    return refusal.error.code == code && refusal.resource == resource;
}
