/* SPDX-License-Identifier: Apache-2.0 */
/* Writes this node's response to GET /admin/diagnostics. */
#pragma once

#include "broker/report/diagnostics.h"
#include "esker/options.h"

#include <pthread.h>

struct esk_http;

struct esk_node_report {
    struct esk_node_reporter reporter;
    const struct esk_options *options;
    const struct esk_log *log;
    pthread_mutex_t mutex; /* Guards `http`. */
    struct esk_http *http;
};

/* Borrows the options and the log. */
void esk_node_report_init(struct esk_node_report *report, const struct esk_options *options,
                          const struct esk_log *log);
/* Sets the source of the protocol servers' metrics, or removes it with nullptr. Other nodes can ask
 * for a report before and after the time in which those servers exist. */
void esk_node_report_set_http(struct esk_node_report *report, struct esk_http *http);
