/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the parsing, canonical form and compatibility rules of protobuf schemas. */
#include "support/schema/compatibility_cases.h"

#include <stdcountof.h>
#include <stdio.h>

#define PROTO3 "syntax = \"proto3\";\n"
#define M(body) PROTO3 "message M {" body "}"
#define EDITION "edition = \"2023\"; "
#define M2(body) "syntax = \"proto2\"; message M {" body "}"

static const struct pair pairs[] = {
    /* fields by number */
    {M("string a = 1;"), M("string a = 1; int32 b = 2;"), nullptr},
    {M("string a = 1; int32 b = 2;"), M("string a = 1;"), nullptr},
    {M("string a = 1;"), M("string renamed = 1;"), nullptr},
    {M("int32 a = 1;"), M("string a = 1;"), "type of 'M.a' changes from int32 to string"},
    /* types with compatible wire encodings */
    {M("int32 a = 1;"), M("uint64 a = 1;"), nullptr},
    {M("bool a = 1;"), M("enum E { Z = 0; } E a = 1;"), nullptr},
    {M("int32 a = 1;"), M("sint32 a = 1;"), "type of 'M.a' changes from int32 to sint32"},
    {M("fixed32 a = 1;"), M("sfixed32 a = 1;"), nullptr},
    {M("fixed32 a = 1;"), M("fixed64 a = 1;"), "type of 'M.a' changes from fixed32 to fixed64"},
    {M("float a = 1;"), M("double a = 1;"), "type of 'M.a' changes from float to double"},
    {M("bytes a = 1;"), M("string a = 1;"), nullptr},
    {M("message N {} N a = 1;"), M("message N {} bytes a = 1;"), nullptr},
    {M("message N {} bytes a = 1;"), M("message N {} N a = 1;"),
     "type of 'M.a' changes from bytes to M.N"},
    {M("message N {} N a = 1;"), M("message N {} message O {} O a = 1;"),
     "type of 'M.a' changes from M.N to M.O"},
    /* labels */
    {M("repeated int32 a = 1;"), M("int32 a = 1;"),
     "field 'a' is no longer repeated in message 'M'"},
    {M("int32 a = 1;"), M("repeated int32 a = 1;"), "field 'a' becomes repeated in message 'M'"},
    {M("string a = 1;"), M("repeated string a = 1;"), nullptr},
    {M2("optional int32 a = 1;"), M2("required int32 a = 1;"),
     "field 'a' becomes required in message 'M'"},
    {M2("required int32 a = 1;"), M2("optional int32 a = 1;"), nullptr},
    {M2("required int32 a = 1;"), M2("required int32 a = 1; required int32 b = 2;"),
     "new schema adds required field 'b' in message 'M'"},
    {M2("required int32 a = 1;"), M2(""), nullptr},
    /* Reserved numbers and names must not be reused. */
    {M("reserved 2, 5 to 7; reserved \"old\";"), M("int32 b = 6;"),
     "field 'b' takes a number or name that was reserved in message 'M'"},
    {M("reserved 2, 5 to 7; reserved \"old\";"), M("int32 old = 8;"),
     "field 'old' takes a number or name that was reserved in message 'M'"},
    {M("reserved 100 to max;"), M("int32 b = 99;"), nullptr},
    /* oneofs */
    {M("int32 a = 1; int32 b = 2;"), M("oneof o { int32 a = 1; int32 b = 2; }"),
     "several older fields move into oneof 'o' in message 'M'"},
    {M("int32 a = 1;"), M("oneof o { int32 a = 1; string b = 2; }"), nullptr},
    {M("oneof o { int32 a = 1; int32 b = 2; }"), M("oneof p { int32 a = 1; int32 b = 2; }"),
     nullptr},
    {M("oneof o { int32 a = 1; } int32 b = 2;"), M("oneof o { int32 a = 1; int32 b = 2; }"),
     "several older fields move into oneof 'o' in message 'M'"},
    /* maps, messages, packages */
    {M("map<string, int32> m = 1;"), M("map<string, int64> m = 1;"), nullptr},
    {M("map<string, int32> m = 1;"), M("map<string, string> m = 1;"),
     "type of 'M.m' changes from int32 to string"},
    {M("message N {}"), M(""), "new schema removes message 'M.N'"},
    {PROTO3 "package a; message M { .a.N n = 1; } message N {}",
     PROTO3 "package b.c; message M { N n = 1; } message N {}", nullptr},
    {PROTO3 "import \"x.proto\"; message M { x.T t = 1; }",
     PROTO3 "import \"y.proto\"; message M { y.T t = 1; }",
     "type of 'M.t' changes from x.T to y.T"},
    /* syntax that does not affect the comparison */
    {PROTO3
     "option java_package = \"a;}\"; // {\nmessage M { option (x) = { a: [1, 2] b { c: 1 } };"
     " /* } */ int32 a = 0x1 [deprecated = true, (y).z = \"]\"]; }\n"
     "service S { rpc F (M) returns (stream M) { option (g) = { get: \"/v1\" }; } }",
     M("int32 a = 1;"), nullptr},
    {M2("optional group G = 1 { optional int32 a = 1; } extensions 100 to 199; extend M { optional "
        "int32 e = 100; }"),
     M2("optional group G = 1 { optional string a = 1; }"),
     "type of 'M.G.a' changes from int32 to string"},
};

