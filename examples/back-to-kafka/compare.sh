#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Prints the records that Esker has and Kafka lacks, and fails if there are any.
# docs/guides/moving-from-kafka.md has the steps.
# shellcheck disable=SC2086 # The variables hold several options.
set -euo pipefail
list() {
    for topic in $TOPICS; do kcat $1 -C -q -e -t "$topic" -f '%t %p %T %K %S\n'; done | sort
}
list "$KAFKA" >kafka.list
list "$ESKER" >esker.list
! comm -13 kafka.list esker.list | grep .
