// SPDX-License-Identifier: Apache-2.0

//go:build generated

// Runs a job through a queue with the generated client, which the test puts into ./esker.
package main

import (
	"context"
	"encoding/json"
	"example/esker"
	"fmt"
	"net/http"
	"os"
)

func must[T any](result T, _ *http.Response, err error) T {
	if err != nil {
		panic(err)
	}
	return result
}

func main() {
	config := esker.NewConfiguration()
	config.Servers = esker.ServerConfigurations{{URL: os.Args[1]}}
	client, ctx := esker.NewAPIClient(config), context.Background()
	groups, records := client.GroupsAPI, client.RecordsAPI

	must(groups.QueueCreate(ctx, "workers").QueueCreateRequest(*esker.NewQueueCreateRequest("jobs")).Execute())
	record := esker.NewNewRecord(map[string]any{"total": 20})
	record.SetHeaders(map[string]*any{"one": new(any("a")), "many": new(any([]any{"b", nil}))})
	produce := esker.NewProduceRequest([]esker.NewRecord{*record})
	produce.SetEncoding("json")
	must(records.Produce(ctx, "jobs").ProduceRequest(*produce).Execute())
	read := must(records.Consume(ctx, "jobs").Partition(0).Offset(0).Encoding(esker.READENCODING_JSON).Execute())

	take := *esker.NewTakeRequest("jobs")
	taken := must(groups.Take(ctx, "workers").TakeRequest(take).Execute())
	ack := esker.NewAckRequest(taken.Lease)
	acked := must(groups.Ack(ctx, "workers").AckRequest(*ack).Execute())
	empty := must(groups.Take(ctx, "workers").TakeRequest(take).Execute())

	text, err := json.Marshal([]any{read.Records[0].Value, read.Records[0].Headers, acked.Acknowledged, empty.Lease})
	fmt.Println(string(must(text, nil, err)))
}
