#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Writes two records, and reads them as a consumer group, over HTTP.
# Use `jq --arg` to put shell variables into JSON, because `jq` escapes quotes and line breaks.
# Keep curl's option `-f`: without it, curl exits with status 0 even when the broker responds with
# an error.
set -eu

call() {
    path=$1; shift
    curl -fsS -H "Authorization: Bearer ${ESK_KEY:-none}" "$@" \
        "${ESK_SERVER:-http://127.0.0.1:9000}$path"
}

call /topics/orders >/dev/null 2>&1 || call /topics -d '{"name":"orders"}' >/dev/null
jq -n --arg value 'café' \
    '{records: [{key: "user-1", value: "checkout"}, {key: "user-2", value: $value}]}' |
    call /topics/orders/produce --data-binary @- >/dev/null

page=$(call '/groups/billing/consume?topic=orders&partition=0&wait_ms=10000')
printf %s "$page" | jq -r '.records[] | "\(.offset) \(.key) \(.value)"'
printf %s "$page" | jq '{topic: "orders", partition: 0, offset: .next_offset}' |
    call /groups/billing/commit --data-binary @- >/dev/null
