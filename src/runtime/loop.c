/* SPDX-License-Identifier: Apache-2.0 */
/* The event loop, built directly on epoll. Small requests wake a loop once or twice each, so an
 * iteration normally makes only one system call of its own, epoll_wait.
 *
 * A sender wakes the loop if `sleeping` is set. The loop sets `sleeping` before its last check of
 * the mailbox, and the sender reads `sleeping` after its push, so at least one of them sees the
 * other's write. Whoever clears the flag must get the mails run, usually by a write to an eventfd.
 * The loop's eventfds are edge-triggered, so each write raises an event and the loop never has to
 * read them.
 *
 * Waking a thread takes longer than most mails, and a request changes its shard several times. So a
 * loop with little to do defers the wake-up of one other loop. If it then runs out of work, its
 * thread borrows the sleeping loop, and runs one iteration of it without the I/O callbacks. If the
 * thread stays busy or has a second mail for that loop, it wakes the loop after all, so that both
 * work in parallel. A thread holds a loop's mutex while it runs that loop, and never waits for the
 * mutex in order to borrow.
 */
#include "runtime/loop.h"

#include "base/align.h"
#include "base/assert.h"
#include "base/list.h"
#include "base/map.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "runtime/aio.h"
#include "runtime/long_turn_private.h"
#include "runtime/mailbox_private.h"
#include "runtime/poll.h"
#include "runtime/runtime_private.h"

#include <errno.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

/* The most mails and timers per iteration. At 4 µs each, either limit amounts to half of the 2 ms
 * that an iteration may take. */
#define MAILS_PER_ITERATION 256
#define TIMERS_PER_ITERATION 256
#define CLOCK_EVERY 16 /* The number of mails or timers between two reads of the clock. */
/* The most events per iteration. This is more than an iteration can serve, so a backlog of clients
 * waits in the connection layer and does not delay the events of peers and of the disk. */
#define EVENTS_PER_ITERATION 512
/* An iteration runs this many rounds of mails, and further rounds only in its first nanoseconds. */
#define ROUNDS_MIN 2
#define FURTHER_ROUNDS_NS 100000
/* Reading the thread's CPU time is a system call, so the loop works this long between two reads. */
#define CPU_CLOCK_EVERY_NS 250000
/* A wake-up is deferred only in the first nanoseconds of an iteration, and at most until their end
 * or that of the callback which then runs. */
#define DEFERRAL_NS 100000

/* A FIFO queue of mails. `last` points to the link at which the next mail is appended. */
struct queue {
    struct esk_mail *first;
    struct esk_mail **last;
    size_t count;
};

struct runtime_loop {
    struct esk_loop loop;
    int epoll_fd;
    struct esk_poll wake;      /* The eventfd that senders of mails signal. */
    struct esk_poll completed; /* The eventfd that AIO completions signal. */
    struct eski_aio aio;
    /* The started polls by id. A borrower may stop a poll whose event the loop has collected. */
    struct esk_u64_map polls;
    uint64_t last_poll_id;
    struct epoll_event events[EVENTS_PER_ITERATION];
    int event_count; /* The size of `events` while the I/O callbacks run, and otherwise 0. */
    struct queue after_polls;
    struct queue ready; /* Mails that have arrived, in the order in which they will run. */
    /* Mails that the loop posted to itself. They run after the mails found at the next check of the
     * mailbox. */
    struct queue own;
    struct esk_deadlines deadlines;
    uint64_t now_ns;          /* The cached time of this iteration; 0 if not read yet. */
    uint64_t asleep_until_ms; /* When the thread's sleep ends by itself. */
    struct esk_counter iteration_max_ns;
    struct esk_counter iteration_recent_max_ns;
    struct eski_turn turn;
    struct esk_mail stop;
    bool is_stopping;
    pthread_t thread;
    pthread_mutex_t mutex; /* The loop's thread releases it only while it sleeps. */
    char name[16];
    /* Senders access these members, so they have their own cache line. */
    alignas(64) struct eski_mailbox mailbox;
    atomic_bool sleeping;
};

