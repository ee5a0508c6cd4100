/* SPDX-License-Identifier: Apache-2.0 */
/* Tests node 1 of two, with one shard. The test simulates the loop, the network and the other
 * node. */
#include "base/min_max.h"
#include "base/time_units.h"
#include "model/feature_level.h"
#include "transport/cluster_private.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define CHANNELS_MAX 32
#define QUEUE_BYTES 100

struct fake_channel {
    struct esk_peer_channel channel;
    struct eski_node_frame last; /* The last frame that node 1 sent. */
    size_t queued;
    size_t largest; /* The size of the largest frame. */
    uint32_t retransmissions;
    bool is_closed;
};

static struct {
    struct esk_cluster *cluster;
    struct esk_transport *transport;
    struct esk_mail *mails;
    struct fake_channel channels[CHANNELS_MAX];
    struct fake_channel *heartbeats, *data; /* The newest channel of each kind. */
    unsigned channel_count, received, disconnections, expulsions;
    bool has_majority;
    uint64_t now_ns;
} world;

static void post_mail(struct esk_executor *, struct esk_mail *mail) {
    struct esk_mail **end = &world.mails;
    while (*end != nullptr) {
        end = &(*end)->next;
    }
    *end = mail;
}

static bool is_current(const struct esk_executor *executor) {
    return executor != nullptr;
}

static uint64_t frozen_time(struct esk_loop *) {
    return world.now_ns;
}

static void ignore_timer(struct esk_loop *, struct esk_timer *) {
}

static void ignore_start(struct esk_loop *loop, struct esk_timer *timer, uint64_t) {
    ignore_timer(loop, timer);
}

static void open_or_close(struct esk_network *, struct esk_port *port) {
    if (!world.transport->is_open) {
        port->closed(port);
    }
}

static struct esk_peer_channel *dial(struct esk_network *, struct esk_port *, const char *) {
    assert_true(world.channel_count < CHANNELS_MAX);
    return &world.channels[world.channel_count++].channel;
}

static void note_frame(struct esk_peer_channel *channel, const struct esk_frame *frame) {
    struct fake_channel *fake = (struct fake_channel *)channel;
    assert_false(fake->is_closed);
    fake->largest = ESK_MAX(esk_frame_size(frame), fake->largest);
    assert_true(eski_node_frame_decode(frame->heads[0], &fake->last));
    if (fake->last.type == ESKI_FRAME_HELLO) {
        *(fake->last.hello.stream == 0 ? &world.data : &world.heartbeats) = fake;
    }
}

static size_t queued_on(const struct esk_peer_channel *channel) {
    return ((const struct fake_channel *)channel)->queued;
}

static uint32_t retransmissions_on(const struct esk_peer_channel *channel) {
    return ((const struct fake_channel *)channel)->retransmissions;
}

static void hang_up(struct esk_peer_channel *channel) {
    ((struct fake_channel *)channel)->is_closed = true;
}

static void count_message(void *, const struct esk_delivery *delivery) {
    world.received += delivery->node == 2;
}

static void ignore_node(void *, uint32_t) {
}

static void count_disconnection(void *, uint32_t node) {
    world.disconnections += node == 2;
}

static void count_expulsion(void *) {
    world.expulsions++;
}

static bool has_majority(void *) {
    return world.has_majority;
}

static struct esk_heartbeat_stats no_stats(void *) {
    return (struct esk_heartbeat_stats){0};
}

static enum esk_liveness verdict(void) {
    for (struct esk_mail *mail; (mail = world.mails) != nullptr; mail->run(mail)) {
        world.mails = mail->next;
    }
    return esk_transport_status(world.transport, 2).liveness;
}

/* The frame comes from the previous release, unless it has a level. */
static void bring(struct fake_channel *fake, struct eski_node_frame frame) {
    uint8_t bytes[ESKI_FRAME_HEAD_BYTES_MAX];
    frame.level = frame.level != 0 ? frame.level : ESK_BASELINE_LEVEL;
    eski_port_received(&world.transport->port, &fake->channel,
                       esk_slice(bytes, eski_node_frame_encode(&frame, bytes)));
}

