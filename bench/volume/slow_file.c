/* SPDX-License-Identifier: Apache-2.0 */
/* A FUSE file that behaves like a cloud volume; bench/lib/volume.py puts a loop device on it.
 *
 * usage: slow_file MOUNT_FILE BYTES OPERATIONS_PER_S BYTES_PER_S LATENCY_S
 *
 * Reads and writes share both limits and are admitted in order of arrival. Each then takes the
 * latency, concurrently with the others. The contents are in memory. */
#define FUSE_USE_VERSION 312

#include <errno.h>
#include <fcntl.h>
#include <fuse.h>
#include <math.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#define BURST_S 0.1 /* A limit's unused budget lasts for this long. */

struct limit {
    double per_s;
    double spent_until_s;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct limit operations, bytes;
static double latency_s;
static int contents;

/* Returns the time at which the limit allows the amount. */
static double spend(struct limit *limit, double now_s, double amount) {
    limit->spent_until_s = fmax(limit->spent_until_s, now_s - BURST_S) + amount / limit->per_s;
    return fmax(limit->spent_until_s, now_s);
}

static int complete(ssize_t size) {
    if (size < 0) {
        return -errno;
    }
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    double now_s = (double)time.tv_sec + (double)time.tv_nsec / 1e9;
    pthread_mutex_lock(&mutex);
    double due_s =
        fmax(spend(&operations, now_s, 1), spend(&bytes, now_s, (double)size)) + latency_s;
    pthread_mutex_unlock(&mutex);
    time = (struct timespec){(time_t)due_s, (long)(fmod(due_s, 1) * 1e9)};
    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &time, NULL);
    return (int)size;
}

static int on_read(const char *path, char *to, size_t size, off_t position,
                   struct fuse_file_info *file) {
    return complete(pread(contents, to, size, position));
}

static int on_write(const char *path, const char *from, size_t size, off_t position,
                    struct fuse_file_info *file) {
    return complete(pwrite(contents, from, size, position));
}

static int on_getattr(const char *path, struct stat *status, struct fuse_file_info *file) {
    int result = fstat(contents, status) == 0 ? 0 : -errno;
    status->st_nlink = 1;
    return result;
}

static void *on_init(struct fuse_conn_info *connection, struct fuse_config *config) {
    connection->max_background = connection->congestion_threshold = 256;
    connection->want &= ~FUSE_CAP_AUTO_INVAL_DATA;
    return NULL;
}

int main(int count, char **arguments) {
    static const struct fuse_operations handlers = {
        .init = on_init, .getattr = on_getattr, .read = on_read, .write = on_write};
    contents = memfd_create("volume", 0);
    if (count != 6 || ftruncate(contents, atoll(arguments[2])) != 0) {
        return 2;
    }
    operations.per_s = atof(arguments[3]);
    bytes.per_s = atof(arguments[4]);
    latency_s = atof(arguments[5]);
    char *options[] = {arguments[0], "-f", "-omax_threads=64", arguments[1]};
    return fuse_main(4, options, &handlers, NULL);
}
