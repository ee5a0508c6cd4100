#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Has the names of Kafka's tools in the image, and fails with the advice what to write instead.
name=${0##*/}
case "$name $*" in
kafka-topics*--create*) advice="set KAFKA_CREATE_TOPICS=NAME:PARTITIONS:1" ;;
kafka-configs*SCRAM*) advice="list the users in a PlainLoginModule or in KAFKA_CLIENT_USERS" ;;
kafka-storage* | kafka-server-start*) advice="remove the service's command" ;;
redpanda*) advice="replace the service's command by KAFKA_ variables" ;;
kafka-acls* | kafka-con*) advice="use esk, or run the tool from a container with Kafka's image" ;;
*) advice="use 'nc -z localhost 9092' in a health check, and esk for other tasks" ;;
esac
echo "Esker's image has no $name; $advice. See docs/guides/replacing-kafka-in-compose.md." >&2
exit 127
