/* SPDX-License-Identifier: Apache-2.0 */
/* The mutations and coverage counters (see base/mutation.h) of the tiered storage scenario. */
#pragma once

#define ESK_TIER_MUTATION_TABLE(X)                                                                 \
    X(TIER_SWEPT_ONCE, "an orphaned upload is deleted only once instead of twice")                 \
    X(TIER_CLAIMS_IGNORED, "another broker's claim on the bucket is ignored")                      \
    X(TIER_DELETED_AT_ONCE, "objects are deleted without the manifest upload and the delay")       \
    X(TIER_NOT_READ_BACK, "an upload completes without being read back")                           \
    X(TIER_READER_SKIPS, "a reader skips remote data that cannot be loaded")                       \
    X(TIER_BLOCK_UNCHECKED, "a remote block is served without verifying its checksum")             \
    X(TIER_READS_ON_WRITER, "remote reads run on the shard's writer thread")                       \
    X(TIER_NO_PAGES, "the whole manifest stays in memory")                                         \
    X(TIER_NOT_IN_SNAPSHOT, "a snapshot omits the manifest")                                       \
    X(TIER_DONE_ANYWHERE, "an object is accepted that does not begin at the remote end offset")    \
    X(TIER_COUNTED_TWICE, "retention counts data twice if it is both local and remote")            \
    X(TIER_RESTORE_WITHOUT_GAP, "a restore does not skip to the resume offset for new records")    \
    X(TIER_CLOCKS_NOT_COMPARED, "objects expire without a check of the object store's clock")      \
    X(TIER_NEVER_SEALED, "a tiered partition is not sealed by time")

#define ESK_TIER_REACHED_TABLE(X)                                                                  \
    X(TIER_READ, "a read gets a block of an object")                                               \
    X(TIER_EVICTION, "the cache evicts an entry")                                                  \
    X(TIER_DAMAGE, "a remote read finds a damaged block")                                          \
    X(TIER_SENT_AGAIN, "an upload is retried under the same name")                                 \
    X(TIER_GIVEN_UP, "an upload is abandoned and becomes an orphan")                               \
    X(TIER_PAGE, "manifest entries are moved into a manifest page")                                \
    X(TIER_EXPIRED, "retention moves the log start past an object")                                \
    X(TIER_DELETED, "an expired object is deleted")                                                \
    X(TIER_TOPIC_CLEARED, "a listing shows that a deleted topic has no objects left")              \
    X(TIER_CONTESTED, "another broker's claim is found")                                           \
    X(TIER_RESTORED, "a partition starts from a restored manifest")
