// SPDX-License-Identifier: Apache-2.0
// usage: driver IMAGE MODE...; see tests/further/testcontainers_test.py.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/IBM/sarama"
	"github.com/testcontainers/testcontainers-go/modules/kafka"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	for _, mode := range os.Args[2:] {
		began := time.Now()
		container := must(kafka.Run(ctx, os.Args[1]))
		producer := must(sarama.NewSyncProducer(must(container.Brokers(ctx)), nil))
		_, offset, err := producer.SendMessage(
			&sarama.ProducerMessage{Topic: "first", Value: sarama.StringEncoder("x")})
		fmt.Println(mode, must(offset, err), time.Since(began).Milliseconds())
		producer.Close()
	}
}
