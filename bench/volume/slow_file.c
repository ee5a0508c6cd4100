/* SPDX-License-Identifier: Apache-2.0 */
/* A FUSE file that behaves like a cloud volume; tests/harness/volume.py puts a loop device on it.
 *
 * usage: slow_file MOUNT_FILE BYTES READY_BYTES OPERATIONS_PER_S BYTES_PER_S LATENCY_S
 *
 * Reads and writes share both limits and are admitted in order of arrival. Each then takes the
 * latency, concurrently with the others.
 *
 * The contents are in memory, where blocks lie in the order of their first writes. The first
 * READY_BYTES of it are touched at the start, because new pages would otherwise take a tenth of two
 * cores from the programs that are measured. */
#define FUSE_USE_VERSION 312

#include <errno.h>
#include <fuse.h>
#include <math.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>

#define BURST_S 0.1 /* A limit's unused budget lasts for this long. */
#define BLOCK_BYTES (16u << 10)

struct limit {
    double per_s;
    double spent_until_s;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct limit operations, bytes;
static double latency_s;
static size_t volume_bytes;
static char *memory;     /* Its first block stays empty. */
static uint32_t *places; /* For each block of the volume, its number in the memory. */
static uint32_t place_count = 1;

/* Returns the time at which the limit allows the amount. */
static double spend(struct limit *limit, double now_s, double amount) {
    limit->spent_until_s = fmax(limit->spent_until_s, now_s - BURST_S) + amount / limit->per_s;
    return fmax(limit->spent_until_s, now_s);
}

static void copy(char *to, const char *from, size_t size, size_t position) {
    for (size_t done = 0, part; done < size; done += part) {
        const size_t within = (position + done) % BLOCK_BYTES;
        uint32_t *place = &places[(position + done) / BLOCK_BYTES];
        pthread_mutex_lock(&mutex);
        if (from != nullptr && *place == 0) {
            *place = place_count++;
        }
        char *stored = memory + (size_t)*place * BLOCK_BYTES + within;
        pthread_mutex_unlock(&mutex);
        part = size - done < BLOCK_BYTES - within ? size - done : BLOCK_BYTES - within;
        memcpy(from != nullptr ? stored : to + done, from != nullptr ? from + done : stored, part);
    }
}

/* Reads into `to` or writes `from`, of which the other is nullptr. */
static int transfer(char *to, const char *from, size_t size, off_t position) {
    if ((size_t)position + size > volume_bytes) {
        return -EINVAL;
    }
    copy(to, from, size, (size_t)position);
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    double now_s = (double)time.tv_sec + (double)time.tv_nsec / 1e9;
    pthread_mutex_lock(&mutex);
    double due_s =
        fmax(spend(&operations, now_s, 1), spend(&bytes, now_s, (double)size)) + latency_s;
    pthread_mutex_unlock(&mutex);
    time = (struct timespec){(time_t)due_s, (long)(fmod(due_s, 1) * 1e9)};
    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &time, nullptr);
    return (int)size;
}

static int on_read(const char *path, char *to, size_t size, off_t position,
                   struct fuse_file_info *file) {
    return transfer(to, nullptr, size, position);
}

static int on_write(const char *path, const char *from, size_t size, off_t position,
                    struct fuse_file_info *file) {
    return transfer(nullptr, from, size, position);
}

static int on_getattr(const char *path, struct stat *status, struct fuse_file_info *file) {
    *status =
        (struct stat){.st_mode = S_IFREG | 0600, .st_nlink = 1, .st_size = (off_t)volume_bytes};
    return 0;
}

static void *on_init(struct fuse_conn_info *connection, struct fuse_config *config) {
    connection->max_background = connection->congestion_threshold = 256;
    connection->want &= ~FUSE_CAP_AUTO_INVAL_DATA;
    return nullptr;
}

int main(int count, char **arguments) {
    static const struct fuse_operations handlers = {
        .init = on_init, .getattr = on_getattr, .read = on_read, .write = on_write};
    if (count != 7) {
        return 2;
    }
    volume_bytes = (size_t)atoll(arguments[2]);
    const size_t ready_bytes = (size_t)atoll(arguments[3]);
    places = calloc(volume_bytes / BLOCK_BYTES + 1, sizeof *places);
    memory = mmap(nullptr, volume_bytes + 2 * BLOCK_BYTES, PROT_READ | PROT_WRITE,
                  MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (places == nullptr || memory == MAP_FAILED || ready_bytes > volume_bytes) {
        return 2;
    }
    (void)madvise(memory, ready_bytes, MADV_HUGEPAGE);
    memset(memory, 0, ready_bytes);
    operations.per_s = atof(arguments[4]);
    bytes.per_s = atof(arguments[5]);
    latency_s = atof(arguments[6]);
    char *options[] = {arguments[0], "-f", "-omax_threads=64", arguments[1]};
    return fuse_main(4, options, &handlers, nullptr);
}
