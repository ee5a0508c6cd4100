/* SPDX-License-Identifier: Apache-2.0 */
/* The progress of the process's start, which the program reports in its log and to systemd
 * (esker/watch.h). The starting thread names its step. The file layer and the object store count
 * their work, so a new kind of recovery shows progress without calls of its own. The state is
 * global, because a process starts only once. Any thread may call these functions, and none
 * blocks. */
#pragma once

#include <stdint.h>

struct esk_progress {
    bool is_starting, has_waited_for_nodes;
    const char *step;                 /* nullptr between steps, as while a node waits for others. */
    uint64_t done_bytes, total_bytes; /* The total is 0 if the step does not count its bytes. */
    /* The successful operations on files and objects, in all steps so far. */
    uint64_t operations, read_bytes, written_bytes;
};

/* Marks the beginning or the end of the start. Operations are counted only in between, and
 * otherwise cost their callers no shared write. */
void esk_progress_set_starting(bool is_starting);
/* Counts one operation on a file or an object. Both sizes may be 0. */
void esk_progress_count(uint64_t read_bytes, uint64_t written_bytes);
/* Records that the start cannot go on until other nodes run. */
void esk_progress_wait_for_nodes(void);

/* Ends the current step, and begins another. `step` is a literal that completes "the broker is". */
void esk_progress_begin(const char *step, uint64_t total_bytes);
void esk_progress_advance(uint64_t bytes);
void esk_progress_end(void);

struct esk_progress esk_progress_read(void);