/* Leaves out the level and `cut_bytes` more, as releases up to 0.10 do. */
static void bring_without_level(struct fake_channel *fake, struct eski_node_frame frame,
                                size_t cut_bytes) {
    uint8_t bytes[ESKI_FRAME_HEAD_BYTES_MAX];
    const size_t size = eski_node_frame_encode(&frame, bytes) - sizeof frame.level - cut_bytes;
    eski_port_received(&world.transport->port, &fake->channel, esk_slice(bytes, size));
}

static enum esk_liveness after_ack(uint64_t start, uint32_t write_ms) {
    bring(world.heartbeats, (struct eski_node_frame){.type = ESKI_FRAME_HEARTBEAT_ACK,
                                                     .ack = {start, {.write_ms = write_ms}}});
    return verdict();
}

static enum esk_liveness after_ms(unsigned ms) {
    for (unsigned i = 0; i < ms / ESK_HEARTBEAT_MS; i++) {
        world.cluster->beat.run(&world.cluster->beat);
    }
    return verdict();
}

static enum esk_liveness after_end(enum esk_channel_end why) {
    world.heartbeats->is_closed = true;
    eski_port_ended(&world.transport->port, &world.heartbeats->channel, why, "");
    return verdict();
}

static bool can_send(void) {
    return esk_transport_send(world.transport, 2, ESK_DELIVERY_REPLICA, 0,
                              &(struct esk_message_body){0});
}

static void ignore_caller(void *shard, struct esk_uuid cluster, const char *caller) {
    (void)shard, (void)cluster, (void)caller;
}

static void ignore_grant(void *shard, uint32_t node, uint64_t bytes, uint64_t) {
    (void)shard, (void)node, (void)bytes;
}

static int setup(void **state) {
    static const struct esk_executor_ops executor = {post_mail, is_current};
    static const struct esk_loop_ops timers = {frozen_time, ignore_start, ignore_timer};
    static const struct esk_network_ops ops = {open_or_close, open_or_close,      dial,
                                               note_frame,    queued_on,          hang_up,
                                               nullptr,       retransmissions_on, nullptr};
    static const struct esk_cluster_events events = {
        count_message,   ignore_node,  count_disconnection, ignore_node,     no_stats,
        count_expulsion, has_majority, ignore_caller,       count_expulsion, ignore_grant};
    static struct esk_loop loop = {{&executor}, &timers}, *loops = &loop;
    static struct esk_network network = {&ops};
    memset(&world, 0, sizeof(world));
    *state = world.cluster = esk_cluster_create(&(struct esk_cluster_options){
        &network, &loops, 1, 1, esk_uuid(7, 7), 1, 1, "one:1", QUEUE_BYTES, &events, nullptr});
    world.transport = esk_cluster_transport(world.cluster, 0);
    esk_transport_open(world.transport, nullptr);
    esk_cluster_set_members(world.cluster, &(struct esk_cluster_member){2, "two:1", nullptr}, 1, 4);
    assert_int_equal(verdict(), ESK_NODE_UNKNOWN);
    /* A channel opened before the first ack could lead to an unknown run. */
    assert_null(world.data);
    assert_int_equal(after_ack(5, 0), ESK_NODE_ALIVE);
    return 0;
}

static int teardown(void **state) {
    esk_transport_close(world.transport);
    verdict();
    esk_cluster_destroy(*state);
    return 0;
}

static void silence_takes_one_and_a_half_seconds(void **) {
    assert_int_equal(after_ms(1500), ESK_NODE_ALIVE);
    assert_int_equal(after_ms(100), ESK_NODE_DEAD);
    assert_false(can_send());
    assert_int_equal(world.disconnections, 1);
    assert_int_equal(after_ack(5, 0), ESK_NODE_ALIVE);
    assert_true(can_send());
}

