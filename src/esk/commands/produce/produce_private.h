/* SPDX-License-Identifier: Apache-2.0 */
/* The state shared by `esk produce` and `esk topic import`: the input position, the pending
 * request, and what the broker has acknowledged. Functions here that return int return an enum
 * esk_exit. */
#pragma once

#include "esk/cli/lines.h"
#include "esk/commands/produce/request.h"
#include "esk/http/retry.h"
#include "esk/output/progress.h"
#include "model/partitioner.h"
#include "schema/codec.h"

#include <esker/client.h>

/* The records written to one partition. */
struct eski_destination {
    uint64_t records;
    uint64_t first_offset;
    uint64_t last_offset;
    int64_t next_sequence;
    /* An earlier run of the command wrote all sequence numbers below this one to the partition. */
    int64_t known_below;
};

/* The topic's cached partition count and partitioner, with which esk assigns records to
 * partitions. */
struct eski_topic_route {
    uint32_t partition_count; /* 0 until fetched */
    int partitioner;          /* As eski_produce_partitioner returns it. */
    uint64_t seen_ms;
    uint32_t round_robin; /* The counter that spreads records without a key. */
    bool has_moved_key;   /* A copied record with a key got another partition than it had. */
    bool is_fixed;        /* The route is never refreshed. */
};

struct eski_produce_state {
    struct esk_session *session;
    struct esk_client *binary; /* The ES01 client; nullptr for HTTP. */
    struct esk_retry retry;
    struct esk_progress progress;
    const char *topic;
    /* Handles one input line, usually by adding a record. Returns an enum esk_exit. */
    int (*take_line)(struct eski_produce_state *producer, struct esk_slice line);
    /* Handles the end of the input, before the last request is sent. May be nullptr. */
    int (*take_end)(struct eski_produce_state *producer);
    struct esk_lines lines;
    /* Where the next record begins. It is the last line read, unless take_line changes it. */
    struct eski_input_line origin;
    struct esk_json_document *document; /* `document` and `arena` hold the current line's data. */
    struct esk_arena arena;
    struct esk_produce_request request;
    struct eski_input_line first; /* The first and last input lines of the pending request. */
    struct eski_input_line last;
    struct eski_input_line done; /* The last input line whose record the broker has acknowledged. */
    bool is_at_end;              /* The input is exhausted. */
    struct eski_topic_route route;
    struct eski_key_encoder *key_encoder; /* nullptr unless esk has the schema that encodes keys. */
    char producer_id[64];                 /* Empty if records have no sequences. */
    bool is_resumable;                    /* A rerun uses the same producer id and sequences. */
    bool is_import;
    /* With --idempotency-key, the first records get keys and the rest sequences; see route.c. */
    const char *key_prefix; /* nullptr without that option. */
    uint64_t keyed_count;   /* The records that got a key from it. */
    uint64_t first_place;   /* Identifies the first record's partition and offset; 0 at first. */
    bool offers_from_line;  /* The command has --from-line. */
    bool has_sent_binary_key;
    uint64_t batch;
    bool merges_batches; /* A request may carry several batches; see run.c. */
    size_t merged_bytes; /* The size of the pending request's complete batches. */
    uint64_t records;    /* The records acknowledged in this run. */
    uint64_t known;      /* The records that an earlier run had already written. */
    uint64_t requests;
    uint64_t refused;                      /* The lines that could not be parsed as records. */
    struct eski_destination *destinations; /* ESK_TOPIC_PARTITIONS_MAX entries */
};

/* Initializes the state to read `paths`, or standard input if there are none. The caller sets
 * `topic` and `take_line`. */
void eski_produce_init(struct eski_produce_state *producer, struct esk_session *session,
                       const char *const *paths, uint32_t path_count);
/* Passes the line that was just read to take_line. */
int eski_produce_take_line(struct eski_produce_state *producer, struct esk_slice line);
/* Reads all lines and sends their records. */
int eski_produce_run(struct eski_produce_state *producer);
/* Reads all lines and sends their records as one conditional append. */
int eski_produce_append(struct eski_produce_state *producer);
/* Prints a summary, frees the state and turns `code` into the command's exit code. */
int eski_produce_finish(struct eski_produce_state *producer, int code);
/* Adds a record to the pending request, and sends the request when it is full. A record with an
 * offset was consumed from some topic, so its partition refers to that topic. Such a record is
 * routed by its key or, without a key, together with the other records of its source partition. */
int eski_produce_add(struct eski_produce_state *producer, const struct esk_tool_record *record);

/* Returns the enum esk_partitioner in a topic's configuration, or -1 if it is unknown. */
int eski_produce_partitioner(const struct esk_json_value *config);
/* Sets producer->route, the partition count and partitioner, from a topic's description. */
int eski_produce_take_route(struct eski_produce_state *producer,
                            const struct esk_json_value *topic);
