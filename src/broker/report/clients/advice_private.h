/* SPDX-License-Identifier: Apache-2.0 */
/* What advice.c and remedies.c share. A list of kinds has a space before and after every name. */
#pragma once

#define ESKI_LOGIN_KINDS " UNAUTHENTICATED SASL_AUTHENTICATION_FAILED "

bool eski_kind_is_among(const char *kinds, const char *kind);
