/* SPDX-License-Identifier: Apache-2.0 */
/* File fault injection for tests of the real broker: a platform that forwards every call and makes
 * selected calls fail. The esker program includes it only when built with ESK_TEST_HOOKS. Nothing
 * refers to it in a release build, so it is not linked there.
 *
 * The environment variable ESKER_FAULTS holds rules, separated by semicolons. The first rule that
 * matches a call applies:
 *
 *   OPERATION:WHEN:WHAT[:PATTERN]
 *
 *   OPERATION  open read write sync (also a wait for write-back) truncate allocate lock remove
 *              rename folder (make, sync, list)
 *   WHEN       N       the Nth call that operation and pattern match, counted from 1
 *              N-M     the Nth to the Mth      N-  from the Nth on
 *              %N      every Nth
 *              @FILE   as long as FILE exists
 *   WHAT       EIO ENOSPC EDQUOT EFBIG EROFS EACCES ENOENT EINVAL EMFILE ENOMEM: the call fails so,
 *              doing nothing
 *              short   a write: half of it is written (whole 4 KiB blocks of a direct file)
 *              lost    a write, then EIO: half of it is written, and the call fails
 *              stall   the call begins when the rule no longer hits, as @FILE does once it is gone
 *              slow    the call begins after 700 ms
 *              lag     the call begins after 20 ms
 *   PATTERN    the file's path, as fnmatch(3) without flags takes it; all files when there is none
 *
 *   ESKER_FAULTS='sync:3:EIO:*.segment;write:@/tmp/full:ENOSPC'
 *
 * Calls are counted across all threads. ESK_READ_NOWAIT reads are exempt; if they miss the page
 * cache, a helper thread repeats the read.
 *
 * When a rule first applies, a JSON line with the event fault-injected and the rule's index goes to
 * standard error. tests/harness/fault_rules.py fails a test whose faults never happen. */
#pragma once

#include "platform/platform.h"

/* Creates a platform that applies the rules to `inner`, which is borrowed until esk_faults_destroy.
 * Returns ESK_ERR_INVALID, with the rule and the reason, if a rule cannot be parsed. */
enum esk_err esk_faults_create(struct esk_platform *inner, const char *rules,
                               struct esk_platform **faulty, struct esk_error *error);
void esk_faults_destroy(struct esk_platform *faulty); /* Does nothing for nullptr. */
