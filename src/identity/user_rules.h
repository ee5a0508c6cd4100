/* SPDX-License-Identifier: Apache-2.0 */
/* Rules that turn a certificate's subject into a user name, with the syntax and the meaning of
 * Kafka's ssl.principal.mapping.rules (KIP-371):
 *
 *   RULE:^CN=(.*?),OU=Services,.*$/$1/L, DEFAULT
 *
 * The first rule whose pattern matches the whole subject gives the name, and DEFAULT keeps the
 * subject as it is. A pattern that begins with "URI:" or "^URI:" is matched against the
 * certificate's URI instead. No other rule sees the URI, because a pattern that was written for
 * subjects might find another user's name in it. Rules are immutable, so any thread may use them.
 */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

struct esk_user_rules;

/* Compiles a list of rules. Returns ESK_ERR_INVALID with a message that names the wrong rule. */
enum esk_err esk_user_rules_create(const char *text, struct esk_user_rules **rules,
                                   struct esk_error *error);
void esk_user_rules_destroy(struct esk_user_rules *rules); /* Does nothing for nullptr. */

/* Returns the user name, which the caller frees, or nullptr if no rule gives a name. A rule that
 * would give an empty subject an empty name is skipped. `uri` (see subject.h) may be nullptr.
 * Matching can backtrack, so do not call this on an event loop. */
char *esk_user_rules_apply(const struct esk_user_rules *rules, const char *subject,
                           const char *uri);
