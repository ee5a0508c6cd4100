/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the JSON forms, the errors and the limits of the record codecs. */
#include "schema/codec.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define AVRO ESK_SCHEMA_AVRO
#define PROTO ESK_SCHEMA_PROTOBUF
#define JSON ESK_SCHEMA_JSON
#define LOGICAL(type, name) "{'type':'" type "','logicalType':'" name "'}"
#define DECIMAL "{'type':'bytes','logicalType':'decimal','precision':22,'scale':2}"
#define PROTO3(fields) "syntax='proto3'; message M {" fields "}"
#define KNOWN(file, type)                                                                          \
    "syntax='proto3'; import 'google/protobuf/" file ".proto'; message M { google.protobuf." type  \
    " a = 1; }"

enum action { BOTH, ENCODE, DECODE, VALIDATE };

/* Texts have ' in place of ", and payloads are in hexadecimal. */
struct example {
    enum esk_schema_type type;
    enum action action;
    const char *schema, *json, *payload;
    const char *error; /* A part of the expected message, or nullptr. */
};

static struct esk_slice quoted(struct esk_arena *arena, const char *text) {
    char *copy = esk_arena_text(arena, esk_slice_text(text));
    for (char *at = copy; (at = strchr(at, '\'')) != nullptr;) {
        *at = '"';
    }
    return esk_slice_text(copy);
}

static struct esk_slice from_hex(struct esk_arena *arena, const char *hex) {
    size_t size = strlen(hex) / 2;
    uint8_t *bytes = esk_arena_alloc(arena, size + 1);
    for (size_t i = 0; i < size; i++) {
        bytes[i] = (uint8_t)strtoul((char[]){hex[2 * i], hex[2 * i + 1], '\0'}, nullptr, 16);
    }
    return esk_slice(bytes, size);
}

/* Returns the steps that the action took. */
static uint64_t check_action(const struct example *example, enum action action) {
    struct esk_schema_workspace workspace = {0};
    struct esk_schema_codec *codec;
    struct esk_buffer out = {0};
    struct esk_error error = {0};
    struct esk_arena arena;
    esk_arena_init(&arena, 0);
    struct esk_slice json = quoted(&arena, example->json);
    struct esk_slice payload = example->type == JSON ? json : from_hex(&arena, example->payload);
    struct esk_schema_source source = esk_schema_standalone(quoted(&arena, example->schema));
    assert_int_equal(esk_schema_codec_create(example->type, source, &codec, &error), ESK_OK);
    enum esk_err err =
        action == ENCODE
            ? esk_schema_encode(codec, &workspace, json, esk_slice("", 0), &out, &error)
        : action == DECODE ? esk_schema_decode(codec, &workspace, payload, &out, &error)
                           : esk_schema_validate(codec, &workspace, payload, &error);
    bool is_right =
        example->error != nullptr
            ? err == ESK_ERR_SCHEMA_VIOLATION && strstr(error.text, example->error) && out.size == 0
            : err == ESK_OK &&
                  (action == VALIDATE ||
                   esk_slice_equal(esk_buffer_slice(&out), action == ENCODE ? payload : json));
    if (!is_right) {
        fail_msg("%s, %s, action %d: %s", example->schema, example->json, action, error.text);
    }
    uint64_t steps = workspace.steps;
    esk_schema_codec_destroy(codec);
    esk_schema_workspace_fini(&workspace);
    esk_buffer_fini(&out);
    esk_arena_fini(&arena);
    return steps;
}

static void check_all(const struct example *examples, size_t count) {
    for (size_t i = 0; i < count; i++) {
        for (enum action action = ENCODE; action <= VALIDATE; action++) {
            if (examples[i].action == BOTH || examples[i].action == action) {
                check_action(&examples[i], action);
            }
        }
    }
}
#define CHECK_ALL(examples) check_all(examples, countof(examples))

