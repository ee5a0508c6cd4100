/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the loop with real threads: the order of mails and timers, bounded iterations, wake-ups
 * under stress, and the iteration metric. A lost wake-up makes the test time out. */
#include "runtime/loop.h"

#include "base/assert.h"
#include "base/list.h"
#include "base/memory.h"
#include "runtime/platform.h"
#include "runtime/poll.h"
#include "runtime/runtime_private.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

/* The letters of the steps that have run, in order. */
static char trace[64];
static size_t traced;

struct step {
    struct esk_mail mail;
    struct esk_loop *loop;
    char letter;
    struct step *then; /* The step to post to the loop when this step runs. */
};

static void note(char letter) {
    trace[traced++] = letter;
    trace[traced] = '\0';
}

static void run_step(struct esk_mail *mail) {
    struct step *step = ESK_CONTAINER(mail, struct step, mail);
    assert_true(esk_executor_is_current(&step->loop->executor));
    note(step->letter);
    if (step->letter == '!') {
        esk_loop_stop(step->loop);
    }
    if (step->then) {
        esk_post(&step->loop->executor, &step->then->mail);
    }
}

static struct step make_step(struct esk_loop *loop, char letter, struct step *then) {
    return (struct step){{nullptr, run_step}, loop, letter, then};
}

static void mails_to_self_run_after_mails_that_have_arrived(void **) {
    traced = 0;
    struct esk_loop *loop = esk_loop_create("test");
    struct step end = make_step(loop, '!', nullptr);
    struct step second = make_step(loop, '2', &end);
    struct step first = make_step(loop, '1', &second);
    struct step a = make_step(loop, 'a', &first);
    struct step b = make_step(loop, 'b', nullptr);
    struct step c = make_step(loop, 'c', nullptr);
    esk_post(&loop->executor, &a.mail);
    esk_post(&loop->executor, &b.mail);
    esk_post(&loop->executor, &c.mail);
    esk_loop_run(loop);
    assert_string_equal(trace, "abc12!");
    esk_loop_destroy(loop);
}

/* Starts the poll on a new descriptor that stays readable. */
static void start_readable(struct esk_loop *loop, struct esk_poll *poll) {
    assert_int_equal(esk_poll_start(loop, poll, eventfd(1, 0), EPOLLIN), 0);
}

static void stop_readable(struct esk_loop *loop, struct esk_poll *poll) {
    esk_poll_stop(loop, poll);
    close(poll->fd);
}

struct io {
    struct esk_poll poll;
    struct step *steps; /* An array of two steps. */
    struct esk_mail *after_polls;
    struct esk_mail *foreign;
    struct esk_loop *loop;
};

static void *post_foreign(void *context) {
    struct io *io = context;
    esk_post(&io->loop->executor, io->foreign);
    return nullptr;
}

/* An I/O callback during which a mail from another thread arrives, after the callback has posted a
 * mail to its own loop. */
static void on_io(struct esk_poll *poll, uint32_t events) {
    struct io *io = ESK_CONTAINER(poll, struct io, poll);
    assert_int_equal(events, EPOLLIN);
    note('i');
    esk_post(&io->loop->executor, &io->steps[0].mail);
    pthread_t thread;
    assert_int_equal(eski_thread_start(&thread, "foreign", post_foreign, io, nullptr), ESK_OK);
    pthread_join(thread, nullptr);
    esk_loop_post_after_polls(io->loop, io->after_polls);
    note('o');
    stop_readable(io->loop, poll);
}

static void mails_run_after_the_io_callbacks_of_the_iteration(void **) {
    traced = 0;
    struct esk_loop *loop = esk_loop_create("test");
    struct step steps[] = {make_step(loop, 's', &steps[1]), make_step(loop, '!', nullptr)};
    struct step foreign = make_step(loop, 'f', nullptr);
    struct step after = make_step(loop, 'a', nullptr);
    struct io io = {{.ready = on_io}, steps, &after.mail, &foreign.mail, loop};
    start_readable(loop, &io.poll);
    esk_loop_run(loop);
    assert_string_equal(trace, "ioafs!");
    esk_loop_destroy(loop);
}

