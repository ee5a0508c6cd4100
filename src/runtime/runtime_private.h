/* SPDX-License-Identifier: Apache-2.0 */
/* Internal declarations of the runtime: the functions in the platform's operation table, and the
 * calling thread's executor. */
#pragma once

#include "platform/platform.h"

#include <pthread.h>

/* The loop or worker that this thread serves; nullptr on other threads. */
extern thread_local const struct esk_executor *eski_current_executor;

/* Starts a named thread with all signals blocked, so that signals go to the main thread. Returns
 * ESK_ERR_LIMIT if no more threads can be created. */
enum esk_err eski_thread_start(pthread_t *thread, const char *name, void *(*run)(void *context),
                               void *context, struct esk_error *error);

bool eski_platform_skips_syncs(struct esk_platform *platform);

uint64_t eski_monotonic_ns(void);
void eski_pause(uint64_t ns); /* Blocks, so only workers may call it. */

struct eski_aio *eski_loop_aio(struct esk_loop *loop);

/* Creates a worker. If fewer threads than requested could be started, `error` gives the reason;
 * otherwise its code is ESK_OK. If no thread could be started, `fallback` runs the worker's mails.
 * Returns nullptr if there is neither a thread nor a fallback. */
struct esk_executor *eski_worker_create(const char *name, unsigned threads,
                                        struct esk_executor *fallback, struct esk_error *error);
void eski_worker_destroy(struct esk_executor *worker);

enum esk_err eski_file_open(struct esk_platform *platform, const char *path, unsigned flags,
                            struct esk_file **file, struct esk_error *error);
/* Returns the error code for the errno value of a failed sync or write-back. The result is never
 * the retryable ESK_ERR_LIMIT, because data may have been lost whatever the cause. */
enum esk_err eski_sync_code(int number);
/* Sets write->result from the kernel's `result`, which is a byte count or a negated errno value. */
void eski_file_write_ended(struct esk_write *write, int64_t result);
enum esk_err eski_runtime_folder_make(struct esk_platform *platform, const char *path,
                                      struct esk_error *error);
enum esk_err eski_runtime_folder_sync(struct esk_platform *platform, const char *path,
                                      struct esk_error *error);
enum esk_err eski_runtime_folder_list(struct esk_platform *platform, const char *path,
                                      enum esk_err (*visit)(void *context, const char *name,
                                                            bool is_folder),
                                      void *context, struct esk_error *error);
enum esk_err eski_runtime_path_rename(struct esk_platform *platform, const char *from,
                                      const char *to, struct esk_error *error);
enum esk_err eski_runtime_path_remove(struct esk_platform *platform, const char *path,
                                      struct esk_error *error);
enum esk_err eski_runtime_path_space(struct esk_platform *platform, const char *path,
                                     uint64_t *free_bytes, uint64_t *total_bytes,
                                     struct esk_error *error);
enum esk_err eski_runtime_path_sync_all(struct esk_platform *platform, const char *path,
                                        struct esk_error *error);