static void rules(void **) {
    check_pairs(ESK_SCHEMA_PROTOBUF, pairs, countof(pairs));
}

static void a_schema_is_compatible_with_itself(void **) {
    check_reflexive(ESK_SCHEMA_PROTOBUF, pairs, countof(pairs));
}

static void invalid_schemas_are_refused(void **) {
    static const char *const table[][2] = {
        {"message ", "schema, line 1: it ends where a message's name should be"},
        {"message M {\n int32 a 1; }", "schema, line 2: '1' where = should be"},
        {"message M { int32 a = 0; }",
         "schema: the number must be 1 to 536870911, and not 19000 to 19999, in field 'a'"},
        {"message M { int32 a = 19000; }",
         "schema: the number must be 1 to 536870911, and not 19000 to 19999, in field 'a'"},
        {"message M { int32 a = 536870912; }",
         "schema: the number must be 1 to 536870911, and not 19000 to 19999, in field 'a'"},
        {"message M { int32 a = 1; int32 b = 1; }",
         "schema: a number is given twice, at field 'b'"},
        {"message M { int32 a = 1; int32 a = 2; }", "schema: two fields are called 'a'"},
        {"message M { reserved 1; int32 a = 1; }",
         "schema: its number or name is reserved, at field 'a'"},
        {"message M { reserved 5 to 2; }",
         "schema, line 1: reserved: not a range of field numbers"},
        {M("required int32 a = 1;"), "schema: proto3 has no required fields, such as 'a'"},
        {"message M {} message M {}", "schema: defined twice: 'M'"},
        {"message M {} /* no end", "schema, line 1: a comment is not closed"},
        {"import \"x.proto;", "schema, line 1: a string is not closed"},
        {"message M { }}",
         "schema, line 1: '}' where message, enum, package or the like should be"},
        {"{\"type\":\"record\"}",
         "schema, line 1: '{' where message, enum, package or the like should be"},
        {"", "schema: the text is empty"},
        {"\xef\xbb\xbf // nothing\n", "schema: the text is empty"},
        {"message M { N n = 1; }", "schema: unknown type 'N'"},
        {"import \"google/protobuf/any.proto\"; message M { google.protobuf.Ani n = 1; }",
         "schema: unknown type 'google.protobuf.Ani'"},
        {"message M { N.x n = 1; message N {} }", "schema: unknown type 'N.x'"},
        {"edition = '2030';", "schema, line 1: unknown edition '2030'"},
        {"syntax = 'proto4';", "schema, line 1: unknown syntax 'proto4'"},
        {EDITION "option features.new_one = X;", "schema: unknown feature 'features.new_one'"},
        {EDITION "message M { required int32 a = 1; }",
         "schema: editions have features.field_presence instead of 'required' and 'optional', at "
         "field 'a'"},
        {"message M { } extend M { optional int32 a = 1; }",
         "schema: the number is outside the extension ranges, at field 'a'"},
        {"message M { extensions 1 to 3; int32 a = 2; }",
         "schema: the number is reserved for extensions, at field 'a'"},
        {"abcd", "schema: neither a .proto file nor a FileDescriptorProto in base64"},
    };
    for (size_t i = 0; i < countof(table); i++) {
        check_refused(ESK_SCHEMA_PROTOBUF, table[i][0], table[i][1]);
    }
}