struct rival {
    struct esk_poll poll;
    struct esk_loop *loop;
    struct rival *other;
};

static void stop_both_rivals(struct esk_poll *poll, uint32_t) {
    struct rival *rival = ESK_CONTAINER(poll, struct rival, poll);
    note('r');
    stop_readable(rival->loop, &rival->poll);
    stop_readable(rival->loop, &rival->other->poll);
    esk_loop_stop(rival->loop);
}

static void a_stopped_poll_gets_no_event_that_was_already_collected(void **) {
    traced = 0;
    struct esk_loop *loop = esk_loop_create("test");
    struct rival rivals[] = {{{.ready = stop_both_rivals}, loop, &rivals[1]},
                             {{.ready = stop_both_rivals}, loop, &rivals[0]}};
    start_readable(loop, &rivals[0].poll);
    start_readable(loop, &rivals[1].poll);
    esk_loop_run(loop);
    assert_string_equal(trace, "r");
    esk_loop_destroy(loop);
}

struct endless {
    struct esk_mail mail;
    struct esk_timer timer;
    struct esk_loop *loop;
    unsigned runs;
    bool done;
};

static void run_endless(struct esk_mail *mail) {
    struct endless *endless = ESK_CONTAINER(mail, struct endless, mail);
    endless->runs++;
    if (!endless->done) {
        esk_post(&endless->loop->executor, mail);
    }
}

static void end_endless(struct esk_timer *timer) {
    struct endless *endless = ESK_CONTAINER(timer, struct endless, timer);
    if (endless->runs <= 1) { /* The timer was due before the loop began. */
        esk_timer_start(endless->loop, timer, eski_monotonic_ns() + 2000000);
        return;
    }
    endless->done = true;
    esk_loop_stop(endless->loop);
}

static void a_mail_that_posts_itself_for_ever_starves_nothing(void **) {
    struct esk_loop *loop = esk_loop_create("test");
    struct endless endless = {
        .mail = {nullptr, run_endless}, .timer.run = end_endless, .loop = loop};
    esk_post(&loop->executor, &endless.mail);
    esk_timer_start(loop, &endless.timer, eski_monotonic_ns() + 2000000);
    esk_loop_run(loop);
    assert_true(endless.runs > 1);
    esk_loop_destroy(loop);
}

static unsigned iterations;
static void count_iteration(struct esk_poll *, uint32_t) {
    iterations++;
}

static void an_iteration_runs_a_bounded_number_of_mails(void **) {
    enum { COUNT = 5000 };
    traced = 0;
    iterations = 0;
    struct esk_loop *loop = esk_loop_create("test");
    struct esk_poll counter = {.ready = count_iteration};
    start_readable(loop, &counter);
    struct endless *mails = esk_alloc_zeroed(COUNT, sizeof(*mails));
    for (size_t i = 0; i < COUNT; i++) {
        mails[i] = (struct endless){.mail = {nullptr, run_endless}, .done = true};
        esk_post(&loop->executor, &mails[i].mail);
    }
    struct step end = make_step(loop, '!', nullptr);
    esk_post(&loop->executor, &end.mail);
    esk_loop_run(loop);
    assert_true(iterations >= COUNT / 256);
    for (size_t i = 0; i < COUNT; i++) {
        assert_int_equal(mails[i].runs, 1);
    }
    stop_readable(loop, &counter);
    free(mails);
    esk_loop_destroy(loop);
}

struct alarm {
    struct esk_timer timer;
    struct esk_loop *loop;
    char letter;
    struct alarm *stops;
};

