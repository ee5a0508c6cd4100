/* SPDX-License-Identifier: Apache-2.0 */
/* Limits repeated log lines with a token bucket for each event. A bitmap of hashes remembers the
 * subjects, so the memory is fixed, and a collision only makes a line count as a repeat. */
#include "observe/log_repeats.h"

#include "base/hash.h"
#include "base/min_max.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#define EVENTS_MAX 512          /* Several times the number of event names. */
#define SUBJECT_BITS (1u << 22) /* Untouched pages cost no memory. */
#define BURST_MS ((int64_t)ESK_LOG_REPEATS_BURST * ESK_LOG_REPEAT_MS)

struct bucket {
    uint32_t event_hash;
    int64_t full_ms; /* When the bucket has all its tokens again. */
    uint64_t suppressed;
};

static atomic_bool is_limited;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* Guards the next two variables. */
static struct bucket buckets[EVENTS_MAX];
static uint8_t subjects[SUBJECT_BITS / 8];

void esk_log_repeats_limit(void) {
    atomic_store(&is_limited, true);
}

static bool is_among(const char *name, const char *const *names) {
    while (*names != nullptr && strcmp(*names, name) != 0) {
        names++;
    }
    return *names != nullptr;
}

static bool remember_subject(uint32_t hash, const struct esk_field *fields, size_t count) {
    static const char *const names[] = {"topic", "partition", "group", "node",
                                        "file",  "id",        nullptr};
    for (size_t i = 0; i < count; i++) {
        const struct esk_field *field = &fields[i];
        if (is_among(field->name, names)) {
            hash = field->text != nullptr
                       ? esk_crc32c(hash, field->text, strlen(field->text))
                       : esk_crc32c(hash, &field->integer, sizeof(field->integer));
        }
    }
    uint8_t *byte = &subjects[hash % SUBJECT_BITS / 8];
    uint8_t bit = (uint8_t)(1u << hash % 8);
    bool is_new = (*byte & bit) == 0;
    *byte |= bit;
    return is_new;
}

static struct bucket *obtain_bucket(uint32_t event_hash) {
    size_t i = 0;
    while (i + 1 < EVENTS_MAX && buckets[i].event_hash != 0 &&
           buckets[i].event_hash != event_hash) {
        i++;
    }
    buckets[i].event_hash = event_hash;
    return &buckets[i];
}

static bool take_token(struct bucket *bucket, int64_t now_ms) {
    int64_t full_ms = ESK_MAX(bucket->full_ms, now_ms) + ESK_LOG_REPEAT_MS;
    bool has_token = full_ms <= now_ms + BURST_MS;
    /* The minimum matters after the clock was set back. */
    bucket->full_ms = has_token ? full_ms : ESK_MIN(bucket->full_ms, now_ms + BURST_MS);
    return has_token;
}

bool esk_log_repeats_admit(const struct esk_log *log, const char *event,
                           const struct esk_field *fields, size_t count, uint64_t *suppressed) {
    /* A crashed thread may hold the mutex, and `log-dropped` marks the gaps among audit lines. */
    static const char *const unlimited[] = {"audit", "crashed", "log-dropped", nullptr};
    *suppressed = 0;
    if (!atomic_load(&is_limited) || is_among(event, unlimited)) {
        return true;
    }
    uint32_t event_hash = esk_crc32c(0, event, strlen(event));
    int64_t now_ms = log->wall_ms(log->context);
    pthread_mutex_lock(&mutex);
    struct bucket *bucket = obtain_bucket(event_hash);
    bool is_admitted = remember_subject(event_hash, fields, count) || take_token(bucket, now_ms);
    *suppressed = bucket->suppressed;
    bucket->suppressed = is_admitted ? 0 : bucket->suppressed + 1;
    pthread_mutex_unlock(&mutex);
    return is_admitted;
}
