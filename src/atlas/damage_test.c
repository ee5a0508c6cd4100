/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that irregularities that Kafka tolerates are warnings and that all others are errors at the
 * correct byte. Also tests that embedded batches are validated and that memory stays small. */
#include "atlas/lines.h"
#include "base/hash.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <zlib.h>

static char *answer(const char *prefix, const char *hex) {
    struct esk_atlas_sink sink;
    char *line = malloc(strlen(prefix) + strlen(hex) + 2);
    sprintf(line, "%s %s", prefix, hex);
    esk_atlas_sink_init(&sink, nullptr);
    esk_atlas_decode_line(line, strlen(line), &sink);
    esk_buffer_u8(&sink.buffer, '\0');
    char *text = strdup((const char *)sink.buffer.data);
    esk_atlas_sink_fini(&sink);
    free(line);
    return text;
}

static void expect(const char *prefix, const char *hex, const char *part) {
    char *text = answer(prefix, hex);
    if (strstr(text, part) == nullptr)
        fail_msg("%s %s\n  gives %s  without %s", prefix, hex, text, part);
    free(text);
}

#define ALLOCATE "request AllocateProducerIds 0"

static void tolerated_oddities_are_warnings(void **) {
    /* Bytes after the body. */
    expect(ALLOCATE, "0000001a0043000000000000000000000000000000000000000000000007ff",
           "\"ok\":false");
    expect(ALLOCATE, "0000001a0043000000000000000000000000000000000000000000000007", "\"ok\":true");
    expect(ALLOCATE, "00000019004300000000000000000000000000000000000000000000ff",
           "bytes after the body (offset 28)");
    /* An overlong varint as the header's tag count. */
    expect(ALLOCATE, "0000001900430000000000000000800000000000000000000000000000",
           "a uvarint longer than its value needs (offset 14)");
    /* Unknown tags are kept even if they descend or repeat. */
    expect(ALLOCATE, "0000001e0043000000000000000000000000000000000000000000020901aa0801bb",
           "tags that do not ascend (offset 31)");
    expect(ALLOCATE, "0000001e0043000000000000000000000000000000000000000000020901aa0901bb",
           "a tag that repeats (offset 31)");
    expect(ALLOCATE, "0000001e0043000000000000000000000000000000000000000000020901aa0801bb",
           "\"unknownTaggedFields\":[{\"tag\":9,\"data\":\"qg==\"},{\"tag\":8,\"data\":\"uw==\"}]");
    /* A ClientId of length -2 is null. */
    expect(ALLOCATE,
           "000000180043000000000000fffe00000000000000000000000000"
           "00",
           "ClientId: a length below -1, read as null (offset 12)");
    expect(ALLOCATE,
           "0000001a0043000000000000"
           "0002fffe"
           "00"
           "00000000"
           "0000000000000000"
           "00",
           "ClientId: not valid UTF-8 (offset 12)");
    expect("request Metadata 4",
           "0000000f"
           "0003"
           "0004"
           "00000000"
           "0000"
           "00000000"
           "02",
           "AllowAutoTopicCreation: a bool that is neither 0 nor 1, read as true (offset 18)");
}

static void damage_names_the_field_and_the_byte(void **) {
    expect(ALLOCATE, "0000001500430000000000000000000000000000000000000000",
           "AllocateProducerIds request v0: frame size: expected 22, found 21\",\"offset\":0");
    expect(ALLOCATE, "0000001600430000000000000000000000000000000000000000",
           "AllocateProducerIds request v0: BrokerEpoch: expected 8 bytes, 7 are left\","
           "\"offset\":19");
    expect(ALLOCATE, "00000018004400000000000000000000000000000000000000000000",
           "RequestApiKey: expected 67, found 68\",\"offset\":4");
    expect(ALLOCATE,
           "0000001800430001000000000000000000000000000000000000"
           "0000",
           "RequestApiVersion: expected 0, found 1\",\"offset\":6");
    expect("request Metadata 4",
           "000000120003000400000000000000000005000000"
           "00",
           "Metadata request v4: Topics: its length says 5 elements, only 4 bytes are left\","
           "\"offset\":14");
    expect("response Heartbeat 0", "0000000400000000", "ErrorCode: expected 2 bytes, 0 are left");
    /* Tag 0 exists only from version 1 onwards. */
    expect("request BrokerHeartbeat 0",
           "00000025003f0000000000000000000000000000000000000000000000000000000000000001000101",
           "BrokerHeartbeat request v0: expected a tag of this version, 0 is only in others\","
           "\"offset\":38");
    expect("data OffsetCommitKey 0", "0002000161000162", "record type: expected 1, found 2");
    expect("request Nothing 0", "00", "there is no request named Nothing");
    expect("request Fetch 99", "00", "Fetch request has no version 99");
    expect(ALLOCATE, "000000180043000000000000000000000000000000000000000000zz",
           "expected two hex digits for each byte\",\"offset\":27");
}

