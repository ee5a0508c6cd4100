/* SPDX-License-Identifier: Apache-2.0 */
/* Completes, fails and retries requests.
 *
 * Idempotent produces (options.idempotent) must reach the broker in sequence order. When one is
 * rejected, those sent after it are rejected with a sequence gap. Sending then pauses
 * (`is_draining`) until every sent request has a response, and the requests to retry get new
 * sequences. A request whose response was lost keeps its sequences so that the broker can
 * deduplicate it, and sequences are reassigned only when no such request remains. A request that is
 * dropped with an unknown outcome makes the counters unreliable, so the next sequences use a new
 * producer id. */
#include "base/assert.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "client/pipeline_private.h"
#include "client/socket/socket.h"
#include "model/refused_record.h"
#include "wire/es01/consume.h"

#include <inttypes.h>
#include <stdio.h>

/* The most retries of one request after a sequence gap error that no earlier failure explains. */
#define REFUSALS_MAX 8

void eski_request_end(struct esk_pipeline *pipeline, struct eski_slot *slot,
                      const struct esk_pipeline_answer *answer) {
    esk_pipeline_callback *callback = slot->callback;
    void *context = slot->context;
    if (slot == pipeline->unsent) {
        struct esk_link *next = slot->link.next;
        pipeline->unsent = next == &pipeline->requests ? nullptr : eski_slot_at(next);
        pipeline->unsent_sent = 0;
    }
    pipeline->sent -= slot->is_sent;
    pipeline->in_flight--;
    pipeline->has_hole |= slot->topic && answer->code != ESK_CLIENT_OK;
    /* Drain now: requests held back for a failed sequence 0 would never be sent, so no gap error
     * would start the drain. */
    pipeline->is_draining |= slot->topic && pipeline->has_hole;
    pipeline->callbacks++;
    slot->is_sent = false;
    esk_list_remove(&slot->link);
    esk_list_prepend(&pipeline->free, &slot->link);
    if (callback) {
        pipeline->in_callback = true;
        callback(context, answer);
        pipeline->in_callback = false;
    }
}

void eski_request_fail(struct esk_pipeline *pipeline, struct eski_slot *slot,
                       enum esk_client_code code, const char *text) {
    struct esk_pipeline_answer answer = {.code = code, .text = text};
    eski_request_end(pipeline, slot, &answer);
}

void eski_requests_fail_all(struct esk_pipeline *pipeline, enum esk_client_code code,
                            const char *text) {
    /* Detach the list first, so that requests submitted by the callbacks are not failed too. */
    struct esk_link failed;
    struct esk_link *link;
    char kept[sizeof(pipeline->error.text)];
    snprintf(kept, sizeof(kept), "%s", text);
    esk_list_init(&failed);
    while ((link = esk_list_first(&pipeline->requests))) {
        esk_list_remove(link);
        esk_list_append(&failed, link);
    }
    pipeline->unsent = nullptr;
    pipeline->unsent_sent = 0;
    while ((link = esk_list_first(&failed))) {
        struct eski_slot *slot = eski_slot_at(link);
        if (slot->topic) {
            pipeline->is_draining = true;
            pipeline->needs_new_id |= slot->is_sent || slot->is_uncertain;
        }
        /* An earlier attempt may have been written, so report ESK_CLIENT_LOST:
         * ESK_CLIENT_UNAUTHENTICATED would imply that nothing was written. */
        bool is_in_doubt =
            code == ESK_CLIENT_UNAUTHENTICATED && slot->is_sequenced && slot->is_uncertain;
        eski_request_fail(pipeline, slot, is_in_doubt ? ESK_CLIENT_LOST : code, kept);
    }
}

/* Restarts sending from the first request in the list. */
static void restart_sequences(struct esk_pipeline *pipeline) {
    struct esk_link *first = esk_list_first(&pipeline->requests);
    pipeline->unsent = first ? eski_slot_at(first) : nullptr;
    pipeline->unsent_sent = 0;
}

/* Sets wait_ms of a retried fetch to 0, because the request would time out if the broker waited for
 * records a second time. */
static void shorten_wait(struct eski_slot *slot) {
    if (slot->opcode == ESK_ES01_FETCH) {
        esk_store_u32(slot->frame.data + slot->frame.size - ESK_ES01_WAIT_BYTES, ESK_ES01_NULLS);
        slot->compressed.size = 0;
    }
}

