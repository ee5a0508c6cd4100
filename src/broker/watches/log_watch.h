/* SPDX-License-Identifier: Apache-2.0 */
/* A log watch tells waiting clients that a set of partitions or a queue may have something new. All
 * clients of a shard that wait for the same things share one watch, so an idle client costs no CPU
 * time, and no memory for each partition. The partitions may be on any node.
 *
 * A watch carries no data, and may signal without cause. Its client looks for records, and waits if
 * it has found none. Whatever changes after the client began to look makes the watch signal, unless
 * the watch is *blind*: it has only just been opened, or a leader is missing or does not answer.
 * The client then asks for a poll, which all waiters share.
 *
 * A signal wakes all waiters, except in a queue. There it wakes the workers that have waited
 * longest, and only enough of them for the new records. Such a worker must pass the signal on
 * unless it has seen that no job is left.
 *
 * All functions run in the shard's loop, and none blocks. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "observe/metrics.h"

struct esk_broker_shard;
struct esk_log_watch;

/* Returns the shard's watch for these partitions, and for a share group unless `queue` is empty.
 * Only clients with the same `kind` share a watch. All arguments are copied. */
struct esk_log_watch *esk_log_watch_open(struct esk_broker_shard *shard, const uint64_t *group_ids,
                                         size_t count, struct esk_slice queue,
                                         struct esk_slice kind);
/* Ends one client's use of the watch. The client must not be waiting. Accepts nullptr. */
void esk_log_watch_close(struct esk_log_watch *watch);
size_t esk_log_watch_client_count(const struct esk_log_watch *watch);
/* Returns a number above 0 that each signal raises. */
uint64_t esk_log_watch_version(const struct esk_log_watch *watch);
bool esk_log_watch_is_blind_to_logs(const struct esk_log_watch *watch);
bool esk_log_watch_is_blind_to_queue(const struct esk_log_watch *watch);

/* To stop waiting, call esk_list_remove on the link. */
struct esk_log_waiter {
    struct esk_link link;
    uint32_t records_max;                         /* How many records a worker takes. */
    void (*woken)(struct esk_log_waiter *waiter); /* Must not call the watch. */
};
/* Waits for the next signal. Returns false instead if the client has to look again, because the
 * watch has signalled since `version`, which is from before the client's last look. A worker passes
 * 0, and has to look again if the last signal found no other worker. */
bool esk_log_watch_wait(struct esk_log_watch *watch, struct esk_log_waiter *waiter,
                        uint64_t version);
/* Signals, and wakes up to `count` waiters. */
void esk_log_watch_signal(struct esk_log_watch *watch, size_t count);
/* Makes the watch signal once, at the latest after pause_ns, if anybody waits then. */
void esk_log_watch_poll(struct esk_log_watch *watch, uint64_t pause_ns);

/* What the clients of a shard's watches have in common. */
struct esk_watch_clients {
    struct esk_counter wakeups;
    uint64_t
        catalogue_signals; /* How often a change of the catalogue has made all watches signal. */
    struct esk_map follower_lines; /* See browse/follower.c. */
    struct esk_map dispatchers;    /* See browse/dispatcher.c. */
};
struct esk_watch_clients *esk_watch_clients_of(const struct esk_broker_shard *shard);

/* --- What the rest of the broker reports to the watches --- */

/* Tells the watches of all nodes that a share group may have jobs for other reasons than an append.
 * Call it in the loop of the group's coordinator. */
void esk_log_watches_on_queue_change(struct esk_broker_shard *shard, struct esk_slice queue);
/* Tells them that one of this shard's coordinator terms has ended. */
void esk_log_watches_on_term_end(struct esk_broker_shard *shard);
/* Makes the shard's watches signal soon, so that their clients check topics and rights again. */
void esk_log_watches_on_catalogue_change(struct esk_broker_shard *shard);

void esk_log_watches_init(struct esk_broker_shard *shard);
void esk_log_watches_stop(struct esk_broker_shard *shard); /* May be called repeatedly. */
void esk_log_watches_fini(struct esk_broker_shard *shard);

extern const struct esk_rpc_kind esk_probe_rpc;