static void avro_is_plain_and_exact(void **) {
    static const struct example examples[] = {
        {AVRO, BOTH, "'long'", "-9223372036854775808", "ffffffffffffffffff01", nullptr},
        {AVRO, BOTH, "'float'", "0.1", "cdcccc3d", nullptr},
        {AVRO, BOTH, "'double'", "'-Infinity'", "000000000000f0ff", nullptr},
        {AVRO, BOTH, "'bytes'", "'/w=='", "ff", nullptr},
        {AVRO, BOTH, "['null','bytes','string']", "'abcd'", "040861626364", nullptr},
        {AVRO, BOTH, "['double','int']", "1", "0202", nullptr},
        {AVRO, BOTH, DECIMAL, "'-1.28'", "80", nullptr},
        {AVRO, BOTH, DECIMAL, "'0.05'", "05", nullptr},
        {AVRO, ENCODE, DECIMAL, "184467440737095516.17", "010000000000000001", nullptr},
        {AVRO, ENCODE, DECIMAL, "1.005", "", "2 digits after the point"},
        {AVRO, ENCODE, DECIMAL, "1e20", "", "20 digits before the point"},
        {AVRO, BOTH, LOGICAL("bytes", "big-decimal"), "'1.5'", "020f02", nullptr},
        {AVRO, BOTH, LOGICAL("int", "date"), "'1969-12-31'", "01", nullptr},
        {AVRO, BOTH, LOGICAL("int", "date"), "2147483647", "feffffff0f", nullptr},
        {AVRO, ENCODE, LOGICAL("int", "date"), "'2026-02-29'", "", "must be a date"},
        {AVRO, BOTH, LOGICAL("long", "timestamp-millis"), "'1969-12-31T23:59:59.999Z'", "01",
         nullptr},
        {AVRO, ENCODE, LOGICAL("long", "timestamp-millis"), "'1970-01-01T01:00:00+01:00'", "00",
         nullptr},
        {AVRO, BOTH, "{'type':'fixed','name':'D','size':12,'logicalType':'duration'}",
         "{'months':1,'days':2,'milliseconds':3}", "010000000200000003000000", nullptr},
        {AVRO, DECODE, "{'type':'map','values':'int'}", "{'b':2,'a':3}", "0602610202620402610600",
         nullptr},
        {AVRO, DECODE, "{'type':'array','items':'int'}", "[1,2]", "0304020400", nullptr},
        {AVRO, ENCODE,
         "{'type':'record','name':'R','fields':[{'name':'a','type':'bytes','default':'\\u00ff'}]}",
         "{}", "02ff", nullptr},
        {AVRO, ENCODE, "{'type':'record','name':'R','fields':[]}", "{'a':1}", "",
         "field 'a': the record R has no such field"},
        {AVRO, DECODE, "'int'", "", "0200", "1 bytes follow"},
        {AVRO, VALIDATE, "['null','int']", "", "04", "the index is 2"},
        {AVRO, VALIDATE, "'string'", "", "02ff", "not UTF-8"},
    };
    CHECK_ALL(examples);
}

static void protobuf_has_the_standard_mapping(void **) {
    static const struct example examples[] = {
        {PROTO, BOTH, PROTO3("sint64 a_b = 1; repeated int32 c = 2;"), "{'aB':'-1','c':[1,2]}",
         "00080112020102", nullptr},
        {PROTO, ENCODE, PROTO3("int32 a = 1; optional int32 b = 2;"), "{'b':0,'a':0}", "001000",
         nullptr},
        {PROTO, BOTH, PROTO3("map<bool, string> a = 1;"), "{'a':{'true':'x'}}", "000a050801120178",
         nullptr},
        {PROTO, DECODE, PROTO3("M m = 1; int32 a = 2; int32 b = 3;"), "{'m':{'a':1,'b':2}}",
         "000a0210010a021802", nullptr},
        {PROTO, DECODE, PROTO3("oneof o { int32 a = 1; int32 b = 2; }"), "{'a':0}", "0010010800",
         nullptr},
        {PROTO, ENCODE, PROTO3("oneof o { int32 a = 1; int32 b = 2; }"), "{'a':1,'b':1}", "",
         "cannot be set together with 'a'"},
        {PROTO, DECODE, PROTO3("int32 a = 1;"), "{}", "001001", nullptr},
        {PROTO, VALIDATE, PROTO3("int32 a = 1;"), "", "001001", "no field with the number 2"},
        {PROTO, DECODE, PROTO3("int32 a = 1;"), "", "000a00", "field 'a': has the wire type 2"},
        {PROTO, DECODE, PROTO3(""), "", "0202", "name no message"},
        {PROTO, BOTH, "message M { required int32 a = 1; }", "{}", "00", "field 'a': is required"},
        {PROTO, BOTH, "message M { optional group G = 1 { optional int32 a = 2; } }",
         "{'g':{'a':0}}", "000b10000c", nullptr},
        {PROTO, BOTH, KNOWN("timestamp", "Timestamp"), "{'a':'1970-01-01T00:00:01.000000002Z'}",
         "000a0408011002", nullptr},
        {PROTO, BOTH, KNOWN("duration", "Duration"), "{'a':'-1s'}", "000a0b08ffffffffffffffffff01",
         nullptr},
        {PROTO, BOTH, KNOWN("struct", "Value"), "{'a':[null]}", "000a0632040a020800", nullptr},
        {PROTO, BOTH, KNOWN("any", "Any"), "{'a':{'@type':'/X','@value':'AQ=='}}",
         "000a070a022f58120101", nullptr},
    };
    CHECK_ALL(examples);
}

