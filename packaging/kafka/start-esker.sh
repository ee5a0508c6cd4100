#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Starts the broker with these options, or runs the command that the arguments name. Kafka's images
# use different user ids, so root changes to the owner of the data directory.
set -eu

case ${1:--} in
-*) ;;
*) exec "$@" ;;
esac
[ ! -d /docker-entrypoint-initdb.d ] ||
    echo "esker: /docker-entrypoint-initdb.d is ignored; KAFKA_CREATE_TOPICS creates topics" >&2
[ "$(id -u)" = 0 ] || exec esker "$@"

folder=$(esker --print-config "$@" 2>/dev/null </dev/null | sed -n 's/^data-dir = //p')
until [ -e "$folder" ]; do
    folder=$(dirname "$folder")
done
user=$(stat -L -c %u "$folder")
change="setpriv --reuid=$user --regid=$(stat -L -c %g "$folder") --groups=0,$user"
# Without capabilities, root cannot change its user, and writes as a member of the folder's group.
$change true 2>/dev/null || change=
exec $change esker "$@"
