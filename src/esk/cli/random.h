/* SPDX-License-Identifier: Apache-2.0 */
/* Random numbers for ids. arc4random would need glibc 2.36, and the packages run on 2.34. */
#pragma once

#include "base/assert.h"

#include <stdint.h>
#include <unistd.h>

static inline uint64_t esk_random_id(void) {
    uint64_t id;
    int failed = getentropy(&id, sizeof(id));
    ESK_ASSERT(!failed);
    return id;
}
