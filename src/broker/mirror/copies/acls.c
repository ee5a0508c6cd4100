/* SPDX-License-Identifier: Apache-2.0 */
/* Copies the source's ACLs. The step reads them all, and then writes the differences, one catalogue
 * entry after another. Changes that take rights away come first, so that no user has a right in
 * between that neither the old nor the new ACLs give. A failed read changes nothing. If a
 * DENY cannot be copied, neither is any ALLOW that it might restrict. */
#include "broker/mirror/copies/copies.h"

#include "broker/core/broker_private.h"
#include "broker/metadata/changes.h"
#include "broker/source/source.h"
#include "catalogue/mirror_copies.h"
#include "observe/limits.h"

#include <stdlib.h>

#define NAMED_USERS_MAX 20
#define LOST_DENIALS_MAX 64 /* Beyond this number, no ALLOW is copied. */

struct copy {
    struct esk_mirror_step *step;
    struct esk_source_call call;
    struct esk_map wanted; /* Its keys are the source's ACLs in their stored form. */
    struct esk_change change;
    struct esk_buffer list;
    bool is_cancelled;
    struct esk_acl lost_denials[LOST_DENIALS_MAX]; /* They point into the response. */
    size_t lost_count;
    struct esk_error refusal; /* Set if an ALLOW is withheld. */
};

/* Returns NULL if the mirror no longer copies ACLs. */
static const struct esk_mirror *mirror_of(const struct esk_mirror_step *step) {
    const struct esk_mirror *mirror =
        esk_mirrors_find_id(&step->shard->catalogue.mirrors, step->mirror_id);
    return mirror != NULL && mirror->settings.acls && !esk_mirror_is_switched(mirror) ? mirror
                                                                                      : NULL;
}

static void finish(struct copy *copy, enum esk_err err) {
    struct esk_mirror_step *step = copy->step;
    esk_source_release(&copy->call);
    esk_map_fini(&copy->wanted);
    esk_buffer_fini(&copy->list);
    free(copy);
    if (err != ESK_OK) {
        esk_wrap(&step->error, "ACLs are not copied");
    }
    step->cancel = NULL;
    step->done(step, err);
}

/* --- Writing the differences --- */

/* Lists one entry's worth of additions or removals with this permission, and counts them. */
static size_t list_differences(struct copy *copy, const struct esk_mirror *mirror, bool removes,
                               enum esk_acl_permission permission) {
    const struct esk_catalogue *catalogue = &copy->step->shard->catalogue;
    const struct esk_map *from = removes ? &mirror->acls : &copy->wanted;
    const struct esk_map *other = removes ? &copy->wanted : &mirror->acls;
    struct esk_slice stored;
    void *value;
    size_t count = 0;
    for (size_t at = 0;
         copy->list.size < ESK_ACL_ENTRY_BYTES && esk_map_next(from, &at, &stored, &value);) {
        struct esk_reader reader = esk_reader(stored);
        struct esk_acl acl;
        if (esk_map_get(other, stored) != NULL || !esk_acl_decode(&reader, &acl) ||
            acl.permission != permission) {
            continue;
        }
        bool is_local = esk_acl_table_has(catalogue->acls.table, &acl) &&
                        !esk_mirrors_hold_acl(&catalogue->mirrors, stored);
        if (!is_local) {
            esk_buffer_append(&copy->list, stored.data, stored.size);
            count++;
        }
    }
    return count;
}

static enum esk_err decide(struct esk_change *change, const struct esk_catalogue *catalogue,
                           struct esk_catalogue_change *entry, struct esk_error *error) {
    static const struct {
        bool removes;
        enum esk_acl_permission permission;
    } order[] = {
        {true, ESK_ACL_ALLOW}, {false, ESK_ACL_DENY}, {false, ESK_ACL_ALLOW}, {true, ESK_ACL_DENY}};
    struct copy *copy = ESK_CONTAINER(change, struct copy, change);
    const struct esk_mirror *mirror = mirror_of(copy->step);
    copy->list.size = 0;
    for (size_t i = 0; mirror != NULL && i < sizeof order / sizeof order[0]; i++) {
        size_t count = list_differences(copy, mirror, order[i].removes, order[i].permission);
        if (count == 0) {
            continue;
        }
        if (!order[i].removes &&
            esk_acl_table_count(catalogue->acls.table) + count > ESK_ACLS_MAX) {
            esk_limit_refuse(ESK_LIMIT_ACLS);
            return esk_fail(error, ESK_ERR_CONFLICT,
                            "a cluster has at most %d ACLs; remove some, or set acls to false",
                            ESK_ACLS_MAX);
        }
        entry->kind = ESK_CATALOGUE_MIRROR_ACLS;
        entry->mirror_acls =
            (struct esk_catalogue_mirror_acls){.mirror = copy->step->mirror_id,
                                               .removes = order[i].removes,
                                               .acls = esk_buffer_slice(&copy->list)};
        break;
    }
    return ESK_OK;
}

static void write_next(struct copy *copy);

static void on_written(struct esk_change *change, enum esk_err err) {
    struct copy *copy = ESK_CONTAINER(change, struct copy, change);
    if (err != ESK_OK || copy->list.size == 0) {
        copy->step->error = err != ESK_OK ? change->error : copy->refusal;
        finish(copy, err != ESK_OK ? err : copy->refusal.code);
    } else {
        write_next(copy);
    }
}

static void write_next(struct copy *copy) {
    if (copy->is_cancelled) {
        finish(copy, esk_fail(&copy->step->error, ESK_ERR_UNAVAILABLE,
                              "the copying was interrupted; try again"));
        return;
    }
    copy->change = (struct esk_change){.decide = decide, .done = on_written};
    esk_change_submit(copy->step->shard, &copy->change);
}

/* --- Reading the source's ACLs --- */

static bool begins_with(struct esk_slice text, struct esk_slice prefix) {
    return text.size >= prefix.size && esk_slice_equal(esk_slice(text.data, prefix.size), prefix);
}

static bool has_type(const struct esk_acl *acl, const char *type) {
    return begins_with(acl->principal, esk_slice_text(type));
}

static bool names_one_user(const struct esk_acl *acl) {
    return has_type(acl, ESK_USER_PREFIX) &&
           !esk_slice_equal(acl->principal, esk_slice_text(ESK_USER_PREFIX "*"));
}

static bool may_cover(const struct esk_acl *acl, struct esk_slice name) {
    if (acl->pattern == ESK_PATTERN_LITERAL) {
        return esk_acl_is_wildcard(acl) || esk_slice_equal(acl->name, name);
    }
    return acl->pattern != ESK_PATTERN_PREFIXED || begins_with(name, acl->name);
}

static bool may_restrict(const struct esk_acl *denial, const struct esk_acl *acl) {
    return (denial->resource == acl->resource || denial->resource <= ESK_ACL_ANY) &&
           (!names_one_user(denial) || !names_one_user(acl) ||
            esk_slice_equal(denial->principal, acl->principal)) &&
           (may_cover(denial, acl->name) || may_cover(acl, denial->name));
}

static void withhold_allows(struct copy *copy) {
    struct esk_slice stored;
    void *value;
    for (size_t at = 0;
         copy->lost_count > 0 && esk_map_next(&copy->wanted, &at, &stored, &value);) {
        struct esk_reader reader = esk_reader(stored);
        struct esk_acl acl;
        if (!esk_acl_decode(&reader, &acl) || acl.permission != ESK_ACL_ALLOW) {
            continue;
        }
        bool is_restricted = copy->lost_count > LOST_DENIALS_MAX;
        for (size_t i = 0; !is_restricted && i < copy->lost_count; i++) {
            is_restricted = may_restrict(&copy->lost_denials[i], &acl);
        }
        if (is_restricted) {
            char text[ESK_ACL_FORMATTED_BYTES];
            esk_acl_format(&acl, text);
            (void)esk_fail(
                &copy->refusal, ESK_ERR_CONFLICT,
                "some, such as '%.200s', would allow too much without a DENY that the mirror's "
                "warnings name; replace that DENY on the source, or set acls to false",
                text);
            esk_map_remove(&copy->wanted, stored);
        }
    }
}

/* Adds the ACL's user to `strangers`, unless the user has an API key here. */
static void check_user(struct esk_mirror_step *step, const struct esk_acl *acl,
                       struct esk_map *strangers) {
    const size_t skip = strlen(ESK_USER_PREFIX);
    if (acl->permission != ESK_ACL_ALLOW || !names_one_user(acl)) {
        return;
    }
    struct esk_slice user = esk_slice(acl->principal.data + skip, acl->principal.size - skip);
    struct esk_key *key;
    if (user.size > 0 &&
        esk_keys_find_user(&step->shard->catalogue.keys, user, &key, NULL) == ESK_ERR_NOT_FOUND &&
        esk_map_put(strangers, user, strangers) == NULL && strangers->count <= NAMED_USERS_MAX) {
        char name[200];
        esk_source_copy_text(user, name, sizeof name);
        step->warn(step,
                   "user '%s' has ACLs but cannot log in here with a password; create the user, "
                   "unless it has a certificate or a token",
                   name);
    }
}

static enum esk_err check_acl(const struct esk_acl *acl, struct esk_error *error) {
    if (acl->resource == ESK_RESOURCE_SUBJECT) {
        return esk_fail(error, ESK_ERR_INVALID, "its resource type is unknown");
    }
    /* A DENY for a role, for example, could be stored, but would apply to nobody. */
    if (acl->permission == ESK_ACL_DENY && !has_type(acl, ESK_USER_PREFIX) &&
        !has_type(acl, ESK_USER_GROUP_PREFIX)) {
        return esk_fail(error, ESK_ERR_INVALID, "its principal is neither a User nor a Group");
    }
    return esk_acl_check(acl, error);
}

