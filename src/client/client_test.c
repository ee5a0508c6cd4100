/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the blocking client against a fake broker. */
#include "support/client/fake_server.h"
#include <esker/records.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

static struct esk_client_record record_of(const char *key, const char *value) {
    return (struct esk_client_record){
        key,           key ? strlen(key) : 0,    value,
        strlen(value), ESK_CLIENT_PARTITION_ANY, ESK_CLIENT_SEQUENCE_NONE};
}

static struct esk_client *open_client(const struct esk_client_options *options) {
    struct esk_client *client;
    struct esk_client_error error;
    if (esk_client_open(options, &client, &error) != ESK_CLIENT_OK) {
        fail_msg("open: %s", error.text);
    }
    return client;
}

static void produce_consume_and_ping_are_answered(void **) {
    struct fake_broker broker;
    fake_broker_start(&broker, fake_serve_well, nullptr);
    struct esk_client_options options = fake_options(&broker);
    struct esk_client *client = open_client(&options);
    struct esk_client_record records[] = {record_of("a", "1"), record_of(nullptr, ""),
                                          record_of("", "3")};
    struct esk_client_written written[3];
    struct esk_client_error error;
    assert_int_equal(esk_client_produce(client, "orders", records, 3, written, &error),
                     ESK_CLIENT_OK);
    assert_int_equal(written[2].offset, 2);
    assert_false(written[2].duplicate);
    struct esk_client_batch batch;
    assert_int_equal(esk_client_consume(client, "orders", 3, 7, 10, 1000, &batch, &error),
                     ESK_CLIENT_OK);
    assert_int_equal(batch.count, 1);
    assert_int_equal(batch.next_offset, 8);
    assert_int_equal(batch.high_watermark, 16);
    assert_int_equal(batch.messages[0].partition, 3);
    assert_int_equal(batch.messages[0].offset, 7);
    assert_int_equal(batch.messages[0].timestamp_ms, 1700000000000);
    assert_int_equal(batch.messages[0].key_size, 1);
    assert_memory_equal(batch.messages[0].value, "value", 5);
    assert_int_equal(esk_client_ping(client, &error), ESK_CLIENT_OK);
    esk_client_close(client);
    fake_broker_stop(&broker);
}

/* Sends the response one byte at a time, each in its own TCP segment. */
static bool take_in_pieces(struct fake_broker *, int fd, const struct esk_es01_frame *head,
                           const struct esk_buffer *frame) {
    int pair[2];
    uint8_t byte;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    bool goes_on = fake_answer_well(pair[1], head, frame);
    close(pair[1]);
    while (goes_on && recv(pair[0], &byte, 1, 0) == 1) {
        goes_on = fake_write(fd, &byte, 1);
    }
    close(pair[0]);
    return goes_on;
}

static void serve_in_pieces(struct fake_broker *broker, int fd, unsigned) {
    fake_serve_each(broker, fd, take_in_pieces);
}

static void answers_may_come_in_pieces(void **) {
    struct fake_broker broker;
    fake_broker_start(&broker, serve_in_pieces, nullptr);
    struct esk_client_options options = fake_options(&broker);
    struct esk_client *client = open_client(&options);
    struct esk_client_batch batch;
    for (uint64_t i = 0; i < 20; i++) {
        assert_int_equal(esk_client_consume(client, "t", 0, i, 10, 1000, &batch, nullptr),
                         ESK_CLIENT_OK);
        assert_int_equal(batch.messages[0].offset, i);
        assert_memory_equal(batch.messages[0].value, "value", 5);
    }
    esk_client_close(client);
    fake_broker_stop(&broker);
}

static void serve_refusal(struct fake_broker *, int fd, unsigned) {
    uint8_t hello[ESK_ES01_HELLO_HEAD_BYTES + 3];
    uint8_t out[64];
    struct esk_es01_welcome welcome = {.status = ESK_ES01_STATUS_AUTH_FAILED,
                                       .message = esk_slice_text("unknown key")};
    if (fake_read(fd, hello, sizeof(hello))) {
        (void)fake_write(fd, out, esk_es01_welcome_write(&welcome, out));
    }
}

static void a_rejected_key_fails_immediately(void **) {
    struct fake_broker broker;
    fake_broker_start(&broker, serve_refusal, nullptr);
    struct esk_client_options options = fake_options(&broker);
    options.key = "key";
    struct esk_client *client;
    struct esk_client_error error;
    assert_int_equal(esk_client_open(&options, &client, &error), ESK_CLIENT_UNAUTHENTICATED);
    assert_null(client);
    assert_non_null(strstr(error.text, "unknown key"));
    fake_broker_stop(&broker);
}

