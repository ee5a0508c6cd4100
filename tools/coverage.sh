#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Usage: coverage.sh [NAME]
# Runs tests of build/coverage, and reports what they ran of src. A failed test does not stop the
# report, because the counters' file disturbs tests that limit a broker's files or memory.
set -eu

root=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)
cd "$root/build/coverage"
rm -rf profiles html
mkdir -m 1777 profiles
# %m gives each program one file for all its processes, and %c keeps that file up to date.
export LLVM_PROFILE_FILE="$PWD/profiles/%m%c.profraw"
if [ $# -gt 0 ]; then
    sh "$root/tools/run_tests.sh" coverage -R "$1" || :
else
    sh "$root/tools/run_tests.sh" coverage -LE 'further|slow|hooks' || :
    sh "$root/tools/run_tests.sh" coverage -L hooks || :
fi
llvm-profdata-22 merge -sparse --failure-mode=all -o merged.profdata profiles/*.profraw
set -- esker -object esk -instr-profile merged.profdata -ignore-filename-regex='/generated/|^/usr/'
llvm-cov-22 show "$@" -format=html -show-branches=count -output-dir html
llvm-cov-22 report "$@" >report.txt
echo "Each file is in build/coverage/report.txt, and each line in build/coverage/html/index.html."
awk '$1 == "TOTAL" { print "The tests ran " $10 " of the lines and " $13 " of the branches." }' \
    report.txt
