/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the rights on promoted topics as they were at the promotion, while the other topics follow
 * the source. The rules need no stored state:
 *
 * - A literal ACL on a promoted topic is neither added nor removed.
 * - A prefixed or wildcard ACL that matches a promoted topic is not added. Each other topic that it
 *   matches gets a literal ACL instead.
 * - Before such an ACL is removed, each promoted topic that it matches gets a literal ACL. */
#include "broker/mirror/metadata/acls_private.h"

#include "broker/mirror/control/patterns.h"
#include "catalogue/access/acls.h"
#include "model/names.h"

static bool is_broad(const struct esk_acl *acl) {
    return acl->pattern == ESK_PATTERN_PREFIXED || esk_acl_is_wildcard(acl);
}

static struct esk_acl narrowed(struct esk_acl acl, struct esk_slice topic) {
    acl.pattern = ESK_PATTERN_LITERAL;
    acl.name = topic;
    return acl;
}

static struct esk_acl_name_range topics_of(struct esk_acl_names *topics,
                                           const struct esk_acl *acl) {
    return acl->resource == ESK_RESOURCE_TOPIC ? esk_acl_names_match(topics, acl)
                                               : (struct esk_acl_name_range){0};
}

static bool is_about_to_follow(const struct esk_mirror_step *step, const struct esk_mirror *mirror,
                               struct esk_slice name) {
    return esk_map_get(step->source_topics, name) != nullptr &&
           esk_catalogue_find(&step->shard->catalogue, name) == nullptr &&
           esk_map_get(&mirror->retired, name) == nullptr &&
           esk_topic_name_check(name, nullptr) == ESK_OK &&
           esk_mirror_patterns_match_topic(step->topic_patterns, name);
}

/* Lists the promoted topics of all mirrors, because each mirror reads all ACLs of its source. */
static struct esk_acl_names list_promoted(const struct esk_mirror_step *step,
                                          const struct esk_mirror *mirror) {
    const struct esk_catalogue *catalogue = &step->shard->catalogue;
    struct esk_acl_names names = {0};
    struct esk_slice name;
    void *value;
    for (size_t at = 0; esk_map_next(&catalogue->by_name, &at, &name, &value);) {
        const struct esk_topic *topic = value;
        if (topic->mirror_id != 0 && !esk_topic_is_following(topic)) {
            esk_acl_names_add(&names, name);
        }
    }
    /* An application may create such a topic again. If this mirror takes it again, it follows. */
    for (size_t i = 0; i < catalogue->mirrors.count; i++) {
        for (size_t at = 0; esk_map_next(&catalogue->mirrors.all[i].retired, &at, &name, &value);) {
            const struct esk_topic *topic = esk_catalogue_find(catalogue, name);
            if (topic != nullptr ? topic->mirror_id != step->mirror_id
                                 : !is_about_to_follow(step, mirror, name)) {
                esk_acl_names_add(&names, name);
            }
        }
    }
    return names;
}

struct esk_acl_names eski_acls_list_following(const struct esk_mirror_step *step,
                                              const struct esk_mirror *mirror) {
    const struct esk_catalogue *catalogue = &step->shard->catalogue;
    struct esk_acl_names names = {0};
    struct esk_slice name;
    void *value;
    for (size_t at = 0; esk_map_next(&catalogue->by_name, &at, &name, &value);) {
        const struct esk_topic *topic = value;
        if (topic->mirror_id == step->mirror_id && esk_topic_is_following(topic)) {
            esk_acl_names_add(&names, name);
        }
    }
    for (size_t at = 0; esk_map_next(step->source_topics, &at, &name, &value);) {
        if (is_about_to_follow(step, mirror, name)) {
            esk_acl_names_add(&names, name);
        }
    }
    return names;
}

