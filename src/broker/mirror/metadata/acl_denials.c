/* SPDX-License-Identifier: Apache-2.0 */
/* A mirror without `acls` still copies the DENYs that protect its copies, because a grant here
 * would otherwise allow what the source refuses. It changes no other right:
 *
 * - A DENY on topics becomes a literal one for each copied topic, so local topics are unaffected.
 * - If resources without an ACL are open to everybody, a DENY would close its resource. An ALLOW
 *   for all users then keeps it open, for as long as it has no other ACL.
 * - The ALLOWs from a time when the mirror had `acls` stay, and so do its DENYs while they do. */
#include "broker/mirror/metadata/acls_private.h"

#include "broker/mirror/control/patterns.h"

struct reduction {
    struct eski_wanted_acls *acls;
    const struct esk_mirror *mirror;
    struct esk_map wanted;
    struct esk_buffer others; /* A struct esk_acl for each ACL that closes resources here. */
};

static struct esk_acl opening_for(struct esk_acl acl) {
    acl.permission = ESK_ACL_ALLOW;
    acl.operation = ESK_ACL_ALL;
    acl.principal = esk_slice_text(ESK_USER_PREFIX "*");
    acl.host = esk_slice_text("*");
    return acl;
}

static bool is_open_by_default(const struct reduction *reduction) {
    return reduction->acls->step->shard->broker->options.allows_without_acl;
}

static bool is_opening(const struct reduction *reduction, const struct esk_acl *acl) {
    const struct esk_acl opening = opening_for(*acl);
    return is_open_by_default(reduction) && acl->permission == opening.permission &&
           acl->operation == opening.operation &&
           esk_slice_equal(acl->principal, opening.principal) &&
           esk_slice_equal(acl->host, opening.host);
}

static bool is_literal(const struct esk_acl *acl) {
    return acl->pattern == ESK_PATTERN_LITERAL && !esk_acl_is_wildcard(acl);
}

static bool holds_allows(const struct reduction *reduction) {
    struct esk_slice stored;
    struct esk_acl acl;
    void *value;
    for (size_t at = 0; esk_map_next(&reduction->mirror->acls, &at, &stored, &value);) {
        if (esk_stored_acl_decode(stored, &acl) && acl.permission == ESK_ACL_ALLOW &&
            !is_opening(reduction, &acl)) {
            return true;
        }
    }
    return false;
}

static void list_others(struct reduction *reduction, bool includes_own) {
    struct esk_acl_table *table = reduction->acls->step->shard->catalogue.acls.table;
    struct esk_buffer stored = {0};
    const struct esk_acl *acl;
    for (size_t at = 0; (acl = esk_acl_table_next(table, &at)) != nullptr;) {
        stored.size = 0;
        esk_acl_encode(acl, &stored);
        if (includes_own || !esk_map_get(&reduction->mirror->acls, esk_buffer_slice(&stored))) {
            esk_buffer_append(&reduction->others, acl, sizeof *acl);
        }
    }
    esk_buffer_fini(&stored);
}

/* Returns whether an ACL here closes some of what the DENY matches. A topic's ACL also closes the
 * subjects that are named after it. */
static bool is_closed(const struct reduction *reduction, const struct esk_acl *denial) {
    const struct esk_acl *others = (const void *)reduction->others.data;
    for (size_t i = 0; i < reduction->others.size / sizeof *others; i++) {
        struct esk_acl other = others[i];
        if (denial->resource == ESK_RESOURCE_SUBJECT && other.resource == ESK_RESOURCE_TOPIC) {
            other.resource = ESK_RESOURCE_SUBJECT;
            other.pattern = is_literal(&other) ? ESK_PATTERN_PREFIXED : other.pattern;
        }
        if (other.resource == denial->resource && eski_acls_overlap(&other, denial)) {
            return true;
        }
    }
    return false;
}

static void add_denial(struct reduction *reduction, const struct esk_acl *denial) {
    struct esk_mirror_step *step = reduction->acls->step;
    const bool may_close = is_open_by_default(reduction);
    const bool is_open = may_close && !is_closed(reduction, denial);
    /* An ALLOW on a group would also let a key use the groups that others own. */
    const bool can_open =
        denial->resource != ESK_RESOURCE_GROUP || step->shard->broker->options.has_strict_acls;
    if (is_open ? !can_open : may_close && !is_literal(denial)) {
        struct esk_error said;
        esk_error_set(&said, ESK_ERR_CONFLICT,
                      "'%s' is not copied, because it would close resources that are open here; "
                      "add it here, or set acls to true",
                      eski_acl_text(denial).text);
        if (!esk_acl_table_has(step->shard->catalogue.acls.table, denial)) {
            step->object(step, ESK_WARN_ACL, said.text);
        }
        return;
    }
    eski_acls_put(&reduction->wanted, denial);
    if (is_open) {
        const struct esk_acl opening = opening_for(*denial);
        eski_acls_put(&reduction->wanted, &opening);
    }
}

static void add_for_topics(struct reduction *reduction, struct esk_acl denial,
                           struct esk_acl_names *following) {
    const struct esk_acl_name_range topics = esk_acl_names_match(following, &denial);
    denial.pattern = ESK_PATTERN_LITERAL;
    for (size_t i = 0; i < topics.count && reduction->wanted.count <= ESK_ACLS_MAX; i++) {
        denial.name = topics.first[i];
        add_denial(reduction, &denial);
    }
}

static bool protects_copies(const struct reduction *reduction, const struct esk_acl *denial) {
    struct esk_mirror_patterns *groups = reduction->acls->step->group_patterns;
    if (denial->resource == ESK_RESOURCE_SUBJECT) {
        return reduction->mirror->settings.schema_registry.size > 0;
    }
    return denial->resource == ESK_RESOURCE_GROUP && groups->included_count > 0 &&
           (!is_literal(denial) || esk_mirror_patterns_match(groups, denial->name));
}

void eski_acls_reduce(struct eski_wanted_acls *acls, const struct esk_mirror *mirror) {
    struct reduction reduction = {.acls = acls, .mirror = mirror};
    struct esk_acl_names following = eski_acls_list_following(acls->step, mirror);
    const bool keeps_all = holds_allows(&reduction);
    struct esk_slice stored;
    struct esk_acl acl;
    void *value;
    if (is_open_by_default(&reduction)) {
        list_others(&reduction, keeps_all);
    }
    for (size_t at = 0; keeps_all && esk_map_next(&mirror->acls, &at, &stored, &value);) {
        esk_map_put(&reduction.wanted, stored, acls);
    }
    for (size_t at = 0; esk_map_next(&acls->wanted, &at, &stored, &value);) {
        if (!esk_stored_acl_decode(stored, &acl) ||
            (keeps_all && esk_map_get(&mirror->acls, stored))) {
            continue;
        }
        if (acl.resource == ESK_RESOURCE_TOPIC) {
            add_for_topics(&reduction, acl, &following);
        } else if (protects_copies(&reduction, &acl)) {
            add_denial(&reduction, &acl);
        }
    }
    esk_map_fini(&acls->wanted);
    acls->wanted = reduction.wanted;
    esk_buffer_fini(&reduction.others);
    esk_acl_names_fini(&following);
}
