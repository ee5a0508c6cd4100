/* SPDX-License-Identifier: Apache-2.0 */
/* What each request of the three protocols needs from the authorizer. definitions/needs.toml is the
 * source of the table, and explains its columns. Any thread may call these functions. */
#pragma once

#include "broker/access/authorizer.h"

/* The operation on each type of resource. With ESK_ACL_NONE, only an admin key passes a check. */
struct esk_need {
    enum esk_acl_operation topic, group, transactional_id, subject, cluster, or_cluster;
    bool login; /* See esk_need_check_login. */
};

enum esk_need_protocol { ESK_NEED_KAFKA, ESK_NEED_HTTP, ESK_NEED_ES01 };

struct esk_named_need {
    enum esk_need_protocol protocol;
    const char *name;
    struct esk_need need;
};
extern const struct esk_named_need esk_named_needs[]; /* Ends with a row whose name is nullptr. */

/* Returns the request's row, which must exist. It scans the table, so a server looks up
 * its frequent requests once, when it starts. */
const struct esk_need *esk_need_find(enum esk_need_protocol protocol, const char *name);

/* Decides about the need's operation on a topic or a subject, and accepts `or_cluster` instead
 * unless a DENY matches. `acl` is as in esk_authorize. */
enum esk_rule esk_need_decide(const struct esk_need *need, const struct esk_caller *caller,
                              enum esk_acl_resource resource, struct esk_slice name,
                              struct esk_buffer *acl);
/* These decide in the same way, and return ESK_OK or ESK_ERR_FORBIDDEN. `error` may be nullptr. */
enum esk_err esk_need_check_topic(const struct esk_need *need, const struct esk_caller *caller,
                                  struct esk_slice topic, struct esk_error *error);
enum esk_err esk_need_check_subject(const struct esk_need *need, const struct esk_caller *caller,
                                    struct esk_slice subject, struct esk_error *error);
enum esk_err esk_need_check_cluster(const struct esk_need *need, const struct esk_caller *caller,
                                    struct esk_error *error);
/* Returns ESK_ERR_FORBIDDEN if the need asks for a login, some node requires authentication, and
 * the caller has not logged in. On a node with authentication off, only an admin key counts as a
 * login. Call it in the shard's loop. */
enum esk_err esk_need_check_login(const struct esk_need *need, const struct esk_broker_shard *shard,
                                  const struct esk_caller *caller, struct esk_error *error);
/* Works like esk_need_check_login for a request that always needs a login. */
enum esk_err esk_caller_check_login(const struct esk_broker_shard *shard,
                                    const struct esk_caller *caller, struct esk_error *error);
