/* SPDX-License-Identifier: Apache-2.0 */
/* Consumer groups: commits, and struct esk_consumer, a member that reads its share of some topics.
 * They are the groups of the HTTP API; members of both kinds share one.
 *
 * A consumer's loop is poll, work, commit. Records are read at least once: what was not committed
 * when a partition moves is read again by its next member, and a partition that moves has two
 * readers until the first one's next heartbeat. There is no thread, so heartbeats leave from inside
 * the calls: a member that makes none for the broker's --coord-member-timeout (10 s) loses its
 * partitions, and its next poll joins again. */
#ifndef ESKER_GROUPS_H
#define ESKER_GROUPS_H

#include <esker/records.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Notes, durably, that the group reads on at `offset`: a batch's next_offset. No membership is
 * needed. */
enum esk_client_code esk_client_commit(struct esk_client *client, const char *group,
                                       const char *topic, uint32_t partition, uint64_t offset,
                                       struct esk_client_error *error);
enum esk_client_code esk_pipeline_commit(struct esk_pipeline *pipeline, const char *group,
                                         const char *topic, uint32_t partition, uint64_t offset,
                                         esk_pipeline_callback *callback, void *context,
                                         struct esk_client_error *error);

/* The group's commits on partitions 0 to count - 1; ESK_CLIENT_OFFSET_UNKNOWN where it has none. */
enum esk_client_code esk_client_committed(struct esk_client *client, const char *group,
                                          const char *topic, uint64_t *offsets, uint32_t count,
                                          struct esk_client_error *error);

struct esk_consumer;

/* Borrowed during esk_consumer_open. */
struct esk_subscription {
    const char *group;
    const char *const *topics; /* 1 to 100; they exist */
    size_t topic_count;
    uint32_t max_records; /* of a poll; 0: 500 */
    uint32_t max_bytes;   /* 0: 1 MiB */
};

/* Connects and joins. On success *consumer is owned by the caller, to be closed. */
enum esk_client_code esk_consumer_open(const struct esk_client_options *options,
                                       const struct esk_subscription *subscription,
                                       struct esk_consumer **consumer,
                                       struct esk_client_error *error);
/* Leaves, so that the others take over at once; blocks up to a second. It commits nothing. NULL
 * does nothing. */
void esk_consumer_close(struct esk_consumer *consumer);

/* The next records of one of its partitions, which take turns; each begins at the group's commit,
 * else at its first record. Waits up to wait_ms for some, then the batch is empty and *topic NULL.
 * The batch is valid until the next poll, *topic until the close. After an error nothing was passed
 * over, and the consumer may be polled again. */
enum esk_client_code esk_consumer_poll(struct esk_consumer *consumer, uint32_t wait_ms,
                                       const char **topic, struct esk_client_batch *batch,
                                       struct esk_client_error *error);
/* Commits all that polls have returned, of the partitions that it had at its last heartbeat. */
enum esk_client_code esk_consumer_commit(struct esk_consumer *consumer,
                                         struct esk_client_error *error);
/* For long work on one batch: sends a heartbeat if one is due, else returns at once. */
enum esk_client_code esk_consumer_keep_alive(struct esk_consumer *consumer,
                                             struct esk_client_error *error);

/* Its partitions, by `number` from 0; false: it has no more. */
bool esk_consumer_partition(const struct esk_consumer *consumer, size_t number, const char **topic,
                            uint32_t *partition);

#ifdef __cplusplus
}
#endif

#endif
