/* SPDX-License-Identifier: Apache-2.0 */
/* Configures libesker for the commands that take --binary (the ES01 protocol). */
#pragma once

#include "esk/cli/session.h"

#include <esker/client.h>

#define ESK_BINARY_PORT 9001 /* The documented default port of ES01. */

struct esk_binary {
    struct esk_client_options options;
    char *address; /* The owned string that options.address points to. */
};

/* Fills the client options from the settings. The address is --binary-server, or else the host of
 * --server with port 9001. TLS is used if --server is https. The session must outlive `binary`. */
void esk_binary_init(struct esk_binary *binary, const struct esk_session *session);
void esk_binary_fini(struct esk_binary *binary);

/* Prints an error and returns ESK_EXIT_USAGE if --gzip is given without --binary. */
int esk_binary_check(const struct esk_arguments *arguments);

/* Connects an ES01 client. With a producer_id, which may be nullptr, all its records need
 * sequences. On failure, prints the error and returns nullptr. */
struct esk_client *esk_binary_open(const struct esk_session *session, const char *producer_id);

/* Prints a libesker error and returns ESK_EXIT_FAILED. */
int esk_binary_print_error(const struct esk_session *session, const struct esk_client_error *error);
