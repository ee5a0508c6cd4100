/* SPDX-License-Identifier: Apache-2.0 */
/* Tests large bodies that must wait for memory. They are eventually admitted or refused, and never
 * get a TCP reset. */
#include "server/http/protocol/request.h"
#include "support/http/server_world.h"

/* Too large to parse in the loop, but small enough for the socket buffers. */
#define VALUE_BYTES 200000

static void send_large(int fd, size_t size) {
    char *value = esk_alloc(size + 1);
    memset(value, 'v', size);
    value[size] = '\0';
    char *body = esk_text_format("{\"records\":[{\"value\":\"%s\",\"partition\":0}]}", value);
    char *head = esk_text_format("POST /topics/orders/produce HTTP/1.1\r\nHost: a\r\n"
                                 "Connection: close\r\nContent-Length: %zu\r\n\r\n",
                                 strlen(body));
    send_text(fd, head);
    send_text(fd, body);
    free(value);
    free(body);
    free(head);
}

static void wait_for_reservation(bool is_there) {
    pthread_mutex_lock(&fake.mutex);
    while (!fake.reservation == is_there) {
        pthread_cond_wait(&fake.changed, &fake.mutex);
    }
    pthread_mutex_unlock(&fake.mutex);
}

static void hold_back(int kind, bool holds) {
    pthread_mutex_lock(&fake.mutex);
    fake.holds_back[kind] = holds;
    pthread_mutex_unlock(&fake.mutex);
}

/* Grants the waiting reservation, in its shard's loop. */
static void run_grant(struct esk_mail *mail) {
    pthread_mutex_lock(&fake.mutex);
    struct esk_memory_reservation *reservation = fake.reservation;
    struct esk_broker_shard *shard = fake.claimed_at;
    fake.reservation = nullptr;
    pthread_mutex_unlock(&fake.mutex);
    reservation->is_granted = esk_broker_memory_acquire(shard, reservation->bytes);
    reservation->granted(reservation);
    free(mail);
}

static void grant(void) {
    struct esk_mail *mail = esk_alloc_zeroed(1, sizeof *mail);
    mail->run = run_grant;
    esk_post(&fake.claimed_at->loop->executor, mail);
}

static void expect_answer(int fd, const char *part) {
    char *got = read_all(fd);
    if (!strstr(got, part)) {
        print_error("wanted %s\ngot %s\n", part, got);
        fail();
    }
    free(got);
}

static void a_body_and_its_parser_wait_for_memory(void **) {
    start(0);
    for (int kind = 0; kind < ESK_MEMORY_KINDS; kind++) {
        hold_back(kind, true);
        int fd = dial();
        send_large(fd, VALUE_BYTES);
        wait_for_reservation(true);
        expect("GET", "/healthz", "", 200, nullptr); /* Other requests do not wait. */
        hold_back(kind, false);
        grant();
        expect_answer(fd, "HTTP/1.1 200 ");
    }
    stop();
}

static void a_reservation_wait_times_out(void **) {
    start(2000); /* The same timeout applies to building and sending the body. */
    for (int kind = 0; kind < ESK_MEMORY_KINDS; kind++) {
        hold_back(kind, true);
        int fd = dial();
        /* The server discards the rest of the body, so there is no reset. */
        send_large(fd, 20 * VALUE_BYTES);
        char *got = read_all(fd);
        assert_non_null(strstr(got, "HTTP/1.1 503 "));
        assert_non_null(strstr(got, "Retry-After: 1\r\n"));
        free(got);
        hold_back(kind, false);
    }
    stop();
}

/* Lets at least `ms` pass, while other requests are served. */
static void pass_ms(uint64_t ms) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    uint64_t end_ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000 + ms;
    do {
        expect("GET", "/healthz", "", 200, nullptr);
        clock_gettime(CLOCK_MONOTONIC, &now);
    } while ((uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000 < end_ms);
}

