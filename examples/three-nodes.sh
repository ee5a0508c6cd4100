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
exec 9> "$folder/lock"
flock -n 9 || { echo "$folder: its cluster runs already" >&2; exit 1; }
[ -s "$folder/key" ] || esk cluster key > "$folder/key"

pids= waiter=
trap 'kill $pids $waiter 2> /dev/null || true; wait' EXIT
trap 'exit 0' INT TERM

await() { # NODE PID
    until grep -qs ' ready: ' "$folder/$1.log"; do
        kill -0 "$2" 2> /dev/null || { cat "$folder/$1.log" >&2; exit 1; }
        sleep 0.1
    done
}

# Only the very first start is without --join: a node that lost its folder founds no second cluster.
if [ -d "$folder/2" ] || [ -d "$folder/3" ]; then is_new=false; else is_new=true; fi
for n in 1 2 3; do
    others=$(for other in 1 2 3; do [ $other = $n ] || printf %s, "$net.$other:9003"; done)
    if $is_new && [ $n = 1 ]; then others=$net.1:9003; fi # alone, it founds the cluster
    : > "$folder/$n.log"
    setsid esker --data-dir "$folder/$n" --cluster-key "$folder/key" --join "${others%,}" \
        --cluster-bind "$net.$n:9003" --bind "$net.$n:9000" \
        --bind-binary "$net.$n:9001" --bind-kafka "$net.$n:9092" 2>> "$folder/$n.log" &
    pids="$pids $!"
    if $is_new; then await $n $!; fi # ids are given in the order of joining
done
n=0
for pid in $pids; do await $((n += 1)) "$pid"; done

esk --server "http://$net.1:9000" cluster nodes --wait &
waiter=$!
wait $waiter
waiter=
echo "processes:$pids"
wait
