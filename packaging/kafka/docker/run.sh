#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Kafka's images start in these steps. Definitions and Testcontainers edit the steps' files, or call
# them one by one, so each is a file of its own.
set -e
"${0%/*}/configure"
"${0%/*}/ensure"
exec "${0%/*}/launch" "$@"
