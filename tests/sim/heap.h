/* SPDX-License-Identifier: Apache-2.0 */
/* A run is a short process, and fresh pages were a third of its time. So its heap lies in huge
 * pages and gives nothing back. */
#ifndef ESK_SIM_HEAP_H
#define ESK_SIM_HEAP_H

void sim_heap_prepare(void);

#endif
