/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a descriptor is printed as .proto text that is the same schema. */
#include "support/schema/compatibility_cases.h"

/* Checks that a text in the printer's own style is unchanged by conversion to a descriptor and
 * back. */
static void check_round_trip(const char *text) {
    struct esk_buffer descriptor = {0}, printed = {0};
    struct esk_error error = {0};
    if (esk_schema_descriptor(esk_schema_standalone(esk_slice_text(text)), &descriptor, &error) !=
            ESK_OK ||
        esk_schema_proto_text(esk_schema_standalone(esk_buffer_slice(&descriptor)), &printed,
                              &error) != ESK_OK) {
        fail_msg("%s", error.text);
    }
    esk_buffer_u8(&descriptor, 0);
    esk_buffer_u8(&printed, 0);
    assert_string_equal((const char *)printed.data, text);
    check_same(ESK_SCHEMA_PROTOBUF, (const char *)descriptor.data, text, true);
    esk_buffer_fini(&descriptor);
    esk_buffer_fini(&printed);
}

static void proto3_comes_back(void **) {
    check_round_trip("syntax = \"proto3\";\n"
                     "package shop.v1;\n"
                     "import \"google/protobuf/timestamp.proto\";\n"
                     "import public \"absent.proto\";\n"
                     "\n"
                     "message Order {\n"
                     "  optional string note = 1 [json_name = \"n\"];\n"
                     "  repeated Line lines = 2;\n"
                     "  oneof payment {\n"
                     "    string card = 3;\n"
                     "    .other.Cash cash = 4;\n"
                     "  }\n"
                     "  map<string, State> states = 5;\n"
                     "  google.protobuf.Timestamp time = 6;\n"
                     "  .shop.v1.Line outer_line = 7;\n"
                     "  reserved 9 to 11;\n"
                     "  message Line {\n"
                     "    sint64 amount = 1;\n"
                     "  }\n"
                     "}\n"
                     "\n"
                     "message Line {\n"
                     "  Order.Line inner_line = 1;\n"
                     "}\n"
                     "\n"
                     "enum State {\n"
                     "  NEW = 0;\n"
                     "  LOST = -1;\n"
                     "  reserved \"OLD\";\n"
                     "}\n"
                     "\n"
                     "service Shop {\n"
                     "  rpc Watch(Order) returns (stream Line);\n"
                     "}\n");
}

static void proto2_comes_back(void **) {
    check_round_trip("syntax = \"proto2\";\n"
                     "\n"
                     "extend M {\n"
                     "  optional int32 more = 100;\n"
                     "}\n"
                     "\n"
                     "message M {\n"
                     "  required string name = 1 [default = \"a\\012\"];\n"
                     "  repeated group Part = 2 {\n"
                     "    optional double size = 3;\n"
                     "  }\n"
                     "  extensions 100 to max;\n"
                     "}\n");
}

static void editions_come_back(void **) {
    check_round_trip("edition = \"2023\";\n"
                     "\n"
                     "message M {\n"
                     "  int32 a = 1 [features.field_presence = LEGACY_REQUIRED];\n"
                     "  M b = 2 [features.message_encoding = DELIMITED];\n"
                     "  reserved old;\n"
                     "}\n");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(proto3_comes_back),
        cmocka_unit_test(proto2_comes_back),
        cmocka_unit_test(editions_come_back),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
