/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the index of ACLs against a scan of all ACLs, and the matching of hosts. */
#include "security/acl_table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdlib.h>

#include <cmocka.h>

#define COUNT_OF(array) (countof(array))

static const char *const names[] = {"*", "a", "ab", "abc", "b"};
static const char *const principals[] = {"User:*", "User:alice", "User:bob", "Group:alice"};
static const char *const hosts[] = {"*", "10.1.2.3", "10.0.0.0/9", "10.128.0.0/9", "example"};
static const uint8_t address[ESK_CLIENT_ADDRESS_BYTES] = {[10] = 0xff, 0xff, 10, 1, 2, 3};

static unsigned pick(uint64_t *seed, size_t count) {
    *seed = *seed * UINT64_C(6364136223846793005) + 1;
    return (unsigned)((*seed >> 33) % count);
}

static struct esk_acl random_acl(uint64_t *seed) {
    struct esk_acl acl;
    acl.resource = (enum esk_acl_resource)(ESK_RESOURCE_TOPIC + pick(seed, 2));
    acl.pattern = (enum esk_acl_pattern)(ESK_PATTERN_LITERAL + pick(seed, 2));
    acl.operation = (enum esk_acl_operation)(ESK_ACL_ALL + pick(seed, 7));
    acl.permission = pick(seed, 4) == 0 ? ESK_ACL_DENY : ESK_ACL_ALLOW;
    acl.name = esk_slice_text(names[pick(seed, COUNT_OF(names))]);
    acl.principal = esk_slice_text(principals[pick(seed, COUNT_OF(principals))]);
    acl.host = esk_slice_text(hosts[pick(seed, COUNT_OF(hosts))]);
    return acl;
}

/* Decides for alice by looking at every ACL. Her address is in the first three hosts. */
static enum esk_acl_permission scan(const struct esk_acl_table *table,
                                    const struct esk_acl *asked) {
    struct esk_acl filter = ESK_ACL_FILTER_ALL;
    filter.resource = asked->resource;
    filter.pattern = ESK_PATTERN_MATCH;
    filter.name = asked->name;
    enum esk_acl_permission result = 0;
    const struct esk_acl *acl;
    for (size_t at = 0; (acl = esk_acl_table_next(table, &at)) != nullptr;) {
        bool is_hers = esk_slice_equal(acl->principal, esk_slice_text(principals[0])) ||
                       esk_slice_equal(acl->principal, esk_slice_text(principals[1]));
        bool is_elsewhere = esk_slice_equal(acl->host, esk_slice_text(hosts[3])) ||
                            esk_slice_equal(acl->host, esk_slice_text(hosts[4]));
        if (is_hers && !is_elsewhere && esk_acl_filter_matches(&filter, acl) &&
            esk_acl_has_operation(acl, asked->operation) && result != ESK_ACL_DENY) {
            result = acl->permission;
        }
    }
    return result;
}

static void the_index_agrees_with_a_scan(void **) {
    const struct esk_acl_client alice = {.name = esk_slice_text("alice"), .address = address};
    struct esk_acl_table *table = esk_acl_table_create();
    struct esk_acl recent[40];
    unsigned seen[ESK_ACL_ALLOW + 1] = {0};
    uint64_t seed = 1;
    for (size_t i = 0; i < 5000; i++) {
        struct esk_acl *slot = &recent[i % COUNT_OF(recent)];
        if (i >= COUNT_OF(recent)) {
            esk_acl_table_remove(table, slot);
        }
        *slot = random_acl(&seed);
        esk_acl_table_add(table, slot);
        const struct esk_acl asked = random_acl(&seed);
        enum esk_acl_permission found = esk_acl_table_match(table, &alice, asked.operation,
                                                            asked.resource, asked.name, nullptr);
        assert_int_equal(found, scan(table, &asked));
        seen[found]++;
    }
    assert_true(seen[0] > 100 && seen[ESK_ACL_DENY] > 100 && seen[ESK_ACL_ALLOW] > 100);
    esk_acl_table_destroy(table);
}

static void an_unknown_address_matches_every_deny_and_no_particular_allow(void **) {
    static const uint8_t unknown[ESK_CLIENT_ADDRESS_BYTES];
    const struct esk_acl_client client = {.name = esk_slice_text("alice"), .address = unknown};
    struct esk_acl acl = {ESK_RESOURCE_TOPIC,    ESK_PATTERN_LITERAL, ESK_ACL_READ,
                          ESK_ACL_ALLOW,         esk_slice_text("a"), esk_slice_text("User:alice"),
                          esk_slice_text("::/8")};
    struct esk_acl_table *table = esk_acl_table_create();
    struct esk_buffer rule = {0};
    esk_acl_table_add(table, &acl);
    assert_int_equal(
        esk_acl_table_match(table, &client, acl.operation, acl.resource, acl.name, &rule), 0);
    acl.permission = ESK_ACL_DENY;
    acl.host = esk_slice_text("10.1.2.3");
    esk_acl_table_add(table, &acl);
    assert_int_equal(
        esk_acl_table_match(table, &client, acl.operation, acl.resource, acl.name, &rule),
        ESK_ACL_DENY);
    struct esk_reader reader = esk_reader(esk_buffer_slice(&rule));
    struct esk_acl deciding;
    assert_true(esk_acl_decode(&reader, &deciding));
    assert_int_equal(esk_acl_compare(&deciding, &acl), 0);
    esk_buffer_fini(&rule);
    esk_acl_table_destroy(table);
}

