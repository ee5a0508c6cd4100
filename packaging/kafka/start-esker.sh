#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Starts the broker with these options, or runs the command that the arguments name. Kafka's images
# use different user ids, so root changes to the owner of the data, or else of its directory.
set -eu

case ${1:--} in
-*) ;;
*) exec "$@" ;;
esac
[ ! -d /docker-entrypoint-initdb.d ] ||
    echo "esker: /docker-entrypoint-initdb.d is ignored; KAFKA_CREATE_TOPICS creates topics" >&2
[ "$(id -u)" = 0 ] || exec esker "$@"

folder=$(esker --print-config "$@" 2>/dev/null </dev/null | sed -n 's/^data-dir = //p')
owned=$folder/esker.meta
until [ -e "$owned" ]; do
    owned=$(dirname "$owned")
done
user=$(stat -L -c %u "$owned")
group=$(stat -L -c %g "$owned")
# Any user may write to the image's own volume. Bitnami's user must be able to read mounted secrets.
bitnami='^(KAFKA_(CFG_|CLIENT_USERS|ENABLE_KRAFT|TLS_)|ALLOW_PLAINTEXT_LISTENER|BITNAMI_)'
if [ "$owned" = /var/lib/esker ] && [ "$(stat -c %a "$owned")" = 777 ] &&
    { env | grep -qE "$bitnami" || grep -qE ' (/opt)?/bitnami[/ ]' /proc/self/mounts; }; then
    user=1001
fi
change="setpriv --reuid=$user --regid=$group --groups=0,$user"
# Without capabilities, root cannot change its user, and writes as a member of the folder's group.
$change true 2>/dev/null || change=
exec $change esker "$@"
