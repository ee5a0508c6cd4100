/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the registry's entries against tests/golden/schema-entries-v1.txt. Each must decode to the
 * expected values and encode to the same bytes. Shorter, longer or newer entries are refused. */
#include "catalogue/schemas/schemas.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define PAYLOAD_BYTES_MAX 200

static size_t golden(const char *name, uint8_t bytes[PAYLOAD_BYTES_MAX]) {
    char line[512];
    size_t size = 0;
    FILE *file = fopen("tests/golden/schema-entries-v1.txt", "r");
    assert_non_null(file);
    while (size == 0 && fgets(line, sizeof(line), file) != nullptr) {
        size_t length = strlen(name);
        unsigned byte;
        if (strncmp(line, name, length) != 0 || line[length] != ' ') {
            continue;
        }
        for (const char *at = line + length + 1; sscanf(at, "%2x", &byte) == 1; at += 2) {
            assert_true(size < PAYLOAD_BYTES_MAX);
            bytes[size++] = (uint8_t)byte;
        }
    }
    fclose(file);
    assert_true(size > 2);
    return size;
}

/* Decodes the golden bytes into *change, which borrows from `bytes`. */
static void check(const char *name, uint8_t bytes[PAYLOAD_BYTES_MAX],
                  struct esk_catalogue_change *change) {
    size_t size = golden(name, bytes);
    struct esk_buffer again;
    struct esk_error error;
    esk_buffer_init(&again);
    /* An exact-size copy exposes reads past the end. */
    for (size_t shorter = 0; shorter < size; shorter++) {
        struct esk_block *copy = esk_block_copy(esk_slice(bytes, shorter));
        assert_int_equal(esk_catalogue_decode(esk_slice(copy->data, shorter), change, &error),
                         ESK_ERR_CORRUPT);
        esk_block_release(copy);
    }
    bytes[1]++;
    assert_int_equal(esk_catalogue_decode(esk_slice(bytes, size), change, &error), ESK_ERR_VERSION);
    bytes[1]--;
    assert_int_equal(esk_catalogue_decode(esk_slice(bytes, size), change, &error), ESK_OK);
    esk_catalogue_encode(&again, change);
    assert_int_equal(again.size, size);
    assert_memory_equal(again.data, bytes, size);
    esk_buffer_fini(&again);
}

static void a_version_has_its_golden_bytes(void **) {
    uint8_t bytes[PAYLOAD_BYTES_MAX];
    struct esk_catalogue_change change;
    struct esk_schema_link link;
    check("schema_version", bytes, &change);
    const struct esk_catalogue_schema_version *version = &change.schema_version;
    assert_int_equal(change.kind, ESK_CATALOGUE_SCHEMA_VERSION);
    assert_int_equal(version->id, 7);
    assert_int_equal(version->version, 2);
    assert_int_equal(version->type, ESK_SCHEMA_PROTOBUF);
    assert_true(version->fingerprint == 0x1122334455667788);
    assert_int_equal(version->form, 0x0a0b0c0d);
    assert_true(esk_slice_equal(version->subject, esk_slice_text("orders-value")));
    assert_true(esk_slice_equal(version->text, esk_slice_text("syntax = \"proto3\";")));
    struct esk_slice links = version->references;
    assert_true(esk_schema_link_next(&links, &link));
    assert_true(esk_slice_equal(link.name, esk_slice_text("common/money.proto")));
    assert_true(esk_slice_equal(link.subject, esk_slice_text("common/money.proto")));
    assert_int_equal(link.version, 3);
    assert_false(esk_schema_link_next(&links, &link));
}

static void deletions_and_settings_have_their_golden_bytes(void **) {
    uint8_t bytes[PAYLOAD_BYTES_MAX];
    struct esk_catalogue_change change;
    check("schema_deleted", bytes, &change);
    assert_int_equal(change.schema_deleted.version, 2);
    assert_int_equal(change.schema_deleted.permanent, 1);
    assert_true(esk_slice_equal(change.schema_deleted.subject, esk_slice_text("Postal Address")));
    check("schema_settings", bytes, &change);
    assert_int_equal(change.schema_settings.level, ESK_SCHEMA_LEVEL_FULL_TRANSITIVE);
    assert_int_equal(change.schema_settings.mode, ESK_SCHEMA_MODE_READONLY);
    assert_true(esk_slice_equal(change.schema_settings.subject, esk_slice_text("grüße")));
    check("schema_config", bytes, &change);
    assert_int_equal(change.schema_config.level, ESK_SCHEMA_LEVEL_FULL);
    assert_int_equal(change.schema_config.mode, ESK_SCHEMA_MODE_READWRITE);
    assert_int_equal(change.schema_config.normalize, ESK_SCHEMA_NORMALIZE_TRUE);
    assert_true(esk_slice_equal(change.schema_config.subject, esk_slice_text("a")));
    check("schema_alias", bytes, &change);
    assert_int_equal(change.schema_alias.level, ESK_SCHEMA_LEVEL_FULL);
    assert_true(esk_slice_equal(change.schema_alias.subject, esk_slice_text("a")));
    assert_true(esk_slice_equal(change.schema_alias.target, esk_slice_text("b")));
    check("schema_next_id", bytes, &change);
    assert_int_equal(change.schema_next_id.next_id, 8);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_version_has_its_golden_bytes),
        cmocka_unit_test(deletions_and_settings_have_their_golden_bytes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
