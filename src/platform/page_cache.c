/* SPDX-License-Identifier: Apache-2.0 */
/* Implements page_cache.h. */
#include "platform/page_cache.h"

#include "base/memory.h"
#include "base/min_max.h"
#include "platform/huge_page.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define PAGE_BYTES 4096 /* With larger pages, a huge page is larger than ESK_HUGE_PAGE_BYTES. */
#define DEVICE_READAHEAD_KIB_MAX 1024

size_t esk_page_cache_bytes(const struct esk_file *file, uint64_t position, size_t size) {
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    size_t count = (position % page + size + page - 1) / page;
    void *mapping = mmap(nullptr, count * page, PROT_NONE, MAP_PRIVATE, esk_file_descriptor(file),
                         (off_t)(position - position % page));
    if (mapping == MAP_FAILED) {
        return 0;
    }
    uint8_t *states = esk_alloc_zeroed(count, 1);
    (void)mincore(mapping, count * page, states);
    munmap(mapping, count * page);
    size_t missing_bytes = 0;
    for (size_t i = 0; i < count; i++) {
        missing_bytes += (states[i] & 1) != 0 ? 0 : page;
    }
    free(states);
    return size - ESK_MIN(missing_bytes, size);
}

/* `disk` is "." if the device is a whole disk, and ".." if it is a partition. */
static bool has_short_readahead(dev_t device, const char *disk) {
    char *path = esk_text_format("/sys/dev/block/%u:%u/%s/queue/read_ahead_kb", major(device),
                                 minor(device), disk);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    free(path);
    if (fd < 0) {
        return false;
    }
    char text[32] = "";
    bool is_read = read(fd, text, sizeof(text) - 1) > 0;
    close(fd);
    return is_read && strtoul(text, nullptr, 10) <= DEVICE_READAHEAD_KIB_MAX;
}

bool esk_page_cache_can_load_huge(const struct esk_file *file) {
    struct stat status;
    return sysconf(_SC_PAGESIZE) == PAGE_BYTES && fstat(esk_file_descriptor(file), &status) == 0 &&
           (has_short_readahead(status.st_dev, ".") || has_short_readahead(status.st_dev, ".."));
}

bool esk_page_cache_load_huge(const struct esk_file *file, uint64_t position) {
    const size_t size = ESK_HUGE_PAGE_BYTES;
    int fd = esk_file_descriptor(file);
    uint8_t *mapping = mmap(nullptr, size, PROT_READ, MAP_SHARED, fd, (off_t)position);
    if (mapping == MAP_FAILED) {
        return false;
    }
    /* From Linux 5.18, a fault in such a mapping reads the surrounding huge page and no more.
     * Unlike an access, MADV_POPULATE_READ reports an I/O error without a signal. */
    bool is_read = madvise(mapping, size, MADV_HUGEPAGE) == 0 &&
                   madvise(mapping, size, MADV_RANDOM) == 0 &&
                   madvise(mapping + size - PAGE_BYTES, PAGE_BYTES, MADV_POPULATE_READ) == 0;
    bool has_failed = !is_read && errno != EINVAL;
    munmap(mapping, size);
    if (has_failed) {
        /* While the huge page is cached, one bad sector would make all of it unreadable. */
        (void)posix_fadvise(fd, (off_t)position, (off_t)size, POSIX_FADV_DONTNEED);
    }
    /* The kernel marks the huge page so that its first read starts a readahead, even with
     * POSIX_FADV_RANDOM. A read of one byte removes the mark, and starts nothing if the device's
     * readahead ends within the page. */
    uint8_t byte;
    return is_read && pread(fd, &byte, 1, (off_t)position) == 1 &&
           esk_page_cache_bytes(file, position, size) == size;
}

void esk_page_cache_set_readahead(const struct esk_file *file, bool is_on) {
    (void)posix_fadvise(esk_file_descriptor(file), 0, 0,
                        is_on ? POSIX_FADV_NORMAL : POSIX_FADV_RANDOM);
}
