/* SPDX-License-Identifier: Apache-2.0 */
/* Reports on the limits in definitions/limits.toml: refusals are counted and logged, and usage is
 * published in /metrics. The code that enforces a limit calls these functions, which enforce
 * nothing themselves.
 *
 * The counters are global to the process, so that every layer can report without a context
 * argument. Any thread may call these functions, and none blocks. */
#pragma once

#include "base/memory.h"
#include "observe/limit_table.h"

struct esk_log;

struct esk_limit_usage {
    uint64_t used;
    uint64_t max; /* The value of the limit; 0 if the limit does not apply. */
};

/* Sets the log for the warnings, or disables them if `log` is nullptr. The log is borrowed until
 * the next call. */
void esk_limits_set_log(const struct esk_log *log);

/* Counts one refusal. Logs a warning at most once in ten seconds for each limit. */
void esk_limit_refuse(enum esk_limit limit);

/* Returns how much of a budget a holder may have that was admitted earlier, such as a running
 * group. `own` is its part of usage.used. New work is refused at usage.max, but admitted work may
 * grow into a reserve of the same size. A holder always leaves half of its own size free there, so
 * a large one cannot stop the small ones. */
static inline uint64_t esk_limit_holder_max(struct esk_limit_usage usage, uint64_t own) {
    uint64_t others = usage.used > own ? usage.used - own : 0;
    return others / 2 < usage.max ? (usage.max - others / 2) / 3 * 4 : 0;
}

/* Publishes the current usage of a limit that a scrape cannot measure by itself. */
void esk_limit_set(enum esk_limit limit, uint64_t used, uint64_t max);
/* Publishes a momentary usage. A scrape shows the highest one since the previous scrape. */
void esk_limit_record_peak(enum esk_limit limit, uint64_t used, uint64_t max);

/* Replaces *fullest if used / max is a higher ratio. This finds the highest usage of a limit that
 * applies per shard or per key. */
void esk_limit_keep_fullest(struct esk_limit_usage *fullest, uint64_t used, uint64_t max);

/* Appends the metrics of all limits. `measured` is indexed by enum esk_limit; where its maximum is
 * 0, the published usage is shown instead. */
void esk_limits_write(struct esk_buffer *out, const struct esk_limit_usage *measured);
