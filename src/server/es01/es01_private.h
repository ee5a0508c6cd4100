/* SPDX-License-Identifier: Apache-2.0 */
/* Internals of the ES01 server.
 *
 * A *client* is a connection. Most frames need no state of their own: a small produce joins its
 * topic's *merge*, which is one write of the produces that the shard received from all clients in
 * this loop iteration. Everything else gets a *request*: a consume, a frame that arrives in pieces,
 * a response that is not written yet, and a produce that is large, inflates to a large size, has a
 * producer id or waits for an earlier produce.
 *
 * All state belongs to the connection's loop, except that the helper thread owns a request from
 * when it is mailed there until it is mailed back. */
#pragma once

#include "server/es01/authorize_private.h"
#include "server/es01/state_private.h"

/* --- calls.c --- */

typedef void eski_es01_run(struct eski_es01_client *client, uint32_t id,
                           enum esk_es01_opcode opcode, struct esk_slice payload,
                           struct eski_es01_request *request);
struct eski_es01_query;
struct eski_es01_call {
    enum esk_es01_opcode opcode;
    const char *name; /* The label in metrics. */
    bool has_topic;   /* The payload begins with a topic, which is authorized. */
    /* Handles a complete, authorised frame; nullptr for an unknown opcode. The payload is inflated,
     * except for a ping. It is either in request->body or valid only during the call. Takes
     * ownership of the request, which may be nullptr. */
    eski_es01_run *run;
    /* Handles a frame that is too large to inflate in the loop: shard->inflated has its beginning,
     * and request->compressed the rest. nullptr if a valid frame of this opcode is never that
     * large. */
    void (*run_compressed)(struct eski_es01_request *request);
    void (*run_query)(struct eski_es01_query *query); /* Runs a query after its validation. */
};
/* The handlers, indexed by eski_es01_call_number. The last row is for unknown opcodes and for input
 * that is not a frame. */
extern const struct eski_es01_call eski_es01_calls[ESKI_ES01_CALL_COUNT];
static inline uint32_t eski_es01_call_number(enum esk_es01_opcode opcode) {
    if (opcode >= ESK_ES01_PRODUCE && opcode <= ESK_ES01_PING) {
        return opcode - ESK_ES01_PRODUCE;
    }
    bool is_addition = opcode >= ESK_ES01_APPEND && opcode <= ESK_ES01_CANCEL;
    return is_addition ? ESK_ES01_PING + (opcode - ESK_ES01_APPEND) : ESKI_ES01_CALL_COUNT - 1;
}
static inline const struct eski_es01_call *eski_es01_call(enum esk_es01_opcode opcode) {
    return &eski_es01_calls[eski_es01_call_number(opcode)];
}

/* --- request.c --- */

/* Creates a request, which counts as in flight until it is destroyed. */
struct eski_es01_request *eski_es01_request_create(struct eski_es01_client *client, uint32_t id,
                                                   enum esk_es01_opcode opcode);
void eski_es01_request_destroy(struct eski_es01_request *request);
/* Charges `bytes` more to the request memory budget. Returns false if that exceeds the budget. Any
 * thread may call it. */
bool eski_es01_request_charge(struct eski_es01_request *request, uint64_t bytes);
enum esk_err eski_es01_out_of_memory(struct esk_error *error);
enum esk_err eski_es01_out_of_range(const char *name, int64_t low, int64_t high,
                                    struct esk_error *error);
/* Mails the request to the helper thread, where `run` runs. eski_es01_request_back mails it back to
 * the loop, where `back` runs. */
void eski_es01_request_to_helper(struct eski_es01_request *request,
                                 void (*run)(struct esk_mail *mail));
void eski_es01_request_back(struct eski_es01_request *request, void (*back)(struct esk_mail *mail));
static inline struct esk_slice eski_es01_topic(const struct eski_es01_request *request) {
    return esk_slice(request->topic, request->topic_bytes);
}
enum esk_err eski_es01_set_topic(struct eski_es01_request *request, struct esk_slice topic,
                                 struct esk_error *error);

/* --- server.c --- */

/* Decrements client->in_flight, and frees a closed client when it reaches 0. */
void eski_es01_client_done(struct eski_es01_client *client);
/* Schedules `serve` after a change of the client's state, unless `serve` is running. */
void eski_es01_client_wake(struct eski_es01_client *client);

/* --- frames.c --- */

/* Returns whether the limits on output, memory and requests in flight allow taking more input. */
bool eski_es01_frames_may_take(const struct eski_es01_client *client);
/* Takes frames from the input and starts them, as far as the limits allow. */
void eski_es01_frames_take(struct eski_es01_client *client);
/* Fails the frame that is being collected, and skips its remaining bytes. */
void eski_es01_frames_refuse(struct eski_es01_client *client, enum esk_err err, const char *text);
/* Responds with a fatal error, and stops reading from the client. */
void eski_es01_frames_end(struct eski_es01_client *client, uint32_t id, enum esk_err err,
                          const char *text);

/* --- inflate.c --- */

enum eski_es01_inflated {
    ESKI_ES01_INFLATED,      /* The whole payload is in shard->inflated. */
    ESKI_ES01_INFLATED_PART, /* Too large for the loop; the helper must inflate the rest. */
    ESKI_ES01_INFLATED_REFUSED,
};
/* Inflates a complete frame's payload. The topic, if the opcode has one, is inflated and authorised
 * before the rest. *payload is advanced to the bytes not inflated yet. On refusal, *error has the
 * reason and *is_malformed says whether the connection must close. */
enum eski_es01_inflated eski_es01_inflate(struct eski_es01_client *client,
                                          enum esk_es01_opcode opcode, struct esk_slice *payload,
                                          bool *is_malformed, struct esk_error *error);
