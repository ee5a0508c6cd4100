/* SPDX-License-Identifier: Apache-2.0 */
/* Tests API keys in the catalogue: the effect of each entry, inconsistent entries, and that a
 * snapshot recreates the keys. */
#include "catalogue/catalogue.h"

#include "base/min_max.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define FIRST 17

static const struct esk_grant reads = {ESK_ACTION_READ, {(const uint8_t *)"orders.", 7}};
static const struct esk_grant administers = {ESK_ACTION_ADMIN, {(const uint8_t *)"*", 1}};

static struct esk_key_description described(uint64_t id, const struct esk_grant *grant) {
    struct esk_key_description key = {
        .id = id,
        .owner = id,
        .created_ms = 1763500000000,
        .produce_bytes_per_sec = 1000,
        .name = esk_slice_text("a key"),
        .grants = grant,
        .grant_count = 1,
    };
    memset(key.hash, (int)id, sizeof key.hash);
    return key;
}

static enum esk_err apply(struct esk_catalogue *catalogue,
                          const struct esk_catalogue_change *change) {
    struct esk_block *payload = esk_catalogue_payload(change);
    const struct esk_entry entry = {.kind = ESK_ENTRY_CATALOGUE,
                                    .payload = esk_slice(payload->data, payload->size)};
    enum esk_err err = catalogue->machine.ops->apply(&catalogue->machine, &entry, nullptr);
    esk_block_release(payload);
    return err;
}

static enum esk_err create(struct esk_catalogue *catalogue, const struct esk_key_description *key) {
    struct esk_buffer grants;
    esk_buffer_init(&grants);
    const struct esk_catalogue_change change = esk_keys_create_change(key, &grants);
    enum esk_err err = apply(catalogue, &change);
    esk_buffer_fini(&grants);
    return err;
}

static enum esk_err revoke(struct esk_catalogue *catalogue, uint64_t id) {
    const struct esk_catalogue_change change = {.kind = ESK_CATALOGUE_KEY_REVOKED,
                                                .key_revoked = {id}};
    return apply(catalogue, &change);
}

static int setup(void **state) {
    struct esk_catalogue *catalogue = esk_alloc_zeroed(1, sizeof(*catalogue));
    esk_catalogue_init(catalogue, FIRST);
    *state = catalogue;
    return 0;
}

static int teardown(void **state) {
    esk_catalogue_fini(*state);
    free(*state);
    return 0;
}

static void a_key_is_found_by_its_hash_until_it_is_revoked(void **state) {
    struct esk_catalogue *catalogue = *state;
    const struct esk_key_description one = described(1, &administers);
    const struct esk_key_description two = described(2, &reads);
    assert_int_equal(create(catalogue, &one), ESK_OK);
    assert_int_equal(create(catalogue, &two), ESK_OK);
    assert_int_equal(catalogue->keys.admins, 1);
    struct esk_key *key = esk_keys_find_hash(&catalogue->keys, two.hash);
    assert_non_null(key);
    assert_int_equal(key->about.id, 2);
    assert_int_equal(key->about.grant_count, 1);
    assert_false(key->admin);
    uint8_t near[ESK_SECRET_HASH_BYTES]; /* An equal prefix is not a match. */
    memcpy(near, two.hash, sizeof near);
    near[ESK_SECRET_HASH_BYTES - 1] ^= 1;
    assert_null(esk_keys_find_hash(&catalogue->keys, near));
    assert_true(esk_keys_hash_taken(&catalogue->keys, near));

    esk_key_retain(key); /* Simulates a request in flight. */
    assert_int_equal(revoke(catalogue, 2), ESK_OK);
    assert_true(key->revoked);
    assert_null(esk_keys_find_hash(&catalogue->keys, two.hash));
    esk_key_release(key);
    assert_int_equal(revoke(catalogue, 1), ESK_OK);
    assert_int_equal(catalogue->keys.admins, 0);
}

static void what_does_not_fit_is_damage(void **state) {
    struct esk_catalogue *catalogue = *state;
    struct esk_key_description key = described(1, &reads);
    assert_int_equal(create(catalogue, &key), ESK_OK);
    assert_int_equal(create(catalogue, &key), ESK_ERR_CORRUPT); /* The id is taken. */
    key.id = 2;
    assert_int_equal(create(catalogue, &key), ESK_ERR_CORRUPT); /* The hash is taken. */
    key = described(2, &reads);
    key.verifiers[ESK_SCRAM_SHA_256].iterations = 1;
    assert_int_equal(create(catalogue, &key), ESK_ERR_CORRUPT);
    key = described(2, &reads);
    key.name = esk_slice_text("a\nb");
    assert_int_equal(create(catalogue, &key), ESK_ERR_CORRUPT);
    const struct esk_grant wrong[] = {{ESK_ACTION_ADMIN, esk_slice_text("orders")},
                                      {(enum esk_action)3, esk_slice_text("*")},
                                      {ESK_ACTION_READ, esk_slice_text("")}};
    for (size_t i = 0; i < 3; i++) {
        key = described(2, &wrong[i]);
        assert_int_equal(create(catalogue, &key), ESK_ERR_CORRUPT);
    }
    assert_int_equal(revoke(catalogue, 2), ESK_ERR_CORRUPT);
    assert_int_equal(catalogue->keys.by_id.count, 1);
}

