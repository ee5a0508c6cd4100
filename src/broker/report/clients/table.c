/* SPDX-License-Identifier: Apache-2.0 */
/* Creates and removes accounts, and counts their traffic; see table.h. Nothing runs on a timer:
 * readers skip what is too old, and the creation of an account frees it now and then. */
#include "base/hash.h"
#include "broker/report/clients/table_private.h"
#include "model/client_id.h"
#include "model/names.h"

#include <stdlib.h>

#define SOURCE_ACCOUNTS_MAX 64
#define TOPICS_MAX 256
/* The eighths of the budget up to which these are added. The rest is left for errors. */
#define ACCOUNT_EIGHTHS 5
#define TOPIC_EIGHTHS 6
#define MAP_ENTRY_BYTES 128 /* An entry's share of a hash map that has just doubled. */
#define SWEEP_INTERVAL_NS (10 * ESK_NS_PER_S)
#define WINDOW_NS (ESK_CLIENTS_WINDOW_MS * ESK_NS_PER_MS)
#define FULL_IDLE_NS (2 * ESKI_MINUTE_NS)
#define KEY_BYTES_MAX (3 * ESKI_CLIENT_NAME_BYTES)

static struct esk_clients_table *create(uint64_t bytes_max, const struct esk_log *log) {
    struct esk_clients_table *table = esk_alloc_zeroed(1, sizeof *table);
    table->bytes_max = bytes_max;
    table->log = log;
    return table;
}

struct esk_clients_table *esk_clients_table_create(uint64_t bytes_max, const struct esk_log *log) {
    struct esk_clients_table *table = create(bytes_max - bytes_max / 8, log);
    table->unserved = create(bytes_max / 8, log);
    return table;
}

uint64_t esk_clients_table_bytes(const struct esk_clients_table *table) {
    return table->bytes + table->unserved->bytes;
}

bool eski_client_table_charge(struct esk_clients_table *table, size_t bytes, unsigned eighths) {
    bool fits = table->bytes + bytes <= table->bytes_max / 8 * eighths;
    table->bytes += fits ? bytes : 0;
    return fits;
}

void eski_client_keep_text(char *kept, size_t kept_bytes, struct esk_slice text) {
    size_t size = ESK_MIN(text.size, kept_bytes - 1);
    for (size_t at = 0; at < size;) {
        size_t end = at + esk_utf8_valid_size(esk_slice(text.data + at, size - at));
        for (; at < end; at++) {
            kept[at] = (char)(text.data[at] < ' ' || text.data[at] == 0x7f ? '?' : text.data[at]);
        }
        if (at < size) {
            kept[at++] = '?';
        }
    }
    kept[size] = '\0';
}

/* --- Removing what is too old --- */

static size_t topic_bytes(size_t name_size) {
    return sizeof(struct eski_client_topic) + 2 * name_size + MAP_ENTRY_BYTES;
}

static void expire_topics(struct esk_client_account *account, uint64_t oldest_ns) {
    void *value;
    for (size_t at = 0; esk_map_next(&account->topics, &at, nullptr, &value);) {
        struct eski_client_topic *topic = value;
        if (topic->active_ns < oldest_ns) {
            (void)esk_map_remove(&account->topics, esk_slice(topic->name, topic->name_size));
            account->table->bytes -= topic_bytes(topic->name_size);
            account->last_topic = nullptr;
            free(topic);
        }
    }
    if (account->topics.count == 0) {
        esk_map_fini(&account->topics);
        esk_map_init(&account->topics);
    }
}

static uintptr_t source_accounts(const struct esk_clients_table *table, uint64_t source) {
    return (uintptr_t)esk_u64_map_get(&table->sources, source);
}

static void set_source_accounts(struct esk_clients_table *table, uint64_t source, uintptr_t count) {
    if (count > 0) {
        (void)esk_u64_map_put(&table->sources, source, (void *)count);
    } else {
        (void)esk_u64_map_remove(&table->sources, source);
    }
}

static uint64_t before(uint64_t now_ns, uint64_t span_ns) {
    return now_ns - ESK_MIN(now_ns, span_ns);
}

