/* SPDX-License-Identifier: Apache-2.0 */
/* The remedies for clients' errors; see esk_clients_advise_on_error. One kind of error can have
 * causes that need different remedies, and the broker's message tells them apart. */
#include "broker/report/clients/advice.h"
#include "broker/report/clients/advice_private.h"
#include "broker/report/problems.h"
#include "model/names.h"

#include <stdcountof.h>

#define ACL_KINDS                                                                                  \
    " FORBIDDEN TOPIC_AUTHORIZATION_FAILED GROUP_AUTHORIZATION_FAILED"                             \
    " TRANSACTIONAL_ID_AUTHORIZATION_FAILED CLUSTER_AUTHORIZATION_FAILED "
#define ALLOW(operation)                                                                           \
    "`esk acl add --allow-principal User:{argument=USER} --operation " operation                   \
    " --topic {detail=TOPIC}`"
/* Producers and consumers both begin by describing the topic, and either right includes that. */
#define ALLOW_EITHER                                                                               \
    "Check the topic's name. If the user should write to it, run " ALLOW(                          \
        "Write") ". A consumer needs Read instead."
#define ALLOW_WRITE "If the user should write to this topic, run " ALLOW("Write") "."
#define ALLOW_READ "If the user should read this topic, run " ALLOW("Read") "."
#define ALLOW_OTHER                                                                                \
    "If the user should have this right, add it with `esk acl add`. `esk acl check "               \
    "{argument=USER} OPERATION RESOURCE` shows the rule that refuses."

enum argument { NONE, TOPIC, GROUP, USER };
/* The first row that matches applies. The sentences have the syntax of definitions/health.toml, and
 * {detail} is the topic, or the group that has refused the client. */
