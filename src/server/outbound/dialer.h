/* SPDX-License-Identifier: Apache-2.0 */
/* The implementation of platform/stream.h on TCP and TLS, for the loops of src/runtime. */
#pragma once

#include "platform/stream.h"

struct esk_dialer *esk_dialer_create(void);
/* Call this after all streams are closed. Does nothing for nullptr. */
void esk_dialer_destroy(struct esk_dialer *dialer);
