# SPDX-License-Identifier: Apache-2.0
# For confluentinc/cp-kafka: only advertised listeners, and an alias for the schema registry.
services:
  kafka:
    image: localhost/esker:latest-kafka
    command: bash -c "sleep 0 && exec /etc/confluent/docker/run"
    ports: ["9092:9092"]
    volumes: ["data:/var/lib/kafka"]
    networks: {default: {aliases: [schema-registry]}}
    environment:
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:19092,ON_HOST://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,ON_HOST:PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_AUTHORIZER_CLASS_NAME: kafka.security.authorizer.AclAuthorizer
      KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND: "true"
    healthcheck:
      test: wget -q -O - http://schema-registry:8081/subjects
volumes:
  data:
