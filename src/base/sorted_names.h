/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the names of a collection in the order of strcmp, so that a listing need not sort them. The
 * names are distinct and borrowed; each is usually the last member of the struct that it names. The
 * functions are not thread-safe, including those that only read. */
#pragma once

#include <stddef.h>

/* A zeroed struct is empty. */
struct esk_sorted_names {
    const char **items;
    size_t count, capacity;
    size_t sorted_count; /* The further items were added lately, and are in no order yet. */
};
void esk_sorted_names_fini(struct esk_sorted_names *names);

void esk_sorted_names_add(struct esk_sorted_names *names, const char *name);
void esk_sorted_names_remove(struct esk_sorted_names *names, const char *name); /* It must exist. */
/* Returns the index of the first item that is greater than `name`, or `count` if there is none. All
 * items are then in order, until the next is added. */
size_t esk_sorted_names_after(struct esk_sorted_names *names, const char *name);
