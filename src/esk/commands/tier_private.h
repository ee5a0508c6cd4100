/* SPDX-License-Identifier: Apache-2.0 */
/* What the commands of tiered storage share. */
#pragma once

#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/output/listing.h"

#define TEXT(slice) (int)(slice).size, (const char *)(slice).data

/* Sets the request timeout to a day unless --timeout is given. That is in effect no timeout: the
 * broker applies its own timeouts to the object store. */
static inline void eski_tier_extend_timeout(struct esk_session *session) {
    if (!esk_arguments_given(session->arguments, "timeout")) {
        session->client.timeout_ms = 86400000;
    }
}

static inline const char *eski_timestamp_of(const struct esk_json_value *root, const char *field,
                                            char text[ESK_TIMESTAMP_TEXT_BYTES]) {
    return esk_timestamp_text((int64_t)esk_json_field_number(root, field), text);
}
