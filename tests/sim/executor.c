/* SPDX-License-Identifier: Apache-2.0 */
/* Simulates loops and workers. A thread of an executor runs one mail at a time, chosen at random
 * among those that have arrived. The mails of one sender keep their order, and a mail that an
 * executor posts to itself runs after all mails that were already queued. */
#include "world_private.h"

#include "base/assert.h"
#include "base/list.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "base/time_units.h"

#include <stdlib.h>

static struct sim_executor *of(const struct esk_executor *executor) {
    return (struct sim_executor *)(uintptr_t)executor;
}

void simi_executor_wake(struct sim_executor *executor) {
    struct sim_world *world = executor->world;
    for (size_t i = 0; i < world->thread_count; i++) {
        struct sim_thread *thread = world->threads[i];
        if (thread->executor == executor && thread->is_idle) {
            thread->is_idle = false;
            thread->due_ns = 0;
        }
    }
}

static bool is_current(const struct esk_executor *executor) {
    const struct sim_thread *thread = of(executor)->world->current;
    return thread && thread->executor == of(executor);
}

/* Returns whether `earlier` happened before `later`, by their vector clocks. */
static bool is_known(const struct simi_post *earlier, const struct simi_post *later) {
    size_t place = earlier->sender % SIMI_CLOCK_SLOTS;
    return later->clock.posts[place] >= earlier->clock.posts[place];
}

static void learn(struct simi_clock *clock, const struct simi_clock *other) {
    for (size_t i = 0; i < SIMI_CLOCK_SLOTS; i++) {
        clock->posts[i] = ESK_MAX(other->posts[i], clock->posts[i]);
    }
}

static void post(struct esk_executor *to, struct esk_mail *mail) {
    struct sim_executor *executor = of(to);
    struct sim_world *world = executor->world;
    simi_point(world);
    for (size_t i = 0; i < executor->post_count; i++) {
        ESK_ASSERT(executor->posts[i].mail !=
                   mail); /* A mail is not posted again before it runs. */
    }
    if (executor->post_count == executor->post_capacity) {
        executor->post_capacity = executor->post_capacity * 2 + 16;
        executor->posts =
            esk_realloc(executor->posts, executor->post_capacity * sizeof(struct simi_post));
    }
    struct simi_post *made = &executor->posts[executor->post_count++];
    *made = (struct simi_post){.mail = mail, .own = is_current(to)};
    if (world->current) {
        made->sender = world->current->id;
        world->current->clock.posts[made->sender % SIMI_CLOCK_SLOTS]++;
        made->clock = world->current->clock;
    }
    simi_executor_wake(executor);
}

/* Picks a random mail, but never ahead of a mail that happened before it. */
static size_t pick(struct sim_executor *executor) {
    struct sim_world *world = executor->world;
    if (executor->post_count == 1 || sim_one_in(&world->random, 4)) {
        return 0;
    }
    size_t wanted = (size_t)sim_below(&world->random, executor->post_count);
    if (executor->posts[wanted].own) {
        return 0;
    }
    size_t index = 0;
    while (index < wanted && (executor->posts[index].own ||
                              !is_known(&executor->posts[index], &executor->posts[wanted]))) {
        index++;
    }
    world->counts[SIM_COUNT_MAIL_OVERTOOK] += index > 0;
    return index;
}

static void run_mail(struct sim_executor *executor, struct sim_thread *thread) {
    size_t index = pick(executor);
    struct esk_mail *mail = executor->posts[index].mail;
    learn(&thread->clock, &executor->posts[index].clock);
    sim_trace(executor->world, "mail", executor->name, executor->posts[index].sender, index);
    executor->post_count--;
    memmove(&executor->posts[index], &executor->posts[index + 1],
            (executor->post_count - index) * sizeof(struct simi_post));
    mail->run(mail);
}

/* --- timers --- */

static struct sim_executor *of_loop(struct esk_loop *loop) {
    return of(&loop->executor);
}

static uint64_t next_timer_ns(const struct sim_executor *executor) {
    const struct esk_deadline *first = esk_deadlines_min(&executor->timers);
    return first ? first->due_ns : UINT64_MAX;
}

/* Updates an idle loop's wake-up time, since the network sets timers from outside the loop. */
static void review_idle(struct sim_executor *executor) {
    if (executor->own->is_idle) {
        executor->own->due_ns = next_timer_ns(executor);
    }
}

static void timer_stop(struct esk_loop *loop, struct esk_timer *timer) {
    esk_deadlines_remove(&of_loop(loop)->timers, &timer->deadline);
    review_idle(of_loop(loop));
}

