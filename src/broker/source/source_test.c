/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the client against a scripted source, in virtual time. */
#include "support/broker/fake_source.h"

#include "base/time_units.h"
#include "broker/source/credentials.h"
#include "wire/kafka/codec.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>

#include <cmocka.h>

#define LOGIN "security.protocol=SASL_SSL\nsasl.username=a,b\nsasl.password=hidden\nsasl.mechanism="
#define NONCE "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"
#define CHALLENGE "r=" NONCE "x,s=c2FsdA==,i=4096"
/* Python's hashlib computed these two values. */
#define PROOF "p=bkwZ/g5YfWwLu6462adpQD7j4OLkT9DtI9bMCKBNon4="
#define SIGNATURE "v=0/E5JyA/FcsyYLGbql4nDd1u7Kztuu1V6SzQRTfffRI="

enum { FETCH = 1, METADATA = 3, SASL_HANDSHAKE = 17, API_VERSIONS = 18, SASL_AUTHENTICATE = 36 };

static struct fake_source source;
static struct esk_source_call call;
static unsigned ends;

static void script(int16_t key, int16_t version, const void *response) {
    const struct esk_kafka_message *message =
        esk_kafka_message_find(ESK_KAFKA_RESPONSE, key, version);
    size_t start = source.script.size;
    esk_buffer_u64(&source.script, 0);
    assert_int_equal(
        esk_kafka_encode(esk_kafka_layout_of(message, version), response, &source.script, nullptr),
        ESK_OK);
    esk_store_u32(source.script.data + start, (uint32_t)(source.script.size - start - 4));
}

static void script_versions(int16_t fetch_version) {
    const struct esk_kafka_api_versions_response_api_version keys[] = {
        {FETCH, 0, fetch_version, nullptr},
        {METADATA, 0, 8, nullptr},
        {SASL_HANDSHAKE, 0, 1, nullptr},
        {SASL_AUTHENTICATE, 0, 1, nullptr}};
    script(API_VERSIONS, 0, &(struct esk_kafka_api_versions_response){.api_keys = {keys, 4}});
}

static void script_metadata(const char *host) {
    const struct esk_kafka_metadata_response_metadata_response_broker broker = {
        .node_id = 7, .host = esk_slice_text(host), .port = 9092};
    script(METADATA, 8,
           &(struct esk_kafka_metadata_response){.brokers = {&broker, 1},
                                                 .cluster_id = esk_slice_text("id\n")});
}

static void script_handshake(void) {
    script_versions(11);
    script_metadata("unused");
}

static void script_fetch(int32_t throttle_ms, size_t bytes) {
    static const uint8_t zeros[400000];
    const struct esk_kafka_fetch_response_partition_data partition = {.records = {zeros, bytes}};
    const struct esk_kafka_fetch_response_fetchable_topic_response topic = {
        .topic = esk_slice_text("t"), .partitions = {&partition, 1}};
    script(FETCH, 11,
           &(struct esk_kafka_fetch_response){.throttle_time_ms = throttle_ms,
                                              .responses = {&topic, 1}});
}

static void script_login(const char *challenge, const char *signature) {
    script_versions(11);
    script(SASL_HANDSHAKE, 1, &(struct esk_kafka_sasl_handshake_response){0});
    struct esk_kafka_sasl_authenticate_response response = {.auth_bytes =
                                                                esk_slice_text(challenge)};
    script(SASL_AUTHENTICATE, 1, &response);
    response.auth_bytes = esk_slice_text(signature);
    response.session_lifetime_ms = 4000;
    script(SASL_AUTHENTICATE, 1, &response);
    script_metadata("unused");
    script_fetch(0, 0);
}

static void on_done(struct esk_source_call *) {
    ends++;
}

static void pass(uint64_t ms) {
    fake_advance(&source.fake, ms * ESK_NS_PER_MS);
}

static void ask(struct esk_source_call *asked, enum esk_source_api api, int32_t node) {
    static const struct esk_kafka_fetch_request fetch = {.replica_id = -1,
                                                         .rack_id = {(const uint8_t *)"", 0}};
    static const struct esk_kafka_metadata_request metadata;
    asked->api = api;
    asked->node = node;
    asked->request = api == ESK_SOURCE_FETCH ? (const void *)&fetch : &metadata;
    asked->done = on_done;
    esk_source_send(source.client, asked);
    pass(1);
}

static void fetch(void) {
    ask(&call, ESK_SOURCE_FETCH, ESK_SOURCE_ANY);
}

static void begin(void **, const char *credentials) {
    ends = 0;
    call = (struct esk_source_call){0};
    fake_source_init(&source, esk_slice_text(credentials));
}