static void a_closed_channel_and_a_refusal_take_no_time(void **) {
    assert_int_equal(after_end(ESK_CHANNEL_BROKEN), ESK_NODE_ALIVE);
    assert_false(world.heartbeats->is_closed);
    assert_int_equal(after_end(ESK_CHANNEL_REFUSED), ESK_NODE_DEAD);
}

static void a_refusal_is_no_exit_while_the_nodes_heartbeats_arrive(void **state) {
    after_end(ESK_CHANNEL_REFUSED);
    assert_true(esk_transport_status(world.transport, 2).has_exited);
    for (int i = 0; i < 5; i++) {
        eski_liveness_on_heartbeat(*state, 2, false);
        after_ms(500);
        assert_int_equal(after_end(ESK_CHANNEL_REFUSED), ESK_NODE_DEAD);
        assert_false(esk_transport_status(world.transport, 2).has_exited);
    }
    after_ms(1000);
    assert_true(esk_transport_status(world.transport, 2).has_exited);
}

static void an_old_write_stalls_a_node(void **) {
    assert_int_equal(after_ack(5, 1000), ESK_NODE_ALIVE);
    assert_int_equal(after_ack(5, 1001), ESK_NODE_STALLED);
    assert_int_equal(after_ack(5, 0), ESK_NODE_ALIVE);
}

static void a_new_start_gets_a_new_channel(void **) {
    const struct fake_channel *old = world.data;
    after_ack(6, 0);
    assert_int_equal(esk_transport_status(world.transport, 2).start, 6);
    assert_true(old->is_closed);
    assert_true(can_send());
}

static void a_full_queue_refuses(void **) {
    world.data->queued = QUEUE_BYTES + 1;
    assert_false(can_send());
}

static void only_members_of_this_cluster_are_heard(void **) {
    static const uint32_t cases[][4] = {/* Columns: cluster, sender, receiver, refusal. */
                                        {8, 2, 1, ESKI_REFUSED_CLUSTER},
                                        {7, 2, 9, ESKI_REFUSED_NODE},
                                        {7, 3, 1, ESKI_REFUSED_REMOVED},
                                        {7, 2, 1, 0}};
    for (size_t i = 0; i < 4; i++) {
        struct fake_channel *inbound = (struct fake_channel *)dial(nullptr, nullptr, nullptr);
        const struct eski_hello hello = {esk_uuid(7, cases[i][0]),
                                         cases[i][1],
                                         cases[i][2],
                                         ESKI_HEARTBEAT_STREAM,
                                         5,
                                         esk_slice_text("two:1"),
                                         1};
        bring(inbound, (struct eski_node_frame){.type = ESKI_FRAME_HELLO, .hello = hello});
        bring(inbound, (struct eski_node_frame){.type = ESKI_FRAME_MESSAGE,
                                                .message = {.kind = ESK_DELIVERY_REPLICA}});
        assert_int_equal(inbound->last.refusal, cases[i][3]);
        assert_int_equal(world.received, cases[i][3] == 0);
    }
    bring(world.heartbeats, world.channels[world.channel_count - 2].last);
    assert_int_equal(world.expulsions, 1);
}

static struct fake_channel *call_with(uint64_t number) {
    struct fake_channel *inbound = (struct fake_channel *)dial(nullptr, nullptr, nullptr);
    const struct eski_hello hello = {esk_uuid(7, 7), 2, 1, 0, 5, esk_slice_text("two:1"), number};
    bring(inbound, (struct eski_node_frame){.type = ESKI_FRAME_HELLO, .hello = hello});
    bring(inbound, (struct eski_node_frame){.type = ESKI_FRAME_MESSAGE,
                                            .message = {.kind = ESK_DELIVERY_REPLICA}});
    return inbound;
}

static void of_two_channels_the_one_that_was_opened_later_counts(void **) {
    const struct fake_channel *first = call_with(1), *third = call_with(3);
    call_with(2);
    assert_true(first->is_closed);
    assert_false(third->is_closed);
    assert_int_equal(world.received, 2);
}

