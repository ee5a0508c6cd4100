/* SPDX-License-Identifier: Apache-2.0 */
/* Recognises a compressed file by its first bytes, so that an error can suggest a remedy. */
#pragma once

#include "base/bytes.h"

#include <string.h>

/* Returns the name of the program that decompresses the file with -dc, or nullptr if the bytes are
 * neither gzip nor zstd. */
static inline const char *esk_compression_detect(struct esk_slice beginning) {
    if (beginning.size < 4) {
        return nullptr;
    }
    if (memcmp(beginning.data, "\x1f\x8b\x08", 3) == 0) {
        return "gzip";
    }
    return memcmp(beginning.data, "\x28\xb5\x2f\xfd", 4) == 0 ? "zstd" : nullptr;
}
