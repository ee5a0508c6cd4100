/* SPDX-License-Identifier: Apache-2.0 */
/* An intrusive, circular, doubly linked list whose head is also an esk_link. It is not
 * thread-safe. */
#pragma once

#include <stddef.h>

struct esk_link {
    struct esk_link *previous;
    struct esk_link *next;
};

/* Returns the struct that holds the member at `pointer`. The comparison is never evaluated; it
 * makes the build fail if `pointer` does not point to that member's type. */
#define ESK_CONTAINER(pointer, type, member)                                                       \
    ((void)sizeof((pointer) == &((type *)0)->member),                                              \
     (type *)(void *)((char *)(pointer) - offsetof(type, member)))

static inline void esk_list_init(struct esk_link *head) {
    head->previous = head->next = head;
}

static inline bool esk_list_empty(const struct esk_link *head) {
    return head->next == head;
}

static inline void esk_list_append(struct esk_link *head, struct esk_link *link) {
    link->previous = head->previous;
    link->next = head;
    head->previous->next = link;
    head->previous = link;
}

static inline void esk_list_prepend(struct esk_link *head, struct esk_link *link) {
    esk_list_append(head->next, link);
}

/* Unlinks `link` and points it at itself, so removing it twice is harmless. */
static inline void esk_list_remove(struct esk_link *link) {
    link->previous->next = link->next;
    link->next->previous = link->previous;
    esk_list_init(link);
}

/* Returns the first link, or nullptr if the list is empty. */
static inline struct esk_link *esk_list_first(const struct esk_link *head) {
    return head->next == head ? nullptr : head->next;
}