static void ring(struct esk_timer *timer) {
    struct alarm *alarm = ESK_CONTAINER(timer, struct alarm, timer);
    assert_true(esk_loop_now_ns(alarm->loop) >= timer->deadline.due_ns);
    note(alarm->letter);
    if (alarm->stops) {
        esk_timer_stop(alarm->loop, &alarm->stops->timer);
    }
    if (alarm->letter == '!') {
        esk_loop_stop(alarm->loop);
    }
}

static void timers_run_in_order_and_never_early(void **) {
    traced = 0;
    struct esk_loop *loop = esk_loop_create("test");
    struct alarm stopped = {{.run = ring}, loop, 'x', nullptr};
    struct alarm a = {{.run = ring}, loop, 'a', &stopped};
    struct alarm b = {{.run = ring}, loop, 'b', nullptr};
    struct alarm c = {{.run = ring}, loop, 'c', nullptr};
    struct alarm moved = {{.run = ring}, loop, 'm', nullptr};
    struct alarm end = {{.run = ring}, loop, '!', nullptr};
    uint64_t now = eski_monotonic_ns();
    esk_timer_start(loop, &moved.timer, now);
    esk_timer_start(loop, &end.timer, now + 7300000);
    esk_timer_start(loop, &c.timer, now + 3100000);
    esk_timer_start(loop, &a.timer, now + 1);
    esk_timer_start(loop, &b.timer, now + 1);
    esk_timer_start(loop, &stopped.timer, now + 2000000);
    esk_timer_start(loop, &moved.timer, now + 5000000);
    esk_loop_run(loop);
    assert_string_equal(trace, "abcm!");
    assert_true(eski_monotonic_ns() - now >= 7300000);
    esk_loop_destroy(loop);
}

static void spin_30_ms(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    int64_t until = now.tv_sec * 1000000000 + now.tv_nsec + 30000000;
    do {
        clock_gettime(clock, &now);
    } while (now.tv_sec * 1000000000 + now.tv_nsec < until);
}

struct busy_mail {
    struct esk_mail mail;
    struct alarm end; /* It stops the loop afterwards, since a last iteration is not measured. */
};

/* The loop records the smaller of its CPU time and its elapsed time, and the two clocks do not run
 * at exactly the same rate. */
static void burn(struct esk_mail *mail) {
    struct alarm *end = &ESK_CONTAINER(mail, struct busy_mail, mail)->end;
    spin_30_ms(CLOCK_THREAD_CPUTIME_ID);
    spin_30_ms(CLOCK_MONOTONIC);
    esk_timer_start(end->loop, &end->timer, eski_monotonic_ns());
}

static void an_iteration_is_measured_without_its_sleep(void **) {
    struct esk_loop *loop = esk_loop_create("test");
    struct alarm end = {{.run = ring}, loop, '!', nullptr};
    traced = 0;
    esk_timer_start(loop, &end.timer, eski_monotonic_ns() + 40000000);
    esk_loop_run(loop); /* The loop is idle for 40 ms. */
    assert_true(esk_counter_get(esk_loop_iteration_max_ns(loop)) < 30000000);
    struct busy_mail busy = {{nullptr, burn}, {{.run = ring}, loop, '!', nullptr}};
    esk_post(&loop->executor, &busy.mail);
    esk_loop_run(loop);
    assert_true(esk_counter_get(esk_loop_iteration_max_ns(loop)) >= 30000000);
    assert_true(esk_counter_get(esk_loop_iteration_recent_max_ns(loop)) >= 30000000);
    esk_loop_iteration_reset(loop);
    assert_int_equal(esk_counter_get(esk_loop_iteration_recent_max_ns(loop)), 0);
    esk_loop_destroy(loop);
}

/* A stress test. Each sender sends numbered mails alternately to two loops, which send them back.
 * The loops check that each sender's mails arrive in order. */
enum { SENDERS = 3, ROUNDS = 4000, WINDOW = 16 };

