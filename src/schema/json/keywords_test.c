/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the backward compatibility rules of JSON Schema, keyword by keyword. */
#include "support/schema/compatibility_cases.h"

#include <stdcountof.h>

#define A(schema) "{\"type\":\"object\",\"properties\":{\"a\":" schema "}}"
#define DRAFT7 "\"$schema\":\"http://json-schema.org/draft-07/schema#\","
#define DRAFT2019 "\"$schema\":\"https://json-schema.org/draft/2019-09/schema\","
#define TEXT "{\"type\":\"string\"}"

static const struct pair values[] = {
    /* types */
    {A("{\"type\":\"integer\"}"), A("{\"type\":\"number\"}"), nullptr},
    {A("{\"type\":\"number\"}"), A("{\"type\":\"integer\"}"), "'a' no longer takes numbers"},
    {A(TEXT), A("{\"type\":[\"string\",\"null\"]}"), nullptr},
    {A("{\"type\":[\"string\",\"null\"]}"), A(TEXT), "'a' no longer takes null"},
    {A("{\"enum\":[\"x\",\"y\"]}"), A(TEXT), nullptr},
    {TEXT, "{\"type\":\"object\"}", "the schema no longer takes string"},
    /* A keyword for another type has no effect. */
    {A(TEXT), A("{\"type\":[\"string\",\"object\"],\"required\":[\"b\"],\"maximum\":3}"), nullptr},
    /* values */
    {A("{\"enum\":[\"x\",\"y\"]}"), A("{\"enum\":[\"y\",\"x\",\"z\"]}"), nullptr},
    {A("{\"enum\":[\"x\",\"y\"]}"), A("{\"const\":\"x\"}"), "'a' no longer takes the value \"y\""},
    {A("{\"const\":{\"k\":1,\"l\":2}}"), A("{\"enum\":[{\"l\":2.0,\"k\":1}]}"), nullptr},
    {A(TEXT), A("{\"enum\":[\"x\"]}"), "new schema narrows 'enum' of 'a'"},
    {A("{\"type\":\"boolean\"}"), A("{\"enum\":[true,false]}"), nullptr},
    /* numbers */
    {A("{\"maximum\":3}"), A("{\"maximum\":4}"), nullptr},
    {A("{\"maximum\":4}"), A("{\"maximum\":3}"), "new schema narrows 'maximum' of 'a'"},
    {A("{}"), A("{\"minimum\":0}"), "new schema narrows 'minimum' of 'a'"},
    {A("{\"exclusiveMaximum\":4}"), A("{\"maximum\":4}"), nullptr},
    {A("{\"maximum\":4}"), A("{\"exclusiveMaximum\":4}"), "new schema narrows 'maximum' of 'a'"},
    {A("{\"maximum\":4,\"exclusiveMaximum\":true}"), A("{\"exclusiveMaximum\":4}"), nullptr},
    {A("{\"maximum\":9007199254740993}"), A("{\"maximum\":9007199254740992}"),
     "new schema narrows 'maximum' of 'a'"},
    {A("{\"multipleOf\":4}"), A("{\"multipleOf\":2}"), nullptr},
    {A("{\"multipleOf\":2}"), A("{\"multipleOf\":4}"), "new schema narrows 'multipleOf' of 'a'"},
    {A("{\"multipleOf\":0.3}"), A("{\"multipleOf\":0.1}"), nullptr},
    /* strings */
    {A("{\"minLength\":2,\"maxLength\":3}"), A("{\"minLength\":1,\"maxLength\":4}"), nullptr},
    {A("{\"maxLength\":3}"), A("{\"maxLength\":2}"), "new schema narrows 'maxLength' of 'a'"},
    {A("{\"pattern\":\"^x\"}"), A("{}"), nullptr},
    {A("{\"pattern\":\"^x\"}"), A("{\"pattern\":\"^y\"}"), "new schema narrows 'pattern' of 'a'"},
    {"{" DRAFT7 "\"type\":\"string\"}", "{" DRAFT7 "\"type\":\"string\",\"format\":\"date\"}",
     "new schema narrows 'format' of the schema"},
    /* An annotation since 2019-09. */
    {A(TEXT), A("{\"type\":\"string\",\"format\":\"date\"}"), nullptr},
    /* `not` and conditions */
    {A("{\"not\":{\"type\":[\"null\",\"object\"]}}"), A("{\"not\":{\"type\":\"null\"}}"), nullptr},
    {A("{}"), A("{\"not\":{\"type\":\"null\"}}"), "new schema narrows 'not' of 'a'"},
    {A(TEXT), A("{\"not\":{\"type\":\"null\"}}"), nullptr},
    {A("{\"if\":{\"minLength\":2},\"then\":{\"pattern\":\"x\"}}"), A("{}"), nullptr},
    {A("{\"if\":{\"minLength\":2},\"then\":{\"pattern\":\"x\"}}"),
     A("{\"title\":\"t\",\"if\":{\"minLength\":2},\"then\":{\"pattern\":\"x\",\"title\":\"t\"}}"),
     nullptr},
    {A("{\"if\":{\"minLength\":2},\"then\":{\"pattern\":\"x\"}}"),
     A("{\"if\":{\"minLength\":3},\"then\":{\"pattern\":\"x\"}}"),
     "the change of 'if' in 'a' cannot be judged"},
    {A("{\"if\":{\"minLength\":2},\"then\":{\"maxLength\":5}}"),
     A("{\"if\":{\"minLength\":2},\"then\":{\"maxLength\":6}}"), nullptr},
    {A("{\"if\":{\"minLength\":2},\"then\":{\"maxLength\":5}}"),
     A("{\"if\":{\"minLength\":2},\"then\":{\"maxLength\":4}}"),
     "new schema narrows 'maxLength' of 'a'"},
    /* boolean schemas, and unknown keywords as annotations */
    {A("false"), A(TEXT), nullptr},
    {A("true"), A("{}"), nullptr},
    {A(TEXT), A("false"), "new schema no longer takes 'a'"},
    {A("{\"type\":\"string\",\"javaType\":\"X\"}"), A("{\"type\":\"string\",\"javaType\":\"Y\"}"),
     nullptr},
};

