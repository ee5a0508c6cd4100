// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// nats publishes into a stream on disk; each answer says that the message is stored.
func (l load) nats() report {
	ctx := context.Background()
	streams := make([]jetstream.JetStream, l.conns)
	for i := range streams {
		connection, err := nats.Connect("nats://" + l.addr)
		fail(err)
		streams[i], err = jetstream.New(connection)
		fail(err)
	}
	stream, err := streams[0].CreateOrUpdateStream(ctx, jetstream.StreamConfig{
		Name: l.topic, Subjects: []string{l.topic}, Storage: jetstream.FileStorage, Replicas: l.replicas,
		MaxBytes: 1 << 30, Discard: jetstream.DiscardOld})
	fail(err)
	value := make([]byte, l.size)
	found := l.run(func(i int, end time.Time) (found outcome) {
		for began := time.Now(); began.Before(end); began = time.Now() {
			for l.publish(streams[i], value) != nil {
				if l.replicas == 1 || time.Since(began) > time.Minute {
					found.errors++
					break
				}
			}
			found.latencies = append(found.latencies, time.Since(began))
		}
		return found
	})
	if cluster := stream.CachedInfo().Cluster; cluster != nil {
		found.Leader = cluster.Leader
	}
	return found
}

// publish gives up soon where there are replicas: a dead leader never answers.
func (l load) publish(stream jetstream.JetStream, value []byte) error {
	patience := 5 * time.Second
	if l.replicas > 1 {
		patience = 500 * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	_, err := stream.Publish(ctx, l.topic, value)
	return err
}
