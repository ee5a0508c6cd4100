/* SPDX-License-Identifier: Apache-2.0 */
/* Implements cluster_key_file.h. */
#include "esk/cli/cluster_key_file.h"

#include "esk/cli/lines.h"

#define KEY_FILE_BYTES_MAX 65536

enum esk_err esk_cluster_key_file_read(const char *path, struct esk_cluster_keys *keys,
                                       struct esk_error *error) {
    struct esk_buffer text = {0};
    enum esk_err err = esk_lines_read_all(path, KEY_FILE_BYTES_MAX, &text, error);
    if (err == ESK_OK && (err = esk_cluster_keys_parse(esk_buffer_slice(&text), keys, error))) {
        esk_wrap(error, "%s", path);
    }
    esk_buffer_fini(&text);
    return err;
}