#define OBJECT(rest) "{\"type\":\"object\",\"properties\":{\"a\":" TEXT "}" rest "}"
#define OVERLAP(more)                                                                              \
    "{\"oneOf\":[{\"type\":\"object\",\"properties\":{\"a\":{},\"b\":{}" more "},\"required\":["   \
    "\"a\"],\"additionalProperties\":false},{\"type\":\"object\",\"properties\":{\"a\":{},\"b\":{" \
    "}" more "},\"required\":[\"a\",\"b\"],\"additionalProperties\":false}]}"
#define CLOSED(name, more)                                                                         \
    "{\"type\":\"object\",\"properties\":{" name ":{}" more "},\"required\":[" name                \
    "],\"additionalProperties\":false}"
#define ITEMS(rest) "{\"type\":\"array\"" rest "}"

static const struct pair members[] = {
    /* objects */
    {OBJECT(""), OBJECT(",\"additionalProperties\":false"),
     "new schema narrows 'additionalProperties' of the schema"},
    {OBJECT(",\"additionalProperties\":false"),
     "{\"properties\":{\"a\":" TEXT ",\"b\":" TEXT "},\"additionalProperties\":false}", nullptr},
    {OBJECT(",\"additionalProperties\":{\"type\":\"integer\"}"),
     "{\"properties\":{\"a\":" TEXT ",\"b\":" TEXT "}}", "'b' no longer takes integers"},
    {OBJECT(",\"additionalProperties\":true"), "{\"properties\":{\"a\":" TEXT ",\"b\":" TEXT "}}",
     nullptr},
    {"{\"properties\":{\"a\":" TEXT ",\"b\":" TEXT "},\"additionalProperties\":false}",
     "{\"properties\":{\"a\":" TEXT ",\"b\":" TEXT "},\"allOf\":[{\"properties\":{\"a\":true},"
     "\"additionalProperties\":false}]}",
     "new schema no longer takes 'b'"},
    {OBJECT(",\"patternProperties\":{\"^x\":" TEXT "}"),
     OBJECT(",\"patternProperties\":{\"^x\":{\"type\":\"null\"}}"), "'^x' no longer takes string"},
    {OBJECT(",\"additionalProperties\":false"),
     OBJECT(",\"additionalProperties\":false,\"patternProperties\":{\"^x-\":{\"type\":\"null\"}}"),
     nullptr},
    {OBJECT(""), OBJECT(",\"maxProperties\":3"),
     "new schema narrows 'maxProperties' of the schema"},
    {OBJECT(""), OBJECT(",\"dependentRequired\":{\"a\":[\"b\"]}"),
     "new schema adds required field 'b'"},
    {OBJECT(",\"required\":[\"b\"]"), OBJECT(",\"dependencies\":{\"a\":[\"b\"]}"), nullptr},
    {OBJECT(""), OBJECT(",\"propertyNames\":{\"maxLength\":3}"),
     "new schema narrows 'propertyNames' of the schema"},
    {OBJECT(",\"additionalProperties\":false"), OBJECT(",\"unevaluatedProperties\":false"),
     nullptr},
    /* arrays */
    {ITEMS(",\"prefixItems\":[{\"type\":\"integer\"}," TEXT "]"),
     ITEMS(",\"prefixItems\":[{\"type\":\"number\"}," TEXT "]"), nullptr},
    {ITEMS(",\"prefixItems\":[{\"type\":\"number\"}," TEXT "]"),
     ITEMS(",\"prefixItems\":[{\"type\":\"number\"},{\"type\":\"null\"}]"),
     "'[1]' no longer takes string"},
    {ITEMS(",\"prefixItems\":[" TEXT "],\"items\":false"),
     ITEMS(",\"prefixItems\":[" TEXT "," TEXT "],\"items\":false"), nullptr},
    {"{" DRAFT7 "\"items\":[" TEXT "],\"additionalItems\":{\"type\":\"null\"}}",
     "{" DRAFT7 "\"items\":[" TEXT "],\"additionalItems\":" TEXT "}", "'[]' no longer takes null"},
    {ITEMS(""), ITEMS(",\"uniqueItems\":true"), "new schema narrows 'uniqueItems' of the schema"},
    {ITEMS(",\"contains\":{\"const\":1}"), ITEMS(",\"contains\":{\"type\":\"integer\"}"), nullptr},
    {ITEMS(",\"minItems\":1"), ITEMS(",\"contains\":{\"type\":\"integer\"}"),
     "new schema narrows 'contains' of the schema"},
    /* other spellings of the same alternatives */
    {A("{\"type\":[\"string\",\"null\"],\"maxLength\":5}"),
     A("{\"anyOf\":[{\"type\":\"string\",\"maxLength\":5},{\"type\":\"null\"}]}"), nullptr},
    {A("{\"type\":[\"string\",\"null\"],\"maxLength\":5}"),
     A("{\"anyOf\":[{\"type\":\"string\",\"maxLength\":4},{\"type\":\"null\"}]}"),
     "'anyOf' of 'a' no longer takes exactly what it did"},
    {A("{\"type\":[\"number\",\"null\"]}"),
     A("{\"oneOf\":[{\"type\":\"null\"},{\"type\":\"number\"}]}"), nullptr},
    {A("{\"type\":[\"number\",\"null\"]}"),
     A("{\"oneOf\":[{\"type\":\"null\"},{\"type\":\"number\"},{\"type\":\"integer\"}]}"),
     "'oneOf' of 'a' no longer takes exactly what it did"},
    {A("{\"enum\":[\"x\",\"y\",null]}"),
     A("{\"oneOf\":[{\"const\":\"y\"},{\"const\":\"x\"},{\"type\":\"null\"}]}"), nullptr},
    {A("{\"enum\":[\"x\",\"y\",null]}"),
     A("{\"anyOf\":[{\"type\":\"string\",\"enum\":[\"x\",\"y\"]},{\"type\":\"null\"}]}"), nullptr},
    {A("{\"enum\":[\"x\",\"y\",null]}"), A("{\"oneOf\":[{\"const\":\"x\"},{\"type\":\"null\"}]}"),
     "'oneOf' of 'a' no longer takes exactly what it did"},
    {A("{\"oneOf\":[{\"const\":\"y\"},{\"const\":\"x\"}]}"), A("{\"enum\":[\"x\",\"y\"]}"),
     nullptr},
    {A("{\"anyOf\":[{\"anyOf\":[" TEXT ",{\"type\":[\"array\",\"boolean\"]}]},{\"const\":1}]}"),
     A("{\"anyOf\":[{\"const\":1},{\"type\":\"array\"},{\"type\":\"boolean\"}," TEXT "]}"),
     nullptr},
    {A("{\"type\":[\"object\",\"null\"],\"properties\":{\"a\":" TEXT "}}"),
     A("{\"anyOf\":[" OBJECT("") ",{\"type\":\"null\"}]}"), nullptr},
    {A("{\"anyOf\":[" OBJECT("") ",{\"type\":\"null\"}]}"),
     A("{\"type\":[\"object\",\"null\"],\"properties\":{\"a\":" TEXT "}}"), nullptr},
    {A("{\"type\":[\"object\",\"null\"],\"properties\":{\"a\":" TEXT "}}"),
     A("{\"anyOf\":[{\"type\":\"object\"},{\"type\":\"null\"}]}"),
     "'anyOf' of 'a' no longer takes exactly what it did"},
    {"{\"type\":[\"object\",\"null\"],\"properties\":{\"next\":{\"$ref\":\"#\"}}}",
     "{\"oneOf\":[{\"type\":\"null\"},"
     "{\"type\":\"object\",\"properties\":{\"next\":{\"$ref\":\"#\"}}}]}",
     nullptr},
    /* branches */
    {A("{\"anyOf\":[" TEXT ",{\"type\":\"null\"}]}"),
     A("{\"anyOf\":[{\"type\":\"null\"},{\"type\":\"integer\"}," TEXT "]}"), nullptr},
    {A("{\"anyOf\":[" TEXT ",{\"type\":\"null\"}]}"), A("{\"anyOf\":[" TEXT "]}"),
     "'anyOf' of 'a' no longer takes exactly what it did"},
    {A("{\"anyOf\":[" TEXT ",{\"type\":\"null\"}]}"), A("{\"type\":[\"string\",\"null\"]}"),
     nullptr},
    {A(TEXT), A("{\"oneOf\":[{\"type\":\"null\"}," TEXT "]}"), nullptr},
    {A("{\"oneOf\":[" TEXT ",{\"type\":\"integer\"}]}"),
     A("{\"oneOf\":[" TEXT ",{\"type\":\"integer\"},{\"type\":\"number\"}]}"),
     "'oneOf' of 'a' no longer takes exactly what it did"},
    {A("{\"oneOf\":[" OBJECT("") ",{\"type\":\"null\"}]}"),
     A("{\"oneOf\":[{\"type\":\"object\"},{\"type\":\"null\"}]}"),
     "new schema removes property 'a.a'"},
    {OBJECT(",\"dependentSchemas\":{\"a\":{\"required\":[\"b\"]}}"),
     "{\"properties\":{\"a\":" TEXT
     ",\"b\":true},\"dependentSchemas\":{\"a\":{\"required\":[\"b\"],"
     "\"title\":\"t\"}}}",
     nullptr},
    {"{\"allOf\":[{\"anyOf\":[" OBJECT(
         "") ",{\"type\":\"null\"}]},{\"anyOf\":[{\"properties\":{\"b\":"
             "true}},{\"required\":[\"c\"]}]}]}",
     "{\"allOf\":[{\"anyOf\":[{\"properties\":{\"a\":" TEXT ",\"n\":true}},{\"type\":\"null\"}]},"
     "{\"anyOf\":[{\"properties\":{\"b\":true,\"n\":true}},{\"required\":[\"c\"]}]}]}",
     nullptr},
    {OVERLAP(""), OVERLAP(",\"x\":{}"), nullptr},
    {"{\"oneOf\":[" CLOSED("\"tag\"", "") "," CLOSED("\"digest\"", "") "]}",
     "{\"oneOf\":[" CLOSED("\"tag\"", ",\"x\":true") "," CLOSED("\"digest\"", ",\"x\":true") "]}",
     nullptr},
    {"{\"oneOf\":[{\"required\":[\"k\"],\"type\":\"object\",\"properties\":{\"k\":{\"const\":1}}}]"
     "}",
     "{\"oneOf\":[{\"required\":[\"k\"],\"type\":\"object\",\"properties\":{\"k\":{\"const\":1}}},"
     "{\"required\":[\"k\"],\"type\":\"object\",\"properties\":{\"k\":{\"const\":2}}}]}",
     nullptr},
};

