/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that streams are reassembled from late, duplicated or arbitrarily split TCP segments, and
 * that responses are paired with their requests. */
#include "atlas/capture.h"
#include "atlas/smallest.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define SYN 2
#define ACK 16

struct seen {
    char text[2048];
    unsigned problems;
};

static void on_message(void *context, const struct esk_atlas_input *input) {
    struct seen *seen = context;
    char title[80];
    struct esk_atlas_problem problem;
    assert_true(esk_atlas_walk(input, nullptr, &problem));
    esk_atlas_input_title(input, title, sizeof(title));
    strcat(strcat(seen->text, title), "; ");
}

static void on_note(void *context, const char *text, bool problem) {
    struct seen *seen = context;
    seen->problems += problem;
    if (problem)
        strcat(strcat(seen->text, text), "; ");
}

static void put_packet(struct esk_buffer *file, bool from_client, uint32_t sequence, uint8_t flags,
                       struct esk_slice payload) {
    uint8_t head[16 + 14 + 20 + 20] = {0};
    uint8_t *ethernet = head + 16;
    uint8_t *ip = ethernet + 14;
    uint8_t *tcp = ip + 20;
    uint32_t size = (uint32_t)(54 + payload.size);
    esk_store_u32(head + 8, size); /* The capture is big-endian. */
    esk_store_u32(head + 12, size);
    esk_store_u16(ethernet + 12, 0x0800);
    ip[0] = 0x45;
    esk_store_u16(ip + 2, (uint16_t)(40 + payload.size));
    ip[9] = 6;
    esk_store_u32(ip + (from_client ? 12 : 16), 0x0a000001);
    esk_store_u32(ip + (from_client ? 16 : 12), 0x0a000002);
    esk_store_u16(tcp + (from_client ? 0 : 2), 40000);
    esk_store_u16(tcp + (from_client ? 2 : 0), 9092);
    esk_store_u32(tcp + 4, sequence);
    tcp[12] = 5 << 4;
    tcp[13] = flags;
    esk_buffer_append(file, head, sizeof(head));
    esk_buffer_append(file, payload.data, payload.size);
}

static void put_file_head(struct esk_buffer *file) {
    uint8_t head[24] = {0xa1, 0xb2, 0xc3, 0xd4, 0, 2, 0, 4};
    head[23] = 1; /* Ethernet */
    esk_buffer_append(file, head, sizeof(head));
}

/* Builds two requests and their responses, with the responses in reverse order. */
static void make_streams(struct esk_buffer *client, struct esk_buffer *server) {
    const struct esk_kafka_message *messages[] = {
        esk_kafka_api_find("ApiVersions", ESK_KAFKA_REQUEST, false),
        esk_kafka_api_find("Fetch", ESK_KAFKA_REQUEST, false),
        esk_kafka_api_find("Fetch", ESK_KAFKA_RESPONSE, false),
        esk_kafka_api_find("ApiVersions", ESK_KAFKA_RESPONSE, false)};
    for (unsigned i = 0; i < 4; i++) {
        struct esk_buffer *stream = i < 2 ? client : server;
        size_t start = stream->size;
        bool fetch = i == 1 || i == 2;
        esk_atlas_smallest(messages[i], fetch ? 16 : 4, stream);
        esk_store_u32(stream->data + start + (i < 2 ? 8 : 4), fetch ? 8 : 7);
    }
}

static struct seen walk(const struct esk_buffer *file) {
    struct seen seen = {.problems = 0};
    struct esk_capture_visitor visitor = {.context = &seen, .message = on_message, .note = on_note};
    assert_true(esk_capture_is(esk_buffer_slice(file)));
    esk_capture_walk(esk_buffer_slice(file), &visitor);
    return seen;
}

static const char expected[] = "ApiVersions request v4; ApiVersions response v4; "
                               "Fetch request v16; Fetch response v16; ";

