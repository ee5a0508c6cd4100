/* SPDX-License-Identifier: Apache-2.0 */
/* Reads cgroup limits from the process's group up to the root and uses the tightest. In a container
 * the mount may be the group itself, so that the path from /proc does not exist below it; missing
 * levels are skipped. */
#include "esker/machine.h"

#include "base/large_work.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "platform/file.h"

#include <inttypes.h>
#include <linux/magic.h>
#include <malloc.h>
#include <sched.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

/* Request bodies, batches and parsers take up to a few MiB and live for one request. With glibc's
 * default thresholds (128 KiB), each would be mapped, faulted in and unmapped, which made requests
 * of 100 records take 3 to 7 times as long. */
#define MMAP_THRESHOLD_BYTES (4 << 20)
#define TRIM_THRESHOLD_BYTES (32 << 20)
/* A Kafka Produce has a batch of up to 1 MB for each partition. Such requests stay below this
 * threshold, which the broker uses if its memory budget is BUDGET_PER_THRESHOLD times as large. */
#define MMAP_THRESHOLD_BYTES_MAX (16 << 20)
#define BUDGET_PER_THRESHOLD 64
/* Each malloc arena retains freed memory, up to the trim threshold at its top alone. glibc allows
 * eight arenas for each core of the host, however little memory a container has. */
#define MEMORY_BYTES_PER_ARENA (UINT64_C(4) * TRIM_THRESHOLD_BYTES)
#define ARENAS_PER_CORE 8
#define ARENAS_MIN 2
/* A quarter of this is the shard's request memory, which then holds four batches of 1 MiB. */
#define BUDGET_BYTES_PER_SHARD (16u << 20)
/* A turn of large work can take 200 MiB: an inflated batch, its copy, and that copy compressed. */
#define BUDGET_BYTES_PER_TURN (UINT64_C(512) << 20)
/* Batches of clients with default settings need no turn. */
#define SMALL_WORK_BYTES_MIN (UINT64_C(2) << 20)
#define IDLE_BYTES (UINT64_C(32) << 20) /* What the broker needs besides one large job. */
/* The unsent bytes in the sockets of 1,000 slow clients take about half of the budget. */
#define BUDGET_PER_UNSENT_BYTE 2048
#define UNSENT_BYTES_MIN (UINT64_C(32) << 10)
#define UNSENT_BYTES_MAX (UINT64_C(4) << 20) /* Linux's default limit for a whole send buffer. */

/* Reads the first line of a small file. Returns false if the file cannot be read. */
static bool read_line(const char *root, const char *path, char *line, size_t size) {
    char *whole = esk_text_format("%s%s", root, path);
    FILE *file = fopen(whole, "re");
    free(whole);
    if (!file) {
        return false;
    }
    bool read = fgets(line, (int)size, file) != nullptr;
    fclose(file);
    return read;
}

/* Returns whether the comma-separated list contains the controller. */
static bool lists(const char *list, const char *controller) {
    size_t size = strlen(controller);
    for (; *list; list += strcspn(list, ","), list += *list == ',') {
        if (strcspn(list, ",") == size && strncmp(list, controller, size) == 0) {
            return true;
        }
    }
    return false;
}

struct cgroup {
    const char *root;
    const char *mount; /* below /sys/fs/cgroup */
    char path[1024];   /* without a slash at its end */
};

/* Finds the process's cgroup for a version 1 controller, or its version 2 cgroup if `controller` is
 * "". */
static bool find_cgroup(const char *root, const char *controller, const char *mount,
                        struct cgroup *cgroup) {
    char *whole = esk_text_format("%s/proc/self/cgroup", root);
    FILE *file = fopen(whole, "re");
    free(whole);
    if (!file) {
        return false;
    }
    bool found = false;
    char line[1200];
    while (!found && fgets(line, sizeof(line), file)) {
        char *rest = line;
        strsep(&rest, ":");
        const char *list = rest ? strsep(&rest, ":") : nullptr;
        if (!rest) {
            continue;
        }
        rest[strcspn(rest, "\n")] = '\0';
        if (*controller ? lists(list, controller) : *list == '\0') {
            found = true;
            *cgroup = (struct cgroup){.root = root, .mount = mount};
            snprintf(cgroup->path, sizeof(cgroup->path), "%s", strcmp(rest, "/") ? rest : "");
        }
    }
    fclose(file);
    return found;
}

/* Calls `visit` with the path of the file `name` in the cgroup and in each of its ancestors. */
static void each_level(struct cgroup *cgroup, const char *name,
                       void visit(const struct cgroup *cgroup, const char *path, uint64_t *limit),
                       uint64_t *limit) {
    for (;;) {
        char *path = esk_text_format("/sys/fs/cgroup%s%s/%s", cgroup->mount, cgroup->path, name);
        visit(cgroup, path, limit);
        free(path);
        char *slash = strrchr(cgroup->path, '/');
        if (!slash) {
            return;
        }
        *slash = '\0';
    }
}

