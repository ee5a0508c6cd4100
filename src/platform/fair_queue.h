/* SPDX-License-Identifier: Apache-2.0 */
/* Shares a worker between clients. The clients take turns, however many connections and requests
 * each has. */
#pragma once

#include "platform/executor.h"

struct esk_fair_queue;

/* Borrows the worker, and uses at most `thread_count` of its threads at once. */
struct esk_fair_queue *esk_fair_queue_create(struct esk_executor *worker, unsigned thread_count);
/* Call this after the worker has been destroyed. */
void esk_fair_queue_destroy(struct esk_fair_queue *queue);
/* Runs the mail on the worker in the client's turn. Any loop may call this. */
void esk_fair_queue_post(struct esk_fair_queue *queue, uint64_t client_id, struct esk_mail *mail);
