/* SPDX-License-Identifier: Apache-2.0 */
/* The executors, timers and clocks that the test platform adds to the fake disk. */
#include "support/platform/fake_platform.h"

#include "base/list.h"
#include "base/min_max.h"
#include "base/time_units.h"

static void post(struct esk_executor *to, struct esk_mail *mail) {
    struct executor *executor = (struct executor *)to;
    mail->next = nullptr;
    *executor->end = mail;
    executor->end = &mail->next;
}

static bool is_current(const struct esk_executor *) {
    return true;
}

static struct fake_platform *platform_of(struct esk_loop *loop) {
    return ((struct executor *)loop)->fake;
}

static uint64_t loop_now(struct esk_loop *loop) {
    return platform_of(loop)->now_ns;
}

static void start_timer(struct esk_loop *loop, struct esk_timer *timer, uint64_t due_ns) {
    esk_deadlines_push(&platform_of(loop)->timers, &timer->deadline, due_ns);
}

static void stop_timer(struct esk_loop *loop, struct esk_timer *timer) {
    esk_deadlines_remove(&platform_of(loop)->timers, &timer->deadline);
}

static const struct esk_executor_ops executor_ops = {post, is_current};
static const struct esk_loop_ops loop_ops = {loop_now, start_timer, stop_timer};

void executor_clear(struct executor *executor) {
    executor->first = nullptr;
    executor->end = &executor->first;
}

static void executor_init(struct executor *executor, struct fake_platform *fake) {
    *executor = (struct executor){.loop = {{&executor_ops}, &loop_ops}, .fake = fake};
    executor_clear(executor);
}

struct executor *fake_add_worker(struct fake_platform *fake) {
    ESK_ASSERT(fake->worker_count < FAKE_WORKERS_MAX);
    struct executor *worker = &fake->workers[fake->worker_count++];
    executor_init(worker, fake);
    return worker;
}

static struct esk_executor *create_worker(struct esk_platform *platform, const char *,
                                          unsigned threads) {
    struct executor *worker = fake_add_worker((struct fake_platform *)platform);
    worker->threads = threads;
    return &worker->loop.executor;
}

static void destroy_worker(struct esk_platform *, struct esk_executor *worker) {
    ESK_ASSERT(((struct executor *)worker)->first == nullptr);
}

static uint64_t monotonic_ns(struct esk_platform *platform) {
    return ((struct fake_platform *)platform)->now_ns;
}

int64_t fake_wall_ms(const struct fake_platform *fake) {
    return FAKE_WALL_MS + (int64_t)(fake->now_ns / ESK_NS_PER_MS) + fake->wall_ahead_ms;
}

static int64_t wall_ms(struct esk_platform *platform) {
    return fake_wall_ms((struct fake_platform *)platform);
}

void fake_platform_init(struct fake_platform *fake) {
    memset(fake, 0, sizeof(*fake));
    fake_disk_init(&fake->disk);
    fake->ops = *fake->disk.platform.ops;
    fake->ops.monotonic_ns = monotonic_ns;
    fake->ops.wall_ms = wall_ms;
    fake->ops.worker_create = create_worker;
    fake->ops.worker_destroy = destroy_worker;
    fake->disk.platform.ops = &fake->ops;
    executor_init(&fake->loop, fake);
    esk_deadlines_init(&fake->timers);
    fake->now_ns = 1000000000;
}

void fake_platform_fini(struct fake_platform *fake) {
    esk_deadlines_fini(&fake->timers);
    fake_disk_fini(&fake->disk);
}

void fake_kill(struct fake_platform *fake) {
    struct esk_deadline *due;
    while ((due = esk_deadlines_min(&fake->timers)) != nullptr) {
        esk_deadlines_remove(&fake->timers, due);
    }
    executor_clear(&fake->loop);
    fake->worker_count = 0;
}

bool run_one(struct executor *executor) {
    struct esk_mail *mail = executor->first;
    if (mail == nullptr) {
        return false;
    }
    executor->first = mail->next;
    if (executor->first == nullptr) {
        executor->end = &executor->first;
    }
    mail->run(mail);
    return true;
}

void fake_run_loop(struct fake_platform *fake) {
    while (run_one(&fake->loop)) {
    }
}

void fake_run_all(struct fake_platform *fake) {
    bool ran = true;
    while (ran) {
        ran = run_one(&fake->loop);
        for (unsigned i = 0; i < fake->worker_count; i++) {
            ran |= run_one(&fake->workers[i]);
        }
    }
}

void fake_advance(struct fake_platform *fake, uint64_t ns) {
    uint64_t until = fake->now_ns + ns;
    struct esk_deadline *due;
    fake_run_all(fake);
    while ((due = esk_deadlines_min(&fake->timers)) != nullptr && due->due_ns <= until) {
        fake->now_ns = ESK_MAX(due->due_ns, fake->now_ns);
        esk_deadlines_remove(&fake->timers, due);
        struct esk_timer *timer = ESK_CONTAINER(due, struct esk_timer, deadline);
        timer->run(timer);
        fake_run_all(fake);
    }
    fake->now_ns = ESK_MAX(until, fake->now_ns);
}
