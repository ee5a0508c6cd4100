/* SPDX-License-Identifier: Apache-2.0 */
/* Protects a program that was started with stdin, stdout or stderr closed. */
#pragma once

/* Opens placeholders on any of the descriptors 0, 1 and 2 that are closed. Otherwise a data file or
 * socket could get such a descriptor and receive log output. Reads and writes on a placeholder
 * fail, as they did on the closed descriptor. Call this first in main. */
void esk_standard_files_open(void);
