/* SPDX-License-Identifier: Apache-2.0 */
/* Tests schemas with references. Referenced definitions are compared as if they were inline. */
#include "support/schema/compatibility_cases.h"

#include <stdcountof.h>

#define RECORD(name, fields) "{\"type\":\"record\",\"name\":\"" name "\",\"fields\":[" fields "]}"
#define FIELD(name, type) "{\"name\":\"" name "\",\"type\":" type "}"
#define ORDER RECORD("Order", FIELD("price", "\"common.Money\""))

static void avro_types_are_found_by_full_name(void **) {
    static const struct referring_pair pairs[] = {
        {"common.Money", RECORD("common.Money", FIELD("units", "\"int\"")), ORDER,
         RECORD("common.Money", FIELD("units", "\"long\"")), ORDER, nullptr},
        {"common.Money", RECORD("common.Money", FIELD("units", "\"long\"")), ORDER,
         RECORD("common.Money", FIELD("units", "\"int\"")), ORDER,
         "type of 'price.units' changes from long to int"},
        /* The older schema had the definition inline. */
        {"common.Money", RECORD("common.Money", FIELD("units", "\"long\"")),
         RECORD("Order", FIELD("price", RECORD("Price", FIELD("units", "\"long\"")))),
         RECORD("common.Money", FIELD("units", "\"long\"")), ORDER,
         "type of 'price' changes from record Price to record common.Money"},
    };
    check_referring_pairs(ESK_SCHEMA_AVRO, pairs, countof(pairs));
    check_refused(ESK_SCHEMA_AVRO, ORDER, "schema: unknown type 'common.Money'");
    check_refused_with(ESK_SCHEMA_AVRO, "common.Money", RECORD("common.Mony", ""), ORDER,
                       "schema: unknown type 'common.Money'");
    check_refused_with(ESK_SCHEMA_AVRO, "common.Money", "\"strin\"", ORDER,
                       "schema, reference 'common.Money': schema: unknown type 'strin'");
}

#define MONEY(properties) "{\"type\":\"object\",\"properties\":{" properties "}}"
#define TEXT "{\"type\":\"string\"}"
#define REFERS(uri) "{\"properties\":{\"price\":{\"$ref\":\"" uri "\"}}}"

static void json_schemas_are_found_by_uri_or_name(void **) {
    static const struct referring_pair pairs[] = {
        {"common/money.json", MONEY("\"a\":" TEXT), REFERS("common/money.json"),
         MONEY("\"a\":" TEXT ",\"b\":" TEXT), REFERS("common/money.json"), nullptr},
        {"common/money.json", MONEY("\"a\":" TEXT), REFERS("common/money.json"), MONEY(""),
         REFERS("common/money.json#"), "new schema removes property 'price.a'"},
        /* The older schema had the definition inline. */
        {"money.json", MONEY(""), "{\"properties\":{\"price\":" MONEY("\"a\":" TEXT) "}}",
         MONEY(""), REFERS("money.json"), "new schema removes property 'price.a'"},
        /* The reference has its own URI, and the main text has a base URI. */
        {"money", "{\"$id\":\"https://x.example/s/money.json\",\"properties\":{\"a\":" TEXT "}}",
         "{\"$id\":\"https://x.example/s/order.json\",\"properties\":{\"price\":{\"$ref\":"
         "\"money.json\"}}}",
         "{\"$id\":\"https://x.example/t/money.json\",\"properties\":{}}",
         REFERS("https://x.example/t/money.json"), "new schema removes property 'price.a'"},
        {"money.json", "{\"$defs\":{\"m\":" MONEY("\"a\":" TEXT) "}}",
         "{\"$id\":\"https://x.example/s/order.json\",\"properties\":{\"price\":{\"$ref\":"
         "\"https://x.example/s/money.json#/$defs/m\"}}}",
         "{\"$defs\":{\"m\":{\"$anchor\":\"here\",\"properties\":{}}}}", REFERS("money.json#here"),
         "new schema removes property 'price.a'"},
    };
    check_referring_pairs(ESK_SCHEMA_JSON, pairs, countof(pairs));
    check_refused_with(ESK_SCHEMA_JSON, "money.json", MONEY(""), REFERS("money.json#/x"),
                       "schema: '$ref' cannot be resolved: 'money.json#/x'");
    check_refused_with(ESK_SCHEMA_JSON, "money.json", "7", REFERS("money.json"),
                       "schema, reference 'money.json': schema must be an object, not integer");
}