void eski_requests_lost(struct esk_pipeline *pipeline) {
    struct esk_link lost;
    esk_list_init(&lost);
    struct esk_link *next;
    for (struct esk_link *at = pipeline->requests.next; at != &pipeline->requests; at = next) {
        struct eski_slot *slot = eski_slot_at(at);
        next = at->next;
        if (!slot->is_sent) {
            continue;
        }
        if (esk_es01_writes_records(slot->opcode) && !slot->is_sequenced) {
            esk_list_remove(at);
            esk_list_append(&lost, at);
            continue;
        }
        slot->is_sent = false;
        slot->is_uncertain = true;
        pipeline->sent--;
        shorten_wait(slot);
    }
    restart_sequences(pipeline);
    struct esk_link *link;
    char text[sizeof(pipeline->error.text)];
    snprintf(text, sizeof(text), "%.460s; whether it was written is not known",
             pipeline->error.text);
    while ((link = esk_list_first(&lost))) {
        eski_request_fail(pipeline, eski_slot_at(link), ESK_CLIENT_LOST, text);
    }
}

/* Fails a request whose deadline has passed. Returns whether the connection must be closed. */
static bool expire(struct esk_pipeline *pipeline, struct eski_slot *slot) {
    char text[sizeof(pipeline->error.text)];
    bool is_up = pipeline->state == ESKI_PIPELINE_UP;
    bool is_begun = slot->is_sent || (slot == pipeline->unsent && pipeline->unsent_sent);
    bool was_out = slot->is_sent || slot->is_uncertain;
    unsigned long long ms = pipeline->request_timeout_ns / ESK_NS_PER_MS + slot->wait_ms;
    enum esk_client_code code = ESK_CLIENT_TIMEOUT;
    if (was_out || is_up || !pipeline->error.text[0]) {
        snprintf(text, sizeof(text), "no answer within %llu ms", ms);
    } else {
        code = ESK_CLIENT_CONNECT;
        snprintf(text, sizeof(text), "no connection within %llu ms; the last attempt: %.440s", ms,
                 pipeline->error.text);
    }
    if (slot->topic) {
        pipeline->is_draining = true;
        pipeline->needs_new_id |= was_out;
    }
    eski_request_fail(pipeline, slot, code, text);
    return is_begun && is_up;
}

/* Returns the time before which no request expires, because a frame is still advancing over a slow
 * link, or was at the last check. Whole frames in between do not count, so retries stay bounded. */
static uint64_t transfer_deadline_ns(struct esk_pipeline *pipeline) {
    const bool is_up = pipeline->state == ESKI_PIPELINE_UP, was_in_frame = pipeline->was_in_frame;
    pipeline->was_in_frame = is_up && (pipeline->input.size > pipeline->input_begin ||
                                       esk_socket_has_unacknowledged(pipeline->channel.fd));
    const uint64_t quiet_ms = is_up && (was_in_frame || pipeline->was_in_frame)
                                  ? esk_socket_quiet_ms(pipeline->channel.fd)
                                  : UINT64_MAX;
    return quiet_ms < pipeline->request_timeout_ns / ESK_NS_PER_MS
               ? pipeline->now_ns + pipeline->request_timeout_ns - quiet_ms * ESK_NS_PER_MS
               : 0;
}

void eski_requests_expire(struct esk_pipeline *pipeline) {
    if (pipeline->now_ns < pipeline->expiry_ns) {
        return;
    }
    bool is_stuck = false;
    struct esk_link *next;
    const uint64_t transfer_ns = transfer_deadline_ns(pipeline);
    pipeline->expiry_ns = UINT64_MAX;
    for (struct esk_link *at = pipeline->requests.next; at != &pipeline->requests; at = next) {
        struct eski_slot *slot = eski_slot_at(at);
        next = at->next;
        slot->deadline_ns = ESK_MAX(slot->deadline_ns, transfer_ns);
        if (slot->deadline_ns <= pipeline->now_ns) {
            is_stuck |= expire(pipeline, slot);
        } else if (slot->deadline_ns < pipeline->expiry_ns) {
            pipeline->expiry_ns = slot->deadline_ns;
        }
    }
    if (is_stuck) {
        struct esk_client_error error;
        pipeline->is_server_failing = true;
        eski_client_fail(&error, ESK_CLIENT_TIMEOUT, "the broker did not answer within %llu ms",
                         (unsigned long long)(pipeline->request_timeout_ns / ESK_NS_PER_MS));
        eski_pipeline_disconnect(pipeline, &error);
    }
}