static void segments_are_put_in_order_and_responses_find_their_requests(void **) {
    struct esk_buffer client;
    struct esk_buffer server;
    struct esk_buffer file;
    esk_buffer_init(&client);
    esk_buffer_init(&server);
    esk_buffer_init(&file);
    make_streams(&client, &server);
    uint32_t a = 0xfffffff0; /* sequence numbers that wrap */
    for (unsigned with_syn = 0; with_syn < 2; with_syn++) {
        for (size_t cut = 1; cut < client.size; cut += 3) {
            file.size = 0;
            put_file_head(&file);
            if (with_syn)
                put_packet(&file, true, a - 1, SYN, esk_slice(nullptr, 0));
            else
                put_packet(&file, true, a, ACK, esk_slice(client.data, 1));
            put_packet(&file, false, 77, ACK, esk_slice(server.data, 9));
            put_packet(&file, true, a + (uint32_t)cut, ACK,
                       esk_slice(client.data + cut, client.size - cut)); /* out of order */
            put_packet(&file, true, a, ACK, esk_slice(client.data, cut));
            put_packet(&file, true, a, ACK, esk_slice(client.data, cut)); /* retransmitted */
            put_packet(&file, false, 77 + 5, ACK,
                       esk_slice(server.data + 5, server.size - 5)); /* overlapping */
            struct seen seen = walk(&file);
            assert_string_equal(seen.text, expected);
            assert_int_equal(seen.problems, 0);
        }
    }
    esk_buffer_fini(&client);
    esk_buffer_fini(&server);
    esk_buffer_fini(&file);
}

static void missing_bytes_are_reported(void **) {
    struct esk_buffer client;
    struct esk_buffer server;
    struct esk_buffer file;
    esk_buffer_init(&client);
    esk_buffer_init(&server);
    esk_buffer_init(&file);
    make_streams(&client, &server);
    put_file_head(&file);
    put_packet(&file, true, 99, SYN, esk_slice(nullptr, 0));
    put_packet(&file, true, 100, ACK, esk_slice(client.data, 40));
    put_packet(&file, true, 150, ACK, esk_slice(client.data + 50, client.size - 50));
    put_packet(&file, false, 500, ACK, esk_buffer_slice(&server));
    struct seen seen = walk(&file);
    assert_int_equal(seen.problems, 1);
    assert_non_null(strstr(seen.text,
                           "ApiVersions request v4; ApiVersions response v4; Fetch request "
                           "v16, correlation id 8: only "));
    assert_non_null(strstr(seen.text, " bytes were captured; Fetch response v16; "));
    esk_buffer_append(&file, "\0\0\0", 3);
    seen = walk(&file);
    assert_non_null(strstr(seen.text, "the capture ends inside a packet header"));
    esk_buffer_fini(&client);
    esk_buffer_fini(&server);
    esk_buffer_fini(&file);
}

/* --- Tests of connections that were captured incompletely --- */

#define REQUEST_BYTES 14
#define RESPONSE_BYTES 20

/* These append an ApiVersions v0 request or response with the given correlation id. */
static void put_request(struct esk_buffer *out, uint32_t id) {
    static const uint8_t bytes[REQUEST_BYTES] = {0, 0, 0, 10, 0, 18};
    esk_buffer_append(out, bytes, sizeof(bytes));
    esk_store_u32(out->data + out->size - 6, id);
}

static void put_response(struct esk_buffer *out, uint32_t id) {
    static const uint8_t bytes[RESPONSE_BYTES] = {0, 0, 0, 16, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1};
    esk_buffer_append(out, bytes, sizeof(bytes));
    esk_store_u32(out->data + out->size - 16, id);
}

struct talk {
    struct esk_buffer file;
    struct esk_buffer bytes;
    uint32_t client; /* The next TCP sequence number of each side. */
    uint32_t server;
};

static void begin_talk(struct talk *talk) {
    esk_buffer_init(&talk->file);
    esk_buffer_init(&talk->bytes);
    put_file_head(&talk->file);
    talk->client = 1000;
    talk->server = 5000;
}

static void syn(struct talk *talk, uint32_t client, uint32_t server) {
    put_packet(&talk->file, true, client, SYN, esk_slice(nullptr, 0));
    put_packet(&talk->file, false, server, SYN | ACK, esk_slice(nullptr, 0));
    talk->client = client + 1;
    talk->server = server + 1;
}

