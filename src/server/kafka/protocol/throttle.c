/* SPDX-License-Identifier: Apache-2.0 */
/* Mutes the connections of clients that exceed a quota (KIP-219).
 *
 * A client's request timeout runs from the moment that its socket takes the request. Linux grows a
 * receive buffer to megabytes, where requests of a muted producer would wait until the client sends
 * them again. Under a produce quota, the buffer therefore has Kafka's fixed size, and the backlog
 * stays with the client. */
#include "server/kafka/protocol/server_private.h"

#include "base/time_units.h"
#include "server/connection/receive_buffer.h"

#define RECEIVE_BUFFER_BYTES 102400 /* Kafka's default for socket.receive.buffer.bytes. */
/* A frame's client id follows its size, the API's number, the version and the correlation id. */
#define CLIENT_ID_POSITION 12

static void on_throttle_over(struct esk_timer *timer) {
    struct eski_kafka_client *client = ESK_CONTAINER(timer, struct eski_kafka_client, throttle);
    client->is_throttled = false;
    eski_kafka_client_wake(client);
}

void eski_kafka_throttle_init(struct eski_kafka_client *client) {
    client->throttle.run = on_throttle_over;
}

void eski_kafka_throttle_fit_buffer(struct eski_kafka_client *client, struct esk_slice start) {
    const size_t text_position = CLIENT_ID_POSITION + sizeof(int16_t);
    if (start.size < text_position) {
        return;
    }
    int16_t length = (int16_t)esk_load_u16(start.data + CLIENT_ID_POSITION);
    struct esk_slice id = esk_slice(start.data + text_position, length > 0 ? (size_t)length : 0);
    if (start.size < text_position + id.size) {
        return; /* The next frame decides. */
    }
    bool has_quota = esk_client_quota_rate(client->shard->broker, &client->session.caller, id,
                                           ESK_QUOTA_PRODUCE) != 0;
    if (has_quota != client->has_small_buffer) {
        client->has_small_buffer = has_quota;
        esk_connection_fix_receive_buffer(client->session.connection,
                                          has_quota ? RECEIVE_BUFFER_BYTES : 0);
    }
}

static int32_t mute(struct esk_kafka_call *call, enum esk_quota quota, uint32_t delay_ms) {
    struct eski_kafka_client *client = eski_kafka_request_of(call)->client;
    struct esk_loop *loop = client->shard->loop;
    if (delay_ms > 0) {
        eski_kafka_count_throttle(call, quota, delay_ms);
        client->is_throttled = true;
        esk_timer_start(loop, &client->throttle,
                        esk_loop_now_ns(loop) + (uint64_t)delay_ms * ESK_NS_PER_MS);
    }
    return (int32_t)delay_ms;
}

int32_t esk_kafka_throttle_produce(struct esk_kafka_call *call, uint64_t bytes) {
    return mute(call, ESK_QUOTA_PRODUCE,
                esk_client_quota_produce(call->broker, call->caller, call->client_id, bytes));
}

bool esk_kafka_reserve_fetch(struct esk_kafka_call *call, int32_t *throttle_ms) {
    struct esk_fetch_throttle *fetches = &eski_kafka_request_of(call)->client->fetches;
    *throttle_ms = 0;
    if (esk_caller_is_revoked(call->caller)) {
        return false;
    }
    *throttle_ms =
        mute(call, ESK_QUOTA_CONSUME,
             esk_client_quota_reserve(call->broker, call->caller, call->client_id, fetches));
    return *throttle_ms == 0;
}

bool esk_kafka_settle_fetch(struct esk_kafka_call *call, struct esk_fetch_yield yield,
                            int32_t *throttle_ms) {
    struct esk_fetch_throttle *fetches = &eski_kafka_request_of(call)->client->fetches;
    /* Expiry ends a ShareFetch's wait at once, so its records were acquired in time. */
    bool is_late = !yield.is_acquired && esk_caller_is_revoked(call->caller);
    uint32_t delay_ms;
    yield.bytes = is_late ? 0 : yield.bytes;
    bool is_charged = esk_client_quota_settle(call->broker, call->caller, call->client_id, fetches,
                                              yield, &delay_ms);
    *throttle_ms = mute(call, ESK_QUOTA_CONSUME, delay_ms);
    return is_charged && !is_late;
}
