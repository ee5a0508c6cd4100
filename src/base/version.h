/* SPDX-License-Identifier: Apache-2.0 */
/* The identity of this build. The build system defines ESK_VERSION from the file VERSION. */
#pragma once

/* The first 12 digits of the Git commit, or "unknown". */
extern const char esk_git_commit[];
