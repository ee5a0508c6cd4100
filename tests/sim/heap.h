/* SPDX-License-Identifier: Apache-2.0 */
/* Puts the heap in huge pages and stops it from returning memory. A run is a short process, in
 * which page faults otherwise take a third of the time. */
#pragma once

void sim_heap_prepare(void);
