/* SPDX-License-Identifier: Apache-2.0 */
/* Tests two networks on loopback, in one loop: one dials and sends, and the other echoes. */
#include "server/peers/peers.h"

#include "runtime/loop.h"
#include "runtime/platform.h"
#include "security/cluster_key/keys.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define OLD "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define NEW "FF0102030405060708090A0B0C0D0E0F101112131415161718191A1B1C1D1E1F"
#define ECHOED (-1)

static const uint32_t sizes[] = {0, 1,     4096, 4097, 3,    16384, 9 << 20,
                                 5, 70000, 4000, 4000, 4000, 4000,  4000};
#define FRAMES countof(sizes)

static struct trial {
    struct esk_platform *platform;
    struct esk_loop *loop;
    struct esk_network *networks[2];
    /* The dialling network's port 1, and the other network's ports 0 and 1. */
    struct esk_port ports[3];
    struct esk_block *bytes;
    const char *address;
    size_t echoes, closed;
    int outcome;
} trial;

static void conclude(int outcome) {
    trial.outcome = outcome;
    for (size_t i = 0; i < 3; i++) {
        trial.networks[i > 0]->ops->port_close(trial.networks[i > 0], &trial.ports[i]);
    }
}

static void received(struct esk_port *port, struct esk_peer_channel *channel,
                     struct esk_slice frame) {
    assert_int_equal(port->index, 1);
    if (port != &trial.ports[0]) {
        trial.networks[1]->ops->send(channel, &(struct esk_frame){.heads = {frame}});
        return;
    }
    assert_true(
        esk_slice_equal(frame, esk_slice(trial.bytes->data + trial.echoes, sizes[trial.echoes])));
    if (++trial.echoes == FRAMES) {
        assert_int_equal(trial.networks[0]->ops->queued_bytes(channel), 0);
        conclude(ECHOED);
    }
}

static void ended(struct esk_port *port, struct esk_peer_channel *, enum esk_channel_end why,
                  const char *detail) {
    assert_non_null(detail);
    if (port == &trial.ports[0]) {
        conclude((int)why);
    }
}

static void closed(struct esk_port *) {
    if (++trial.closed == 3) {
        esk_loop_stop(trial.loop);
    }
}

static void dial(struct esk_mail *) {
    const struct esk_network_ops *ops = trial.networks[0]->ops;
    for (uint32_t i = 0; i < 3; i++) {
        trial.ports[i] = (struct esk_port){i != 1, received, ended, closed, 0};
        ops->port_open(trial.networks[i > 0], &trial.ports[i]);
    }
    struct esk_peer_channel *channel =
        ops->connect(trial.networks[0], &trial.ports[0], trial.address);
    for (uint32_t i = 0; i < FRAMES; i++) {
        const struct esk_frame_part part = {trial.bytes, i, sizes[i]};
        ops->send(channel, &(struct esk_frame){.parts = &part, .part_count = 1});
    }
}

static struct esk_network *network_with(const char *keys) {
    char path[] = "/tmp/esker-peers-XXXXXX";
    int fd = mkstemp(path);
    assert_int_equal(write(fd, keys, strlen(keys)), strlen(keys));
    close(fd);
    struct esk_loop *loops[] = {trial.loop, trial.loop};
    const struct esk_peers_options options = {trial.platform, loops, 2, "127.0.0.1:0", path};
    struct esk_network *network = nullptr;
    assert_int_equal(esk_peers_create(&options, &network, nullptr), ESK_OK);
    unlink(path);
    return network;
}

static int outcome_of(const char *dialler_keys, const char *other_keys, const char *address) {
    trial = (struct trial){.platform = esk_runtime_platform_create(),
                           .loop = esk_loop_create("test"),
                           .bytes = esk_block_create(10 << 20)};
    for (uint32_t i = 0; i < 10 << 20; i++) {
        trial.bytes->data[i] = (uint8_t)(i % 251);
    }
    trial.networks[0] = network_with(dialler_keys);
    trial.networks[1] = network_with(other_keys);
    trial.address = address != nullptr ? address : esk_peers_address(trial.networks[1]);
    struct esk_mail first = {.run = dial};
    esk_post(&trial.loop->executor, &first);
    esk_loop_run(trial.loop);
    esk_peers_destroy(trial.networks[0]);
    esk_peers_destroy(trial.networks[1]);
    esk_block_release(trial.bytes);
    esk_loop_destroy(trial.loop);
    esk_runtime_platform_destroy(trial.platform);
    return trial.outcome;
}

static void frames_come_whole_and_in_order_under_either_key(void **) {
    assert_int_equal(outcome_of(OLD, OLD "\n" NEW, nullptr), ECHOED);
    assert_int_equal(
        outcome_of(NEW "\n", "\xef\xbb\xbf# two\r\n " OLD "\t\r\n\r" NEW "\r", nullptr), ECHOED);
}

static void a_channel_that_does_not_open_says_why(void **) {
    assert_int_equal(outcome_of(NEW, OLD, nullptr), ESK_CHANNEL_DENIED);
    assert_int_equal(outcome_of(OLD, OLD, "127.0.0.1:0"), ESK_CHANNEL_REFUSED);
    assert_int_equal(outcome_of(OLD, OLD, "no port"), ESK_CHANNEL_BROKEN);
}

static void a_bad_key_file_is_named_by_its_line(void **) {
    static const char *const cases[][2] = {
        {"\n# none\n", "no key"},
        {OLD "\r\n\r\n" OLD "0", "line 3: a key is"},
        {"g00102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f", "line 1: a key is"},
        {OLD "\n" NEW "\n" OLD, "line 3: there may be two"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct esk_cluster_keys keys;
        struct esk_error error = {0};
        assert_int_equal(esk_cluster_keys_parse(esk_slice_text(cases[i][0]), &keys, &error),
                         ESK_ERR_INVALID);
        assert_non_null(strstr(error.text, cases[i][1]));
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_come_whole_and_in_order_under_either_key),
        cmocka_unit_test(a_channel_that_does_not_open_says_why),
        cmocka_unit_test(a_bad_key_file_is_named_by_its_line),
    };
    return cmocka_run_group_tests_name("server.peers", tests, nullptr, nullptr);
}
