/* SPDX-License-Identifier: Apache-2.0 */
/* The commit that test programs report. Only esker and esk link the definition that
 * cmake/commit.cmake generates, so a new commit relinks nothing else. */
#include "base/version.h"

[[gnu::weak]]
const char esk_git_commit[] = "unknown";