/* --- Handling the broker's error responses --- */

/* Queues a rejected request for a retry. `is_unwritten` means that it was certainly not written.
 * Otherwise, if an earlier attempt has an unknown outcome, the request keeps its sequences. */
static void send_again(struct esk_pipeline *pipeline, struct eski_slot *slot, bool is_unwritten) {
    slot->is_uncertain = slot->is_retried && !is_unwritten;
    slot->is_sent = slot->is_retried = false;
    pipeline->sent--;
    pipeline->is_draining = true;
}

/* Completes a retried produce as a duplicate with unknown offsets. The first attempt was written
 * but its response was lost, and so many records followed that the broker no longer has the
 * offsets. This is safe because a single-partition batch is written atomically. */
static void end_as_written(struct esk_pipeline *pipeline, struct eski_slot *slot) {
    struct esk_es01_produce produce;
    struct esk_es01_record record;
    struct esk_reader r;
    struct esk_slice frame = esk_buffer_slice(&slot->frame);
    enum esk_err err = esk_es01_produce_parse(
        esk_slice(frame.data + ESK_ES01_FRAME_HEAD_BYTES, frame.size - ESK_ES01_FRAME_HEAD_BYTES),
        &produce, &r, nullptr);
    ESK_ASSERT(err == ESK_OK);
    esk_es01_record_read(&r, &record);
    uint32_t partition = (uint32_t)record.partition;
    struct esk_client_written *written = eski_written_grow(pipeline, slot->record_count);
    for (uint32_t i = 0; i < slot->record_count; i++) {
        (void)eski_topic_acknowledge(slot->topic, partition);
        written[i] = (struct esk_client_written){ESK_CLIENT_OFFSET_UNKNOWN, partition, true};
    }
    struct esk_pipeline_answer answer = {
        .text = "",
        .written = written,
        .written_count = slot->record_count,
    };
    eski_request_end(pipeline, slot, &answer);
}

/* Fails a rejected request. If an earlier attempt may have been written, reports ESK_CLIENT_LOST
 * instead of `code`. */
static void end_as_refused(struct esk_pipeline *pipeline, struct eski_slot *slot,
                           enum esk_client_code code, const char *text) {
    char longer[sizeof(pipeline->error.text)];
    pipeline->is_draining = true;
    pipeline->needs_new_id |= slot->is_retried || code == ESK_CLIENT_BROKER ||
                              code == ESK_CLIENT_SEQUENCE_GAP ||
                              code == ESK_CLIENT_SEQUENCE_TOO_LOW;
    if (slot->is_retried) {
        snprintf(longer, sizeof(longer),
                 "the connection was lost, and a retry refused; whether it was written is not "
                 "known: %.380s",
                 text);
        code = ESK_CLIENT_LOST;
        text = longer;
    }
    eski_request_fail(pipeline, slot, code, text);
}

