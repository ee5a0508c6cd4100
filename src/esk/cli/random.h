/* SPDX-License-Identifier: Apache-2.0 */
/* Random numbers for ids. arc4random would need glibc 2.36, and the packages run on 2.34. */
#ifndef ESK_ESK_CLI_RANDOM_H
#define ESK_ESK_CLI_RANDOM_H

#include "base/assert.h"

#include <stdint.h>
#include <unistd.h>

static inline uint64_t esk_random_id(void) {
    uint64_t id;
    int failed = getentropy(&id, sizeof(id));
    ESK_ASSERT(!failed);
    return id;
}

#endif
