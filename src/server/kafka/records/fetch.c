/* SPDX-License-Identifier: Apache-2.0 */
/* Fetch, with sessions (KIP-227) and read_committed (KIP-98). Batches go to the socket as stored:
 * from memory by reference, or from the page cache by sendfile. Only versions below 4 need the
 * batches converted to message sets, which a helper thread does.
 *
 * A session whose consumer has caught up keeps its fetch, which goes on watching the partitions.
 * The next Fetch continues it, and so costs nothing for the partitions that have no new records.
 *
 * The callbacks stand for this sequential code:
 *
 *   list the session's partitions, and check access      // esk_kafka_fetch, fill_items
 *   await their batches, up to max_wait_ms               // start_fetch, on_fetched
 *   if memory was short: await it, and fetch again       // awaits_memory, on_memory
 *   if the version is below 4: convert on a helper       // convert_items, on_converted
 *   respond                                              // answer_fetch
 */
#include "server/kafka/records/handlers.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/consume/fetch.h"
#include "broker/core/memory.h"
#include "broker/metadata/replica_set.h"
#include "broker/progress/fetch_positions.h"
#include "observe/limits.h"
#include "server/connection/connection.h"
#include "server/kafka/protocol/accounting.h"
#include "server/kafka/protocol/isolation.h"
#include "server/kafka/protocol/nodes.h"
#include "server/kafka/records/fetch_order_private.h"
#include "server/kafka/records/topic_private.h"
#include "storage/segment/loan.h"
#include "wire/kafka/message_set.h"

#include <stdlib.h>

#define TIMESTAMP_VERSION 2 /* First version whose messages use magic 1. */
#define BATCH_VERSION 4
#define ZSTD_VERSION 10
/* Kafka's followers serve a Fetch from this version on, and clients that send no leader epoch rely
 * on that. longlang/phpkafka 1.2.5 never looks up a leader again, and @platformatic/kafka 2.15
 * repeats a refused Fetch at the former leader. */
#define FOLLOWER_VERSION 11
#define LEADER_VERSION 16 /* First version with leader hints (KIP-951). */
#define READ_COMMITTED 1
/* Batches up to this size are copied into the output, which is cheaper than a separate write
 * vector. */
#define COPIED_BYTES_MAX 2048
/* Once a Fetch has decompressed this many bytes to convert batches to message sets, its remaining
 * partitions are left for the next Fetch. */
#define CONVERTED_BYTES_MAX (128u << 20)
/* The longest wait of a repeated read. A request to end the wait may have come before the read. */
#define REPEATED_WAIT_MS_MAX 500
/* A session with fewer partitions gains nothing by keeping its fetch. */
#define KEPT_PARTITIONS_MIN 8
/* A kept fetch is replaced after this long (1 s), so that the consumer also learns of the changes
 * that call no watch, such as a new log start offset. */
#define KEPT_NS ESK_NS_PER_S

struct row {
    struct eski_fetch_entry *entry;
    int16_t code;   /* An error found before reading the log, or NONE. */
    int64_t offset; /* Where the read begins. */
};

struct eski_fetch {
    struct esk_kafka_call *call;
    struct eski_fetch_list list;
    struct row *rows; /* Parallel to broker_fetch.items. */
    struct esk_fetch broker_fetch;
    uint64_t acl_version;      /* The version of the ACLs that authorized the request. */
    uint64_t login_expires_ns; /* Changes when the client authenticates again. */
    uint64_t deadline_ns;
    /* Only if the fetch keeps its watches: until when it may be continued, and the memory that is
     * charged for it. */
    uint64_t kept_until_ns;
    uint64_t kept_bytes;
    bool is_reordered; /* The items are not in the order of the list. */
    bool has_waited;   /* For memory. The response is then sent if it has any records. */
    bool reads_again;  /* The conversion has skipped batches without messages for the client. */
};

static bool is_same_topic(const struct eski_fetch_entry *a, const struct eski_fetch_entry *b) {
    bool is_one_name =
        a->name.size == b->name.size && (a->name.size == 0 || a->name.data == b->name.data);
    return (is_one_name || esk_slice_equal(a->name, b->name)) &&
           memcmp(&a->id, &b->id, sizeof a->id) == 0;
}

