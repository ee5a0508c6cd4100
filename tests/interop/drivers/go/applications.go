// SPDX-License-Identifier: Apache-2.0

// The action "applications", which bench/outages/applications.py describes.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Sends each number of the input, without waiting for the earlier ones.
func produceInput(send func(partition int32, number string) error) {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		number := lines.Text()
		go func() {
			if send(int32(must(strconv.Atoi(number))%3), number) == nil {
				fmt.Println("producer", number)
			} else {
				fmt.Println("refused", number)
			}
		}()
	}
}

func reportFetches(kind string, fetches kgo.Fetches) {
	fetches.EachRecord(func(r *kgo.Record) { fmt.Println(kind, string(r.Value)) })
}

// Returns after an error that needs a new session.
func copyInTransactions(session *kgo.GroupTransactSession, output string) {
	defer session.Close()
	for ctx := context.Background(); ; {
		fetches := session.PollFetches(ctx)
		if session.Begin() != nil {
			return
		}
		var copies []*kgo.Record
		for _, r := range fetches.Records() {
			copies = append(copies, &kgo.Record{Topic: output, Partition: r.Partition, Value: r.Value})
		}
		committed, err := session.End(ctx, session.ProduceSync(ctx, copies...).FirstErr() == nil)
		if err != nil {
			return
		}
		if committed {
			reportFetches("transactions", fetches)
		}
	}
}

func runFranzApplications(j job) {
	ctx, seeds, input := context.Background(), kgo.SeedBrokers(j.addresses()...), kgo.ConsumeTopics(j.topic)
	manual := kgo.RecordPartitioner(kgo.ManualPartitioner())
	read := func(kind string, group kgo.Opt) {
		for client := must(kgo.NewClient(seeds, input, group)); ; {
			reportFetches(kind, client.PollFetches(ctx))
		}
	}
	go read("group", kgo.ConsumerGroup(j.topic+"-group"))
	go read("queue", kgo.ShareGroup(j.topic+"-queue"))
	go func() {
		for name := j.topic + "-transactions"; ; {
			copyInTransactions(must(kgo.NewGroupTransactSession(
				seeds, input, manual, kgo.ConsumerGroup(name), kgo.TransactionalID(name))), j.argument)
		}
	}()
	producer := must(kgo.NewClient(seeds, manual))
	produceInput(func(partition int32, number string) error {
		record := kgo.Record{Topic: j.topic, Partition: partition, Value: []byte(number)}
		return producer.ProduceSync(ctx, &record).FirstErr()
	})
}

type reporter struct{}

func (reporter) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (reporter) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (reporter) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		fmt.Println("group", string(message.Value))
		session.MarkMessage(message, "")
	}
	return nil
}

func runSaramaApplications(j job) {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewManualPartitioner
	go func() {
		for group := must(sarama.NewConsumerGroup(j.addresses(), j.topic+"-group", config)); ; {
			if group.Consume(context.Background(), []string{j.topic}, reporter{}) != nil {
				time.Sleep(100 * time.Millisecond)
			}
		}
	}()
	producer := must(sarama.NewSyncProducer(j.addresses(), config))
	produceInput(func(partition int32, number string) error {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{
			Topic: j.topic, Partition: partition, Value: sarama.StringEncoder(number)})
		return err
	})
}
