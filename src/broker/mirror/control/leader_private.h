/* SPDX-License-Identifier: Apache-2.0 */
/* What the catalogue's leader holds for each mirror. None of it is replicated. */
#pragma once

#include "broker/mirror/control/leader.h"
#include "broker/mirror/control/round_private.h"

/* The findings of the last metadata round. */
struct eski_mirror_report {
    struct esk_mirror_warnings warnings;
    struct esk_buffer ends; /* As in struct esk_mirror_control_call. */
    uint64_t warning_count, lag_ms, failed_count, diverged_count;
    uint64_t complete_ns; /* When the last round without an error ended, or else the term began. */
    struct esk_error error; /* The first one, if any. */
};

struct eski_mirror_worker {
    struct esk_link link;
    struct esk_broker_shard *shard;
    struct esk_mirror mirror; /* As the worker last saw it. It holds a reference to the payload. */
    struct esk_source *source;
    bool is_source_outdated;
    struct esk_link calls; /* The calls that wait for a round, in order of arrival. */
    bool is_running;
    uint64_t round_count;
    struct eski_round round;
    struct esk_mirror_control_call *served; /* The call for which the round runs, or nullptr. */
    uint64_t due_ns, retry_ns;              /* The earliest next round without and with a call. */
    struct eski_mirror_report report;
};

struct eski_mirror_control {
    struct esk_broker_shard *shard;
    struct esk_timer timer;
    struct esk_link workers;
};

/* Takes the findings of the worker's finished round. */
void eski_mirror_report_update(struct eski_mirror_worker *worker);
void eski_mirror_report_clear(struct eski_mirror_report *report);

static inline bool eski_mirror_report_has_failure(const struct eski_mirror_report *report) {
    return report->failed_count + report->warnings.groups[ESK_WARN_FAILED].count > 0;
}