static void spaces_and_comments_do_not_count(void **) {
    check_same(ESK_SCHEMA_PROTOBUF, M("int32 a = 1;"),
               "// a comment\nsyntax=\"proto3\";message M{int32 a=1;}", true);
    check_same(ESK_SCHEMA_PROTOBUF, M("int32 a = 1;"), M("int32 a = 2;"), false);
}

/* The output of protoc for:
 *   syntax = "proto3"; package p; message M { string a = 1; map<string, int32> m = 2;
 *   optional int32 o = 3; reserved 9; } */
static const char descriptor[] =
    "CgdtLnByb3RvEgFwIoEBCgFNEgwKAWEYASABKAlSAWESGQoBbRgCIAMoCzILLnAuTS5NRW50cnlSAW0SEQoBbxgDIA"
    "EoBUgAUgFviAEBGjQKBk1FbnRyeRIQCgNrZXkYASABKAlSA2tleRIUCgV2YWx1ZRgCIAEoBVIFdmFsdWU6AjgBQgQK"
    "Al9vSgQICRAKYgZwcm90bzM=";

static void a_descriptor_is_the_same_as_its_text(void **) {
#define PM(body) PROTO3 "package p; message M {" body "}"
    const struct pair both[] = {
        {descriptor, PM("string a = 1; map<string, int32> m = 2; optional int32 o = 3;"), nullptr},
        {PM("string a = 1; map<string, int32> m = 2; optional int32 o = 3;"), descriptor, nullptr},
        {descriptor, PM("int32 a = 1;"), "type of 'M.a' changes from string to int32"},
        {descriptor, PM("map<string, string> m = 2;"),
         "type of 'M.m' changes from int32 to string"},
        {descriptor, PM("int32 x = 9;"),
         "field 'x' takes a number or name that was reserved in message 'M'"},
    };
    check_pairs(ESK_SCHEMA_PROTOBUF, both, countof(both));
}

/* The output of protoc --descriptor_set_out for the text below. */
static const char descriptor_set[] =
    "CqADCghtcy5wcm90bxIDYS5iGh9nb29nbGUvcHJvdG9idWYvdGltZXN0YW1wLnByb3RvIqMCCgFNEhQKAW4YASABKA"
    "syBi5hLmIuTlIBbhIoCgF0GAIgASgLMhouZ29vZ2xlLnByb3RvYnVmLlRpbWVzdGFtcFIBdBIRCgFvGAMgASgFSAFS"
    "AW+IAQESGwoBbRgEIAMoCzINLmEuYi5NLk1FbnRyeVIBbRIOCgFzGAUgASgJSABSAXESDgoBaRgGIAEoA0gAUgFpEh"
    "oKAWUYByADKA4yCC5hLmIuTS5FQgIQAFIBZRo8CgZNRW50cnkSEAoDa2V5GAEgASgJUgNrZXkSHAoFdmFsdWUYAiAB"
    "KAsyBi5hLmIuTlIFdmFsdWU6AjgBIhoKAUUSBQoBWhAAEg4KAVkQ////////////AUIDCgFrQgQKAl9vSgQICRAKSg"
    "QICxAOUgFyIh8KAU4SGgoBZRgBIAEoDjIILmEuYi5NLkVCAhgBUgFlMhoKAVMSFQoBRhIGLmEuYi5NGgYuYS5iLk4w"
    "AUIDCgF4YgZwcm90bzM=";
