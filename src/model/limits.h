/* SPDX-License-Identifier: Apache-2.0 */
/* Every limit that more than one folder knows. What an option sets is in
 * definitions/options.toml; limits.c has the relations between them. */
#ifndef ESK_MODEL_LIMITS_H
#define ESK_MODEL_LIMITS_H

#define ESK_KIB 1024
#define ESK_MIB (1024 * 1024)

/* Topics. */
#define ESK_TOPIC_NAME_BYTES_MAX 249 /* as in Kafka; POST /topics makes shorter ones only */
#define ESK_TOPIC_PARTITIONS_MAX 10000

#define ESK_NODES_MAX 15 /* of a cluster: each has a replica of the catalogue */

/* Names. */
#define ESK_ID_BYTES_MAX 200 /* groups and producers, from 1 */

/* Requests. */
#define ESK_FRAME_BYTES_OVER_BODY (64 * ESK_KIB) /* a frame beyond a body */
#define ESK_TOKEN_BYTES_MAX 1024
#define ESK_JSON_DEPTH_MAX 64
/* Larger documents go to a helper: 64 KiB of {"value":""} already hold a loop for 0.8 ms. */
#define ESK_JSON_LOOP_BYTES_MAX (64 * ESK_KIB)
#define ESK_CONNECTION_REQUESTS_MAX 32 /* at once */

/* Reads. */
#define ESK_FETCH_RECORDS_DEFAULT 100   /* when nothing is asked */
#define ESK_FETCH_BYTES_DEFAULT ESK_MIB /* when nothing is asked */
#define ESK_FETCH_WAIT_MS_MAX 30000

/* Groups and producers. */
#define ESK_MEMBER_TOPICS_MAX 100
#define ESK_GROUP_MEMBERS_MAX 2000       /* of one group; its rebalance is one entry */
#define ESK_GROUP_PARTITIONS_MAX 2000000 /* likewise: of all topics that its members read */
#define ESK_SEQUENCE_WINDOW 128          /* retries recognised */

/* Batches. A batch is at most a frame; what it inflates to is bounded by the body limit. */
#define ESK_ENTRY_BYTES_MAX (16u << 20)    /* a journal entry, so a stored batch too */
#define ESK_INFLATED_BYTES_MAX (64u << 20) /* the records of a compressed batch */
#define ESK_BATCH_BYTES_MAX 2147483647     /* its length is an int32 */

#endif