static void collect(void *context, struct esk_slice payload) {
    struct esk_buffer *buffer = context;
    esk_buffer_u32(buffer, (uint32_t)payload.size);
    esk_buffer_append(buffer, payload.data, payload.size);
}

static void replay(struct esk_catalogue *catalogue, struct esk_slice payloads) {
    struct esk_reader reader = esk_reader(payloads);
    while (esk_reader_left(&reader) > 0) {
        struct esk_slice payload = esk_read_bytes(&reader, esk_read_u32(&reader));
        assert_int_equal(esk_catalogue_apply(catalogue, payload, nullptr, nullptr), ESK_OK);
    }
    assert_false(reader.failed);
}

static void a_snapshot_makes_the_same_keys(void **state) {
    struct esk_catalogue *catalogue = *state;
    for (uint64_t id = 9; id > 0; id--) {
        struct esk_key_description key = described(id, id % 2 ? &reads : &administers);
        key.owner = ESK_MIN(id, 4);
        key.replaces = id > 4 ? 4 : 0;
        key.expires_ms = id == 9 ? 5000 : 0;
        assert_int_equal(create(catalogue, &key), ESK_OK);
    }
    assert_int_equal(revoke(catalogue, 3), ESK_OK);
    const uint8_t use[16] = {[7] = 9, [15] = 77};
    struct esk_catalogue_change used = {.kind = ESK_CATALOGUE_KEYS_USED,
                                        .keys_used = {esk_slice(use, sizeof use)}};
    assert_int_equal(apply(catalogue, &used), ESK_OK);
    used.keys_used.uses.size--;
    assert_int_equal(apply(catalogue, &used), ESK_ERR_CORRUPT);
    struct esk_buffer first;
    struct esk_buffer second;
    esk_buffer_init(&first);
    esk_buffer_init(&second);
    catalogue->machine.ops->snapshot(&catalogue->machine, collect, &first);
    struct esk_catalogue copy;
    esk_catalogue_init(&copy, FIRST);
    replay(&copy, esk_buffer_slice(&first));
    copy.machine.ops->snapshot(&copy.machine, collect, &second);
    assert_true(esk_slice_equal(esk_buffer_slice(&first), esk_buffer_slice(&second)));
    assert_int_equal(copy.keys.by_id.count, 8);
    assert_int_equal(copy.keys.admins, catalogue->keys.admins);
    assert_int_equal(esk_keys_find(&copy.keys, 9)->about.owner, 4);
    assert_int_equal(esk_keys_find(&copy.keys, 9)->about.expires_ms, 5000);
    assert_int_equal(esk_key_last_used_ms(esk_keys_find(&copy.keys, 9)), 77);
    assert_int_equal(esk_keys_find(&copy.keys, 9)->about.produce_bytes_per_sec, 1000);
    esk_catalogue_fini(&copy);
    esk_buffer_fini(&first);
    esk_buffer_fini(&second);
}

static void an_install_revokes_just_the_keys_that_it_lacks(void **state) {
    struct esk_catalogue *catalogue = *state;
    const struct esk_key_description stays = described(1, &reads), goes = described(2, &reads);
    assert_int_equal(create(catalogue, &stays), ESK_OK);
    assert_int_equal(create(catalogue, &goes), ESK_OK);
    struct esk_key *kept = esk_keys_find(&catalogue->keys, 1);
    struct esk_key *lost = esk_key_retain(esk_keys_find(&catalogue->keys, 2));
    catalogue->machine.ops->clear(&catalogue->machine);
    assert_int_equal(create(catalogue, &stays), ESK_OK);
    catalogue->machine.ops->restored(&catalogue->machine);
    assert_ptr_equal(esk_keys_find(&catalogue->keys, 1), kept);
    assert_false(kept->revoked);
    assert_true(lost->revoked);
    assert_null(esk_keys_find(&catalogue->keys, 2));
    esk_key_release(lost);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_install_revokes_just_the_keys_that_it_lacks, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_key_is_found_by_its_hash_until_it_is_revoked, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(what_does_not_fit_is_damage, setup, teardown),
        cmocka_unit_test_setup_teardown(a_snapshot_makes_the_same_keys, setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