static void end(void) {
    esk_source_release(&call);
    fake_source_fini(&source);
}

static void end_with(enum esk_err code, const char *words) {
    assert_int_equal(call.error.code, code);
    if (strstr(call.error.text, words) == nullptr || strstr(call.error.text, "hidden") != nullptr) {
        fail_msg("%s", call.error.text);
    }
    end();
}

static void finds_a_live_server_and_then_the_brokers(void **state) {
    begin(state, "");
    source.read_bytes = 1;
    script_handshake();
    script_metadata("::1");
    ask(&call, ESK_SOURCE_METADATA, ESK_SOURCE_ANY);
    assert_int_equal(call.version, 8);
    assert_string_equal(call.cluster_id, "id?");
    script_handshake();
    script_fetch(0, 0);
    ask(&call, ESK_SOURCE_FETCH, 7);
    assert_non_null(call.response);
    assert_string_equal(source.address, "[::1]:9092");
    ask(&call, ESK_SOURCE_FETCH, 8);
    end_with(ESK_ERR_UNAVAILABLE, "no address for its broker 8");
}

static void refuses_an_old_broker(void **state) {
    begin(state, "");
    script_versions(10);
    script_metadata("unused");
    fetch();
    end_with(ESK_ERR_UNSUPPORTED, "live:1: it has none of the versions 11 to 13 of Fetch");
}

static void waits_for_the_throttle_time_and_then_for_the_deadline(void **state) {
    begin(state, "");
    script_handshake();
    script_fetch(20000, 0);
    fetch();
    fetch();
    pass(19990);
    assert_int_equal(source.requests, 3);
    pass(ESK_SOURCE_TIMEOUT_MS);
    assert_int_equal(source.requests, 4);
    assert_int_equal(ends, 1);
    pass(20);
    end_with(ESK_ERR_TIMEOUT, "did not respond to Fetch within 15000 ms");
}

static void a_large_response_waits_for_memory(void **state) {
    begin(state, "");
    script_handshake();
    script_fetch(0, 400000);
    script_fetch(0, 400000);
    struct esk_source_call first = {0};
    ask(&first, ESK_SOURCE_FETCH, ESK_SOURCE_ANY);
    fetch();
    pass(30000);
    assert_int_equal(ends, 1);
    assert_int_equal(esk_request_memory_used(&source.shard, ESK_BUDGET_GENERAL),
                     source.broker.budgets.request_bytes / 3);
    esk_source_release(&first);
    pass(3);
    assert_non_null(call.response);
    end();
}

static void names_a_malformed_response(void **state) {
    static const struct {
        uint32_t size, correlation_id;
        enum esk_err code;
        const char *words;
    } cases[] = {{8, 99, ESK_ERR_CORRUPT, "correlation id"},
                 {8, 0, ESK_ERR_CORRUPT, "its response to Fetch is malformed"},
                 {9, 0, ESK_ERR_UNAVAILABLE, "the stream ended"},
                 {1u << 30, 0, ESK_ERR_TOO_LARGE, "has 1073741824 bytes"}};
    for (size_t i = 0; i < countof(cases); i++) {
        begin(state, "");
        script_handshake();
        esk_buffer_u32(&source.script, cases[i].size);
        esk_buffer_u32(&source.script, cases[i].correlation_id);
        esk_buffer_u32(&source.script, 0);
        source.ends = true;
        fetch();
        end_with(cases[i].code, cases[i].words);
    }
}

static void pauses_between_failed_connections(void **state) {
    begin(state, "");
    source.ends = true;
    for (int i = 0; i < 5000; i++) {
        fetch();
    }
    assert_in_range(source.opens, 5, 10);
    end();
}

static void a_cancelled_call_gives_way_to_the_next(void **state) {
    begin(state, "");
    script_handshake();
    struct esk_source_call first = {0};
    ask(&first, ESK_SOURCE_FETCH, ESK_SOURCE_ANY);
    fetch();
    script_handshake();
    script_fetch(0, 0);
    esk_source_release(&first);
    pass(1);
    assert_int_equal(ends, 1);
    assert_non_null(call.response);
    end();
}

static void logs_in_again_before_the_session_ends(void **state) {
    begin(state, LOGIN "SCRAM-SHA-256");
    script_login(CHALLENGE, SIGNATURE);
    script_login(CHALLENGE, SIGNATURE);
    fetch();
    assert_non_null(memmem(source.written.data, source.written.size, PROOF, strlen(PROOF)));
    uint64_t first = call.connection;
    pass(3500);
    fetch();
    assert_non_null(call.response);
    assert_int_not_equal(call.connection, first);
    end();
}