/* The state of a thread that runs loops. */
struct loop_thread {
    struct runtime_loop *running;  /* The thread's own loop or a borrowed one; nullptr if none. */
    struct runtime_loop *deferred; /* The loop whose wake-up is deferred, or nullptr. */
    uint64_t deferred_until_ns;
    uint64_t cpu_ns;        /* The thread's CPU time when it was last read. */
    uint64_t unmeasured_ns; /* The elapsed time of all iterations since then. */
};
static thread_local struct loop_thread this_thread;

static struct runtime_loop *runtime_loop(const struct esk_loop *loop) {
    return (struct runtime_loop *)(uintptr_t)loop;
}

static void queue_append(struct queue *queue, struct esk_mail *first, struct esk_mail *last) {
    if (first) {
        *queue->last = first;
        queue->last = &last->next;
    }
    for (const struct esk_mail *mail = first; mail; mail = mail->next) {
        queue->count++;
    }
}

static void queue_move(struct queue *to, struct queue *from) {
    if (from->first) {
        *to->last = from->first;
        to->last = from->last;
        to->count += from->count;
        from->count = 0;
        from->first = nullptr;
        from->last = &from->first;
    }
}

/* Removes and returns the first mail. The queue must not be empty. */
static struct esk_mail *queue_take(struct queue *queue) {
    struct esk_mail *mail = queue->first;
    queue->first = mail->next;
    queue->count--;
    /* Posting a mail that is already queued overwrites its link, so the count no longer matches. */
    ESK_ASSERT((queue->first == nullptr) == (queue->count == 0));
    if (!queue->first) {
        queue->last = &queue->first;
    }
    return mail;
}

static bool is_current(const struct esk_executor *executor) {
    return eski_current_executor == executor;
}

static void wake(struct runtime_loop *l) {
    if (atomic_exchange(&l->sleeping, false)) {
        (void)eventfd_write(l->wake.fd, 1);
    }
}

static void wake_deferred(void) {
    if (this_thread.deferred != nullptr) {
        wake(this_thread.deferred);
        this_thread.deferred = nullptr;
    }
}

static void wake_if_overdue(void) {
    if (this_thread.deferred != nullptr && eski_monotonic_ns() >= this_thread.deferred_until_ns) {
        wake_deferred();
    }
}

static void wake_or_defer(struct runtime_loop *l) {
    if (this_thread.running != nullptr && this_thread.deferred == nullptr) {
        this_thread.deferred = l;
        this_thread.deferred_until_ns = this_thread.running->now_ns + DEFERRAL_NS;
        wake_if_overdue();
    } else if (this_thread.deferred == l) {
        wake_deferred();
    } else {
        wake(l);
    }
}

static void post(struct esk_executor *to, struct esk_mail *mail) {
    struct runtime_loop *l = (struct runtime_loop *)to;
    if (is_current(to)) {
        ESK_ASSERT(l->own.last != &mail->next); /* The mail would be linked to itself. */
        mail->next = nullptr;
        queue_append(&l->own, mail, mail);
        return;
    }
    eski_mailbox_push(&l->mailbox, mail);
    if (atomic_load(&l->sleeping)) {
        wake_or_defer(l);
    }
}

static uint64_t now_ns(struct esk_loop *loop) {
    struct runtime_loop *l = runtime_loop(loop);
    if (l->now_ns == 0) {
        l->now_ns = eski_monotonic_ns();
    }
    return l->now_ns;
}

bool esk_loop_should_yield(struct esk_loop *loop) {
    wake_if_overdue();
    return eski_monotonic_ns() - now_ns(loop) > ESK_LOOP_ITERATION_NS;
}

static void timer_start(struct esk_loop *loop, struct esk_timer *timer, uint64_t due_ns) {
    struct runtime_loop *l = runtime_loop(loop);
    esk_deadlines_push(&l->deadlines, &timer->deadline, due_ns);
}

