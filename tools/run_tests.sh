#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Usage: run_tests.sh PRESET CTEST-ARGUMENT...
# Runs tests of build/PRESET, names those that failed, and ends with one line of counts.
set -eu

root=$(CDPATH= cd -- "$(dirname -- "$0")/.." && pwd)
preset=$1
shift
directory=$root/build/$preset
failed=$directory/Testing/Temporary/LastTestsFailed.log
rm -f "$failed" "$directory/cases.log"

# Tests wait for disks and deadlines for at least half of their time. More cores do not bring more
# disks, so the number of tests at a time has a limit.
jobs=$((${ESKER_TESTS_PER_CORE:-2} * $(nproc)))
[ "$jobs" -le 12 ] || jobs=12

keep() {
    kept=build/failures/$(date +%Y%m%d-%H%M%S)-$preset.log
    mkdir -p "$root/build/failures"
    cat "$@" >"$root/$kept"
    echo "The tests' output is kept in $kept." >&2
}
# CTest gives its log the final name only at its end.
trap 'keep "$directory"/tests.log*; exit 130' INT TERM

rm -f "$directory"/tests.log*
status=0
python=$(cat "$directory/python.txt")
ESKER_CASES=$directory/cases.log "$python" -B "$root/tools/pytest_server.py" \
    ctest --test-dir "$directory" -j "$jobs" --output-on-failure \
    --no-label-summary --no-tests=error --output-log "$directory/tests.log" "$@" || status=$?
awk '$3 ~ /^#/ && $NF == "sec" { printf "%7.1f s  %s\n", $(NF - 1), $4 }' \
    "$directory/tests.log" | sort -rn >"$directory/times.txt"
python3 -B "$root/tools/skipped_cases.py" "$directory" >"$directory/skipped.txt"
echo "The tests' times are in build/$preset/times.txt, and the skipped cases in skipped.txt."
if [ -f "$failed" ]; then
    sed "s|^[0-9]*:|FAILED in build/$preset: |" "$failed" >&2
    keep "$directory/tests.log"
fi
awk '$2 == "Test" && $3 ~ /^#/ { n[/ Passed / ? "passed" : /\*Skipped/ ? "skipped" : "failed"]++ }
    END { printf "%d passed, %d failed, %d skipped\n", n["passed"], n["failed"], n["skipped"] }' \
    "$directory/tests.log"
exit "$status"
