/* SPDX-License-Identifier: Apache-2.0 */
/* Lets a log that has lost its end continue above the offsets and leader epochs that clients may
 * have seen. These functions are for a record partition that has no other replica. They block, and
 * are called between esk_log_shard_verify and esk_log_shard_open, which makes their effect durable.
 */
#pragma once

#include "partition/partition.h"

struct esk_log_shard;
/* Keeps the time since the shard's data was stored from counting towards a retention that nobody
 * chose. Unlike the other functions, it is called before the replay, which dates records. */
void esk_log_shard_ignore_downtime(struct esk_log_shard *shard);

/* Raises the partition's next leader epoch well above both its own epoch and seen_epoch, the
 * highest leader epoch in a committed consumer offset. */
void esk_partition_raise_epoch(struct esk_partition *partition, int32_t seen_epoch);

/* Makes `offset`, which must be above the log end, the offset of the next record. Returns the
 * errors of the storage layer. */
enum esk_err esk_partition_skip_to(struct esk_partition *partition, uint64_t offset,
                                   struct esk_error *error);

/* Raises the log start to `offset`, or to the log end if that is lower, as a trim would. */
enum esk_err esk_partition_raise_start(struct esk_partition *partition, uint64_t offset,
                                       struct esk_error *error);

/* Applies `payload` to the partition's state machine as an entry that no journal has, and stores
 * a snapshot, which therefore also has the caller's direct changes of the machine. It is called
 * after the partition's replay. */
enum esk_err esk_partition_amend(struct esk_partition *partition, struct esk_slice payload,
                                 struct esk_error *error);

/* Batches do not show their transaction's serial number, so an open transaction that was found in
 * the segments has this one. No marker has a lower number. */
#define ESK_REBUILT_SERIAL 1
enum esk_rebuilt_transactions {
    ESK_TRANSACTIONS_AS_STORED,
    ESK_TRANSACTIONS_FROM_WHOLE_LOG,
    ESK_TRANSACTIONS_FROM_PART_OF_LOG, /* An open transaction may have ended in the lost part. */
};
enum esk_rebuilt_transactions
esk_partition_rebuilt_transactions(const struct esk_partition *partition);

struct esk_manifest;
struct esk_tier;
struct esk_uploaded_manifest;
/* Lets the partition look for its objects. Without a tier, it leaves no segment to the store. */
void esk_partition_lend_tier(struct esk_partition *partition, struct esk_tier *tier);
/* Reads the index of each object that has local records from start_offset on. Returns
 * ESK_ERR_NOT_FOUND if the manifest or the store lacks one, and the store's other errors. */
enum esk_err esk_partition_check_uploads(const struct esk_partition *partition,
                                         const struct esk_manifest *manifest, uint64_t start_offset,
                                         struct esk_error *error);
/* Finds out whether the log is a former leader's, whose last records a later leader has replaced
 * with uploaded ones. The log then has nothing committed beyond the manifest's end, which the other
 * functions here respect. has_led_alone is for a replica that has run since it left its group, as
 * in a restore. Returns the errors of the disk and the store, except those for damage. */
enum esk_err esk_partition_compare_epochs(struct esk_partition *partition,
                                          const struct esk_manifest *manifest, bool has_led_alone,
                                          bool *is_superseded, struct esk_error *error);
/* Returns whether damage has cost the partition objects that the stored manifest lists. */
bool esk_partition_lacks_uploads(const struct esk_partition *partition,
                                 const struct esk_uploaded_manifest *stored);
/* Leaves the segments that uploads replace where they are, also those of an earlier attempt. The
 * stored checkpoint needs them until the data directory has the new one, and
 * esk_partition_set_replaced_aside then moves them to lost/, before the shard starts. */
void esk_partition_keep_replaced(struct esk_partition *partition);
enum esk_err esk_partition_set_replaced_aside(struct esk_partition *partition,
                                              struct esk_error *error);
/* Takes stored->manifest as the partition's manifest, with its aborted transactions. If the uploads
 * supersede or reach beyond the local log, and have all its records, the log continues at
 * resume_offset. */
enum esk_err esk_partition_take_uploads(struct esk_partition *partition,
                                        struct esk_uploaded_manifest *stored,
                                        uint64_t resume_offset, struct esk_error *error);
