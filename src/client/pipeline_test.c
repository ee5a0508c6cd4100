/* SPDX-License-Identifier: Apache-2.0 */
/* Tests pipelines: ordering, limits, lost connections and invalid responses. */
#include "support/client/fake_server.h"
#include "wire/es01/gzip.h"

#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define WAIT_MS 60000

static struct esk_pipeline *open_pipeline(const struct esk_client_options *options) {
    struct esk_pipeline *pipeline;
    struct esk_client_error error;
    if (esk_pipeline_open(options, &pipeline, &error) != ESK_CLIENT_OK) {
        fail_msg("open: %s", error.text);
    }
    return pipeline;
}

/* The results that callbacks received. */
struct seen {
    size_t count;
    enum esk_client_code codes[256];
    uint64_t numbers[256]; /* A ping's echoed number, or an offset. */
    char text[512];        /* The last error message. */
    struct esk_pipeline *pipeline;
    size_t more; /* pings to submit from callbacks */
};

static void see(void *context, const struct esk_pipeline_answer *answer) {
    struct seen *seen = context;
    size_t at = seen->count++ % 256;
    seen->codes[at] = answer->code;
    seen->numbers[at] = UINT64_MAX;
    strcpy(seen->text, answer->text);
    if (answer->echo_size == 8) {
        seen->numbers[at] = esk_load_u64(answer->echo);
    } else if (answer->written_count) {
        seen->numbers[at] = answer->written[0].offset;
    } else if (answer->batch.count) {
        seen->numbers[at] = answer->batch.messages[0].offset;
    }
    if (seen->more) {
        uint8_t payload[8];
        esk_store_u64(payload, 1000 + seen->more--);
        assert_int_equal(esk_pipeline_ping(seen->pipeline, payload, 8, see, seen, nullptr),
                         ESK_CLIENT_OK);
    }
}

static void ping(struct esk_pipeline *pipeline, uint64_t number, struct seen *seen) {
    uint8_t payload[8];
    esk_store_u64(payload, number);
    assert_int_equal(esk_pipeline_ping(pipeline, payload, 8, see, seen, nullptr), ESK_CLIENT_OK);
}

static enum esk_client_code produce_one(struct esk_pipeline *pipeline, int64_t sequence,
                                        struct seen *seen) {
    struct esk_client_record record = {
        .value = "v", .value_size = 1, .partition = 0, .sequence = sequence};
    return esk_pipeline_produce(pipeline, "t", &record, 1, see, seen, nullptr);
}

static void answers_come_in_order_and_the_bound_holds(void **) {
    struct fake_broker broker;
    struct seen seen = {0};
    fake_broker_start(&broker, fake_serve_well, nullptr);
    struct esk_client_options options = fake_options(&broker);
    options.in_flight_max = 100;
    struct esk_pipeline *pipeline = open_pipeline(&options);
    for (uint64_t i = 0; i < 100; i++) {
        ping(pipeline, i, &seen);
    }
    assert_int_equal(produce_one(pipeline, ESK_CLIENT_SEQUENCE_NONE, &seen), ESK_CLIENT_FULL);
    assert_int_equal(esk_pipeline_in_flight(pipeline), 100);
    assert_int_equal(esk_pipeline_flush(pipeline, WAIT_MS), ESK_CLIENT_OK);
    assert_int_equal(seen.count, 100);
    for (uint64_t i = 0; i < 100; i++) {
        assert_int_equal(seen.codes[i], ESK_CLIENT_OK);
        assert_int_equal(seen.numbers[i], i);
    }
    assert_int_equal(esk_pipeline_wait(pipeline, WAIT_MS), 0); /* Nothing is in flight. */
    esk_pipeline_close(pipeline);
    fake_broker_stop(&broker);
}

static void callbacks_may_submit(void **) {
    struct fake_broker broker;
    fake_broker_start(&broker, fake_serve_well, nullptr);
    struct esk_client_options options = fake_options(&broker);
    options.in_flight_max = 1;
    struct esk_pipeline *pipeline = open_pipeline(&options);
    struct seen seen = {.pipeline = pipeline, .more = 50};
    ping(pipeline, 7, &seen);
    assert_int_equal(esk_pipeline_flush(pipeline, WAIT_MS), ESK_CLIENT_OK);
    assert_int_equal(seen.count, 51);
    assert_int_equal(seen.numbers[50], 1001);
    esk_pipeline_close(pipeline);
    fake_broker_stop(&broker);
}

