/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the exit status and output of `esk kafka`. */
#include "base/memory.h"
#include "esk/commands/kafka/kafka.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static char folder[] = "/tmp/esk-kafka-test-XXXXXX";

/* Runs the command with `input` as stdin and returns its output, which the caller frees. */
static char *run(const char *input, int status, const char *const *words) {
    char *argv[12];
    int argc = 0;
    for (; words[argc] != nullptr; argc++)
        argv[argc] = strdup(words[argc]);
    argv[argc] = nullptr;
    char *in = esk_text_format("%s/in", folder);
    char *out = esk_text_format("%s/out", folder);
    FILE *file = fopen(in, "wb");
    assert_non_null(file);
    fputs(input, file);
    fclose(file);
    int old_out = dup(STDOUT_FILENO);
    fflush(stdout);
    assert_non_null(freopen(in, "rb", stdin));
    assert_non_null(freopen(out, "wb", stdout));
    int got = esk_kafka_command(argc, argv);
    fflush(stdout);
    dup2(old_out, STDOUT_FILENO);
    close(old_out);
    assert_int_equal(got, status);
    file = fopen(out, "rb");
    char *text = calloc(1, 1 << 20);
    size_t size = fread(text, 1, (1 << 20) - 1, file);
    text[size] = '\0';
    fclose(file);
    for (int i = 0; i < argc; i++)
        free(argv[i]);
    free(in);
    free(out);
    return text;
}

#define RUN(input, status, ...)                                                                    \
    run(input, status, (const char *const[]){"kafka", __VA_ARGS__, nullptr})

static size_t count_of(const char *text, const char *part) {
    size_t count = 0;
    for (const char *at = text; (at = strstr(at, part)) != nullptr; at++)
        count++;
    return count;
}

static void list_has_all_apis_and_removed_ones_when_asked(void **) {
    char *text = RUN("", 0, "list", "--json");
    assert_int_equal(count_of(text, "\"api_key\":"), 91);
    assert_non_null(strstr(text, "{\"api_key\":67,\"name\":\"AllocateProducerIds\","
                                 "\"request_versions\":[0,0],\"response_versions\":[0,0],"
                                 "\"flexible_versions\":\"0+\",\"listeners\":[\"controller\"]}"));
    assert_non_null(strstr(text, "\"name\":\"SaslHandshake\",\"request_versions\":[0,1],"
                                 "\"response_versions\":[0,1],\"flexible_versions\":\"none\""));
    free(text);
    text = RUN("", 0, "list", "--json", "--removed");
    assert_int_equal(count_of(text, "\"api_key\":"), 91 + 28);
    assert_non_null(strstr(text, "\"name\":\"LeaderAndIsr\",\"request_versions\":[0,7]"));
    free(text);
}

static void show_prints_the_forms_asked_for(void **) {
    char *text = RUN("", 0, "show", "AllocateProducerIds", "--request", "--hex");
    assert_string_equal(text, "00000018004300000000000000000000000000000000000000000000\n");
    free(text);
    text = RUN("", 0, "show", "allocateproducerids");
    assert_non_null(strstr(text, "API key: 67\nEncoded at: v0\nFlexible versions: 0+\n"
                                 "Headers: req v2, resp v1\nRequest versions: 0\n"
                                 "Response versions: 0\nRequest size: 28 bytes\n"
                                 "Response size: 28 bytes\n"));
    assert_non_null(strstr(text, "AllocateProducerIdsRequest v0, request header v2, 28 bytes on "
                                 "the wire\n"));
    free(text);
    text = RUN("", 0, "show", "InitProducerId", "--request", "--json");
    assert_non_null(strstr(text, "\"requestApiVersion\":5")); /* 6 is unstable */
    free(text);
    /* a removed version */
    text = RUN("", 0, "show", "Fetch", "--version", "2", "--request", "--hex");
    free(text);
    text = RUN("", 0, "show", "OffsetCommitValue", "--hex");
    assert_string_equal(text, "0004"
                              "0000000000000000"
                              "00000000"
                              "01"
                              "0000000000000000"
                              "00\n");
    free(text);
    free(RUN("", 2, "show", "NoSuchThing"));
    free(RUN("", 2, "show", "Fetch", "--version", "99"));
    free(RUN("", 2, "show"));
}

