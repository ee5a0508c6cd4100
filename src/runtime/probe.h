/* SPDX-License-Identifier: Apache-2.0 */
/* The Linux implementation of platform/probe.h. */
#pragma once

#include "platform/probe.h"

extern const struct esk_probe esk_runtime_probe;
