/* SPDX-License-Identifier: Apache-2.0 */
/* The mutations and coverage counters (see base/mutation.h) that need several replicas. */
#pragma once

/* The consensus scenario, which runs Raft groups on their own, detects these mutations. */
#define ESK_GROUP_MUTATION_TABLE(X)                                                                \
    X(VOTES_BEFORE_STORED, "a vote or snapshot acknowledgement is sent before it is durable")      \
    X(CONFIRMS_BEFORE_STORED, "a follower acknowledges entries before they are durable")           \
    X(LEADS_BEFORE_TERM_STORED, "a sole voter sends entries before its term is durable")           \
    X(UNSTORED_COUNTS, "a stored entry makes all later ones count as stored")                      \
    X(VOTE_FORGOTTEN, "the Raft state is stored without the vote")                                 \
    X(CONFIGURATION_FORGOTTEN, "a restart forgets which configurations are committed")             \
    X(SENDS_REPLACED_ENTRIES, "an append is sent after another leader replaced its entries")       \
    X(CAMPAIGN_BEFORE_STORED, "a sole voter campaigns before its entries are durable")             \
    X(READ_UNCONFIRMED, "a leader serves a read without confirmation by a quorum")                 \
    X(REMOVED_LEADER_STAYS, "a leader that is no longer a voter keeps leading")                    \
    X(JOINT_SKIPPED, "several voters change without a joint configuration")                        \
    X(PASSES_THROUGH_TWO_VOTERS, "a change between one and three voters passes through two")       \
    X(TWO_CHANGES_AT_ONCE, "a configuration is submitted before the last one is applied")

