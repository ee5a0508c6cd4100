/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the rounds of a share group's dead-letter writer. A writer is separate from the group's
 * in-memory part, so a dead-letter topic that cannot be written does not prevent a seek or the
 * group's deletion. Between rounds the writer polls, because the lock of a last delivery may expire
 * when no worker calls any more. A writer has no caller; see broker/groups/settings.h. */
#include "broker/queues/dead_letters_private.h"

#include "broker/consume/walk.h"
#include "broker/groups/settings.h"
#include "broker/queues/queue_private.h"

#include <stdlib.h>

#define PAUSE_MS 1000 /* The pause after a round that found nothing or failed. */
#define READ_BYTES_MAX (1u << 20)

struct writer {
    struct esk_broker_shard *shard;
    uint32_t partition; /* The group's offset partition. */
    struct esk_timer timer;
    bool is_in_round;
    bool is_due; /* Records began to archive during this round. */
    bool is_ending;
    bool has_written; /* The item's letters have committed, but its records are unfinished. */
    struct esk_error failure; /* Why the last round failed; ESK_OK if it did not. */
    struct esk_arena arena;   /* Reset for each round. */
    struct esk_queue_call call;
    struct esk_queue_item item;
    struct esk_consume consume;
    struct esk_produce produce;
    char group[];
};

static struct esk_map *writers_of(const struct esk_broker_shard *shard) {
    return &shard->owned->coordinator->dead_letter_writers;
}

static void destroy_writer(struct writer *writer) {
    struct esk_map *writers = writers_of(writer->shard);
    esk_timer_stop(writer->shard->loop, &writer->timer);
    esk_map_remove(writers, esk_slice_text(writer->group));
    if (writers->count == 0) {
        esk_map_fini(writers);
    }
    esk_arena_fini(&writer->arena);
    free(writer);
}

static void schedule_round(struct writer *writer, uint64_t pause_ms) {
    eski_queue_pause(writer->shard->loop, &writer->timer, pause_ms);
}

/* --- One round --- */

/* Ends the round, which failed unless `error` is nullptr. A failure is logged once, not for each
 * attempt. */
static void end_round(struct writer *writer, const struct esk_error *error) {
    struct esk_broker_shard *shard = writer->shard;
    if (error != nullptr && !writer->is_ending && error->code != writer->failure.code) {
        ESK_LOG(shard->broker->options.log, ESK_LOG_WARN, "dead-letters-blocked",
                "the failed records stay unfinished until their dead letters can be written",
                esk_field_text("group", writer->group), esk_field_text("error", error->text));
    }
    writer->failure = error != nullptr ? *error : (struct esk_error){0};
    writer->is_in_round = false;
    if (writer->is_ending) {
        destroy_writer(writer);
    } else {
        schedule_round(writer, error == nullptr && writer->is_due ? 0 : PAUSE_MS);
    }
    eski_operation_end(shard);
}

static void send_call(struct writer *writer, enum esk_queue_action action,
                      void (*done)(struct esk_group_request *request, enum esk_err err)) {
    writer->call = (struct esk_queue_call){
        .rpc.arena = &writer->arena,
        .request = {esk_slice_text(writer->group), .admin = true, .done = done},
        .action = action,
        .first_item = writer->call.first_item,
        .items = &writer->item,
        .item_count = 1,
    };
    eski_queue_call_here(writer->shard, &writer->call);
}

static void on_archived(struct esk_group_request *request, enum esk_err err) {
    struct writer *writer = ESK_CONTAINER(request, struct writer, call.request);
    writer->has_written = err != ESK_OK;
    writer->is_due = true;
    end_round(writer, err != ESK_OK ? &request->error : nullptr);
}

static void on_produced(struct esk_produce *produce, enum esk_err err) {
    struct writer *writer = ESK_CONTAINER(produce, struct writer, produce);
    esk_produce_end(produce);
    if (err != ESK_OK) {
        end_round(writer, &produce->error);
        return;
    }
    for (uint32_t i = 0; i < writer->item.range_count; i++) {
        writer->item.ranges[i].outcome = ESK_ACK_TYPE_ARCHIVED;
    }
    send_call(writer, ESK_QUEUE_ARCHIVE, on_archived);
}

static void write_letters(struct writer *writer, struct esk_consume *source) {
    writer->produce = (struct esk_produce){.done = on_produced};
    enum esk_err err =
        writer->is_ending
            ? eski_explain(ESK_ERR_NOT_LEADER, &writer->produce.error)
            : eski_dead_letters_build(writer->shard, esk_slice_text(writer->group), &writer->item,
                                      source, &writer->arena, &writer->produce);
    if (source != nullptr) {
        esk_consume_fini(source);
    }
    if (err != ESK_OK) {
        on_produced(&writer->produce, err);
    } else {
        esk_broker_produce(writer->shard, &writer->produce);
    }
}

static void on_read(struct esk_consume *consume, enum esk_err err) {
    struct writer *writer = ESK_CONTAINER(consume, struct writer, consume);
    if (err != ESK_OK) {
        esk_consume_fini(consume);
        if (eski_dead_letters_copy(writer->shard, esk_slice_text(writer->group))) {
            end_round(writer, &consume->error);
        } else {
            write_letters(writer, nullptr);
        }
    } else {
        write_letters(writer, consume);
    }
}