void eski_request_refused(struct esk_pipeline *pipeline, struct eski_slot *slot,
                          enum esk_client_code code, const char *text) {
    bool is_passing = code == ESK_CLIENT_THROTTLED || code == ESK_CLIENT_UNAVAILABLE ||
                      code == ESK_CLIENT_NO_SPACE || code == ESK_CLIENT_LOST;
    enum esk_es01_written written = esk_es01_error_written(esk_slice_text(text));
    bool is_in_part = written == ESK_ES01_WRITTEN_IN_PART;
    /* A partly written request cannot get new sequences, so a retry could never close the gap that
     * a failed request left. */
    bool is_gap = code == ESK_CLIENT_SEQUENCE_GAP && !(is_in_part && pipeline->has_hole);
    bool is_explained = pipeline->backoff_count || pipeline->has_hole || pipeline->is_draining;
    /* A request that may have been written, even in part, must keep its sequences when it is
     * resent. */
    slot->is_retried |= code == ESK_CLIENT_LOST || written != ESK_ES01_WRITTEN_NOTHING;
    pipeline->is_server_failing |= code == ESK_CLIENT_UNAVAILABLE;
    if (!slot->topic) {
        eski_request_fail(pipeline, slot, code, text);
    } else if (is_passing) {
        pipeline->backoff_until_ns =
            pipeline->now_ns + eski_pipeline_pause_ns(pipeline, pipeline->backoff_count++);
        send_again(pipeline, slot, false);
    } else if (is_gap && (is_explained || ++slot->refusals <= REFUSALS_MAX)) {
        send_again(pipeline, slot, !is_in_part);
    } else if (code == ESK_CLIENT_SEQUENCE_TOO_LOW && slot->is_retried && slot->is_one_partition &&
               !esk_refusal_says_not_stored(text)) {
        end_as_written(pipeline, slot);
    } else {
        end_as_refused(pipeline, slot, code, text);
    }
}

void eski_request_mismatch(struct esk_pipeline *pipeline, struct eski_slot *slot, uint64_t end) {
    struct esk_slice frame = esk_buffer_slice(&slot->frame);
    struct esk_es01_condition condition;
    enum esk_err err = esk_es01_condition_take(&frame, &condition, nullptr);
    ESK_ASSERT(err == ESK_OK);
    char text[128];
    snprintf(text, sizeof(text),
             "offset mismatch: partition %" PRIu32 " ends at offset %" PRIu64 ", not at %" PRIu64,
             condition.partition, end, condition.expected_offset);
    /* The broker found no duplicate, so no earlier attempt was written. A delayed attempt can still
     * be written later, but only if the partition has not passed the expected offset. */
    if (slot->is_retried && end < condition.expected_offset) {
        end_as_refused(pipeline, slot, ESK_CLIENT_OFFSET_MISMATCH, text);
        return;
    }
    const struct esk_pipeline_answer answer = {
        .code = ESK_CLIENT_OFFSET_MISMATCH, .text = text, .batch.high_watermark = end};
    eski_request_end(pipeline, slot, &answer);
}

void eski_requests_finish_drain(struct esk_pipeline *pipeline) {
    bool is_any_uncertain = false;
    if (pipeline->sent || pipeline->unsent_sent) {
        return;
    }
    for (struct esk_link *at = pipeline->requests.next; at != &pipeline->requests; at = at->next) {
        is_any_uncertain |= eski_slot_at(at)->topic && eski_slot_at(at)->is_uncertain;
    }
    restart_sequences(pipeline);
    pipeline->is_draining = false;
    if (is_any_uncertain) {
        /* Resend the requests with an unknown outcome unchanged first. If the broker rejects one,
         * another drain starts. */
        return;
    }
    if (pipeline->needs_new_id) {
        eski_sequencer_renew(&pipeline->sequencer);
    } else {
        eski_sequencer_rewind(&pipeline->sequencer);
    }
    pipeline->needs_new_id = pipeline->has_hole = false;
    for (struct esk_link *at = pipeline->requests.next; at != &pipeline->requests; at = at->next) {
        struct eski_slot *slot = eski_slot_at(at);
        if (slot->topic) {
            slot->compressed.size = 0;
            eski_sequencer_assign(&pipeline->sequencer, slot->topic, slot->frame.data,
                                  slot->frame.size);
        }
    }
}

void eski_request_compress(struct esk_pipeline *pipeline, struct eski_slot *slot) {
    if (slot->compressed.size) {
        return;
    }
    struct esk_slice payload = esk_slice(slot->frame.data + ESK_ES01_FRAME_HEAD_BYTES,
                                         slot->frame.size - ESK_ES01_FRAME_HEAD_BYTES);
    if (!pipeline->deflater) {
        pipeline->deflater = esk_es01_deflater_create();
    }
    esk_buffer_append(&slot->compressed, slot->frame.data, ESK_ES01_FRAME_HEAD_BYTES);
    if (payload.size) {
        esk_es01_deflate(pipeline->deflater, payload, &slot->compressed);
    }
    esk_store_u32(slot->compressed.data, (uint32_t)(slot->compressed.size - ESK_ES01_LENGTH_BYTES));
}
