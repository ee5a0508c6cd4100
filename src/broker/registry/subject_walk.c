/* SPDX-License-Identifier: Apache-2.0 */
/* Visits all subjects, a few hundred in each loop iteration. */
#include "broker/registry/schemas_private.h"

#include "broker/core/steps.h"

#include <stdlib.h>

/* It counts as a reader, which keeps deleted subjects in memory. */
struct subject_walk {
    struct esk_mail mail;
    struct esk_broker_shard *shard;
    const struct esk_subject **subjects;
    size_t next, count;
    void (*visit)(void *context, struct esk_slice subject);
    void (*done)(void *context);
    void *context;
};

static void walk_subjects(struct esk_mail *mail) {
    struct subject_walk *walk = ESK_CONTAINER(mail, struct subject_walk, mail);
    struct esk_broker_shard *shard = walk->shard;
    struct esk_schemas_readers *readers = &shard->catalogue.schemas.readers;
    for (size_t visited = 0; walk->next < walk->count; walk->next++) {
        const struct esk_subject *subject = walk->subjects[walk->next];
        if (visited >= ESK_STEP_ENTRIES) {
            eski_post(shard, mail, walk_subjects);
            return;
        }
        visited += 1 + subject->count;
        walk->visit(walk->context, esk_slice(subject->name, subject->name_size));
    }
    walk->done(walk->context);
    free(walk->subjects);
    free(walk);
    if (--readers->count == 0) {
        readers->idle(readers);
    }
    eski_operation_end(shard);
}

void esk_broker_subject_each(struct esk_broker_shard *shard,
                             void (*visit)(void *context, struct esk_slice subject),
                             void (*done)(void *context), void *context) {
    struct subject_walk *walk = esk_alloc(sizeof *walk);
    *walk = (struct subject_walk){.shard = shard, .visit = visit, .done = done, .context = context};
    walk->subjects = esk_schemas_sorted(&shard->catalogue.schemas, &walk->count);
    shard->catalogue.schemas.readers.count++;
    eski_operation_begin(shard);
    walk_subjects(&walk->mail);
}
