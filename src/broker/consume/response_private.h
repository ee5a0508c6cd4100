/* SPDX-License-Identifier: Apache-2.0 */
/* Reserves the memory of the batches that a consume has read, and decompresses those of a response.
 * The functions run in the shard that started the consume. */
#pragma once

#include "broker/consume/walk.h"

struct eski_response {
    struct esk_broker_shard *home;
    struct esk_consume *consume;
    struct esk_reservation *memory;  /* Has what the read has reserved. */
    enum esk_read_pool reading_pool; /* The transient pool for what the read has not reserved. */
    /* Receives ESK_OK, the error of a walk, or ESK_ERR_AGAIN if the consume must wait for
     * memory->wanted_bytes and read again. After an error, the consume has no parts. */
    void (*done)(struct eski_response *response, enum esk_err err);
    /* Internal state: */
    struct esk_mail mail;
    enum esk_err err;
};
/* `done` may run inside this call. */
void eski_response_prepare(struct eski_response *response);