static struct row *row_of(const struct eski_fetch *fetch, const struct esk_fetch_item *item) {
    return &fetch->rows[item - fetch->broker_fetch.items];
}

static uint64_t now_ns(const struct esk_kafka_call *call) {
    return esk_loop_now_ns(esk_broker_shard_loop(call->broker));
}

static uint32_t not_negative(int32_t number) {
    return number < 0 ? 0 : (uint32_t)number;
}

/* --- Keeping a fetch for the session's next request --- */

static void on_unwatched(struct esk_fetch *broker_fetch) {
    struct eski_fetch *fetch = ESK_CONTAINER(broker_fetch, struct eski_fetch, broker_fetch);
    esk_request_memory_release(broker_fetch->home, ESK_BUDGET_FETCHES, fetch->kept_bytes);
    free(broker_fetch->items);
    free(fetch->rows);
    free(fetch);
}

void eski_fetch_discard(struct eski_fetch *fetch) {
    if (fetch != nullptr) {
        fetch->broker_fetch.done = on_unwatched;
        esk_fetch_unwatch(&fetch->broker_fetch);
    }
}

static bool is_where_asked(const struct eski_fetch *fetch, const struct eski_fetch_entry *entry) {
    const struct esk_fetch_item *item = &fetch->broker_fetch.items[entry->row];
    return item->offset == (uint64_t)entry->offset && item->leader_epoch == entry->leader_epoch &&
           item->bytes_max == not_negative(entry->bytes_max);
}

/* Returns whether the request asks for exactly what follows the kept fetch's last response. */
static bool may_continue(const struct eski_fetch *fetch, const struct esk_kafka_call *call,
                         const struct eski_fetch_list *list) {
    const struct esk_kafka_fetch_request *request = call->request;
    bool may = list->has_same_partitions && now_ns(call) < fetch->kept_until_ns &&
               fetch->login_expires_ns == call->session->expires_ns &&
               fetch->acl_version == esk_caller_acl_version(call->caller) &&
               fetch->broker_fetch.ends_at_stable == (request->isolation_level == READ_COMMITTED);
    for (size_t i = 0; may && i < list->updated_count; i++) {
        may = is_where_asked(fetch, list->updated[i]);
    }
    for (const struct esk_fetch_item *item = fetch->broker_fetch.examined; may && item != nullptr;
         item = item->next) {
        may = is_where_asked(fetch, row_of(fetch, item)->entry);
    }
    return may;
}

/* Creates a fetch of all the list's partitions. It outlives the call if it will keep its watches.
 */
static struct eski_fetch *create_fetch(struct esk_kafka_call *call,
                                       const struct eski_fetch_list *list, bool may_keep) {
    struct eski_fetch *fetch;
    uint64_t bytes = list->count * (sizeof(struct esk_fetch_item) + sizeof(struct row));
    if (may_keep && list->has_same_partitions && list->progress->is_caught_up &&
        list->count >= KEPT_PARTITIONS_MIN &&
        esk_request_memory_acquire_spare(call->broker, ESK_BUDGET_FETCHES, bytes)) {
        fetch = esk_alloc_zeroed(1, sizeof *fetch);
        fetch->broker_fetch.items = esk_alloc_zeroed(list->count, sizeof(struct esk_fetch_item));
        fetch->rows = esk_alloc_zeroed(list->count, sizeof *fetch->rows);
        fetch->kept_bytes = bytes;
        fetch->kept_until_ns = now_ns(call) + KEPT_NS;
    } else {
        fetch = esk_kafka_alloc(call, 1, sizeof *fetch);
        ESK_KAFKA_NEW(call, fetch->broker_fetch.items, list->count);
        ESK_KAFKA_NEW(call, fetch->rows, list->count);
    }
    fetch->acl_version = esk_caller_acl_version(call->caller);
    fetch->login_expires_ns = call->session->expires_ns;
    fetch->is_reordered = eski_fetch_order_assign(call, list);
    for (size_t i = 0; i < list->count; i++) {
        struct eski_fetch_entry *entry = list->entries[i];
        fetch->rows[entry->row] = (struct row){.entry = entry, .offset = entry->offset};
    }
    return fetch;
}