/* Fetches the topic's description over HTTP, and sets producer->route from it. */
int eski_produce_describe(struct eski_produce_state *producer, struct esk_json_value *topic);
/* For `esk produce`: fails if the pending records are a dump that shows another partitioner than
 * the one to which they would fix a new topic. */
int eski_produce_check_partitioner(struct eski_produce_state *producer);
/* Gives the record its key of --idempotency-key, in producer->arena, if it is to have one. */
void eski_produce_give_key(struct eski_produce_state *producer, struct esk_tool_record *record);
/* Assigns partitions and sequences to the pending records, unless routing can be left to the
 * broker. */
int eski_produce_route(struct eski_produce_state *producer);
/* Removes the pending records that an earlier run is known to have written. */
void eski_produce_drop_known(struct eski_produce_state *producer);
/* Checks whether the last response rejected the producer id or sequences in a way that can be
 * corrected. If so, adjusts the state and returns true to request a resend. */
bool eski_produce_adjust_for_retry(struct eski_produce_state *producer);
/* After a refusal of the first request, drops the producer id, because the API key may have
 * exhausted its ids. Returns whether the request is to be sent again. */
bool eski_produce_give_up_id(struct eski_produce_state *producer);
/* Replaces the ES01 client by one with the current producer id. */
int eski_produce_reconnect(struct eski_produce_state *producer);
/* With only --binary-server, the default of --server may be another broker. */
bool eski_produce_knows_http_server(const struct eski_produce_state *producer);
/* Deletes this run's one-off producer id on the broker, if the API key is allowed to. */
void eski_produce_forget(struct eski_produce_state *producer);

/* With --encode, sets request.has_plain_keys or key_encoder for the whole run. Sets neither if the
 * caller cannot get the schema for keys. */
int eski_produce_find_key_schema(struct eski_produce_state *producer);
/* Returns the bytes that the broker stores for a key, which are valid until the next call. */
struct esk_slice eski_produce_stored_key(struct eski_produce_state *producer,
                                         struct esk_slice text);
void eski_key_encoder_destroy(struct eski_key_encoder *encoder); /* Accepts nullptr. */
/* Returns the choice of --unions. */
static inline enum esk_schema_unions
eski_produce_unions(const struct eski_produce_state *producer) {
    static const enum esk_schema_unions unions[] = {ESK_UNIONS_STRICT, ESK_UNIONS_PLAIN,
                                                    ESK_UNIONS_NAMED};
    return unions[esk_arguments_number(producer->session->arguments, "unions")];
}

/* Returns whether the broker would deduplicate a retry of the pending request. */
static inline bool eski_produce_is_idempotent(const struct eski_produce_state *producer) {
    return producer->producer_id[0] != '\0' || esk_produce_request_has_keys(&producer->request);
}
/* Sends the pending records, if any. On failure, prints an error that names the affected input
 * lines. */
int eski_produce_send(struct eski_produce_state *producer);
/* Works like eski_produce_print_progress, adds the --from-line that resumes if the command has that
 * option, and returns ESK_EXIT_FAILED. */
int eski_produce_stop(const struct eski_produce_state *producer, const char *event);
/* ES01 has no warnings, so this asks over HTTP whether the keys that it carried were split. */
void eski_produce_fetch_warning(struct eski_produce_state *producer);
/* Prints how many records were written and up to which input line, after a word such as
 * "interrupted". */
void eski_produce_print_progress(const struct eski_produce_state *producer, const char *event);

/* State for the warnings about probably unintended input (hints.c). It starts zeroed. */

struct eski_produce_hints {
    unsigned line_count; /* The non-blank lines examined. */
    bool has_warned;
};
/* Warns if a line that is stored verbatim, without a key, looks like JSON records. Overwrites
 * producer->document. */
void eski_hint_at_plain_line(struct eski_produce_hints *hints, struct eski_produce_state *producer,
                             struct esk_slice line);
/* These are for lines->inspect_start. They refuse an input that begins with a JSON document of
 * several lines, the second only if that is an array. */
enum esk_err eski_refuse_document(const char *name, struct esk_slice start, bool is_whole,
                                  struct esk_error *error);
enum esk_err eski_refuse_array(const char *name, struct esk_slice start, bool is_whole,
                               struct esk_error *error);
/* Returns whether the first line of a file that is neither blank nor a comment is a JSON object or
 * array. */
bool eski_begins_json_lines(struct esk_slice start);
/* Returns the number of lines before that one. */
uint64_t eski_count_preamble_lines(struct esk_slice start);
/* Returns whether a line has a comment or a Markdown fence, and nothing else. */
bool eski_is_comment_line(struct esk_slice line);
