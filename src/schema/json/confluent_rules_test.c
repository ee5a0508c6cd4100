/* SPDX-License-Identifier: Apache-2.0 */
/* Confluent's rules accept a change that widens a keyword, and refuse the opposite change. */
#include "schema/schema_private.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdlib.h>

#include <cmocka.h>

#define MODERN "'$schema':'https://json-schema.org/draft/2020-12/schema',"
#define ARRAY "'type':'array',"
#define OBJECT "'type':'object',"
#define INTEGER "{'type':'integer'}"
#define NUMBER "{'type':'number'}"
#define STRING "{'type':'string'}"

/* Each pair has the keywords of a narrower and of a wider schema, with ' for ". */
static const char *const widenings[][2] = {
    {"'type':'integer'", "'type':'number'"},
    {"'type':'number','minimum':2", "'type':'number','minimum':1"},
    {"'type':'number','exclusiveMaximum':2", "'type':'number'"},
    {"'type':'number','multipleOf':4", "'type':'number','multipleOf':2"},
    {"'type':'string','maxLength':2", "'type':'string','maxLength':3"},
    {"'type':'string','pattern':'a'", "'type':'string'"},
    {"'enum':[1,'a']", "'enum':['a',null,1]"},
    {ARRAY "'items':" INTEGER, ARRAY "'items':" NUMBER},
    {ARRAY "'items':[" INTEGER "," STRING "]", ARRAY "'items':[" INTEGER "]"},
    {ARRAY "'items':[{}],'additionalItems':false", ARRAY "'items':[{}]"},
    {ARRAY "'minItems':2", ARRAY "'minItems':1"},
    {ARRAY "'uniqueItems':true", ARRAY "'uniqueItems':false"},
    {MODERN ARRAY "'prefixItems':[" INTEGER "]", MODERN ARRAY "'prefixItems':[" NUMBER "]"},
    {MODERN ARRAY "'contains':{},'maxContains':1", MODERN ARRAY "'contains':{},'maxContains':2"},
    {OBJECT "'properties':{'a':" STRING "}", OBJECT "'properties':{}"},
    {OBJECT "'properties':{'a':{}},'required':['a']", OBJECT "'properties':{'a':{}}"},
    {OBJECT "'additionalProperties':" INTEGER, OBJECT "'additionalProperties':" NUMBER},
    {OBJECT "'properties':{'a':" INTEGER "},'patternProperties':{'^a':" NUMBER "}",
     OBJECT "'patternProperties':{'^a':" NUMBER "}"},
    {OBJECT "'maxProperties':1", OBJECT "'maxProperties':2"},
    {OBJECT "'dependencies':{'a':['b','c']}", OBJECT "'dependencies':{'a':['b']}"},
    {MODERN OBJECT "'dependentSchemas':{'a':" INTEGER "}",
     MODERN OBJECT "'dependentSchemas':{'a':" NUMBER "}"},
    {"'oneOf':[" INTEGER "]", "'oneOf':[" STRING "," NUMBER "]"},
    {"'anyOf':[" INTEGER "," NUMBER "]", "'anyOf':[" NUMBER "," INTEGER "," STRING "]"},
    {"'allOf':[" NUMBER "," INTEGER "]", "'allOf':[" NUMBER "]"},
    {"'type':'string'", "'type':['string','null']"},
    {"'not':" NUMBER, "'not':" INTEGER},
};

static bool accepts(const char *older, const char *newer) {
    char *texts[] = {esk_text_format("{%s}", older), esk_text_format("{%s}", newer)};
    struct esk_schema_source sources[2];
    for (size_t i = 0; i < 2; i++) {
        for (char *at = texts[i]; (at = strchr(at, '\'')) != nullptr;) {
            *at = '"';
        }
        sources[i] = esk_schema_standalone(esk_slice_text(texts[i]));
    }
    bool is_accepted = eski_json_confluent_accepts(&sources[1], &sources[0]);
    free(texts[0]);
    free(texts[1]);
    return is_accepted;
}

static void a_schema_may_widen_but_not_narrow(void **) {
    for (size_t i = 0; i < countof(widenings); i++) {
        const char *narrow = widenings[i][0], *wide = widenings[i][1];
        if (!accepts(narrow, narrow) || !accepts(narrow, wide) || accepts(wide, narrow)) {
            fail_msg("{%s} should be narrower than {%s}", narrow, wide);
        }
    }
}

static void a_format_and_a_required_property_with_a_default_may_be_added(void **) {
    assert_true(accepts("'type':'string'", "'type':'string','format':'date'"));
    assert_true(accepts(OBJECT "'properties':{'a':{}}",
                        OBJECT "'properties':{'a':{'default':1}},'required':['a']"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_schema_may_widen_but_not_narrow),
        cmocka_unit_test(a_format_and_a_required_property_with_a_default_may_be_added),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
