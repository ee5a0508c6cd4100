/* SPDX-License-Identifier: Apache-2.0 */
/* libesker produces to and consumes from an Esker broker over its binary protocol, ES01.
 *
 * Two clients share this header's types and options. struct esk_client blocks until each call has
 * its response. struct esk_pipeline (esker/pipeline.h) keeps many requests in flight.
 * esker/records.h adds record headers and long polling to both; esker/groups.h adds groups.
 *
 * Threads: only one thread at a time may use an object, but different objects may be used
 * concurrently. The library has no global state, starts no threads, and installs no signal
 * handlers. Writing to a lost connection raises no SIGPIPE.
 *
 * The library aborts with a message if memory runs out. Memory for requests is bounded by
 * in_flight_max and the requests' sizes, and memory for responses by answer_bytes_max. Strings are
 * NUL-terminated UTF-8. Keys, values and payloads are arbitrary bytes. */
#ifndef ESKER_CLIENT_H
#define ESKER_CLIENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The outcome of a call or request. Programs should branch on the code, not on the message. */
enum esk_client_code {
    ESK_CLIENT_OK = 0,
    /* INVALID to SEQUENCE_TOO_LOW: the broker refused the request, and nothing was written. */
    ESK_CLIENT_INVALID,          /* A field or option is invalid. */
    ESK_CLIENT_UNAUTHENTICATED,  /* The API key is missing, unknown or revoked. */
    ESK_CLIENT_FORBIDDEN,        /* The API key lacks permission. */
    ESK_CLIENT_NOT_FOUND,        /* The topic or partition does not exist. */
    ESK_CLIENT_TOO_LARGE,        /* A record or frame exceeds the broker's limit. */
    ESK_CLIENT_THROTTLED,        /* The API key's quota is exceeded; retry later. */
    ESK_CLIENT_SEQUENCE_GAP,     /* A record's sequence number skips ahead. */
    ESK_CLIENT_SEQUENCE_TOO_LOW, /* The sequence predates the last 128 that the broker keeps. */
    /* UNAVAILABLE to BROKER: the broker could not perform the request. */
    ESK_CLIENT_UNAVAILABLE, /* The broker is starting, stopping or short of memory; retry later. */
    ESK_CLIENT_NO_SPACE,    /* The broker's disk is full; retry later. */
    ESK_CLIENT_BROKER,      /* Another error, which the message describes. */
    /* CONNECT to LOST: no valid response arrived. */
    ESK_CLIENT_CONNECT,  /* Connecting was refused or timed out, or the host is unknown. */
    ESK_CLIENT_TLS,      /* The TLS handshake failed, as with an untrusted certificate. */
    ESK_CLIENT_PROTOCOL, /* The server is not an ES01 broker, or violates the protocol. */
    ESK_CLIENT_TIMEOUT,  /* The request timed out. A produce may have been written. */
    ESK_CLIENT_LOST,     /* The connection or leader was lost. A produce may have been written. */
    /* Errors that the library itself reports. */
    ESK_CLIENT_FULL,            /* in_flight_max is reached; submit again after a response. */
    ESK_CLIENT_CLOSED,          /* The pipeline was closed before the response arrived. */
    ESK_CLIENT_OFFSET_MISMATCH, /* The broker refused a conditional append; see esker/records.h. */
    ESK_CLIENT_REVOKED, /* The consumer has lost a partition; see esker/groups.h. Poll again. */
};

/* Returns a static string such as "ok" or "not found". Any value of `code` is allowed. */
const char *esk_client_code_text(enum esk_client_code code);
/* Returns whether the same call may succeed if it is repeated later. */
bool esk_client_code_retriable(enum esk_client_code code);

struct esk_client_error {
    enum esk_client_code code;
    char text[512]; /* A readable message, which comes from the broker if it responded. */
};

/* Connection options. Call esk_client_options_init first to set the defaults. Strings are borrowed
 * only during the call that takes the options. */
struct esk_client_options {
    /* "HOST:PORT" or "[::1]:PORT"; default "127.0.0.1:9001". Up to 64 comma-separated addresses may
     * serve the same data: the client begins with a random one, and fails over to the next. */
    const char *address;
    const char *key; /* An API key's secret of at most 1,024 bytes, or NULL (default). */

    bool tls;                    /* Whether to use TLS; default false. */
    const char *tls_ca_file;     /* A PEM file, or NULL (default) for the system's CAs. */
    const char *tls_server_name; /* The name to verify, or NULL (default) for the host. */
    bool tls_insecure;           /* Accepts any certificate. Use it only in tests. */
    const char *tls_cert_file;   /* A PEM certificate for mutual TLS, or NULL (default). */
    const char *tls_key_file;    /* The PEM private key for tls_cert_file. */

    bool gzip; /* Compresses payloads both ways if the broker agrees; default false. */
    uint32_t connect_timeout_ms; /* Covers connecting and handshakes; default 10,000. */
    /* Covers a request and all its retries; default 30,000. While a frame is on its way over a slow
     * link, it counts from the last byte. */
    uint32_t request_timeout_ms;
    bool reconnects;         /* Reconnects after a lost connection; default true. */
    uint32_t backoff_ms_min; /* The first reconnect delay; later delays double. Default 50. */
    uint32_t backoff_ms_max; /* The longest reconnect delay; default 5,000. */