static void a_node_of_a_release_before_the_previous_one_is_refused(void **) {
    const struct fake_channel *admitted = call_with(1);
    assert_int_equal(world.received, 1);
    struct eski_node_frame ack = {.type = ESKI_FRAME_HEARTBEAT_ACK, .ack = {.start = 6}};
    const struct eski_hello hello = {esk_uuid(7, 7), 2, 1, 0, 5, esk_slice_text("two:1"), 2};
    for (size_t cut_bytes = 0; cut_bytes <= 8; cut_bytes += 8) {
        bring_without_level(world.heartbeats, ack, cut_bytes);
        assert_int_equal(verdict(), ESK_NODE_DEAD);
        assert_true(esk_transport_status(world.transport, 2).is_outdated);
        assert_false(can_send());
        assert_true(admitted->is_closed);
        struct fake_channel *inbound = (struct fake_channel *)dial(nullptr, nullptr, nullptr);
        bring_without_level(
            inbound, (struct eski_node_frame){.type = ESKI_FRAME_HELLO, .hello = hello}, cut_bytes);
        bring(inbound, (struct eski_node_frame){.type = ESKI_FRAME_MESSAGE,
                                                .message = {.kind = ESK_DELIVERY_REPLICA}});
        assert_int_equal(world.received, 1);
    }

    ack.level = ESK_BASELINE_LEVEL - 1;
    bring(world.heartbeats, ack);
    assert_int_equal(verdict(), ESK_NODE_DEAD);
    ack.level = ESK_FEATURE_LEVEL;
    bring(world.heartbeats, ack);
    assert_int_equal(verdict(), ESK_NODE_ALIVE);
    assert_false(esk_transport_status(world.transport, 2).is_outdated);
}

static void a_node_that_sends_acks_but_no_heartbeats_is_dead(void **) {
    struct fake_channel *inbound = (struct fake_channel *)dial(nullptr, nullptr, nullptr);
    const struct eski_hello hello = {.uuid = esk_uuid(7, 7),
                                     .sender = 2,
                                     .receiver = 1,
                                     .stream = ESKI_HEARTBEAT_STREAM,
                                     .start = 5,
                                     .address = esk_slice_text("two:1")};
    for (unsigned ms = 0; ms < ESK_ONE_WAY_MS; ms += ESK_HEARTBEAT_MS) {
        after_ms(ESK_HEARTBEAT_MS);
        assert_int_equal(after_ack(5, 0), ESK_NODE_ALIVE);
    }
    after_ms(ESK_HEARTBEAT_MS);
    assert_int_equal(after_ack(5, 0), ESK_NODE_DEAD);
    bring(inbound, (struct eski_node_frame){.type = ESKI_FRAME_HELLO, .hello = hello});
    bring(inbound, (struct eski_node_frame){.type = ESKI_FRAME_HEARTBEAT});
    assert_int_equal(after_ack(5, 0), ESK_NODE_ALIVE);
}

static struct fake_channel *heartbeat_from(uint64_t start, const char *address) {
    struct fake_channel *inbound = (struct fake_channel *)dial(nullptr, nullptr, nullptr);
    const struct eski_hello hello = {esk_uuid(7, 7),          2, 1, ESKI_HEARTBEAT_STREAM, start,
                                     esk_slice_text(address), 1};
    bring(inbound, (struct eski_node_frame){.type = ESKI_FRAME_HELLO, .hello = hello});
    bring(inbound, (struct eski_node_frame){.type = ESKI_FRAME_HEARTBEAT});
    return inbound;
}

static void a_second_run_is_refused_if_the_first_answers_on_a_new_channel(void **) {
    const struct fake_channel *old = world.heartbeats, *copy = heartbeat_from(6, "copy:1");
    assert_true(old->is_closed);
    assert_int_equal(copy->last.type, 0);
    assert_int_equal(after_ack(5, 0), ESK_NODE_ALIVE);
    assert_int_equal(copy->last.type, ESKI_FRAME_REFUSAL);
    assert_string_equal(eski_peer_info_find(world.transport, 2)->address, "two:1");
}