static void lines_are_answered_one_by_one(void **) {
    char *text = RUN("request AllocateProducerIds 0 "
                     "00000018004300000000000000000000000000000000000000000000\n"
                     "request AllocateProducerIds 0 00\n",
                     1, "decode", "--lines", "--json");
    assert_non_null(strstr(text, "{\"ok\":true,\"header\":{"));
    assert_non_null(strstr(text, "\"body\":{\"brokerId\":0,\"brokerEpoch\":0},\"warnings\":[]}\n"
                                 "{\"ok\":false,\"error\":\"AllocateProducerIds request v0: "));
    free(text);
    text = RUN("request AllocateProducerIds 0 {\"body\":{\"brokerId\":7,\"brokerEpoch\":-1}}\n"
               "request AllocateProducerIds 0 {\"body\":{\"brokerId\":1e3}}\n",
               1, "encode", "--lines");
    assert_non_null(strstr(text, "00000018004300000000000000000000000007ffffffffffffffff00\n"
                                 "error: AllocateProducerIds request v0: brokerId: expected an "
                                 "int32\n"));
    free(text);
    text = RUN("request ApiVersions 0 {\"header\":{\"requestApiKey\":19,\"requestApiVersion\":0},"
               "\"body\":{}}\n"
               "request ApiVersions 0 {\"header\":{\"requestApiKey\":18,\"requestApiVersion\":3},"
               "\"body\":{}}\n",
               1, "encode", "--lines");
    assert_string_equal(text,
                        "error: ApiVersions request v0: RequestApiKey: expected 18, found 19\n"
                        "error: ApiVersions request v0: RequestApiVersion: expected 0, found 3\n");
    free(text);
    text = RUN("data EndTxnMarker 0 {\"body\":{\"coordinatorEpoch\":5}}\n", 0, "encode", "--lines");
    assert_string_equal(text, "000000000005\n");
    free(text);
    /* Omitted offsets are consecutive, and the batch header is computed from the records. */
    text = RUN(
        "data RecordBatch 2 {\"body\":{\"batches\":[{\"baseOffset\":5,\"records\":[{},{},{}]}]}}\n",
        0, "encode", "--lines");
    char *line = esk_text_format("data RecordBatch 2 %s", text);
    free(text);
    text = RUN(line, 0, "decode", "--lines", "--json");
    assert_non_null(strstr(text, "\"lastOffsetDelta\":2,"));
    assert_non_null(strstr(text, "{\"offset\":7,\"timestamp\":0,\"key\":null,\"value\":null,"));
    assert_null(strstr(text, "warnings"));
    free(text);
    free(line);
    /* Floats and uuids keep their value. */
    text = RUN("response DescribeClientQuotas 1 {\"header\":{\"correlationId\":0},\"body\":{"
               "\"throttleTimeMs\":0,\"errorCode\":0,\"errorMessage\":null,\"entries\":[{\"entity\""
               ":[],\"values\":[{\"key\":\"a\",\"value\":-0.0},{\"key\":\"b\",\"value\":\"NaN\"},"
               "{\"key\":\"c\",\"value\":0.1}]}]}}\n",
               0, "encode", "--lines");
    assert_non_null(strstr(text, "02618000000000000000"));
    assert_non_null(strstr(text, "02627ff8000000000000"));
    assert_non_null(strstr(text, "02633fb999999999999a"));
    free(text);
}

