/* SPDX-License-Identifier: Apache-2.0 */
/* Consumer groups: offset commits, and struct esk_consumer, a group member that reads its assigned
 * partitions. These are the same groups as in the HTTP API, and a group may have members of both
 * kinds.
 *
 * A consumer repeatedly polls, processes and commits. When a partition moves to another consumer of
 * libesker or the Rust crate, the old owner first finishes its batch and commits, so that no record
 * is handled twice. If records are uncommitted at that time, one poll returns empty, as a last
 * chance to commit them.
 *
 * There is no background thread, so heartbeats are sent from within the calls. A member that makes
 * no call for the broker's --coord-member-timeout (10 s) loses its partitions, and their new owners
 * read its uncommitted records again. */
#ifndef ESKER_GROUPS_H
#define ESKER_GROUPS_H

#include <esker/records.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Durably commits `offset`, normally a batch's next_offset, as the next offset that the group
 * reads. The caller need not be a member of the group. */
enum esk_client_code esk_client_commit(struct esk_client *client, const char *group,
                                       const char *topic, uint32_t partition, uint64_t offset,
                                       struct esk_client_error *error);
enum esk_client_code esk_pipeline_commit(struct esk_pipeline *pipeline, const char *group,
                                         const char *topic, uint32_t partition, uint64_t offset,
                                         esk_pipeline_callback *callback, void *context,
                                         struct esk_client_error *error);

/* Gets the group's committed offsets for the partitions 0 to count - 1. A partition without a
 * commit gets ESK_CLIENT_OFFSET_UNKNOWN. */
enum esk_client_code esk_client_committed(struct esk_client *client, const char *group,
                                          const char *topic, uint64_t *offsets, uint32_t count,
                                          struct esk_client_error *error);

struct esk_consumer;

/* What a consumer reads. All members are borrowed only during esk_consumer_open. */
struct esk_subscription {
    const char *group;
    const char *const *topics; /* 1 to 100 topics, which must exist. */
    size_t topic_count;
    uint32_t max_records; /* The limit per poll; 0 means 500. */
    uint32_t max_bytes;   /* The limit per poll; 0 means 1 MiB. */
};

/* Connects and joins the group. On success the caller owns *consumer and must close it. */
enum esk_client_code esk_consumer_open(const struct esk_client_options *options,
                                       const struct esk_subscription *subscription,
                                       struct esk_consumer **consumer,
                                       struct esk_client_error *error);
/* Leaves the group without committing, so that the other members take over immediately, and frees
 * the consumer. Blocks for up to a second. Does nothing for NULL. */
void esk_consumer_close(struct esk_consumer *consumer);

/* Gets the next records from one of the assigned partitions, which are served round-robin. A
 * partition is read from the group's committed offset, or from its first record if there is no
 * commit. If no records arrive within wait_ms, the batch is empty and *topic is NULL. The batch is
 * valid until the next poll, and *topic until the consumer is closed. An error skips no records,
 * and the consumer may be polled again. A topic that is deleted is left out until it is created
 * again, and ESK_CLIENT_NOT_FOUND means that no topic is left. */
enum esk_client_code esk_consumer_poll(struct esk_consumer *consumer, uint32_t wait_ms,
                                       const char **topic, struct esk_client_batch *batch,
                                       struct esk_client_error *error);
/* Commits all records that polls have returned. Returns ESK_CLIENT_REVOKED if a partition was lost,
 * and its records cannot be committed. */
enum esk_client_code esk_consumer_commit(struct esk_consumer *consumer,
                                         struct esk_client_error *error);
/* Sends a heartbeat if one is due, and otherwise returns immediately. Call it regularly during
 * lengthy processing of a batch. Returns ESK_CLIENT_REVOKED, until the next poll, if the consumer
 * has lost a partition with uncommitted records. Then drop the batch, because another member reads
 * it. */
enum esk_client_code esk_consumer_keep_alive(struct esk_consumer *consumer,
                                             struct esk_client_error *error);

/* Gets the assigned partition with the index `number`, counted from 0. Returns false if the
 * consumer has no more partitions. */
bool esk_consumer_partition(const struct esk_consumer *consumer, size_t number, const char **topic,
                            uint32_t *partition);

#ifdef __cplusplus
}
#endif

#endif
