# SPDX-License-Identifier: Apache-2.0
# The driver for kcat; ../clients.py has the command line.
set -eu
address=$1 action=$2 topic=$3 argument=$4
shift 4
[ $# = 0 ] || set -- -X security.protocol=SASL_SSL -X "ssl.ca.location=$1" -X "sasl.mechanism=$2" \
    -X "sasl.username=$3" -X "sasl.password=$4"
if [ "$action" = produce ]; then
    exec kcat -b "$address" "$@" -P -t "$topic" -K ' ' -H "codec=$argument" \
        -X "compression.codec=$argument" -X enable.idempotence=true
fi
exec kcat -b "$address" "$@" -u -f '%p %o %T %k %s %h\n' -X auto.offset.reset=earliest \
    -X session.timeout.ms=3000 -X heartbeat.interval.ms=300 -X check.crcs=true \
    -G "$argument" "$topic"