/* Sends `count` requests or responses, with correlation ids from `first`, in one packet. A lost
 * packet is left out of the file. */
static void say(struct talk *talk, bool client, uint32_t first, uint32_t count, bool lost) {
    uint32_t *sequence = client ? &talk->client : &talk->server;
    talk->bytes.size = 0;
    for (uint32_t i = 0; i < count; i++)
        client ? put_request(&talk->bytes, first + i) : put_response(&talk->bytes, first + i);
    if (!lost)
        put_packet(&talk->file, client, *sequence, ACK, esk_buffer_slice(&talk->bytes));
    *sequence += (uint32_t)talk->bytes.size;
}

static void ask(struct talk *talk, uint32_t id) {
    say(talk, true, id, 1, false);
    say(talk, false, id, 1, false);
}

static void expect_talk(struct talk *talk, const char *text) {
    struct seen seen = walk(&talk->file);
    assert_string_equal(seen.text, text);
    esk_buffer_fini(&talk->file);
    esk_buffer_fini(&talk->bytes);
}

#define PAIR "ApiVersions request v0; ApiVersions response v0; "

static void a_reused_port_is_another_connection(void **) {
    struct talk talk;
    begin_talk(&talk);
    syn(&talk, 900000, 700000);
    put_packet(&talk.file, true, 900000, SYN, esk_slice(nullptr, 0)); /* a retransmitted SYN */
    ask(&talk, 1);
    syn(&talk, 1000, 2000);
    ask(&talk, 2);
    syn(&talk, 5000000, 2000);
    ask(&talk, 3);
    expect_talk(&talk, PAIR PAIR PAIR);
    begin_talk(&talk); /* The second connection has no SYN and starts after the first has closed. */
    syn(&talk, 1000, 2000);
    ask(&talk, 1);
    put_packet(&talk.file, true, talk.client, 1 | ACK, esk_slice(nullptr, 0));
    put_packet(&talk.file, false, talk.server, 1 | ACK, esk_slice(nullptr, 0));
    talk.client += 70000;
    talk.server = 0x80000000;
    ask(&talk, 2);
    expect_talk(&talk, PAIR PAIR);
}

static void a_capture_may_begin_anywhere(void **) {
    struct talk talk;
    begin_talk(&talk); /* The capture begins inside a request. */
    put_packet(&talk.file, true, talk.client, ACK, esk_slice("xxxxxxxxxxxxxxxxxxxx", 20));
    talk.client += 20;
    ask(&talk, 1);
    ask(&talk, 2);
    expect_talk(&talk,
                "client's stream: the capture begins inside a message, of which 20 bytes are "
                "passed over; " PAIR PAIR);
    /* The capture begins with a keep-alive of 0 or 1 bytes. */
    for (size_t size = 0; size < 2; size++) {
        begin_talk(&talk);
        put_packet(&talk.file, true, talk.client - 1, ACK, esk_slice("", size));
        put_packet(&talk.file, false, talk.server - 1, ACK, esk_slice("", size));
        ask(&talk, 1);
        put_packet(&talk.file, true, talk.client - 1, ACK, esk_slice("z", size));
        ask(&talk, 2);
        expect_talk(&talk, PAIR PAIR);
    }
    begin_talk(&talk); /* The capture begins with a response. */
    say(&talk, false, 7, 1, false);
    ask(&talk, 8);
    expect_talk(&talk, "a response with correlation id 7 to no captured request; " PAIR);
}

static void responses_are_not_mistaken_for_requests(void **) {
    struct talk talk;
    begin_talk(&talk);
    for (uint32_t id = 0; id < 3; id++)
        say(&talk, false, id, 1, false);
    expect_talk(&talk, "a response with correlation id 0 to no captured request; "
                       "a response with correlation id 1 to no captured request; "
                       "a response with correlation id 2 to no captured request; ");
}

