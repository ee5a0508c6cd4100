/* SPDX-License-Identifier: Apache-2.0 */
/* A certificate outside its validity period is used, with a warning. Clients that check the dates
 * reject it themselves, whereas a broker that refused to start would serve no client at all. */
#include "esker/tls.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "broker/cluster/health/conditions.h"
#include "esker/systemd.h"

#include <stdcountof.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#define REMINDER_TICKS 86400
/* Refused files are tried again, because a certificate may only have been not valid yet. */
#define RETRY_TICKS 10
#define WARNING_MS (14 * INT64_C(86400000)) /* Warn two weeks before the certificate expires. */

static const char *text(const struct esk_options *options, enum esk_option option) {
    const char *value = options->values[option].text;
    return value && *value ? value : nullptr;
}

static void format_day(int64_t ms, char day[32]) {
    time_t seconds = (time_t)(ms / 1000);
    struct tm parts;
    gmtime_r(&seconds, &parts);
    (void)strftime(day, 32, "%Y-%m-%dT%H:%M:%SZ", &parts);
}

/* Returns how long before expiry to warn: WARNING_MS, or a fifth of the lifetime if that is less,
 * because short-lived certificates are renewed late. */
static int64_t warning_ms(const struct esk_certificates *certificates) {
    int64_t life = esk_certificates_until_ms(certificates) - esk_certificates_from_ms(certificates);
    return ESK_MIN(life / 5, WARNING_MS);
}

static void warn_of_authority(const struct esk_log *log, const struct esk_tls_item *item,
                              int64_t now_ms) {
    const struct esk_authority_expiry *expiry =
        esk_certificates_authority_expiry(item->certificates);
    if (expiry->until_ms == 0 || now_ms < expiry->until_ms - WARNING_MS ||
        expiry->until_ms >= esk_certificates_until_ms(item->certificates)) {
        return;
    }
    char until[32];
    format_day(expiry->until_ms, until);
    const char *file =
        expiry->is_of_clients ? item->files.client_authorities : item->files.certificate;
    ESK_LOG(log, ESK_LOG_WARN, "authority-expires",
            "an authority's certificate expires soon or has expired; renew it in its file",
            esk_field_text("file", file), esk_field_text("subject", expiry->subject),
            esk_field_text("valid_until", until));
}

static void warn_of_validity(const struct esk_log *log, const struct esk_tls_item *item,
                             int64_t now_ms) {
    const struct esk_certificates *certificates = item->certificates;
    const char *file = item->files.certificate;
    int64_t until_ms = esk_certificates_until_ms(certificates);
    char from[32];
    char until[32];
    format_day(esk_certificates_from_ms(certificates), from);
    format_day(until_ms, until);
    warn_of_authority(log, item, now_ms);
    if (now_ms >= until_ms) {
        ESK_LOG(log, ESK_LOG_WARN, "certificate-expired",
                "the certificate has expired: clients will refuse it; replace its file and the key "
                "file",
                esk_field_text("file", file), esk_field_text("valid_until", until));
    } else if (now_ms < esk_certificates_from_ms(certificates)) {
        ESK_LOG(
            log, ESK_LOG_WARN, "certificate-not-valid-yet",
            "the certificate is not valid yet: clients will refuse it; check this machine's clock",
            esk_field_text("file", file), esk_field_text("valid_from", from));
    } else if (now_ms >= until_ms - warning_ms(certificates)) {
        ESK_LOG(log, ESK_LOG_WARN, "certificate-expires-soon",
                "the certificate expires soon; replace its file and the key file",
                esk_field_text("file", file), esk_field_text("valid_until", until));
    }
}

/* Returns a value that changes when one of the files is written or replaced. Unlike inotify, stat
 * also notices a swapped symbolic link anywhere in the path, and works on network file systems. */
