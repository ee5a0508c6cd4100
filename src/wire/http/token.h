/* SPDX-License-Identifier: Apache-2.0 */
/* Extracts a request's API key from "Authorization: Bearer KEY" or "X-Es-Key: KEY". Does no I/O and
 * may run on any thread. */
#pragma once

#include "wire/http/head.h"

/* Sets *token to the API key, which points into the head and is empty if there is no key. Several
 * headers may carry the same key. An Authorization header with another scheme, possibly meant for a
 * proxy, is ignored. Returns ESK_ERR_UNAUTHENTICATED if two keys differ. */
enum esk_err esk_http_token_find(const struct esk_http_head *head, struct esk_slice *token,
                                 struct esk_error *error);
