/* SPDX-License-Identifier: Apache-2.0 */
/* The state of a limit, for the status. Unlike a scrape, reading it resets nothing. */
#pragma once

#include "observe/limits.h"

struct esk_limit_status {
    struct esk_limit_usage usage; /* As published by esk_limit_set. */
    /* The latest refusals that had no pause of a minute between them. The times count from 1970. */
    uint64_t refusal_count;
    int64_t first_refusal_ms, last_refusal_ms;
};
/* Any thread may call it. The fields are read one by one, so they may differ in age. */
struct esk_limit_status esk_limit_status_of(enum esk_limit limit);
