/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a file with the cluster key. */
#pragma once

#include "security/cluster_key/keys.h"

/* Blocks. The path - means standard input. An error names the file. */
enum esk_err esk_cluster_key_file_read(const char *path, struct esk_cluster_keys *keys,
                                       struct esk_error *error);