static void narrow_new_acls(struct eski_wanted_acls *acls, const struct esk_mirror *mirror,
                            struct esk_acl_names *promoted) {
    struct esk_mirror_step *step = acls->step;
    struct esk_acl_names following = eski_acls_list_following(step, mirror);
    struct esk_map literals = {0};
    struct esk_slice stored;
    struct esk_acl acl;
    void *value;
    for (size_t at = 0; esk_map_next(&acls->wanted, &at, &stored, &value);) {
        if (!esk_stored_acl_decode(stored, &acl) || topics_of(promoted, &acl).count == 0 ||
            esk_acl_table_has(step->shard->catalogue.acls.table, &acl)) {
            continue;
        }
        const struct esk_acl_name_range others = topics_of(&following, &acl);
        for (size_t i = 0; i < others.count && literals.count <= ESK_ACLS_MAX; i++) {
            const struct esk_acl literal = narrowed(acl, others.first[i]);
            eski_acls_put(&literals, &literal);
        }
        step->warn(step, ESK_WARN_FROZEN_ACL, "'%s' %s; add it here if it should apply",
                   eski_acl_text(&acl).text,
                   is_broad(&acl) ? "is copied only for the topics that are not promoted"
                                  : "is not copied, because its topic is promoted");
        esk_map_remove(&acls->wanted, stored);
    }
    for (size_t at = 0; esk_map_next(&literals, &at, &stored, &value);) {
        esk_map_put(&acls->wanted, stored, acls);
    }
    esk_map_fini(&literals);
    esk_acl_names_fini(&following);
}

/* Such an ACL may be left from an earlier mirror, and no revocation on the source reaches it. */
static void name_local_acls(struct eski_wanted_acls *acls, struct esk_acl_names *promoted) {
    const struct esk_catalogue *catalogue = &acls->step->shard->catalogue;
    struct esk_buffer stored = {0};
    const struct esk_acl *acl;
    for (size_t at = 0; (acl = esk_acl_table_next(catalogue->acls.table, &at)) != nullptr;) {
        stored.size = 0;
        esk_acl_encode(acl, &stored);
        if (esk_map_get(&acls->wanted, esk_buffer_slice(&stored)) == nullptr &&
            !esk_mirrors_hold_acl(&catalogue->mirrors, esk_buffer_slice(&stored)) &&
            (acl->resource != ESK_RESOURCE_SUBJECT || acls->source == ESKI_SOURCE_ESKER) &&
            (is_broad(acl) || topics_of(promoted, acl).count == 0)) {
            acls->step->warn(
                acls->step, ESK_WARN_LOCAL_ACL,
                "the source lacks the local ACL '%s'; remove it here unless it is intended",
                eski_acl_text(acl).text);
        }
    }
    esk_buffer_fini(&stored);
}

void eski_acls_freeze(struct eski_wanted_acls *acls, const struct esk_mirror *mirror) {
    struct esk_acl_names promoted = list_promoted(acls->step, mirror);
    struct esk_slice stored;
    struct esk_acl acl;
    void *value;
    if (!acls->is_denials_only) {
        name_local_acls(acls, &promoted);
    }
    if (esk_acl_names_all(&promoted).count > 0) {
        narrow_new_acls(acls, mirror, &promoted);
        for (size_t at = 0; esk_map_next(&mirror->acls, &at, &stored, &value);) {
            if (esk_stored_acl_decode(stored, &acl) && !is_broad(&acl) &&
                topics_of(&promoted, &acl).count > 0) {
                esk_map_put(&acls->wanted, stored, acls);
            }
        }
    }
    esk_acl_names_fini(&promoted);
}

size_t eski_acls_list_replacements(struct eski_wanted_acls *acls, const struct esk_mirror *mirror,
                                   struct esk_buffer *list) {
    const struct esk_catalogue *catalogue = &acls->step->shard->catalogue;
    struct esk_acl_names promoted = list_promoted(acls->step, mirror);
    struct esk_slice stored;
    struct esk_acl acl;
    size_t count = 0;
    void *value;
    for (size_t at = 0;
         promoted.slices.size > 0 && esk_map_next(&mirror->acls, &at, &stored, &value);) {
        if (esk_map_get(&acls->wanted, stored) != nullptr ||
            esk_map_get(&acls->grants, stored) != nullptr || !esk_stored_acl_decode(stored, &acl)) {
            continue;
        }
        const struct esk_acl_name_range topics = topics_of(&promoted, &acl);
        for (size_t i = 0; i < topics.count && list->size < ESK_ACL_ENTRY_BYTES; i++) {
            const struct esk_acl literal = narrowed(acl, topics.first[i]);
            if (!esk_acl_table_has(catalogue->acls.table, &literal)) {
                eski_acls_put(&acls->wanted, &literal);
                esk_acl_encode(&literal, list);
                count++;
            }
        }
    }
    esk_acl_names_fini(&promoted);
    return count;
}