static void a_restart_at_the_same_address_is_admitted_after_its_ack(void **) {
    const struct fake_channel *first = heartbeat_from(6, "two:1");
    assert_int_equal(after_ack(6, 0), ESK_NODE_ALIVE);
    assert_true(first->is_closed);
    assert_int_equal(first->last.type, 0);
    assert_int_equal(heartbeat_from(6, "two:1")->last.type, ESKI_FRAME_HEARTBEAT_ACK);
}

static void a_new_address_is_admitted_once_the_old_run_is_dead(void **) {
    const struct fake_channel *first = heartbeat_from(6, "new:1");
    assert_int_equal(after_end(ESK_CHANNEL_REFUSED), ESK_NODE_DEAD);
    assert_true(first->is_closed);
    assert_int_equal(heartbeat_from(6, "new:1")->last.type, ESKI_FRAME_HEARTBEAT_ACK);
    assert_int_equal(after_ack(6, 0), ESK_NODE_ALIVE);
    assert_int_equal(after_end(ESK_CHANNEL_REFUSED), ESK_NODE_DEAD);
    assert_int_equal(heartbeat_from(5, "two:1")->last.type, ESKI_FRAME_REFUSAL);
}

static void a_late_ack_raises_the_silence_limit_for_a_while(void **) {
    after_ms(1000);
    after_ack(5, 0);
    assert_int_equal(after_ms(3900), ESK_NODE_ALIVE);
    for (unsigned ms = 0; ms < 20000; ms += ESK_HEARTBEAT_MS) {
        eski_liveness_on_heartbeat(world.cluster, 2, false);
        after_ack(5, 0);
        after_ms(ESK_HEARTBEAT_MS);
    }
    assert_int_equal(after_ms(1500), ESK_NODE_DEAD);
}

static void a_late_local_timer_raises_the_silence_limit_up_to_a_bound(void **) {
    world.now_ns = 60000 * ESK_NS_PER_MS;
    assert_int_equal(after_ms(ESK_SILENCE_MS_MAX - ESK_HEARTBEAT_MS), ESK_NODE_ALIVE);
    assert_int_equal(after_ms(2 * ESK_HEARTBEAT_MS), ESK_NODE_DEAD);
}

static bool is_absent_after_ms(unsigned ms) {
    after_ms(ms);
    return esk_transport_status(world.transport, 2).is_absent;
}

static void only_time_with_a_majority_makes_a_dead_node_absent(void **) {
    assert_false(is_absent_after_ms(2 * ESK_ABSENCE_MS));
    world.has_majority = true;
    assert_false(is_absent_after_ms(ESK_ABSENCE_MS));
    assert_true(is_absent_after_ms(ESK_HEARTBEAT_MS));
    world.has_majority = false;
    assert_false(is_absent_after_ms(ESK_HEARTBEAT_MS));
}

/* Runs one heartbeat interval, in which node 2 responds unless a frame has exceeded the MTU. */
static struct esk_node_status after_beat(size_t mtu) {
    world.now_ns += ESK_HEARTBEAT_MS * ESK_NS_PER_MS;
    eski_liveness_on_heartbeat(world.cluster, 2, false);
    after_ms(ESK_HEARTBEAT_MS);
    if (world.heartbeats->largest <= mtu && !world.heartbeats->is_closed) {
        after_ack(5, 0);
    }
    return esk_transport_status(world.transport, 2);
}

static unsigned probation_ms_after_a_stall(void) {
    unsigned ms = ESK_HEARTBEAT_MS;
    after_ack(5, 2000);
    after_ack(5, 0);
    for (; after_beat(SIZE_MAX).is_on_probation; ms += ESK_HEARTBEAT_MS) {
        assert_true(ms < 100000);
    }
    return ms;
}

static void probation_grows_with_faults_and_shrinks_without(void **) {
    for (unsigned fault = 0; fault < 8; fault++) {
        assert_int_equal(probation_ms_after_a_stall(), fault < 5 ? 1000u << fault : 32000);
    }
    for (unsigned ms = 0; ms < 120000; ms += ESK_HEARTBEAT_MS) {
        after_beat(SIZE_MAX);
    }
    assert_int_equal(probation_ms_after_a_stall(), 8000);
}

