/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the searches in records. An input is a filter or search text, a line feed and a record. */
#include "fuzz.h"
#include "schema/field_filter.h"
#include "schema/shown_text.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const uint8_t *end = size > 0 ? memchr(data, '\n', size) : nullptr;
    if (end == nullptr || end == data) {
        return 0;
    }
    const struct esk_slice text = esk_slice(data, (size_t)(end - data));
    const struct esk_slice record = esk_slice(end + 1, size - text.size - 1);
    struct esk_schema_workspace workspace = {0};
    struct esk_field_filter filter;
    struct esk_shown_text shown = {.text = text};
    struct esk_error error;
    uint8_t *storage = esk_alloc(text.size);
    if (esk_field_filter_parse(text, storage, &filter, &error) == ESK_OK) {
        (void)esk_field_filter_compare(&filter, &workspace, record, true);
    }
    (void)esk_shown_text_is_in(&shown, record);
    (void)esk_shown_text_equals(&shown, record, true);
    esk_shown_text_fini(&shown);
    esk_schema_workspace_fini(&workspace);
    free(storage);
    return 0;
}