static void the_descriptor_signals_when_to_process(void **) {
    struct fake_broker broker;
    struct seen seen = {0};
    fake_broker_start(&broker, fake_serve_well, nullptr);
    struct esk_client_options options = fake_options(&broker);
    struct esk_pipeline *pipeline = open_pipeline(&options);
    ping(pipeline, 3, &seen);
    size_t count = esk_pipeline_process(pipeline);
    while (count == 0) {
        struct pollfd poller = {.fd = esk_pipeline_fd(pipeline), .events = POLLIN};
        assert_int_equal(poll(&poller, 1, WAIT_MS), 1);
        count = esk_pipeline_process(pipeline);
    }
    assert_int_equal(seen.numbers[0], 3);
    esk_pipeline_close(pipeline);
    fake_broker_stop(&broker);
}

static void closing_fails_the_requests_in_flight(void **) {
    struct fake_broker broker;
    struct seen seen = {0};
    fake_broker_start(&broker, fake_serve_well, nullptr);
    struct esk_client_options options = fake_options(&broker);
    struct esk_pipeline *pipeline = open_pipeline(&options);
    ping(pipeline, 1, &seen);
    ping(pipeline, 2, &seen);
    esk_pipeline_close(pipeline);
    assert_int_equal(seen.count, 2);
    assert_int_equal(seen.codes[1], ESK_CLIENT_CLOSED);
    fake_broker_stop(&broker);
}

/* Reads three frames and responds only to the first. */
static bool take_one_of_three(struct fake_broker *, int fd, const struct esk_es01_frame *head,
                              const struct esk_buffer *frame) {
    struct esk_es01_frame more;
    struct esk_buffer rest;
    esk_buffer_init(&rest);
    if (fake_answer_well(fd, head, frame) && fake_frame(fd, &more, &rest)) {
        (void)fake_frame(fd, &more, &rest);
    }
    esk_buffer_fini(&rest);
    return false;
}

/* Responds to one of three frames on the first connection, and to all frames on later
 * connections. */
static void serve_one_of_three(struct fake_broker *broker, int fd, unsigned number) {
    if (number > 0) {
        fake_serve_well(broker, fd, number);
    } else {
        fake_serve_each(broker, fd, take_one_of_three);
    }
}

static void a_lost_connection_fails_only_possibly_written_produces(void **) {
    struct fake_broker broker;
    struct seen pings = {0};
    struct seen produces = {0};
    fake_broker_start(&broker, serve_one_of_three, nullptr);
    struct esk_client_options options = fake_options(&broker);
    struct esk_pipeline *pipeline = open_pipeline(&options);
    ping(pipeline, 0, &pings);
    assert_int_equal(produce_one(pipeline, ESK_CLIENT_SEQUENCE_NONE, &produces), ESK_CLIENT_OK);
    ping(pipeline, 2, &pings);
    assert_int_equal(esk_pipeline_flush(pipeline, WAIT_MS), ESK_CLIENT_OK);
    assert_int_equal(pings.count, 2);
    assert_int_equal(pings.codes[1], ESK_CLIENT_OK);
    assert_int_equal(pings.numbers[1], 2);
    assert_int_equal(produces.count, 1);
    assert_int_equal(produces.codes[0], ESK_CLIENT_LOST);
    esk_pipeline_close(pipeline);
    fake_broker_stop(&broker);
}

/* Closes the first connection immediately, as a broker closes an idle connection. */
static void serve_later(struct fake_broker *broker, int fd, unsigned number) {
    if (number > 0) {
        fake_serve_well(broker, fd, number);
    } else {
        (void)fake_welcome(fd, 0);
    }
}

static void a_connection_that_ends_while_it_is_idle_is_no_loss(void **) {
    struct fake_broker broker;
    struct seen seen = {0};
    fake_broker_start(&broker, serve_later, nullptr);
    struct esk_client_options options = fake_options(&broker);
    struct esk_pipeline *pipeline = open_pipeline(&options);
    struct pollfd poller = {.fd = esk_pipeline_fd(pipeline), .events = POLLIN};
    assert_int_equal(poll(&poller, 1, WAIT_MS), 1); /* The close has reached the client. */
    assert_int_equal(produce_one(pipeline, ESK_CLIENT_SEQUENCE_NONE, &seen), ESK_CLIENT_OK);
    assert_int_equal(esk_pipeline_flush(pipeline, WAIT_MS), ESK_CLIENT_OK);
    assert_int_equal(seen.count, 1);
    assert_int_equal(seen.codes[0], ESK_CLIENT_OK);
    esk_pipeline_close(pipeline);
    fake_broker_stop(&broker);
}