#define TREE(schema, anchor, reference, more)                                                      \
    "{" schema "\"$id\":\"https://x.example/tree\"," anchor                                        \
    "\"type\":\"object\",\"properties\":{\"children\":{\"items\":{" reference "}}" more "}}"

static const struct pair references[] = {
    /* keywords next to $ref, which apply from 2019-09 onwards */
    {"{\"$defs\":{\"n\":{\"type\":\"integer\"}},\"$ref\":\"#/$defs/n\"}",
     "{\"$defs\":{\"n\":{\"type\":\"integer\"}},\"$ref\":\"#/$defs/n\",\"maximum\":3}",
     "new schema narrows 'maximum' of the schema"},
    {"{" DRAFT7 "\"definitions\":{\"n\":{\"type\":\"integer\"}},\"$ref\":\"#/definitions/n\"}",
     "{" DRAFT7 "\"definitions\":{\"n\":{\"type\":\"integer\"}},\"$ref\":\"#/definitions/n\","
     "\"maximum\":3}",
     nullptr},
    /* anchors, embedded schemas with a URI, the text's own URI */
    {A("{\"$ref\":\"#n\"},\"b\":{\"$anchor\":\"n\",\"type\":\"string\"}"),
     A("{\"$ref\":\"#n\"},\"b\":{\"$anchor\":\"n\",\"type\":\"null\"}"),
     "'a' no longer takes string"},
    {"{\"$id\":\"https://x.example/s/a\",\"$defs\":{\"n\":{\"$id\":\"../t/n\",\"$defs\":{\"m\":"
     "{\"type\":\"string\"}}}},\"items\":{\"$ref\":\"/t/n#/$defs/m\"}}",
     "{\"$id\":\"https://x.example/s/a\",\"$defs\":{\"n\":{\"$id\":\"../t/n\",\"$defs\":{\"m\":"
     "{\"type\":\"null\"}}}},\"items\":{\"$ref\":\"https://x.example/t/n#/$defs/m\"}}",
     "'[]' no longer takes string"},
    {"{" DRAFT7 "\"definitions\":{\"n\":{\"$id\":\"#n\",\"type\":\"string\"}},"
     "\"items\":{\"$ref\":\"#n\"}}",
     "{" DRAFT7 "\"definitions\":{\"n\":{\"$id\":\"#n\",\"type\":\"null\"}},"
     "\"items\":{\"$ref\":\"#n\"}}",
     "'[]' no longer takes string"},
    /* dynamic references */
    {TREE("", "\"$dynamicAnchor\":\"node\",", "\"$dynamicRef\":\"#node\"", ",\"v\":" TEXT),
     TREE("", "\"$dynamicAnchor\":\"node\",", "\"$dynamicRef\":\"#node\"",
          ",\"v\":{\"type\":\"null\"}"),
     "'v' no longer takes string"},
    {TREE(DRAFT2019, "\"$recursiveAnchor\":true,", "\"$recursiveRef\":\"#\"", ",\"v\":" TEXT),
     "{" DRAFT2019 "\"type\":\"object\",\"properties\":{\"children\":{\"items\":{\"type\":"
     "\"object\",\"properties\":{\"children\":true}}},\"v\":" TEXT "}}",
     "new schema removes property 'children[].v'"},
    /* documents that were not supplied */
    {A("{\"$ref\":\"https://x.example/y\"}"),
     "{\"type\":\"object\",\"properties\":{\"a\":{\"$ref\":\"https://x.example/y\"},\"b\":" TEXT
     "}}",
     nullptr},
    {A("{\"$ref\":\"https://x.example/y\"}"), A("{\"$ref\":\"https://x.example/z\"}"),
     "the change cannot be judged: 'https://x.example/z' is not known"},
    {"{\"$schema\":\"https://x.example/dialect\",\"type\":\"string\"}",
     "{\"$schema\":\"https://x.example/dialect\",\"type\":[\"string\",\"null\"]}", nullptr},
    {"{\"$schema\":\"https://x.example/dialect\",\"type\":\"object\"}",
     "{\"$schema\":\"https://x.example/dialect\",\"type\":\"object\",\"required\":[\"b\"]}",
     "new schema adds required field 'b'"},
};

