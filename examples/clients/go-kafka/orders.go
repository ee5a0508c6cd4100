// SPDX-License-Identifier: Apache-2.0
// Writes two records, and reads them as a consumer group, with a Kafka client.
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/kgo"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx, brokers := context.Background(), kgo.SeedBrokers("localhost:9092")

	producer, err := kgo.NewClient(brokers, kgo.DefaultProduceTopic("orders"), kgo.AllowAutoTopicCreation())
	check(err)
	defer producer.Close()
	check(producer.ProduceSync(ctx,
		kgo.KeyStringRecord("user-1", "checkout"), kgo.KeyStringRecord("user-2", "café")).FirstErr())

	consumer, err := kgo.NewClient(brokers,
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	check(err)
	defer consumer.Close()
	fetches := consumer.PollFetches(ctx)
	check(fetches.Err())
	for _, record := range fetches.Records() {
		fmt.Println(record.Offset, string(record.Key), string(record.Value))
	}
	check(consumer.CommitUncommittedOffsets(ctx))
}