static void sequences_of_the_program_are_sent_again(void **) {
    struct fake_broker broker;
    struct seen seen = {0};
    fake_broker_start(&broker, serve_one_of_three, nullptr);
    struct esk_client_options options = fake_options(&broker);
    options.producer_id = "checkout-1";
    struct esk_pipeline *pipeline = open_pipeline(&options);
    for (int64_t i = 0; i < 3; i++) {
        assert_int_equal(produce_one(pipeline, 40 + i, &seen), ESK_CLIENT_OK);
    }
    assert_int_equal(produce_one(pipeline, ESK_CLIENT_SEQUENCE_NONE, &seen), ESK_CLIENT_INVALID);
    assert_int_equal(esk_pipeline_flush(pipeline, WAIT_MS), ESK_CLIENT_OK);
    assert_int_equal(seen.count, 3);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(seen.codes[i], ESK_CLIENT_OK);
    }
    esk_pipeline_close(pipeline);
    fake_broker_stop(&broker);
}

/* --- invalid responses --- */

struct odd {
    enum esk_es01_opcode opcode; /* The response's opcode. */
    uint32_t id_xor;             /* XORed into the response's request id. */
    const void *payload;
    size_t size;
};

static bool take_odd(struct fake_broker *broker, int fd, const struct esk_es01_frame *head,
                     const struct esk_buffer *) {
    const struct odd *odd = broker->context;
    return fake_answer(fd, head->request_id ^ odd->id_xor, odd->opcode,
                       esk_slice(odd->payload, odd->size));
}

static void serve_odd(struct fake_broker *broker, int fd, unsigned) {
    fake_serve_each(broker, fd, take_odd);
}

static void invalid_responses_close_the_connection(void **) {
    static const uint8_t two[30] = {0, 0, 0, 2};
    static const uint8_t many[20] = {[16] = 0xff, 0xff, 0xff, 0xff};
    static const uint8_t cut[50] = {[19] = 1, [40] = 1};
    static const struct odd cases[] = {
        {ESK_ES01_PRODUCED, 0, two, 30},    {ESK_ES01_PRODUCED, 0, two, 3},
        {ESK_ES01_PRODUCED, 0, nullptr, 0}, {ESK_ES01_CONSUMED, 0, many, 20},
        {ESK_ES01_CONSUMED, 0, cut, 50},    {ESK_ES01_CONSUMED, 0, many, 19},
        {ESK_ES01_PONG, 0, "12345678", 8},  {ESK_ES01_PRODUCED, 1, two, 30},
        {ESK_ES01_PONG, 1u << 16, "", 0},   {0x77, 0, "", 0},
        {ESK_ES01_PING, 0, "", 0},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct fake_broker broker;
        struct seen seen = {0};
        struct odd odd = cases[i];
        fake_broker_start(&broker, serve_odd, &odd);
        struct esk_client_options options = fake_options(&broker);
        struct esk_pipeline *pipeline = open_pipeline(&options);
        if (odd.opcode == ESK_ES01_CONSUMED) {
            assert_int_equal(
                esk_pipeline_consume(pipeline, "t", 0, 0, 100, 100, see, &seen, nullptr),
                ESK_CLIENT_OK);
        } else if (odd.opcode == ESK_ES01_PRODUCED) {
            assert_int_equal(produce_one(pipeline, ESK_CLIENT_SEQUENCE_NONE, &seen), ESK_CLIENT_OK);
        } else {
            ping(pipeline, 5, &seen);
        }
        assert_int_equal(esk_pipeline_flush(pipeline, WAIT_MS), ESK_CLIENT_OK);
        assert_int_equal(seen.count, 1);
        bool is_produce = odd.opcode == ESK_ES01_PRODUCED;
        assert_int_equal(seen.codes[0], is_produce ? ESK_CLIENT_LOST : ESK_CLIENT_PROTOCOL);
        assert_non_null(strstr(seen.text, "the broker's answer is invalid: "));
        esk_pipeline_close(pipeline);
        fake_broker_stop(&broker);
    }
}

static void serve_long(struct fake_broker *, int fd, unsigned) {
    static const uint8_t head[9] = {0x7f, 0xff, 0xff, 0xff, 0, 1, 0, 0, ESK_ES01_CONSUMED};
    uint8_t byte;
    if (fake_welcome(fd, 0) && fake_read(fd, &byte, 1) && fake_write(fd, head, sizeof(head))) {
        while (fake_read(fd, &byte, 1)) {
        }
    }
}

