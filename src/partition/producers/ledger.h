/* SPDX-License-Identifier: Apache-2.0 */
/* The ledger of cold storage goes into snapshots and installs with the windows of producers. */
#ifndef ESK_PARTITION_PRODUCERS_LEDGER_H
#define ESK_PARTITION_PRODUCERS_LEDGER_H

#include "partition/producers/windows.h"

#define ESKI_LEDGER_KIND 8

/* Appends its part, if there is one. */
void eski_ledger_encode(const struct eski_producers *producers, struct esk_buffer *buffer);
enum esk_err eski_ledger_decode(struct eski_producers *producers, struct esk_slice part,
                                struct esk_error *error);

#endif
