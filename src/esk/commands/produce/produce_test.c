/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the conversion of lines to a request body, and of a record to a line. */
#include "esk/cli/lines.h"
#include "esk/commands/produce/request.h"
#include "esk/output/table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

static char path[64];

static void write_file(const char *bytes, size_t size) {
    FILE *file = fopen(path, "w");
    assert_int_equal(fwrite(bytes, 1, size, file), size);
    fclose(file);
}

static void lines_are_whole_whatever_their_length(void **) {
    size_t long_size = 700 * 1000; /* spans several reads */
    char *text = esk_alloc(long_size + 16);
    memcpy(text, "a\n\nb\r\n", 6);
    memset(text + 6, 'x', long_size);
    memcpy(text + 6 + long_size, "\nend", 4);
    write_file(text, long_size + 10);
    free(text);
    const char *const paths[] = {path, path};
    const size_t sizes[] = {1, 0, 2, long_size, 3};
    struct esk_lines lines;
    struct esk_slice line;
    esk_lines_init(&lines, paths, 2);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(esk_lines_next(&lines, true, &line, nullptr), ESK_LINES_LINE);
        assert_int_equal(line.size, sizes[i % 5]);
    }
    assert_int_equal(esk_lines_next(&lines, true, &line, nullptr), ESK_LINES_END);
    esk_lines_fini(&lines);
}

static void slow_input_is_distinguished_from_end_of_input(void **) {
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    char name[32];
    snprintf(name, sizeof(name), "/dev/fd/%d", ends[0]);
    const char *const paths[] = {name};
    struct esk_lines lines;
    struct esk_slice line;
    esk_lines_init(&lines, paths, 1);
    assert_int_equal(write(ends[1], "one\ntw", 6), 6);
    assert_int_equal(esk_lines_next(&lines, false, &line, nullptr), ESK_LINES_LINE);
    assert_int_equal(line.size, 3);
    assert_int_equal(esk_lines_next(&lines, false, &line, nullptr), ESK_LINES_WAIT);
    assert_int_equal(write(ends[1], "o", 1), 1);
    close(ends[1]);
    assert_int_equal(esk_lines_next(&lines, false, &line, nullptr), ESK_LINES_LINE);
    assert_memory_equal(line.data, "two", 3);
    assert_int_equal(esk_lines_next(&lines, false, &line, nullptr), ESK_LINES_END);
    esk_lines_fini(&lines);
    close(ends[0]);
}

static void a_missing_file_is_named(void **) {
    const char *const paths[] = {"/nonexistent/file"};
    struct esk_lines lines;
    struct esk_slice line;
    struct esk_error error;
    esk_lines_init(&lines, paths, 1);
    assert_int_equal(esk_lines_next(&lines, true, &line, &error), ESK_LINES_FAILED);
    assert_non_null(strstr(error.text, "/nonexistent/file"));
    esk_lines_fini(&lines);
}

static void add(struct esk_produce_request *request, struct esk_slice key, struct esk_slice value) {
    struct esk_tool_record record = ESK_TOOL_RECORD_EMPTY;
    record.key = key;
    record.value = value;
    esk_produce_request_add(request, &record);
}

static void assert_body(struct esk_produce_request *request, const char *expected) {
    struct esk_slice body = esk_produce_request_body(request, "");
    assert_int_equal(body.size, strlen(expected));
    assert_memory_equal(body.data, expected, body.size);
}

static void text_that_is_mostly_escaped_goes_in_base64(void **) {
    size_t size = 2 * 1024 * 1024;
    uint8_t *value = esk_alloc(size);
    memset(value, 1, size); /* Each byte is escaped as six in JSON. */
    struct esk_produce_request request;
    esk_produce_request_init(&request, nullptr, 0);
    add(&request, esk_slice(nullptr, 0), esk_slice(value, size));
    struct esk_slice body = esk_produce_request_body(&request, "");
    assert_memory_equal(body.data, "{\"encoding\":\"base64\"", 20);
    assert_true(body.size < size * 3 / 2);
    esk_produce_request_fini(&request);
    free(value);
}