/* The body is chunked, so that part of it arrives before it needs a reservation. */
static void queue_time_does_not_count_against_the_body_timeout(void **) {
    enum { FIRST = 12000, SECOND = 5000, LINE_MS = 6000 };
    start(LINE_MS);
    hold_back(ESK_MEMORY_BODY, true);
    int fd = dial();
    char *value = esk_alloc(FIRST + 1);
    memset(value, 'v', FIRST);
    value[FIRST] = '\0';
    char *first = esk_text_format("POST /topics/orders/produce HTTP/1.1\r\nHost: a\r\n"
                                  "Connection: close\r\nTransfer-Encoding: chunked\r\n\r\n"
                                  "1d\r\n{\"records\":[{\"partition\":0,\"v\r\n"
                                  "7\r\nalue\":\"\r\n%x\r\n%s\r\n",
                                  (unsigned)FIRST, value);
    send_text(fd, first);
    expect("GET", "/healthz", "", 200, nullptr);
    char *second = esk_text_format("%x\r\n%.*s\r\n", (unsigned)SECOND, (int)SECOND, value);
    send_text(fd, second);
    wait_for_reservation(true);
    /* Longer than a body with a reservation may take. */
    pass_ms(LINE_MS / 3 + (FIRST + SECOND) / 16 + 300);
    hold_back(ESK_MEMORY_BODY, false);
    grant();
    pass_ms(400); /* A deadline fires at most 250 ms late. */
    send_text(fd, "4\r\n\"}]}\r\n0\r\n\r\n");
    expect_answer(fd, "HTTP/1.1 200 ");
    free(value);
    free(first);
    free(second);
    stop();
}

/* Sends more of the body in pieces, and returns whether a response arrives meanwhile. */
static bool is_answered_within(int fd, int pieces, uint64_t apart_ms) {
    static const char piece[ESK_REQUEST_PACE_BYTES];
    char first;
    for (int i = 0; i < pieces; i++) {
        send_all(fd, piece, sizeof piece);
        pass_ms(apart_ms);
        if (recv(fd, &first, 1, MSG_DONTWAIT | MSG_PEEK) > 0) {
            return true;
        }
    }
    return false;
}

static void a_slow_body_times_out_when_others_wait_for_memory(void **) {
    enum { BODY_MS = 6000, APART_MS = BODY_MS / 12 }; /* 8 KiB/s */
    start(BODY_MS);
    int slow = dial();
    send_text(slow, "POST /topics HTTP/1.1\r\nHost: a\r\nContent-Length: 9000000\r\n\r\n");
    assert_false(is_answered_within(slow, 10, APART_MS));
    hold_back(ESK_MEMORY_BODY, true);
    int waiting[SHARDS];
    for (int i = 0; i < SHARDS; i++) { /* Each shard has its own reservation queue. */
        waiting[i] = dial();
        send_large(waiting[i], VALUE_BYTES);
    }
    assert_true(is_answered_within(slow, 3, APART_MS));
    expect_answer(slow, "HTTP/1.1 408 ");
    for (int i = 0; i < SHARDS; i++) {
        close(waiting[i]);
    }
    stop();
}

static void a_disconnect_cancels_the_reservation(void **) {
    start(0);
    for (int kind = 0; kind < ESK_MEMORY_KINDS; kind++) {
        hold_back(kind, true);
        int fd = dial();
        send_large(fd, VALUE_BYTES);
        wait_for_reservation(true);
        struct linger reset = {1, 0};
        setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
        close(fd);
        wait_for_reservation(false);
        hold_back(kind, false);
    }
    stop();
}

static void a_stop_answers_waiting_requests(void **) {
    start(0);
    hold_back(ESK_MEMORY_BODY, true);
    int fd = dial();
    send_large(fd, VALUE_BYTES);
    wait_for_reservation(true);
    stop();
    assert_null(fake.reservation);
    char *got = read_all(fd); /* Empty if the server's stop reset the connection. */
    assert_true(*got == '\0' || strstr(got, "HTTP/1.1 503 "));
    free(got);
}

static void input_that_cannot_be_kept_is_answered(void **) {
    start(0);
    int fd = dial();
    __atomic_store_n(&fake.refuses_memory, true, __ATOMIC_SEQ_CST);
    send_text(fd, "GET /healthz HTTP/1.1\r\nHo"); /* An incomplete request head. */
    expect_answer(fd, "HTTP/1.1 503 ");
    __atomic_store_n(&fake.refuses_memory, false, __ATOMIC_SEQ_CST);
    expect("GET", "/healthz", "", 200, nullptr);
    stop();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_body_and_its_parser_wait_for_memory),
        cmocka_unit_test(a_reservation_wait_times_out),
        cmocka_unit_test(queue_time_does_not_count_against_the_body_timeout),
        cmocka_unit_test(a_slow_body_times_out_when_others_wait_for_memory),
        cmocka_unit_test(a_disconnect_cancels_the_reservation),
        cmocka_unit_test(a_stop_answers_waiting_requests),
        cmocka_unit_test(input_that_cannot_be_kept_is_answered),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