struct packet {
    struct esk_mail mail;
    struct sender *sender;
    uint64_t number;
    struct esk_loop *at;
};

struct sender {
    struct esk_executor *worker;
    struct esk_loop *loops[2];
    struct packet packets[2][WINDOW];
    uint64_t sent[2];
    uint64_t seen[2]; /* Indexed by the receiving loop. */
    uint64_t back;
    struct esk_mail start;
    atomic_bool *failed;
    atomic_uint *running;
    struct esk_loop *home;
};

static void send_next(struct sender *sender, struct packet *packet, unsigned which);

static void come_back(struct esk_mail *mail) {
    struct packet *packet = ESK_CONTAINER(mail, struct packet, mail);
    struct sender *sender = packet->sender;
    unsigned which = packet->at == sender->loops[1];
    sender->back++;
    if (sender->sent[which] < ROUNDS) {
        send_next(sender, packet, which);
    } else if (sender->back == 2 * ROUNDS && atomic_fetch_sub(sender->running, 1) == 1) {
        esk_loop_stop(sender->home);
    }
}

static void arrive(struct esk_mail *mail) {
    struct packet *packet = ESK_CONTAINER(mail, struct packet, mail);
    struct sender *sender = packet->sender;
    unsigned which = packet->at == sender->loops[1];
    if (packet->number != sender->seen[which]++) {
        atomic_store(sender->failed, true);
    }
    mail->run = come_back;
    esk_post(sender->worker, mail);
}

static void send_next(struct sender *sender, struct packet *packet, unsigned which) {
    packet->mail.run = arrive;
    packet->number = sender->sent[which]++;
    packet->sender = sender;
    packet->at = sender->loops[which];
    esk_post(&packet->at->executor, &packet->mail);
}

static void start_sending(struct esk_mail *mail) {
    struct sender *sender = ESK_CONTAINER(mail, struct sender, start);
    for (unsigned which = 0; which < 2; which++) {
        for (unsigned i = 0; i < WINDOW; i++) {
            send_next(sender, &sender->packets[which][i], which);
        }
    }
}

static void mails_of_a_sender_keep_their_order_under_load(void **) {
    struct esk_platform *platform = esk_runtime_platform_create();
    struct esk_loop *home = esk_loop_create("home");
    struct esk_loop *loops[2] = {esk_loop_create("one"), esk_loop_create("two")};
    struct sender *senders = esk_alloc_zeroed(SENDERS, sizeof(*senders));
    atomic_bool failed = false;
    atomic_uint running = SENDERS;
    for (unsigned i = 0; i < SENDERS; i++) {
        struct sender *sender = &senders[i];
        sender->worker = esk_worker_create(platform, "sender", 1);
        sender->loops[0] = loops[0];
        sender->loops[1] = loops[1];
        sender->start.run = start_sending;
        sender->failed = &failed;
        sender->running = &running;
        sender->home = home;
        esk_post(sender->worker, &sender->start);
    }
    esk_loop_start(loops[0]);
    esk_loop_start(loops[1]);
    esk_loop_run(home);
    for (unsigned i = 0; i < SENDERS; i++) {
        esk_worker_destroy(platform, senders[i].worker);
    }
    for (unsigned i = 0; i < 2; i++) {
        esk_loop_stop(loops[i]);
        esk_loop_join(loops[i]);
    }
    for (unsigned i = 0; i < 2; i++) {
        esk_loop_destroy(loops[i]);
    }
    esk_loop_destroy(home);
    assert_false(atomic_load(&failed));
    for (unsigned i = 0; i < SENDERS; i++) {
        assert_int_equal(senders[i].seen[0], ROUNDS);
        assert_int_equal(senders[i].seen[1], ROUNDS);
    }
    free(senders);
    esk_runtime_platform_destroy(platform);
}

/* A single mail bounces between two loops, so each hop reaches a loop that is about to sleep. */
struct ball {
    struct esk_mail mail;
    struct esk_loop *sides[2];
    struct esk_loop *home;
    unsigned hops;
};

