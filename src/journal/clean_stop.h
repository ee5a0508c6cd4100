/* SPDX-License-Identifier: Apache-2.0 */
/* Tells how a journal's last run ended, without recovering the journal. */
#pragma once

#include "platform/platform.h"

/* Returns whether the evidence file in the journal's folder shows a clean stop. An unreadable file
 * does not. Blocks, and must be called before the journal is opened. */
bool esk_journal_has_stopped_cleanly(struct esk_platform *platform, const char *folder);
