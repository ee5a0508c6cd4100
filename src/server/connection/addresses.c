/* SPDX-License-Identifier: Apache-2.0 */
/* A map from client addresses to connection counts. An address without connections has no entry. */
#include "server/connection/addresses.h"

#include "base/assert.h"
#include "base/map.h"

#include <pthread.h>
#include <stdlib.h>

struct count {
    uint32_t connections;
};

struct esk_addresses {
    pthread_mutex_t mutex;
    struct esk_map counts; /* The values are struct count. */
    uint32_t connections_max;
    enum esk_limit limit;
    /* Element n - 1, a uint32_t, counts the addresses with at least n connections. The last element
     * is never 0, so the length is the number of connections of the busiest address. */
    struct esk_buffer at_least;
};

static void publish_usage(const struct esk_addresses *addresses) {
    esk_limit_set(addresses->limit, addresses->at_least.size / sizeof(uint32_t),
                  addresses->connections_max);
}

/* Records that an address opened its nth connection. */
static void count_up(struct esk_addresses *addresses, uint32_t nth) {
    if (addresses->at_least.size < nth * sizeof(uint32_t)) {
        esk_buffer_u32(&addresses->at_least, 0);
    }
    ((uint32_t *)(void *)addresses->at_least.data)[nth - 1]++;
    publish_usage(addresses);
}

/* Records that an address went from `nth` connections to one fewer. */
static void count_down(struct esk_addresses *addresses, uint32_t nth) {
    if (--((uint32_t *)(void *)addresses->at_least.data)[nth - 1] == 0) {
        addresses->at_least.size -= sizeof(uint32_t);
    }
    publish_usage(addresses);
}

struct esk_addresses *esk_addresses_create(uint32_t connections_max, enum esk_limit limit) {
    struct esk_addresses *addresses = esk_alloc_zeroed(1, sizeof *addresses);
    addresses->connections_max = connections_max;
    addresses->limit = limit;
    publish_usage(addresses);
    esk_map_init(&addresses->counts);
    pthread_mutex_init(&addresses->mutex, nullptr);
    return addresses;
}

void esk_addresses_destroy(struct esk_addresses *addresses) {
    ESK_ASSERT(addresses->counts.count == 0);
    esk_map_fini(&addresses->counts);
    esk_buffer_fini(&addresses->at_least);
    pthread_mutex_destroy(&addresses->mutex);
    free(addresses);
}

bool esk_addresses_enter(struct esk_addresses *addresses, const struct esk_peer *peer) {
    struct esk_slice key = esk_slice(peer->bytes, sizeof peer->bytes);
    pthread_mutex_lock(&addresses->mutex);
    struct count *count = esk_map_get(&addresses->counts, key);
    bool fits = (count ? count->connections : 0) < addresses->connections_max;
    if (fits && !count) {
        count = esk_alloc_zeroed(1, sizeof *count);
        (void)esk_map_put(&addresses->counts, key, count);
    }
    if (fits) {
        count_up(addresses, ++count->connections);
    }
    pthread_mutex_unlock(&addresses->mutex);
    if (!fits) {
        esk_limit_refuse(addresses->limit);
    }
    return fits;
}

void esk_addresses_leave(struct esk_addresses *addresses, const struct esk_peer *peer) {
    struct esk_slice key = esk_slice(peer->bytes, sizeof peer->bytes);
    pthread_mutex_lock(&addresses->mutex);
    struct count *count = esk_map_get(&addresses->counts, key);
    ESK_ASSERT(count && count->connections > 0);
    count_down(addresses, count->connections);
    if (--count->connections == 0) {
        (void)esk_map_remove(&addresses->counts, key);
        free(count);
    }
    pthread_mutex_unlock(&addresses->mutex);
}