static void hop(struct esk_mail *mail) {
    struct ball *ball = ESK_CONTAINER(mail, struct ball, mail);
    if (ball->hops++ == 20000) {
        esk_loop_stop(ball->home);
        return;
    }
    esk_post(&ball->sides[ball->hops % 2]->executor, mail);
}

static void no_wake_up_is_lost(void **) {
    struct esk_loop *sides[2] = {esk_loop_create("left"), esk_loop_create("right")};
    struct ball ball = {
        .mail = {nullptr, hop}, .sides = {sides[0], sides[1]}, .home = esk_loop_create("home")};
    esk_loop_start(sides[0]);
    esk_loop_start(sides[1]);
    esk_post(&sides[0]->executor, &ball.mail);
    esk_loop_run(ball.home);
    assert_int_equal(ball.hops, 20001);
    for (unsigned i = 0; i < 2; i++) {
        esk_loop_stop(sides[i]);
        esk_loop_join(sides[i]);
    }
    for (unsigned i = 0; i < 2; i++) {
        esk_loop_destroy(sides[i]);
    }
    esk_loop_destroy(ball.home);
}

#define ASSERTION_EXIT 42

static void exit_on_assertion(const char *, size_t) {
    _exit(ASSERTION_EXIT);
}

/* Posts the steps that `order` names by index, and stops the loop after them. */
struct poster {
    struct esk_mail mail;
    struct step steps[3];
    const char *order;
};

static void post_in_order(struct esk_mail *mail) {
    struct poster *poster = ESK_CONTAINER(mail, struct poster, mail);
    struct esk_loop *loop = poster->steps[0].loop;
    for (const char *at = poster->order; *at != '\0'; at++) {
        esk_post(&loop->executor, &poster->steps[*at - '0'].mail);
    }
    esk_loop_stop(loop);
}

/* Returns the exit code of a child process that posts mails from inside or outside the loop. */
static int exit_code_after_posting(const char *order, bool from_inside) {
    pid_t child = fork();
    if (child == 0) {
        struct esk_loop *loop = esk_loop_create("test");
        const struct step step = make_step(loop, 'a', nullptr);
        struct poster poster = {{nullptr, post_in_order}, {step, step, step}, order};
        esk_abort_writer = exit_on_assertion;
        traced = 0;
        if (from_inside) {
            esk_post(&loop->executor, &poster.mail);
        } else {
            post_in_order(&poster.mail);
        }
        esk_loop_run(loop);
        _exit(0);
    }
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static void a_mail_that_is_posted_twice_fails_an_assertion(void **) {
    for (int from_inside = 0; from_inside < 2; from_inside++) {
        assert_int_equal(exit_code_after_posting("012", from_inside), 0);
        assert_int_equal(exit_code_after_posting("0120", from_inside), ASSERTION_EXIT);
        assert_int_equal(exit_code_after_posting("0121", from_inside), ASSERTION_EXIT);
        assert_int_equal(exit_code_after_posting("0122", from_inside), ASSERTION_EXIT);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(mails_to_self_run_after_mails_that_have_arrived),
        cmocka_unit_test(mails_run_after_the_io_callbacks_of_the_iteration),
        cmocka_unit_test(a_stopped_poll_gets_no_event_that_was_already_collected),
        cmocka_unit_test(a_mail_that_posts_itself_for_ever_starves_nothing),
        cmocka_unit_test(an_iteration_runs_a_bounded_number_of_mails),
        cmocka_unit_test(timers_run_in_order_and_never_early),
        cmocka_unit_test(an_iteration_is_measured_without_its_sleep),
        cmocka_unit_test(mails_of_a_sender_keep_their_order_under_load),
        cmocka_unit_test(no_wake_up_is_lost),
        cmocka_unit_test(a_mail_that_is_posted_twice_fails_an_assertion),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