static void lower(uint64_t *limit, uint64_t value) {
    if (value < *limit) {
        *limit = value;
    }
}

static void visit_bytes(const struct cgroup *cgroup, const char *path, uint64_t *limit) {
    char line[64];
    uint64_t bytes;
    if (read_line(cgroup->root, path, line, sizeof(line)) &&
        sscanf(line, "%" SCNu64, &bytes) == 1) {
        lower(limit, bytes);
    }
}

/* Lowers *limit, in thousandths of a core, to the quota in cpu.max, which holds "QUOTA PERIOD" or
 * "max PERIOD". */
static void visit_quota(const struct cgroup *cgroup, const char *path, uint64_t *limit) {
    char line[64];
    uint64_t quota;
    uint64_t period;
    if (read_line(cgroup->root, path, line, sizeof(line)) &&
        sscanf(line, "%" SCNu64 " %" SCNu64, &quota, &period) == 2 && period > 0) {
        lower(limit, quota * 1000 / period);
    }
}

/* Does the same as visit_quota for cgroup version 1, where quota and period are separate files and
 * -1 means no limit. */
static void visit_quota_1(const struct cgroup *cgroup, const char *path, uint64_t *limit) {
    char line[64];
    int64_t quota;
    int64_t period;
    if (!read_line(cgroup->root, path, line, sizeof(line)) ||
        sscanf(line, "%" SCNd64, &quota) != 1 || quota <= 0) {
        return;
    }
    char *other = esk_text_format("%.*s/cpu.cfs_period_us", (int)(strrchr(path, '/') - path), path);
    bool read = read_line(cgroup->root, other, line, sizeof(line));
    free(other);
    if (read && sscanf(line, "%" SCNd64, &period) == 1 && period > 0) {
        lower(limit, (uint64_t)quota * 1000 / (uint64_t)period);
    }
}

static uint64_t memory_limit(const char *root) {
    uint64_t limit = UINT64_MAX;
    struct cgroup cgroup;
    if (find_cgroup(root, "", "", &cgroup)) {
        each_level(&cgroup, "memory.max", visit_bytes, &limit);
        find_cgroup(root, "", "", &cgroup);
        each_level(&cgroup, "memory.high", visit_bytes,
                   &limit); /* The kernel throttles the process above this. */
    }
    if (find_cgroup(root, "memory", "/memory", &cgroup)) {
        each_level(&cgroup, "memory.limit_in_bytes", visit_bytes, &limit);
    }
    return limit;
}

/* Returns the cgroup CPU limit in thousandths of a core, or UINT64_MAX if there is none. */
static uint64_t cpu_limit(const char *root) {
    uint64_t limit = UINT64_MAX;
    struct cgroup cgroup;
    if (find_cgroup(root, "", "", &cgroup)) {
        each_level(&cgroup, "cpu.max", visit_quota, &limit);
    }
    if (find_cgroup(root, "cpu", "/cpu", &cgroup)) {
        each_level(&cgroup, "cpu.cfs_quota_us", visit_quota_1, &limit);
    }
    return limit;
}

void esk_machine_read(const char *root, struct esk_hardware *machine) {
    cpu_set_t processors;
    int count = sched_getaffinity(0, sizeof(processors), &processors) == 0
                    ? CPU_COUNT(&processors)
                    : (int)sysconf(_SC_NPROCESSORS_ONLN);
    uint64_t thousandths = (uint64_t)(count > 0 ? count : 1) * 1000;
    lower(&thousandths, cpu_limit(root));
    machine->cores = (unsigned)((thousandths + 999) / 1000);
    if (machine->cores == 0) {
        machine->cores = 1;
    }
    machine->memory_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    lower(&machine->memory_bytes, memory_limit(root));
    struct rlimit limit; /* Allocations fail beyond RLIMIT_AS and RLIMIT_DATA. */
    if (getrlimit(RLIMIT_AS, &limit) == 0) {
        lower(&machine->memory_bytes, limit.rlim_cur);
    }
    if (getrlimit(RLIMIT_DATA, &limit) == 0) {
        lower(&machine->memory_bytes, limit.rlim_cur);
    }
}

void esk_machine_fit_allocator(uint64_t budget_bytes) {
    uint64_t threshold = MMAP_THRESHOLD_BYTES_MAX;
    lower(&threshold, budget_bytes / BUDGET_PER_THRESHOLD);
    mallopt(M_MMAP_THRESHOLD,
            threshold > MMAP_THRESHOLD_BYTES ? (int)threshold : MMAP_THRESHOLD_BYTES);
}

