// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// commit writes one transaction of l.batch records, spread over all partitions.
func (l load) commit(client *kgo.Client, value []byte) {
	background := context.Background()
	fail(client.BeginTransaction())
	for i := range l.batch {
		record := &kgo.Record{Topic: l.topic, Partition: int32(i % l.parts), Value: value}
		client.Produce(background, record, func(_ *kgo.Record, err error) { fail(err) })
	}
	fail(client.Flush(background))
	fail(client.EndTransaction(background, kgo.TryCommit))
}

// transactions uses a real client, since its retries are part of what a transaction takes.
func (l load) transactions() report {
	value := make([]byte, l.size)
	clients := make([]*kgo.Client, l.conns)
	for i := range clients {
		client, err := kgo.NewClient(kgo.SeedBrokers(l.addr),
			kgo.TransactionalID(fmt.Sprint(l.topic, "-", i)),
			// A retried produce waits for new metadata. The default of 5 s would outlast a turn.
			kgo.MetadataMinAge(100*time.Millisecond),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing(),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		fail(err)
		defer client.Close()
		l.commit(client, value)
		clients[i] = client
	}
	return l.run(func(i int, end time.Time) (found outcome) {
		for began := time.Now(); began.Before(end); began = time.Now() {
			l.commit(clients[i], value)
			found.latencies = append(found.latencies, time.Since(began))
		}
		return found
	})
}
