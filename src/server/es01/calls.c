/* SPDX-License-Identifier: Apache-2.0 */
/* The table of opcodes, with the name and handlers of each. What each opcode needs from the
 * authorizer is in definitions/needs.toml. */
#include "server/es01/query_private.h"

const struct eski_es01_call eski_es01_calls[ESKI_ES01_CALL_COUNT] = {
    {ESK_ES01_PRODUCE, "produce", true, eski_es01_produce, eski_es01_produce_compressed, nullptr},
    {ESK_ES01_CONSUME, "consume", true, eski_es01_consume, nullptr, nullptr},
    {ESK_ES01_PING, "ping", false, eski_es01_ping, eski_es01_ping_compressed, nullptr},
    {ESK_ES01_APPEND, "append", true, eski_es01_produce, eski_es01_produce_compressed, nullptr},
    {ESK_ES01_FETCH, "fetch", true, eski_es01_consume, nullptr, nullptr},
    {ESK_ES01_DESCRIBE, "describe", true, eski_es01_query, nullptr, eski_es01_describe},
    {ESK_ES01_WATCH, "watch", true, eski_es01_query, nullptr, eski_es01_watch},
    {ESK_ES01_COMMIT, "commit", true, eski_es01_query, nullptr, eski_es01_commit},
    {ESK_ES01_OFFSETS, "offsets", true, eski_es01_query, nullptr, eski_es01_offsets},
    {ESK_ES01_JOIN, "join", true, eski_es01_query, nullptr, eski_es01_join},
    {ESK_ES01_HEARTBEAT, "heartbeat", false, eski_es01_query, nullptr, eski_es01_heartbeat},
    {ESK_ES01_LEAVE, "leave", false, eski_es01_query, nullptr, eski_es01_leave},
    {ESK_ES01_CONDITIONAL_APPEND, "conditional_append", true, eski_es01_produce,
     eski_es01_produce_compressed, nullptr},
    {ESK_ES01_WRITE, "write", true, eski_es01_produce, eski_es01_produce_compressed, nullptr},
    {ESK_ES01_LAYOUT, "layout", true, eski_es01_query, nullptr, eski_es01_layout},
    {ESK_ES01_SYNC, "sync", true, eski_es01_query, nullptr, eski_es01_heartbeat},
    {ESK_ES01_MEMBER_COMMIT, "member_commit", true, eski_es01_query, nullptr,
     eski_es01_member_commit},
    {ESK_ES01_NAME, "name", false, eski_es01_query, nullptr, eski_es01_name},
    {ESK_ES01_TAKE, "take", true, eski_es01_query, nullptr, eski_es01_take},
    {ESK_ES01_ACK, "ack", true, eski_es01_query, nullptr, eski_es01_ack},
    {ESK_ES01_ACK_AND_TAKE, "ack_and_take", true, eski_es01_query, nullptr, eski_es01_take},
    {ESK_ES01_JOB, "job", true, eski_es01_query, nullptr, eski_es01_job},
    {ESK_ES01_CANCEL, "cancel", true, eski_es01_query, nullptr, eski_es01_job},
    {0, "none", false, nullptr, nullptr, nullptr},
};
static_assert(ESK_ES01_PING + (ESK_ES01_CANCEL - ESK_ES01_APPEND + 1) + 1 == ESKI_ES01_CALL_COUNT,
              "a row for each opcode, and one for the unknown ones");
