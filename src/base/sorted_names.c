/* SPDX-License-Identifier: Apache-2.0 */
/* New names are appended, and merged in bulk. Inserting each at its place would move half of the
 * array every time, which adds up to seconds when a start loads 100,000 names. */
#include "base/sorted_names.h"

#include "base/assert.h"
#include "base/memory.h"

#include <stdlib.h>

#define UNSORTED_MAX 256

void esk_sorted_names_fini(struct esk_sorted_names *names) {
    free(names->items);
    *names = (struct esk_sorted_names){0};
}

static size_t count_up_to(const char *const *items, size_t count, const char *name) {
    size_t low = 0;
    while (low < count) {
        size_t middle = low + (count - low) / 2;
        if (strcmp(items[middle], name) <= 0) {
            low = middle + 1;
        } else {
            count = middle;
        }
    }
    return low;
}

static int compare_names(const void *a, const void *b) {
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void merge_unsorted(struct esk_sorted_names *names) {
    const char *added[UNSORTED_MAX], **items = names->items;
    size_t end = names->sorted_count, count = names->count - end;
    if (count == 0) {
        return;
    }
    memcpy(added, items + end, count * sizeof(*items));
    qsort(added, count, sizeof(*items), compare_names);
    for (; count > 0; count--) {
        size_t at = count_up_to(items, end, added[count - 1]);
        memmove(items + at + count, items + at, (end - at) * sizeof(*items));
        items[at + count - 1] = added[count - 1];
        end = at;
    }
    names->sorted_count = names->count;
}

void esk_sorted_names_add(struct esk_sorted_names *names, const char *name) {
    if (names->count == names->capacity) {
        names->capacity = 2 * names->capacity + 8;
        names->items = esk_realloc(names->items, names->capacity * sizeof(*names->items));
    }
    names->items[names->count++] = name;
    if (names->count - names->sorted_count == UNSORTED_MAX) {
        merge_unsorted(names);
    }
}

size_t esk_sorted_names_after(struct esk_sorted_names *names, const char *name) {
    merge_unsorted(names);
    return count_up_to(names->items, names->count, name);
}

void esk_sorted_names_remove(struct esk_sorted_names *names, const char *name) {
    size_t next = esk_sorted_names_after(names, name);
    ESK_ASSERT(next > 0 && names->items[next - 1] == name);
    memmove(names->items + next - 1, names->items + next,
            (names->count - next) * sizeof(*names->items));
    names->sorted_count = --names->count;
}
