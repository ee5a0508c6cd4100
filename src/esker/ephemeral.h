/* SPDX-License-Identifier: Apache-2.0 */
/* The temporary data directory of --ephemeral. A child process waits for the broker's end and then
 * removes the directory, so that a crash or SIGKILL leaves nothing either. The functions are for
 * the main thread, and do nothing without --ephemeral. */
#pragma once

#include "esker/options.h"

#include <sys/types.h>

struct esk_ephemeral {
    pid_t cleaner; /* 0 if there is no directory. */
    int pipe;      /* The cleaner begins when this descriptor is closed. */
};

/* Returns ESK_ERR_INVALID if another option names a data directory or would fill one. */
enum esk_err esk_ephemeral_check(const struct esk_options *options, struct esk_error *error);

/* Creates the directory, and makes it the value of --data-dir. Call it after esk_stop_begin, and
 * before any file or socket is opened, because the child process inherits them. */
enum esk_err esk_ephemeral_init(struct esk_ephemeral *ephemeral, struct esk_options *options,
                                struct esk_error *error);
/* Blocks until the directory is removed. */
void esk_ephemeral_fini(struct esk_ephemeral *ephemeral);
