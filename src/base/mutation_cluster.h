/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of base/mutation.h that take several replicas to be noticed. */
#ifndef ESK_BASE_MUTATION_CLUSTER_H
#define ESK_BASE_MUTATION_CLUSTER_H

/* By the scenario of consensus alone. */
#define ESK_GROUP_MUTATION_TABLE(X)                                                                \
    X(VOTES_BEFORE_STORED, "a vote or an install is told before it is durable")                    \
    X(CONFIRMS_BEFORE_STORED, "a follower confirms entries before they are durable")               \
    X(LEADS_BEFORE_TERM_STORED, "an only voter sends entries before its term is durable")          \
    X(UNSTORED_COUNTS, "a stored entry makes all later ones count as stored")                      \
    X(VOTE_FORGOTTEN, "a state is stored without the vote")                                        \
    X(CONFIGURATION_FORGOTTEN, "a start does not know which configurations are committed")         \
    X(SENDS_REPLACED_ENTRIES, "an append leaves after another leader replaced its entries")        \
    X(CAMPAIGN_BEFORE_STORED, "an only voter campaigns while entries are not durable")             \
    X(READ_UNCONFIRMED, "a leader reads without asking a majority")                                \
    X(REMOVED_LEADER_STAYS, "a leader that lost its vote goes on")                                 \
    X(TWO_CHANGES_AT_ONCE, "a configuration is submitted before the last one is applied")

/* By that of several brokers, as the states behind them. */
#define ESK_CLUSTER_MUTATION_TABLE(X)                                                              \
    X(INSTALL_KEEPS_ENTRIES, "entries from before an install come back at a start")

#define ESK_CLUSTER_REACHED_TABLE(X)                                                               \
    X(ENTRIES_CARRIED, "entries that wait for a majority are stored again")                        \
    X(ENTRIES_REPLACED, "a follower replaces entries by those of a new leader")                    \
    X(GROUP_GETS_PEERS, "a replica that was alone goes on with raft-rs")

#endif