static void embedded_data_has_its_version_in_front(void **) {
    expect("data EndTxnMarker 0", "000000000007",
           "{\"ok\":true,\"body\":{\"coordinatorEpoch\":7}}");
    expect("data ControlRecordType 0", "00000001", "{\"ok\":true,\"body\":{\"type\":1}}");
    expect("data ConsumerProtocolSubscription 1", "0001000000010001740000000000000000",
           "{\"ok\":true,\"body\":{\"topics\":[\"t\"],\"userData\":\"\",\"ownedPartitions\":[]}}");
    expect("data ConsumerProtocolSubscription 1", "0003000000010001740000000000000000",
           "version in front: expected 1, found 3\",\"offset\":0");
    expect("data DefaultPrincipalData 0", "00000555736572046d65210000",
           "{\"type\":\"User\",\"name\":\"me!\",\"tokenAuthenticated\":false}");
    /* The version prefix may be missing if the bytes do not also parse with a prefix. */
    expect("data EndTxnMarker 0", "00000007",
           "\"body\":{\"coordinatorEpoch\":7},\"warnings\":[\"the leading version field is missing "
           "(offset 0)\"]");
    /* KRaft's data has its version as a field. */
    expect("data SnapshotFooterRecord 0", "000000", "{\"ok\":true,\"body\":{\"version\":0}}");
}

/* --- Tests of record batches and message sets --- */

static void put_hex(char *text, const uint8_t *bytes, size_t size) {
    for (size_t i = 0; i < size; i++)
        sprintf(text + 2 * i, "%02x", bytes[i]);
}

/* Builds a batch of these records with a correct length and CRC. */
static size_t make_batch(uint8_t *batch, uint16_t attributes, uint32_t count, const void *records,
                         size_t size) {
    memset(batch, 0, 61);
    memcpy(batch + 61, records, size);
    esk_store_u32(batch + 8, (uint32_t)(49 + size));
    batch[16] = 2;
    esk_store_u16(batch + 21, attributes);
    esk_store_u32(batch + 57, count);
    esk_store_u32(batch + 17, esk_crc32c(0, batch + 21, 40 + size));
    return 61 + size;
}

static const uint8_t one_record[] = {0x10, 0, 0, 0, 2, 'k', 2, 'v', 0};

static void expect_batch(const uint8_t *batch, size_t size, const char *part) {
    char *hex = malloc(2 * size + 1);
    put_hex(hex, batch, size);
    expect("data RecordBatch 2", hex, part);
    free(hex);
}

static void batches_are_checked_to_the_byte(void **) {
    uint8_t batch[256];
    size_t size = make_batch(batch, 0, 1, one_record, sizeof(one_record));
    expect_batch(batch, size,
                 "\"records\":[{\"offset\":0,\"timestamp\":0,\"key\":\"aw==\",\"value\":\"dg==\","
                 "\"headers\":[]}]");
    batch[16] = 3;
    expect_batch(batch, size, "expected magic 0, 1 or 2, found 3\",\"offset\":16");
    size = make_batch(batch, 5, 1, one_record, sizeof(one_record));
    expect_batch(batch, size, "Attributes: expected codec 0 to 4, found 5\",\"offset\":21");
    size = make_batch(batch, 1, 1, one_record, sizeof(one_record));
    expect_batch(batch, size, "\"ok\":false");
    uint8_t bad[sizeof(one_record)];
    memcpy(bad, one_record, sizeof(bad));
    bad[4] = 0x7e; /* a key of 63 bytes */
    size = make_batch(batch, 0, 1, bad, sizeof(bad));
    expect_batch(batch, size, "Key: its length says 63 bytes, 4 are left\",\"offset\":65");
    size = make_batch(batch, 0, 1, one_record, sizeof(one_record));
    expect_batch(batch, size - 1, "BatchLength: its length says 58 bytes, 57 are left");
}