static void refused_and_silent_connections_are_distinguished(void **) {
    struct fake_broker broker;
    fake_broker_start(&broker, nullptr, nullptr); /* Connections complete but are never served. */
    struct esk_client_options options = fake_options(&broker);
    options.connect_timeout_ms = 30;
    struct esk_client *client;
    struct esk_client_error error;
    assert_int_equal(esk_client_open(&options, &client, &error), ESK_CLIENT_CONNECT);
    assert_non_null(strstr(error.text, "no handshake within 30 ms"));
    fake_broker_stop(&broker);
    assert_int_equal(esk_client_open(&options, &client, &error), ESK_CLIENT_CONNECT);
    assert_non_null(strstr(error.text, "refused"));
}

/* Responds only to pings. */
static bool take_pings(struct fake_broker *, int fd, const struct esk_es01_frame *head,
                       const struct esk_buffer *frame) {
    return head->opcode != ESK_ES01_PING || fake_answer_well(fd, head, frame);
}

static void serve_pings(struct fake_broker *broker, int fd, unsigned) {
    fake_serve_each(broker, fd, take_pings);
}

static void a_time_out_ends_the_call_and_not_the_client(void **) {
    struct fake_broker broker;
    fake_broker_start(&broker, serve_pings, nullptr);
    struct esk_client_options options = fake_options(&broker);
    options.request_timeout_ms = 40;
    struct esk_client *client = open_client(&options);
    struct esk_client_record record = record_of(nullptr, "v");
    struct esk_client_error error;
    assert_int_equal(esk_client_produce(client, "t", &record, 1, nullptr, &error),
                     ESK_CLIENT_TIMEOUT);
    assert_string_equal(error.text, "no answer within 40 ms");
    options.request_timeout_ms = 30000;
    esk_client_close(client);
    client = open_client(&options);
    assert_int_equal(esk_client_ping(client, &error), ESK_CLIENT_OK);
    esk_client_close(client);
    fake_broker_stop(&broker);
}

/* Closes the first connection in the middle of a response and serves later connections normally. */
static void serve_after_one_loss(struct fake_broker *broker, int fd, unsigned number) {
    struct esk_es01_frame head;
    struct esk_buffer frame;
    if (number > 0) {
        fake_serve_well(broker, fd, number);
        return;
    }
    esk_buffer_init(&frame);
    if (fake_welcome(fd, 0) && fake_frame(fd, &head, &frame)) {
        (void)fake_write(fd, "\0\0\0", 3);
    }
    esk_buffer_fini(&frame);
}

static void a_lost_consume_is_retried(void **) {
    struct fake_broker broker;
    fake_broker_start(&broker, serve_after_one_loss, nullptr);
    struct esk_client_options options = fake_options(&broker);
    struct esk_client *client = open_client(&options);
    struct esk_client_batch batch;
    assert_int_equal(esk_client_consume(client, "t", 0, 5, 10, 1000, &batch, nullptr),
                     ESK_CLIENT_OK);
    assert_int_equal(batch.next_offset, 6);
    esk_client_close(client);
    fake_broker_stop(&broker);
}

static void a_lost_produce_is_not_sent_again(void **) {
    struct fake_broker broker;
    fake_broker_start(&broker, serve_after_one_loss, nullptr);
    struct esk_client_options options = fake_options(&broker);
    struct esk_client *client = open_client(&options);
    struct esk_client_record record = record_of(nullptr, "v");
    struct esk_client_error error;
    assert_int_equal(esk_client_produce(client, "t", &record, 1, nullptr, &error), ESK_CLIENT_LOST);
    assert_non_null(strstr(error.text, "whether it was written is not known"));
    assert_int_equal(esk_client_produce(client, "t", &record, 1, nullptr, &error), ESK_CLIENT_OK);
    esk_client_close(client);

    fake_broker_stop(&broker);
    fake_broker_start(&broker, serve_after_one_loss, nullptr);
    options.address = broker.address;
    options.reconnects = false;
    client = open_client(&options);
    assert_int_equal(esk_client_ping(client, &error), ESK_CLIENT_LOST);
    assert_int_equal(esk_client_ping(client, &error), ESK_CLIENT_LOST);
    esk_client_close(client);
    fake_broker_stop(&broker);
}

static void serve_loss_then_refusal(struct fake_broker *broker, int fd, unsigned number) {
    (number == 0 ? serve_after_one_loss : serve_refusal)(broker, fd, number);
}

