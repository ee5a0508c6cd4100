#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Makes MirrorMaker start where the mirror `prod` ended.
# docs/guides/moving-from-kafka.md has the steps.
# shellcheck disable=SC2086 # The variables hold several options.
set -euo pipefail
esk mirror status prod | awk '$3 == "promoted" {
  if ($4 == "-") exit 1
  printf "[\"MirrorSourceConnector\","
  printf "{\"cluster\":\"esker\",\"partition\":%s,\"topic\":\"%s\"}]|", $2, $1
  printf "{\"offset\":%.0f}\n", $4 - 1
}' | kcat $KAFKA -P -K '|' -t mm2-offsets.esker.internal