static void decoding_resumes_after_a_lost_packet(void **) {
    struct talk talk;
    begin_talk(&talk);
    syn(&talk, 1000, 2000);
    ask(&talk, 1);
    say(&talk, true, 2, 1, false);
    say(&talk, false, 2, 1, true);
    ask(&talk, 3);
    say(&talk, true, 4, 1, true);
    say(&talk, false, 4, 1, false);
    ask(&talk, 5);
    expect_talk(&talk,
                PAIR "server's stream: 20 bytes from byte 20 on were not "
                     "captured; ApiVersions request v0; " PAIR
                     "client's stream: 14 bytes from byte 42 on were not "
                     "captured; a response with correlation id 4 to no captured request; " PAIR);
    begin_talk(&talk); /* Part of a larger request is lost, but its size is known. */
    syn(&talk, 1000, 2000);
    talk.bytes.size = 0;
    esk_atlas_smallest(esk_kafka_api_find("Produce", ESK_KAFKA_REQUEST, false), 9, &talk.bytes);
    size_t size = talk.bytes.size;
    put_packet(&talk.file, true, talk.client, ACK, esk_slice(talk.bytes.data, 30));
    put_packet(&talk.file, true, talk.client + 40, ACK, esk_slice(talk.bytes.data + 40, size - 40));
    talk.client += (uint32_t)size;
    ask(&talk, 6);
    expect_talk(
        &talk,
        "Produce request v9, correlation id 0: only 30 of its 94 bytes were captured; " PAIR);
    begin_talk(&talk); /* The capture kept only the first bytes of each packet. */
    syn(&talk, 1000, 2000);
    for (uint32_t id = 0; id < 2; id++) {
        talk.bytes.size = 0;
        put_request(&talk.bytes, id);
        put_packet(&talk.file, true, talk.client, ACK, esk_slice(talk.bytes.data, 13));
        talk.client += REQUEST_BYTES;
        talk.bytes.size = 0;
        put_response(&talk.bytes, id);
        put_packet(&talk.file, false, talk.server, ACK, esk_slice(talk.bytes.data, 13));
        talk.server += RESPONSE_BYTES;
    }
    ask(&talk, 2);
    expect_talk(
        &talk,
        "ApiVersions request v0, correlation id 0: only 13 of its 14 bytes were captured; "
        "ApiVersions response v0, correlation id 0: only 13 of its 20 bytes were captured; "
        "ApiVersions request v0, correlation id 1: only 13 of its 14 bytes were captured; "
        "ApiVersions response v0, correlation id 1: only 13 of its 20 bytes were captured; " PAIR);
}

static void count_message(void *context, const struct esk_atlas_input *) {
    ++*(unsigned *)context;
}

static void count_note(void *context, const char *, bool problem) {
    *(unsigned *)context += problem ? 1000000 : 0;
}

/* Checks that an unmatched response at the start does not make pairing quadratic. */
static void an_unmatched_response_keeps_pairing_linear(void **) {
    struct talk talk;
    unsigned count = 0;
    begin_talk(&talk);
    say(&talk, false, 2000000000, 1, false);
    for (uint32_t id = 0; id < 300000; id += 1000) {
        say(&talk, true, id, 1000, false);
        say(&talk, false, id, 1000, false);
    }
    struct esk_capture_visitor visitor = {
        .context = &count, .message = count_message, .note = count_note};
    esk_capture_walk(esk_buffer_slice(&talk.file), &visitor);
    assert_int_equal(count, 600000 + 1000000);
    esk_buffer_fini(&talk.file);
    esk_buffer_fini(&talk.bytes);
}

/* --- exceptions to Kafka's usual framing --- */

static void say_bytes(struct talk *talk, bool client, const char *bytes, size_t size) {
    uint32_t *sequence = client ? &talk->client : &talk->server;
    put_packet(&talk->file, client, *sequence, ACK, esk_slice(bytes, size));
    *sequence += (uint32_t)size;
}

#define SAY(talk, client, text) say_bytes(talk, client, text, sizeof(text) - 1)

