/* SPDX-License-Identifier: Apache-2.0 */
/* A consumer group member for `esk consume`. A separate thread sends heartbeats, because printing
 * can block indefinitely on a slow reader; everything else runs on the command's thread. The member
 * is "outdated" from the heartbeat that reports a rebalance until its next join. */
#pragma once

#include "esk/http/retry.h"

#include <poll.h>

#define ESKI_MEMBER_HEARTBEAT_MS 250

struct eski_member;

/* Creates the member and its heartbeat thread. On failure, prints an error and returns nullptr. */
struct eski_member *eski_member_create(struct esk_session *session, const char *group);
/* Leaves the group, if the broker is reachable, and frees the member. */
void eski_member_destroy(struct eski_member *member);
/* Joins or rejoins the group and sets *root to the broker's response. Returns an enum esk_exit. */
int eski_member_join(struct eski_member *member, struct esk_retry *retry, const char *topic,
                     struct esk_json_value *root);

/* The next three functions accept a nullptr member, which is never outdated. */
bool eski_member_is_outdated(const struct eski_member *member);
/* Sends a heartbeat immediately. Returns false if the member is outdated, which means that the
 * group has rebalanced since its last join. */
bool eski_member_confirm(struct eski_member *member);
/* Returns a pollfd that is readable from the report of a rebalance until the member rejoins. */
struct pollfd eski_member_poller(const struct eski_member *member);
