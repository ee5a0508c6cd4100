/* SPDX-License-Identifier: Apache-2.0 */
/* Blocking calls from the tier manager's threads into shard 0's loop. The platform offers workers
 * only a timed sleep, so the caller polls for the result at growing intervals. The caller's job
 * counts as a broker operation, which keeps the loops running during shutdown. */
#include "broker/tier/tier_manager_private.h"

#include "broker/metadata/changes.h"

#define PAUSE_NS_MIN 20000
#define PAUSE_NS_MAX 5000000

/* One call, which lives on the caller's stack. */
struct loop_call {
    struct esk_mail mail;
    struct esk_broker_shard *shard0;
    void (*function)(struct esk_broker_shard *shard0, void *context);
    eski_decision *decide;
    void *context;
    union {
        struct esk_change change;
        struct eski_tier_rpc rpc;
    };
    enum esk_err err;
    atomic_bool is_done;
};

static void call_in_loop(struct eski_tier_manager *tier_manager, struct loop_call *loop_call,
                         void (*run)(struct esk_mail *mail)) {
    loop_call->shard0 = tier_manager->shard0;
    eski_post(tier_manager->shard0, &loop_call->mail, run);
    for (uint64_t pause_ns = PAUSE_NS_MIN; !atomic_load(&loop_call->is_done);) {
        esk_pause(tier_manager->tier->platform, pause_ns);
        pause_ns += pause_ns < PAUSE_NS_MAX ? pause_ns : 0;
    }
}

/* Runs an operation on the loop and waits for it. `told` is where the operation stores its
 * error. */
static enum esk_err call_operation(struct eski_tier_manager *tier_manager,
                                   struct loop_call *loop_call, void (*run)(struct esk_mail *mail),
                                   const struct esk_error *told, struct esk_error *error) {
    if (esk_tier_is_closing(tier_manager->tier)) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "the broker is stopping");
    }
    call_in_loop(tier_manager, loop_call, run);
    *error = *told;
    return loop_call->err;
}

static void finish_call(struct loop_call *loop_call, enum esk_err err) {
    loop_call->err = err;
    atomic_store(&loop_call->is_done, true);
}

static void run_function(struct esk_mail *mail) {
    struct loop_call *loop_call = (struct loop_call *)mail;
    loop_call->function(loop_call->shard0, loop_call->context);
    finish_call(loop_call, ESK_OK);
}

void eski_tier_manager_run_in_loop(struct eski_tier_manager *tier_manager,
                                   void (*function)(struct esk_broker_shard *shard0, void *context),
                                   void *context) {
    call_in_loop(tier_manager, &(struct loop_call){.function = function, .context = context},
                 run_function);
}

static enum esk_err decide_change(struct esk_change *change, const struct esk_catalogue *catalogue,
                                  struct esk_catalogue_change *entry, struct esk_error *error) {
    struct loop_call *loop_call = ESK_CONTAINER(change, struct loop_call, change);
    return loop_call->decide(loop_call->context, catalogue, entry, error);
}

static void change_back(struct esk_change *change, enum esk_err err) {
    finish_call(ESK_CONTAINER(change, struct loop_call, change), err);
}

static void run_change(struct esk_mail *mail) {
    esk_change_submit(((struct loop_call *)mail)->shard0, &((struct loop_call *)mail)->change);
}

/* These changes are allowed on a full disk, because uploads are what frees space. */
enum esk_err eski_tier_manager_change(struct eski_tier_manager *tier_manager, eski_decision *decide,
                                      void *context, struct esk_error *error) {
    struct loop_call loop_call = {
        .decide = decide,
        .context = context,
        .change = {.decide = decide_change, .done = change_back, .frees_room = true}};
    return call_operation(tier_manager, &loop_call, run_change, &loop_call.change.error, error);
}

static void on_rpc_done(struct esk_rpc *rpc, enum esk_err err) {
    finish_call(ESK_CONTAINER(rpc, struct loop_call, rpc.rpc), err);
}

static void run_rpc(struct esk_mail *mail) {
    esk_rpc_send(((struct loop_call *)mail)->shard0, &((struct loop_call *)mail)->rpc.rpc);
}

enum esk_err eski_tier_manager_call(struct eski_tier_manager *tier_manager,
                                    struct eski_tier_rpc *rpc, struct esk_error *error) {
    struct loop_call loop_call = {.rpc = *rpc};
    loop_call.rpc.rpc.kind = &esk_tier_rpc;
    loop_call.rpc.rpc.done = on_rpc_done;
    enum esk_err err =
        call_operation(tier_manager, &loop_call, run_rpc, &loop_call.rpc.rpc.error, error);
    rpc->stats = loop_call.rpc.stats;
    rpc->answer = loop_call.rpc.answer;
    return err;
}