static void a_batch_that_contradicts_itself_is_shown_with_warnings(void **) {
    uint8_t batch[256];
    uint8_t two[2 * sizeof(one_record)];
    memcpy(two, one_record, sizeof(one_record));
    memcpy(two + sizeof(one_record), one_record, sizeof(one_record));
    two[sizeof(one_record) + 3] = 2; /* offset delta 1 */
    size_t size = make_batch(batch, 0, 1, one_record, sizeof(one_record));
    batch[size - 2] = 'w';
    expect_batch(batch, size, "\"value\":\"dw==\"");
    expect_batch(batch, size, "\"warnings\":[\"batches[0].Crc: expected CRC 0x");
    expect_batch(batch, size, " (offset 17)\"]");
    const uint32_t counts[] = {0, 1, 3, INT32_MAX, UINT32_MAX};
    for (size_t i = 0; i < countof(counts); i++) {
        char warning[120];
        size = make_batch(batch, 0, counts[i], two, sizeof(two));
        esk_store_u32(batch + 23, 1); /* last offset delta */
        esk_store_u32(batch + 17, esk_crc32c(0, batch + 21, size - 21));
        expect_batch(batch, size, "{\"offset\":1,\"timestamp\":0,\"key\":\"aw==\"");
        sprintf(warning,
                "\"warnings\":[\"batches[0].RecordsCount: says %d, found 2 records (offset 57)\"]",
                (int)counts[i]);
        expect_batch(batch, size, warning);
    }
    size = make_batch(batch, 0, 2, two, sizeof(two));
    expect_batch(batch, size,
                 "\"warnings\":[\"batches[0].LastOffsetDelta: says 0, the last record's offset "
                 "delta is 1 (offset 23)\"]");
    /* Bytes after the counted records that are not a record are an error, which also mentions a
     * wrong CRC. */
    size = make_batch(batch, 0, 1, two, sizeof(two) - 1);
    expect_batch(batch, size, "expected the end of the batch, 8 bytes are left\",\"offset\":70");
    batch[60] = 2;
    expect_batch(batch, size, "; the CRC of the batch is wrong, too\"");
}

static void control_records_say_what_they_are(void **) {
    uint8_t batch[256];
    static const uint8_t commit[] = {0x20, 0, 0, 0, 8, 0, 0, 0, 1, 12, 0, 0, 0, 0, 0, 7, 0};
    uint8_t other[sizeof(commit)];
    size_t size = make_batch(batch, 0x30, 1, commit, sizeof(commit));
    expect_batch(batch, size,
                 "\"value\":\"AAAAAAAH\",\"controlType\":\"commit\",\"coordinatorEpoch\":7,");
    memcpy(other, commit, sizeof(commit));
    other[8] = 0;
    size = make_batch(batch, 0x30, 1, other, sizeof(other));
    expect_batch(batch, size, "\"controlType\":\"abort\",\"coordinatorEpoch\":7,");
    other[8] = 2;
    size = make_batch(batch, 0x20, 1, other, sizeof(other));
    expect_batch(batch, size, "\"controlType\":\"leader change\",\"headers\":[]");
    other[8] = 99;
    size = make_batch(batch, 0x20, 1, other, sizeof(other));
    expect_batch(batch, size, "\"controlType\":\"unknown\",\"headers\":[]");
    size = make_batch(batch, 0, 1, commit, sizeof(commit)); /* not a control batch */
    expect_batch(batch, size, "\"value\":\"AAAAAAAH\",\"headers\":[]");
}

static size_t gzip(const uint8_t *plain, size_t size, uint8_t *out, size_t room) {
    z_stream z = {0};
    assert_int_equal(deflateInit2(&z, 9, Z_DEFLATED, 31, 9, Z_DEFAULT_STRATEGY), Z_OK);
    z.next_in = (Bytef *)(uintptr_t)plain;
    z.avail_in = (uInt)size;
    z.next_out = out;
    z.avail_out = (uInt)room;
    assert_int_equal(deflate(&z, Z_FINISH), Z_STREAM_END);
    room = z.total_out;
    deflateEnd(&z);
    return room;
}

