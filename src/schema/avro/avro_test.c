/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the validation, canonical form and compatibility rules of Avro schemas. */
#include "support/schema/compatibility_cases.h"

#include <stdcountof.h>
#include <stdio.h>

#define RECORD(fields) "{\"type\":\"record\",\"name\":\"R\",\"fields\":[" fields "]}"
#define FIELD(name, type) "{\"name\":\"" name "\",\"type\":" type "}"
#define FIELD_OR(name, type, value)                                                                \
    "{\"name\":\"" name "\",\"type\":" type ",\"default\":" value "}"
#define COLOUR(symbols) "{\"type\":\"enum\",\"name\":\"Colour\",\"symbols\":[" symbols "]}"

#define NAMED(name, fields) "{\"type\":\"record\",\"name\":\"" name "\",\"fields\":[" fields "]}"
#define LOGICAL(type, logical) "{\"type\":\"" type "\",\"logicalType\":\"" logical "\"}"
#define DECIMAL(precision, scale)                                                                  \
    "{\"type\":\"bytes\",\"logicalType\":\"decimal\",\"precision\":" precision ",\"scale\":" scale \
    "}"

static const struct pair pairs[] = {
    /* promotions */
    {"\"int\"", "\"long\"", nullptr},
    {"\"int\"", "\"float\"", nullptr},
    {"\"long\"", "\"double\"", nullptr},
    {"\"float\"", "\"double\"", nullptr},
    {"\"string\"", "\"bytes\"", nullptr},
    {"\"bytes\"", "\"string\"", nullptr},
    {"\"long\"", "\"int\"", "type of the schema changes from long to int"},
    {"\"double\"", "\"float\"", "type of the schema changes from double to float"},
    {"{\"type\":\"int\"}", "\"boolean\"", "type of the schema changes from int to boolean"},
    /* records */
    {RECORD(FIELD("a", "\"int\"")), RECORD(FIELD("a", "\"int\"") "," FIELD("b", "\"int\"")),
     "new schema adds field 'b' without a default"},
    {RECORD(FIELD("a", "\"int\"")), RECORD(FIELD("a", "\"int\"") "," FIELD_OR("b", "\"int\"", "7")),
     nullptr},
    {RECORD(FIELD("a", "\"int\"") "," FIELD("b", "\"int\"")), RECORD(FIELD("a", "\"int\"")),
     nullptr},
    {RECORD(FIELD("a", "\"int\"")), RECORD(FIELD("a", "\"string\"")),
     "type of 'a' changes from int to string"},
    {RECORD(FIELD("a", "\"int\"")),
     RECORD("{\"name\":\"b\",\"aliases\":[\"a\"],\"type\":\"long\"}"), nullptr},
    {RECORD(""), "\"string\"", "type of the schema changes from record R to string"},
    {RECORD(FIELD("x", "{\"type\":\"record\",\"name\":\"n.S\",\"fields\":[]}")),
     RECORD(FIELD("x",
                  "{\"type\":\"record\",\"name\":\"m.S\",\"fields\":[" FIELD("p", "\"int\"") "]}")),
     "new schema adds field 'x.p' without a default"},
    {"{\"type\":\"record\",\"name\":\"Old\",\"fields\":[]}",
     "{\"type\":\"record\",\"name\":\"New\",\"aliases\":[\"Old\"],\"fields\":[]}", nullptr},
    {"{\"type\":\"record\",\"name\":\"Old\",\"fields\":[]}",
     "{\"type\":\"record\",\"name\":\"New\",\"fields\":[]}",
     "type of the schema changes from record Old to record New"},
    /* a recursive linked list */
    {RECORD(FIELD("v", "\"int\"") "," FIELD("next", "[\"null\",\"R\"]")),
     RECORD(FIELD("v", "\"long\"") "," FIELD("next", "[\"null\",\"R\"]")), nullptr},
    {RECORD(FIELD("v", "\"int\"") "," FIELD("next", "[\"null\",\"R\"]")),
     RECORD(FIELD("next", "[\"null\",\"R\"]") "," FIELD("v", "\"boolean\"")),
     "type of 'v' changes from int to boolean"},
    /* unions */
    {"\"int\"", "[\"null\",\"int\"]", nullptr},
    {"[\"null\",\"int\"]", "[\"long\",\"null\"]", nullptr},
    {"[\"int\",\"long\"]", "\"long\"", nullptr},
    {"[\"null\",\"int\"]", "\"int\"", "type of the schema changes from null to int"},
    {RECORD(FIELD("a", "[\"null\",\"string\"]")), RECORD(FIELD("a", "[\"null\",\"int\"]")),
     "'a' no longer takes string"},
    {"[" RECORD(FIELD("a", "\"int\"")) "]", "[\"null\"," RECORD(FIELD("b", "\"int\"")) "]",
     "new schema adds field 'b' without a default"},
    /* enums, fixed, containers */
    {COLOUR("\"RED\""), COLOUR("\"RED\",\"BLUE\""), nullptr},
    {COLOUR("\"RED\",\"BLUE\""), COLOUR("\"RED\""), "new schema removes the enum symbol 'BLUE'"},
    {COLOUR("\"RED\",\"BLUE\""),
     "{\"type\":\"enum\",\"name\":\"Colour\",\"symbols\":[\"RED\"],\"default\":\"RED\"}", nullptr},
    {"{\"type\":\"fixed\",\"name\":\"F\",\"size\":4}",
     "{\"type\":\"fixed\",\"name\":\"F\",\"size\":8}", "fixed 'F' changes its size"},
    {"{\"type\":\"array\",\"items\":\"int\"}", "{\"type\":\"array\",\"items\":\"long\"}", nullptr},
    {RECORD(FIELD("m", "{\"type\":\"map\",\"values\":\"int\"}")),
     RECORD(FIELD("m", "{\"type\":\"map\",\"values\":\"string\"}")),
     "type of 'm[]' changes from int to string"},
    {"{\"type\":\"array\",\"items\":\"int\"}", "{\"type\":\"map\",\"values\":\"int\"}",
     "type of the schema changes from array to map"},
    /* Logical types must keep their meaning: 12.34 must not be read as 0.1234. */
    {DECIMAL("9", "2"), DECIMAL("9", "4"),
     "type of the schema changes from decimal(9,2) to decimal(9,4)"},
    {RECORD(FIELD("a", DECIMAL("9", "2"))), RECORD(FIELD("a", DECIMAL("12", "2"))), nullptr},
    {RECORD(FIELD("a", DECIMAL("12", "2"))), RECORD(FIELD("a", DECIMAL("9", "2"))),
     "type of 'a' changes from decimal(12,2) to decimal(9,2)"},
    {DECIMAL("9", "2"), DECIMAL("12", "4"),
     "type of the schema changes from decimal(9,2) to decimal(12,4)"},
    {"{\"type\":\"bytes\",\"logicalType\":\"decimal\",\"precision\":4}", DECIMAL("4", "0"),
     nullptr},
    {DECIMAL("9", "2"), "\"bytes\"", nullptr},
    {DECIMAL("9", "2"), "\"string\"", "type of the schema changes from decimal(9,2) to string"},
    {"{\"type\":\"fixed\",\"name\":\"F\",\"size\":4,\"logicalType\":\"decimal\",\"precision\":9}",
     "{\"type\":\"fixed\",\"name\":\"F\",\"size\":4,\"logicalType\":\"decimal\",\"precision\":9,"
     "\"scale\":1}",
     "type of the schema changes from decimal(9,0) to decimal(9,1)"},
    {LOGICAL("long", "timestamp-millis"), LOGICAL("long", "timestamp-micros"),
     "type of the schema changes from timestamp-millis to timestamp-micros"},
    {LOGICAL("int", "time-millis"), LOGICAL("long", "time-micros"),
     "type of the schema changes from time-millis to time-micros"},
    {LOGICAL("int", "date"), "\"long\"", nullptr},
    {"\"long\"", LOGICAL("long", "timestamp-millis"), nullptr},
    {"[\"null\"," LOGICAL("int", "date") "]", "[\"null\"," LOGICAL("int", "time-millis") "]",
     "type of the schema changes from date to time-millis"},
    /* An invalid logical type is ignored. */
    {DECIMAL("2", "4"), DECIMAL("2", "5"), nullptr},
    {LOGICAL("string", "date"), LOGICAL("string", "uuid"), nullptr},
    /* A union branch with the same full name takes precedence. */
    {NAMED("a.R", FIELD("x", "\"int\"")),
     "[" NAMED("b.R", FIELD("y", "\"int\"")) "," NAMED("a.R", FIELD("x", "\"int\"")) "]", nullptr},
};

