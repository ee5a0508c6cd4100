/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the resolver with a fake lookup: "slow" resolves when the test allows it, "missing" never,
 * and any other name at once. */
#include "server/connection/resolver.h"

#include "server/connection/endpoint.h"

#include <sched.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <string.h>

#include <cmocka.h>

static sem_t may_answer;
static atomic_uint slow_lookups, lookups_ended;
static atomic_bool is_server_down;

static enum esk_err look_up(const char *address, struct addrinfo **found, struct esk_error *error) {
    if (strcmp(address, "slow:1") == 0) {
        slow_lookups++;
        sem_wait(&may_answer);
    }
    enum esk_err err = is_server_down || strcmp(address, "missing:1") == 0
                           ? ESK_ERR_INVALID
                           : esk_endpoint_look_up("127.0.0.1:1", found, error);
    lookups_ended++;
    return err;
}

static size_t await_count(struct esk_resolver *resolver, const char *address, uint64_t lookup_id) {
    struct esk_host_addresses found;
    while (!esk_resolver_poll(resolver, address, &lookup_id, false, &found)) {
        sched_yield();
    }
    return found.count;
}

static void a_slow_name_has_one_lookup_and_delays_no_other(void **) {
    struct esk_resolver *resolver = esk_resolver_create(look_up);
    struct esk_host_addresses found;
    uint64_t lookup_ids[20] = {0};
    for (size_t i = 1; i < 20; i++) {
        assert_false(esk_resolver_poll(resolver, "slow:1", &lookup_ids[i], true, &found));
    }
    assert_true(esk_resolver_poll(resolver, "[::1]:9", &lookup_ids[0], false, &found));
    assert_int_equal(found.items[0].any.sa_family, AF_INET6);
    assert_int_equal(await_count(resolver, "quick:1", 0), 1);
    assert_int_equal(await_count(resolver, "missing:1", 0), 0);
    sem_post(&may_answer);
    assert_int_equal(await_count(resolver, "slow:1", lookup_ids[19]), 1);
    assert_int_equal(slow_lookups, 1);
    esk_resolver_release(resolver);
}

static void earlier_addresses_serve_while_lookups_are_slow_or_fail(void **) {
    struct esk_resolver *resolver = esk_resolver_create(look_up);
    struct esk_host_addresses found;
    uint64_t lookup_id = 0;
    sem_post(&may_answer);
    assert_int_equal(await_count(resolver, "slow:1", 0), 1);
    assert_false(esk_resolver_poll(resolver, "slow:1", &lookup_id, false, &found));
    assert_true(esk_resolver_poll(resolver, "slow:1", &lookup_id, true, &found));
    assert_int_equal(found.count, 1);
    is_server_down = true;
    sem_post(&may_answer);
    assert_int_equal(await_count(resolver, "slow:1", lookup_id), 1);
    esk_resolver_release(resolver);
}

static void a_release_does_not_wait_for_a_lookup(void **) {
    struct esk_resolver *resolver = esk_resolver_create(look_up);
    struct esk_host_addresses found;
    uint64_t lookup_id = 0;
    unsigned ended = lookups_ended;
    is_server_down = true;
    assert_false(esk_resolver_poll(resolver, "slow:1", &lookup_id, true, &found));
    esk_resolver_release(resolver);
    assert_int_equal(lookups_ended, ended);
    sem_post(&may_answer);
    while (lookups_ended == ended) {
        sched_yield();
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_slow_name_has_one_lookup_and_delays_no_other),
        cmocka_unit_test(earlier_addresses_serve_while_lookups_are_slow_or_fail),
        cmocka_unit_test(a_release_does_not_wait_for_a_lookup),
    };
    sem_init(&may_answer, 0, 0);
    return cmocka_run_group_tests_name("server.resolver", tests, nullptr, nullptr);
}
