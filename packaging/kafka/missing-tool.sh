#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Has the names of the tools that the image lacks, and fails with the advice what to write instead.
name=${0##*/}
case $name in
redpanda) advice="replace the service's command by KAFKA_ variables" ;;
rpk) advice="use 'esk cluster ready' in a health check, and esk for other tasks" ;;
*) advice="use esk, or run the tool from a container with Kafka's image" ;;
esac
echo "Esker's image has no $name; $advice. See docs/guides/replacing-kafka-in-compose.md." >&2
exit 127
