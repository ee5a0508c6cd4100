/* SPDX-License-Identifier: Apache-2.0 */
/* Sends, receives and stores leader announcements; see leaders_private.h. */
#include "broker/metadata/leaders_private.h"

#include "base/counted_by.h"
#include "broker/core/visits_private.h"

#include <stdlib.h>

/* The flags of an announcement. */
enum { FLAG_ENDED = 1, FLAG_STALLED = 2 };

struct eski_leaders {
    struct esk_broker_shard *shard;
    struct esk_u64_map by_group;
    /* The announcements of this loop iteration. `mail` is posted while there are any. */
    struct esk_buffer updates;
    struct esk_mail mail;
    struct esk_link watches;
};

void eski_leaders_init(struct esk_broker_shard *shard) {
    struct eski_leaders *leaders = esk_alloc_zeroed(1, sizeof(*leaders));
    leaders->shard = shard;
    esk_u64_map_init(&leaders->by_group);
    esk_buffer_init(&leaders->updates);
    esk_list_init(&leaders->watches);
    shard->leaders = leaders;
}

void eski_leaders_fini(struct esk_broker_shard *shard) {
    size_t position = 0;
    void *leadership;
    while (esk_u64_map_next(&shard->leaders->by_group, &position, nullptr, &leadership)) {
        free(leadership);
    }
    esk_u64_map_fini(&shard->leaders->by_group);
    esk_buffer_fini(&shard->leaders->updates);
    free(shard->leaders);
}

const struct eski_leader_info *eski_leader_info_of(const struct esk_broker_shard *shard,
                                                   uint64_t group_id) {
    return esk_u64_map_get(&shard->leaders->by_group, group_id);
}

void eski_leader_info_forget(struct esk_broker_shard *shard, uint64_t group_id) {
    free(esk_u64_map_remove(&shard->leaders->by_group, group_id));
}

static void record_leadership(struct esk_broker_shard *shard, uint64_t group_id,
                              const struct eski_leader_info *heard) {
    struct eski_leader_info *known = esk_u64_map_get(&shard->leaders->by_group, group_id);
    if (known == nullptr && (!heard->has_ended || heard->is_stalled)) {
        known = esk_alloc_zeroed(1, sizeof(*known));
        esk_u64_map_put(&shard->leaders->by_group, group_id, known);
    }
    if (known != nullptr && heard->epoch >= known->epoch) {
        const struct eski_leader_info before = *known;
        bool continues = heard->epoch == before.epoch && heard->behind_bytes <= before.behind_bytes;
        *known = *heard;
        known->heard_ns = esk_loop_now_ns(shard->loop);
        known->copy_begun_ns = continues ? before.copy_begun_ns : esk_loop_now_ns(shard->loop);
        known->copy_begun_bytes = continues ? before.copy_begun_bytes : heard->behind_bytes;
    }
}

void esk_broker_watch_leaders(struct esk_broker_shard *shard, struct esk_leader_watch *watch) {
    esk_list_append(&shard->leaders->watches, &watch->link);
}

void eski_leader_watches_call(struct esk_broker_shard *shard) {
    struct esk_link end; /* A sentinel: watches that register again are appended after it. */
    esk_list_append(&shard->leaders->watches, &end);
    for (struct esk_link *link; (link = shard->leaders->watches.next) != &end;) {
        struct esk_leader_watch *watch = ESK_CONTAINER(link, struct esk_leader_watch, link);
        esk_list_remove(link);
        watch->changed(watch);
    }
    esk_list_remove(&end);
}

/* --- Encoding, sending and receiving leader announcements --- */

static void write_nodes(const struct esk_node_set *set, struct esk_buffer *out) {
    esk_buffer_u8(out, (uint8_t)set->count);
    for (uint32_t i = 0; i < set->count; i++) {
        esk_buffer_uvarint(out, set->nodes[i]);
    }
}

static struct esk_node_set read_nodes(struct esk_reader *reader) {
    struct esk_node_set set = {0};
    for (unsigned count = esk_read_u8(reader); count > 0; count--) {
        esk_node_set_add(&set, esk_read_uvarint32(reader));
    }
    return set;
}

static void write_leadership(uint64_t group_id, const struct eski_leader_info *leadership,
                             struct esk_buffer *out) {
    esk_buffer_uvarint(out, group_id);
    esk_buffer_uvarint(out, (uint32_t)leadership->epoch);
    esk_buffer_u8(out, (uint8_t)((leadership->has_ended ? FLAG_ENDED : 0) |
                                 (leadership->is_stalled ? FLAG_STALLED : 0)));
    esk_buffer_uvarint(out, leadership->size_bytes);
    esk_buffer_uvarint(out, leadership->behind_bytes);
    write_nodes(&leadership->in_sync, out);
    write_nodes(&leadership->voters, out);
}

