/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the text of a trim's extent, which must mean the same when it is written and read again.
 */
#include "fuzz.h"

#include "base/assert.h"
#include "broker/offsets/trim.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct esk_slice topic = esk_slice_text("t");
    struct esk_trim trim = {0}, again = {0};
    if (esk_trim_extent_parse(esk_slice(data, size), topic, &trim, nullptr) == ESK_OK) {
        char *text = esk_trim_extent_format(trim.queries.items, trim.queries.count);
        ESK_ASSERT(esk_trim_extent_parse(esk_slice_text(text), topic, &again, nullptr) == ESK_OK);
        ESK_ASSERT(again.queries.count == trim.queries.count);
        for (size_t i = 0; i < trim.queries.count; i++) {
            const struct esk_offset_query *item = &trim.queries.items[i];
            ESK_ASSERT(item->value >= 0);
            ESK_ASSERT(item->value == again.queries.items[i].value);
            ESK_ASSERT(item->partition == again.queries.items[i].partition);
            ESK_ASSERT(item->trim.epoch == again.queries.items[i].trim.epoch);
        }
        free(text);
    }
    free(trim.queries.items);
    free(again.queries.items);
    return 0;
}
