// SPDX-License-Identifier: Apache-2.0

// peerload puts load on a broker, over Kafka's protocol, at little cost of its own.
//
//	peerload create  -addr A -topic T -parts N    makes a Kafka topic, with -replicas R
//	peerload kafka   -addr A -topic T -parts N -conns C -depth D -batch B -size S -secs N
//	peerload fetch   -addr A -topic T -parts N -conns C -secs N
//	peerload probe   -addr A,B,C -topic T -parts N   writes to all partitions until stdin ends
//	peerload transactions -addr A -topic T -parts N -conns C -batch B -size S -secs N
//	peerload mixed   -addr A -topic T -parts N -conns C -size S -secs N -rate R   see mixed.go
//	peerload drain   -addr A -topic T -parts N -size S -secs N   reads what mixed has written
//	peerload queue   -addr A -topic T -parts N -conns C -size S -records N   see queue.go
//	peerload jobs    -addr A -protocol P -topic T -conns C -batch B -records N   see jobs.go
//
// kafka sends produce requests that are built once, over plain TCP with many in flight. It prints one JSON
// object: rates, latencies in ms, errors.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"time"
)

func fail(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "peerload:", err)
		os.Exit(1)
	}
}

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: peerload create|kafka|fetch|transactions|mixed|drain|queue|jobs|probe [options]")
		os.Exit(2)
	}
	flags := flag.NewFlagSet(os.Args[1], flag.ExitOnError)
	addr := flags.String("addr", "127.0.0.1:9092", "the broker")
	topic := flags.String("topic", "load", "the topic")
	parts := flags.Int("parts", 1, "its partitions")
	conns := flags.Int("conns", 1, "connections")
	depth := flags.Int("depth", 1, "requests in flight on each")
	batch := flags.Int("batch", 1, "records in a request")
	size := flags.Int("size", 100, "bytes of a record's value")
	replicas := flags.Int("replicas", 1, "copies of a topic; over 1, leaders are looked up")
	secs := flags.Float64("secs", 5, "how long")
	protocol := flags.String("protocol", "http", "jobs: http, redis or nats")
	var mixed mixedOptions
	mixed.declare(flags)
	var queue queueOptions
	queue.declare(flags)
	fail(flags.Parse(os.Args[2:]))
	load := load{*addr, *topic, *parts, *conns, *depth, *batch, *size, *replicas,
		time.Duration(*secs * float64(time.Second))}
	switch os.Args[1] {
	case "create":
		fail(createTopic(*addr, *topic, int32(*parts), int16(*replicas)))
	case "kafka":
		tell(load.kafka())
	case "fetch":
		tell(load.fetch())
	case "probe":
		tell(load.probe())
	case "transactions":
		tell(load.transactions())
	case "mixed":
		tell(load.mixed(mixed))
	case "drain":
		tell(load.drain(mixed))
	case "queue":
		tell(load.queue(mixed, queue))
	case "jobs":
		tell(load.jobs(*protocol, int(mixed.records)))
	default:
		fail(fmt.Errorf("unknown command %q", os.Args[1]))
	}
}

func tell(found any) {
	text, err := json.Marshal(found)
	fail(err)
	fmt.Println(string(text))
}
