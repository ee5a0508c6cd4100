/* SPDX-License-Identifier: Apache-2.0 */
/* See flow_private.h. Only the first flow in a link's queue may begin a piece. The shard that makes
 * room for that piece sends a mail to the flow's shard, which does not stop before the mail has
 * run. */
#include "partition/replication/flow_private.h"

#include "base/time_units.h"
#include "partition/links.h"

#include <pthread.h>
#include <stdlib.h>

#define OVERDUE_NS ESK_NS_PER_S
#define TURNS_PER_ITERATION 64

struct eski_node_link {
    struct eski_node_link *next;
    uint32_t node;
    enum eski_flow_direction direction;
    struct eski_link_window window;
    uint64_t flight_bytes;
    struct esk_link waiting;
};

struct esk_node_links {
    pthread_mutex_t mutex; /* Guards the list, and the members of each link. */
    struct eski_node_link *first;
};

struct esk_node_links *esk_node_links_create(void) {
    struct esk_node_links *links = esk_alloc_zeroed(1, sizeof(*links));
    pthread_mutex_init(&links->mutex, nullptr);
    return links;
}

void esk_node_links_destroy(struct esk_node_links *links) {
    if (links == nullptr) {
        return;
    }
    for (struct eski_node_link *link; (link = links->first) != nullptr; free(link)) {
        links->first = link->next;
    }
    pthread_mutex_destroy(&links->mutex);
    free(links);
}

/* --- Taking turns --- */

static void lock(const struct esk_log_shard *shard) {
    pthread_mutex_lock(&shard->options.links->mutex);
}

static void unlock(const struct esk_log_shard *shard) {
    pthread_mutex_unlock(&shard->options.links->mutex);
}

/* Returns the link's first waiting flow if its piece fits, or else nullptr. Needs the mutex. */
static struct eski_flow *due_flow(const struct eski_node_link *link) {
    if (esk_list_empty(&link->waiting)) {
        return nullptr;
    }
    struct eski_flow *flow = ESK_CONTAINER(link->waiting.next, struct eski_flow, waiting);
    bool fits = eski_link_window_admits(&link->window, link->flight_bytes, flow->wanted_bytes);
    return fits ? flow : nullptr;
}

static void run_turns(struct esk_mail *mail);

static void post_turns(struct esk_log_shard *shard) {
    shard->replicas.turns_mail.run = run_turns;
    esk_post(&shard->loop->executor, &shard->replicas.turns_mail);
}

static void unlock_and_wake(const struct eski_flow *flow) {
    const struct eski_flow *due = due_flow(flow->link);
    struct esk_log_shard *woken =
        due != nullptr && !atomic_exchange(&due->shard->replicas.has_turns, true) ? due->shard
                                                                                  : nullptr;
    unlock(flow->shard);
    if (woken != nullptr) {
        post_turns(woken);
    }
}

/* Returns a due flow of the shard. After a result of nullptr, the shard needs a new mail. */
static struct eski_flow *next_turn(struct esk_log_shard *shard) {
    struct eski_flow *found = nullptr;
    lock(shard);
    for (const struct eski_node_link *link = shard->options.links->first;
         link != nullptr && found == nullptr; link = link->next) {
        struct eski_flow *due = due_flow(link);
        found = due != nullptr && due->shard == shard ? due : nullptr;
    }
    atomic_store(&shard->replicas.has_turns, found != nullptr);
    unlock(shard);
    return found;
}

static void run_turns(struct esk_mail *mail) {
    struct esk_log_shard *shard = ESK_CONTAINER(mail, struct esk_log_shard, replicas.turns_mail);
    for (unsigned i = 0; i < TURNS_PER_ITERATION; i++) {
        struct eski_flow *flow = next_turn(shard);
        if (flow == nullptr) {
            eski_shard_step_stop(shard);
            return;
        }
        flow->has_turn = true;
        if (!shard->stopping && !shard->failed) {
            flow->resume(flow);
        }
        if (flow->has_turn) {
            flow->has_turn = false;
            lock(shard);
            esk_list_remove(&flow->waiting);
            unlock_and_wake(flow);
        }
    }
    post_turns(shard);
}

/* --- Opening and closing a flow --- */