static void json_schema_names_the_field_and_the_reason(void **) {
    static const struct example examples[] = {
        {JSON, BOTH, "{'multipleOf':0.01}", "19.99", "", nullptr},
        {JSON, BOTH, "{'type':'integer'}", "123456789012345678901234567890", "", nullptr},
        {JSON, DECODE, "false", "1", "", nullptr},
        {JSON, DECODE, "true", "{", "", "invalid JSON"},
        {JSON, ENCODE, "{'items':{'required':['a']}}", "[{'a':1},{}]", "",
         "field '[1].a': is required"},
        {JSON, VALIDATE, "{'type':['null','number']}", "'x'", "",
         "must be null or number, not string"},
        {JSON, VALIDATE, "{'pattern':'^(?!x)\\\\p{Letter}$'}", "'x'", "", "does not match"},
        {JSON, VALIDATE, "{'uniqueItems':true}", "[{'a':1,'b':2},{'b':2.0,'a':1}]", "",
         "equal items"},
        {JSON, VALIDATE, "{'anyOf':[{'properties':{'a':true}}],'unevaluatedProperties':false}",
         "{'a':1,'b':1}", "", "field 'b': is not allowed"},
        {JSON, VALIDATE, "{'$ref':'other.json'}", "1", "", "which is not registered"},
    };
    CHECK_ALL(examples);
}

#define TEN(text) text text text text text text text text text text

static void hostile_schemas_and_records_end_at_a_limit(void **) {
    static const struct example examples[] = {
        {AVRO, DECODE, "{'type':'array','items':'null'}", "", "feffffffffffffff7f",
         "more output than is allowed"},
        {AVRO, VALIDATE, "{'type':'array','items':'null'}", "", "feffffffffffffff7f",
         "more processing than is allowed"},
        {AVRO, DECODE, "{'type':'record','name':'R','fields':[{'name':'a','type':'R'}]}", "", "",
         "deeper than 60"},
        {PROTO, DECODE, "message M {}", "", "00" TEN(TEN("0b")), "malformed"},
        {JSON, DECODE, "true", TEN("[[[[[[") "[]" TEN("]]]]]]"), "", "deeper than 60"},
        {JSON, VALIDATE, "{'not':{'$ref':'#'}}", "1", "", "nests more than"},
        {JSON, VALIDATE, "{'not':{'pattern':'^(a+)+$'}}", "'" TEN("aaaaa") "!'", "",
         "more processing than is allowed"},
        {JSON, VALIDATE, "{'pattern':'('}", "'a'", "", "is invalid"},
    };
    CHECK_ALL(examples);
}

/* Returns `part` repeated between two texts. Each # in it becomes the repetition's number. */
static const char *repeated(struct esk_arena *arena, const char *before, const char *part,
                            unsigned count, const char *after) {
    struct esk_buffer text = {0};
    esk_buffer_append_text(&text, before);
    for (unsigned i = 0; i < count; i++) {
        for (const char *at = part; *at != '\0'; at++) {
            if (*at == '#') {
                esk_buffer_format(&text, "%04u", i);
            } else {
                esk_buffer_u8(&text, (uint8_t)*at);
            }
        }
    }
    esk_buffer_append_text(&text, after);
    const char *copy = esk_arena_text(arena, esk_buffer_slice(&text));
    esk_buffer_fini(&text);
    return copy;
}

static void work_that_grows_with_the_schema_is_counted(void **) {
    struct esk_arena arena;
    esk_arena_init(&arena, 0);
    const char *large_class = repeated(&arena, "{'pattern':'[a", "\\\\u#", 4000, "]*[yz]'}");
    const struct example examples[] = {
        {AVRO, VALIDATE,
         repeated(&arena, "{'type':'array','items':{'type':'enum','name':'E','symbols':['", "A",
                  64000, "']}}"),
         "", repeated(&arena, "a01f", "00", 2001, ""), nullptr},
        {JSON, VALIDATE, large_class, repeated(&arena, "'", "\\u3999", 200, "'"), "", "pattern"},
        {JSON, VALIDATE,
         repeated(&arena, "{", "'k#':0,", 8000,
                  "'$dynamicAnchor':'a','items':{'$dynamicRef':'#a'}}"),
         repeated(&arena, "[", "0,", 2000, "0]"), "", nullptr},
        {JSON, VALIDATE, repeated(&arena, "{'allOf':[", "{'uniqueItems':true},", 2000, "true]}"),
         repeated(&arena, "[1,{'", "k", 64000, "':1}]"), "", nullptr},
    };
    const struct example cheap = {
        JSON, VALIDATE, large_class, repeated(&arena, "'", "a", 50000, "z'"), "", nullptr};
    for (size_t i = 0; i < countof(examples); i++) {
        assert_true(check_action(&examples[i], VALIDATE) > 1000000);
    }
    assert_true(check_action(&cheap, VALIDATE) < 1000000);
    esk_arena_fini(&arena);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(avro_is_plain_and_exact),
        cmocka_unit_test(protobuf_has_the_standard_mapping),
        cmocka_unit_test(json_schema_names_the_field_and_the_reason),
        cmocka_unit_test(hostile_schemas_and_records_end_at_a_limit),
        cmocka_unit_test(work_that_grows_with_the_schema_is_counted),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