static void timer_stop(struct esk_loop *loop, struct esk_timer *timer) {
    esk_deadlines_remove(&runtime_loop(loop)->deadlines, &timer->deadline);
}

static void begin_callback(struct runtime_loop *l, uintptr_t function) {
    wake_if_overdue();
    eski_turn_enter(&l->turn, function);
}

/* Returns whether the loop must stop running mails or timers after `done` of them. */
static bool over_budget(struct runtime_loop *l, unsigned done, unsigned most) {
    return done >= most || (done % CLOCK_EVERY == 0 && esk_loop_should_yield(&l->loop));
}

/* Returns when the first timer is due, or UINT64_MAX if there is no timer. Due times are rounded up
 * to the millisecond, so that timers share iterations. */
static uint64_t first_due_ms(struct runtime_loop *l) {
    const struct esk_deadline *first = esk_deadlines_min(&l->deadlines);
    return first ? first->due_ns / ESK_NS_PER_MS + (first->due_ns % ESK_NS_PER_MS != 0)
                 : UINT64_MAX;
}

/* Returns the whole milliseconds until the first timer is due, or -1 if there is no timer. */
static int timeout_ms(struct runtime_loop *l, uint64_t now) {
    uint64_t due_ms = first_due_ms(l);
    if (due_ms == UINT64_MAX) {
        return -1;
    }
    uint64_t now_ms = now / ESK_NS_PER_MS;
    uint64_t left_ms = due_ms > now_ms ? due_ms - now_ms : 0;
    return left_ms < INT_MAX ? (int)left_ms : INT_MAX;
}

/* Runs the due timers, and returns the time after them. Timers that are left over run in the next
 * iteration. */
static uint64_t run_timers(struct runtime_loop *l) {
    uint64_t now = eski_monotonic_ns();
    if (timeout_ms(l, now) != 0) {
        return now;
    }
    l->now_ns = now;
    unsigned done = 0;
    struct esk_deadline *due;
    while ((due = esk_deadlines_pop(&l->deadlines, now))) {
        struct esk_timer *timer = ESK_CONTAINER(due, struct esk_timer, deadline);
        begin_callback(l, (uintptr_t)timer->run);
        timer->run(timer);
        if (over_budget(l, ++done, TIMERS_PER_ITERATION)) {
            break;
        }
    }
    return eski_monotonic_ns();
}

static uint64_t cpu_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (uint64_t)now.tv_sec * ESK_NS_PER_S + (uint64_t)now.tv_nsec;
}

/* Records the CPU time of an iteration. The elapsed time is an upper bound for it, and so is the
 * CPU time since the last read of that clock. The lower bound is too high only if the thread was
 * preempted, and then by no more than the short iterations since that read. */
static void measure_iteration(struct runtime_loop *l, uint64_t elapsed_ns) {
    uint64_t iteration = elapsed_ns;
    this_thread.unmeasured_ns += elapsed_ns;
    if (this_thread.unmeasured_ns >= CPU_CLOCK_EVERY_NS) {
        uint64_t now = cpu_ns();
        iteration = ESK_MIN(now - this_thread.cpu_ns, iteration);
        this_thread.cpu_ns = now;
        this_thread.unmeasured_ns = 0;
    }
    if (iteration > esk_counter_get(&l->iteration_max_ns)) {
        esk_counter_set(&l->iteration_max_ns, iteration);
    }
    if (iteration > esk_counter_get(&l->iteration_recent_max_ns)) {
        esk_counter_set(&l->iteration_recent_max_ns, iteration);
    }
    eski_turn_end(&l->turn, l->name, iteration);
}