static void versions_that_a_server_lacks_are_answered_in_the_oldest(void **) {
    struct talk talk;
    begin_talk(&talk);
    syn(&talk, 1000, 2000);
    SAY(&talk, true, "\0\0\0\x0e\0\x12\0\x04\0\0\0\x05\0\0\0\1\1\0");
    SAY(&talk, false, "\0\0\0\x10\0\0\0\x05\0\x23\0\0\0\1\0\x12\0\0\0\3");
    SAY(&talk, true, "\0\0\0\x0e\0\x12\0\x63\0\0\0\x06\0\0\0\1\1\0"); /* version 99 */
    SAY(&talk, false, "\0\0\0\x0a\0\0\0\x06\0\x23\0\0\0\0");
    expect_talk(&talk, "ApiVersions request v4; ApiVersions response v0; a request of unknown API "
                       "key 18, version 99, correlation id 6; ApiVersions response v0; ");
}

static void note_all(void *context, const char *text, bool problem) {
    struct seen *seen = context;
    seen->problems += problem;
    strcat(strcat(seen->text, text), "; ");
}

#define HANDSHAKE "\0\0\0\x11\0\x11\0\0\0\0\0\1\0\0\0\5PLAIN"
#define TOKEN "\0\0\0\x06\0me\0pw"

static void tokens_after_sasl_handshake_v0_are_recognised(void **) {
    struct talk talk;
    struct seen seen = {.problems = 0};
    struct esk_capture_visitor visitor = {
        .context = &seen, .message = on_message, .note = note_all};
    begin_talk(&talk);
    syn(&talk, 1000, 2000);
    SAY(&talk, true, HANDSHAKE);
    SAY(&talk, false, "\0\0\0\x11\0\0\0\1\0\0\0\0\0\1\0\5PLAIN");
    SAY(&talk, true, TOKEN);
    SAY(&talk, false, "\0\0\0\0");
    SAY(&talk, true, "\0\0\0\x05hello");
    SAY(&talk, false, "\0\0\0\x05world");
    ask(&talk, 2);
    esk_capture_walk(esk_buffer_slice(&talk.file), &visitor);
    assert_string_equal(seen.text, "connection 10.0.0.1:40000 -> 10.0.0.2:9092; "
                                   "SaslHandshake request v0; SaslHandshake response v0; "
                                   "SASL token of the client, 6 bytes; SASL token of the server, 0 "
                                   "bytes; SASL token of the client, 5 bytes; SASL token of the "
                                   "server, 5 bytes; " PAIR);
    assert_int_equal(seen.problems, 0);
    esk_buffer_fini(&talk.file);
    esk_buffer_fini(&talk.bytes);
    /* Tokens are also recognized in a plain sequence of requests. */
    static const char run[] = HANDSHAKE TOKEN "\0\0\0\x0a\0\x12\0\0\0\0\0\2\0\0";
    seen = (struct seen){.problems = 0};
    esk_capture_requests(esk_slice(run, sizeof(run) - 1), &visitor);
    assert_string_equal(seen.text, "SaslHandshake request v0; SASL token of the client, 6 bytes; "
                                   "ApiVersions request v0; ");
}

static void encrypted_connections_say_so(void **) {
    struct talk talk;
    begin_talk(&talk);
    syn(&talk, 1000, 2000);
    SAY(&talk, true, "\x16\3\1\0\5hello");
    expect_talk(&talk, "it is encrypted (TLS): nothing in it can be read; ");
}

/* --- Tests of the file formats --- */

static void link_types_that_are_not_read_are_named(void **) {
    struct talk talk;
    begin_talk(&talk);
    talk.file.data[23] = 9;
    ask(&talk, 1);
    expect_talk(&talk, "2 packets of link type 9 (PPP) are not read; ");
    begin_talk(&talk);
    expect_talk(&talk, "the capture has no TCP packets; ");
}