static bool contains(const char *host, const uint8_t *client) {
    const struct esk_acl_network network = esk_acl_network_parse(esk_slice_text(host));
    return esk_acl_network_contains(&network, client);
}

static void a_host_is_an_address_in_any_spelling_or_a_network(void **) {
    static const uint8_t loopback[ESK_CLIENT_ADDRESS_BYTES] = {[15] = 1};
    assert_true(contains("::1", loopback) && contains("0:0:0:0:0:0:0:1", loopback));
    assert_true(contains("::ffff:10.1.2.3", address) && contains("0.0.0.0/0", address));
    assert_true(contains("10.1.2.2/31", address) && contains("*", loopback));
    assert_false(contains("0.0.0.0/0", loopback) || contains("10.1.2.4/31", address));
    assert_false(contains("10.1.2.3/33", address) || contains("10.1.2.3/", address));
    assert_false(contains("10.1.2.3/-1", address) || contains("localhost", loopback));
}

static void values_are_parsed_in_kafkas_spellings(void **) {
    static const char *const spellings[] = {"DescribeConfigs", "DESCRIBE_CONFIGS",
                                            "describe-configs"};
    for (size_t i = 0; i < COUNT_OF(spellings); i++) {
        assert_int_equal(esk_acl_value_parse(ESK_ACL_FIELD_OPERATION, esk_slice_text(spellings[i])),
                         ESK_ACL_DESCRIBE_CONFIGS);
    }
    assert_int_equal(esk_acl_value_parse(ESK_ACL_FIELD_OPERATION, esk_slice_text("reads")), 0);
    assert_int_equal(esk_acl_value_parse(ESK_ACL_FIELD_OPERATION, esk_slice_text("")), 0);
}

static enum esk_acl_permission decide(struct esk_acl_table *table,
                                      const struct esk_acl_client *client,
                                      const struct esk_acl *asked) {
    return esk_acl_table_match(table, client, asked->operation, asked->resource, asked->name,
                               nullptr);
}

static void a_cached_decision_answers_only_the_same_question(void **) {
    static const uint8_t elsewhere[ESK_CLIENT_ADDRESS_BYTES] = {[10] = 0xff, 0xff, 10, 1, 2, 4};
    const struct esk_acl allow = {.resource = ESK_RESOURCE_TOPIC,
                                  .pattern = ESK_PATTERN_PREFIXED,
                                  .operation = ESK_ACL_READ,
                                  .permission = ESK_ACL_ALLOW,
                                  .name = esk_slice_text("a"),
                                  .principal = esk_slice_text("User:alice"),
                                  .host = esk_slice_text("10.1.2.3")};
    const struct esk_acl_client alice = {.name = esk_slice_text("alice"), .address = address};
    const struct esk_acl_client others[] = {
        {.name = esk_slice_text("alicf"), .address = address},
        {.name = esk_slice_text("ali"), .key_id = esk_slice_text("ce"), .address = address},
        {.name = alice.name, .is_name_ambiguous = true, .address = address},
        {.name = alice.name, .address = elsewhere},
    };
    struct esk_acl asked[] = {allow, allow, allow};
    asked[0].operation = ESK_ACL_WRITE;
    asked[1].resource = ESK_RESOURCE_GROUP;
    asked[2].name = esk_slice_text("b");
    struct esk_acl_table *table = esk_acl_table_create();
    esk_acl_table_add(table, &allow);
    for (int repeat = 0; repeat < 2; repeat++) {
        assert_int_equal(decide(table, &alice, &allow), ESK_ACL_ALLOW);
        for (size_t i = 0; i < COUNT_OF(others); i++) {
            assert_int_equal(decide(table, &others[i], &allow), 0);
        }
        for (size_t i = 0; i < COUNT_OF(asked); i++) {
            assert_int_equal(decide(table, &alice, &asked[i]), 0);
        }
    }
    /* These are more names than the cache holds, and some are too long for it. */
    uint8_t name[300] = {0};
    for (uint32_t i = 0; i < 10000; i++) {
        name[0] = i % 2 ? 'a' : 'b';
        esk_store_u32(name + 1, i);
        asked[2].name = esk_slice(name, 5 + i % (sizeof name - 5));
        assert_int_equal(decide(table, &alice, &asked[2]), i % 2 ? ESK_ACL_ALLOW : 0);
    }
    struct esk_acl deny = allow;
    deny.permission = ESK_ACL_DENY;
    assert_int_equal(decide(table, &alice, &allow), ESK_ACL_ALLOW);
    esk_acl_table_add(table, &deny);
    assert_int_equal(decide(table, &alice, &allow), ESK_ACL_DENY);
    esk_acl_table_remove(table, &deny);
    assert_int_equal(decide(table, &alice, &allow), ESK_ACL_ALLOW);
    esk_acl_table_destroy(table);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_index_agrees_with_a_scan),
        cmocka_unit_test(a_cached_decision_answers_only_the_same_question),
        cmocka_unit_test(an_unknown_address_matches_every_deny_and_no_particular_allow),
        cmocka_unit_test(a_host_is_an_address_in_any_spelling_or_a_network),
        cmocka_unit_test(values_are_parsed_in_kafkas_spellings),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
