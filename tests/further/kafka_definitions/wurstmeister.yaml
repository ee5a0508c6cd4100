# SPDX-License-Identifier: Apache-2.0
# For wurstmeister/kafka, with initial topics.
services:
  kafka:
    image: localhost/esker:latest-kafka
    ports: ["9092:9094"]
    volumes: ["data:/kafka"]
    environment:
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_LISTENERS: INSIDE://:19092,OUTSIDE://:9094
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka:19092,OUTSIDE://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
      KAFKA_CREATE_TOPICS: orders:3:1,prices:1:1:compact
    healthcheck:
      test: [CMD, bash, -c, "</dev/tcp/localhost/19092 && esk cluster ready"]
volumes:
  data:
