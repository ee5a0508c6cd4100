/* SPDX-License-Identifier: Apache-2.0 */
/* The fixed part of the memory that a group counts against the limit group_memory. */
#pragma once

/* The memory counted for a group without commits: its name, protocol type and map slots. */
#define ESK_GROUP_BYTES 1024