static const char described[] =
    PROTO3 "package a.b; import \"google/protobuf/timestamp.proto\"; option java_package = 'x';"
           "message M { b.N n = 1; google.protobuf.Timestamp t = 2; optional int32 o = 3;"
           "map<string, N> m = 4; oneof k { string s = 5 [json_name=\"q\"]; int64 i = 6; }"
           "reserved 9, 11 to 13; reserved \"r\"; enum E { Z = 0; Y = -1; }"
           "repeated E e = 7 [packed = false]; } message N { M.E e = 1 [deprecated = true]; }"
           "service S { rpc F(M) returns (stream N); }";

static void spellings_of_one_file_are_the_same(void **) {
    struct esk_buffer lines;
    check_same(ESK_SCHEMA_PROTOBUF, described, descriptor_set, true);
    esk_buffer_init(&lines);
    for (size_t i = 0; i < sizeof descriptor_set - 1; i++) {
        esk_buffer_u8(&lines, (uint8_t)descriptor_set[i]);
        if (i % 76 == 75) {
            esk_buffer_append_text(&lines, "\r\n");
        }
    }
    esk_buffer_append(&lines, "\n", 2);
    check_same(ESK_SCHEMA_PROTOBUF, described, (const char *)lines.data, true);
    esk_buffer_fini(&lines);
    /* Byte order marks, comment encodings and the spelling of names and numbers make no
     * difference. */
    check_same(ESK_SCHEMA_PROTOBUF, M("int32 a = 1;"),
               "\xef\xbb\xbf// caf\xe9\r\n" M("int32 a = 0x1; /* \xff */"), true);
    check_same(ESK_SCHEMA_PROTOBUF, "package p; message M { optional M m = 1; }",
               "syntax = 'pro' 'to2'; package p; message M { optional .p.M m = 01; }", true);
    check_same(ESK_SCHEMA_PROTOBUF, M("repeated int32 a = 1;"),
               M("repeated int32 a = 1 [packed = true];"), true);
    check_same(ESK_SCHEMA_PROTOBUF, M2("optional double a = 1 [default = 1e3];"),
               M2("optional double a = 1 [default = 1000, json_name = 'a'];"), true);
    /* Defaults, options and message order are kept, because clients use them. */
    check_same(ESK_SCHEMA_PROTOBUF, M2("optional int32 a = 1;"),
               M2("optional int32 a = 1 [default = 3];"), false);
    check_same(ESK_SCHEMA_PROTOBUF, M("int32 a = 1;"), M("int32 a = 1 [(x.y) = 3];"), false);
    check_same(ESK_SCHEMA_PROTOBUF, PROTO3 "message A {} message B {}",
               PROTO3 "message B {} message A {}", false);
}

static const struct pair editions[] = {
    {EDITION "message M { int32 a = 1; }",
     EDITION "message M { int32 a = 1 [features.field_presence = LEGACY_REQUIRED]; }",
     "field 'a' becomes required in message 'M'"},
    {M2("required int32 a = 1;"),
     EDITION "message M { int32 a = 1 [features.field_presence = LEGACY_REQUIRED]; }", nullptr},
    {EDITION "message M { M m = 1; }",
     EDITION "option features.message_encoding = DELIMITED; message M { M m = 1; }",
     "type of 'M.m' changes from M to group M"},
    {EDITION "message M { M m = 1; }",
     EDITION "option features = { message_encoding: DELIMITED }; message M { M m = 1; }",
     "type of 'M.m' changes from M to group M"},
    {M2("optional group G = 1 { optional int32 a = 1; }"),
     EDITION "message M { message G { int32 a = 1; } G g = 1 [features.message_encoding = "
             "DELIMITED]; }",
     nullptr},
    {EDITION "message M { repeated int32 a = 1; }",
     EDITION "message M { repeated int32 a = 1 [features.repeated_field_encoding = EXPANDED]; }",
     nullptr},
    {EDITION "enum E { Z = 0; Y = 1; } message M { E e = 1; }",
     EDITION "enum E { Z = 0; } message M { E e = 1; }", nullptr},
    {EDITION "enum E { Z = 0; Y = 1; } message M { E e = 1; }",
     EDITION "enum E { option features.enum_type = CLOSED; Z = 0; } message M { E e = 1; }",
     "new schema removes value 'Y' of the closed enum 'E'"},
    {"edition = \"2024\"; export message M { local message N {} N n = 1; local l = 2; } "
     "local enum local { Z = 0; }",
     "edition = \"2024\"; message M { message N {} N n = 1; }", nullptr},
};