/* Moves the shard's inflater and its output so far to the request, after
 * ESKI_ES01_INFLATED_PART. */
void eski_es01_inflate_hand_off(struct eski_es01_request *request);
/* Inflates request->compressed into request->plain, up to the body size limit, on the helper
 * thread. Errors: ESK_ERR_TOO_LARGE, ESK_ERR_INVALID (sets request->is_malformed),
 * ESK_ERR_UNAVAILABLE (no memory). */
enum esk_err eski_es01_inflate_rest(struct eski_es01_request *request, struct esk_error *error);
/* Finds the topic in the beginning of a payload. *topic borrows from `beginning` or from
 * shard->inflated. Errors: ESK_ERR_AGAIN (more bytes are needed), ESK_ERR_INVALID (not gzip). */
enum esk_err eski_es01_peek_topic(struct eski_es01_client *client, struct esk_slice beginning,
                                  struct esk_slice *topic, struct esk_error *error);

/* --- produce.c --- */

eski_es01_run eski_es01_produce;
void eski_es01_produce_compressed(struct eski_es01_request *request);
/* Converts a wire record, whose sequence must be absent or non-negative, to the broker's form. It
 * is inline so that the parsed fields stay in registers. */
static inline struct esk_produce_record eski_es01_record(const struct esk_es01_record *sent) {
    return (struct esk_produce_record){
        .key = sent->key,
        .value = sent->value,
        .partition = sent->partition,
        .sequence = sent->sequence == ESK_ES01_SEQUENCE_NONE ? ESK_SEQUENCE_NONE : sent->sequence,
    };
}
static inline enum esk_err eski_es01_put(struct esk_produce *produce,
                                         const struct esk_es01_record *sent) {
    const struct esk_produce_record record = eski_es01_record(sent);
    return esk_produce_put(produce, &record);
}

/* --- write.c --- */

/* The first function allocates the record array of a write request. The second stores a record
 * there, with a copy of its array of headers. An error's text is in request->produce.error. */
enum esk_err eski_es01_write_begin(struct eski_es01_request *request, uint32_t record_count);
enum esk_err eski_es01_write_add(struct eski_es01_request *request, uint32_t number,
                                 struct esk_produce_record record,
                                 const struct esk_es01_record_options *options);

/* --- ping.c --- */

eski_es01_run eski_es01_ping;
void eski_es01_ping_compressed(struct eski_es01_request *request);

/* --- merge.c --- */

/* Adds a frame's records to the merge of its topic. Returns false if they cannot be merged or are
 * invalid; the unmerged path then handles the frame and reports the exact error. */
bool eski_es01_merge_add(struct eski_es01_client *client, uint32_t id, struct esk_slice topic,
                         uint32_t record_count, struct esk_slice records);
/* Submits the topic's open merges to the broker, so that the next produce is ordered after them. */
void eski_es01_merge_flush(struct eski_es01_shard *shard, struct esk_slice topic);
void eski_es01_merge_init(struct eski_es01_shard *shard);
void eski_es01_merge_fini(struct eski_es01_shard *shard);

/* --- consume.c --- */

eski_es01_run eski_es01_consume;
/* Starts the queued consumes that now fit into the client's read budget. */
void eski_es01_consume_waiting(struct eski_es01_client *client);

/* --- answer.c --- */

/* Responds to a frame that has no request; the caller maintains in_flight. `opcode` is that of the
 * client's frame. With is_compressed the payload is sent unchanged, even to a client that uses
 * gzip. */
void eski_es01_answer(struct eski_es01_client *client, uint32_t id, enum esk_es01_opcode opcode,
                      struct esk_slice payload, bool is_compressed, uint64_t started_ns);
void eski_es01_answer_error(struct eski_es01_client *client, uint32_t id,
                            enum esk_es01_opcode opcode, enum esk_err err, const char *text);
/* Queues a request's response; request->answer and answer_bytes must be set. The request is
 * destroyed now or after the response is written. */
void eski_es01_respond(struct eski_es01_request *request);
/* Like eski_es01_respond, with request->text as the payload. */
void eski_es01_respond_text(struct eski_es01_request *request, bool is_compressed);
void eski_es01_fail(struct eski_es01_request *request, enum esk_err err, const char *text);
/* Appends the text of an error frame to request->text as a string, for one part of a request that
 * goes on. The string is empty if `err` is ESK_OK. */
void eski_es01_write_result(struct eski_es01_request *request, struct esk_slice group,
                            enum esk_err err, const char *text);
/* Writes queued responses while the connection's output has room. */
void eski_es01_answers_write(struct eski_es01_client *client);
/* Counts and logs the error for operators, if it is a refusal. */
void eski_es01_record_refusal(struct eski_es01_client *client, enum esk_es01_opcode opcode,
                              enum esk_err err, const char *text);
/* Counts a response in the metrics. */
void eski_es01_count(struct eski_es01_shard *shard, enum esk_es01_opcode opcode, bool is_error,
                     uint64_t started_ns);

/* --- encode.c --- */

/* Writes the next bytes of the response's payload between `at` and `end`, and returns the end of
 * what it wrote. The room must be at least ESK_ES01_RESULT_BYTES. */
uint8_t *eski_es01_encode(struct eski_es01_request *request, uint8_t *at, uint8_t *end);
/* Queues the next records of an uncompressed ESKI_ES01_ANSWER_RECORDS response. Small fields are
 * appended to `block`; large keys and values are queued without a copy. Do not mix this with
 * eski_es01_encode for one response. */
void eski_es01_write_borrowed_records(struct eski_es01_request *request, struct esk_block *block);
/* Walks all records of the consume to compute the response's header and size. */
enum esk_err eski_es01_measure(struct eski_es01_request *request, struct esk_error *error);