static void timer_start(struct esk_loop *loop, struct esk_timer *timer, uint64_t due_ns) {
    esk_deadlines_push(&of_loop(loop)->timers, &timer->deadline, due_ns);
    review_idle(of_loop(loop));
}

/* Runs the due timers. A timer that another timer starts waits for the next iteration. */
static void run_timers(struct sim_executor *executor) {
    struct esk_deadline *deadline;
    size_t most = executor->timers.count;
    while (most-- && (deadline = esk_deadlines_pop(&executor->timers, executor->iteration_ns))) {
        struct esk_timer *timer = ESK_CONTAINER(deadline, struct esk_timer, deadline);
        sim_trace(executor->world, "timer", executor->name, deadline->due_ns, 0);
        timer->run(timer);
    }
}

static uint64_t now_ns(struct esk_loop *loop) {
    return of_loop(loop)->iteration_ns;
}

/* --- threads --- */

static void loop_main(void *argument) {
    struct sim_executor *executor = argument;
    struct sim_world *world = executor->world;
    struct sim_thread *thread = world->current;
    for (;;) {
        executor->iteration_ns = world->now_ns;
        uint64_t mails = sim_between(&world->random, 1, 4);
        while (mails-- && executor->post_count) {
            run_mail(executor, thread);
            simi_point(world);
        }
        run_timers(executor);
        if (executor->post_count == 0 && next_timer_ns(executor) > world->now_ns) {
            simi_idle(world, next_timer_ns(executor));
        } else {
            sim_coroutine_yield();
        }
    }
}

static void worker_main(void *argument) {
    struct sim_executor *executor = argument;
    struct sim_world *world = executor->world;
    struct sim_thread *thread = world->current;
    for (;;) {
        if (executor->post_count) {
            run_mail(executor, thread);
            simi_point(world);
        } else if (executor->stopping) {
            executor->threads--;
            return;
        } else {
            simi_idle(world, UINT64_MAX);
        }
    }
}

static const struct esk_executor_ops executor_ops = {post, is_current};
static const struct esk_loop_ops loop_ops = {now_ns, timer_start, timer_stop};

static struct sim_executor *executor_create(struct sim_world *world, const char *name) {
    struct sim_executor *executor = esk_alloc_zeroed(1, sizeof(*executor));
    executor->loop = (struct esk_loop){{&executor_ops}, &loop_ops};
    executor->world = world;
    esk_deadlines_init(&executor->timers);
    executor->name = esk_text_copy(name);
    if (world->executor_count == world->executor_capacity) {
        world->executor_capacity = world->executor_capacity * 2 + 8;
        world->executors =
            esk_realloc(world->executors, world->executor_capacity * sizeof(struct sim_executor *));
    }
    world->executors[world->executor_count++] = executor;
    return executor;
}

struct esk_loop *sim_loop_create(struct sim_world *world, const char *name) {
    struct sim_executor *executor = executor_create(world, name);
    executor->is_loop = true;
    executor->iteration_ns = world->now_ns;
    executor->own = simi_thread_create(world, executor, executor->name, loop_main, executor);
    return &executor->loop;
}

struct esk_executor *simi_worker_create(struct esk_platform *platform, const char *name,
                                        unsigned threads) {
    struct sim_world *world = (struct sim_world *)platform;
    struct sim_executor *executor = executor_create(world, name);
    executor->threads = threads;
    for (unsigned i = 0; i < threads; i++) {
        simi_thread_create(world, executor, executor->name, worker_main, executor);
    }
    return &executor->loop.executor;
}

void simi_executor_free(struct sim_executor *executor) {
    free(executor->name);
    free(executor->posts);
    esk_deadlines_fini(&executor->timers);
    free(executor);
}

/* Blocks the caller by polling, which is acceptable because it only happens during a stop. */
void simi_worker_destroy(struct esk_platform *platform, struct esk_executor *worker) {
    struct sim_world *world = (struct sim_world *)platform;
    struct sim_executor *executor = of(worker);
    ESK_ASSERT(!is_current(worker));
    executor->stopping = true;
    simi_executor_wake(executor);
    while (executor->threads) {
        if (world->current) {
            simi_sleep(world, 10 * ESK_NS_PER_US);
            continue;
        }
        ESK_ASSERT(sim_world_run(world, nullptr, nullptr) == SIM_IDLE);
    }
    for (size_t i = 0; i < world->executor_count; i++) {
        if (world->executors[i] == executor) {
            memmove(&world->executors[i], &world->executors[i + 1],
                    (--world->executor_count - i) * sizeof(struct sim_executor *));
            break;
        }
    }
    simi_executor_free(executor);
}
