/* SPDX-License-Identifier: Apache-2.0 */
/* Presents Esker's API keys as Kafka users, and runs the key edits that one quota or
 * credential request contains. */
#pragma once

#include "broker/access/key_edit.h"
#include "server/kafka/protocol/entries.h"

#define ESKI_USER_ENTRIES_MAX 10000 /* Most entries in one request. */

/* Returns the Kafka user name of an API key, in the call's arena: the key's name if that identifies
 * the key uniquely, otherwise its id. */
struct esk_slice eski_user_name(struct esk_kafka_call *call, const struct esk_key *key);
struct esk_slice eski_user_id(struct esk_kafka_call *call, const struct esk_key *key);

/* Points at the error fields of one ACL, quota or credential in a response. */
struct eski_entry_result {
    int16_t *code;
    struct esk_slice *message;
};
#define ESKI_ENTRY_RESULT(result)                                                                  \
    ((struct eski_entry_result){&(result)->error_code, &(result)->error_message})
/* Sets the entry's error unless an error is already set. `text` must be static. */
void eski_entry_result_refuse(struct eski_entry_result entry_result, int16_t code,
                              const char *text);
/* Refuses the entry unless the caller has the operation on the cluster that the API needs. */
void eski_entry_result_require_admin(struct esk_kafka_call *call,
                                     struct eski_entry_result entry_result);

/* Returns whether `count` is at most `most`. If not, ends the call without a response and closes
 * the connection. */
bool eski_entries_admit(struct esk_kafka_call *call, int32_t count, int32_t most);

/* Gives a skipped entry the reason, unless the entry already has an error. */
void eski_entry_result_skip(const struct esk_kafka_entries *entries,
                            struct eski_entry_result entry_result);

/* Queues a key edit and returns it for the caller to fill in. Uses call->state. */
struct esk_key_edit *eski_edits_add(struct esk_kafka_call *call,
                                    struct eski_entry_result entry_result);
/* Runs, in order, the queued edits whose results have no error yet, then sends `response`. The
 * response and the results must be in the call's arena. `earlier` is a loop that the call has
 * finished, or nullptr. */
void eski_edits_run(struct esk_kafka_call *call, const struct esk_kafka_entries *earlier,
                    const void *response);
