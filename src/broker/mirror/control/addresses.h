/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a mirror from sending the secrets of its credentials file to an address that an admin, who
 * cannot read the file, has chosen. An address must be named in the file, or already be stored in
 * the mirror together with that file. The brokers that such a source advertises are trusted too. */
#pragma once

#include "broker/source/credentials.h"
#include "catalogue/mirrors/mirrors.h"

/* Returns whether the change gives a mirror's credentials another address, or the reverse. */
bool esk_mirror_addresses_change(const struct esk_catalogue_mirror_defined *old,
                                 const struct esk_catalogue_mirror_defined *next);
/* Checks such a change against the file that `next` names. Returns ESK_ERR_INVALID. */
enum esk_err esk_mirror_addresses_check(const struct esk_catalogue_mirror_defined *old,
                                        const struct esk_catalogue_mirror_defined *next,
                                        const struct esk_source_credentials *file,
                                        struct esk_error *error);