/* The scripted event sequences in tests/sim/replica_rules.c detect these mutations. */
#define ESK_REPLICA_MUTATION_TABLE(X)                                                              \
    X(REPLAY_APPLIES_ALL, "recovery applies entries that are not known to be committed")           \
    X(LAYOUT_DROPS_OPEN_ENTRIES, "a change of shard count drops possibly uncommitted entries")     \
    X(ACTS_BEFORE_COMMIT_STORED, "an entry removes files before its commit index is stored")       \
    X(CHECKPOINT_WITHOUT_COMMIT, "checkpointed producer state is ahead of the stored commit")      \
    X(CHECKPOINT_REPLACES_STATE, "a checkpoint overwrites the Raft state with an older one")       \
    X(APPLYING_JUDGES, "a follower refuses a sequence that does not continue its window")          \
    X(REPLICA_COUNTS_UNDURABLE, "relaxed flushing applies to a group with several replicas")       \
    X(OPEN_ENTRIES_UNBOUNDED, "a group's uncommitted entries are not limited")                     \
    X(OPEN_ENTRIES_HOLD_JOURNAL, "uncommitted entries keep journal files from being recycled")     \
    X(WAITS_FOR_QUORUM, "proposals wait for a quorum without a timeout")                           \
    X(INSTALL_UNSYNCED, "a snapshot installation is journalled before its segments are durable")   \
    X(INSTALL_OVER_RANGE, "a snapshot overwrites batches that the journal refers to")              \
    X(CUT_RANGE_COUNTS, "a truncated direct write's bytes are used for the replacing entries")     \
    X(INSTALL_NOT_FINISHED, "recovery discards the folder of a journalled snapshot")               \
    X(INSTALL_WITHOUT_WINDOWS, "a snapshot installation omits producer state")                     \
    X(INSTALL_OUTRUN, "a leader drops the entries that follow the snapshot it is sending")         \
    X(LEADS_BEFORE_APPLIED, "a leader accepts proposals before it has applied its log")            \
    X(IN_FLIGHT_KEPT, "a leader that steps down keeps in-flight sequences in its windows")         \
    X(DEAD_LEADER_TRUSTED, "followers keep a leader whose node is dead")                           \
    X(IDLE_LEADER_STAYS, "a coordinator without a quorum steps down only if a proposal waits")     \
    X(CAMPAIGNS_UNPACED, "a shard runs any number of campaigns at once")                           \
    X(CAMPAIGNS_NEVER_DEFERRED, "a replica campaigns against a candidate that is only busy")       \
    X(REPLICA_KEEPS_OWN_CLOCK, "a new leader ages producer state by its own machine's clock")      \
    X(REFUSES_UNCONFIRMED, "a deposed leader refuses a proposal based on stale state")             \
    X(SILENT_VOTER_COUNTS, "a voter is demoted in favour of an unresponsive voter")                \
    X(RESTS_TOO_EARLY, "a leader stops ticking while a follower lags")                             \
    X(HEADERS_UNCHECKED, "the batch headers of a compacted segment are not checked")               \
    X(DAMAGE_FAILS_READ, "a read that finds damage does not try another replica")                  \
    X(DAMAGE_NOT_REPORTED, "a read that finds damage starts no repair")                            \
    X(PATCH_UNSYNCED, "a repair completes before its bytes are durable")                           \
    X(PATCH_TAKES_COMPACTED, "a repair writes compacted batches over original ones")               \
    X(REPAIR_DROPS_RECORDS, "a repair leaves out records that no replica supplies")                \
    X(REPAIR_FROM_LESS_COMPACTED, "a repair copies records whose tombstone was removed here")      \
    X(REPAIR_KEEPS_PREFIX, "a repair keeps records whose tombstone is gone on its source")         \
    X(TOMBSTONE_GOES_EARLY, "a tombstone is removed before all replicas have compacted past it")   \
    X(DEAD_REPLICA_COMPACTED, "a replica on a dead node counts as compacted")                      \
    X(OTHER_ENTRIES_UNNOTICED, "a follower ignores that its leader replaces committed entries")    \
    X(SHORTER_LOG_UNNOTICED, "a leader ignores that a follower has committed beyond its log")      \
    X(LOSS_DROPS_UNCOMMITTED, "a lost replica gives up entries not known to be committed")         \
    X(LOSS_REUSES_EPOCHS, "a replica that goes on alone uses the epochs that were lost")           \
    X(LOSS_FROM_SHORTER_LOG, "an accepted loss goes on from the first replica that answers")       \
    X(LOSS_DESPITE_MAJORITY, "a loss is accepted although the group has a sound majority")         \
    X(LOST_VOTER_IS_SOUND, "a lost replica counts towards the majority that forbids a loss")       \
    X(BUSY_NODE_STALLS, "a node that is short of CPU counts as waiting for its disk")              \
    X(HUNG_LOOP_IS_BUSY, "a loop that hangs in the file system counts as busy for ever")           \
    X(DISCARDED_LOG_APPENDS, "a follower that discarded its segments continues its log")           \
    X(FULL_FOLLOWER_KEEPS_ALL, "a follower whose disk is full ignores the leader's log start")     \
    X(WEDGED_LEADER_STAYS, "a leader keeps waiting for an entry that its full journal rejects")    \
    X(RECEIPT_OUTLIVES_TERM, "a receipt of an earlier term counts")                                \
    X(RECEIPT_OUTLIVES_RESTART, "a receipt from a follower's previous process counts")             \
    X(RECEIPT_OUTLIVES_LINK, "a receipt still counts after its node was disconnected")             \
    X(RECEIPT_FOR_REJECTED, "a follower sends a receipt for an append that Raft has rejected")     \
    X(EARLY_DURING_MOVE, "write caching goes on while a partition's members change")               \
    X(EARLY_WITHOUT_SPACE, "a replica whose disk is full takes part in write caching")             \
    X(EARLY_FORGOTTEN_BY_FOLLOWER, "a former leader reports an end before its early batches")      \
    X(FULL_LEADER_STAYS, "a leader whose disk is full does not transfer leadership")

/* The multi-broker scenario detects these mutations. That scenario must also reach the states in
 * ESK_CLUSTER_REACHED_TABLE. */
