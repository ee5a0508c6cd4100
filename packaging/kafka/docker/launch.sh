#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Starts the broker, with the lines that were added after `configure`.
file=/etc/kafka/kafka.properties
if grep -qs '^# The KAFKA_ variables apply' $file && grep -q '^[[:space:]]*[a-z]' $file; then
    exec kafka-server-start $file "$@"
fi
exec start-esker "$@"