static void leave_window(struct eski_flow *flow) {
    lock(flow->shard);
    flow->link->flight_bytes -= flow->counted_bytes;
    flow->counted_bytes = 0;
    esk_list_remove(&flow->waiting);
    unlock_and_wake(flow);
}

static void become_overdue(struct esk_timer *timer) {
    leave_window(ESK_CONTAINER(timer, struct eski_flow, overdue_timer));
}

void eski_flow_open(struct eski_flow *flow, struct esk_log_shard *shard, uint32_t node,
                    enum eski_flow_direction direction, void (*resume)(struct eski_flow *flow)) {
    struct esk_node_links *links = shard->options.links;
    uint64_t now_ns = esk_loop_now_ns(shard->loop);
    lock(shard);
    struct eski_node_link *link = links->first;
    while (link != nullptr && (link->node != node || link->direction != direction)) {
        link = link->next;
    }
    if (link == nullptr) {
        link = esk_alloc(sizeof(*link));
        *link = (struct eski_node_link){.next = links->first, .node = node, .direction = direction};
        esk_list_init(&link->waiting);
        links->first = link;
    }
    if (link->flight_bytes == 0) {
        eski_link_window_refresh(&link->window, now_ns);
    }
    unlock(shard);
    *flow = (struct eski_flow){
        .shard = shard, .link = link, .resume = resume, .overdue_timer.run = become_overdue};
    esk_list_init(&flow->waiting);
}

void eski_flow_close(struct eski_flow *flow) {
    if (flow->link != nullptr) {
        esk_timer_stop(flow->shard->loop, &flow->overdue_timer);
        leave_window(flow);
        flow->link = nullptr;
    }
}

/* --- Beginning and acknowledging pieces --- */

struct eski_link_window eski_flow_window(const struct eski_flow *flow) {
    lock(flow->shard);
    const struct eski_link_window window = flow->link->window;
    unlock(flow->shard);
    return window;
}

static void await_oldest_piece(struct eski_flow *flow, uint64_t now_ns) {
    esk_timer_start(flow->shard->loop, &flow->overdue_timer,
                    now_ns + OVERDUE_NS + esk_transfer_ns(flow->pieces[0].piece.bytes));
}

bool eski_flow_begin_piece(struct eski_flow *flow, uint64_t bytes, uint64_t end) {
    struct eski_node_link *link = flow->link;
    uint64_t now_ns = esk_loop_now_ns(flow->shard->loop);
    ESK_ASSERT(bytes > 0);
    if (flow->piece_count == ESKI_FLOW_PIECES_MAX ||
        (flow->piece_count > 0 && flow->counted_bytes == 0)) {
        return false;
    }
    flow->has_turn = false;
    lock(flow->shard);
    flow->wanted_bytes = bytes;
    if (esk_list_empty(&flow->waiting)) {
        esk_list_append(&link->waiting, &flow->waiting);
    }
    bool begins = due_flow(link) == flow;
    if (begins) {
        esk_list_remove(&flow->waiting);
        link->flight_bytes += bytes;
        flow->counted_bytes += bytes;
        flow->pieces[flow->piece_count++] =
            (struct eski_flow_piece){{bytes, link->flight_bytes, now_ns}, end};
    }
    unlock_and_wake(flow);
    if (begins && flow->piece_count == 1) {
        await_oldest_piece(flow, now_ns);
    }
    return begins;
}

void eski_flow_acknowledge(struct eski_flow *flow, uint64_t end, bool is_paced) {
    uint64_t now_ns = esk_loop_now_ns(flow->shard->loop);
    uint32_t count = 0;
    lock(flow->shard);
    for (; count < flow->piece_count && flow->pieces[count].end <= end; count++) {
        const struct eski_piece *piece = &flow->pieces[count].piece;
        uint64_t bytes = flow->counted_bytes > 0 ? piece->bytes : 0;
        flow->counted_bytes -= bytes;
        flow->link->flight_bytes -= bytes;
        eski_link_window_record(&flow->link->window, piece, now_ns, is_paced);
    }
    unlock_and_wake(flow);
    flow->piece_count -= count;
    memmove(flow->pieces, flow->pieces + count, flow->piece_count * sizeof(*flow->pieces));
    if (flow->counted_bytes == 0) {
        esk_timer_stop(flow->shard->loop, &flow->overdue_timer);
    } else if (count > 0) {
        await_oldest_piece(flow, now_ns);
    }
}
