/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes Java's properties and JAAS. The users of a JAAS text must be valid properties again. */
#include "fuzz.h"

#include "base/assert.h"
#include "security/java/jaas.h"
#include "security/java/properties.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esk_arena arena = {0};
    struct esk_buffer users = {0};
    struct esk_property *first;
    char *text = esk_text_format("%.*s", (int)size, size > 0 ? (const char *)data : "");
    (void)esk_properties_parse(&arena, text, &first, nullptr);
    (void)esk_property_decode(&arena, text);
    (void)esk_jaas_read_users(text, nullptr, &users, nullptr);
    (void)esk_jaas_read_users(text, "KafkaServer", &users, nullptr);
    (void)esk_jaas_read_options(text, "KafkaClient", &users, nullptr);
    esk_buffer_u8(&users, '\0');
    ESK_ASSERT(esk_properties_parse(&arena, (const char *)users.data, &first, nullptr) == ESK_OK);
    esk_buffer_fini(&users);
    esk_arena_fini(&arena);
    free(text);
    return 0;
}