int esk_poll_start(struct esk_loop *loop, struct esk_poll *poll, int fd, uint32_t events) {
    ESK_ASSERT(events != 0);
    ESK_ASSERT(poll->events == 0 || poll->fd == fd);
    struct runtime_loop *l = runtime_loop(loop);
    const bool is_new = poll->events == 0;
    poll->id = is_new ? ++l->last_poll_id : poll->id;
    struct epoll_event event = {.events = events, .data.u64 = poll->id};
    if (events != poll->events &&
        epoll_ctl(l->epoll_fd, is_new ? EPOLL_CTL_ADD : EPOLL_CTL_MOD, fd, &event) != 0) {
        return errno;
    }
    if (is_new) {
        esk_u64_map_put(&l->polls, poll->id, poll);
    }
    poll->fd = fd;
    poll->events = events;
    return 0;
}

void esk_poll_stop(struct esk_loop *loop, struct esk_poll *poll) {
    struct runtime_loop *l = runtime_loop(loop);
    if (poll->events == 0) {
        return;
    }
    (void)epoll_ctl(l->epoll_fd, EPOLL_CTL_DEL, poll->fd, nullptr);
    poll->events = 0;
    esk_u64_map_remove(&l->polls, poll->id);
}

void esk_loop_post_after_polls(struct esk_loop *loop, struct esk_mail *mail) {
    struct runtime_loop *l = runtime_loop(loop);
    ESK_ASSERT(l->event_count > 0);
    mail->next = nullptr;
    queue_append(&l->after_polls, mail, mail);
}

/* A wake-up only has to end the wait, because every iteration checks the mailbox. */
static void on_wake(struct esk_poll *, uint32_t) {
}

static void on_completed(struct esk_poll *poll, uint32_t) {
    eski_aio_reap(&ESK_CONTAINER(poll, struct runtime_loop, completed)->aio);
}

static bool has_mails(const struct runtime_loop *l) {
    return l->ready.first || l->own.first || !eski_mailbox_empty(&l->mailbox);
}

/* Collects the events. If there is no other work, sleeps until an event, a mail or a timer. */
static void await_events(struct runtime_loop *l, uint64_t now) {
    int wait_ms = has_mails(l) || this_thread.deferred ? 0 : timeout_ms(l, now);
    if (wait_ms != 0) {
        atomic_store(&l->sleeping, true);
        wait_ms = eski_mailbox_empty(&l->mailbox) ? wait_ms : 0;
    }
    if (wait_ms != 0) {
        l->asleep_until_ms = first_due_ms(l);
        pthread_mutex_unlock(&l->mutex);
    }
    int count = epoll_wait(l->epoll_fd, l->events, EVENTS_PER_ITERATION, wait_ms);
    ESK_ASSERT(count >= 0 || errno == EINTR);
    if (wait_ms != 0) {
        pthread_mutex_lock(&l->mutex);
    }
    atomic_store_explicit(&l->sleeping, false, memory_order_relaxed);
    l->event_count = ESK_MAX(count, 0);
}

static void run_polls(struct runtime_loop *l) {
    for (int i = 0; i < l->event_count; i++) {
        struct esk_poll *poll = esk_u64_map_get(&l->polls, l->events[i].data.u64);
        if (poll) {
            begin_callback(l, (uintptr_t)poll->ready);
            poll->ready(poll, l->events[i].events);
        }
    }
    l->event_count = 0;
    while (l->after_polls.first) {
        struct esk_mail *mail = queue_take(&l->after_polls);
        begin_callback(l, (uintptr_t)mail->run);
        mail->run(mail);
    }
}

static void collect(struct runtime_loop *l) {
    struct esk_mail *last = nullptr;
    struct esk_mail *first = eski_mailbox_take(&l->mailbox, &last);
    queue_append(&l->ready, first, last);
    queue_move(&l->ready, &l->own);
}

/* Runs the mails in rounds: first those that have arrived, then those that they posted, and so on.
 * The short chain from a disk write to its responses thus needs only one iteration. Later mails
 * wait for the next iteration, so that I/O is not starved. */