#define ESK_CLUSTER_MUTATION_TABLE(X)                                                              \
    X(STALL_UNNOTICED, "a node whose disk hangs counts as alive")                                  \
    X(SILENCE_UNNOTICED, "a node that does not answer counts as alive")                            \
    X(ONE_WAY_UNNOTICED, "a node that answers but can reach nobody counts as alive")               \
    X(NEVER_RELAYED, "two nodes that cannot reach each other use no third node")                   \
    X(CHANGE_REFUSED_UNCONFIRMED, "a change is refused based on a possibly stale catalogue")       \
    X(REFUSAL_UNNOTICED, "a killed node is detected by timeout, not by refused connections")       \
    X(STOPS_AS_LEADER, "a stopping node does not announce the end of its leaderships")             \
    X(UNSTORED_JOIN_IN_DOUBT, "a group join that was never proposed has an unknown outcome")       \
    X(START_AWAITS_LEADER, "startup waits until the catalogue has a leader")                       \
    X(EVIDENCE_IGNORED, "a journal's lost end is mistaken for a torn write")                       \
    X(EVIDENCE_AHEAD, "the evidence file refers to frames that are not durable yet")               \
    X(LOSS_FORGOTTEN, "a replica that lost data votes again after a restart")                      \
    X(LOST_REPLICA_FOUNDS, "a replica lost to journal damage is bootstrapped with its old id")     \
    X(OLDER_COPY_UNNOTICED, "a node ignores peers' evidence that its data folder is an old copy")  \
    X(VOTES_BEFORE_COUNTER_CHECK, "a starting node votes before peers have checked its counter")   \
    X(JOINER_FOUNDS, "a replica that a move adds bootstraps as an initial member")                 \
    X(DELETED_BEFORE_REPLACED, "a replica is deleted while its group still depends on it")         \
    X(CATALOGUE_GOES_BACK, "startup deletes replicas based on a catalogue older than they are")

/* The mutations that the simulation's witness scenario must detect. The witness is the only node
 * that can detect that another node has started from an older copy of its disk. */
#define ESK_WITNESS_MUTATION_TABLE(X)                                                              \
    X(WITNESS_KEEPS_REPLICAS, "a witness ignores that a node has voted from an older copy")        \
    X(VOTE_FROM_COPY_UNTOLD, "a node that has voted from an older copy does not say so")

/* The scenario with half-broken nodes detects these mutations. */
#define ESK_IMPAIRED_MUTATION_TABLE(X)                                                             \
    X(LINKS_UNTESTED, "a link that passes only small packets counts as working")                   \
    X(SLOW_LEADER_STAYS, "a node that is far slower than its peers keeps its leaderships")         \
    X(SUCCESSOR_IGNORED, "a stalled leader keeps its clients although it has a successor")         \
    X(PROBATION_IGNORED, "leaderships return to a node that is still slow")                        \
    X(PEERS_NOT_COMPARED, "a node counts as impaired although all nodes are equally slow")

/* The scenario with bursts of writes detects these mutations. */
#define ESK_BURST_MUTATION_TABLE(X)                                                                \
    X(PROPOSALS_UNBOUNDED, "a node's own proposals take the room that it needs to follow others")  \
    X(FOLLOWER_OVERDRAWS, "a follower stores a burst of any size below its watermark")             \
    X(TRIMMED_SEGMENT_KEPT, "a full follower keeps an active segment of trimmed records")

/* The scenario with full disks detects these mutations. */
#define ESK_FULL_MUTATION_TABLE(X)                                                                 \
    X(TRIM_NEEDS_LEADER, "a trim does not reach a new leader that cannot commit")                  \
    X(TRIM_SETTLES_AGAIN, "a trim that has freed a disk asks for the log end again")               \
    X(SNAPSHOT_HAS_TRIMMED, "a follower without room must copy a segment's trimmed records")