/* Releases the answered fetch's batches, and leaves the fetch to its session or discards it. */
static void end_fetch(struct eski_fetch *fetch) {
    struct esk_fetch *broker_fetch = &fetch->broker_fetch;
    for (struct esk_fetch_item *item = broker_fetch->examined; item != nullptr; item = item->next) {
        esk_fetch_item_release(item);
    }
    if (fetch->list.progress != nullptr) {
        fetch->list.progress->is_caught_up = broker_fetch->is_caught_up;
    }
    if (broker_fetch->keeps_watches && broker_fetch->is_caught_up) {
        fetch->list.progress->kept = fetch;
    } else if (broker_fetch->keeps_watches) {
        eski_fetch_discard(fetch);
    }
}

/* --- Building the Fetch response --- */

static void return_segment(void *segment) {
    esk_segment_return(segment);
}

static void release_segment(void *segment) {
    esk_segment_release(segment);
}

static bool read_segment(void *segment, uint64_t position, uint8_t *bytes, size_t size) {
    size_t got;
    struct esk_error error; /* The client's next Fetch reports the fault. */
    return esk_segment_read(segment, bytes, size, position, position + size, 0, &got, &error) ==
               ESK_OK &&
           got == size;
}

/* Queues one partition's batches on the connection. records.data points at its esk_fetch_item. */
static void send_item(struct esk_connection *connection, struct esk_slice records) {
    size_t count;
    struct esk_fetch_part *part = esk_fetch_parts((const void *)records.data, &count);
    for (; count > 0; count--, part++) {
        struct esk_read_part *memory = &part->memory;
        if (memory->block == nullptr) {
            const struct esk_file_bytes bytes = {part->span.descriptor, part->span.position,
                                                 return_segment, part->span.segment, nullptr};
            esk_connection_write_file(connection, &bytes, part->span.size);
            part->span.segment = nullptr;
        } else if (memory->size <= COPIED_BYTES_MAX) {
            esk_connection_write(connection, memory->block->data + memory->position, memory->size);
        } else if (part->origin != nullptr) {
            const struct esk_file_bytes origin = {-1, part->origin_position, release_segment,
                                                  part->origin, read_segment};
            esk_connection_write_evictable(connection, &memory->block, memory->position,
                                           memory->size, &origin);
            part->origin = nullptr;
        } else {
            esk_connection_write_block(connection, &memory->block, memory->position, memory->size);
        }
    }
}

static int compare_first_offsets(const void *a, const void *b) {
    const struct esk_kafka_fetch_response_aborted_transaction *left = a;
    const struct esk_kafka_fetch_response_aborted_transaction *right = b;
    return left->first_offset < right->first_offset ? -1 : left->first_offset > right->first_offset;
}

static int compare_producers_and_markers(const void *a, const void *b) {
    const struct esk_aborted_range *left = a, *right = b;
    if (left->producer_id != right->producer_id) {
        return left->producer_id < right->producer_id ? -1 : 1;
    }
    return (left->marker_offset > right->marker_offset) -
           (left->marker_offset < right->marker_offset);
}

/* After a recovery, a producer may have overlapping ranges from its snapshot and from its segments.
 * A consumer needs one range for each marker, which begins after the last. Returns their number. */
static size_t separate_ranges(struct esk_aborted_range *ranges, size_t count) {
    qsort(ranges, count, sizeof(*ranges), compare_producers_and_markers);
    for (size_t i = count - 1; i > 0; i--) {
        struct esk_aborted_range *earlier = &ranges[i - 1], *later = &ranges[i];
        if (earlier->producer_id == later->producer_id &&
            later->first_offset <= earlier->marker_offset) {
            earlier->first_offset = ESK_MIN(earlier->first_offset, later->first_offset);
            later->first_offset = earlier->marker_offset + 1;
            *later = later->first_offset > later->marker_offset ? ranges[--count] : *later;
        }
    }
    return count;
}

static void list_aborted(struct esk_kafka_call *call, const struct esk_fetch_item *item,
                         struct esk_kafka_fetch_response_partition_data *data) {
    struct esk_aborted_range *ranges = (void *)item->aborted.data;
    const size_t count = separate_ranges(ranges, item->aborted.size / sizeof(*ranges));
    struct esk_kafka_fetch_response_aborted_transaction *listed;
    data->aborted_transactions.items = ESK_KAFKA_NEW(call, listed, count);
    data->aborted_transactions.count = (int32_t)count;
    for (size_t i = 0; i < count; i++) {
        listed[i].producer_id = (int64_t)ranges[i].producer_id;
        listed[i].first_offset = (int64_t)ranges[i].first_offset;
    }
    qsort(listed, count, sizeof(*listed), compare_first_offsets);
}

