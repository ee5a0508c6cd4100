/* SPDX-License-Identifier: Apache-2.0 */
/* Each part of the catalogue applies its kinds of entries in a switch without `default`, so that
 * the compiler names a kind that is left out. The column `part` of definitions/entries.toml gives
 * the labels ESK_CATALOGUE_OF_PART and ESK_CATALOGUE_NOT_OF_PART. */
#pragma once

#include "base/assert.h"
#include "model/entries.h"

/* Ends such a switch. A decoded entry never gets here. */
[[noreturn]]
static inline void eski_kind_misrouted(const struct esk_catalogue_change *change) {
    esk_abort("a catalogue entry of kind %d reached the wrong part", (int)change->kind);
}