static void decode_takes_hex_and_says_where_damage_is(void **) {
    char *text =
        RUN("00000018 0043 0000 00000000 0000 00 00000007 0000000000000001 00\n", 0, "decode");
    assert_non_null(strstr(text, "+-- BrokerId                int32            = 7"));
    free(text);
    text = RUN("00000016 0043 0000 00000000 0000 00 00000007 00000000000000\n", 1, "decode");
    assert_non_null(strstr(text, "error: offset 0x0013: AllocateProducerIds request v0: "
                                 "BrokerEpoch: expected 8 bytes, 7 are left\n"));
    free(text);
    /* Hex may be given on the command line in one word or several, and data supplies its own
     * version. */
    text = RUN("", 0, "decode", "00:00:00:0a:00:12:00:00:00:00:00:07:00:00");
    assert_non_null(strstr(text, "ApiVersionsRequest v0, request header v1, 14 bytes on the wire"));
    free(text);
    text = RUN("", 0, "decode", "--data", "EndTxnMarker", "0000", "00000007");
    assert_non_null(strstr(text, "EndTxnMarker v0, 6 bytes\n"));
    free(text);
    free(RUN("", 1, "decode", "no-such-file"));
    free(RUN("", 2, "decode", "no-such-file", "00"));
    free(RUN("", 2, "decode", "--lines", "--json", "0000000a0012"));
    /* Messages inside a compressed message with offset 7 show both forms of their offsets. */
    text = RUN("00000000000000070000004981f17d4f01010000000000000005ffffffff000000331f8b08000000"
               "0000020363608003f18bb339d732c278acff810048332642054032e21e9322c43195240100fa3d0a"
               "fc46000000",
               0, "decode", "--data", "MessageSet", "--version", "1");
    assert_non_null(strstr(text, "= 6 (relative 0)"));
    assert_non_null(strstr(text, "= 7 (relative 1)"));
    free(text);
    /* A response does not identify its API or version. */
    text = RUN("00000010 00000001 0000 00000001 0000 0000 0000\n", 1, "decode");
    assert_non_null(strstr(text, "error: if this is a response, its name and version are needed"));
    free(text);
    /* The lines may begin with a byte order mark. */
    text = RUN("\xef\xbb\xbf"
               "data EndTxnMarker 0 000000000007\r\n",
               0, "decode", "--lines", "--json");
    assert_string_equal(text, "{\"ok\":true,\"body\":{\"coordinatorEpoch\":7}}\n");
    free(text);
    free(RUN("", 2, "decode", "--lines"));
    free(RUN("", 2, "decode", "--response", "Fetch"));
}

static void export_writes_a_page_for_each_api(void **) {
    char *site = esk_text_format("%s/site", folder);
    char *path = esk_text_format("%s/AllocateProducerIds.html", site);
    struct stat status;
    free(RUN("", 0, "export", site));
    assert_int_equal(stat(path, &status), 0);
    assert_true(status.st_size > 5000);
    free(path);
    path = esk_text_format("%s/LeaderAndIsr-removed.html", site);
    assert_int_not_equal(stat(path, &status), 0);
    free(RUN("", 0, "export", site, "--removed"));
    assert_int_equal(stat(path, &status), 0);
    free(path);
    free(site);
    free(RUN("", 1, "export", "/proc/nowhere"));
    free(RUN("", 2, "export"));
    free(RUN("", 2, "nothing"));
}

static int make_folder(void **) {
    return mkdtemp(folder) == nullptr;
}

static int drop_folder(void **) {
    char *command = esk_text_format("rm -rf %s", folder);
    int status = system(command);
    free(command);
    return status;
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(list_has_all_apis_and_removed_ones_when_asked),
        cmocka_unit_test(show_prints_the_forms_asked_for),
        cmocka_unit_test(lines_are_answered_one_by_one),
        cmocka_unit_test(decode_takes_hex_and_says_where_damage_is),
        cmocka_unit_test(export_writes_a_page_for_each_api),
    };
    return cmocka_run_group_tests(tests, make_folder, drop_folder);
}