#define AMOUNT(type) "{\"type\":\"object\",\"properties\":{\"amount\":{\"type\":\"" type "\"}}}"
#define BEHIND_REF(type) "{\"anyOf\":[{\"$ref\":\"#/$defs/a\"}],\"$defs\":{\"a\":" AMOUNT(type) "}}"
#define KIND(n) "{\"properties\":{\"k\":{\"const\":" n "}}}"
#define BY_KIND(first)                                                                             \
    "{\"type\":\"object\",\"required\":[\"k\"],\"allOf\":[{\"if\":" KIND(                          \
        "1") ",\"then\":" first "},{\"if\":" KIND("2") ",\"then\":" AMOUNT("string") "}]}"
#define NOT_STRING "'amount' no longer takes string"

/* A property that a branch, a condition or a pattern declares is not new. */
static const struct pair declared[] = {
    {"{\"oneOf\":[" AMOUNT("string") "]}", "{\"oneOf\":[" AMOUNT("number") "]}", NOT_STRING},
    {"{\"anyOf\":[" AMOUNT("string") "]}", "{\"anyOf\":[" AMOUNT("number") "]}", NOT_STRING},
    {BEHIND_REF("string"), BEHIND_REF("number"), NOT_STRING},
    {"{\"anyOf\":[" AMOUNT("integer") "]}", "{\"anyOf\":[" AMOUNT("number") "]}", nullptr},
    {"{\"anyOf\":[" AMOUNT("string") "]}", "{\"anyOf\":[{\"type\":\"object\"}]}",
     "new schema removes property 'amount'"},
    {"{\"anyOf\":[" AMOUNT("string") "]}",
     "{\"anyOf\":[" AMOUNT("string") "],\"properties\":{\"amount\":{\"type\":\"number\"}}}",
     NOT_STRING},
    {"{\"allOf\":[" AMOUNT("string") "],\"if\":" KIND("1") ",\"then\":{}}",
     "{\"allOf\":[" AMOUNT("string") "],\"if\":" KIND("1") ",\"then\":" AMOUNT("number") "}",
     NOT_STRING},
    {BY_KIND("{}"), BY_KIND(AMOUNT("number")), nullptr},
    {"{\"type\":\"object\",\"patternProperties\":{\"^am\":" TEXT "}}", AMOUNT("number"),
     NOT_STRING},
    {"{\"type\":\"object\",\"patternProperties\":{\"_id$\":" TEXT "}}", AMOUNT("number"), nullptr},
    {"{\"const\":1}", "{\"const\":1,\"enum\":[2]}", "the schema no longer takes the value 1"},
};

