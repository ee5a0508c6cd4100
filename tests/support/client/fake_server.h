/* SPDX-License-Identifier: Apache-2.0 */
/* A fake broker for tests: a thread that accepts one connection at a time and passes each to a
 * function of the test. */
#pragma once

#include "base/memory.h"
#include "wire/es01/consume.h"
#include <esker/client.h>

#include <pthread.h>

struct fake_broker;
/* Serves one connection, on the fake broker's thread. `number` counts connections from 0. The
 * connection is closed afterwards. */
typedef void fake_serve(struct fake_broker *broker, int fd, unsigned number);

struct fake_broker {
    int listener;
    pthread_t thread;
    fake_serve *serve;
    void *context;
    char address[32]; /* for options.address */
};

/* Starts the fake broker. If `serve` is nullptr, the kernel completes connections but they are
 * never accepted. */
void fake_broker_start(struct fake_broker *broker, fake_serve *serve, void *context);
void fake_broker_stop(struct fake_broker *broker);

/* Read or write exactly `size` bytes. Both return false if the connection has ended. */
bool fake_read(int fd, void *memory, size_t size);
bool fake_write(int fd, const void *bytes, size_t size);

/* Reads the client's hello and accepts it with the given features. */
bool fake_welcome(int fd, uint32_t features);

/* Reads the next frame into `frame` unchanged and parses its header into `head`. */
bool fake_frame(int fd, struct esk_es01_frame *head, struct esk_buffer *frame);
static inline struct esk_slice fake_payload(const struct esk_buffer *frame) {
    return esk_slice(frame->data + ESK_ES01_FRAME_HEAD_BYTES,
                     frame->size - ESK_ES01_FRAME_HEAD_BYTES);
}

bool fake_answer(int fd, uint32_t request_id, enum esk_es01_opcode opcode,
                 struct esk_slice payload);
bool fake_error(int fd, uint32_t request_id, const char *text);

/* Sends a successful response. Produced records get offsets 0, 1, ... in partition 0. A consume
 * gets one record ("k", "value") at the requested offset. A ping is echoed. */
bool fake_answer_well(int fd, const struct esk_es01_frame *head, const struct esk_buffer *frame);

/* fake_serve_each completes the handshake, then passes each frame to `take` until `take` returns
 * false or the connection ends. */
typedef bool fake_take(struct fake_broker *broker, int fd, const struct esk_es01_frame *head,
                       const struct esk_buffer *frame);
void fake_serve_each(struct fake_broker *broker, int fd, fake_take *take);
fake_serve fake_serve_well; /* Responds to every frame with fake_answer_well. */

/* Returns client options for the fake broker, with short backoffs. */
struct esk_client_options fake_options(const struct fake_broker *broker);
