#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Testcontainers starts ZooKeeper beside the broker, and may wait for its port. Esker needs none, so
# this script only accepts connections there.
port=$(sed -n 's/^clientPort=//p' "${1:?name a zookeeper.properties}")
echo "esker: there is no ZooKeeper in this image, and Esker needs none" >&2
exec nc -d -k -l "${port:-2181}" >/dev/null
