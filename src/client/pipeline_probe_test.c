/* SPDX-License-Identifier: Apache-2.0 */
/* Each case makes the probe's next step due, instead of waiting for it. */
#include "client/pipeline_private.h"
#include "support/client/fake_server.h"

#include <setjmp.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define NO_ANSWER (-1)

struct fixture {
    struct fake_broker first, second;
    struct esk_pipeline *pipeline;
    int read_code, write_code;
};

static void note_code(void *context, const struct esk_pipeline_answer *answer) {
    *(int *)context = (int)answer->code;
}

/* Sends a read and a write without sequences to the first of two servers. */
static void start(struct fixture *fixture, fake_serve *first, fake_serve *second) {
    char list[80];
    fake_broker_start(&fixture->first, first, nullptr);
    fake_broker_start(&fixture->second, second, nullptr);
    snprintf(list, sizeof list, "%s,%s", fixture->first.address, fixture->second.address);
    struct esk_client_options options = fake_options(&fixture->first);
    const struct esk_client_record record = {
        .value = "v", .value_size = 1, .sequence = ESK_CLIENT_SEQUENCE_NONE};
    options.address = list;
    options.prefers_first_address = true;
    fixture->read_code = fixture->write_code = NO_ANSWER;
    assert_int_equal(esk_pipeline_open(&options, &fixture->pipeline, nullptr), ESK_CLIENT_OK);
    assert_int_equal(esk_pipeline_consume(fixture->pipeline, "t", 0, 0, 1, 100, note_code,
                                          &fixture->read_code, nullptr),
                     ESK_CLIENT_OK);
    assert_int_equal(esk_pipeline_produce(fixture->pipeline, "t", &record, 1, note_code,
                                          &fixture->write_code, nullptr),
                     ESK_CLIENT_OK);
    (void)esk_pipeline_process(fixture->pipeline);
}

static void take_steps(struct fixture *fixture, int count) {
    while (count-- > 0) {
        fixture->pipeline->probe.due_ns = 0;
        (void)esk_pipeline_process(fixture->pipeline);
    }
}

static void await_sign_of_life(struct fixture *fixture) {
    while (fixture->pipeline->probe.step > ESKI_PROBE_WAITING) {
        fixture->pipeline->probe.due_ns = UINT64_MAX;
        assert_int_equal(esk_pipeline_wait(fixture->pipeline, 5), 0);
    }
}

static void finish(struct fixture *fixture, int read_code, int write_code) {
    assert_int_equal(fixture->read_code, read_code);
    assert_int_equal(fixture->write_code, write_code);
    esk_pipeline_close(fixture->pipeline);
    fake_broker_stop(&fixture->first);
    fake_broker_stop(&fixture->second);
}

static void ignore_input(int fd) {
    for (char byte; fake_read(fd, &byte, 1);) {
    }
}

static void serve_nothing(struct fake_broker *, int fd, unsigned number) {
    if (number == 0 && fake_welcome(fd, 0)) {
        ignore_input(fd);
    }
}

static bool take_pings(struct fake_broker *, int fd, const struct esk_es01_frame *head,
                       const struct esk_buffer *frame) {
    return head->opcode != ESK_ES01_PING || fake_answer_well(fd, head, frame);
}

static void serve_pings(struct fake_broker *broker, int fd, unsigned) {
    fake_serve_each(broker, fd, take_pings);
}

static void serve_two_hellos(struct fake_broker *broker, int fd, unsigned number) {
    if (number == 0 && fake_welcome(fd, 0)) {
        int second = accept(broker->listener, nullptr, nullptr);
        (void)fake_welcome(second, 0);
        ignore_input(fd);
        close(second);
    }
}

static void a_silent_server_is_left_and_only_safe_requests_are_repeated(void **) {
    struct fixture fixture;
    start(&fixture, serve_nothing, fake_serve_well);
    take_steps(&fixture, 3);
    assert_int_equal(esk_pipeline_flush(fixture.pipeline, 60000), ESK_CLIENT_OK);
    finish(&fixture, ESK_CLIENT_OK, ESK_CLIENT_LOST);
}

static void a_server_that_answers_pings_keeps_its_requests(void **) {
    struct fixture fixture;
    start(&fixture, serve_pings, fake_serve_well);
    for (int i = 0; i < 4; i++) {
        take_steps(&fixture, 1);
        await_sign_of_life(&fixture);
    }
    finish(&fixture, NO_ANSWER, NO_ANSWER);
}

static void a_server_that_answers_only_a_new_connection_keeps_its_requests(void **) {
    struct fixture fixture;
    start(&fixture, serve_two_hellos, fake_serve_well);
    take_steps(&fixture, 2);
    await_sign_of_life(&fixture);
    finish(&fixture, NO_ANSWER, NO_ANSWER);
}

static void a_silent_server_is_kept_while_all_are_silent(void **) {
    struct fixture fixture;
    start(&fixture, serve_nothing, nullptr);
    take_steps(&fixture, 6);
    finish(&fixture, NO_ANSWER, NO_ANSWER);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_silent_server_is_left_and_only_safe_requests_are_repeated),
        cmocka_unit_test(a_server_that_answers_pings_keeps_its_requests),
        cmocka_unit_test(a_server_that_answers_only_a_new_connection_keeps_its_requests),
        cmocka_unit_test(a_silent_server_is_kept_while_all_are_silent),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
