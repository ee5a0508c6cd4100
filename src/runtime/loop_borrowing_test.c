/* SPDX-License-Identifier: Apache-2.0 */
/* Tests a thread that runs a sleeping loop in place of that loop's own thread (loop.c). Whether it
 * does depends on the scheduler, so each test repeats its visit until that has happened often. A
 * lost wake-up makes the test time out. */
#include "runtime/loop.h"

#include "base/assert.h"
#include "base/time_units.h"
#include "runtime/poll.h"
#include "runtime/runtime_private.h"

#include <setjmp.h>
#include <stdarg.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <cmocka.h>

enum { BORROWED_VISITS = 20 };

/* The loop `home` runs on the test's thread, and sends one mail at a time to the loop `other`. */
static struct trial {
    struct esk_loop *home, *other;
    pthread_t home_thread;
    void (*visit)(void); /* Runs in `other`, and leads to a call of end_visit there. */
    bool keeps_home_busy;
    unsigned visits, borrowed_visits, steps;
    struct esk_mail mail, busy_mail;
    struct esk_timer pause, timer;
    struct esk_poll poll;
} trial;

static void on_visit(struct esk_mail *) {
    ESK_ASSERT(esk_executor_is_current(&trial.other->executor));
    trial.borrowed_visits += pthread_equal(pthread_self(), trial.home_thread) != 0;
    trial.visit();
}

static void begin_visit(struct esk_timer *) {
    trial.mail.run = on_visit;
    esk_post(&trial.other->executor, &trial.mail);
}

/* The pause lets the other loop fall asleep. */
static void on_return(struct esk_mail *) {
    ESK_ASSERT(esk_executor_is_current(&trial.home->executor));
    trial.visits++;
    if ((trial.keeps_home_busy ? trial.visits : trial.borrowed_visits) == BORROWED_VISITS) {
        esk_loop_stop(trial.home);
    } else {
        esk_timer_start(trial.home, &trial.pause, esk_loop_now_ns(trial.home) + ESK_NS_PER_MS);
    }
}

static void end_visit(void) {
    trial.mail.run = on_return;
    esk_post(&trial.home->executor, &trial.mail);
}

static void keep_busy(struct esk_mail *mail) {
    esk_post(&trial.home->executor, mail);
}

static void run_trial(void (*visit)(void), bool keeps_home_busy) {
    trial = (struct trial){.home = esk_loop_create("home"),
                           .other = esk_loop_create("other"),
                           .home_thread = pthread_self(),
                           .visit = visit,
                           .keeps_home_busy = keeps_home_busy,
                           .busy_mail.run = keep_busy,
                           .pause.run = begin_visit};
    if (keeps_home_busy) {
        keep_busy(&trial.busy_mail);
    }
    esk_timer_start(trial.home, &trial.pause, 0);
    esk_loop_start(trial.other);
    esk_loop_run(trial.home);
    esk_loop_stop(trial.other);
    esk_loop_join(trial.other);
    esk_loop_destroy(trial.other);
    esk_loop_destroy(trial.home);
}

static void a_busy_thread_wakes_the_other_loop_instead_of_running_it(void **) {
    run_trial(end_visit, true);
    assert_int_equal(trial.borrowed_visits, 0);
}

static void on_timer(struct esk_timer *) {
    trial.steps++;
    end_visit();
}

static void start_timer(void) {
    trial.timer.run = on_timer;
    esk_timer_start(trial.other, &trial.timer, esk_loop_now_ns(trial.other) + 2 * ESK_NS_PER_MS);
}

static void a_timer_that_a_borrower_starts_ends_the_loop_s_sleep(void **) {
    run_trial(start_timer, false);
    assert_int_equal(trial.steps, trial.visits);
}

enum { CHAIN_LENGTH = 2000 }; /* More mails than one iteration runs. */

static void continue_chain(struct esk_mail *mail) {
    if (++trial.steps % CHAIN_LENGTH == 0) {
        end_visit();
    } else {
        esk_post(&trial.other->executor, mail);
    }
}

static void start_chain(void) {
    trial.mail.run = continue_chain;
    continue_chain(&trial.mail);
}

static void a_borrowed_loop_s_own_thread_runs_the_mails_that_are_left(void **) {
    run_trial(start_chain, false);
    assert_int_equal(trial.steps, trial.visits * CHAIN_LENGTH);
}

static void count_event(struct esk_poll *, uint32_t) {
    trial.steps++;
}

/* The loop's own thread collects the first descriptor's event while the visit goes on. The poll
 * then watches a descriptor that has no event. */
static void reuse_poll(void) {
    if (trial.poll.events != 0) {
        (void)eventfd_write(trial.poll.fd, 1);
        eski_pause(ESK_NS_PER_MS);
        esk_poll_stop(trial.other, &trial.poll);
        close(trial.poll.fd);
    }
    trial.poll.ready = count_event;
    ESK_ASSERT(esk_poll_start(trial.other, &trial.poll, eventfd(0, 0), EPOLLIN) == 0);
    end_visit();
}

static void a_poll_that_a_borrower_stops_gets_no_event_that_was_collected(void **) {
    run_trial(reuse_poll, false);
    close(trial.poll.fd);
    assert_int_equal(trial.steps, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_busy_thread_wakes_the_other_loop_instead_of_running_it),
        cmocka_unit_test(a_timer_that_a_borrower_starts_ends_the_loop_s_sleep),
        cmocka_unit_test(a_borrowed_loop_s_own_thread_runs_the_mails_that_are_left),
        cmocka_unit_test(a_poll_that_a_borrower_stops_gets_no_event_that_was_collected),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
