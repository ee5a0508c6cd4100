#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Kafka's images write the variables to a file here, to which a definition may then add lines. Esker
# reads the variables itself, so the file gets only a mark for kafka-server-start.
set -e
file=/etc/kafka/kafka.properties
# BusyBox's `test -w` takes a read-only file system for writable, so only an attempt can tell.
if [ ! -e $file ] && touch $file 2>/dev/null; then
    echo '# The KAFKA_ variables apply, and then these lines.' >$file
fi
