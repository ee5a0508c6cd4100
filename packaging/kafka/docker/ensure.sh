#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Kafka's images check their settings and wait for ZooKeeper here. Esker needs no such step.
set -e
