/* SPDX-License-Identifier: Apache-2.0 */
/* Determines the cores and memory available to this process, including cgroup limits (versions 1
 * and 2, mounted at /sys/fs/cgroup), and raises the limits that the process may raise. */
#pragma once

#include "observe/log.h"

struct esk_hardware {
    /* The CPUs in the affinity mask or the CPU quota, whichever is less; at least 1. */
    unsigned cores;
    uint64_t memory_bytes; /* Physical memory or the tightest limit on the process. */
};

/* Reads the available resources. `root` is prefixed to every path and is "" outside tests. A file
 * that cannot be read imposes no limit. */
void esk_machine_read(const char *root, struct esk_hardware *machine);

/* Returns the default of --shards: one for each core, as far as the memory budget allows. A small
 * budget does not reduce the number of journals, each of which needs a shard. */
unsigned esk_machine_shard_count(const struct esk_hardware *machine, uint64_t budget_bytes,
                                 unsigned journal_count);

/* Lowers the number of malloc arenas to what the machine's memory allows. Call it before starting
 * any thread, because glibc reads the limit only once. */
void esk_machine_limit_arenas(const struct esk_hardware *machine);

/* Raises the open-file limit to its hard limit, and configures malloc to retain the memory that a
 * busy broker constantly reuses. Call it before starting threads. */
void esk_machine_prepare(const struct esk_log *log);

/* Lets malloc also reuse buffers of up to 16 MiB instead of mapping each one, as far as the memory
 * budget is large enough for that. Call it before starting the shards. */
void esk_machine_fit_allocator(uint64_t budget_bytes);

/* Returns whether the journals of the data directory are on btrfs, or will be once it exists. */
bool esk_machine_has_journals_on_btrfs(const char *data_folder);
/* Returns whether they are on a device whose model is that of a cloud volume. Such a volume can be
 * far faster in a short measurement than its limits allow. `root` is prefixed to /sys. */
bool esk_machine_has_journals_on_cloud_volume(const char *root, const char *data_folder);

/* Configures base/large_work.h. */
void esk_machine_fit_large_work(const struct esk_hardware *machine, uint64_t budget_bytes,
                                unsigned shard_count);
/* Returns how many unsent bytes a client's socket may queue. They count against a container. */
uint32_t esk_machine_unsent_bytes(uint64_t budget_bytes);
/* Returns how many unsent bytes the sockets of a few fast readers may queue together. */
uint64_t esk_machine_large_unsent_bytes(uint64_t budget_bytes);
