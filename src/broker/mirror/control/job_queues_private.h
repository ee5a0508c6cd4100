/* SPDX-License-Identifier: Apache-2.0 */
/* The last step of a promotion, of its dry run, and of a fail-over. */
#pragma once

#include "broker/mirror/control/job_private.h"

/* Adds a warning for each queue on the topics of the job's table whose workers would be refused,
 * and then calls `done`, possibly before it returns. */
void eski_mirror_name_refused_queues(struct eski_mirror_job *job,
                                     void (*done)(struct eski_mirror_table *table));
