# SPDX-License-Identifier: Apache-2.0
# For apache/kafka, with a mounted file. Its listeners are not on loopback, so no other may be.
services:
  kafka:
    image: localhost/esker:latest-kafka
    user: appuser
    ports: ["9092:9092"]
    volumes: ["data:/tmp/kafka-logs", "./server.properties:/mnt/shared/config/server.properties:ro"]
    healthcheck:
      test: nc -z kafka 9000 && ! nc -z localhost 8081 9000-9001 9092
volumes:
  data:
