/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the source's ACLs that keep their meaning here. If a DENY cannot be mirrored, neither is
 * any ALLOW that it might restrict. An Esker source also lists the grants of its API keys. As ACLs,
 * they would cover more topics, outlive their keys and apply to tokens and certificates with the
 * same name, so they are never mirrored. */
#include "broker/mirror/metadata/acls_private.h"

#include "broker/access/mirrored_acls.h"

#define LOST_DENIALS_MAX 64 /* Beyond this number, no ALLOW is mirrored. */

struct reading {
    struct eski_wanted_acls *acls;
    struct esk_acl lost_denials[LOST_DENIALS_MAX]; /* They point into the response. */
    size_t lost_count;
    struct esk_acl_names following; /* Only with is_denials_only. */
};

void eski_acls_put(struct esk_map *map, const struct esk_acl *acl) {
    struct esk_buffer stored = {0};
    esk_acl_encode(acl, &stored);
    esk_map_put(map, esk_buffer_slice(&stored), map);
    esk_buffer_fini(&stored);
}

struct eski_acl_text eski_acl_text(const struct esk_acl *acl) {
    char whole[ESK_ACL_FORMATTED_BYTES];
    struct eski_acl_text shown;
    esk_acl_format(acl, whole);
    esk_source_copy_text(esk_slice_text(whole), shown.text, sizeof shown.text);
    return shown;
}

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

bool eski_acls_overlap(const struct esk_acl *one, const struct esk_acl *other) {
    return may_cover(one, other->name) || may_cover(other, one->name);
}

static bool may_restrict(const struct esk_acl *denial, const struct esk_acl *acl) {
    return (denial->resource == acl->resource || denial->resource <= ESK_ACL_ANY) &&
           (!names_one_user(denial) || !names_one_user(acl) ||
            esk_slice_equal(denial->principal, acl->principal)) &&
           eski_acls_overlap(denial, acl);
}

static void withhold_allows(struct reading *reading) {
    struct esk_slice stored;
    struct esk_acl acl;
    void *value;
    for (size_t at = 0;
         reading->lost_count > 0 && esk_map_next(&reading->acls->wanted, &at, &stored, &value);) {
        if (!esk_stored_acl_decode(stored, &acl) || acl.permission != ESK_ACL_ALLOW) {
            continue;
        }
        bool is_restricted = reading->lost_count > LOST_DENIALS_MAX;
        for (size_t i = 0; !is_restricted && i < reading->lost_count; i++) {
            is_restricted = may_restrict(&reading->lost_denials[i], &acl);
        }
        if (is_restricted) {
            esk_error_set(
                &reading->acls->refusal, ESK_ERR_CONFLICT,
                "some, such as '%.200s', would allow too much without a DENY that the mirror's "
                "warnings name; replace that DENY on the source, or set acls to false",
                eski_acl_text(&acl).text);
            esk_map_remove(&reading->acls->wanted, stored);
        }
    }
}

/* --- Users and keys --- */

static struct esk_slice user_of(const struct esk_acl *acl) {
    const size_t skip = names_one_user(acl) ? strlen(ESK_USER_PREFIX) : acl->principal.size;
    return esk_slice(acl->principal.data + skip, acl->principal.size - skip);
}

static bool names_key_id(const struct esk_acl *acl) {
    uint64_t id;
    return esk_key_id_parse(user_of(acl), &id);
}

static bool lacks_key(const struct esk_mirror_step *step, const struct esk_acl *acl) {
    struct esk_key *key;
    return user_of(acl).size > 0 && esk_keys_find_user(&step->shard->catalogue.keys, user_of(acl),
                                                       &key, nullptr) == ESK_ERR_NOT_FOUND;
}

static bool looks_like_grant(const struct esk_acl *acl) {
    if (acl->permission != ESK_ACL_ALLOW || !names_one_user(acl) ||
        !esk_slice_equal(acl->host, esk_slice_text("*"))) {
        return false;
    }
    return acl->resource == ESK_RESOURCE_CLUSTER
               ? acl->operation == ESK_ACL_ALL
               : acl->resource == ESK_RESOURCE_TOPIC &&
                     (acl->operation == ESK_ACL_READ || acl->operation == ESK_ACL_WRITE) &&
                     (acl->pattern == ESK_PATTERN_PREFIXED || esk_acl_is_wildcard(acl));
}

static void check_user(struct esk_mirror_step *step, const struct esk_acl *acl) {
    if (acl->permission == ESK_ACL_ALLOW && lacks_key(step, acl)) {
        char name[200];
        esk_source_copy_text(user_of(acl), name, sizeof name);
        step->warn(step, ESK_WARN_NO_PASSWORD,
                   "user '%s' has ACLs but cannot log in here with a password; create the user, "
                   "unless it has a certificate or a token",
                   name);
    }
}

/* --- Single ACLs --- */

static enum esk_err check_acl(const struct eski_wanted_acls *acls, const struct esk_acl *acl,
                              struct esk_error *error) {
    if (acl->resource == ESK_RESOURCE_SUBJECT && acls->source != ESKI_SOURCE_ESKER) {
        return esk_fail(error, ESK_ERR_INVALID, "its resource type is unknown");
    }
    /* A DENY for a role, for example, could be stored, but would apply to nobody. */
    if (acl->permission == ESK_ACL_DENY && !has_type(acl, ESK_USER_PREFIX) &&
        !has_type(acl, ESK_USER_GROUP_PREFIX)) {
        return esk_fail(error, ESK_ERR_INVALID, "its principal is neither a User nor a Group");
    }
    /* A newer source repeats such a DENY with the key's name. */
    if (names_key_id(acl) &&
        (acl->permission == ESK_ACL_ALLOW || acls->source != ESKI_SOURCE_ESKER)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "it names the id of a key that only the source has");
    }
    return esk_acl_check(acl, error);
}

static void omit(struct reading *reading, const struct esk_acl *acl, const char *cause) {
    struct esk_mirror_step *step = reading->acls->step;
    bool allows = acl->permission == ESK_ACL_ALLOW;
    if (!allows && reading->lost_count++ < LOST_DENIALS_MAX) {
        struct esk_acl *lost = &reading->lost_denials[reading->lost_count - 1];
        *lost = *acl;
        lost->principal = names_key_id(acl) ? esk_slice_text(ESK_USER_PREFIX "*") : acl->principal;
    }
    char principal[100], name[100], reason[200];
    esk_source_copy_text(acl->principal, principal, sizeof principal);
    esk_source_copy_text(acl->name, name, sizeof name);
    esk_source_copy_text(esk_slice_text(cause), reason, sizeof reason);
    struct esk_error said;
    esk_error_set(&said, ESK_ERR_CONFLICT,
                  "the %s ACL of '%s' on '%s' is not copied, because %s; replace it on the source",
                  allows ? "ALLOW" : "DENY", principal, name, reason);
    if (allows) {
        step->warn(step, ESK_WARN_ACL, "%s", said.text);
    } else if (!reading->acls->is_denials_only || acl->resource != ESK_RESOURCE_TOPIC ||
               esk_acl_names_match(&reading->following, acl).count > 0) {
        step->object(step, ESK_WARN_ACL, said.text);
    }
}

/* Returns whether a key here has the name and the grant that the source shows as this ACL. */
static bool has_grant(const struct esk_mirror_step *step, const struct esk_acl *acl) {
    struct esk_key *key;
    return esk_keys_find_user(&step->shard->catalogue.keys, user_of(acl), &key, nullptr) ==
               ESK_OK &&
           (key->admin ||
            (acl->resource == ESK_RESOURCE_TOPIC && looks_like_grant(acl) &&
             esk_key_allows(key,
                            acl->operation == ESK_ACL_READ ? ESK_ACTION_READ : ESK_ACTION_WRITE,
                            acl->name)));
}

static void read_acl(struct reading *reading, const struct esk_acl *acl, bool is_marked) {
    struct eski_wanted_acls *acls = reading->acls;
    struct esk_mirror_step *step = acls->step;
    struct esk_error error;
    is_marked &= acl->permission == ESK_ACL_ALLOW && esk_acl_check(acl, nullptr) == ESK_OK;
    if (!is_marked && check_acl(acls, acl, &error) != ESK_OK) {
        omit(reading, acl, error.text);
    } else if (!is_marked) {
        eski_acls_put(&acls->wanted, acl);
        check_user(step, acl);
    } else if (!has_grant(step, acl)) {
        step->warn(step, ESK_WARN_ACL,
                   "'%s' is not copied, because it belongs to an API key of the source; create "
                   "that key here, with the same rights",
                   eski_acl_text(acl).text);
    }
    if (is_marked || (acl->permission == ESK_ACL_ALLOW && names_key_id(acl))) {
        eski_acls_put(&acls->grants, acl);
    }
}

/* --- The response --- */

static struct esk_acl
acl_at(const struct esk_kafka_describe_acls_response_describe_acls_resource *resource,
       int32_t index) {
    const struct esk_kafka_describe_acls_response_acl_description *rule =
        &resource->acls.items[index];
    return (struct esk_acl){.resource = (uint8_t)resource->resource_type,
                            .pattern = (uint8_t)resource->pattern_type,
                            .operation = (uint8_t)rule->operation,
                            .permission = (uint8_t)rule->permission_type,
                            .name = resource->resource_name,
                            .principal = rule->principal,
                            .host = rule->host};
}

void eski_acls_read(struct eski_wanted_acls *acls,
                    const struct esk_kafka_describe_acls_response *response) {
    const struct esk_mirror *mirror =
        esk_mirrors_find_id(&acls->step->shard->catalogue.mirrors, acls->step->mirror_id);
    struct reading reading = {.acls = acls};
    if (acls->is_denials_only && mirror != nullptr) {
        reading.following = eski_acls_list_following(acls->step, mirror);
    }
    for (int32_t i = 0; i < response->resources.count; i++) {
        auto const resource = &response->resources.items[i];
        for (int32_t j = 0; j < resource->acls.count && acls->wanted.count <= ESK_ACLS_MAX; j++) {
            const struct esk_acl acl = acl_at(resource, j);
            const struct esk_kafka_unknown_tag *tag = resource->acls.items[j].unknown_tags;
            if (!acls->is_denials_only || acl.permission != ESK_ACL_ALLOW) {
                read_acl(&reading, &acl, tag != nullptr && tag->tag == ESK_MIRROR_ACL_TAG);
            }
        }
    }
    withhold_allows(&reading);
    esk_acl_names_fini(&reading.following);
    if (acls->wanted.count > 0 && !acls->step->shard->broker->options.auth_required) {
        acls->step->warn(acls->step, ESK_WARN_OTHER,
                         "the copied ACLs are not enforced until Esker runs with --auth required");
    }
}
