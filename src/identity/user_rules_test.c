/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the syntax and the results of the rules that turn a subject into a user name. */
#include "identity/user_rules.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

/* `expected` is nullptr if the subject must get no name. */
static void assert_maps_with_uri(const char *text, const char *subject, const char *uri,
                                 const char *expected) {
    struct esk_user_rules *rules;
    assert_int_equal(esk_user_rules_create(text, &rules, nullptr), ESK_OK);
    char *name = esk_user_rules_apply(rules, subject, uri);
    if (expected == nullptr) {
        assert_null(name);
    } else {
        assert_non_null(name);
        assert_string_equal(name, expected);
    }
    free(name);
    esk_user_rules_destroy(rules);
}

static void assert_maps(const char *text, const char *subject, const char *expected) {
    assert_maps_with_uri(text, subject, nullptr, expected);
}

static void only_a_rule_for_uris_sees_the_uri(void **) {
    const char *rules = "RULE:^.*CN=(.*)$/$1/,RULE:^URI:spiffe:\\/\\/shop\\/(.*)$/$1/,DEFAULT";
    assert_maps_with_uri(rules, "", "URI:spiffe://shop/app", "app");
    assert_maps_with_uri(rules, "O=SPIRE", "URI:spiffe://shop/app", "app");
    assert_maps_with_uri(rules, "CN=ann", "URI:spiffe://shop/app", "ann");
    assert_maps_with_uri(rules, "", "URI:spiffe://other/CN=admin", nullptr);
}

static void an_empty_subject_gets_only_a_fixed_name(void **) {
    assert_maps("RULE:^$/mesh/,DEFAULT", "", "mesh");
    assert_maps("RULE:^(.*)$/$1/,DEFAULT", "", nullptr);
    assert_maps_with_uri("RULE:^(.*)$/$1/,RULE:^URI:(.*)$/$1/", "", "URI:app", "app");
}

static void the_first_rule_that_matches_the_whole_subject_decides(void **) {
    const char *rules = " RULE:^CN=(.*?),OU=Services.*$/$1/ ,\n"
                        "RULE:^CN=(.*?),OU=(.*?),O=.*$/$1@$2/L,,DEFAULT, RULE:.*/never/";
    assert_maps(rules, "CN=Billing,OU=Services,O=Shop", "Billing");
    assert_maps(rules, "CN=Ann,OU=Staff,O=Shop,C=DE", "ann@staff");
    assert_maps(rules, "O=Shop", "O=Shop");
    assert_maps("RULE:CN=(\\w+)/$1/", "CN=ann,O=Shop", nullptr);
    assert_maps("RULE:CN=(\\w+)/$1/", "O=Shop,CN=ann", nullptr);
    assert_maps("RULE:CN=(\\w{1,3}),O=(.*)/$2/", "CN=ann,O=Shop", "Shop");
}

static void the_case_of_the_whole_name_changes(void **) {
    assert_maps("RULE:CN=(.*)/App-$1/U", "CN=Müller", "APP-MÜLLER");
    assert_maps("RULE:CN=(.*)/App-$1/L", "CN=ÄB", "app-äb");
}

static void a_replacement_has_the_syntax_of_java(void **) {
    assert_maps("RULE:CN=(.*)\\/(.*)/$2\\/$1/", "CN=a/b", "b/a");
    assert_maps("RULE:CN=(.*)/$12/", "CN=a", "a2");
    assert_maps("RULE:CN=(.*)/$1@$4/", "CN=a", "a@$4");
    assert_maps("RULE:CN=(.*)/\\$1\\\\/", "CN=a", "$1\\");
    assert_maps("RULE:CN=(?<who>.*)/${who}/", "CN=a", "a");
    assert_maps("RULE:CN=(x)?(.*)/$1$2/", "CN=a", "a");
    assert_maps("RULE:^CN=(.*)$/$1/", "CN=$0\\,b", "$0\\,b");
}

static void a_subject_that_is_not_utf8_does_not_reach_a_later_rule(void **) {
    assert_maps("RULE:CN=(.*)/$1/,DEFAULT", "CN=\xff", nullptr);
}

static void assert_refused(const char *text, const char *reason) {
    struct esk_user_rules *rules;
    struct esk_error error;
    assert_int_equal(esk_user_rules_create(text, &rules, &error), ESK_ERR_INVALID);
    assert_non_null(strstr(error.text, reason));
}

static void an_invalid_rule_is_named(void **) {
    assert_refused(" , ", "there is no rule");
    assert_refused("DEFAULT,default", "rule 2: expected DEFAULT or RULE:");
    assert_refused("RULE:CN=(.*)/$1", "rule 1: expected DEFAULT or RULE:");
    assert_refused("RULE:a/b\\", "rule 1: expected DEFAULT or RULE:");
    assert_refused("RULE:a/b/LU", "rule 1: expected a comma before 'U'");
    assert_refused("RULE:^URI:a://b/c/", "rule 1: expected a comma before 'b/c/'; write a slash");
    assert_refused("RULE:CN=(.*/$1/", "rule 1: the pattern is invalid at byte");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_rule_that_matches_the_whole_subject_decides),
        cmocka_unit_test(only_a_rule_for_uris_sees_the_uri),
        cmocka_unit_test(an_empty_subject_gets_only_a_fixed_name),
        cmocka_unit_test(the_case_of_the_whole_name_changes),
        cmocka_unit_test(a_replacement_has_the_syntax_of_java),
        cmocka_unit_test(a_subject_that_is_not_utf8_does_not_reach_a_later_rule),
        cmocka_unit_test(an_invalid_rule_is_named),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