static void put_block(struct esk_buffer *file, uint32_t type, const void *head, size_t head_size,
                      struct esk_slice body) {
    size_t padding = -(head_size + body.size) % 4;
    uint32_t size = (uint32_t)(12 + head_size + body.size + padding);
    esk_buffer_u32(file, type);
    esk_buffer_u32(file, size);
    esk_buffer_append(file, head, head_size);
    esk_buffer_append(file, body.data, body.size);
    esk_buffer_append(file, "\0\0\0", padding);
    esk_buffer_u32(file, size);
}

static void blocks_of_pcapng_are_read_or_named(void **) {
    struct talk talk;
    struct esk_buffer file;
    begin_talk(&talk);
    esk_buffer_init(&file);
    put_block(&file, 0x0a0d0d0a, "\x1a\x2b\x3c\x4d\0\1\0\0\xff\xff\xff\xff\xff\xff\xff\xff", 16,
              esk_slice(nullptr, 0));
    for (unsigned i = 0; i < 70; i++) /* As on a host with one interface per container. */
        put_block(&file, 1, "\0\1\0\0\0\0\0\0", 8, esk_slice(nullptr, 0));
    put_block(&file, 1, "\0\x7f\0\0\0\0\0\0", 8, esk_slice(nullptr, 0)); /* 802.11 */
    for (unsigned i = 0; i < 5; i++) {
        static const uint32_t types[] = {6, 2, 3, 6, 6};
        static const uint8_t interfaces[] = {69, 69, 0, 70, 90};
        uint8_t head[20] = {0};
        size_t start = talk.file.size + 16;
        say(&talk, true, i, 1, false);
        struct esk_slice packet = esk_slice(talk.file.data + start, talk.file.size - start);
        head[types[i] == 2 ? 1 : 3] = interfaces[i];
        esk_store_u32(head + (types[i] == 3 ? 0 : 12), (uint32_t)packet.size);
        put_block(&file, types[i], head, types[i] == 3 ? 4 : 20, packet);
    }
    put_block(&file, 5, "\0\0\0\0\0\0\0\0\0\0\0\0", 12, esk_slice(nullptr, 0)); /* statistics */
    put_block(&file, 0x77, "", 0, esk_slice(nullptr, 0));
    struct seen seen = walk(&file);
    assert_string_equal(
        seen.text,
        "ApiVersions request v0; ApiVersions request v0; ApiVersions request v0; "
        "1 packets of link type 127 (802.11 with radiotap header) are not read; 1 packets of "
        "interface 90 are not read: the file does not describe it; 1 blocks of type 0x00000077 "
        "are not read; ");
    esk_buffer_fini(&file);
    esk_buffer_fini(&talk.file);
    esk_buffer_fini(&talk.bytes);
}

static void requests_in_a_row_are_told_apart(void **) {
    struct esk_buffer client;
    struct esk_buffer server;
    struct seen seen = {.problems = 0};
    struct esk_capture_visitor visitor = {.context = &seen, .message = on_message, .note = on_note};
    esk_buffer_init(&client);
    esk_buffer_init(&server);
    make_streams(&client, &server);
    esk_capture_requests(esk_buffer_slice(&client), &visitor);
    assert_string_equal(seen.text, "ApiVersions request v4; Fetch request v16; ");
    esk_buffer_fini(&client);
    esk_buffer_fini(&server);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(segments_are_put_in_order_and_responses_find_their_requests),
        cmocka_unit_test(missing_bytes_are_reported),
        cmocka_unit_test(a_reused_port_is_another_connection),
        cmocka_unit_test(a_capture_may_begin_anywhere),
        cmocka_unit_test(responses_are_not_mistaken_for_requests),
        cmocka_unit_test(decoding_resumes_after_a_lost_packet),
        cmocka_unit_test(an_unmatched_response_keeps_pairing_linear),
        cmocka_unit_test(versions_that_a_server_lacks_are_answered_in_the_oldest),
        cmocka_unit_test(tokens_after_sasl_handshake_v0_are_recognised),
        cmocka_unit_test(encrypted_connections_say_so),
        cmocka_unit_test(link_types_that_are_not_read_are_named),
        cmocka_unit_test(blocks_of_pcapng_are_read_or_named),
        cmocka_unit_test(requests_in_a_row_are_told_apart),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
