// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"log"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func runFranz(j job) {
	options := []kgo.Opt{kgo.SeedBrokers(j.addresses()...)}
	if j.tls != nil {
		options = append(options, kgo.DialTLSConfig(j.tls), kgo.SASL(map[string]sasl.Mechanism{
			"PLAIN":         plain.Auth{User: j.user, Pass: j.secret}.AsMechanism(),
			"SCRAM-SHA-256": scram.Auth{User: j.user, Pass: j.secret}.AsSha256Mechanism(),
			"SCRAM-SHA-512": scram.Auth{User: j.user, Pass: j.secret}.AsSha512Mechanism(),
			"OAUTHBEARER":   oauth.Auth{Token: j.secret}.AsMechanism(),
		}[j.mechanism]))
	}
	if j.action == "trickle" {
		client := must(kgo.NewClient(options...))
		trickle(j, func(number []byte) error {
			record := &kgo.Record{Topic: j.topic, Key: number, Value: number}
			return client.ProduceSync(context.Background(), record).FirstErr()
		})
	}
	if j.action == "produce" {
		codec := map[string]kgo.CompressionCodec{
			"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "lz4": kgo.Lz4Compression(),
			"snappy": kgo.SnappyCompression(), "zstd": kgo.ZstdCompression(),
		}[j.argument]
		client := must(kgo.NewClient(append(options, kgo.ProducerBatchCompression(codec))...))
		var records []*kgo.Record
		for _, pair := range readPairs() {
			records = append(records, &kgo.Record{
				Topic: j.topic, Key: []byte(pair[0]), Value: []byte(pair[1]),
				Headers: []kgo.RecordHeader{{Key: "codec", Value: []byte(j.argument)}},
			})
		}
		check(client.ProduceSync(context.Background(), records...).FirstErr())
		return
	}
	if j.action == "serve" {
		options = append(options, kgo.ServerSideBalancer())
	}
	client := must(kgo.NewClient(append(options,
		kgo.ConsumeTopics(j.topic), kgo.ConsumerGroup(j.argument),
		kgo.SessionTimeout(3*time.Second), kgo.HeartbeatInterval(300*time.Millisecond),
		kgo.AutoCommitInterval(200*time.Millisecond), kgo.FetchMaxWait(500*time.Millisecond))...))
	for {
		fetches := client.PollFetches(context.Background())
		fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
		for _, r := range fetches.Records() {
			printRecord(r.Partition, r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value,
				r.Headers[0].Key, r.Headers[0].Value)
		}
	}
}
