#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Writes two records, and reads them as a consumer group, with a Kafka client.
set -eu

printf 'user-1:checkout\nuser-2:café\n' | kcat -b localhost:9092 -P -t orders -K :

kcat -b localhost:9092 -q -X auto.offset.reset=earliest -c 2 -f '%o %k %s\n' -G billing orders
