/* SPDX-License-Identifier: Apache-2.0 */
/* Handlers for SASL (KIP-43, KIP-152), ACLs (KIP-140), client quotas (KIP-546) and SCRAM
 * credentials (KIP-554). */
#pragma once

#include "server/kafka/protocol/call.h"

void esk_kafka_sasl_handshake(struct esk_kafka_call *call);
void esk_kafka_sasl_authenticate(struct esk_kafka_call *call);
void esk_kafka_describe_acls(struct esk_kafka_call *call);
void esk_kafka_create_acls(struct esk_kafka_call *call);
void esk_kafka_delete_acls(struct esk_kafka_call *call);
void esk_kafka_describe_client_quotas(struct esk_kafka_call *call);
void esk_kafka_alter_client_quotas(struct esk_kafka_call *call);
void esk_kafka_describe_user_scram_credentials(struct esk_kafka_call *call);
void esk_kafka_alter_user_scram_credentials(struct esk_kafka_call *call);
void esk_kafka_create_delegation_token(struct esk_kafka_call *call);
void esk_kafka_renew_delegation_token(struct esk_kafka_call *call);
void esk_kafka_expire_delegation_token(struct esk_kafka_call *call);
void esk_kafka_describe_delegation_token(struct esk_kafka_call *call);