static void declared_properties_are_not_new(void **) {
    check_pairs(ESK_SCHEMA_JSON, declared, countof(declared));
    check_reflexive(ESK_SCHEMA_JSON, declared, countof(declared));
}

/* Writes the schema of a tree with 50 kinds of nodes that all refer to the root. `more` is added to
 * one kind. */
static void write_tree(struct esk_buffer *out, bool has_conditions, const char *more) {
    out->size = 0;
    esk_buffer_format(out, "{\"type\":\"object\",\"required\":[\"k\"],\"%s\":[",
                      has_conditions ? "allOf" : "oneOf");
    for (unsigned n = 0; n < 50; n++) {
        esk_buffer_append_text(out, n > 0 ? "," : "");
        if (has_conditions) {
            esk_buffer_format(out, "{\"if\":" KIND("%u") ",\"then\":", n);
        }
        esk_buffer_format(
            out,
            "{\"properties\":{\"k\":{\"const\":%u},\"kids\":{\"items\":{\"$ref\":\"#\"}}%s}}%s", n,
            n == 7 ? more : "", has_conditions ? "}" : "");
    }
    esk_buffer_append_text(out, "]}");
    esk_buffer_u8(out, 0);
}

static void a_large_recursive_union_takes_an_optional_property(void **) {
    struct esk_buffer older = {0}, newer = {0};
    for (unsigned has_conditions = 0; has_conditions < 2; has_conditions++) {
        write_tree(&older, has_conditions, "");
        write_tree(&newer, has_conditions, ",\"x\":" TEXT);
        const struct pair pair = {(const char *)older.data, (const char *)newer.data, nullptr};
        check_pairs(ESK_SCHEMA_JSON, &pair, 1);
    }
    esk_buffer_fini(&older);
    esk_buffer_fini(&newer);
}