static void distrusts_the_other_side_of_scram(void **state) {
    static const struct {
        const char *challenge, *signature;
        enum esk_err code;
        const char *words;
    } cases[] = {
        {CHALLENGE, "v=" NONCE "AAAAAAAAAAA=", ESK_ERR_UNAUTHENTICATED, "signature is wrong"},
        {CHALLENGE, "", ESK_ERR_UNAUTHENTICATED, "signature is wrong"},
        {CHALLENGE "000", SIGNATURE, ESK_ERR_UNAUTHENTICATED, "4096000 SCRAM iterations"},
        {"r=B" NONCE ",s=c2FsdA==,i=4096", SIGNATURE, ESK_ERR_CORRUPT, "challenge is malformed"}};
    for (size_t i = 0; i < countof(cases); i++) {
        begin(state, LOGIN "SCRAM-SHA-256");
        script_login(cases[i].challenge, cases[i].signature);
        fetch();
        end_with(cases[i].code, cases[i].words);
    }
}

static void names_the_fault_of_a_credentials_file(void **state) {
    static const char *const cases[][2] = {
        {LOGIN "GSSAPI", "set sasl.mechanism to"},
        {LOGIN "PLAIN\r\nhidden", "the credentials file reader: line 5: write one property"},
        {"sasl.password: hidden=", "line 1"},
        {"sasl.jaas.config=x password=\"hidden\";", "use sasl.username"},
        {"securty.protocol=SSL\nssl.ca.location=ca.pem", "set security.protocol"},
        {"security.protocol=SSL\nsasl.username=a", "SASL_SSL"},
        {"security.protocol=SSL\nssl.key.location=k", "set both"},
        {"security.protocol=\"SSL\"", "without quotes"},
        {"# empty\n", "set security.protocol"},
        {"\xff\xfes.", "UTF-16"}};
    for (size_t i = 0; i < countof(cases); i++) {
        begin(state, cases[i][0]);
        fetch();
        assert_int_equal(source.opens, 0);
        end_with(ESK_ERR_INVALID, cases[i][1]);
    }
}

static void reads_a_credentials_file_as_people_save_it(void **) {
    struct esk_source_credentials read = {0};
    const char *text = "\xef\xbb\xbfsecurity.protocol = sasl_ssl\r\n\r\n # note\r\nlinger.ms=5\r"
                       "sasl.mechanisms=plain\nsasl.username=\ta \nssl.ca.location=ca.pem\n"
                       "schema.registry.ssl.ca.location=/r.pem\nsasl.password=x=#\\ y";
    assert_int_equal(esk_source_credentials_parse(esk_slice_text(text), "/d", &read, nullptr),
                     ESK_OK);
    assert_true(read.has_tls && read.has_sasl);
    assert_string_equal(read.user, "a");
    assert_string_equal(read.password, "x=#\\ y");
    assert_string_equal(read.tls.authorities_path, "/d/ca.pem");
    assert_string_equal(read.registry_tls.authorities_path, "/r.pem");
    esk_source_credentials_fini(&read);
}

static void checks_the_settings(void **state) {
    begin(state, "");
    assert_int_equal(esk_source_check_servers("a:1, [::1]:65535", nullptr), ESK_OK);
    const char *servers[] = {"",     "a",     "a:0",       "a:65536", ":1",
                             "a:1x", "::1:9", "SSL://a:1", "u@a:1"};
    for (size_t i = 0; i < countof(servers); i++) {
        assert_int_equal(esk_source_check_servers(servers[i], nullptr), ESK_ERR_INVALID);
    }
    assert_int_equal(esk_source_check_credentials(&source.shard, "a.properties", nullptr), ESK_OK);
    assert_int_equal(esk_source_check_credentials(&source.shard, "..", nullptr), ESK_ERR_INVALID);
    assert_int_equal(esk_source_check_credentials(&source.shard, "a/b", nullptr), ESK_ERR_INVALID);
    end();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(finds_a_live_server_and_then_the_brokers),
        cmocka_unit_test(refuses_an_old_broker),
        cmocka_unit_test(waits_for_the_throttle_time_and_then_for_the_deadline),
        cmocka_unit_test(a_large_response_waits_for_memory),
        cmocka_unit_test(names_a_malformed_response),
        cmocka_unit_test(pauses_between_failed_connections),
        cmocka_unit_test(a_cancelled_call_gives_way_to_the_next),
        cmocka_unit_test(logs_in_again_before_the_session_ends),
        cmocka_unit_test(distrusts_the_other_side_of_scram),
        cmocka_unit_test(names_the_fault_of_a_credentials_file),
        cmocka_unit_test(reads_a_credentials_file_as_people_save_it),
        cmocka_unit_test(checks_the_settings),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
