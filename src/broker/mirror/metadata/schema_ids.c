/* SPDX-License-Identifier: Apache-2.0 */
/* A mirror without a schema registry copies records whose schema ids it cannot know. It therefore
 * moves the registry's next id far beyond them, before it creates its first copy. The source may
 * have done the same, so the new id depends on this cluster's id. */
#include "broker/mirror/metadata/steps.h"

#include "base/hash.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/changes.h"
#include "broker/topics/topics.h"
#include "catalogue/mirrors/mirrored_metadata.h"

#define CHOICES 5000
#define CHOICE_IDS 100000

struct reservation {
    struct esk_change change;
    struct esk_mirror_step *step;
};

static bool is_needed(const struct esk_mirror_step *step, const struct esk_catalogue *catalogue) {
    const struct esk_mirror *mirror = esk_mirrors_find_id(&catalogue->mirrors, step->mirror_id);
    return mirror != nullptr && mirror->settings.schema_registry.size == 0 &&
           (step->has_new_topics || mirror->following_count + mirror->promoted_count > 0) &&
           catalogue->schemas.next_id < ESK_RESERVING_SCHEMA_ID_MIN;
}

static enum esk_err decide(struct esk_change *change, const struct esk_catalogue *catalogue,
                           struct esk_catalogue_change *entry, struct esk_error *) {
    const struct esk_mirror_step *step = ESK_CONTAINER(change, struct reservation, change)->step;
    const char *cluster_id = esk_broker_cluster_id(step->shard);
    const uint32_t choice = (uint32_t)(esk_hash64(cluster_id, strlen(cluster_id)) % CHOICES);
    if (is_needed(step, catalogue)) {
        *entry = (struct esk_catalogue_change){
            .kind = ESK_CATALOGUE_SCHEMA_NEXT_ID,
            .schema_next_id = {ESK_RESERVING_SCHEMA_ID_MIN + choice * CHOICE_IDS}};
    }
    return ESK_OK;
}

static void reserved(struct esk_change *change, enum esk_err err) {
    struct esk_mirror_step *step = ESK_CONTAINER(change, struct reservation, change)->step;
    step->error = change->error;
    step->done(step, err);
}

void esk_mirror_reserve_schema_ids(struct esk_mirror_step *step) {
    if (!is_needed(step, &step->shard->catalogue)) {
        step->done(step, ESK_OK);
        return;
    }
    struct reservation *reservation = esk_arena_alloc(step->arena, sizeof *reservation);
    *reservation = (struct reservation){{.decide = decide, .done = reserved}, step};
    esk_change_submit(step->shard, &reservation->change);
}
