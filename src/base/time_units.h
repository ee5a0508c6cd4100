/* SPDX-License-Identifier: Apache-2.0 */
/* Factors between units of time. The nanosecond factors are unsigned, like the monotonic clock. The
 * millisecond factors are signed, like the wall clock and record timestamps. */
#pragma once

#include <stdint.h>

#define ESK_NS_PER_US UINT64_C(1000)
#define ESK_NS_PER_MS UINT64_C(1000000)
#define ESK_NS_PER_S UINT64_C(1000000000)
#define ESK_NS_PER_HOUR (3600 * ESK_NS_PER_S)
#define ESK_NS_PER_DAY (24 * ESK_NS_PER_HOUR)

#define ESK_MS_PER_MINUTE INT64_C(60000)
#define ESK_MS_PER_HOUR (60 * ESK_MS_PER_MINUTE)
#define ESK_MS_PER_DAY (24 * ESK_MS_PER_HOUR)
