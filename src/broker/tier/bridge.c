/* SPDX-License-Identifier: Apache-2.0 */
/* An archivist's call into shard 0's loop. The platform lets a worker wait for time only, so it
 * looks at growing intervals whether the answer has come. Its job counts as an operation of the
 * broker, so the loops run for as long. */
#include "broker/tier/archivist_private.h"

#include "broker/shards/changes.h"

#define PAUSE_NS_MIN 20000
#define PAUSE_NS_MAX 5000000

/* On the caller's stack. */
struct crossing {
    struct esk_mail mail;
    struct esk_broker_shard *zero;
    void (*look)(struct esk_broker_shard *zero, void *context);
    eski_decision *decide;
    void *context;
    union {
        struct esk_change change;
        struct eski_tier_ask ask;
        struct esk_topic_operation topic;
    };
    enum esk_err err;
    atomic_bool is_back;
};

static void cross(struct eski_archivist *archivist, struct crossing *crossing,
                  void (*run)(struct esk_mail *mail)) {
    crossing->zero = archivist->zero;
    eski_post(archivist->zero, &crossing->mail, run);
    for (uint64_t pause_ns = PAUSE_NS_MIN; !atomic_load(&crossing->is_back);) {
        esk_pause(archivist->tier->platform, pause_ns);
        pause_ns += pause_ns < PAUSE_NS_MAX ? pause_ns : 0;
    }
}

/* told: where the operation leaves its error. */
static enum esk_err cross_for_work(struct eski_archivist *archivist, struct crossing *crossing,
                                   void (*run)(struct esk_mail *mail), const struct esk_error *told,
                                   struct esk_error *error) {
    if (esk_tier_is_closing(archivist->tier)) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "the broker stops");
    }
    cross(archivist, crossing, run);
    *error = *told;
    return crossing->err;
}

static void come_back(struct crossing *crossing, enum esk_err err) {
    crossing->err = err;
    atomic_store(&crossing->is_back, true);
}

static void run_look(struct esk_mail *mail) {
    struct crossing *crossing = (struct crossing *)mail;
    crossing->look(crossing->zero, crossing->context);
    come_back(crossing, ESK_OK);
}

void eski_archivist_look(struct eski_archivist *archivist,
                         void (*look)(struct esk_broker_shard *zero, void *context),
                         void *context) {
    cross(archivist, &(struct crossing){.look = look, .context = context}, run_look);
}

static enum esk_err decide_change(struct esk_change *change, const struct esk_catalogue *catalogue,
                                  struct esk_catalogue_change *entry, struct esk_error *error) {
    struct crossing *crossing = ESK_CONTAINER(change, struct crossing, change);
    return crossing->decide(crossing->context, catalogue, entry, error);
}

static void change_back(struct esk_change *change, enum esk_err err) {
    come_back(ESK_CONTAINER(change, struct crossing, change), err);
}

static void run_change(struct esk_mail *mail) {
    esk_change_submit(((struct crossing *)mail)->zero, &((struct crossing *)mail)->change);
}

/* Uploads are what frees a full disk, so these go on then. */
enum esk_err eski_archivist_change(struct eski_archivist *archivist, eski_decision *decide,
                                   void *context, struct esk_error *error) {
    struct crossing crossing = {
        .decide = decide,
        .context = context,
        .change = {.decide = decide_change, .done = change_back, .frees_room = true}};
    return cross_for_work(archivist, &crossing, run_change, &crossing.change.error, error);
}

static void ask_back(struct esk_ask *ask, enum esk_err err) {
    come_back(ESK_CONTAINER(ask, struct crossing, ask.ask), err);
}

static void run_ask(struct esk_mail *mail) {
    esk_broker_ask(((struct crossing *)mail)->zero, &((struct crossing *)mail)->ask.ask);
}

enum esk_err eski_archivist_ask(struct eski_archivist *archivist, struct eski_tier_ask *ask,
                                struct esk_error *error) {
    struct crossing crossing = {.ask = *ask};
    crossing.ask.ask.kind = &esk_tier_ask;
    crossing.ask.ask.done = ask_back;
    enum esk_err err =
        cross_for_work(archivist, &crossing, run_ask, &crossing.ask.ask.error, error);
    ask->figures = crossing.ask.figures;
    ask->answer = crossing.ask.answer;
    return err;
}

static void creation_back(struct esk_topic_operation *operation, enum esk_err err) {
    come_back(ESK_CONTAINER(operation, struct crossing, topic), err);
}

static void run_creation(struct esk_mail *mail) {
    esk_broker_topic_create(((struct crossing *)mail)->zero, &((struct crossing *)mail)->topic);
}

enum esk_err eski_archivist_create_topic(struct eski_archivist *archivist,
                                         const struct esk_topic_operation *operation,
                                         struct esk_error *error) {
    struct crossing crossing = {.topic = *operation};
    crossing.topic.done = creation_back;
    return cross_for_work(archivist, &crossing, run_creation, &crossing.topic.error, error);
}