static void resolution(void **) {
    check_pairs(ESK_SCHEMA_AVRO, pairs, countof(pairs));
}

static void a_schema_is_compatible_with_itself(void **) {
    check_reflexive(ESK_SCHEMA_AVRO, pairs, countof(pairs));
}

static void invalid_schemas_are_refused(void **) {
    static const char *const table[][2] = {
        {"\"strin\"", "schema: unknown type 'strin'"},
        {"7", "schema: a type must be a name, an object or an array, not integer"},
        {"{}", "schema: an object must have a 'type'"},
        {"{\"type\":\"record\",\"fields\":[]}", "schema: a record must have a 'name'"},
        {"{\"type\":\"record\",\"name\":\"R\"}",
         "schema: the array 'fields' is missing in record 'R'"},
        {"{\"type\":\"record\",\"name\":\"1R\",\"fields\":[]}", "schema: invalid name: '1R'"},
        {"{\"type\":\"record\",\"name\":\"int\",\"fields\":[]}",
         "schema: a type cannot have a primitive type's name: 'int'"},
        {RECORD(FIELD("a", "\"int\"") "," FIELD("a", "\"int\"")),
         "schema: a record has two fields named 'a'"},
        {RECORD(FIELD_OR("a", "\"int\"", "\"x\"")),
         "schema: the default of field 'a' is not of its type"},
        {RECORD(FIELD_OR("a", "[\"null\",\"string\"]", "5")),
         "schema: the default of field 'a' is not of its type"},
        {RECORD(FIELD_OR("a", "\"int\"", "2147483648")),
         "schema: the default of field 'a' is not of its type"},
        {"[\"int\",\"int\"]", "schema: a union repeats the type 'int'"},
        {"[[\"int\"],\"null\"]", "schema: a union must not hold another directly"},
        {COLOUR("\"A\",\"A\""), "schema: an enum repeats the symbol 'A'"},
        {"{\"type\":{\"type\":\"int\"},\"logicalType\":\"date\"}",
         "schema: 'logicalType' must be in the object that names its type"},
        {"{\"type\":\"array\"}", "schema: no 'items' in array"},
        {"{\"type\":\"fixed\",\"name\":\"F\",\"size\":-1}",
         "schema: 'size' must be 0 or more in fixed 'F'"},
    };
    for (size_t i = 0; i < countof(table); i++) {
        check_refused(ESK_SCHEMA_AVRO, table[i][0], table[i][1]);
    }
}

