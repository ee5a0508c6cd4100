/* SPDX-License-Identifier: Apache-2.0 */
/* The owner of a group or transactional id is the id of the first key in a chain of rotations, 0 if
 * there is no owner, or one of the values below. */
#pragma once

#include <stdint.h>

/* The name has been used through an ACL, so no key can claim it. */
#define ESK_OWNER_ACLS UINT64_MAX
/* An admin has created the group for the key that will claim it. The value tells such a group from
 * an ownerless group that may have been used through an ACL before release 0.4. */
#define ESK_OWNER_AWAITED (UINT64_MAX - 1)