static void references_are_part_of_a_schema(void **) {
    const struct esk_schema_reference references[] = {
        {esk_slice_text("common.Money"), esk_slice_text(RECORD("common.Money", ""))},
        {esk_slice_text("common.Money"),
         esk_slice_text("{\"fields\":[],\"namespace\":\"common\",\"name\":\"Money\",\"type\":"
                        "\"record\",\"doc\":\"\"}")},
        {esk_slice_text("common.Money"),
         esk_slice_text(RECORD("common.Money", FIELD("a", "\"int\"")))},
    };
    struct esk_buffer canonical[3];
    for (size_t i = 0; i < 3; i++) {
        struct esk_error error;
        const struct esk_schema_source source = {esk_slice_text(ORDER), &references[i], 1};
        esk_buffer_init(&canonical[i]);
        assert_int_equal(esk_schema_canonical(ESK_SCHEMA_AVRO, source, &canonical[i], &error),
                         ESK_OK);
    }
    assert_true(esk_slice_equal(esk_buffer_slice(&canonical[0]), esk_buffer_slice(&canonical[1])));
    assert_false(esk_slice_equal(esk_buffer_slice(&canonical[0]), esk_buffer_slice(&canonical[2])));
    for (size_t i = 0; i < 3; i++) {
        esk_buffer_fini(&canonical[i]);
    }
}

#define MONEY_PROTO "syntax = \"proto3\"; package common; message Money { "
#define ORDER_PROTO                                                                                \
    "syntax = \"proto3\"; import \"common/money.proto\"; message Order { common.Money price = 1; " \
    "}"

static void protobuf_imports_are_found_by_path(void **) {
    static const struct referring_pair pairs[] = {
        {"common/money.proto", MONEY_PROTO "int32 units = 1; }", ORDER_PROTO,
         MONEY_PROTO "int64 units = 1; string currency = 2; }", ORDER_PROTO, nullptr},
        {"common/money.proto", MONEY_PROTO "int32 units = 1; }", ORDER_PROTO,
         MONEY_PROTO "string units = 1; }", ORDER_PROTO,
         "type of 'Money.units' changes from int32 to string"},
        /* A message has moved into the import. */
        {"common/money.proto", MONEY_PROTO "}",
         "syntax = \"proto3\"; package common; message Money { int32 units = 1; }",
         MONEY_PROTO "int32 units = 1; }",
         "syntax = \"proto3\"; package common; import \"common/money.proto\"; message Order {}",
         nullptr},
    };
    check_referring_pairs(ESK_SCHEMA_PROTOBUF, pairs, countof(pairs));
    check_refused_with(ESK_SCHEMA_PROTOBUF, "common/money.proto", "package common; message Mony {}",
                       ORDER_PROTO, "schema: unknown type 'common.Money'");
    check_refused_with(
        ESK_SCHEMA_PROTOBUF, "common/money.proto", "message M {", ORDER_PROTO,
        "schema, reference 'common/money.proto': schema, line 1: it ends where a type "
        "should be");
    /* If an import is not supplied, its types are identified by name only. */
    check_same(ESK_SCHEMA_PROTOBUF, ORDER_PROTO, ORDER_PROTO, true);
}

static void texts_of_older_releases_are_still_compared(void **) {
    static const struct {
        enum esk_schema_type type;
        const char *older, *newer;
    } table[] = {
        {ESK_SCHEMA_PROTOBUF, "message M { N n = 1; }", "message M { N n = 1; } message N {}"},
        {ESK_SCHEMA_JSON, "{\"properties\":{\"a\":{\"$ref\":\"#/none\"}},\"propertyNames\":7}",
         "{\"properties\":{\"a\":{}}}"},
        {ESK_SCHEMA_AVRO, "{\"type\":{\"type\":\"int\"},\"logicalType\":\"date\"}", "\"int\""},
    };
    for (size_t i = 0; i < countof(table); i++) {
        struct esk_error error = {0};
        if (esk_schema_backward(table[i].type,
                                esk_schema_standalone(esk_slice_text(table[i].newer)),
                                esk_schema_standalone(esk_slice_text(table[i].older)), &error)) {
            fail_msg("pair %zu: %s", i, error.text);
        }
    }
}

static void utf16_is_refused_by_name(void **) {
    for (enum esk_schema_type type = ESK_SCHEMA_JSON; type <= ESK_SCHEMA_PROTOBUF; type++) {
        check_refused(type, "\xff\xfe\x2d\x4e", "schema: the text is UTF-16 and must be UTF-8");
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(avro_types_are_found_by_full_name),
        cmocka_unit_test(json_schemas_are_found_by_uri_or_name),
        cmocka_unit_test(references_are_part_of_a_schema),
        cmocka_unit_test(protobuf_imports_are_found_by_path),
        cmocka_unit_test(texts_of_older_releases_are_still_compared),
        cmocka_unit_test(utf16_is_refused_by_name),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