static void defaults_of_every_type_are_taken(void **) {
    static const char *const fields[][2] = {
        {"[\"null\",\"int\"]", "null"},
        {"[\"null\",\"int\"]", "3"},
        {"\"bytes\"", "\"\\u00ff\""},
        {"{\"type\":\"fixed\",\"name\":\"F\",\"size\":2}", "\"\\u0000\\u00ff\""},
        {COLOUR("\"RED\""), "\"RED\""},
        {"{\"type\":\"map\",\"values\":\"double\"}", "{\"x\":1}"},
        {"{\"type\":\"array\",\"items\":[\"null\",\"R\"]}", "[null]"},
        {"{\"type\":\"long\",\"logicalType\":\"timestamp-millis\"}", "0"},
    };
    for (size_t i = 0; i < countof(fields); i++) {
        char text[512];
        (void)snprintf(text, sizeof text, RECORD(FIELD_OR("a", "%s", "%s")), fields[i][0],
                       fields[i][1]);
        check_same(ESK_SCHEMA_AVRO, text, text, true);
    }
}

static void spellings_of_one_schema_are_the_same(void **) {
    static const struct {
        const char *one, *other;
        bool same;
    } table[] = {
        {"\"string\"", "{\"type\":\"string\"}", true},
        {"\"string\"", "\xef\xbb\xbf {\"type\":{\"type\":{\"type\":\"string\"}}}", true},
        {RECORD(FIELD("a", "\"string\"")), RECORD(FIELD("a", "{\"type\":{\"type\":\"string\"}}")),
         true},
        {"{\"type\":\"fixed\",\"name\":\"x.y.F\",\"size\":4}",
         "{\"size\":4,\"doc\":\"d\",\"namespace\":\"x.y\",\"name\":\"F\",\"type\":\"fixed\"}",
         true},
        {NAMED("n.R", FIELD("r", "[\"null\",\"n.R\"]")),
         "{\"type\":\"record\",\"namespace\":\"n\",\"name\":\"R\",\"fields\":[{\"order\":"
         "\"ignore\","
         "\"type\":[\"null\",{\"type\":\"R\"}],\"name\":\"r\"}]}",
         true},
        {DECIMAL("4", "0"), "{\"type\":\"bytes\",\"logicalType\":\"decimal\",\"precision\":4}",
         true},
        /* Attributes that clients use are kept. */
        {DECIMAL("4", "0"), DECIMAL("4", "1"), false},
        {"\"int\"", LOGICAL("int", "date"), false},
        {"\"string\"", "{\"type\":\"string\",\"avro.java.string\":\"String\"}", false},
        {RECORD(FIELD("a", "\"int\"")), RECORD(FIELD_OR("a", "\"int\"", "1")), false},
        {RECORD(FIELD("a", "\"int\"")),
         RECORD("{\"name\":\"a\",\"type\":\"int\",\"aliases\":[\"b\"]}"), false},
        {RECORD(""), "{\"type\":\"error\",\"name\":\"R\",\"fields\":[]}", false},
        {NAMED("n.R", FIELD("x", "{\"type\":\"fixed\",\"name\":\"F\",\"size\":1}")),
         NAMED("n.R",
               FIELD("x", "{\"type\":\"fixed\",\"name\":\"F\",\"namespace\":\"\",\"size\":1}")),
         false},
    };
    for (size_t i = 0; i < countof(table); i++) {
        check_same(ESK_SCHEMA_AVRO, table[i].one, table[i].other, table[i].same);
    }
}