static void run_mails(struct runtime_loop *l) {
    unsigned done = 0;
    for (int round = 0; round < ROUNDS_MIN || (l->own.first && !l->is_stopping &&
                                               eski_monotonic_ns() - l->now_ns < FURTHER_ROUNDS_NS);
         round++) {
        collect(l);
        while (l->ready.first) {
            struct esk_mail *mail = queue_take(&l->ready);
            begin_callback(l, (uintptr_t)mail->run);
            mail->run(mail);
            if (over_budget(l, ++done, MAILS_PER_ITERATION)) {
                return;
            }
        }
    }
}

/* Returns the time at which the iteration begins. */
static uint64_t begin_iteration(struct runtime_loop *l) {
    this_thread.running = l;
    eski_current_executor = &l->loop.executor;
    eski_turn_begin(&l->turn);
    return l->now_ns = eski_monotonic_ns();
}

/* Runs the mails and timers of the loop whose wake-up is deferred, if it still sleeps. Its own
 * thread takes over if work is left, or if it would sleep past a new timer. */
static void borrow_deferred(void) {
    struct runtime_loop *l = this_thread.deferred;
    this_thread.deferred = nullptr;
    if (!atomic_exchange(&l->sleeping, false)) {
        return;
    }
    if (pthread_mutex_trylock(&l->mutex) != 0) {
        (void)eventfd_write(l->wake.fd, 1);
        return;
    }
    const uint64_t started_ns = begin_iteration(l);
    run_mails(l);
    measure_iteration(l, run_timers(l) - started_ns);
    atomic_store(&l->sleeping, true);
    const bool needs_thread =
        has_mails(l) || l->is_stopping || first_due_ms(l) < l->asleep_until_ms;
    pthread_mutex_unlock(&l->mutex);
    if (needs_thread) {
        wake(l);
    }
}

static const struct esk_loop_ops loop_ops = {now_ns, timer_start, timer_stop};
static const struct esk_executor_ops executor_ops = {post, is_current};

static void on_stop(struct esk_mail *mail) {
    ESK_CONTAINER(mail, struct runtime_loop, stop)->is_stopping = true;
}

/* Creates an eventfd for `poll` to watch. Returns 0 or an errno value. */
static int open_eventfd(struct runtime_loop *l, struct esk_poll *poll) {
    poll->fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    return poll->fd < 0 ? errno : esk_poll_start(&l->loop, poll, poll->fd, EPOLLIN | EPOLLET);
}

/* Returns 0 or an errno value. Call close_descriptors in either case. */
static int open_descriptors(struct runtime_loop *l) {
    l->wake = (struct esk_poll){.ready = on_wake, .fd = -1};
    l->completed = (struct esk_poll){.ready = on_completed, .fd = -1};
    l->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    int failed = l->epoll_fd < 0 ? errno : open_eventfd(l, &l->wake);
    return failed ? failed : open_eventfd(l, &l->completed);
}

static void close_descriptors(const struct runtime_loop *l) {
    const int fds[] = {l->epoll_fd, l->wake.fd, l->completed.fd};
    for (size_t i = 0; i < countof(fds); i++) {
        if (fds[i] >= 0) {
            close(fds[i]);
        }
    }
}

static struct esk_loop *create(const char *name, struct esk_error *error) {
    size_t size = ESK_ALIGN_UP(sizeof(struct runtime_loop), 64);
    struct runtime_loop *l = aligned_alloc(64, size);
    ESK_ASSERT(l);
    memset(l, 0, size);
    esk_u64_map_init(&l->polls);
    int failed = open_descriptors(l);
    if (failed) {
        close_descriptors(l);
        esk_u64_map_fini(&l->polls);
        free(l);
        esk_error_set_errno(error, esk_err_from_errno(failed), failed,
                            "cannot open the event loop '%s'", name);
        return nullptr;
    }
    l->loop.executor.ops = &executor_ops;
    l->loop.ops = &loop_ops;
    l->ready.last = &l->ready.first;
    l->own.last = &l->own.first;
    l->after_polls.last = &l->after_polls.first;
    l->stop.run = on_stop;
    strncpy(l->name, name, sizeof(l->name) - 1);
    pthread_mutex_init(&l->mutex, nullptr);
    esk_deadlines_init(&l->deadlines);
    eski_aio_init(&l->aio, l->completed.fd);
    return &l->loop;
}

