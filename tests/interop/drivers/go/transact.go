// SPDX-License-Identifier: Apache-2.0

// "transact TOPIC GROUP" aborts a record and offset 1, and then commits a record and offset 2.
package main

import (
	"context"
	"log"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

var outcomes = []string{"aborted", "committed"}

func transactWithSarama(j job) {
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion
	config.Producer.Idempotent, config.Net.MaxOpenRequests = true, 1
	config.Producer.RequiredAcks, config.Producer.Return.Successes = sarama.WaitForAll, true
	config.Producer.Transaction.ID = "x"
	producer := must(sarama.NewSyncProducer(j.addresses(), config))
	for step, value := range outcomes {
		check(producer.BeginTxn())
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: j.topic, Value: sarama.StringEncoder(value)})
		check(err)
		check(producer.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{
			j.topic: {{Offset: int64(step + 1), LeaderEpoch: -1}}}, j.argument))
		check([]func() error{producer.AbortTxn, producer.CommitTxn}[step]())
	}
}

// franz-go commits only offsets that it has consumed, so it reads its own aborted record back.
func transactWithFranz(j job) {
	ctx := context.Background()
	session := must(kgo.NewGroupTransactSession(kgo.SeedBrokers(j.addresses()...), kgo.TransactionalID("x"),
		kgo.ConsumerGroup(j.argument), kgo.ConsumeTopics(j.topic), kgo.KeepControlRecords()))
	defer session.Close()
	for step, value := range outcomes {
		check(session.Begin())
		check(session.ProduceSync(ctx, &kgo.Record{Topic: j.topic, Value: []byte(value)}).FirstErr())
		for last := int64(-1); last < int64(step); {
			fetches := session.PollRecords(ctx, 1)
			check(fetches.Err())
			fetches.EachRecord(func(record *kgo.Record) { last = record.Offset })
		}
		if must(session.End(ctx, step == 1)) != (step == 1) {
			log.Fatal("the transaction was not ", value)
		}
	}
}
