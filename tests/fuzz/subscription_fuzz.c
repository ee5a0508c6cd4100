/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes subscriptions. The input is compiled as a regular expression, and is parsed as a classic
 * member's metadata. */
#include "fuzz.h"

#include "base/assert.h"
#include "base/regex.h"
#include "groups/consumer_protocol.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct esk_slice bytes = esk_slice(data, size);
    struct esk_regex *pattern;
    if (esk_regex_compile(bytes, &pattern, nullptr) == ESK_OK) {
        (void)esk_regex_matches(pattern, esk_slice_text("orders.eu-1"));
        (void)esk_regex_matches(pattern, esk_slice(data, size % 64));
        esk_regex_destroy(pattern);
    }
    struct esk_consumer_topics owned = esk_consumer_owned(bytes);
    while (esk_consumer_topics_next(&owned)) {
        ESK_ASSERT(esk_consumer_subscription_is_valid(bytes));
    }
    (void)esk_consumer_assignment_is_plain(bytes);
    return 0;
}
