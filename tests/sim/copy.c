/* SPDX-License-Identifier: Apache-2.0 */
#include "copy.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/min_max.h"

#include <stdlib.h>

struct sim_page {
    size_t users;
    uint8_t bytes[SIM_PAGE];
};

static const uint8_t zeros[SIM_PAGE];

static void set_page(struct sim_copy *copy, size_t index, struct sim_page *page) {
    ESK_ASSERT(index < copy->count);
    struct sim_page *old = copy->pages[index];
    copy->pages[index] = page;
    if (page != nullptr) {
        page->users++;
    }
    if (old != nullptr && --old->users == 0) {
        free(old);
    }
}

void sim_copy_extend(struct sim_copy *copy, size_t page_count) {
    copy->pages = esk_realloc(copy->pages, page_count * sizeof(struct sim_page *));
    while (copy->count < page_count) {
        copy->pages[copy->count++] = nullptr;
    }
}

const uint8_t *sim_copy_page(const struct sim_copy *copy, size_t page) {
    ESK_ASSERT(page < copy->count);
    return copy->pages[page] != nullptr ? copy->pages[page]->bytes : zeros;
}

void sim_copy_take_page(struct sim_copy *to, const struct sim_copy *from, size_t page) {
    set_page(to, page, from->pages[page]);
}

static size_t within_page(uint64_t position, size_t size) {
    size_t room = SIM_PAGE - position % SIM_PAGE;
    return ESK_MIN(size, room);
}

void sim_copy_read(const struct sim_copy *copy, void *buffer, uint64_t position, size_t size) {
    for (size_t done = 0, part; done < size; done += part, position += part) {
        part = within_page(position, size - done);
        memcpy((uint8_t *)buffer + done,
               sim_copy_page(copy, position / SIM_PAGE) + position % SIM_PAGE, part);
    }
}

static void write_within_page(struct sim_copy *copy, const uint8_t *bytes, uint64_t position,
                              size_t size) {
    size_t index = position / SIM_PAGE;
    const uint8_t *old = sim_copy_page(copy, index);
    if (size == SIM_PAGE && memcmp(bytes, zeros, size) == 0) {
        set_page(copy, index, nullptr);
        return;
    }
    if (copy->pages[index] == nullptr || copy->pages[index]->users > 1) {
        struct sim_page *own = esk_alloc(sizeof(*own));
        own->users = 0;
        if (size < SIM_PAGE) {
            memcpy(own->bytes, old, SIM_PAGE);
        }
        set_page(copy, index, own);
    }
    memcpy(copy->pages[index]->bytes + position % SIM_PAGE, bytes, size);
}

void sim_copy_write(struct sim_copy *copy, const void *bytes, uint64_t position, size_t size) {
    for (size_t done = 0, part; done < size; done += part, position += part) {
        part = within_page(position, size - done);
        write_within_page(copy, (const uint8_t *)bytes + done, position, part);
    }
}

void sim_copy_clear_from(struct sim_copy *copy, uint64_t position) {
    if (position % SIM_PAGE != 0) {
        write_within_page(copy, zeros, position, within_page(position, SIM_PAGE));
    }
    for (size_t page = (position + SIM_PAGE - 1) / SIM_PAGE; page < copy->count; page++) {
        set_page(copy, page, nullptr);
    }
}