static bool want(struct copy *copy, const struct esk_acl *acl) {
    struct esk_error error;
    if (check_acl(acl, &error) != ESK_OK) {
        bool allows = acl->permission == ESK_ACL_ALLOW;
        if (!allows && copy->lost_count++ < LOST_DENIALS_MAX) {
            copy->lost_denials[copy->lost_count - 1] = *acl;
        }
        char principal[100], name[100], reason[200];
        esk_source_copy_text(acl->principal, principal, sizeof principal);
        esk_source_copy_text(acl->name, name, sizeof name);
        esk_source_copy_text(esk_slice_text(error.text), reason, sizeof reason);
        copy->step->warn(
            copy->step,
            "the %s ACL of '%s' on '%s' is not copied, because %s; replace it on the source",
            allows ? "ALLOW" : "DENY", principal, name, reason);
        return false;
    }
    copy->list.size = 0;
    esk_acl_encode(acl, &copy->list);
    esk_map_put(&copy->wanted, esk_buffer_slice(&copy->list), copy);
    return true;
}

static void read_acls(struct copy *copy, const struct esk_kafka_describe_acls_response *response) {
    struct esk_mirror_step *step = copy->step;
    struct esk_map strangers = {0};
    for (int32_t i = 0; i < response->resources.count; i++) {
        const struct esk_kafka_describe_acls_response_describe_acls_resource *resource =
            &response->resources.items[i];
        for (int32_t j = 0; j < resource->acls.count && copy->wanted.count <= ESK_ACLS_MAX; j++) {
            const struct esk_kafka_describe_acls_response_acl_description *rule =
                &resource->acls.items[j];
            const struct esk_acl acl = {.resource = (uint8_t)resource->resource_type,
                                        .pattern = (uint8_t)resource->pattern_type,
                                        .operation = (uint8_t)rule->operation,
                                        .permission = (uint8_t)rule->permission_type,
                                        .name = resource->resource_name,
                                        .principal = rule->principal,
                                        .host = rule->host};
            if (want(copy, &acl)) {
                check_user(step, &acl, &strangers);
            }
        }
    }
    if (strangers.count > NAMED_USERS_MAX) {
        step->warn(step, "%zu more users have ACLs but cannot log in here with a password",
                   strangers.count - NAMED_USERS_MAX);
    }
    if (copy->wanted.count > 0 && !step->shard->broker->options.auth_required) {
        step->warn(step, "the copied ACLs are not enforced until Esker runs with --auth required");
    }
    esk_map_fini(&strangers);
}

static enum esk_err check_response(const struct copy *copy, struct esk_error *error) {
    const struct esk_kafka_describe_acls_response *response = copy->call.response;
    const struct esk_mirror *mirror = mirror_of(copy->step);
    if (response == NULL) {
        *error = copy->call.error;
        return ESK_ERR_UNAVAILABLE;
    }
    if (mirror != NULL && !esk_slice_equal(mirror->settings.source_cluster_id,
                                           esk_slice_text(copy->call.cluster_id))) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "another cluster has responded; correct bootstrap_servers");
    }
    switch (response->error_code) {
    case ESK_KAFKA_ERR_NONE:
        return ESK_OK;
    case ESK_KAFKA_ERR_SECURITY_DISABLED:
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "the source has no authorizer (SECURITY_DISABLED); set acls to false");
    case ESK_KAFKA_ERR_CLUSTER_AUTHORIZATION_FAILED:
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "the source responded with CLUSTER_AUTHORIZATION_FAILED; "
                        "allow the mirror's user Describe on the cluster");
    default:
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "%s",
                        esk_source_refusal(response->error_code).text);
    }
}

static void on_described(struct esk_source_call *call) {
    struct copy *copy = ESK_CONTAINER(call, struct copy, call);
    enum esk_err err = check_response(copy, &copy->step->error);
    if (err == ESK_OK) {
        read_acls(copy, call->response);
    }
    if (copy->wanted.count > ESK_ACLS_MAX) {
        err = esk_fail(&copy->step->error, ESK_ERR_CONFLICT,
                       "the source has over %d ACLs; remove some, or set acls to false",
                       ESK_ACLS_MAX);
    }
    if (err != ESK_OK) {
        finish(copy, err);
    } else {
        withhold_allows(copy);
        write_next(copy);
    }
}

static void cancel(struct esk_mirror_step *step) {
    struct copy *copy = step->state;
    copy->is_cancelled = true;
    if (copy->change.done == NULL) {
        write_next(copy);
    }
}

void esk_mirror_copy_acls(struct esk_mirror_step *step) {
    static const struct esk_kafka_describe_acls_request all = {.resource_type_filter = ESK_ACL_ANY,
                                                               .pattern_type_filter = ESK_ACL_ANY,
                                                               .operation = ESK_ACL_ANY,
                                                               .permission_type = ESK_ACL_ANY};
    if (mirror_of(step) == NULL) {
        step->done(step, ESK_OK);
        return;
    }
    struct copy *copy = esk_alloc(sizeof *copy);
    *copy = (struct copy){.step = step,
                          .call = {.api = ESK_SOURCE_DESCRIBE_ACLS,
                                   .node = ESK_SOURCE_ANY,
                                   .request = &all,
                                   .done = on_described}};
    step->state = copy;
    step->cancel = cancel;
    esk_source_send(step->source, &copy->call);
}
