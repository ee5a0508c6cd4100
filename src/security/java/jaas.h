/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the users of Kafka's PlainLoginModule, or a client's login, from a JAAS configuration. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

/* Appends the users of a file's section to `users`, as lines for a listener's file of users. If
 * `section` is nullptr, the text has only login modules, like sasl.jaas.config. Returns
 * ESK_ERR_NOT_FOUND if the section is missing, and ESK_ERR_INVALID for wrong syntax or a login
 * module that is not Kafka's. No message quotes the text. */
enum esk_err esk_jaas_read_users(const char *text, const char *section, struct esk_buffer *users,
                                 struct esk_error *error);
/* Works alike, but appends the modules' options, such as a client's username and password. */
enum esk_err esk_jaas_read_options(const char *text, const char *section,
                                   struct esk_buffer *options, struct esk_error *error);
/* Returns the JAAS file that a JVM's options, such as those of KAFKA_OPTS, name, or nullptr. */
const char *esk_jaas_file_named(struct esk_arena *arena, const char *java_options);
void esk_jaas_add_user(struct esk_buffer *users, const char *name, const char *password);
