/* SPDX-License-Identifier: Apache-2.0 */
/* The manifest of tiered storage is stored, and sent to followers, in the same snapshot as the
 * producer state. */
#pragma once

#include "partition/producers/windows.h"

#define ESKI_MANIFEST_KIND 8
#define ESKI_MANIFEST_VERSION_MAX 2

/* Appends the manifest's part of a snapshot, if the partition has a manifest. */
void eski_manifest_encode(const struct eski_producers *producers, struct esk_buffer *buffer);
enum esk_err eski_manifest_decode(struct eski_producers *producers, struct esk_slice part,
                                  struct esk_error *error);