static void rules_with_values_of_the_wrong_type_are_refused(void **) {
    static const char *const cases[][2] = {
        {A("{\"minimum\":\"n/a\"}"), "schema: 'minimum' must be a number"},
        {"{\"exclusiveMaximum\":null}", "schema: 'exclusiveMaximum' must be a number"},
        {"{\"multipleOf\":0}", "schema: 'multipleOf' must be a number above 0"},
        {"{\"maxLength\":-1}", "schema: 'maxLength' must be a whole number that is not negative"},
        {"{\"minItems\":1.5}", "schema: 'minItems' must be a whole number that is not negative"},
        {"{\"uniqueItems\":\"yes\"}", "schema: 'uniqueItems' must be true or false"},
        {"{\"pattern\":1}", "schema: 'pattern' must be a string"},
        {"{\"enum\":\"a\"}", "schema: 'enum' must be an array"},
        {"{\"dependentRequired\":{\"a\":[1]}}",
         "schema: 'dependentRequired' must be an object with arrays of strings"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        check_refused(ESK_SCHEMA_JSON, cases[i][0], cases[i][1]);
    }
    check_same(ESK_SCHEMA_JSON, "{\"properties\":{\"minimum\":{\"minItems\":2.0}}}",
               "{\"properties\":{\"minimum\":{\"minItems\":2}}}", true);
}

static void rules_of_values(void **) {
    check_pairs(ESK_SCHEMA_JSON, values, countof(values));
    check_reflexive(ESK_SCHEMA_JSON, values, countof(values));
}

static void rules_of_members_and_branches(void **) {
    check_pairs(ESK_SCHEMA_JSON, members, countof(members));
    check_reflexive(ESK_SCHEMA_JSON, members, countof(members));
}

static void references_lead_where_the_drafts_say(void **) {
    check_pairs(ESK_SCHEMA_JSON, references, countof(references));
    check_reflexive(ESK_SCHEMA_JSON, references, countof(references));
}

/* Checks that looking up definitions does not take quadratic time. */
static void thousands_of_definitions_take_no_time(void **) {
    struct esk_buffer texts[2];
    struct esk_error error = {0};
    for (unsigned i = 0; i < 2; i++) {
        esk_buffer_init(&texts[i]);
        esk_buffer_append_text(&texts[i], "{\"properties\":{");
        for (unsigned n = 0; n < 50000; n++) {
            esk_buffer_format(&texts[i], "\"p%u\":{\"$ref\":\"#/definitions/D%u\"},", n, n);
        }
        esk_buffer_append_text(&texts[i], "\"v\":true},\"definitions\":{");
        for (unsigned n = 0; n < 50000; n++) {
            esk_buffer_format(&texts[i], "\"D%u\":{\"properties\":{\"a\":{\"type\":\"string\"}}},",
                              n);
        }
        esk_buffer_format(&texts[i], "\"D\":{}}%s}", i == 0 ? "" : ",\"maxProperties\":60000");
    }
    assert_int_equal(
        esk_schema_backward(ESK_SCHEMA_JSON, esk_schema_standalone(esk_buffer_slice(&texts[0])),
                            esk_schema_standalone(esk_buffer_slice(&texts[1])), &error),
        ESK_OK);
    esk_buffer_fini(&texts[0]);
    esk_buffer_fini(&texts[1]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rules_of_values),
        cmocka_unit_test(a_large_recursive_union_takes_an_optional_property),
        cmocka_unit_test(declared_properties_are_not_new),
        cmocka_unit_test(rules_with_values_of_the_wrong_type_are_refused),
        cmocka_unit_test(rules_of_members_and_branches),
        cmocka_unit_test(references_lead_where_the_drafts_say),
        cmocka_unit_test(thousands_of_definitions_take_no_time),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
