/* SPDX-License-Identifier: Apache-2.0 */
/* The reading of a source's schema registry. Each line of the input is one response, whose status
 * is 404 if it begins with a space. The catalogue must accept every entry that is planned from it.
 */
#include "fuzz.h"

#include "base/assert.h"
#include "broker/mirror/metadata/schema_plan_private.h"

static struct esk_reader input;

static enum esk_err get(struct esk_registry_client *client, struct esk_registry_get *gets,
                        size_t count, struct esk_error *error) {
    (void)client, (void)error;
    for (size_t i = 0; i < count; i++) {
        for (uint8_t byte; (byte = esk_read_u8(&input)) != '\n' && !input.failed;) {
            esk_buffer_u8(&gets[i].body, byte);
        }
        gets[i].status = gets[i].body.size > 0 && gets[i].body.data[0] == ' ' ? 404 : 200;
    }
    return ESK_OK;
}

static void apply(struct esk_catalogue *catalogue, struct esk_catalogue_change *entry) {
    if (entry->kind != 0) {
        struct esk_block *payload = esk_catalogue_payload(entry);
        enum esk_err err = esk_catalogue_apply(catalogue, esk_slice(payload->data, payload->size),
                                               nullptr, nullptr);
        ESK_ASSERT(err == ESK_OK);
        esk_block_release(payload);
    }
    *entry = (struct esk_catalogue_change){0};
}

static void copy(struct esk_catalogue *catalogue, const struct esk_registry_reading *reading) {
    struct esk_catalogue_change entry = {0};
    struct eski_schema_plan plan = {.catalogue = catalogue, .mirror_id = 1, .reading = reading};
    plan.keeps_all = eski_schema_plan_check_source(&plan, nullptr) != ESK_OK;
    void *value;
    for (size_t at = 0; esk_map_next(&reading->subjects, &at, nullptr, &value);) {
        const struct esk_registry_subject *subject = value;
        eski_schema_plan_settings(&plan, subject, &entry);
        apply(catalogue, &entry);
        for (size_t each = 0; esk_u64_map_next(&subject->versions, &each, nullptr, &value);) {
            (void)eski_schema_plan_version(&plan, value, &entry, nullptr);
            apply(catalogue, &entry);
        }
    }
    eski_schema_plan_fini(&plan);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esk_catalogue catalogue;
    esk_catalogue_init(&catalogue, 17);
    input = esk_reader(esk_slice(data, size));
    for (enum esk_err err = ESK_OK; err == ESK_OK;) {
        struct esk_registry_reading reading = {0};
        err = esk_registry_read(&(struct esk_registry_client){.get = get}, &reading, nullptr);
        for (int pass = 0; err == ESK_OK && pass < 4; pass++) {
            copy(&catalogue, &reading);
        }
        esk_registry_reading_fini(&reading);
    }
    esk_catalogue_fini(&catalogue);
    return 0;
}