static const struct {
    const char *kinds;
    const char *words; /* The message must contain them. */
    enum argument argument;
    const char *remedy;
} remedies[] = {
    {" PROXY_HEADER ", "", NONE,
     "Turn off the PROXY protocol in the load balancer at this address."},
    {" TLS_REQUIRED ", "", NONE,
     "Turn on TLS in the client, or give it the port of a listener without TLS. A Kafka client "
     "needs"
     " `security.protocol=SSL` or `SASL_SSL`, and an HTTP client needs `https://`."},
    {" TLS_CERTIFICATE_REJECTED ", "", NONE,
     "Give the client the authority that signed the broker's certificate. Check that the "
     "certificate"
     " is current, and that it names both the bootstrap host and the advertised host."},
    {" TLS_CLIENT_CERTIFICATE_INVALID ", "extended key usage", NONE,
     "Give the client a certificate whose extended key usage includes `clientAuth`."},
    {" TLS_CLIENT_CERTIFICATE_INVALID ", "has expired", NONE,
     "Renew the client's certificate, or the expired certificate of its authority."},
    {" TLS_CLIENT_CERTIFICATE_INVALID ", "not valid yet", NONE,
     "Check the clocks of the broker and of the authority that issued the client's certificate."},
    {" TLS_CLIENT_CERTIFICATE_INVALID ", "weak signature or key", NONE,
     "Give the client a certificate whose chain has SHA-256 signatures and keys of 2,048 bits."},
    {" TLS_CLIENT_CERTIFICATE_INVALID ", "issuer may not sign", NONE,
     "Give the client a certificate from an issuer with `CA:TRUE`, whose key usage, path length "
     "and name constraints allow it."},
    {" TLS_CLIENT_CERTIFICATE_INVALID ", "critical extension", NONE,
     "Give the client a certificate in which that extension is absent or not critical."},
    {" TLS_CLIENT_CERTIFICATE_MISSING TLS_CLIENT_CERTIFICATE_INVALID ", "", NONE,
     "Give the client a current client certificate from an authority in the listener's "
     "`tls-client-ca`."},
    {" TLS_INCOMPATIBLE ", "", NONE,
     "Let the client use TLS 1.2 or 1.3 with its default ciphers, or upgrade it."},
    {ESKI_LOGIN_KINDS, "", NONE,
     "Give the client the right password, key or token, and the settings that its listener needs."},
    {" UNSUPPORTED_SASL_MECHANISM ILLEGAL_SASL_STATE ", "", NONE,
     "Change the client's `sasl.mechanism` or `security.protocol`."},
    {" INVALID ", "speaks Kafka's protocol", NONE,
     "Give the client the address of a Kafka listener, whose usual port is 9092. A node logs that "
     "address at its start, in the event `listening` with `door=kafka`. If there is none, set "
     "`--bind-kafka`."},
    {ACL_KINDS, "this producer id belongs to another key", NONE,
     "Restart the producer. It got its producer id as another user, and no ACL lets it keep that "
     "id."},
    {ACL_KINDS, "an ACL denies", USER,
     "If the user should have this right, find that ACL with `esk acl check {argument=USER} "
     "OPERATION"
     " RESOURCE`, and delete it with `esk acl remove`. It overrides every ACL that allows."},
    {" FORBIDDEN TRANSACTIONAL_ID_AUTHORIZATION_FAILED ", "belongs to another key", NONE,
     "Give the client a name of its own for it. To share it, allow both users with `esk acl add`."},
    {ACL_KINDS, "to describe this topic", USER, ALLOW_EITHER},
    {ACL_KINDS, "operation describe on this topic", USER, ALLOW_EITHER},
    {ACL_KINDS, "to write this topic", USER, ALLOW_WRITE},
    {ACL_KINDS, "operation write on this topic", USER, ALLOW_WRITE},
    {ACL_KINDS, "to read this topic", USER, ALLOW_READ},
    {ACL_KINDS, "operation read on this topic", USER, ALLOW_READ},
    /* A misspelt topic gets this error too, if the client may not create topics. */
    {" TOPIC_AUTHORIZATION_FAILED ", "", USER,
     "Check that the topic's name is right and that it exists. If the user should have this right,"
     " add it with `esk acl add`. `esk acl check {argument=USER} OPERATION topic:NAME` shows the"
     " rule that refuses."},
    {" GROUP_AUTHORIZATION_FAILED ", "", USER,
     "If the user should consume in this group, run `esk acl add --allow-principal "
     "User:{argument=USER} --operation Read --group {detail=GROUP}`."},
    {" TRANSACTIONAL_ID_AUTHORIZATION_FAILED ", "", USER, ALLOW_OTHER},
    /* No ACL gives what only an admin may do, so the remaining messages get no remedy. */
    {ACL_KINDS, "ACL", USER, ALLOW_OTHER},
    {ACL_KINDS, "no grant", USER, ALLOW_OTHER},
    {" MESSAGE_TOO_LARGE ", "--max-record-bytes", NONE,
     "Send smaller records, or raise `--max-record-bytes` and restart each node. That limit applies"
     " after decompression."},
    {" MESSAGE_TOO_LARGE ", "--memory", NONE,
     "Send smaller records or batches, or give every node a `--memory` of four times their size."},
    {" INVALID_RECORD ", "max.decompressed.message.bytes", TOPIC,
     "Send smaller records, or run `esk topic config {argument=TOPIC} "
     "max_decompressed_message_bytes=SIZE`."},
    /* The topic's limit applies only to Kafka's clients. */
    {" TOO_LARGE ", "", NONE,
     "Send smaller records or requests, or raise that limit. A new `--max-record-bytes` or"
     " `--max-request-body-bytes` needs a restart of each node."},
    {" MESSAGE_TOO_LARGE ", "(max.message.bytes)", TOPIC,
     "Send smaller records or batches, or raise that limit. A topic's limit changes with `esk topic"
     " config {argument=TOPIC} max_message_bytes=SIZE`."},
    {" MESSAGE_TOO_LARGE RECORD_LIST_TOO_LARGE ", "", NONE, "Send smaller records or batches."},
    {" INVALID_TIMESTAMP ", "message.timestamp", TOPIC,
     "Check the clocks of both the producer and the nodes. If the timestamps are intended, raise"
     " `timestamp_before_max_ms` or `timestamp_after_max_ms` with `esk topic config "
     "{argument=TOPIC}`."},
    {" SCHEMA_VIOLATION INVALID_RECORD ", "", TOPIC,
     "Correct the records. `esk topic config {argument=TOPIC}` shows the topic's rules: compaction"
     " needs a key, and `schema_validation` needs a registered schema. The producer's own error has"
     " the details."},
    {" NOT_FOUND UNKNOWN_TOPIC_OR_PARTITION ", "", TOPIC,
     "Correct the name in the client, or run `esk topic create {argument=TOPIC}`."},
    {" PRODUCER_FENCED INVALID_PRODUCER_EPOCH PRODUCER_EPOCH ", "", NONE,
     "Give each producer a `transactional.id` of its own, and end each transaction within"
     " `transaction.timeout.ms`."},
    /* These are transient, except for commits that keep being refused. */
    {" UNKNOWN_MEMBER_ID ILLEGAL_GENERATION STALE_MEMBER_EPOCH FENCED_MEMBER_EPOCH CONFLICT ", "",
     GROUP,
     "The client's progress is not stored, because it is no current member of the group. If it "
     "chooses its partitions itself, give it a group of its own. Otherwise, let it poll within "
     "`max.poll.interval.ms`. `esk group describe {argument=GROUP}` shows the members."},
    {" FENCED_INSTANCE_ID UNRELEASED_INSTANCE_ID FENCED_MEMBER INSTANCE_IN_USE ", "", NONE,
     "Give each consumer a `group.instance.id` of its own."},
    {" INCONSISTENT_GROUP_PROTOCOL GROUP_PROTOCOL UNSUPPORTED_ASSIGNOR GROUP_KIND ", "", GROUP,
     "Give the client the protocol and assignor that `esk group describe {argument=GROUP}` shows,"
     " or another group."},
    {" INVALID_SESSION_TIMEOUT SESSION_TIMEOUT ", "", NONE,
     "Set the client's `session.timeout.ms` between the broker's `--group-min-session-timeout` and"
     " `--group-max-session-timeout`."},
    {" INVALID_TRANSACTION_TIMEOUT TRANSACTION_TIMEOUT ", "", NONE,
     "Lower the client's `transaction.timeout.ms`, or raise `--max-transaction-timeout`."},
    {" UNSUPPORTED UNSUPPORTED_VERSION UNSUPPORTED_COMPRESSION_TYPE ", "", NONE,
     "Upgrade the client, or turn off the feature that needs this."},
    {" INTERNAL UNKNOWN_SERVER_ERROR ", "", NONE, "Look for the cause in the broker's log."},
};