static void a_key_refused_after_a_loss_leaves_the_produce_in_doubt(void **) {
    struct fake_broker broker;
    fake_broker_start(&broker, serve_loss_then_refusal, nullptr);
    struct esk_client_options options = fake_options(&broker);
    options.key = "key";
    options.idempotent = true;
    struct esk_client *client = open_client(&options);
    struct esk_client_record record = record_of(nullptr, "v");
    record.partition = 0;
    assert_int_equal(esk_client_produce(client, "t", &record, 1, nullptr, nullptr),
                     ESK_CLIENT_LOST);
    assert_int_equal(esk_client_produce(client, "t", &record, 1, nullptr, nullptr),
                     ESK_CLIENT_UNAUTHENTICATED);
    esk_client_close(client);
    fake_broker_stop(&broker);
}

static bool take_error(struct fake_broker *broker, int fd, const struct esk_es01_frame *head,
                       const struct esk_buffer *) {
    return fake_error(fd, head->request_id, broker->context);
}

static void serve_error(struct fake_broker *broker, int fd, unsigned) {
    fake_serve_each(broker, fd, take_error);
}

static void errors_are_told_apart_by_their_phrase(void **) {
    static const struct {
        const char *text;
        enum esk_client_code code;
    } cases[] = {
        {"not found: topic 'x'", ESK_CLIENT_NOT_FOUND},
        {"invalid request: records[0].value is missing", ESK_CLIENT_INVALID},
        {"sequence gap: 5 comes after 3", ESK_CLIENT_SEQUENCE_GAP},
        {"invalid request: sequence too low", ESK_CLIENT_SEQUENCE_TOO_LOW},
        {"throttled", ESK_CLIENT_THROTTLED},
        {"disk full: /data", ESK_CLIENT_NO_SPACE},
        {"unavailable: the broker is shutting down", ESK_CLIENT_UNAVAILABLE},
        {"something that nobody has heard of", ESK_CLIENT_BROKER},
        {"", ESK_CLIENT_BROKER},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct fake_broker broker;
        char text[128];
        strcpy(text, cases[i].text);
        fake_broker_start(&broker, serve_error, text);
        struct esk_client_options options = fake_options(&broker);
        struct esk_client *client = open_client(&options);
        struct esk_client_error error;
        assert_int_equal(esk_client_ping(client, &error), cases[i].code);
        assert_int_equal(error.code, cases[i].code);
        assert_string_equal(error.text, cases[i].text);
        esk_client_close(client);
        fake_broker_stop(&broker);
    }
}

static void wrong_options_and_requests_are_refused_here(void **) {
    struct fake_broker broker;
    fake_broker_start(&broker, fake_serve_well, nullptr);
    struct esk_client_options options = fake_options(&broker);
    struct esk_client *client;
    struct esk_client_error error;
    static const char *const addresses[] = {"",       "host",  "host:", ":9",   "h:0",  "h:70000",
                                            "[::1:9", "a b:9", "h:9/x", "h:9,", "h:9,i"};
    for (size_t i = 0; i < countof(addresses); i++) {
        options.address = addresses[i];
        assert_int_equal(esk_client_open(&options, &client, &error), ESK_CLIENT_INVALID);
    }
    options = fake_options(&broker);
    options.in_flight_max = 0;
    assert_int_equal(esk_client_open(&options, &client, nullptr), ESK_CLIENT_INVALID);
    options = fake_options(&broker);
    options.tls_cert_file = "x";
    assert_int_equal(esk_client_open(&options, &client, nullptr), ESK_CLIENT_INVALID);
    options = fake_options(&broker);
    options.tls = true;
    options.tls_ca_file = "/dev/null";
    assert_int_equal(esk_client_open(&options, &client, &error), ESK_CLIENT_INVALID);
    assert_string_equal(error.text, "tls_ca_file /dev/null: it is not PEM text in ASCII or UTF-8");
    options.tls_insecure = true;
    options.tls_ca_file = nullptr;
    options.tls_cert_file = options.tls_key_file = "/nonexistent";
    assert_int_equal(esk_client_open(&options, &client, &error), ESK_CLIENT_INVALID);
    assert_string_equal(error.text, "tls_cert_file /nonexistent: No such file or directory");
    options = fake_options(&broker);
    options.idempotent = true;
    client = open_client(&options);
    struct esk_client_record record = record_of("k", "v");
    assert_int_equal(esk_client_produce(client, "t", &record, 1, nullptr, &error),
                     ESK_CLIENT_INVALID);
    assert_non_null(strstr(error.text, "must name its partition"));
    assert_int_equal(esk_client_produce(client, "", &record, 1, nullptr, &error),
                     ESK_CLIENT_INVALID);
    assert_int_equal(esk_client_produce(client, "t", &record, 0, nullptr, &error),
                     ESK_CLIENT_INVALID);
    record.partition = 0;
    record.sequence = 4;
    assert_int_equal(esk_client_produce(client, "t", &record, 1, nullptr, &error),
                     ESK_CLIENT_INVALID);
    esk_client_close(client);
    fake_broker_stop(&broker);
}

