/* SPDX-License-Identifier: Apache-2.0 */
/* The simulated platform: one virtual clock, one disk, and the loops and workers of one process at
 * a time, all run by one scheduler from one seed. Implements platform/{platform,executor,file}.h.
 *
 * Each thread is a coroutine. At every platform call, it may be preempted or the process may crash.
 * After a crash no thread is resumed, and the next process starts on what is left of the disk. Disk
 * calls take virtual time. The clock advances in small steps while a thread can run, and otherwise
 * jumps to the next deadline.
 *
 * Call sim_world_init once. Then, for each process, call sim_loop_create and sim_thread_start,
 * sim_world_run, and sim_world_end. */
#pragma once

#include "image.h"
#include "platform/platform.h"

/* The faults that can be injected at the Nth call of a kind. */
enum sim_fault {
    SIM_FAULT_READ,
    SIM_FAULT_WRITE,
    SIM_FAULT_WRITE_NO_SPACE,
    SIM_FAULT_WRITE_SHORT,
    SIM_FAULT_SYNC,
    SIM_FAULT_SYNC_NO_SPACE,
    SIM_FAULT_WRITE_BACK,
    SIM_FAULT_FOLDER,
    SIM_FAULT_STALL,
    SIM_FAULT_CLOCK_STEP,
    SIM_FAULT_DISK_FULL,  /* Another program takes all but a few pages. */
    SIM_FAULT_DISK_ROOM,  /* That program frees its pages. */
    SIM_FAULT_DESCRIPTOR, /* No descriptor is available for a file or folder. */
    SIM_FAULT_COUNT,
};

/* Counts of the simulator's own events in a run. */
enum sim_count {
    SIM_COUNT_FAULTS, /* The first of SIM_FAULT_COUNT counts, one for each kind of fault. */
    SIM_COUNT_POWER_LOSS = SIM_COUNT_FAULTS + SIM_FAULT_COUNT,
    SIM_COUNT_PROCESS_DEATH,
    SIM_COUNT_CLEAN_STOP,
    SIM_COUNT_TORN,
    SIM_COUNT_ERROR_REPORTED,   /* A sync reported a failed write-back. */
    SIM_COUNT_ERROR_UNREPORTED, /* A sync succeeded because that failure was already reported. */
    SIM_COUNT_MAIL_OVERTOOK,    /* A mail ran before one that was posted earlier. */
    SIM_COUNT_NO_ROOM,
    SIM_COUNT_COUNT,
};

struct sim_executor;
struct sim_thread;
struct sim_file;

struct sim_world {
    struct esk_platform platform;
    struct sim_disk disk;
    struct sim_random random; /* Chooses which thread runs and how long calls take. */
    struct sim_random bytes;  /* Supplies the process's random bytes. */
    uint64_t now_ns;
    int64_t wall_ms;                  /* The wall clock time when now_ns is 0. */
    bool direct_refused;              /* The file system does not support O_DIRECT. */
    bool segments_short;              /* Half of the writes to segments fail with ENOSPC. */
    bool copies_on_write;             /* Overwriting a block needs free space too. */
    uint64_t faults[SIM_FAULT_COUNT]; /* Calls until each fault occurs; 0 means never. */
    unsigned counts[SIM_COUNT_COUNT];

    struct sim_executor **executors;
    size_t executor_count, executor_capacity;
    struct sim_thread **threads, **runnable;
    size_t thread_count, thread_capacity;
    struct sim_thread *current;
    uint64_t loops_held_ns; /* The loops do not run until this time, as on an overloaded machine. */
    uint64_t disk_held_ns;  /* The device completes nothing until this time. */
    uint64_t flush_ns;      /* Added to each sync and each write to a file with ESK_FILE_DSYNC. */
    unsigned stalls;        /* The number of calls now delayed by SIM_FAULT_STALL. */
    struct sim_file *files; /* The open files. */
    uint64_t next_id;

    uint64_t points;   /* The number of platform calls so far. */
    uint64_t crash_at; /* The process crashes at this platform call; 0 means never. */
    bool crashed;
    const char *name;   /* Identifies one of several worlds in traces; otherwise nullptr. */
    uint64_t origin_ns; /* now_ns minus the time that all worlds share. */
    uint64_t hash;      /* A hash of all events. */
    bool trace;         /* Print every event. */
};

enum sim_outcome {
    SIM_DONE,    /* `until` returned true. */
    SIM_IDLE,    /* Nothing is left to do. */
    SIM_CRASHED, /* crash_at was reached. */
    SIM_STUCK,   /* The limit on scheduling steps was reached. */
};

void sim_world_init(struct sim_world *world, uint64_t seed, uint64_t disk_bytes);
/* Runs threads until `until`, which may be nullptr, returns true between two scheduling steps. */
enum sim_outcome sim_world_run(struct sim_world *world, bool (*until)(void *context),
                               void *context);
/* Runs one of several worlds until end_ns or until it is idle. Returns the time at which it is due
 * next, or UINT64_MAX if it waits for outside events. May set `crashed`. */
uint64_t sim_world_advance(struct sim_world *world, uint64_t end_ns);
/* Ends the process and advances the clock. With power_loss, unsynced data may be lost too. */
void sim_world_end(struct sim_world *world, bool power_loss);

/* Creates an event loop, whose thread runs until the process ends. */
struct esk_loop *sim_loop_create(struct sim_world *world, const char *name);
/* Starts a thread without an executor, which runs one function. */
void sim_thread_start(struct sim_world *world, const char *name, void (*run)(void *),
                      void *argument);

extern bool sim_hashes; /* If false, `hash` is not computed, which saves a tenth of the time. */

/* Adds an event to the hash, and prints it when tracing. `text` and `name` must not contain memory
 * addresses. */
void sim_trace(struct sim_world *world, const char *text, const char *name, uint64_t a, uint64_t b);
