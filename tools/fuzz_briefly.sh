#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Usage: fuzz_briefly.sh [TARGET]
# Fuzzes one target of build/fuzz for a few seconds, and prints libFuzzer's output only if it fails.
# Without a target, it fuzzes all targets, one on each core.
set -eu

root=$(CDPATH= cd -- "$(dirname -- "$0")/.." && pwd)
if [ $# = 0 ]; then
    basename -s _fuzz.c "$root"/tests/fuzz/*_fuzz.c | xargs -P "$(nproc)" -n 1 sh "$0"
    exit
fi
target=$1
output=$root/build/fuzz/$target

seed=${ESKER_FUZZ_SEED:-1} # libFuzzer would replace a seed of 0 by a random one.

# The run is as repeatable as the target allows. A corpus folder would make libFuzzer's choices
# depend on file order and timing, and -use_cmp would make them depend on addresses.
seeds=$(find "$root/tests/fuzz/corpus" -type f -path "*/corpus/$target/*" | LC_ALL=C sort |
    paste -sd, -)
printf %s "$seeds" >"$output.seeds"
"$root/build/fuzz/tests/fuzz/${target}_fuzz" -timeout=10 -rss_limit_mb=4096 -seed="$seed" \
    -runs=200000 -max_total_time="${ESKER_FUZZ_SECONDS:-5}" -artifact_prefix="$output-" \
    -use_cmp=0 ${seeds:+"-seed_inputs=@$output.seeds"} >"$output.log" 2>&1 || {
    tail -n 60 "$output.log"
    install -D -m 644 "$output.log" "$root/build/failures/$(date +%Y%m%d-%H%M%S)-fuzz-$target.log"
    echo "FAILED: ESKER_FUZZ_SEED=$seed sh tools/fuzz_briefly.sh $target" >&2
    exit 1
}
