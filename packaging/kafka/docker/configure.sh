#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Kafka's images write the variables to a file here, to which a definition may then add lines. Esker
# reads the variables itself, so the file gets only a mark for kafka-server-start.
set -e
if [ -w /etc/kafka ] && [ ! -e /etc/kafka/kafka.properties ]; then
    echo '# The KAFKA_ variables apply, and then these lines.' >/etc/kafka/kafka.properties
fi