static void compressed_batches_are_opened_and_bombs_refused(void **) {
    size_t plain_size = 100U << 20;
    uint8_t *plain = calloc(1, plain_size);
    uint8_t *packed = malloc(1 << 20);
    uint8_t *batch = malloc(1 << 20);
    size_t size = gzip(one_record, sizeof(one_record), packed, 1 << 20);
    size = make_batch(batch, 1, 1, packed, size);
    expect_batch(batch, size, "\"compression\":\"gzip\"");
    expect_batch(batch, size, "\"key\":\"aw==\"");
    size = gzip(plain, plain_size, packed, 1 << 20);
    size = make_batch(batch, 1, 1, packed, size);
    expect_batch(batch, size, "\"ok\":false");
    free(plain);
    free(packed);
    free(batch);
}

static void pieces_of_snapshots_need_not_be_batches(void **) {
    expect("response FetchSnapshot 0",
           "00000039"
           "0000000000"
           "000000000000"
           "02"
           "0274"
           "02"
           "00000000"
           "0000"
           "0000000000000000"
           "00000000"
           "00"
           "0000000000000000"
           "0000000000000000"
           "04010203"
           "000000",
           "\"unalignedRecords\":\"AQID\"");
}

/* Builds a message of magic 0 or 1 with this value. */
static size_t make_message(uint8_t *out, int64_t offset, int8_t magic, int8_t attributes,
                           const void *value, size_t size) {
    struct esk_writer w = esk_writer(out, 1024);
    esk_write_u64(&w, (uint64_t)offset);
    esk_write_u32(&w, (uint32_t)(14 + (magic ? 8 : 0) + size));
    esk_write_u32(&w, 0);
    esk_write_u8(&w, (uint8_t)magic);
    esk_write_u8(&w, (uint8_t)attributes);
    if (magic)
        esk_write_u64(&w, 5);
    esk_write_u32(&w, UINT32_MAX); /* no key */
    esk_write_u32(&w, (uint32_t)size);
    esk_write_bytes(&w, esk_slice(value, size));
    size = esk_writer_size(&w);
    esk_store_u32(out + 12, (uint32_t)crc32(0, out + 16, (uInt)(size - 16)));
    return size;
}

static void expect_messages(const uint8_t *bytes, size_t size, const char *part) {
    char *hex = malloc(2 * size + 1);
    put_hex(hex, bytes, size);
    expect("data MessageSet 1", hex, part);
    free(hex);
}

static void older_messages_are_read(void **) {
    uint8_t inner[1024];
    uint8_t packed[1024];
    uint8_t set[1024];
    size_t size = make_message(set, 3, 0, 0, "old", 3);
    expect_messages(set, size,
                    "{\"batches\":[{\"magic\":0,\"compression\":\"none\",\"baseOffset\":3,"
                    "\"attributes\":0,\"records\":[{\"offset\":3,\"key\":null,\"value\":\"b2xk\"}"
                    "]}]}");
    size = make_message(inner, 0, 1, 0, "a", 1);
    size += make_message(inner + size, 1, 1, 0, "b", 1);
    size = gzip(inner, size, packed, sizeof(packed));
    size_t packed_size = size;
    size = make_message(set, 7, 1, 1, packed, packed_size);
    expect_messages(set, size,
                    "{\"magic\":1,\"compression\":\"gzip\",\"baseOffset\":7,\"attributes\":1,"
                    "\"records\":[{\"offset\":6,\"timestamp\":5,\"key\":null,\"value\":\"YQ==\"},"
                    "{\"offset\":7,\"timestamp\":5,\"key\":null,\"value\":\"Yg==\"}]}");
    set[size - 1] ^= 1;
    expect_messages(set, size, "; the CRC of the message is wrong, too\"");
    set[size - 1] ^= 1;
    set[15] ^= 1;
    expect_messages(set, size, "\"value\":\"Yg==\"");
    expect_messages(set, size, "\"warnings\":[\"batches[0].Crc: expected CRC 0x");
    /* Some producers leave the wrapper's offset at 0. A log append time applies to all inner
     * messages. */
    size = make_message(set, 0, 1, 1, packed, packed_size);
    expect_messages(set, size, "{\"offset\":1,\"timestamp\":5,");
    size = make_message(set, 7, 1, 9, packed, packed_size);
    esk_store_u64(set + 18, 1000);
    esk_store_u32(set + 12, (uint32_t)crc32(0, set + 16, (uInt)(size - 16)));
    expect_messages(set, size, "{\"offset\":7,\"timestamp\":1000,");
    /* With magic 0, the inner offsets are absolute too. */
    size = make_message(inner, 4, 0, 0, "a", 1);
    size += make_message(inner + size, 9, 0, 0, "b", 1);
    size = gzip(inner, size, packed, sizeof(packed));
    size = make_message(set, 9, 0, 1, packed, size);
    expect_messages(set, size, "{\"offset\":4,\"key\":null,\"value\":\"YQ==\"},{\"offset\":9,");
}

