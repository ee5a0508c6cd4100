/* SPDX-License-Identifier: Apache-2.0 */
/* The callbacks through which a shard's components report progress and failure. */
#pragma once

#include "partition/log/log.h"

extern const struct eski_supervisor eski_supervisor;