static void records_go_as_text_where_they_are(void **) {
    const char *const headers[] = {"a=1", "b=", "a=2=3"};
    struct esk_produce_request request;
    esk_produce_request_init(&request, headers, 3);
    add(&request, esk_slice_text("k"), esk_slice_text("v\"\n"));
    assert_body(&request, "{\"records\":[{\"key\":\"k\",\"value\":\"v\\\"\\n\","
                          "\"headers\":{\"a\":[\"1\",\"2=3\"],\"b\":\"\"}}]}");
    esk_produce_request_fini(&request);
}

static void one_byte_that_is_no_text_makes_a_request_base64(void **) {
    struct esk_produce_request request;
    esk_produce_request_init(&request, nullptr, 0);
    add(&request, esk_slice(nullptr, 0), esk_slice_text(""));
    add(&request, esk_slice("", 0), esk_slice_text("\xff"));
    assert_body(&request, "{\"encoding\":\"base64\",\"records\":[{\"value\":\"\"},"
                          "{\"key\":\"\",\"value\":\"/w==\"}]}");
    esk_produce_request_clear(&request);
    add(&request, esk_slice(nullptr, 0), esk_slice_text("x"));
    assert_body(&request, "{\"records\":[{\"value\":\"x\"}]}");
    esk_produce_request_fini(&request);
}

static void assert_read(const char *json, const char *expected) {
    char padded[512] = {0};
    snprintf(padded, sizeof(padded) - ESK_JSON_PADDING, "%s", json);
    struct esk_json_document *document = esk_json_document_create();
    struct esk_json_value root;
    struct esk_tool_record record;
    struct esk_arena arena;
    struct esk_buffer out;
    esk_arena_init(&arena, 0);
    esk_buffer_init(&out);
    assert_int_equal(esk_json_document_parse(document, esk_slice_text(padded), &root, nullptr),
                     ESK_OK);
    assert_int_equal(esk_tool_record_read(&root, true, &arena, &record, nullptr),
                     expected ? ESK_OK : ESK_ERR_INVALID);
    if (expected) {
        esk_tool_record_line(&record, false, &out);
        esk_buffer_u8(&out, '\0');
        assert_string_equal((char *)out.data, expected);
    }
    esk_buffer_fini(&out);
    esk_arena_fini(&arena);
    esk_json_document_destroy(document);
}

static void records_are_read_and_written_again(void **) {
    assert_read("{\"partition\":0,\"offset\":9223372036854775807,\"key\":\"aw==\","
                "\"value\":null,\"headers\":{\"a\":[\"\",null],\"b\":[]}}",
                "{\"partition\":0,\"offset\":9223372036854775807,\"timestamp_ms\":-1,"
                "\"key\":\"k\",\"value\":null,\"headers\":{\"a\":[\"\",null]}}\n");
    assert_read("{\"key\":null,\"value\":\"no base64\"}", nullptr);
    assert_read("{\"value\":null,\"headers\":{\"a\":[[]]}}", nullptr);
    assert_read("{\"key\":null}", nullptr);
    assert_read("[]", nullptr);
}

static void columns_are_aligned(void **) {
    struct esk_table table;
    struct esk_buffer out;
    esk_buffer_init(&out);
    esk_table_init(&table, (const char *const[]){"NAME", ">N", "END", nullptr});
    esk_table_text(&table, esk_slice_text("\xc3\xa9\n\x1b"));
    esk_table_number(&table, 1234);
    esk_table_text(&table, esk_slice_text("x"));
    esk_table_print(&table, &out);
    esk_buffer_u8(&out, '\0');
    assert_string_equal((char *)out.data, "NAME         N  END\n\xc3\xa9\\u000a\x1b  1234  x\n");
    esk_table_fini(&table);
    esk_buffer_fini(&out);
}

static int setup(void **) {
    snprintf(path, sizeof(path), "/tmp/lines-XXXXXX");
    int fd = mkstemp(path);
    return fd < 0 ? -1 : close(fd);
}

static int teardown(void **) {
    return unlink(path);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_are_whole_whatever_their_length),
        cmocka_unit_test(slow_input_is_distinguished_from_end_of_input),
        cmocka_unit_test(a_missing_file_is_named),
        cmocka_unit_test(text_that_is_mostly_escaped_goes_in_base64),
        cmocka_unit_test(records_go_as_text_where_they_are),
        cmocka_unit_test(one_byte_that_is_no_text_makes_a_request_base64),
        cmocka_unit_test(records_are_read_and_written_again),
        cmocka_unit_test(columns_are_aligned),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
