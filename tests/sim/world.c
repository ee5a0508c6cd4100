/* SPDX-License-Identifier: Apache-2.0 */
/* The scheduler of the simulated threads. */
#include "world_private.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "base/time_units.h"

#include <stdlib.h>

#include <stdio.h>

#define PREEMPTED_ONE_IN 50
#define ITERATIONS_MAX 3000000 /* The limit for one process; a run needs a few thousand. */

bool sim_hashes = true;

void sim_world_init(struct sim_world *world, uint64_t seed, uint64_t disk_bytes) {
    *world = (struct sim_world){.platform = {.ops = &simi_platform_ops}};
    world->random = sim_random_seed(seed, 0);
    world->bytes = sim_random_seed(seed, 1);
    sim_disk_init(&world->disk, seed, disk_bytes / SIM_PAGE);
    world->wall_ms = 1700000000000 + (int64_t)sim_below(&world->random, 1000000000);
    world->now_ns = sim_between(&world->random, 1, 1000 * ESK_NS_PER_S);
    world->hash = seed;
}

void sim_trace(struct sim_world *world, const char *text, const char *name, uint64_t a,
               uint64_t b) {
    name = name ? name : "";
    if (sim_hashes) {
        uint64_t hash = sim_mix(world->hash ^ world->now_ns ^ esk_hash64(text, strlen(text)));
        world->hash = sim_mix(sim_mix(hash ^ esk_hash64(name, strlen(name)) ^ a) ^ b);
    }
    if (world->trace) {
        const struct sim_thread *thread = world->current;
        printf("%14.3f us %s %-14s %-18s %s %llu %llu\n",
               (double)(world->now_ns - world->origin_ns) / 1000.0, world->name ? world->name : "",
               thread ? thread->name : "-", text, name, (unsigned long long)a,
               (unsigned long long)b);
    }
}

bool simi_fault(struct sim_world *world, enum sim_fault fault) {
    if (world->faults[fault] == 0 || --world->faults[fault] > 0) {
        return false;
    }
    world->counts[(int)SIM_COUNT_FAULTS + fault]++;
    sim_trace(world, "FAULT", "", fault, 0);
    return true;
}

/* --- threads --- */

static void thread_main(void *argument) {
    struct sim_thread *thread = argument;
    thread->run(thread->argument);
}

struct sim_thread *simi_thread_create(struct sim_world *world, struct sim_executor *executor,
                                      const char *name, void (*run)(void *), void *argument) {
    struct sim_thread *thread = esk_alloc_zeroed(1, sizeof(*thread));
    thread->world = world;
    thread->executor = executor;
    thread->name = name;
    thread->id = ++world->next_id;
    thread->run = run;
    thread->argument = argument;
    sim_coroutine_start(&thread->coroutine, thread_main, thread);
    if (world->thread_count == world->thread_capacity) {
        world->thread_capacity = world->thread_capacity * 2 + 16;
        size_t bytes = world->thread_capacity * sizeof(struct sim_thread *);
        world->threads = esk_realloc(world->threads, bytes);
        world->runnable = esk_realloc(world->runnable, bytes);
    }
    world->threads[world->thread_count++] = thread;
    return thread;
}

void sim_thread_start(struct sim_world *world, const char *name, void (*run)(void *),
                      void *argument) {
    simi_thread_create(world, nullptr, name, run, argument);
}

static void thread_free(struct sim_thread *thread) {
    sim_coroutine_abandon(&thread->coroutine);
    free(thread);
}

void simi_point(struct sim_world *world) {
    if (!world->current) {
        return; /* A test is calling the disk from outside any simulated thread. */
    }
    world->points++;
    if (world->crash_at && world->points >= world->crash_at) {
        world->crashed = true;
        sim_coroutine_yield();
        ESK_ASSERT(false && "a thread of a dead process runs");
    }
    if (sim_one_in(&world->random, 3)) {
        sim_coroutine_yield();
    }
}

void simi_sleep(struct sim_world *world, uint64_t ns) {
    struct sim_thread *thread = world->current;
    if (!thread) {
        world->now_ns += ns;
        return;
    }
    thread->due_ns = world->now_ns + ns;
    sim_coroutine_yield();
}

void simi_idle(struct sim_world *world, uint64_t due_ns) {
    world->current->is_idle = true;
    world->current->due_ns = due_ns;
    sim_coroutine_yield();
}

/* --- the scheduler --- */

static bool held(const struct sim_world *world, const struct sim_thread *thread) {
    return world->now_ns < world->loops_held_ns && thread->executor && thread->executor->is_loop;
}

/* Lists the runnable threads and returns their number. Sets *next_ns to when the next other thread
 * is due. */