static bool read_leadership(struct esk_reader *reader, uint64_t *group_id,
                            struct eski_leader_info *leadership) {
    *group_id = esk_read_uvarint(reader);
    leadership->epoch = (int32_t)(esk_read_uvarint32(reader) & INT32_MAX);
    const uint8_t flags = esk_read_u8(reader);
    leadership->has_ended = flags != 0;
    leadership->is_stalled = (flags & FLAG_STALLED) != 0;
    leadership->size_bytes = esk_read_uvarint(reader);
    leadership->behind_bytes = esk_read_uvarint(reader);
    leadership->in_sync = read_nodes(reader);
    leadership->voters = read_nodes(reader);
    return !reader->failed;
}

struct announcement {
    struct eski_visits visits;
    uint32_t node;
    uint64_t start;
    size_t size;
    uint8_t bytes[] ESK_COUNTED_BY(size);
};

static enum eski_visited record_all(struct eski_visits *visits, struct esk_broker_shard *shard) {
    const struct announcement *announcement = ESK_CONTAINER(visits, struct announcement, visits);
    struct esk_reader reader = esk_reader(esk_slice(announcement->bytes, announcement->size));
    struct eski_leader_info heard = {.node = announcement->node, .start = announcement->start};
    bool is_author = shard == visits->home && heard.node == shard->broker->node;
    for (uint64_t group_id; !is_author && read_leadership(&reader, &group_id, &heard);) {
        record_leadership(shard, group_id, &heard);
    }
    eski_leader_watches_call(shard);
    return ESKI_VISIT_DONE;
}

static void recorded_everywhere(struct eski_visits *visits) {
    free(ESK_CONTAINER(visits, struct announcement, visits));
}

void eski_leaders_receive(struct esk_broker_shard *shard, const struct esk_delivery *delivery) {
    struct announcement *announcement = esk_alloc(sizeof(*announcement) + delivery->body.size);
    *announcement = (struct announcement){.visits = {.home = shard,
                                                     .visit = record_all,
                                                     .done = recorded_everywhere,
                                                     .reaches_all = true},
                                          .node = delivery->node,
                                          .start = delivery->start,
                                          .size = delivery->body.size};
    memcpy(announcement->bytes, delivery->body.data, delivery->body.size);
    eski_visits_start(&announcement->visits);
}

static void send_updates(struct esk_mail *mail) {
    struct eski_leaders *leaders = ESK_CONTAINER(mail, struct eski_leaders, mail);
    struct esk_broker_shard *shard = leaders->shard;
    const struct esk_delivery own = {.node = shard->broker->node,
                                     .start = shard->broker->start,
                                     .body = esk_buffer_slice(&leaders->updates)};
    esk_transport_announce(shard->transport, 0, ESK_DELIVERY_LEADERS, own.body);
    eski_leaders_receive(shard, &own);
    leaders->updates.size = 0;
    eski_operation_end(shard);
}

void eski_leader_info_announce(struct esk_broker_shard *shard, uint64_t group_id,
                               struct eski_leader_info leadership) {
    leadership.node = shard->broker->node;
    leadership.start = shard->broker->start;
    record_leadership(shard, group_id, &leadership);
    if (shard->leaders->updates.size == 0) {
        eski_operation_begin(shard);
        eski_post(shard, &shard->leaders->mail, send_updates);
    }
    write_leadership(group_id, &leadership, &shard->leaders->updates);
}

void eski_leaders_announce_to(struct esk_broker_shard *shard, uint32_t node) {
    struct esk_buffer all;
    size_t position = 0;
    uint64_t group_id;
    void *value;
    esk_buffer_init(&all);
    while (esk_u64_map_next(&shard->leaders->by_group, &position, &group_id, &value)) {
        const struct eski_leader_info *leadership = value;
        if (leadership->node == shard->broker->node &&
            eski_owner(shard->broker, group_id) == shard) {
            write_leadership(group_id, leadership, &all);
        }
    }
    if (all.size > 0) {
        esk_transport_announce(shard->transport, node, ESK_DELIVERY_LEADERS,
                               esk_buffer_slice(&all));
    }
    esk_buffer_fini(&all);
}
