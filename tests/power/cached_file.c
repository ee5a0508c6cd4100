/* SPDX-License-Identifier: Apache-2.0 */
/* A FUSE file that behaves like a disk with a volatile write cache, for a loop device.
 *
 * usage: cached_file MOUNT_FILE IMAGE POWER_FILE SEED SECTOR_BYTES
 *
 * A flush copies the cached writes to IMAGE. Once the power is off, the file keeps working so that
 * it can be unmounted, but IMAGE no longer changes. At the end, each write that was in the cache
 * at the cut reaches IMAGE completely, in some of its sectors, or not at all. */
#define FUSE_USE_VERSION 31

#include <errno.h>
#include <fcntl.h>
#include <fuse.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

/* Writes below this position are never torn, because no file system survives half a superblock. */
#define SUPERBLOCKS_END 4096

/* The contents of POWER_FILE, which the test and all disks share. */
struct power {
    _Atomic int64_t is_off;
    _Atomic int64_t flushes_left;    /* The flush after these never takes effect. */
    _Atomic int64_t ignored_flushes; /* This many flushes before the cut do nothing. */
};

struct cached_write {
    struct cached_write *next;
    off_t position;
    size_t size;
    char bytes[];
};

static struct power *power;
static int image;
static off_t image_bytes;
static char *contents; /* A private mapping of the image, with all writes. */
static struct cached_write *cache, **cache_end = &cache;

static void persist(const struct cached_write *write, size_t from, size_t size) {
    if (pwrite(image, write->bytes + from, size, write->position + (off_t)from) != (ssize_t)size) {
        abort();
    }
}

static void persist_some(size_t sector_bytes) {
    double survival = (double)(lrand48() % 5) / 4, tearing = (double)(lrand48() % 3) / 2;
    for (const struct cached_write *write = cache; write != nullptr; write = write->next) {
        bool survives = drand48() < survival;
        bool is_torn = drand48() < tearing && write->position >= SUPERBLOCKS_END;
        for (size_t at = 0; survives && at < write->size; at += sector_bytes) {
            if (!is_torn || drand48() < 0.7) {
                size_t left = write->size - at;
                persist(write, at, left < sector_bytes ? left : sector_bytes);
            }
        }
    }
}

static int on_read(const char *path, char *to, size_t size, off_t position,
                   struct fuse_file_info *file) {
    if (position + (off_t)size > image_bytes) {
        return 0;
    }
    memcpy(to, contents + position, size);
    return (int)size;
}

static int on_write(const char *path, const char *from, size_t size, off_t position,
                    struct fuse_file_info *file) {
    memcpy(contents + position, from, size);
    if (!power->is_off) {
        struct cached_write *write = malloc(sizeof(*write) + size);
        if (write == nullptr) {
            return -ENOMEM;
        }
        *write = (struct cached_write){.position = position, .size = size};
        memcpy(write->bytes, from, size);
        *cache_end = write;
        cache_end = &write->next;
    }
    return (int)size;
}

static int on_fsync(const char *path, int is_data_only, struct fuse_file_info *file) {
    if (power->is_off || cache == nullptr) {
        return 0;
    }
    int64_t left = power->flushes_left--;
    if (left <= 0) {
        /* Hang until the test cuts the power and closes stdin. Meanwhile, the clients receive any
         * response that was sent too early. */
        (void)getchar();
    } else if (left > power->ignored_flushes) {
        for (struct cached_write *write; (write = cache) != nullptr; free(write)) {
            persist(write, 0, write->size);
            cache = write->next;
        }
        cache_end = &cache;
    }
    return 0;
}

static int on_getattr(const char *path, struct stat *status, struct fuse_file_info *file) {
    return fstat(image, status) == 0 ? 0 : -errno;
}

static void *on_init(struct fuse_conn_info *connection, struct fuse_config *config) {
    config->direct_io = true;
    return nullptr;
}

int main(int count, char **arguments) {
    static const struct fuse_operations handlers = {.init = on_init,
                                                    .getattr = on_getattr,
                                                    .read = on_read,
                                                    .write = on_write,
                                                    .fsync = on_fsync};
    if (count != 6 || prctl(PR_SET_PDEATHSIG, SIGTERM) != 0) {
        return 2;
    }
    image = open(arguments[2], O_RDWR);
    image_bytes = lseek(image, 0, SEEK_END);
    contents = mmap(nullptr, (size_t)image_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE, image, 0);
    power = mmap(nullptr, sizeof(*power), PROT_READ | PROT_WRITE, MAP_SHARED,
                 open(arguments[3], O_RDWR), 0);
    if (contents == MAP_FAILED || power == MAP_FAILED) {
        return 2;
    }
    char *options[] = {arguments[0], "-f", "-s", arguments[1]};
    int code = fuse_main(4, options, &handlers, nullptr);
    srand48(atol(arguments[4]));
    /* After ignored flushes, a part of the writes would mostly just prevent the next mount. */
    if (power->ignored_flushes == 0) {
        persist_some((size_t)atol(arguments[5]));
    }
    return code;
}