/* Removes the idle accounts, and from the others whatever is too old. */
static void sweep(struct esk_clients_table *table, uint64_t now_ns) {
    bool is_full = table->bytes > table->bytes_max / 8 * (ACCOUNT_EIGHTHS - 1);
    struct esk_slice key;
    void *value;
    for (size_t at = 0; esk_map_next(&table->accounts, &at, &key, &value);) {
        struct esk_client_account *account = value;
        uint64_t kept_ns = account->errors != nullptr ? ESKI_ERRORS_KEPT_NS : WINDOW_NS;
        bool is_idle = account->active_ns < before(now_ns, is_full ? FULL_IDLE_NS : kept_ns);
        expire_topics(account, is_idle ? UINT64_MAX : before(now_ns, WINDOW_NS));
        eski_client_errors_expire(account, is_idle ? UINT64_MAX : before(now_ns, kept_ns));
        if (is_idle) {
            (void)esk_map_remove(&table->accounts, esk_slice(account->key, key.size));
            set_source_accounts(table, account->source,
                                source_accounts(table, account->source) - 1);
            table->bytes -= account->charged_bytes;
            table->generation++;
            free(account);
        }
    }
}

static void sweep_if_due(struct esk_clients_table *table, uint64_t now_ns) {
    if (now_ns >= table->swept_ns + SWEEP_INTERVAL_NS) {
        table->swept_ns = now_ns;
        sweep(table, now_ns);
    }
}

void esk_clients_table_destroy(struct esk_clients_table *table) {
    if (table != nullptr) {
        esk_clients_table_destroy(table->unserved);
        sweep(table, UINT64_MAX);
        esk_map_fini(&table->accounts);
        esk_u64_map_fini(&table->sources);
        free(table);
    }
}

/* --- Finding an account --- */

/* The user, the address, the stem and the protocol, each with a NUL. */
struct key {
    char bytes[KEY_BYTES_MAX];
    size_t size, source_size;
};

static void append_to_key(struct key *key, struct esk_slice text, size_t bytes_max) {
    eski_client_keep_text(key->bytes + key->size, bytes_max, text);
    key->size += strlen(key->bytes + key->size) + 1;
}

/* Returns nullptr if there is no such account, and none may be created. One that stands for others
 * is exempt from the limit of its source, and the one for a full table from all limits. */
static struct esk_client_account *find(struct esk_clients_table *table,
                                       const struct esk_clients_identity *identity,
                                       unsigned fallbacks, uint64_t now_ns) {
    const struct esk_slice others = esk_slice_text(ESK_CLIENTS_OTHERS);
    const struct esk_slice stem = esk_client_id_stem(esk_slice_text(identity->client_id));
    struct key key;
    key.size = 0;
    append_to_key(&key, fallbacks > 1 ? others : esk_slice_text(identity->user),
                  ESKI_CLIENT_NAME_BYTES);
    append_to_key(&key, fallbacks > 1 ? others : esk_slice_text(identity->address), 64);
    key.source_size = key.size;
    append_to_key(&key, fallbacks > 0 ? others : stem, ESKI_CLIENT_ID_BYTES);
    append_to_key(&key, esk_slice_text(identity->protocol), 16);
    struct esk_client_account *account =
        esk_map_get(&table->accounts, esk_slice(key.bytes, key.size));
    if (account != nullptr) {
        return account;
    }
    uint64_t source = esk_hash64(key.bytes, key.source_size);
    size_t bytes = fallbacks > 1 ? 0 : sizeof *account + 2 * (key.size + MAP_ENTRY_BYTES);
    if ((fallbacks == 0 && source_accounts(table, source) >= SOURCE_ACCOUNTS_MAX) ||
        (bytes > 0 && !eski_client_table_charge(table, bytes, ACCOUNT_EIGHTHS))) {
        return nullptr;
    }
    account = esk_alloc_zeroed(1, sizeof *account + key.size);
    account->table = table;
    account->first_ns = account->active_ns = now_ns;
    account->source = source;
    account->charged_bytes = bytes;
    account->has_several_ids = fallbacks > 0;
    account->protocol = identity->protocol;
    account->user = memcpy(account->key, key.bytes, key.size);
    account->address = account->user + strlen(account->user) + 1;
    account->stem = account->key + key.source_size;
    eski_client_keep_text(account->client_id, sizeof account->client_id,
                          esk_slice_text(identity->client_id));
    (void)esk_map_put(&table->accounts, esk_slice(key.bytes, key.size), account);
    set_source_accounts(table, source, source_accounts(table, source) + 1);
    return account;
}

