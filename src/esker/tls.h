/* SPDX-License-Identifier: Apache-2.0 */
/* Loads the listeners' certificates. An error at startup is fatal; an error during a reload keeps
 * the current certificates. For the main thread only. */
#pragma once

#include "esker/listener_options.h"
#include "observe/log.h"
#include "security/certificates.h"
#include "server/connection/server.h"

struct esk_broker;

/* Returns ESK_ERR_INVALID if a TLS option is given without the options that it requires. */
enum esk_err esk_tls_check(const struct esk_options *options, struct esk_error *error);

/* The certificates of all listeners. Listeners with the same files share one item. */
struct esk_tls {
    struct esk_tls_item {
        struct esk_certificate_files files;
        struct esk_certificates *certificates;
        /* The files' fingerprints at the last attempt to load them, and at the last tick. */
        uint64_t tried, seen;
        struct esk_error failure; /* Of the last attempt. The code is ESK_OK after a success. */
    } items[ESK_LISTENERS_MAX];
    uint32_t count;
    uint64_t ticks;
    bool has_reported_failure;
    const struct esk_log *log;
};

/* Loads the certificates that the listeners use; `plans` is borrowed until esk_tls_fini. Returns
 * ESK_ERR_INVALID for a file with invalid contents and ESK_ERR_IO for an unreadable file. Call
 * esk_tls_fini even after a failure. */
enum esk_err esk_tls_init(struct esk_tls *tls, const struct esk_listener_plans *plans,
                          const struct esk_log *log, struct esk_error *error);
void esk_tls_fini(struct esk_tls *tls);

/* Returns a listener's certificates, borrowed until the next reload, or nullptr without TLS. */
struct esk_certificates *esk_tls_find(const struct esk_tls *tls,
                                      const struct esk_listener_plan *plan);
/* Returns when the first certificate expires, in milliseconds since 1970, or 0 without TLS. */
int64_t esk_tls_until_ms(const struct esk_tls *tls);
/* The same for intermediate certificates and the authorities of client certificates. */
int64_t esk_tls_authority_until_ms(const struct esk_tls *tls);

/* Shows in the broker's status and in systemd's whether a reload has failed. Call it after the two
 * functions below. */
void esk_tls_report(struct esk_tls *tls, struct esk_broker *broker);

/* Reloads the certificates for future connections. A failure is logged, and keeps the certificate
 * in question. A certificate outside its validity period is rejected in the same way if the current
 * certificate is still valid. */
void esk_tls_reload(struct esk_tls *tls, struct esk_server *server);

/* Call this once a second. It reloads certificates whose files have changed, and warns once a day
 * of each certificate that is outside its validity period or expires soon. */
void esk_tls_tick(struct esk_tls *tls, struct esk_server *server);
