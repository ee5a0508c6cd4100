/* SPDX-License-Identifier: Apache-2.0 */
/* Validation of the beginning of a client's address. Any thread may call the function. */
#pragma once

#include "base/bytes.h"

/* Returns whether any address begins like this, as the broker writes a client's address: in the
 * form of inet_ntop, and as IPv4 if it is IPv4-mapped. The prefix has no zero byte. */
bool esk_address_prefix_valid(struct esk_slice prefix);
