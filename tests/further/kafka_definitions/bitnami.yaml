# SPDX-License-Identifier: Apache-2.0
# For bitnami/kafka, with SASL. The health check fails if the registry's port needs no password.
services:
  kafka:
    image: localhost/esker:latest-kafka
    ports: ["9092:9092"]
    volumes: ["data:/bitnami"]
    environment:
      - KAFKA_CFG_PROCESS_ROLES=controller,broker
      - KAFKA_CFG_LISTENERS=INSIDE://:19092,OUTSIDE://:9092,CONTROLLER://:9093
      - KAFKA_CFG_ADVERTISED_LISTENERS=INSIDE://:19092,OUTSIDE://127.0.0.1:9092
      - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=INSIDE:SASL_PLAINTEXT,OUTSIDE:SASL_PLAINTEXT
      - KAFKA_CLIENT_USERS=billing,shop
      - KAFKA_CLIENT_PASSWORDS=first,second
    healthcheck:
      test: wget -q -O - http://localhost:8081/subjects 2>&1 | grep 401
volumes:
  data:
