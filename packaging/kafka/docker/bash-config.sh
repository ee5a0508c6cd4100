#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Start scripts read this file before their steps, so that a failed step ends them.
set -e