static void send_unanswered_message(size_t mtu) {
    for (unsigned beat = 0; beat < 40; beat++) {
        after_beat(mtu);
        assert_true(beat != 5 || can_send());
    }
}

static void a_link_that_drops_large_packets_is_dead_until_they_pass(void **) {
    send_unanswered_message(9000);
    for (unsigned beat = 0; beat < 100; beat++) {
        assert_true(after_beat(9000).drops_large_packets);
        assert_int_equal(verdict(), ESK_NODE_DEAD);
    }
    assert_int_equal(after_beat(SIZE_MAX).liveness, ESK_NODE_ALIVE);
}

static void a_busy_data_channel_is_measured_and_kept(void **) {
    send_unanswered_message(SIZE_MAX);
    bring(world.data, (struct eski_node_frame){.type = ESKI_FRAME_PONG});
    assert_int_equal(esk_cluster_data_delay_ms(world.cluster, 2), 3400);
    assert_int_equal(world.disconnections, 0);
}

/* Loses every nth heartbeat, or none if nth is 0, and returns the link's delay. */
static uint32_t delay_ms_after_losses(unsigned beats, unsigned nth) {
    for (unsigned beat = 1; beat <= beats; beat++) {
        world.heartbeats->retransmissions += nth != 0 && beat % nth == 0;
        after_beat(SIZE_MAX);
    }
    return esk_cluster_data_delay_ms(world.cluster, 2);
}

static void only_heavy_and_lasting_packet_loss_makes_a_link_slow(void **) {
    assert_in_range(delay_ms_after_losses(1000, 100), 1, 500);
    world.heartbeats->retransmissions += 50; /* One outage. */
    assert_in_range(delay_ms_after_losses(1, 0), 1, 500);
    assert_int_equal(delay_ms_after_losses(1000, 0), 0);
    assert_true(delay_ms_after_losses(50, 5) > 1000);
    assert_true(delay_ms_after_losses(1000, 2) > 1000);
    assert_true(delay_ms_after_losses(100, 0) > 1000);
    assert_true(delay_ms_after_losses(30, 0) < 1000);
}

static void the_mtu_is_not_blamed_on_a_link_that_loses_small_packets(void **) {
    delay_ms_after_losses(100, 5);
    send_unanswered_message(9000);
    assert_false(after_beat(9000).drops_large_packets);
    assert_int_equal(verdict(), ESK_NODE_DEAD);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(probation_grows_with_faults_and_shrinks_without, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_link_that_drops_large_packets_is_dead_until_they_pass,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_busy_data_channel_is_measured_and_kept, setup, teardown),
        cmocka_unit_test_setup_teardown(only_heavy_and_lasting_packet_loss_makes_a_link_slow, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_mtu_is_not_blamed_on_a_link_that_loses_small_packets,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(silence_takes_one_and_a_half_seconds, setup, teardown),
        cmocka_unit_test_setup_teardown(a_closed_channel_and_a_refusal_take_no_time, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_refusal_is_no_exit_while_the_nodes_heartbeats_arrive,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(an_old_write_stalls_a_node, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_start_gets_a_new_channel, setup, teardown),
        cmocka_unit_test_setup_teardown(of_two_channels_the_one_that_was_opened_later_counts, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_node_that_sends_acks_but_no_heartbeats_is_dead, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(only_time_with_a_majority_makes_a_dead_node_absent, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_late_ack_raises_the_silence_limit_for_a_while, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_late_local_timer_raises_the_silence_limit_up_to_a_bound,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            a_second_run_is_refused_if_the_first_answers_on_a_new_channel, setup, teardown),
        cmocka_unit_test_setup_teardown(a_restart_at_the_same_address_is_admitted_after_its_ack,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_address_is_admitted_once_the_old_run_is_dead, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_node_of_a_release_before_the_previous_one_is_refused,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_full_queue_refuses, setup, teardown),
        cmocka_unit_test_setup_teardown(only_members_of_this_cluster_are_heard, setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
