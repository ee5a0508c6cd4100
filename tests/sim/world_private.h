/* SPDX-License-Identifier: Apache-2.0 */
/* Definitions that world.c, executor.c and files.c share. */
#pragma once

#include "base/deadlines.h"
#include "coroutine.h"
#include "world.h"

/* A vector clock: for each thread, the number of its posts that happened before. If there are more
 * threads than slots, they share slots, which rules out some legal reorderings. */
#define SIMI_CLOCK_SLOTS 64
struct simi_clock {
    uint32_t posts[SIMI_CLOCK_SLOTS];
};

struct sim_thread {
    uint64_t due_ns; /* When the thread can run; 0 if it is runnable regardless of its timers. */
    bool is_idle;    /* The thread waits for a mail or a timer of its executor. */
    const void *condition; /* The condition variable for which the thread waits, or nullptr. */
    struct sim_world *world;
    struct sim_executor *executor; /* nullptr for a thread from sim_thread_start. */
    const char *name;
    uint64_t id;
    struct simi_clock clock;
    void (*run)(void *argument);
    void *argument;
    struct sim_coroutine coroutine;
};

struct simi_post {
    struct esk_mail *mail;
    uint64_t sender;         /* The sending thread's id; 0 for a post from outside. */
    bool own;                /* The sender is a thread of the receiving executor. */
    struct simi_clock clock; /* The sender's clock, including this post. */
};

struct sim_executor {
    struct esk_loop loop; /* A worker uses only loop.executor. */
    struct sim_world *world;
    char *name;
    bool is_loop;
    bool stopping;
    unsigned threads;        /* The number of live threads. */
    struct sim_thread *own;  /* A loop's thread. */
    struct simi_post *posts; /* In order of posting. */
    size_t post_count, post_capacity;
    struct esk_deadlines timers;
    uint64_t iteration_ns; /* For a loop, the time of its current iteration. */
};

/* world.c */
/* Marks a platform call, at which the process may crash or another thread may run first. */
void simi_point(struct sim_world *world);
void simi_sleep(struct sim_world *world, uint64_t ns);
/* Sleeps until due_ns or until simi_executor_wake. */
void simi_idle(struct sim_world *world, uint64_t due_ns);
struct sim_thread *simi_thread_create(struct sim_world *world, struct sim_executor *executor,
                                      const char *name, void (*run)(void *), void *argument);
bool simi_fault(struct sim_world *world, enum sim_fault fault);

/* executor.c */
void simi_executor_wake(struct sim_executor *executor);
void simi_executor_free(struct sim_executor *executor);
struct esk_executor *simi_worker_create(struct esk_platform *platform, const char *name,
                                        unsigned threads);
void simi_worker_destroy(struct esk_platform *platform, struct esk_executor *worker);

/* files.c */
void simi_take_time(struct sim_world *world); /* Sleeps for the latency of a disk operation. */
void simi_begin(struct sim_world *world, const char *what, const char *path, uint64_t a,
                uint64_t b);
enum esk_err simi_fail(struct esk_error *error, int number, const char *what, const char *path);
/* Starts writing back a file's dirty pages. With a `failure`, some of them (at least one, if there
 * are any) become clean in the cache but stay stale on the device. */
void simi_sync_begin(struct sim_world *world, struct sim_inode *inode, enum esk_err failure);
/* `size` is the file's size when the sync began. */
void simi_sync_end(struct sim_inode *inode, uint64_t size);
enum esk_err simi_sync_fault(struct sim_world *world);
enum esk_err simi_file_open(struct esk_platform *platform, const char *path, unsigned flags,
                            struct esk_file **result, struct esk_error *error);
/* Returns the inode of a simulated file, or of a wrapper around one. */
struct sim_inode *simi_file_inode(const struct esk_file *file);
void simi_files_forget(struct sim_world *world);

/* folders.c */
static inline struct sim_world *simi_world_of(struct esk_platform *platform) {
    return (struct sim_world *)platform;
}
/* Links the first component of `name` in `folder` to the inode, or removes it if the inode is
 * nullptr. */
void simi_assign(struct sim_world *world, struct sim_inode *folder, const char *name,
                 struct sim_inode *inode);
extern const struct esk_platform_ops simi_platform_ops;
