/* SPDX-License-Identifier: Apache-2.0 */
/* getaddrinfo may block for many seconds and cannot be cancelled. So each name has at most one
 * lookup at a time, on its own detached thread, and a slow name delays neither other names nor a
 * stop. The last addresses of a name are cached, and are used while its lookups are slow or
 * fail. */
#include "server/connection/resolver.h"

#include "base/list.h"
#include "base/memory.h"
#include "server/connection/endpoint.h"

#include <netdb.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

/* The most host names cached; several times the number of nodes in a cluster. */
#define NAMES_KEPT 64

struct name {
    struct esk_link link;
    struct esk_resolver *resolver;
    char *address;
    bool is_running;
    uint64_t lookups; /* The number of completed lookups. */
    struct esk_host_addresses found;
};

struct esk_resolver {
    esk_look_up_function *look_up;
    pthread_mutex_t mutex; /* Guards the fields below, and every struct name. */
    struct esk_link names; /* Least recently used first. */
    size_t name_count;
    size_t holders; /* References: the creator and each running lookup. */
};

struct esk_resolver *esk_resolver_create(esk_look_up_function *look_up) {
    struct esk_resolver *resolver = esk_alloc(sizeof(*resolver));
    *resolver = (struct esk_resolver){.look_up = look_up, .holders = 1};
    pthread_mutex_init(&resolver->mutex, nullptr);
    esk_list_init(&resolver->names);
    return resolver;
}

static void free_name(struct name *name) {
    free(name->address);
    free(name);
}

void esk_resolver_release(struct esk_resolver *resolver) {
    pthread_mutex_lock(&resolver->mutex);
    bool is_last = --resolver->holders == 0;
    pthread_mutex_unlock(&resolver->mutex);
    if (!is_last) {
        return;
    }
    for (struct esk_link *link = resolver->names.next; link != &resolver->names;) {
        struct name *name = ESK_CONTAINER(link, struct name, link);
        link = link->next;
        free_name(name);
    }
    pthread_mutex_destroy(&resolver->mutex);
    free(resolver);
}

/* Copies the addresses out of the list, and frees the list. */
static struct esk_host_addresses take_addresses(struct addrinfo *list) {
    struct esk_host_addresses found = {0};
    for (const struct addrinfo *at = list; at != nullptr && found.count < ESK_HOST_ADDRESSES_MAX;
         at = at->ai_next) {
        struct esk_host_address *item = &found.items[found.count];
        if (at->ai_addrlen <= sizeof(item->largest)) {
            memcpy(&item->largest, at->ai_addr, at->ai_addrlen);
            item->size = at->ai_addrlen;
            found.count++;
        }
    }
    freeaddrinfo(list);
    return found;
}

static void *run_lookup(void *context) {
    struct name *name = context;
    struct esk_resolver *resolver = name->resolver;
    struct addrinfo *list = nullptr;
    struct esk_host_addresses found = {0};
    pthread_setname_np(pthread_self(), "resolver");
    if (resolver->look_up(name->address, &list, nullptr) == ESK_OK) {
        found = take_addresses(list);
    }
    pthread_mutex_lock(&resolver->mutex);
    if (found.count > 0) {
        name->found = found;
    }
    name->lookups++;
    name->is_running = false;
    pthread_mutex_unlock(&resolver->mutex);
    esk_resolver_release(resolver);
    return nullptr;
}

/* Finds or creates the name's entry. The mutex must be held. */
static struct name *obtain_name(struct esk_resolver *resolver, const char *address) {
    struct name *name = nullptr;
    for (struct esk_link *link = resolver->names.next; link != &resolver->names;) {
        struct name *known = ESK_CONTAINER(link, struct name, link);
        link = link->next;
        if (strcmp(known->address, address) == 0) {
            esk_list_remove(&known->link);
            name = known;
        } else if (resolver->name_count > NAMES_KEPT && !known->is_running) {
            esk_list_remove(&known->link);
            resolver->name_count--;
            free_name(known);
        }
    }
    if (name == nullptr) {
        name = esk_alloc(sizeof(*name));
        *name = (struct name){.resolver = resolver, .address = esk_text_copy(address)};
        resolver->name_count++;
    }
    esk_list_append(&resolver->names, &name->link);
    return name;
}

/* Starts a lookup, with the mutex held. A failure to create the thread counts as a failed
 * lookup. */
static void start_lookup(struct name *name) {
    pthread_t thread;
    name->is_running = pthread_create(&thread, nullptr, run_lookup, name) == 0;
    if (name->is_running) {
        name->resolver->holders++;
        pthread_detach(thread);
    } else {
        name->lookups++;
    }
}

bool esk_resolver_poll(struct esk_resolver *resolver, const char *address, uint64_t *lookup_id,
                       bool takes_stale, struct esk_host_addresses *found) {
    struct addrinfo *list = nullptr;
    if (*lookup_id == 0 && esk_endpoint_parse(address, &list)) {
        *found = take_addresses(list);
        return true;
    }
    pthread_mutex_lock(&resolver->mutex);
    struct name *name = obtain_name(resolver, address);
    if (*lookup_id == 0) {
        *lookup_id = name->lookups + 1;
    }
    if (name->lookups < *lookup_id && !name->is_running) {
        start_lookup(name);
    }
    bool is_final = name->lookups >= *lookup_id || (takes_stale && name->found.count > 0);
    *found = name->found;
    pthread_mutex_unlock(&resolver->mutex);
    return is_final;
}