/* A name is resolved by its first component, from the innermost scope outwards. */
static const struct pair names[] = {
    {PROTO3 "package a.b.c; message M { b.c.N n = 1; } message N { int32 x = 1; }",
     PROTO3 "package a.b.c; message M { N n = 1; } message N { string x = 1; }",
     "type of 'N.x' changes from int32 to string"},
    {PROTO3 "package a; message M { message a { message N {} } a.N n = 1; } message N {}",
     PROTO3 "package a; message M { message a { message N {} } .a.N n = 1; } message N {}",
     "type of 'M.n' changes from M.a.N to N"},
    {PROTO3 "package a; message M { a\n.\nN n = 1; } message N {}",
     PROTO3 "package a; message M { N n = 1; } message N {}", nullptr},
    /* Extensions are compared like fields. */
    {"message M { extensions 100 to max; } extend M { optional int32 e = 100; }",
     "message M { extensions 100 to max; } message N { extend M { optional string e = 100; } }",
     "type of 'M.e' changes from int32 to string"},
    {"message M { extensions 100 to max; } extend M { optional int32 e = 100; }",
     "message M { optional string e = 100; }", "type of 'M.e' changes from int32 to string"},
    {"message M { extensions 100 to max; } extend M { optional int32 e = 100; }",
     "message M { extensions 100 to max; }", nullptr},
    /* members of a oneof */
    {M("oneof o { int32 a = 1; int32 b = 2; }"), M("oneof o { int32 a = 1; }"),
     "new schema removes 'b' from its oneof in message 'M'"},
    {M("oneof o { int32 a = 1; int32 b = 2; }"), M("oneof o { int32 a = 1; } int32 b = 2;"),
     nullptr},
    {M("oneof o { int32 a = 1; int32 b = 2; }"), M(""), nullptr},
};

static void editions_and_their_features_count(void **) {
    check_pairs(ESK_SCHEMA_PROTOBUF, editions, countof(editions));
    check_reflexive(ESK_SCHEMA_PROTOBUF, editions, countof(editions));
}

static void names_are_found_as_protoc_finds_them(void **) {
    check_pairs(ESK_SCHEMA_PROTOBUF, names, countof(names));
    check_reflexive(ESK_SCHEMA_PROTOBUF, names, countof(names));
}

static void what_would_take_long_is_refused(void **) {
    struct esk_buffer text;
    esk_buffer_init(&text);
    esk_buffer_append_text(&text, "message M { reserved 1");
    for (unsigned i = 1; i <= 2000; i++) {
        esk_buffer_format(&text, ", %u", 2 * i + 1);
    }
    esk_buffer_append_text(&text, "; }");
    esk_buffer_u8(&text, 0);
    check_refused(ESK_SCHEMA_PROTOBUF, (const char *)text.data,
                  "schema: too much is reserved in message 'M'");
    text.size = 0;
    esk_buffer_append_text(&text, "message M {");
    for (unsigned i = 0; i <= 2000; i++) {
        esk_buffer_format(&text, " oneof o%u { int32 a%u = %u; }", i, i, i + 1);
    }
    esk_buffer_append_text(&text, "}");
    esk_buffer_u8(&text, 0);
    check_refused(ESK_SCHEMA_PROTOBUF, (const char *)text.data,
                  "schema: too many oneofs in message 'M'");
    esk_buffer_fini(&text);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rules),
        cmocka_unit_test(a_schema_is_compatible_with_itself),
        cmocka_unit_test(invalid_schemas_are_refused),
        cmocka_unit_test(spaces_and_comments_do_not_count),
        cmocka_unit_test(a_descriptor_is_the_same_as_its_text),
        cmocka_unit_test(spellings_of_one_file_are_the_same),
        cmocka_unit_test(editions_and_their_features_count),
        cmocka_unit_test(names_are_found_as_protoc_finds_them),
        cmocka_unit_test(what_would_take_long_is_refused),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