static uint64_t fingerprint(const struct esk_certificate_files *files) {
    const char *const paths[] = {files->certificate, files->key, files->client_authorities};
    uint64_t hash = 0;
    for (size_t i = 0; i < countof(paths); i++) {
        struct stat status;
        if (paths[i] != nullptr && stat(paths[i], &status) == 0) {
            const uint64_t parts[] = {hash,
                                      status.st_dev,
                                      status.st_ino,
                                      (uint64_t)status.st_size,
                                      (uint64_t)status.st_ctim.tv_sec,
                                      (uint64_t)status.st_ctim.tv_nsec};
            hash = esk_hash64(parts, sizeof parts);
        }
    }
    return hash;
}

static void log_loaded(const struct esk_log *log, const struct esk_tls_item *item) {
    const struct esk_certificates *certificates = item->certificates;
    char until[32];
    format_day(esk_certificates_until_ms(certificates), until);
    ESK_LOG(log, ESK_LOG_INFO, "certificate", "listeners use TLS",
            esk_field_text("file", item->files.certificate), esk_field_text("valid_until", until),
            esk_field_text("client_certificates", esk_certificates_verify_clients(certificates)
                                                      ? "required"
                                                      : "not asked"));
    warn_of_validity(log, item, (int64_t)time(nullptr) * 1000);
}

static bool is_valid(const struct esk_certificates *certificates, int64_t now_ms) {
    return now_ms >= esk_certificates_from_ms(certificates) &&
           now_ms < esk_certificates_until_ms(certificates);
}

enum esk_err esk_tls_check(const struct esk_options *options, struct esk_error *error) {
    bool has_certificate = text(options, ESK_OPTION_TLS_CERT);
    bool has_key = text(options, ESK_OPTION_TLS_KEY);
    if (has_certificate != has_key) {
        return esk_fail(error, ESK_ERR_INVALID, "%s is given without %s; give both",
                        has_key ? "--tls-key" : "--tls-cert", has_key ? "--tls-cert" : "--tls-key");
    }
    if (!has_certificate && text(options, ESK_OPTION_TLS_CLIENT_CA)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "--tls-client-ca is given without --tls-cert and --tls-key");
    }
    if (strcmp(text(options, ESK_OPTION_TLS_CLIENT_USERS), "on") == 0 &&
        !text(options, ESK_OPTION_TLS_CLIENT_CA)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "--tls-client-users on is given without --tls-client-ca");
    }
    return ESK_OK;
}

static bool is_same_text(const char *a, const char *b) {
    return a == nullptr || b == nullptr ? a == b : strcmp(a, b) == 0;
}

struct esk_certificates *esk_tls_find(const struct esk_tls *tls,
                                      const struct esk_listener_plan *plan) {
    for (uint32_t i = 0; i < tls->count; i++) {
        const struct esk_certificate_files *files = &tls->items[i].files;
        if (is_same_text(files->certificate, plan->tls.certificate) &&
            is_same_text(files->key, plan->tls.key) &&
            is_same_text(files->client_authorities, plan->tls.client_authorities) &&
            is_same_text(files->user_rules, plan->tls.user_rules)) {
            return tls->items[i].certificates;
        }
    }
    return nullptr;
}

enum esk_err esk_tls_init(struct esk_tls *tls, const struct esk_listener_plans *plans,
                          const struct esk_log *log, struct esk_error *error) {
    *tls = (struct esk_tls){.log = log};
    for (uint32_t i = 0; i < plans->count; i++) {
        const struct esk_listener_plan *plan = &plans->all[i];
        if (plan->tls.certificate == nullptr || esk_tls_find(tls, plan) != nullptr) {
            continue;
        }
        struct esk_tls_item *item = &tls->items[tls->count];
        item->files = plan->tls;
        item->files.now_ms = (int64_t)time(nullptr) * 1000;
        item->tried = item->seen = fingerprint(&item->files);
        enum esk_err err = esk_certificates_load(&item->files, &item->certificates, error);
        if (err != ESK_OK) {
            if (plan->short_option == nullptr) {
                esk_listener_plan_wrap(plan, error);
            }
            return err;
        }
        tls->count++;
        log_loaded(log, item);
    }
    return ESK_OK;
}

void esk_tls_fini(struct esk_tls *tls) {
    while (tls->count > 0) {
        esk_certificates_release(tls->items[--tls->count].certificates);
    }
}