static void an_answer_over_the_limit_is_not_waited_for(void **) {
    struct fake_broker broker;
    struct seen seen = {0};
    fake_broker_start(&broker, serve_long, nullptr);
    struct esk_client_options options = fake_options(&broker);
    struct esk_pipeline *pipeline = open_pipeline(&options);
    assert_int_equal(esk_pipeline_consume(pipeline, "t", 0, 0, 1, 1, see, &seen, nullptr),
                     ESK_CLIENT_OK);
    assert_int_equal(esk_pipeline_flush(pipeline, WAIT_MS), ESK_CLIENT_OK);
    assert_int_equal(seen.codes[0], ESK_CLIENT_PROTOCOL);
    assert_non_null(strstr(seen.text, "answer_bytes_max"));
    esk_pipeline_close(pipeline);
    fake_broker_stop(&broker);
}

/* --- Tests of gzip compression --- */

static bool unpack(struct esk_buffer *frame) {
    struct esk_es01_inflater *inflater = esk_es01_inflater_create();
    struct esk_slice payload = fake_payload(frame);
    struct esk_buffer plain;
    esk_buffer_init(&plain);
    esk_buffer_append(&plain, frame->data, ESK_ES01_FRAME_HEAD_BYTES);
    esk_es01_inflater_begin(inflater);
    bool is_good = esk_es01_inflate(inflater, &payload, 1 << 20, &plain, nullptr) == ESK_OK;
    esk_es01_inflater_destroy(inflater);
    esk_buffer_fini(frame);
    *frame = plain;
    return is_good;
}

/* Decompresses each request and compresses the response from fake_answer_well. */
static void serve_gzip(struct fake_broker *, int fd, unsigned) {
    struct esk_es01_frame head;
    struct esk_buffer frame;
    struct esk_buffer compressed;
    struct esk_es01_deflater *deflater = esk_es01_deflater_create();
    esk_buffer_init(&frame);
    esk_buffer_init(&compressed);
    bool goes_on = fake_welcome(fd, ESK_ES01_FEATURE_GZIP);
    while (goes_on && fake_frame(fd, &head, &frame)) {
        int pair[2];
        goes_on = unpack(&frame) && socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0;
        if (goes_on) {
            struct esk_es01_frame inner;
            goes_on =
                fake_answer_well(pair[0], &head, &frame) && fake_frame(pair[1], &inner, &frame);
            compressed.size = 0;
            esk_es01_deflate(deflater, fake_payload(&frame), &compressed);
            goes_on = goes_on && fake_answer(fd, inner.request_id, inner.opcode,
                                             esk_buffer_slice(&compressed));
            close(pair[0]);
            close(pair[1]);
        }
    }
    esk_es01_deflater_destroy(deflater);
    esk_buffer_fini(&frame);
    esk_buffer_fini(&compressed);
}

static void gzip_goes_both_ways(void **) {
    struct fake_broker broker;
    struct seen seen = {0};
    fake_broker_start(&broker, serve_gzip, nullptr);
    struct esk_client_options options = fake_options(&broker);
    options.gzip = true;
    struct esk_pipeline *pipeline = open_pipeline(&options);
    ping(pipeline, 77, &seen);
    assert_int_equal(produce_one(pipeline, ESK_CLIENT_SEQUENCE_NONE, &seen), ESK_CLIENT_OK);
    assert_int_equal(esk_pipeline_consume(pipeline, "t", 0, 9, 10, 100, see, &seen, nullptr),
                     ESK_CLIENT_OK);
    assert_int_equal(esk_pipeline_flush(pipeline, WAIT_MS), ESK_CLIENT_OK);
    assert_int_equal(seen.count, 3);
    assert_int_equal(seen.numbers[0], 77);
    assert_int_equal(seen.numbers[1], 0);
    assert_int_equal(seen.numbers[2], 9);
    esk_pipeline_close(pipeline);
    fake_broker_stop(&broker);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(answers_come_in_order_and_the_bound_holds),
        cmocka_unit_test(callbacks_may_submit),
        cmocka_unit_test(the_descriptor_signals_when_to_process),
        cmocka_unit_test(closing_fails_the_requests_in_flight),
        cmocka_unit_test(a_lost_connection_fails_only_possibly_written_produces),
        cmocka_unit_test(a_connection_that_ends_while_it_is_idle_is_no_loss),
        cmocka_unit_test(sequences_of_the_program_are_sent_again),
        cmocka_unit_test(invalid_responses_close_the_connection),
        cmocka_unit_test(an_answer_over_the_limit_is_not_waited_for),
        cmocka_unit_test(gzip_goes_both_ways),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