/* The scenario with write caching detects these mutations. */
#define ESK_CACHING_MUTATION_TABLE(X)                                                              \
    X(EARLY_BY_MAJORITY, "a batch is acknowledged once all voters but one have it in memory")      \
    X(RECEIPT_AS_MATCH_INDEX, "Raft takes a receipt for the acknowledgement of a durable entry")   \
    X(EARLY_UNBOUNDED, "early responses go on although no flush completes")                        \
    X(EARLY_FOR_DURABLE_KINDS, "sequenced, conditional and strict batches are acknowledged early") \
    X(EARLY_DESPITE_TOPIC_FLUSH, "a flush that flush_messages demands is not awaited")             \
    X(EARLY_DESPITE_MIN_IN_SYNC, "a response does not wait for min.insync.replicas flushes")       \
    X(STOP_SKIPS_EARLY, "a stop succeeds although an early batch cannot be flushed")               \
    X(DEFERRAL_UNBOUNDED, "a batch that nobody reads waits for another write without a limit")     \
    X(READER_AWAITS_DEFERRAL, "a reader of early batches does not start their flush")              \
    X(BARRIER_SKIPS_EARLY, "a read barrier does not wait for early batches")                       \
    X(QUERY_SKIPS_EARLY, "an offset query does not wait for early batches")                        \
    X(QUERY_REPORTS_EARLY, "an offset query reports the end of the uncommitted batches")           \
    X(STATS_SKIP_EARLY, "a topic's description does not wait for early batches")                   \
    X(CONSUME_SKIPS_EARLY, "a consume does not wait for early batches")                            \
    X(FETCH_SKIPS_EARLY, "a fetch returns nothing although its partition has early batches")

#define ESK_CACHING_REACHED_TABLE(X)                                                               \
    X(EARLY_RESPONSE, "a batch is acknowledged before its commit")                                 \
    X(FLUSH_DEFERRED, "the flush of an early batch is deferred")                                   \
    X(EARLY_BATCH_AWAITED, "a reader waits until an early batch is applied")                       \
    X(EARLY_BATCH_LOST, "a crash of a majority loses an acknowledged batch")

/* The scenario with wrong clocks detects these mutations. */
#define ESK_CLOCK_MUTATION_TABLE(X)                                                                \
    X(DOWNTIME_BY_OWN_CLOCK, "a node trusts its wall clock after a reboot")                        \
    X(DOWNTIME_BY_ONE_CLOCK, "downtime is measured by the fastest clock of a majority")            \
    X(DOWNTIME_NEVER_COUNTS, "downtime does not count although a majority confirms it")            \
    X(DOWNTIME_AGES_NEW_ENTRIES, "downtime that is confirmed late also ages newer records")        \
    X(MARK_NOT_RENEWED, "replayed records get their age from an outdated clock mark")              \
    X(MARK_BY_OWN_CLOCK, "downtime is measured from a time that no majority confirmed")

#define ESK_CLUSTER_REACHED_TABLE(X)                                                               \
    X(BACKLOG_OVERFLOWS, "entries that a replica still needs are dropped to free memory")          \
    X(OUTCOME_UNKNOWN, "a leader steps down with a proposal in flight")                            \
    X(NO_QUORUM, "a leader times out waiting for a quorum")                                        \
    X(FOLLOWER_FULL, "a follower has no room for an append")                                       \
    X(LEADER_DROPPED, "a follower forgets its leader")                                             \
    X(RANGE_REPLACED, "entries are truncated whose batches were written directly to a segment")    \
    X(PENDING_FROM_RANGE, "recovery reads an uncommitted entry's batch from its segment")          \
    X(JOURNAL_SALVAGED, "a node starts with a journal that has lost its end")                      \
    X(REPLICA_FROM_FILES, "a lost replica is loaded from its files alone")                         \
    X(CATALOGUE_REPLACED, "a lost replica of the catalogue is replaced")                           \
    X(OLDER_COPY, "a node detects that its data folder is an old copy")                            \
    X(HAND_OVER, "a leader transfers leadership")                                                  \
    X(INSTALL_CONTINUES, "a snapshot installation extends a follower's files")                     \
    X(INSTALL_REPLACES, "a snapshot installation replaces a follower's files")                     \
    X(INSTALL_GIVEN_UP, "a snapshot installation is abandoned")                                    \
    X(REPLAY_KEEPS_PENDING, "recovery finds entries that are not known to be committed")           \
    X(ENTRIES_CARRIED, "uncommitted entries are relocated in the journal")                         \
    X(ENTRIES_REPLACED, "a follower replaces entries with those of a new leader")                  \
    X(JOINT_CONFIGURATION, "a leader enters a joint configuration")                                \
    X(GROUP_GETS_PEERS, "a single replica gains peers and switches to raft-rs")