int64_t esk_tls_until_ms(const struct esk_tls *tls) {
    int64_t first_ms = 0;
    for (uint32_t i = 0; i < tls->count; i++) {
        int64_t until_ms = esk_certificates_until_ms(tls->items[i].certificates);
        first_ms = i == 0 || until_ms < first_ms ? until_ms : first_ms;
    }
    return first_ms;
}

int64_t esk_tls_authority_until_ms(const struct esk_tls *tls) {
    int64_t first_ms = 0;
    for (uint32_t i = 0; i < tls->count; i++) {
        int64_t until_ms = esk_certificates_authority_expiry(tls->items[i].certificates)->until_ms;
        if (until_ms != 0 && (first_ms == 0 || until_ms < first_ms)) {
            first_ms = until_ms;
        }
    }
    return first_ms;
}

void esk_tls_report(struct esk_tls *tls, struct esk_broker *broker) {
    struct esk_error failure = {0};
    for (uint32_t i = 0; i < tls->count && failure.code == ESK_OK; i++) {
        failure = tls->items[i].failure;
    }
    bool has_failed = failure.code != ESK_OK;
    if (has_failed || tls->has_reported_failure) {
        tls->has_reported_failure = has_failed;
        esk_wrap(&failure, "a certificate could not be reloaded");
        esk_broker_set_condition(broker, ESK_CONDITION_RELOAD_FAILED, has_failed);
        esk_systemd_serving(has_failed ? failure.text : nullptr);
    }
}

static void reload(const struct esk_log *log, struct esk_server *server, struct esk_tls_item *item,
                   bool is_retry) {
    struct esk_certificates *certificates;
    struct esk_error error;
    int64_t now_ms = (int64_t)time(nullptr) * 1000;
    item->files.now_ms = now_ms;
    item->tried = fingerprint(&item->files);
    enum esk_err err = esk_certificates_load(&item->files, &certificates, &error);
    if (err == ESK_OK && is_valid(item->certificates, now_ms) && !is_valid(certificates, now_ms)) {
        err = esk_fail(&error, ESK_ERR_INVALID,
                       "%s is expired or not valid yet, unlike the certificate in use",
                       item->files.certificate);
        esk_certificates_release(certificates);
    }
    item->failure = err != ESK_OK ? error : (struct esk_error){0};
    if (err != ESK_OK) {
        ESK_LOG(
            log, is_retry ? ESK_LOG_DEBUG : ESK_LOG_ERROR, "certificate-reload-failed",
            "the certificate files could not be reloaded, so the current certificate stays in use",
            esk_field_text("error", error.text));
        return;
    }
    esk_server_replace_certificates(server, item->certificates, certificates);
    esk_certificates_release(item->certificates);
    item->certificates = certificates;
    log_loaded(log, item);
    ESK_LOG(log, ESK_LOG_INFO, "certificate-reloaded",
            "new connections use the reloaded certificate",
            esk_field_text("file", item->files.certificate));
}

void esk_tls_reload(struct esk_tls *tls, struct esk_server *server) {
    if (tls->count == 0) {
        esk_log_line(tls->log, ESK_LOG_INFO, "hangup", "there are no certificates to reload",
                     nullptr, 0);
    }
    for (uint32_t i = 0; i < tls->count; i++) {
        reload(tls->log, server, &tls->items[i], false);
    }
}

void esk_tls_tick(struct esk_tls *tls, struct esk_server *server) {
    tls->ticks++;
    for (uint32_t i = 0; i < tls->count; i++) {
        struct esk_tls_item *item = &tls->items[i];
        uint64_t before = item->seen;
        item->seen = fingerprint(&item->files);
        bool is_new = item->seen != item->tried;
        /* Files that have changed within the last second may still be incomplete. */
        if (item->seen == before &&
            (is_new || (item->failure.code != ESK_OK && tls->ticks % RETRY_TICKS == 0))) {
            reload(tls->log, server, item, !is_new);
        }
        if (tls->ticks % REMINDER_TICKS == 0) {
            warn_of_validity(tls->log, item, (int64_t)time(nullptr) * 1000);
        }
    }
}