static struct esk_kafka_fetch_response_partition_data
describe_item(const struct eski_fetch *fetch, const struct esk_fetch_item *item) {
    const struct esk_kafka_fetch_request *request = fetch->call->request;
    const struct row *row = row_of(fetch, item);
    bool is_read = item->err == ESK_OK;
    struct esk_kafka_fetch_response_partition_data data = {
        .partition_index = row->entry->partition,
        .error_code = row->code,
        .high_watermark = is_read ? (int64_t)item->high_watermark : -1,
        .last_stable_offset = is_read ? (int64_t)item->stable_offset : -1,
        .log_start_offset = is_read ? (int64_t)item->start_offset : -1,
        .diverging_epoch = {-1, -1, nullptr},
        .current_leader = {-1, -1, nullptr},
        .snapshot_id = {-1, -1, nullptr},
        .aborted_transactions.count =
            row->code != 0 || (is_read && request->isolation_level == READ_COMMITTED) ? 0 : -1,
        .preferred_read_replica = item->preferred_node != 0 ? (int32_t)item->preferred_node : -1,
        .records = esk_slice(item, item->bytes),
    };
    if (item->aborted.size > 0) {
        list_aborted(fetch->call, item, &data);
    }
    if (!is_read && row->code == ESK_KAFKA_ERR_NONE) {
        data.error_code = eski_kafka_partition_code(fetch->call, item->err);
        if (fetch->call->version >= LEADER_VERSION) {
            esk_kafka_name_leader(fetch->call, item->group_id, item->err,
                                  &data.current_leader.leader_id,
                                  &data.current_leader.leader_epoch);
        }
    }
    return data;
}

/* Returns whether the response lists a partition. An incremental response lists only those that
 * have something new to tell. */
static bool is_listed(const struct eski_fetch *fetch, const struct esk_fetch_item *item) {
    const struct eski_fetch_entry *entry = row_of(fetch, item)->entry;
    return !fetch->list.is_incremental || item->bytes > 0 || item->err != ESK_OK ||
           item->preferred_node != 0 ||
           (int64_t)item->high_watermark != entry->sent_high_watermark ||
           (int64_t)item->start_offset != entry->sent_start_offset;
}

static void check_isolation(const struct eski_fetch *fetch) {
    bool is_isolated = esk_broker_is_isolated(fetch->call->broker);
    for (size_t i = 0; i < fetch->list.count; i++) {
        if (fetch->rows[i].code == ESK_KAFKA_ERR_NONE) {
            (void)esk_kafka_check_isolation(fetch->call, fetch->broker_fetch.items[i].group_id);
            if (!is_isolated) {
                return; /* The other partitions would give the same result. */
            }
        }
    }
}

/* Moves the partitions that got records to the end, so that the next Fetch serves the others
 * first. */
