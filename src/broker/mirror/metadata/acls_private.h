/* SPDX-License-Identifier: Apache-2.0 */
/* The step that mirrors ACLs: acl_reading.c chooses those that keep their meaning here,
 * acl_denials.c reduces them for a mirror without `acls`, acl_freezing.c keeps them away from
 * promoted topics, and acls.c writes the differences. */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/mirror/metadata/acl_names.h"
#include "broker/mirror/step.h"
#include "broker/source/source.h"
#include "catalogue/mirrors/mirrored_metadata.h"

enum eski_acl_source {
    ESKI_SOURCE_KAFKA,
    ESKI_SOURCE_ESKER, /* It marks what only an API key may use. */
};

/* The keys of both maps are ACLs in their stored form. */
struct eski_wanted_acls {
    struct esk_mirror_step *step;
    enum eski_acl_source source;
    bool is_denials_only;
    struct esk_map wanted;
    struct esk_map grants;    /* May belong to API keys, so promoted topics do not keep them. */
    struct esk_error refusal; /* Set if a DENY is lost. */
};

/* Fills `wanted` and `grants`, and warns of what is omitted. */
void eski_acls_read(struct eski_wanted_acls *acls,
                    const struct esk_kafka_describe_acls_response *response);
/* With is_denials_only, reduces `wanted` to what protects the mirror's copies. */
void eski_acls_reduce(struct eski_wanted_acls *acls, const struct esk_mirror *mirror);
/* Lists the topics that follow the source, and those that are about to. */
struct esk_acl_names eski_acls_list_following(const struct esk_mirror_step *step,
                                              const struct esk_mirror *mirror);
/* Returns whether some name matches the patterns of both ACLs, whatever their resource types. */
bool eski_acls_overlap(const struct esk_acl *one, const struct esk_acl *other);
/* Changes `wanted` so that writing it changes no right on a promoted topic. */
void eski_acls_freeze(struct eski_wanted_acls *acls, const struct esk_mirror *mirror);
/* Lists one entry's worth of the literal ACLs that promoted topics need before a prefixed or
 * wildcard ACL is removed, and adds them to `wanted`. Returns their number. */
size_t eski_acls_list_replacements(struct eski_wanted_acls *acls, const struct esk_mirror *mirror,
                                   struct esk_buffer *list);

void eski_acls_put(struct esk_map *map, const struct esk_acl *acl);

/* An ACL as it appears in a warning. */
struct eski_acl_text {
    char text[300];
};
struct eski_acl_text eski_acl_text(const struct esk_acl *acl);
