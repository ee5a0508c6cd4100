/* SPDX-License-Identifier: Apache-2.0 */
/* The client id with which a mirror of any release calls its source. A source that is Esker lists
 * the groups of redrives only to this client. */
#pragma once

#define ESK_MIRROR_CLIENT_ID "esker-mirror"
