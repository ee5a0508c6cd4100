/* SPDX-License-Identifier: Apache-2.0 */
/* Compile-time checks that the fixed limits and the ranges of the options are consistent. */
#include "model/limits.h"

#include "model/option_defaults.h"

static_assert(ESK_LARGEST_MAX_RECORD_BYTES + ESK_BATCH_FRAMING_BYTES <= ESK_BATCH_ENTRY_BYTES_MAX,
              "a record fits an entry");
static_assert(ESK_BATCH_ENTRY_BYTES_MAX / 3 * 4 < ESK_LARGEST_MAX_REQUEST_BODY_BYTES,
              "the largest record can be sent as base64");
static_assert(ESK_CONTROL_BODY_BYTES_MAX + ESK_FRAME_BYTES_OVER_BODY < ESK_ENTRY_BYTES_MAX,
              "a frame without records fits an entry");
static_assert(ESK_BATCH_ENTRY_BYTES_MAX <= ESK_BATCH_BYTES_MAX,
              "an entry's batch can say its length");
static_assert(ESK_DEFAULT_MAX_RECORD_BYTES <= ESK_DEFAULT_MAX_REQUEST_BODY_BYTES,
              "the largest record can be sent");
static_assert(ESK_FETCH_RECORDS_DEFAULT <= ESK_DEFAULT_MAX_FETCH_RECORDS &&
                  ESK_FETCH_BYTES_DEFAULT <= ESK_DEFAULT_MAX_FETCH_BYTES,
              "a consume that names no bounds is within the broker's");
static_assert(ESK_MEMBER_TOPICS_MAX * ESK_TOPIC_PARTITIONS_MAX <= ESK_GROUP_PARTITIONS_MAX,
              "one member alone never overfills a group");
static_assert(ESK_FETCH_WAIT_MS_MAX < ESK_DEFAULT_BINARY_IDLE_TIMEOUT,
              "a long poll ends before its connection is idle");
