/* SPDX-License-Identifier: Apache-2.0 */
/* The state that oidc.c, which checks tokens, shares with refresh.c, which fetches keys. */
#pragma once

#include "identity/key_set.h"
#include "identity/key_source_private.h"
#include "identity/oidc.h"

#include <pthread.h>

#define ESKI_CHECKED_TOKENS 4096 /* Tokens that map to the same slot evict each other. */
#define ESKI_TOKEN_HASH_BYTES 32

struct eski_checked_token {
    uint8_t hash[ESKI_TOKEN_HASH_BYTES];
    uint64_t generation; /* Of the keys that verified the token. */
    struct esk_jwt jwt;  /* Its `user` is nullptr if the slot is empty. */
};

struct esk_oidc {
    struct esk_oidc_options options;

    /* The running check owns the keys. ESK_WORK_TOKENS runs one check at a time. */
    struct esk_key_set *keys; /* nullptr until a fetch has succeeded. */

    /* The fetching thread owns these members. */
    struct esk_executor *fetcher;
    struct esk_mail fetcher_mail;
    struct eski_key_source source;
    struct esk_buffer keys_text; /* The text of the newest keys. */
    bool is_failing;             /* The last fetch failed. */

    /* The lock guards the remaining members. It is never held during I/O or cryptography. */
    pthread_mutex_t lock;
    pthread_cond_t is_needed;     /* Wakes the fetching thread. */
    struct esk_link waiting;      /* The checks that wait for the next fetch. */
    struct esk_key_set *new_keys; /* Keys that no check has taken yet, or nullptr. */
    uint64_t generation;          /* Counts the changes of the keys. */
    struct esk_buffer signers;    /* The esk_key_set_signer of each of the newest keys. */
    struct eski_checked_token checked[ESKI_CHECKED_TOKENS];
};

/* Reads the keys once, and publishes them if they have changed. Blocks. */
enum esk_err eski_oidc_fetch(struct esk_oidc *oidc, struct esk_error *error);
/* The fetching thread's only mail, which runs until esk_oidc_close. */
void eski_oidc_refresh(struct esk_mail *mail);
