/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the system's certificate authorities. The tarball and the wheel bring Debian's GnuTLS and
 * libcurl to other distributions, and these libraries know only Debian's file. */
#pragma once

/* Returns the PEM file to trust, or nullptr if the libraries' default applies. Blocks briefly. */
const char *esk_authorities_fallback(void);
