#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# usage: kafka-server-start [-daemon] FILE [--override NAME=VALUE]...
# Starts the broker with a file of Kafka's. As with Kafka's script, the KAFKA_ variables then do not
# apply, except for the JAAS file of KAFKA_OPTS. They do stand in for a file that Kafka's images
# would have brought or written themselves.
set -eu

fail() {
    echo "kafka-server-start: $*" >&2
    exit 1
}

# Only the broker goes to the background, so that a wrong command line fails the script.
start() {
    [ -n "$is_daemon" ] || exec "$@"
    "$@" </dev/null &
    exit
}

is_daemon=
if [ "${1:-}" = -daemon ]; then
    is_daemon=yes
    shift
fi
usage="[-daemon] FILE [--override NAME=VALUE]..."
[ $# -gt 0 ] || fail "name a server.properties; write $usage"
if [ "$1" = --help ]; then
    echo "Usage: kafka-server-start $usage"
    exit
fi
file=$1
shift
overrides=
while [ $# -gt 0 ]; do
    case $1 in
    --override=*=*) pair=${1#*=} ;;
    --override) shift && pair=${1:-} ;;
    *) fail "${1%%=*} is not supported; write $usage" ;;
    esac
    [ "${pair#*=}" != "$pair" ] || fail "--override needs NAME=VALUE"
    overrides=$(printf '%s\n' "$overrides" && printf '%s' "$pair" | sed 's/\\/&&/g')
    shift
done

has_variables=
if [ -e "$file" ]; then
    ! grep -qs '^# The KAFKA_ variables apply' "$file" || has_variables=yes # See docker/configure.
else
    case $(echo "$file" | sed 's,/kraft/,/,; s,^/opt/bitnami/,/opt/,') in
    /etc/kafka/server.properties | /etc/kafka/kafka.properties) ;;
    /opt/kafka/config/server.properties) ;;
    *) fail "$file does not exist; mount it, or remove the command to use the KAFKA_ variables" ;;
    esac
    has_variables=yes
    echo "esker: $file is not mounted, so the KAFKA_ variables apply" >&2
    file=/dev/null
fi
if [ -n "$overrides" ]; then
    joined=$(mktemp)
    chmod 640 "$joined" # The broker's user stays in root's group.
    cat "$file" >"$joined"
    printf '\n%s\n' "$overrides" >>"$joined"
    file=$joined
fi

if [ -n "$has_variables" ]; then
    grep -q '^[[:space:]]*[a-z]' "$file" || start start-esker
    # A variable would win over the file, in each of the spellings that the broker accepts.
    dropped=$(awk 'function plain(name) { gsub(/[._-]+/, "_", name); return toupper(name) }
        { sub(/[=:].*/, "", $1); given["KAFKA_" plain($1)]; given["KAFKA_CFG_" plain($1)] }
        END { for (name in ENVIRON) if (plain(name) in given) print name }' "$file")
else
    dropped=$(awk 'BEGIN { for (name in ENVIRON) print name }' | grep '^KAFKA_[^ ]*$' |
        grep -vx 'KAFKA_OPTS\|KAFKA_HOME' || true)
    [ -z "$dropped" ] || echo "esker: as in Kafka, the file replaces the KAFKA_ variables" >&2
fi
set --
for name in $dropped; do
    set -- "$@" -u "$name"
done
start env "$@" start-esker --kafka-config "$file"
