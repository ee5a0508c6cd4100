/* SPDX-License-Identifier: Apache-2.0 */
/* What reading a table (reading.c) and merging rows (rows.c) share. */
#ifndef ESK_BROKER_REPORT_CLIENTS_ROWS_PRIVATE_H
#define ESK_BROKER_REPORT_CLIENTS_ROWS_PRIVATE_H

#include "broker/report/clients/rows.h"

/* Sorts the rows, keeps the first `limit`, and copies these with all that they point to into the
 * arena. Reorders the lists of the originals. */
struct esk_clients_rows eski_client_rows_keep(struct esk_clients_rows all, uint32_t limit,
                                              struct esk_arena *arena);

#endif