static void rotate_entries(const struct eski_fetch *fetch) {
    size_t count = fetch->list.count;
    struct eski_fetch_entry **next = fetch->list.entries;
    for (size_t i = 0; i < count; i++) {
        if (fetch->broker_fetch.items[i].bytes == 0) {
            *next++ = fetch->rows[i].entry;
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (fetch->broker_fetch.items[i].bytes > 0) {
            *next++ = fetch->rows[i].entry;
        }
    }
}

/* Charges the records to the quota, or drops them if they must be withheld. Returns the response's
 * ThrottleTimeMs. */
static int32_t settle_quota(struct eski_fetch *fetch) {
    struct esk_fetch *broker_fetch = &fetch->broker_fetch;
    struct esk_fetch_yield yield = {.is_caught_up = broker_fetch->is_caught_up};
    struct esk_fetch_item *item;
    int32_t throttle_ms;
    for (item = broker_fetch->examined; item != nullptr; item = item->next) {
        yield.bytes += item->bytes;
    }
    if (!esk_kafka_settle_fetch(fetch->call, yield, &throttle_ms)) {
        broker_fetch->is_caught_up = false;
        for (item = broker_fetch->examined; item != nullptr; item = item->next) {
            esk_fetch_item_release(item);
        }
    }
    return throttle_ms;
}

static void note_positions(const struct eski_fetch *fetch) {
    struct esk_fetch_reader *reader = esk_kafka_fetch_reader(fetch->call);
    bool notes_all = esk_fetch_reader_begin(reader, !fetch->broker_fetch.is_continued);
    for (const struct esk_fetch_item *item = fetch->broker_fetch.examined; item != nullptr;
         item = item->next) {
        bool is_refused = item->err != ESK_OK || item->preferred_node != 0;
        if (notes_all || item->bytes > 0 || is_refused) {
            uint64_t asked = (uint64_t)row_of(fetch, item)->entry->offset;
            const struct esk_fetch_note note = {.group_id = item->group_id,
                                                .asked_offset = asked,
                                                .next_offset =
                                                    item->bytes > 0 ? item->offset : asked,
                                                .start_offset = item->start_offset,
                                                .stable_offset = item->stable_offset,
                                                .is_refused = is_refused};
            esk_fetch_reader_note(reader, &note);
        }
    }
}

/* A full response has the order of its request, so that it lists no topic twice. */
static void restore_order(struct eski_fetch *fetch) {
    struct esk_fetch_item **end = &fetch->broker_fetch.examined;
    for (size_t i = 0; i < fetch->list.count; i++) {
        *end = &fetch->broker_fetch.items[fetch->list.entries[i]->row];
        end = &(*end)->next;
    }
    *end = nullptr;
}

static void answer_fetch(struct esk_kafka_call *call) {
    struct eski_fetch *fetch = call->state;
    struct esk_kafka_fetch_response response = {.throttle_time_ms = settle_quota(fetch),
                                                .session_id = fetch->list.session_id};
    struct esk_kafka_fetch_response_fetchable_topic_response *topics;
    struct esk_kafka_fetch_response_partition_data *data;
    size_t listed_count = 0;
    eski_fetch_order_note(call, &fetch->list, &fetch->broker_fetch);
    if (fetch->is_reordered) {
        restore_order(fetch);
    }
    struct esk_fetch_item *examined = fetch->broker_fetch.examined;
    for (const struct esk_fetch_item *item = examined; item != nullptr; item = item->next) {
        listed_count += is_listed(fetch, item);
    }
    response.responses.items = ESK_KAFKA_NEW(call, topics, listed_count);
    ESK_KAFKA_NEW(call, data, listed_count);
    check_isolation(fetch);
    const struct eski_fetch_entry *last = nullptr;
    for (const struct esk_fetch_item *item = examined; item != nullptr; item = item->next) {
        if (!is_listed(fetch, item)) {
            continue;
        }
        struct eski_fetch_entry *entry = row_of(fetch, item)->entry;
        *data = describe_item(fetch, item);
        entry->sent_high_watermark = data->high_watermark;
        entry->sent_start_offset = data->log_start_offset;
        if (data->current_leader.leader_id >= 0 && response.node_endpoints.count == 0) {
            ESK_KAFKA_FILL_NODES(call, response.node_endpoints, node_id);
        }
        if (last == nullptr || !is_same_topic(last, entry)) {
            topics[response.responses.count++] =
                (struct esk_kafka_fetch_response_fetchable_topic_response){
                    entry->name, entry->id, {data, 0}, nullptr};
        }
        topics[response.responses.count - 1].partitions.count++;
        last = entry;
        data++;
    }
    if (!fetch->broker_fetch.is_continued || !fetch->broker_fetch.is_caught_up) {
        rotate_entries(fetch);
    }
    note_positions(fetch);
    esk_kafka_count_fetched(call, &response);
    esk_kafka_hold_records(call, &fetch->broker_fetch.memory);
    esk_kafka_send_records(call, &response, send_item);
    end_fetch(fetch);
    esk_kafka_answer(call, nullptr);
}

/* Converts the fetched batches to message sets, on a helper thread. Decompressed records can be far
 * larger than the batches, so the byte limits are applied again.
 *
 * Markers yield no messages, and neither does a compacted batch beyond its last record. The client
 * cannot advance past them, and they would take the place of the one batch that may be oversized in
 * every Fetch. If the response would begin with such batches, the read is repeated after them. */
static void convert_items(struct esk_kafka_call *call) {
    struct eski_fetch *fetch = call->state;
    size_t total = 0;
    size_t converted_bytes = 0;
    struct esk_reservation *memory = &fetch->broker_fetch.memory;
    /* The message sets replace the batches. */
    memory->used[ESK_POOL_BACKLOG_RESPONSES] = memory->used[ESK_POOL_LOG_END_RESPONSES] = 0;
    memory->wanted_bytes = 0;
    for (size_t i = 0; i < fetch->list.count && !(fetch->reads_again && total > 0); i++) {
        struct esk_fetch_item *item = &fetch->broker_fetch.items[i];
        size_t room =
            fetch->broker_fetch.bytes_max > total ? fetch->broker_fetch.bytes_max - total : 0;
        struct esk_message_set_writer writer = {
            .magic = (int8_t)(call->version >= TIMESTAMP_VERSION),
            .offset = fetch->rows[i].offset,
            .bytes_max = ESK_MIN(room, item->bytes_max),
            .is_full = converted_bytes > CONVERTED_BYTES_MAX || memory->wanted_bytes > 0,
        };
        size_t count;
        const struct esk_fetch_part *part = esk_fetch_parts(item, &count);
        for (; count > 0 && item->err == ESK_OK; count--, part++) {
            item->err = esk_message_set_add(
                &writer,
                esk_slice(part->memory.block->data + part->memory.position, part->memory.size));
        }
        converted_bytes += writer.inflated_bytes;
        if (total == 0 && item->bytes > 0 && item->err == ESK_OK && writer.set.size == 0 &&
            !writer.is_full) {
            fetch->rows[i].offset = (int64_t)item->offset;
            fetch->reads_again = true;
        }
        esk_fetch_item_release(item);
        if (item->err == ESK_OK && writer.set.size > 0 &&
            (total == 0 || writer.set.size <= writer.bytes_max) &&
            esk_reserve(memory, esk_response_pool(item->offset < item->high_watermark),
                        writer.set.size, total == 0 ? ESK_ESSENTIAL : ESK_OPTIONAL)) {
            item->bytes = (uint32_t)writer.set.size;
            const struct esk_fetch_part set = {
                .memory = {esk_block_copy(esk_buffer_slice(&writer.set)), 0, item->bytes}};
            esk_buffer_append(&item->parts, &set, sizeof set);
            total += item->bytes;
        } else if (writer.set.size > 0 && total == 0) {
            fetch->broker_fetch.starved_group_id = item->group_id;
        }
        esk_buffer_fini(&writer.set);
    }
    esk_reservation_release_transient(memory);
}

/* Applies ACLs that changed while the request waited for records. */
static void authorize_again(struct eski_fetch *fetch) {
    struct esk_fetch_item **end = &fetch->broker_fetch.examined;
    for (size_t i = 0; i < fetch->list.count; i++) {
        struct esk_fetch_item *item = &fetch->broker_fetch.items[i];
        struct row *row = &fetch->rows[i];
        struct esk_topic_view topic;
        if (row->code == ESK_KAFKA_ERR_NONE) {
            row->code =
                eski_kafka_open_topic(fetch->call, row->entry->name, &row->entry->id, &topic);
        }
        if (row->code != ESK_KAFKA_ERR_NONE) {
            esk_fetch_item_release(item);
            item->err = ESK_ERR_NOT_FOUND;
            item->preferred_node = 0;
            fetch->broker_fetch.is_caught_up = false;
        }
        *end = item;
        end = &item->next;
    }
    *end = nullptr;
}

static void start_fetch(struct eski_fetch *fetch, uint32_t wait_ms);

static void release_items(struct eski_fetch *fetch) {
    for (size_t i = 0; i < fetch->list.count; i++) {
        esk_fetch_item_release(&fetch->broker_fetch.items[i]);
    }
}

static void fetch_again(struct eski_fetch *fetch, uint32_t wait_ms) {
    if (esk_connection_is_open(fetch->call->session->connection)) {
        start_fetch(fetch, wait_ms);
    } else {
        (void)settle_quota(fetch); /* Other connections may share the reserved quota. */
        esk_reservation_release(&fetch->broker_fetch.memory);
        esk_kafka_answer(fetch->call, nullptr);
    }
}

static void on_memory(struct esk_mail *mail) {
    struct eski_fetch *fetch = ESK_CONTAINER(mail, struct eski_fetch, broker_fetch.memory.mail);
    fetch->call->expedite = nullptr;
    fetch->has_waited = true;
    fetch_again(fetch, 0);
}

static void expedite_wait(struct esk_kafka_call *call) {
    struct eski_fetch *fetch = call->state;
    esk_reservation_expedite(&fetch->broker_fetch.memory);
}

/* Returns true if the Fetch waits for memory and then reads again. That wait ignores MaxWaitMs,
 * because an empty response would cost the client its place in the queue. A kept fetch cannot start
 * over, but the session's next Fetch is not kept. */
static bool awaits_memory(struct eski_fetch *fetch) {
    struct esk_fetch *broker_fetch = &fetch->broker_fetch;
    const struct esk_connection *connection = fetch->call->session->connection;
    bool waits = broker_fetch->memory.wanted_bytes > 0 && !broker_fetch->keeps_watches &&
                 !esk_connection_is_abandoned(connection) && !esk_connection_stopping(connection);
    for (size_t i = 0; waits && fetch->has_waited && i < fetch->list.count; i++) {
        waits = broker_fetch->items[i].bytes == 0;
    }
    if (waits) {
        esk_limit_refuse(ESK_LIMIT_FETCH_MEMORY);
        release_items(fetch);
        fetch->call->expedite = expedite_wait;
        esk_reservation_wait(&broker_fetch->memory,
                             &esk_broker_shard_loop(fetch->call->broker)->executor, on_memory);
    }
    return waits;
}

static void on_converted(struct esk_kafka_call *call) {
    struct eski_fetch *fetch = call->state;
    bool reads_again = fetch->reads_again;
    fetch->reads_again = false;
    if (awaits_memory(fetch)) {
        return;
    }
    if (!reads_again) {
        answer_fetch(call);
        return;
    }
    release_items(fetch);
    esk_reservation_release(&fetch->broker_fetch.memory);
    uint64_t left_ns = fetch->deadline_ns - ESK_MIN(fetch->deadline_ns, now_ns(call));
    fetch_again(fetch, (uint32_t)ESK_MIN(left_ns / ESK_NS_PER_MS, REPEATED_WAIT_MS_MAX));
}

static void on_fetched(struct esk_fetch *broker_fetch) {
    struct esk_kafka_call *call =
        ESK_CONTAINER(broker_fetch, struct eski_fetch, broker_fetch)->call;
    struct eski_fetch *fetch = call->state;
    call->expedite = nullptr;
    if (awaits_memory(fetch)) {
        return;
    }
    if (fetch->acl_version != esk_caller_acl_version(call->caller)) {
        authorize_again(fetch);
    }
    if (call->version < BATCH_VERSION) {
        esk_kafka_defer(call, ESK_WORK_RECORDS, convert_items, on_converted);
    } else {
        answer_fetch(call);
    }
}

/* --- Handling the Fetch request --- */

static int16_t open_for_reading(struct esk_kafka_call *call, const struct eski_fetch_entry *entry,
                                struct esk_topic_view *topic) {
    int16_t code = eski_kafka_open_topic(call, entry->name, &entry->id, topic);
    if (code == ESK_KAFKA_ERR_NONE && topic->config.compression_type == ESK_CODEC_ZSTD &&
        call->version >= BATCH_VERSION && call->version < ZSTD_VERSION) {
        return ESK_KAFKA_ERR_UNSUPPORTED_COMPRESSION_TYPE;
    }
    return code;
}

static void fill_items(struct eski_fetch *fetch) {
    struct esk_topic_view topic;
    int16_t code = ESK_KAFKA_ERR_NONE;
    for (size_t i = 0; i < fetch->list.count; i++) {
        struct esk_fetch_item *item = &fetch->broker_fetch.items[i];
        struct row *row = &fetch->rows[i];
        const struct eski_fetch_entry *entry = row->entry;
        if (i == 0 || !is_same_topic(row[-1].entry, entry)) {
            code = open_for_reading(fetch->call, entry, &topic);
        }
        *item = (struct esk_fetch_item){0};
        row->code = code;
        if (code == ESK_KAFKA_ERR_NONE && (uint32_t)entry->partition >= topic.partition_count) {
            row->code = ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION;
        }
        if (row->code != ESK_KAFKA_ERR_NONE) {
            item->err = ESK_ERR_NOT_FOUND;
            continue;
        }
        item->group_id = esk_partition_group(&topic.groups, (uint32_t)entry->partition);
        item->offset = (uint64_t)row->offset; /* A negative offset wraps and is out of range. */
        item->bytes_max = not_negative(entry->bytes_max);
        item->leader_epoch = entry->leader_epoch;
    }
}

static void expedite_fetch(struct esk_kafka_call *call) {
    struct eski_fetch *fetch = call->state;
    esk_fetch_expedite(&fetch->broker_fetch);
}

static void set_limits(struct eski_fetch *fetch, uint32_t wait_ms) {
    struct esk_kafka_call *call = fetch->call;
    const struct esk_kafka_fetch_request *request = call->request;
    fetch->broker_fetch.bytes_min = esk_client_quota_bound_consume(
        call->broker, call->caller, call->client_id, not_negative(request->min_bytes));
    fetch->broker_fetch.bytes_max = esk_client_quota_bound_consume(
        call->broker, call->caller, call->client_id, not_negative(request->max_bytes));
    fetch->broker_fetch.wait_ms = wait_ms;
    call->expedite = expedite_fetch;
}

static void start_fetch(struct eski_fetch *fetch, uint32_t wait_ms) {
    struct esk_kafka_call *call = fetch->call;
    const struct esk_kafka_fetch_request *request = call->request;
    fetch->broker_fetch = (struct esk_fetch){
        .items = fetch->broker_fetch.items,
        .count = fetch->list.count,
        .takes_spans =
            call->version >= BATCH_VERSION && esk_connection_sends_files(call->session->connection),
        .sends_blocks = call->version >= BATCH_VERSION,
        .ends_at_stable = request->isolation_level == READ_COMMITTED,
        .rack_nodes = fetch->broker_fetch.rack_nodes,
        .stays_at_follower = call->version >= FOLLOWER_VERSION,
        .keeps_watches = fetch->kept_bytes > 0,
        .done = on_fetched,
        .memory = fetch->broker_fetch.memory,
        .starved_group_id = fetch->broker_fetch.starved_group_id,
    };
    set_limits(fetch, wait_ms);
    fill_items(fetch);
    esk_broker_fetch(call->broker, &fetch->broker_fetch);
}

void esk_kafka_fetch(struct esk_kafka_call *call) {
    const struct esk_kafka_fetch_request *request = call->request;
    struct eski_fetch_list list;
    int16_t code = eski_fetch_list_of(call, &list);
    if (code != ESK_KAFKA_ERR_NONE) {
        esk_kafka_answer(call, &(struct esk_kafka_fetch_response){.error_code = code});
        return;
    }
    struct eski_fetch *kept = nullptr;
    if (list.progress != nullptr) {
        kept = list.progress->kept;
        list.progress->kept = nullptr;
    }
    int32_t throttle_ms;
    /* As in Kafka, a throttled Fetch returns no partitions and no new session. */
    if (!esk_kafka_reserve_fetch(call, &throttle_ms)) {
        eski_fetch_discard(kept);
        esk_kafka_answer(call, &(struct esk_kafka_fetch_response){
                                   .throttle_time_ms = throttle_ms,
                                   .session_id = list.is_incremental ? list.session_id : 0});
        return;
    }
    /* With a rack, each Fetch must choose the replicas anew. */
    const struct esk_node_set *rack_nodes = esk_kafka_nodes_in_rack(call, request->rack_id);
    bool continues = kept != nullptr && rack_nodes == nullptr && may_continue(kept, call, &list);
    struct eski_fetch *fetch = continues ? kept : create_fetch(call, &list, rack_nodes == nullptr);
    uint32_t wait_ms = not_negative(request->max_wait_ms);
    call->state = fetch;
    fetch->call = call;
    fetch->list = list;
    fetch->deadline_ns = now_ns(call) + wait_ms * ESK_NS_PER_MS;
    if (continues) {
        set_limits(fetch, wait_ms);
        esk_fetch_continue(&fetch->broker_fetch);
        return;
    }
    eski_fetch_discard(kept);
    fetch->broker_fetch.rack_nodes = rack_nodes;
    start_fetch(fetch, wait_ms);
}