static void on_listed(struct esk_group_request *request, enum esk_err err) {
    struct writer *writer = ESK_CONTAINER(request, struct writer, call.request);
    const struct esk_catalogue *catalogue = &writer->shard->catalogue;
    const struct esk_queue_item *item = &writer->item;
    if (err != ESK_OK || item->range_count == 0 || writer->is_ending) {
        end_round(writer, nullptr);
        return;
    }
    const struct esk_topic *topic = esk_catalogue_topic(catalogue, item->topic);
    if (topic == nullptr) {
        write_letters(writer, nullptr);
        return;
    }
    writer->consume = (struct esk_consume){
        .topic = esk_arena_copy(&writer->arena, esk_slice_text(topic->name)),
        .partition = item->partition,
        .offset = item->ranges[0].first,
        .records_max = (uint32_t)(item->ranges[item->range_count - 1].end - item->ranges[0].first),
        .bytes_max = READ_BYTES_MAX,
        .shows_uncommitted = true,
        .is_response = true,
        .response_copies = 1,
        .done = on_read,
    };
    esk_broker_consume(writer->shard, &writer->consume);
}

static void begin_round(struct esk_timer *timer) {
    struct writer *writer = ESK_CONTAINER(timer, struct writer, timer);
    struct esk_broker_shard *shard = writer->shard;
    const struct esk_slice group = esk_slice_text(writer->group);
    const struct esk_consumer_group_state *state =
        esk_coordinator_term_is_active(shard, writer->partition)
            ? esk_offsets_group(shard->owned->offsets[writer->partition], group)
            : nullptr;
    bool has_work =
        state != nullptr && (state->windows.count > 0 ||
                             eski_queue_of(eski_consumer_group_find(shard, group)) != nullptr);
    if (!has_work) {
        destroy_writer(writer);
        return;
    }
    /* If dead letters were turned off, one last round drops the archiving records. */
    writer->is_ending = esk_broker_dead_letter_topic(shard, group).size == 0;
    writer->is_in_round = true;
    writer->is_due = false;
    eski_operation_begin(shard);
    if (writer->has_written && !writer->is_ending) {
        send_call(writer, ESK_QUEUE_ARCHIVE, on_archived);
    } else {
        esk_arena_reset(&writer->arena);
        send_call(writer, ESK_QUEUE_LIST_ARCHIVING, on_listed);
    }
}

/* --- The writers of a shard --- */

void eski_dead_letters_watch(struct esk_broker_shard *shard, struct esk_slice group, bool is_due) {
    struct writer *writer = esk_map_get(writers_of(shard), group);
    if (shard->stopping || esk_broker_dead_letter_topic(shard, group).size == 0) {
        return;
    }
    if (writer == nullptr) {
        writer = esk_alloc_zeroed(1, sizeof *writer + group.size + 1);
        memcpy(writer->group, group.data, group.size);
        writer->shard = shard;
        writer->partition = esk_offsets_partition(group, shard->broker->options.offset_partitions);
        writer->timer.run = begin_round;
        esk_arena_init(&writer->arena, 0);
        esk_map_put(writers_of(shard), group, writer);
        schedule_round(writer, PAUSE_MS);
    }
    writer->is_due |= is_due;
    if (is_due && !writer->is_in_round && writer->failure.code == ESK_OK) {
        schedule_round(writer, 0);
    }
}

bool eski_dead_letters_end(struct esk_broker_shard *shard, uint32_t partition) {
    const struct esk_map *writers = writers_of(shard);
    struct writer **idle = esk_alloc(writers->count * sizeof(struct writer *));
    size_t count = 0;
    bool is_over = true;
    void *value;
    for (size_t position = 0; esk_map_next(writers, &position, nullptr, &value);) {
        struct writer *writer = value;
        if (writer->partition == partition || shard->stopping) {
            writer->is_ending = true;
            is_over &= !writer->is_in_round;
            idle[count] = writer;
            count += !writer->is_in_round;
        }
    }
    while (count > 0) {
        destroy_writer(idle[--count]);
    }
    free(idle);
    return is_over;
}

void eski_dead_letters_describe(const struct esk_broker_shard *shard, struct esk_queue_call *call) {
    const struct esk_slice topic = esk_broker_dead_letter_topic(shard, call->request.group);
    const struct writer *writer = esk_map_get(writers_of(shard), call->request.group);
    struct esk_error error = writer != nullptr ? writer->failure : (struct esk_error){0};
    call->dead_letter_topic = call->dead_letter_error = esk_slice(nullptr, 0);
    if (topic.size > 0) {
        call->dead_letter_topic = esk_arena_copy(call->rpc.arena, topic);
        if (eski_dead_letters_check(shard, call->request.group, &error) != ESK_OK ||
            error.code != ESK_OK) {
            call->dead_letter_error = esk_arena_copy(call->rpc.arena, esk_slice_text(error.text));
        }
    }
}