void esk_machine_fit_large_work(const struct esk_hardware *machine, uint64_t budget_bytes,
                                unsigned shard_count) {
    /* Each shard adds threads that decompress, and the other workers are as many as eight more. */
    uint64_t small_bytes = budget_bytes / 8 / (shard_count + 8);
    uint64_t usable_bytes = machine->memory_bytes / 4 * 3;
    esk_large_work_configure(&(struct esk_large_work_options){
        .turns = (unsigned)ESK_MAX(budget_bytes / BUDGET_BYTES_PER_TURN, (uint64_t)1),
        .small_bytes = ESK_MAX(small_bytes, SMALL_WORK_BYTES_MIN),
        .batch_bytes_max = (ESK_MAX(usable_bytes, 2 * IDLE_BYTES) - IDLE_BYTES) / 2,
    });
}

uint32_t esk_machine_unsent_bytes(uint64_t budget_bytes) {
    uint64_t bytes = ESK_MAX(budget_bytes / BUDGET_PER_UNSENT_BYTE, UNSENT_BYTES_MIN);
    return (uint32_t)ESK_MIN(bytes, UNSENT_BYTES_MAX);
}

uint64_t esk_machine_large_unsent_bytes(uint64_t budget_bytes) {
    return budget_bytes / 16;
}

unsigned esk_machine_shard_count(const struct esk_hardware *machine, uint64_t budget_bytes,
                                 unsigned journal_count) {
    uint64_t count = ESK_MAX(budget_bytes / BUDGET_BYTES_PER_SHARD, journal_count);
    return (unsigned)ESK_MIN(count, machine->cores);
}

void esk_machine_limit_arenas(const struct esk_hardware *machine) {
    const char *setting = getenv("MALLOC_ARENA_MAX");
    long allowed = setting != nullptr ? strtol(setting, nullptr, 10) : 0;
    if (allowed <= 0) {
        allowed = ARENAS_PER_CORE * sysconf(_SC_NPROCESSORS_ONLN);
    }
    long count = (long)ESK_MAX(machine->memory_bytes / MEMORY_BYTES_PER_ARENA, ARENAS_MIN);
    if (count < allowed) {
        mallopt(M_ARENA_MAX, (int)count);
    }
}

void esk_machine_prepare(const struct esk_log *log) {
    mallopt(M_MMAP_THRESHOLD, MMAP_THRESHOLD_BYTES);
    mallopt(M_TRIM_THRESHOLD, TRIM_THRESHOLD_BYTES);
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < files.rlim_max) {
        files.rlim_cur = files.rlim_max;
        setrlimit(RLIMIT_NOFILE, &files); /* On failure the old limit stays. */
    }
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        ESK_LOG(log, ESK_LOG_DEBUG, "limits", "the process may open this many files",
                esk_field_u64("files", files.rlim_cur));
    }
}

/* Returns the journals' directory or else its nearest ancestor that exists. The caller frees it. */
static char *find_journals(const char *data_folder) {
    char *path = esk_text_format("%s/journal", data_folder);
    for (size_t steps = strlen(path); steps > 0 && access(path, F_OK) != 0; steps--) {
        char *parent = esk_folder_of(path);
        free(path);
        path = parent;
    }
    return path;
}

bool esk_machine_has_journals_on_btrfs(const char *data_folder) {
    char *path = find_journals(data_folder);
    struct statfs status;
    bool is_known = statfs(path, &status) == 0;
    free(path);
    return is_known && status.f_type == BTRFS_SUPER_MAGIC;
}

/* `disk` leads from the device's directory in sysfs to that of the whole disk. */
static bool has_cloud_model(const char *root, dev_t device, const char *disk) {
    static const char *const models[] = {"Amazon Elastic Block Store", "PersistentDisk",
                                         "nvme_card-pd", "MSFT NVMe Accelerator", "Virtual Disk"};
    char *path =
        esk_text_format("/sys/dev/block/%u:%u/%s/device/model", major(device), minor(device), disk);
    char model[64];
    bool is_known = read_line(root, path, model, sizeof model);
    free(path);
    for (size_t i = 0; is_known && i < countof(models); i++) {
        if (strstr(model, models[i]) != nullptr) {
            return true;
        }
    }
    return false;
}

bool esk_machine_has_journals_on_cloud_volume(const char *root, const char *data_folder) {
    char *path = find_journals(data_folder);
    struct stat status;
    bool is_known = stat(path, &status) == 0;
    free(path);
    return is_known && (has_cloud_model(root, status.st_dev, ".") ||
                        has_cloud_model(root, status.st_dev, ".."));
}