struct esk_loop *esk_loop_create(const char *name) {
    struct esk_error error;
    struct esk_loop *loop = create(name, &error);
    if (!loop) {
        esk_abort("esker: %s", error.text);
    }
    return loop;
}

void esk_loop_destroy(struct esk_loop *loop) {
    struct runtime_loop *l = runtime_loop(loop);
    eski_aio_fini(&l->aio);
    close_descriptors(l);
    esk_deadlines_fini(&l->deadlines);
    esk_u64_map_fini(&l->polls);
    pthread_mutex_destroy(&l->mutex);
    free(l);
}

void esk_loop_run(struct esk_loop *loop) {
    struct runtime_loop *l = runtime_loop(loop);
    const struct esk_executor *before = eski_current_executor;
    ESK_ASSERT(this_thread.running == nullptr);
    pthread_mutex_lock(&l->mutex);
    this_thread.cpu_ns = cpu_ns();
    l->is_stopping = false;
    uint64_t started_ns = begin_iteration(l);
    while (!l->is_stopping) {
        uint64_t now = run_timers(l);
        measure_iteration(l, now - started_ns);
        await_events(l, now);
        if (this_thread.deferred && l->event_count == 0 && !has_mails(l)) {
            borrow_deferred();
        }
        started_ns = begin_iteration(l);
        wake_if_overdue();
        run_polls(l);
        run_mails(l);
    }
    wake_deferred();
    pthread_mutex_unlock(&l->mutex);
    this_thread = (struct loop_thread){0};
    eski_current_executor = before;
}

static void *run_in_thread(void *context) {
    esk_loop_run(context);
    return nullptr;
}

static enum esk_err open_loop(struct esk_loop *loop, struct esk_error *error) {
    struct runtime_loop *l = runtime_loop(loop);
    return eski_thread_start(&l->thread, l->name, run_in_thread, loop, error);
}

void esk_loop_start(struct esk_loop *loop) {
    struct esk_error error;
    if (open_loop(loop, &error) != ESK_OK) {
        esk_abort("esker: %s", error.text);
    }
}

enum esk_err esk_loop_launch(const char *name, struct esk_loop **loop, struct esk_error *error) {
    *loop = create(name, error);
    enum esk_err err = *loop ? open_loop(*loop, error) : error->code;
    if (*loop && err != ESK_OK) {
        esk_loop_destroy(*loop);
        *loop = nullptr;
    }
    return err;
}

void esk_loop_join(struct esk_loop *loop) {
    pthread_join(runtime_loop(loop)->thread, nullptr);
}

void esk_loop_stop(struct esk_loop *loop) {
    esk_post(&loop->executor, &runtime_loop(loop)->stop);
}

uint64_t esk_loop_cpu_ns(struct esk_loop *loop) {
    clockid_t clock;
    struct timespec used = {0};
    if (pthread_getcpuclockid(runtime_loop(loop)->thread, &clock) == 0) {
        (void)clock_gettime(clock, &used);
    }
    return (uint64_t)used.tv_sec * ESK_NS_PER_S + (uint64_t)used.tv_nsec;
}

struct eski_turn *eski_loop_turn(struct esk_loop *loop) {
    return &runtime_loop(loop)->turn;
}

struct eski_aio *eski_loop_aio(struct esk_loop *loop) {
    return &runtime_loop(loop)->aio;
}

const struct esk_counter *esk_loop_iteration_max_ns(const struct esk_loop *loop) {
    return &runtime_loop(loop)->iteration_max_ns;
}

const struct esk_counter *esk_loop_iteration_recent_max_ns(const struct esk_loop *loop) {
    return &runtime_loop(loop)->iteration_recent_max_ns;
}

void esk_loop_iteration_reset(struct esk_loop *loop) {
    esk_counter_set(&runtime_loop(loop)->iteration_recent_max_ns, 0);
}