    /* Enables idempotent produces; default false. The library picks a random producer id and
     * numbers each partition's records. It resends a request after a lost connection or a transient
     * error, and the records are still written once and in order. Every record must name a
     * partition (see esk_client_partition). Prefer one partition per request: a request for several
     * partitions may end with ESK_CLIENT_LOST if its first response was lost. A record that was
     * written before the connection was lost has the offset ESK_CLIENT_OFFSET_UNKNOWN if more than
     * 128 records followed it. */
    bool idempotent;
    bool
        prefers_first_address; /* Begins with the first address, not a random one; default false. */
    /* A producer id, kept across restarts, for a program that sets each record's sequence itself.
     * Such requests are resent after a lost connection. Do not combine it with `idempotent`. */
    const char *producer_id;

    /* The most requests that a pipeline has in flight, from 1 to 65,536. The default is 32, which
     * is how many requests of one connection a broker processes concurrently. */
    uint32_t in_flight_max;
    uint32_t answer_bytes_max; /* A larger response is an error; default 80 MiB. */
};
void esk_client_options_init(struct esk_client_options *options);

#define ESK_CLIENT_PARTITION_ANY (-1)      /* Partitions by the key's hash, or else round-robin. */
#define ESK_CLIENT_SEQUENCE_NONE INT64_MIN /* The record has no sequence number. */
#define ESK_CLIENT_OFFSET_UNKNOWN UINT64_MAX /* The record was written at an unknown offset. */

/* A record to produce. Its bytes are borrowed during the call. */
struct esk_client_record {
    const void *key; /* NULL means no key. An empty key is a non-NULL pointer with size 0. */
    size_t key_size;
    const void *value; /* May be NULL if value_size is 0. */
    size_t value_size;
    int32_t partition; /* A partition number, or ESK_CLIENT_PARTITION_ANY. */
    int64_t sequence;  /* ESK_CLIENT_SEQUENCE_NONE unless options.producer_id is set. */
};

/* The position at which a produced record was written. */
struct esk_client_written {
    uint64_t offset;
    uint32_t partition;
    bool duplicate; /* True if an earlier attempt had already written the record. */
};

/* A consumed record. */
struct esk_client_message {
    uint64_t offset;
    int64_t timestamp_ms; /* When the broker received the record, in milliseconds since 1970. */
    const void *key;      /* NULL if the record has no key. */
    size_t key_size;
    const void *value; /* Never NULL; see esk_client_value_is_null. */
    size_t value_size;
    uint32_t partition;
    uint32_t headers_size; /* 0 if absent or not fetched; see esk_client_header_next. */
};

/* The result of a consume. The library owns `messages` and all the bytes that they point to. */
struct esk_client_batch {
    const struct esk_client_message *messages;
    size_t count;            /* 0 if no records are available yet. */
    uint64_t next_offset;    /* The offset to read next. Do not compute it: offsets have gaps. */
    uint64_t high_watermark; /* The offset after the last committed record. */
};

/* Returns the partition, from 0 to count - 1, that the broker would choose for a key. `count` must
 * be at least 1. `partitioner` comes from esk_client_describe: 0 is FNV-1a, 1 murmur2 and 2 CRC-32.
 * For any other, the result is UINT32_MAX, and the broker must choose. A topic may change its
 * partitioner until it gets its first key over HTTP or ES01, so describe it just before that. */
uint32_t esk_client_partition(const void *key, size_t key_size, uint32_t count,
                              uint8_t partitioner);

/* --- the blocking client --- */

struct esk_client;

/* Connects to a broker. Blocks for up to connect_timeout_ms per address, plus the time for name
 * resolution. If `options` is NULL, the defaults apply. On success the caller owns *client and must
 * close it. `error` may be NULL here and in the functions below. */
enum esk_client_code esk_client_open(const struct esk_client_options *options,
                                     struct esk_client **client, struct esk_client_error *error);
void esk_client_close(struct esk_client *client); /* Does nothing for NULL. */

/* Appends `count` records (at least 1) in one request. They are durable when the call returns
 * ESK_CLIENT_OK. If `written` is not NULL, it receives `count` results in the order of the records.
 * This call and those below block for up to request_timeout_ms. If `reconnects` is set, they
 * continue on a new connection after a lost one. The exception is a produce without sequence
 * numbers that may already have been written, which returns ESK_CLIENT_LOST. */
enum esk_client_code esk_client_produce(struct esk_client *client, const char *topic,
                                        const struct esk_client_record *records, size_t count,
                                        struct esk_client_written *written,
                                        struct esk_client_error *error);

/* Reads up to max_records (at least 1) and about max_bytes, starting at `offset`, within the
 * broker's limits. The first record may exceed max_bytes. *batch is valid until the next call. */
enum esk_client_code esk_client_consume(struct esk_client *client, const char *topic,
                                        uint32_t partition, uint64_t offset, uint32_t max_records,
                                        uint32_t max_bytes, struct esk_client_batch *batch,
                                        struct esk_client_error *error);

struct esk_client_range {
    uint64_t start_offset; /* The offset of the first retained record. */
    uint64_t high_watermark;
};
struct esk_client_topic {
    uint32_t partition_count;
    union {
        uint8_t partitioner; /* The value to pass to esk_client_partition. */
        uint8_t murmur2;     /* Its name before release 0.11. */
    };
    const struct esk_client_range *partitions; /* Valid until the next call on this client. */
};
enum esk_client_code esk_client_describe(struct esk_client *client, const char *name,
                                         struct esk_client_topic *topic,
                                         struct esk_client_error *error);

/* Sends a ping and waits for its echo. */
enum esk_client_code esk_client_ping(struct esk_client *client, struct esk_client_error *error);

#ifdef __cplusplus
}
#endif

#include <esker/pipeline.h>

#endif
