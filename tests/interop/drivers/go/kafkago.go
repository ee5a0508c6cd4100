// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"time"

	"github.com/segmentio/kafka-go"
)

// Only consumes, and without security. A record without headers is shown as the word "marker".
func runKafkaGo(j job) {
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: []string{j.address}, Topic: j.topic, GroupID: j.argument,
		MaxWait: 300 * time.Millisecond, CommitInterval: 200 * time.Millisecond,
	})
	for {
		m := must(reader.ReadMessage(context.Background()))
		if len(m.Headers) == 0 {
			printRecord(m.Partition, m.Offset, 0, "marker", "-", "codec", "none")
			continue
		}
		header := m.Headers[0]
		printRecord(m.Partition, m.Offset, m.Time.UnixMilli(), m.Key, m.Value, header.Key, header.Value)
	}
}
