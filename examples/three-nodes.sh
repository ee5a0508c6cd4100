#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# A cluster of three on this machine, until Ctrl-C: examples/three-nodes.sh [FOLDER]
# Node N has the address 127.0.0.N, with the usual ports: HTTP 9000, ES01 9001, Kafka 9092. Started
# again on the same folder, it goes on with its data. NET replaces 127.0.0.
set -eu
folder=${1:-esker-cluster}
net=${NET:-127.0.0}
PATH=$PATH:$(dirname "$0")/../build/release

mkdir -p "$folder"
[ -s "$folder/key" ] || esk cluster key > "$folder/key"

pids=
trap 'kill $pids 2> /dev/null || true; wait' EXIT
trap 'exit 0' INT TERM

for n in 1 2 3; do
    if [ $n = 1 ]; then set --; else set -- --join "$net.1:9003"; fi
    : > "$folder/$n.log"
    setsid esker --data-dir "$folder/$n" --cluster-key "$folder/key" "$@" \
        --cluster-bind "$net.$n:9003" --bind "$net.$n:9000" \
        --bind-binary "$net.$n:9001" --bind-kafka "$net.$n:9092" 2>> "$folder/$n.log" &
    pids="$pids $!"
    until grep -qs ' ready: ' "$folder/$n.log"; do
        kill -0 $! 2> /dev/null || { cat "$folder/$n.log" >&2; exit 1; }
        sleep 0.1
    done
done

esk --server "http://$net.1:9000" cluster nodes --wait
echo "processes:$pids"
wait
