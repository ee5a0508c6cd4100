/* SPDX-License-Identifier: Apache-2.0 */
/* Gets the text of a provider's key set from a URL or a file. */
#pragma once

#include "base/memory.h"
#include "platform/curl.h"
#include "platform/platform.h"

#include <stdatomic.h>

struct eski_key_source {
    struct esk_platform *platform;
    const char *location;    /* A URL or a path; borrowed. */
    const char *authorities; /* A PEM file that replaces the system's CAs, or nullptr; borrowed. */
    const char *token_path;  /* A file with a bearer token, or nullptr; borrowed. */
    atomic_bool is_closing;  /* Any thread may set this to end a request. */
    /* eski_key_source_init sets the remaining members. */
    bool is_url;
    bool is_loopback;
    struct esk_curl curl;
};

/* Loads libcurl if the location is a URL. Call eski_key_source_fini only after a success. */
enum esk_err eski_key_source_init(struct eski_key_source *source, struct esk_error *error);
void eski_key_source_fini(struct eski_key_source *source);
/* Appends the key set's text. Blocks for up to five seconds. */
enum esk_err eski_key_source_read(struct eski_key_source *source, struct esk_buffer *text,
                                  struct esk_error *error);
