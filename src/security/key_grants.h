/* SPDX-License-Identifier: Apache-2.0 */
/* Tells an API key that has grants from a user, whose rights all come from ACLs. */
#pragma once

#include "security/key.h"

/* Any thread may call this. */
bool esk_key_has_grants(const struct esk_key *key);
