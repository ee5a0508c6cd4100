/* SPDX-License-Identifier: Apache-2.0 */
/* Stores a caller as text. */
#include "broker/access/stored_caller.h"

#include "broker/core/broker_private.h"

#include <inttypes.h>

void esk_caller_store(const struct esk_caller *caller, struct esk_buffer *out) {
    const struct esk_slice name = esk_caller_name(caller);
    esk_buffer_format(out, "%u:%016" PRIx64 ":%016" PRIx64 "%016" PRIx64 ":",
                      (unsigned)caller->source, caller->owner, esk_load_u64(caller->address),
                      esk_load_u64(caller->address + sizeof(uint64_t)));
    if (caller->keyless_name != nullptr) {
        esk_buffer_append(out, name.data, name.size);
    }
    if (caller->groups != nullptr) {
        esk_buffer_append(out, caller->groups->data, caller->groups->size);
    }
}