static void the_next_server_is_taken_when_one_is_silent_or_gone(void **) {
    struct fake_broker silent;
    struct fake_broker good;
    char list[80];
    fake_broker_start(&silent, nullptr, nullptr);
    fake_broker_start(&good, fake_serve_well, nullptr);
    snprintf(list, sizeof(list), "%s, %s", silent.address, good.address);
    struct esk_client_options options = fake_options(&good);
    options.address = list;
    options.connect_timeout_ms = 1000;
    struct esk_client *client = open_client(&options);
    assert_int_equal(esk_client_ping(client, nullptr), ESK_CLIENT_OK);
    esk_client_close(client);
    fake_broker_stop(&silent);
    fake_broker_stop(&good);
    struct esk_client_error error;
    assert_int_equal(esk_client_open(&options, &client, &error), ESK_CLIENT_CONNECT);
    assert_non_null(strstr(error.text, strchr(silent.address, ':') + 1));
    assert_non_null(strstr(error.text, strchr(good.address, ':') + 1));
}

static void note_code(void *context, const struct esk_pipeline_answer *answer) {
    *(enum esk_client_code *)context = answer->code;
}

static void a_wait_lengthens_only_its_own_time_out(void **) {
    struct fake_broker broker;
    struct esk_pipeline *pipeline;
    fake_broker_start(&broker, serve_pings, nullptr);
    struct esk_client_options options = fake_options(&broker);
    options.request_timeout_ms = 40;
    assert_int_equal(esk_pipeline_open(&options, &pipeline, nullptr), ESK_CLIENT_OK);
    enum esk_client_code codes[2] = {ESK_CLIENT_OK, ESK_CLIENT_OK};
    for (size_t i = 0; i < 2; i++) {
        const struct esk_client_read read = {.topic = "t", .wait_ms = i ? 0 : 30000};
        assert_int_equal(esk_pipeline_fetch(pipeline, &read, note_code, &codes[i], nullptr),
                         ESK_CLIENT_OK);
    }
    assert_int_equal(esk_pipeline_wait(pipeline, 20000), 1);
    assert_int_equal(codes[1], ESK_CLIENT_TIMEOUT);
    esk_pipeline_close(pipeline);
    assert_int_equal(codes[0], ESK_CLIENT_CLOSED);
    fake_broker_stop(&broker);
}

static void keys_go_where_the_broker_puts_them(void **) {
    /* The two keys from the first example in the API documentation, with two partitions. */
    assert_int_equal(esk_client_partition("user-1", 6, 2, false), 0);
    assert_int_equal(esk_client_partition("user-2", 6, 2, false), 1);
    assert_int_equal(esk_client_partition(nullptr, 0, 1, true), 0);
    assert_int_equal(esk_client_partition("user-2", 6, 12, 2), 10);
    assert_int_equal(esk_client_partition("user-2", 6, 12, 3), UINT32_MAX);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(produce_consume_and_ping_are_answered),
        cmocka_unit_test(answers_may_come_in_pieces),
        cmocka_unit_test(a_rejected_key_fails_immediately),
        cmocka_unit_test(refused_and_silent_connections_are_distinguished),
        cmocka_unit_test(a_time_out_ends_the_call_and_not_the_client),
        cmocka_unit_test(a_lost_consume_is_retried),
        cmocka_unit_test(a_lost_produce_is_not_sent_again),
        cmocka_unit_test(a_key_refused_after_a_loss_leaves_the_produce_in_doubt),
        cmocka_unit_test(errors_are_told_apart_by_their_phrase),
        cmocka_unit_test(wrong_options_and_requests_are_refused_here),
        cmocka_unit_test(the_next_server_is_taken_when_one_is_silent_or_gone),
        cmocka_unit_test(a_wait_lengthens_only_its_own_time_out),
        cmocka_unit_test(keys_go_where_the_broker_puts_them),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
