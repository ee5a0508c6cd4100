/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the metrics that a client pushes. The metrics page must remain valid UTF-8, every metric
 * must have one of Esker's prefixes, and the pushed metrics must expire. */
#include "fuzz.h"

#include "base/assert.h"
#include "model/names.h"
#include "server/telemetry/otlp.h"
#include "server/telemetry/telemetry.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esk_telemetry *telemetry = esk_telemetry_create(4096);
    struct esk_telemetry_push push = {.client_id = esk_slice(data, size),
                                      .metrics = esk_slice(data, size)};
    struct esk_buffer page = {0};
    for (uint8_t i = 0; i < 3; i++) {
        push.instance.bytes[0] = i % 2;
        enum esk_err err = esk_telemetry_put(telemetry, &push);
        ESK_ASSERT(err == ESK_OK || err == ESK_ERR_CORRUPT);
    }
    esk_telemetry_write(telemetry, 0, &page);
    ESK_ASSERT(esk_utf8_valid(esk_buffer_slice(&page)));
    esk_buffer_u8(&page, 0);
    for (const char *line = (const char *)page.data; *line != '\0'; line = strchr(line, '\n') + 1) {
        ESK_ASSERT(*line == '#' || strstr(line, ESK_OTLP_PREFIX) == line ||
                   strstr(line, "esker_telemetry_") == line);
    }
    page.size = 0;
    esk_telemetry_write(telemetry, 60000, &page);
    ESK_ASSERT(memmem(page.data, page.size, ESK_OTLP_PREFIX, strlen(ESK_OTLP_PREFIX)) == nullptr);
    esk_buffer_fini(&page);
    esk_telemetry_destroy(telemetry);
    return 0;
}
