/* SPDX-License-Identifier: Apache-2.0 */
/* Converts the key stores of Java and of OpenSSL to PEM. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

/* Replaces the contents of a PKCS #12 file by its certificates and keys in PEM, and leaves other
 * contents alone. A key stays encrypted with `password`, which may be nullptr. A trust store with a
 * key gives only its trusted entries. Returns ESK_ERR_INVALID for a wrong password and for JKS.
 * Blocks for milliseconds. */
enum esk_err eski_key_store_to_pem(const char *path, const char *password, bool is_trust_store,
                                   struct esk_buffer *contents, struct esk_error *error);
/* Appends the certificates that Java trusts in a PKCS #12 store. Returns false if there are none,
 * or if their encryption is unknown. */
bool eski_trusted_entries_to_pem(struct esk_slice store, const char *password,
                                 struct esk_buffer *pem);
/* Appends a block of PEM, and returns GnuTLS's code. */
int eski_pem_append(const char *label, struct esk_slice der, struct esk_buffer *pem);
