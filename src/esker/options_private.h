/* SPDX-License-Identifier: Apache-2.0 */
#pragma once

#include "esker/options.h"

/* Validates `text` and parses it into the number described at esk_option_value. On ESK_ERR_INVALID
 * the message gives the allowed values but not the option's name. */
enum esk_err eski_option_read(const struct esk_option_description *option, const char *text,
                              uint64_t *number, struct esk_error *error);

/* Returns whether the text is HOST:PORT or [ADDR]:PORT. An address to bind may lack the host. */
bool eski_option_is_address(const char *text, bool is_bound);
/* Checks the listeners in one value of --listener, each by itself (listener_options.c). */
enum esk_err eski_listeners_check_text(const char *text, struct esk_error *error);

/* Copies a value into *text (owned) without the surrounding quotes that a shell would have removed
 * and without a trailing CR. An existing path is copied unchanged. Returns ESK_ERR_INVALID for
 * misplaced quotes or for a path that would create an unintended folder, such as one that begins
 * with ~. */
enum esk_err eski_option_plain(const struct esk_option_description *option, const char *given,
                               char **text, struct esk_error *error);

/* Validates and stores a value. `where` names the option and its source in error messages. */
enum esk_err eski_option_set(struct esk_options *options, enum esk_option option, const char *given,
                             const char *where, struct esk_error *error);
/* Fails with an "unknown option" message that suggests a similar name, if there is one. */
enum esk_err eski_option_unknown(const char *where, struct esk_slice name, struct esk_error *error);

/* Reads the --config file and sets the options that no earlier source has set. */
enum esk_err eski_options_read_file(struct esk_options *options, const char *path,
                                    struct esk_error *error);

/* Returns the option with this name, or ESK_OPTION_COUNT. */
enum esk_option eski_option_find(struct esk_slice name);
/* Returns the option with the most similar name, or ESK_OPTION_COUNT if none is close. */
enum esk_option eski_option_nearest(struct esk_slice name);

/* misspelt_variables.c. The check returns ESK_ERR_INVALID for a near spelling of a security option,
 * unless the command line or the right variable gives that option. */
bool eski_option_is_for_security(enum esk_option option);
enum esk_err eski_variables_check(const struct esk_options *options,
                                  const bool is_users[ESK_OPTION_COUNT], char *const *environment,
                                  struct esk_error *error);
