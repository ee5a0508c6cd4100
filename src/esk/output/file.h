/* SPDX-License-Identifier: Apache-2.0 */
/* An output file that gets its final name only when it is complete and synced. Until then it is
 * NAME.part, and locked. Standard output (-), pipes and devices are written directly. The functions
 * print their own errors and return an enum esk_exit. */
#pragma once

#include "esk/cli/session.h"

struct esk_output_file {
    const char *path; /* borrowed */
    char *part_path;  /* nullptr if the output is written directly. */
    char *target;     /* nullptr, or the file to which the given path links. */
    int fd;
};

/* Opens the output. The contents that an earlier run left in NAME.part remain until
 * esk_output_file_keep. Call esk_output_file_close even after a failure. */
int esk_output_file_open(struct esk_output_file *file, const char *path, unsigned mode);
/* Truncates NAME.part to `size` bytes and continues writing there. */
int esk_output_file_keep(struct esk_output_file *file, uint64_t size);
int esk_output_file_write(struct esk_output_file *file, struct esk_slice bytes);
int esk_output_file_finish(struct esk_output_file *file);
/* Writes the session's output, to stderr if the file is stdout. */
int esk_output_file_report(const struct esk_output_file *file, struct esk_session *session);
/* Closes the file, and deletes an unfinished NAME.part unless keeps_part is set. */
void esk_output_file_close(struct esk_output_file *file, bool keeps_part);
