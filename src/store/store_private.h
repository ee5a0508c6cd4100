/* SPDX-License-Identifier: Apache-2.0 */
/* The kinds of stores, and the parts of S3 that need no network. */
#ifndef ESK_STORE_STORE_PRIVATE_H
#define ESK_STORE_STORE_PRIVATE_H

#include "base/memory.h"
#include "store/store.h"

#define ESKI_FOLDER_SCHEME "file://"
#define ESKI_S3_SCHEME "s3://"

struct esk_store *eski_folder_store_create(const struct esk_store_options *options);
enum esk_err eski_s3_open(const struct esk_store_options *options, struct esk_store **store,
                          struct esk_error *error);
/* The first of these variables that has a value, or NULL; the second may be NULL. */
const char *eski_variable(const char *name, const char *other_name);
/* If the call uploads much, its thread from now on leaves the processor to those that serve. */
void eski_thread_step_back(const struct esk_store_call *call);

/* --- s3_address.c --- */

struct eski_s3_address {
    char bucket_url[400]; /* without a slash at its end */
    char prefix[512];     /* empty, or with a slash at its end */
    char region[64];
    bool is_loopback;
};
enum esk_err eski_s3_address_parse(const struct esk_store_options *options,
                                   struct eski_s3_address *address, struct esk_error *error);
/* Owned. token: where a listing goes on; may be empty. */
char *eski_s3_url(const struct eski_s3_address *address, const struct esk_store_call *call,
                  struct esk_slice token);

/* --- s3_keys.c --- */

struct eski_s3_keys {
    char id[256];
    char secret[256];
    char token[8192]; /* of a session, or empty */
};
/* From a file, or for NULL from the environment. No error quotes a value. */
enum esk_err eski_s3_keys_load(struct esk_platform *platform, const char *path,
                               struct eski_s3_keys *keys, struct esk_error *error);

/* --- s3_answer.c --- */

/* The head of an answer; texts are empty where it has none, and fit for a log. */
struct eski_s3_head {
    int status;
    char range[80], checksum[16], request_id[80], region[64], date[48];
};
void eski_s3_head_add(struct eski_s3_head *head, struct esk_slice line);
/* Whether it announces what the call asked for. */
bool eski_s3_head_fits(const struct eski_s3_head *head, const struct esk_store_call *call);
/* What an answer means that does not fit. */
enum esk_err eski_s3_refusal(const struct eski_s3_head *head, struct esk_slice body,
                             const struct esk_store_call *call, struct esk_error *error);
/* Gives the call the names in a listing, without the prefix. *token: where it goes on if it named
 * nothing yet, else empty. */
enum esk_err eski_s3_listing(struct esk_slice body, const char *prefix, struct esk_store_call *call,
                             struct esk_slice *token, struct esk_error *error);

#endif