void esk_clients_advise_on_error(struct esk_buffer *out, const struct esk_clients_row *row,
                                 const struct esk_clients_error_row *error) {
    const char *names[] = {
        [NONE] = "", [TOPIC] = error->topic, [GROUP] = error->group, [USER] = row->user};
    if (error->is_transient) {
        esk_buffer_append_text(out, "Healthy clients meet this error too, and handle it.");
        return;
    }
    const char *detail =
        strcmp(error->kind, "GROUP_AUTHORIZATION_FAILED") == 0 ? error->group : error->topic;
    bool is_a_word =
        detail[0] != '-' && esk_topic_name_check(esk_slice_text(detail), nullptr) == ESK_OK;
    for (size_t i = 0; i < countof(remedies); i++) {
        const char *name = names[remedies[i].argument];
        if (eski_kind_is_among(remedies[i].kinds, error->kind) &&
            strcasestr(error->text, remedies[i].words) != nullptr &&
            (remedies[i].argument != TOPIC || name[0] != '\0')) {
            /* A name that looks like an option makes the sentence keep its placeholder. */
            bool is_known = name[0] != '\0' && strcmp(name, ESK_CLIENTS_OTHERS) != 0;
            const struct esk_problem_values values = {.subject = is_known ? name : "-",
                                                      .detail = is_a_word ? detail : nullptr};
            esk_sentences_append(out, remedies[i].remedy, &values);
            return;
        }
    }
}