static void long_chains_of_types_are_followed(void **) {
    struct esk_buffer text;
    struct esk_error error = {0};
    esk_buffer_init(&text);
    esk_buffer_append_text(&text, "[\"null\"");
    for (unsigned i = 0; i < 600; i++) {
        esk_buffer_format(&text, ",{\"type\":\"record\",\"name\":\"R%u\",\"fields\":[", i);
        if (i > 0) {
            esk_buffer_format(&text, "{\"name\":\"n\",\"type\":[\"null\",\"R%u\"]}", i - 1);
        }
        esk_buffer_append_text(&text, "]}");
    }
    esk_buffer_append_text(&text, "]");
    if (esk_schema_backward(ESK_SCHEMA_AVRO, esk_schema_standalone(esk_buffer_slice(&text)),
                            esk_schema_standalone(esk_buffer_slice(&text)), &error)) {
        fail_msg("%s", error.text);
    }
    esk_buffer_fini(&text);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(resolution),
        cmocka_unit_test(a_schema_is_compatible_with_itself),
        cmocka_unit_test(invalid_schemas_are_refused),
        cmocka_unit_test(defaults_of_every_type_are_taken),
        cmocka_unit_test(spellings_of_one_schema_are_the_same),
        cmocka_unit_test(long_chains_of_types_are_followed),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