static size_t wake(struct sim_world *world, uint64_t *next_ns) {
    uint64_t now_ns = world->now_ns, first_ns = UINT64_MAX;
    size_t runnable = 0;
    for (size_t i = 0; i < world->thread_count; i++) {
        struct sim_thread *thread = world->threads[i];
        uint64_t due_ns = thread->due_ns;
        if (due_ns <= now_ns) {
            thread->due_ns = 0;
            thread->is_idle = false;
            if (!held(world, thread)) {
                world->runnable[runnable++] = thread;
            }
            due_ns = world->loops_held_ns;
        }
        first_ns = ESK_MIN(due_ns, first_ns);
    }
    *next_ns = first_ns;
    return runnable;
}

static void turn(struct sim_world *world, struct sim_thread *thread) {
    /* Another program takes the CPU for a while. */
    if (sim_one_in(&world->random, PREEMPTED_ONE_IN)) {
        thread->due_ns = world->now_ns + sim_scaled(&world->random, 5 * ESK_NS_PER_MS);
        return;
    }
    world->current = thread;
    sim_coroutine_resume(&thread->coroutine);
    world->current = nullptr;
    if (thread->coroutine.done) {
        size_t i = 0;
        while (world->threads[i] != thread) {
            i++;
        }
        memmove(&world->threads[i], &world->threads[i + 1],
                (--world->thread_count - i) * sizeof(struct sim_thread *));
        thread_free(thread);
    }
}

static void kernel(struct sim_world *world) {
    if (sim_one_in(&world->random, 16) &&
        sim_disk_background(&world->disk, simi_fault(world, SIM_FAULT_WRITE_BACK))) {
        sim_trace(world, "write-back failed", "", 0, 0);
    }
    if (sim_one_in(&world->random, 64) && simi_fault(world, SIM_FAULT_CLOCK_STEP)) {
        int64_t hour_ms = 3600000, step = (int64_t)sim_below(&world->random, 2 * hour_ms) - hour_ms;
        step *= sim_one_in(&world->random, 2) ? 100000 : 1; /* Up to eleven years. */
        world->wall_ms += step;
        sim_trace(world, "clock steps", "", (uint64_t)step, 0);
    }
    if (simi_fault(world, SIM_FAULT_DISK_FULL)) {
        uint64_t left = sim_below(&world->random, 4), room = sim_disk_room(&world->disk);
        world->disk.pages_foreign += room > left ? room - left : 0;
    }
    if (simi_fault(world, SIM_FAULT_DISK_ROOM)) {
        world->disk.pages_foreign = 0;
    }
}

/* Runs one thread until it yields. Returns false if no thread can run before *next_ns. */
static bool run_one(struct sim_world *world, uint64_t *next_ns) {
    kernel(world);
    if (sim_one_in(&world->random, 8)) {
        world->now_ns += sim_below(&world->random, 5 * ESK_NS_PER_US);
    }
    size_t runnable = wake(world, next_ns);
    if (runnable > 0) {
        turn(world, world->runnable[sim_below(&world->random, runnable)]);
    }
    return runnable > 0;
}

uint64_t sim_world_advance(struct sim_world *world, uint64_t end_ns) {
    uint64_t next_ns;
    while (world->now_ns < end_ns && !world->crashed) {
        if (!run_one(world, &next_ns)) {
            return next_ns;
        }
    }
    return world->now_ns;
}

enum sim_outcome sim_world_run(struct sim_world *world, bool (*until)(void *), void *context) {
    for (unsigned iterations = 0; iterations < ITERATIONS_MAX; iterations++) {
        if (until && until(context)) {
            return SIM_DONE;
        }
        uint64_t next_ns;
        if (!run_one(world, &next_ns)) {
            if (next_ns == UINT64_MAX) {
                return SIM_IDLE;
            }
            world->now_ns = next_ns;
        }
        if (world->crashed) {
            return SIM_CRASHED;
        }
    }
    return SIM_STUCK;
}

void sim_world_end(struct sim_world *world, bool power_loss) {
    ESK_ASSERT(!world->current);
    sim_trace(world, power_loss ? "POWER LOSS" : "PROCESS ENDS", "", world->points, 0);
    while (world->thread_count) {
        thread_free(world->threads[--world->thread_count]);
    }
    while (world->executor_count) {
        simi_executor_free(world->executors[--world->executor_count]);
    }
    simi_files_forget(world);
    world->disk.torn = 0;
    if (power_loss) {
        sim_disk_power_loss(&world->disk);
    } else {
        sim_disk_process_death(&world->disk);
    }
    world->counts[power_loss ? SIM_COUNT_POWER_LOSS : SIM_COUNT_PROCESS_DEATH]++;
    world->counts[SIM_COUNT_TORN] += world->disk.torn;
    world->now_ns += sim_scaled(&world->random, 3600 * ESK_NS_PER_S);
    world->disk.pages_foreign = 0;
    world->loops_held_ns = world->disk_held_ns = 0;
    world->stalls = 0;
    world->crashed = false;
    world->crash_at = 0;
    memset(world->faults, 0, sizeof(world->faults));
}
