/* SPDX-License-Identifier: Apache-2.0 */
/* A snapshot of a running broker looks like a crash, and only then can an original still run
 * without having made a newer claim on the object store. The next clean stop would hide the crash,
 * so the start records it in the file `tier.place`. */
#pragma once

#include "broker/core/options.h"

/* Blocks. Call it while the data directory is locked, and before its journals are opened. */
void eski_last_stop_record(const struct esk_broker_options *options);