static void lz4_of_the_oldest_clients_is_read(void **) {
    uint8_t set[1024];
    uint8_t inner[64];
    /* An LZ4 frame with one stored block. The correct descriptor checksum is 0x82. Clients that
     * include the magic number in the checksum write 0x1a, as kafka-python does for brokers before
     * 0.10. */
    uint8_t frame[128] = {0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x1a};
    size_t size = make_message(inner, 3, 0, 0, "old", 3);
    frame[7] = (uint8_t)size;
    frame[10] = 0x80;
    memcpy(frame + 11, inner, size);
    size_t frame_size = 11 + size + 4;
    size = make_message(set, 3, 0, 3, frame, frame_size);
    expect_messages(set, size, "{\"offset\":3,\"key\":null,\"value\":\"b2xk\"}");
    frame[6] = 0x82;
    size = make_message(set, 3, 0, 3, frame, frame_size);
    expect_messages(set, size, "{\"offset\":3,\"key\":null,\"value\":\"b2xk\"}");
    frame[6] = 0x1a; /* Magic 1 requires the correct checksum. */
    size = make_message(set, 3, 1, 3, frame, frame_size);
    expect_messages(set, size, "\"ok\":false");
}

static void a_fetch_response_may_end_in_a_partial_batch(void **) {
    uint8_t batch[256];
    char hex[1024];
    size_t size = make_batch(batch, 0, 1, one_record, sizeof(one_record));
    size_t kept = size - 5;
    /* Fetch v4: throttle time, one topic "t", partition 0, no error, offsets, null aborted
     * transactions, and records. */
    size_t body = 4 + 4 + 3 + 4 + 4 + 2 + 8 + 8 + 4 + 4 + kept;
    int length = sprintf(hex,
                         "%08zx00000000"
                         "00000000"
                         "00000001"
                         "000174"
                         "00000001"
                         "00000000"
                         "0000"
                         "0000000000000001"
                         "0000000000000001"
                         "ffffffff"
                         "%08zx",
                         body + 4, kept);
    put_hex(hex + length, batch, kept);
    expect("response Fetch 4", hex, "\"ok\":true");
    expect("response Fetch 4", hex, "\"warnings\":[]");
    /* A complete but damaged batch is distinguished from a truncated batch. */
    batch[60] = 9;
    length = sprintf(hex,
                     "%08zx00000000"
                     "00000000"
                     "00000001"
                     "000174"
                     "00000001"
                     "00000000"
                     "0000"
                     "0000000000000001"
                     "0000000000000001"
                     "ffffffff"
                     "%08zx",
                     body + 4 + 5, size);
    put_hex(hex + length, batch, size);
    expect("response Fetch 4", hex,
           "\"warnings\":[\"Responses[0].Partitions[0].Records.batches[0].Crc: ");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tolerated_oddities_are_warnings),
        cmocka_unit_test(damage_names_the_field_and_the_byte),
        cmocka_unit_test(embedded_data_has_its_version_in_front),
        cmocka_unit_test(batches_are_checked_to_the_byte),
        cmocka_unit_test(a_batch_that_contradicts_itself_is_shown_with_warnings),
        cmocka_unit_test(control_records_say_what_they_are),
        cmocka_unit_test(compressed_batches_are_opened_and_bombs_refused),
        cmocka_unit_test(pieces_of_snapshots_need_not_be_batches),
        cmocka_unit_test(older_messages_are_read),
        cmocka_unit_test(lz4_of_the_oldest_clients_is_read),
        cmocka_unit_test(a_fetch_response_may_end_in_a_partial_batch),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