struct esk_clients_handle esk_clients_table_open(struct esk_clients_table *table,
                                                 const struct esk_clients_identity *identity,
                                                 uint64_t now_ns) {
    struct esk_client_account *account = nullptr;
    char id[ESKI_CLIENT_ID_BYTES];
    table = identity->is_unserved ? table->unserved : table;
    sweep_if_due(table, now_ns);
    for (unsigned fallbacks = 0; account == nullptr; fallbacks++) {
        account = find(table, identity, fallbacks, now_ns);
    }
    eski_client_keep_text(id, sizeof id, esk_slice_text(identity->client_id));
    account->has_several_ids |= strcmp(id, account->client_id) != 0;
    memcpy(account->client_id, id, strlen(id) + 1);
    if (identity->software[0] != '\0') {
        eski_client_keep_text(account->software, sizeof account->software,
                              esk_slice_text(identity->software));
    }
    account->active_ns = now_ns;
    return (struct esk_clients_handle){account, &table->generation, table->generation};
}

/* --- Counting --- */

void esk_clients_count_traffic(struct esk_client_account *account,
                               const uint64_t amounts[ESK_TRAFFIC_COUNT], uint64_t now_ns) {
    account->active_ns = now_ns;
    for (unsigned t = 0; t < ESK_TRAFFIC_COUNT; t++) {
        eski_series_add(&account->traffic[t], amounts[t], now_ns);
    }
}

/* Returns nullptr if the account lacks the topic and has no room for it. */
static struct eski_client_topic *find_topic(struct esk_client_account *account,
                                            struct esk_slice name, size_t count_max) {
    struct eski_client_topic *topic = esk_map_get(&account->topics, name);
    if (topic == nullptr && account->topics.count < count_max &&
        eski_client_table_charge(account->table, topic_bytes(name.size), TOPIC_EIGHTHS)) {
        topic = esk_alloc_zeroed(1, sizeof *topic + name.size + 1);
        topic->name_size = name.size;
        memcpy(topic->name, name.data, name.size);
        (void)esk_map_put(&account->topics, name, topic);
    }
    return topic;
}

void esk_clients_count_topic(struct esk_client_account *account, struct esk_slice name,
                             enum esk_clients_flow flow, uint64_t bytes, uint64_t now_ns) {
    struct eski_client_topic *topic = account->last_topic;
    account->active_ns = now_ns;
    if (topic == nullptr || topic->name_size != name.size ||
        memcmp(topic->name, name.data, name.size) != 0) {
        sweep_if_due(account->table, now_ns); /* It leaves this account, which is active. */
        topic = find_topic(account, name, TOPICS_MAX);
        topic = topic != nullptr
                    ? topic
                    : find_topic(account, esk_slice_text(ESK_CLIENTS_OTHERS), SIZE_MAX);
        account->last_topic = topic;
    }
    if (topic != nullptr) {
        topic->active_ns = now_ns;
        eski_series_add(&topic->flows[flow], bytes, now_ns);
    }
}

void eski_client_throttle_advance(struct eski_client_throttle *throttle, uint64_t now_ns) {
    uint64_t end_ns = ESK_MIN(throttle->until_ns, now_ns);
    throttle->counted_ns = ESK_MAX(throttle->counted_ns, before(end_ns, WINDOW_NS));
    while (throttle->counted_ns < end_ns) {
        uint64_t start_ns = throttle->counted_ns;
        throttle->counted_ns = ESK_MIN(end_ns, (start_ns / ESKI_MINUTE_NS + 1) * ESKI_MINUTE_NS);
        eski_series_add(&throttle->waited_ms,
                        throttle->counted_ns / ESK_NS_PER_MS - start_ns / ESK_NS_PER_MS, start_ns);
    }
}

void esk_clients_count_throttle(struct esk_client_account *account, uint64_t delay_ms,
                                const char *reason, uint64_t now_ns) {
    struct eski_client_throttle *throttle = &account->throttle;
    eski_client_throttle_advance(throttle, now_ns);
    if (throttle->until_ns == 0 ||
        now_ns > throttle->until_ns + ESK_CLIENTS_STREAK_GAP_MS * ESK_NS_PER_MS) {
        throttle->streak_ns = now_ns;
    }
    throttle->counted_ns = account->active_ns = now_ns;
    throttle->until_ns = ESK_MAX(throttle->until_ns, now_ns + delay_ms * ESK_NS_PER_MS);
    eski_client_keep_text(throttle->reason, sizeof throttle->reason, esk_slice_text(reason));
}
